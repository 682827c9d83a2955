package history

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// figures is a node's metrics as they are exposed, as far as they are kept.
type figures struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	items    *prometheus.CounterVec
	commits  prometheus.Histogram
	ready    *prometheus.GaugeVec
}

func newFigures() *figures {
	f := &figures{
		registry: prometheus.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "stoker_http_requests_total"}, []string{"code"}),
		items:    prometheus.NewCounterVec(prometheus.CounterOpts{Name: "stoker_items_total"}, []string{"status"}),
		commits:  prometheus.NewHistogram(prometheus.HistogramOpts{Name: "stoker_commit_seconds", Buckets: []float64{.001, .01, .1}}),
		ready:    prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "stoker_queue_ready_items"}, []string{"preset"}),
	}
	f.registry.MustRegister(f.requests, f.items, f.commits, f.ready)
	return f
}

func (f *figures) observe(t *testing.T, r *Recorder, at time.Time) {
	t.Helper()
	families, err := f.registry.Gather()
	if err == nil {
		err = r.Observe(families, at)
	}
	if err != nil {
		t.Fatal(err)
	}
}

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func TestRecorder_keepsWhatHappenedSinceTheLastLook(t *testing.T) {
	f, r := newFigures(), &Recorder{}
	f.requests.WithLabelValues("200").Add(1000) // before anybody looked
	f.observe(t, r, noon)
	f.requests.WithLabelValues("200").Add(40)
	f.requests.WithLabelValues("503").Add(2)
	f.items.WithLabelValues("done").Add(5)
	f.ready.WithLabelValues("interior").Set(7)
	f.ready.WithLabelValues("seller").Set(3)
	for range 90 {
		f.commits.Observe(.005)
	}
	for range 10 {
		f.commits.Observe(.05)
	}
	f.observe(t, r, noon.Add(10*time.Second))
	all := r.Samples(false)
	if len(all) != 1 {
		t.Fatalf("%d samples: the first look only says where counting begins", len(all))
	}
	s := all[0]
	if s.At != noon.Add(10*time.Second).Unix() || s.Requests != 42 || s.Errors != 2 || s.Done != 5 || s.Ready != 10 {
		t.Errorf("kept: %+v", s)
	}
	half, ok := s.Commit(.5)
	if most, _ := s.Commit(.99); !ok || half <= .001 || half > .01 || most <= .01 || most > .1 {
		t.Errorf("commits: half below %v, 99 %% below %v", half, most)
	}
}

func TestRecorder_isBounded(t *testing.T) {
	f, r := newFigures(), &Recorder{}
	f.observe(t, r, noon)
	for at := noon; at.Before(noon.Add(30 * time.Hour)); at = at.Add(HourStep) {
		f.requests.WithLabelValues("200").Inc()
		f.observe(t, r, at)
	}
	hour, day := r.Samples(false), r.Samples(true)
	if len(hour) != int(Hour/HourStep) || len(day) != int(Day/DayStep) {
		t.Errorf("%d samples of the last hour, %d of the last day", len(hour), len(day))
	}
	if got, want := day[10].Requests, float64(DayStep/HourStep); got != want {
		t.Errorf("five minutes have %v requests, want %v", got, want)
	}
}

func TestRecorder_outlivesARestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "history.json")
	r, err := Open(file)
	if err != nil {
		t.Fatal(err)
	}
	f := newFigures()
	f.observe(t, r, noon)
	f.requests.WithLabelValues("200").Add(3)
	f.observe(t, r, noon.Add(HourStep))
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := Open(file)
	if all := again.Samples(false); err != nil || len(all) != 1 || all[0].Requests != 3 {
		t.Errorf("after a restart: %v, %v", all, err)
	}
	if err := os.WriteFile(file, []byte("{torn"), 0o600); err != nil {
		t.Fatal(err)
	}
	if torn, err := Open(file); err == nil || torn == nil || len(torn.Samples(false)) != 0 {
		t.Errorf("a torn file: %v, %v", torn, err)
	}
}

func TestSample_Add(t *testing.T) {
	leader := Sample{Requests: 10, Done: 4, Ready: 6, Commits: []CommitBucket{{Most: .01, Count: 5}}}
	follower := Sample{Requests: 5, Done: 3, Ready: 6}
	leader.Add(follower, true)
	if leader.Requests != 15 || leader.Done != 4 || leader.Ready != 6 || leader.Commits[0].Count != 5 {
		t.Errorf("two nodes at one time: %+v; each answers requests of its own, and all count the same items", leader)
	}
}

// A node that has run for more than a day, and is killed, has lost one step of its figures at most.
func TestRecorder_savesAfterAFullDay(t *testing.T) {
	file := filepath.Join(t.TempDir(), "history.json")
	f, r := newFigures(), &Recorder{}
	end := noon.Add(25 * time.Hour)
	for at := noon; at.Before(end); at = at.Add(DayStep) {
		f.observe(t, r, at)
	}
	r.file = file
	f.observe(t, r, end)
	again, err := Open(file)
	if day := again.Samples(true); err != nil || len(day) == 0 || day[len(day)-1].At != end.Unix() {
		t.Errorf("%d samples, none of the last step: %v", len(day), err)
	}
}
