package history

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	dto "github.com/prometheus/client_model/go"
)

// Each span is kept in samples of one length: the last hour in steps of ten seconds, the last day in steps of five minutes.
const (
	Hour, HourStep = time.Hour, 10 * time.Second
	Day, DayStep   = 24 * time.Hour, 5 * time.Minute
)

// Sample is what happened at one node in a stretch of time, and the most that stood in the queue.
type Sample struct {
	At       int64          `json:"at"` // its begin, in seconds since 1970, a multiple of the step
	Requests float64        `json:"requests"`
	Errors   float64        `json:"errors"`            // of the requests: answered with 5xx
	Done     float64        `json:"done"`              // items, in the whole cluster
	Failed   float64        `json:"failed"`            // items, in the whole cluster
	Tries    float64        `json:"tries,omitempty"`   // attempts at items that failed, in the whole cluster
	Commits  []CommitBucket `json:"commits,omitempty"` // only a leader has some
	Ready    float64        `json:"ready"`
	Leases   float64        `json:"leases"`
}

// CommitBucket counts commits that took no longer than Most seconds and longer than the bucket before.
type CommitBucket struct {
	Most  float64 `json:"most"` // of the last one: 0, which is any
	Count float64 `json:"count"`
}

// Add takes what happened at another node, or in the stretch before, into s. Items and the queue are the cluster's: every node counts the same.
func (s *Sample) Add(o Sample, sameTime bool) {
	s.Requests += o.Requests
	s.Errors += o.Errors
	s.Ready, s.Leases = max(s.Ready, o.Ready), max(s.Leases, o.Leases)
	if sameTime {
		s.Done, s.Failed, s.Tries = max(s.Done, o.Done), max(s.Failed, o.Failed), max(s.Tries, o.Tries)
	} else {
		s.Done, s.Failed, s.Tries = s.Done+o.Done, s.Failed+o.Failed, s.Tries+o.Tries
	}
	s.Commits = slices.Clone(s.Commits)
	for _, b := range o.Commits {
		if i := slices.IndexFunc(s.Commits, func(own CommitBucket) bool { return own.Most == b.Most }); i >= 0 {
			s.Commits[i].Count += b.Count
		} else {
			s.Commits = append(s.Commits, b)
		}
	}
}

// Commit is the time in seconds that the share q of the commits stayed below; false without any.
func (s *Sample) Commit(q float64) (seconds float64, ok bool) {
	buckets := slices.Clone(s.Commits)
	bound := func(b CommitBucket) float64 {
		if b.Most == 0 {
			return math.Inf(1)
		}
		return b.Most
	}
	sort.Slice(buckets, func(i, j int) bool { return bound(buckets[i]) < bound(buckets[j]) })
	total := 0.0
	for _, b := range buckets {
		total += b.Count
	}
	low, seen := 0.0, 0.0
	for _, b := range buckets {
		if b.Count > 0 && seen+b.Count >= q*total {
			if b.Most == 0 {
				return low, true // no bound is known: at least this
			}
			return low + (b.Most-low)*(q*total-seen)/b.Count, true
		}
		low, seen = b.Most, seen+b.Count
	}
	return 0, false
}

// Recorder keeps samples.
type Recorder struct {
	file string // "": only in memory

	mu   sync.Mutex
	last *Sample // counts since the process began; nil: nothing of this process was observed yet
	kept kept
}

type kept struct {
	Hour []Sample `json:"hour"`
	Day  []Sample `json:"day"`
}

// Observe takes the node's metrics at a time. What happened since the last call becomes a sample. The first call only says where counting begins.
func (r *Recorder) Observe(families []*dto.MetricFamily, now time.Time) error {
	t := read(families)
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.last
	if r.last = &t; was == nil {
		return nil
	}
	s := Sample{Requests: t.Requests - was.Requests, Errors: t.Errors - was.Errors, Ready: t.Ready, Leases: t.Leases}
	s.Done, s.Failed, s.Tries = t.Done-was.Done, t.Failed-was.Failed, t.Tries-was.Tries
	for i, b := range t.Commits {
		if i < len(was.Commits) {
			b.Count -= was.Commits[i].Count
		}
		if b.Count > 0 {
			s.Commits = append(s.Commits, b)
		}
	}
	s.At = now.Truncate(HourStep).Unix()
	r.kept.Hour = put(r.kept.Hour, s, Hour)
	s.At = now.Truncate(DayStep).Unix()
	begun := len(r.kept.Day) > 0 && r.kept.Day[len(r.kept.Day)-1].At == s.At
	r.kept.Day = put(r.kept.Day, s, Day)
	if begun {
		return nil
	}
	return r.save()
}

// put adds a sample behind the others, or to the last one if it is of the same stretch, and forgets what is older than the span. A clock that
// was put back takes what was ahead of it along.
func put(all []Sample, s Sample, span time.Duration) []Sample {
	all = slices.DeleteFunc(all, func(o Sample) bool { return o.At > s.At || o.At <= s.At-int64(span/time.Second) })
	if n := len(all); n > 0 && all[n-1].At == s.At {
		all[n-1].Add(s, false)
		return all
	}
	return append(all, s)
}

// read finds what is kept among a node's metrics.
func read(families []*dto.MetricFamily) (t Sample) {
	for _, f := range families {
		for _, m := range f.GetMetric() {
			label := func(name string) string {
				for _, l := range m.GetLabel() {
					if l.GetName() == name {
						return l.GetValue()
					}
				}
				return ""
			}
			switch f.GetName() {
			case "stoker_http_requests_total":
				t.Requests += m.GetCounter().GetValue()
				if label("code") >= "500" {
					t.Errors += m.GetCounter().GetValue()
				}
			case "stoker_items_total":
				switch label("status") {
				case "done":
					t.Done = m.GetCounter().GetValue()
				case "failed":
					t.Failed = m.GetCounter().GetValue()
				}
			case "stoker_attempts_failed_total":
				t.Tries += m.GetCounter().GetValue()
			case "stoker_commit_seconds":
				below := 0.0
				for _, b := range m.GetHistogram().GetBucket() {
					t.Commits = append(t.Commits, CommitBucket{Most: b.GetUpperBound(), Count: float64(b.GetCumulativeCount()) - below})
					below = float64(b.GetCumulativeCount())
				}
				t.Commits = append(t.Commits, CommitBucket{Count: float64(m.GetHistogram().GetSampleCount()) - below})
			case "stoker_queue_ready_items":
				t.Ready += m.GetGauge().GetValue()
			case "stoker_leases":
				t.Leases = m.GetGauge().GetValue()
			}
		}
	}
	return t
}

// Samples are those of the last hour, or of the last day, the oldest first.
func (r *Recorder) Samples(day bool) []Sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	if day {
		return slices.Clone(r.kept.Day)
	}
	return slices.Clone(r.kept.Hour)
}

// Open takes up what was kept in a file. The error says that there is something else in it; the recorder is good, and empty.
func Open(file string) (*Recorder, error) {
	r := &Recorder{file: file}
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	var was kept
	if err == nil {
		err = json.Unmarshal(text, &was)
	}
	if err == nil {
		r.kept = was
	}
	return r, err
}

// Close writes what is kept.
func (r *Recorder) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.save()
}

// save needs no sync: nothing depends on the file.
func (r *Recorder) save() error {
	if r.file == "" {
		return nil
	}
	text, err := json.Marshal(r.kept)
	if err != nil {
		return err
	}
	fresh := r.file + ".new"
	if err := os.WriteFile(fresh, text, 0o600); err != nil {
		return err
	}
	return os.Rename(fresh, r.file)
}
