package campaign

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/akfldk1028/stoker/internal/lab/judge"
	"github.com/akfldk1028/stoker/internal/lab/report"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

// Record is all that a report is made of. It is kept beside it.
type Record struct {
	CommandLine string
	Seed        uint64
	Began       time.Time
	Planned     time.Duration
	Lasted      time.Duration
	Finished    bool // and the end was looked at
	Versions    []string
	Cores       int

	Seats  [][]string // names of the nodes at each place, the first one first
	Kinds  []Kind
	Events []event

	Operations []Operation
	Total      int
	P50, P99   float64 // ms until an answer
	Slowest    float64
	Gaps       []Gap // times without an acknowledgement, the longest first
	Stalls     []Gap // times in which the whole machine stood still

	Checks     []Check
	Violations []string
	Histories  int
	Judged     int // operations in them
	Undecided  int
	Longest    int           // operations of one history
	Hardest    time.Duration // to be decided
}

// Kind is a kind of fault.
type Kind struct {
	Name, About string
	Family      family
	Missing     string // why it was not run
}

// Operation is what came of one kind of them.
type Operation struct {
	Kind        judge.Kind
	OK, Unknown int
	Refused     []string
}

// Gap is a time in which nobody was told anything good.
type Gap struct{ At, Length time.Duration }

// Check is a rule and how often it was looked at.
type Check struct {
	Rule            string
	Times, Violated int
}

// record makes one of a campaign, as it is now.
func (x *campaign) record() *Record {
	v, t := x.verdicts, x.tally
	r := &Record{
		CommandLine: x.commandLine(), Seed: x.Seed, Began: time.Now().Add(-time.Since(x.began)).UTC().Round(time.Second),
		Planned: x.For, Lasted: cmp.Or(x.ended, time.Since(x.began)), Finished: x.finished.Load(), Versions: x.versions(), Cores: runtime.NumCPU(),
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	x.fleet.mu.Lock()
	for _, names := range x.names {
		r.Seats = append(r.Seats, slices.Clone(names))
	}
	x.fleet.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	r.Events, r.Total = slices.Clone(x.events), t.total
	r.Histories, r.Judged, r.Undecided, r.Longest, r.Hardest = v.histories, v.operations, v.undecided, v.longest, v.slowest
	for _, f := range x.kinds {
		missing := x.skipped[f.name]
		if missing == "" && !slices.ContainsFunc(x.events, func(e event) bool { return e.Kind == f.name }) && x.unfit[f.name] != "" {
			missing = "NOT RUN: " + x.unfit[f.name]
		}
		r.Kinds = append(r.Kinds, Kind{f.name, f.about, f.family, missing})
	}
	for _, kind := range t.kinds() {
		ok, unknown, refused := outcomes(t.codes[kind])
		r.Operations = append(r.Operations, Operation{kind, ok, unknown, refused})
	}
	took := slices.Sorted(slices.Values(t.took))
	r.P50, r.P99, r.Slowest = float64(report.Within(took, 50)), float64(report.Within(took, 99)), float64(report.Within(took, 100))
	r.Gaps = slices.Clone(t.gaps)
	sort.Slice(r.Gaps, func(i, j int) bool { return r.Gaps[i].Length > r.Gaps[j].Length })
	r.Gaps = r.Gaps[:min(len(r.Gaps), 10)]
	x.stalls.mu.Lock()
	r.Stalls = slices.Clone(x.stalls.all)
	x.stalls.mu.Unlock()
	v.counts[ruleCodes] = int(x.answers.Load())
	for _, rule := range rules {
		r.Checks = append(r.Checks, Check{rule, v.counts[rule], v.number(rule)})
	}
	for _, bad := range v.violations {
		r.Violations = append(r.Violations, bad.rule+": "+bad.what)
	}
	return r
}

// versions are what ran.
func (x *campaign) versions() []string {
	out := []string{runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH}
	for _, ask := range []*exec.Cmd{exec.Command(x.binary, "version"), exec.Command("strace", "--version")} {
		if text, err := ask.Output(); err == nil {
			line, _, _ := strings.Cut(string(text), "\n")
			out = append(out, line)
		}
	}
	if b, ok := debug.ReadBuildInfo(); ok {
		for _, m := range b.Deps {
			if strings.HasSuffix(m.Path, "/porcupine") {
				out = append(out, "porcupine "+m.Version)
			}
		}
	}
	if text, err := exec.Command("uname", "-sr").Output(); err == nil {
		out = append(out, strings.TrimSpace(string(text)))
	}
	return out
}

// recordName is what a Record is kept as.
const recordName = "campaign-run.json"

// publishing writes the report as it is, every minute, so that a long campaign can be looked at while it runs.
func (x *campaign) publishing(ctx context.Context) {
	for x.Out != "" && rig.Pause(ctx, time.Minute) == nil {
		if err := x.record().publish(x.Out); err != nil {
			x.say("the report could not be written: %v", err)
		}
	}
}

// publish writes the report and what it is made of into a folder.
func (r *Record) publish(dir string) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := r.report().Save(dir, "campaign-report.md"); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, recordName), raw, 0o644)
}

// redraw makes the report anew of what a campaign left in a folder.
func redraw(dir string) error {
	raw, err := os.ReadFile(filepath.Join(dir, recordName))
	if err != nil {
		return fmt.Errorf("campaign --redraw: %w", err)
	}
	var r Record
	if err := json.Unmarshal(raw, &r); err != nil {
		return fmt.Errorf("campaign --redraw: %s: %w", recordName, err)
	}
	return r.publish(dir)
}

// tally counts operations.
type tally struct {
	line     sync.Mutex // of the output
	terminal bool

	mu     sync.Mutex
	took   []float32 // ms, of those that were answered
	codes  map[judge.Kind]map[string]int
	total  int
	faults int
	last   int64 // when an operation was acknowledged last
	gaps   []Gap // worth telling
}

// gapFrom is the shortest time without an acknowledgement that is told.
const gapFrom = 300 * time.Millisecond

func newTally() *tally {
	return &tally{codes: map[judge.Kind]map[string]int{}, terminal: term.IsTerminal(int(os.Stdout.Fd()))}
}

// plain is how much of a line's beginning is for terminals only.
func (t *tally) plain() int {
	if t.terminal {
		return 0
	}
	return len("\r\x1b[K")
}

// count takes an operation that has returned.
func (t *tally) count(o *judge.Op) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.codes[o.Kind] == nil {
		t.codes[o.Kind] = map[string]int{}
	}
	t.codes[o.Kind][o.Code]++
	if o.Kind == judge.Die {
		return
	}
	t.total++
	switch o.Code {
	case "":
		if gap := time.Duration(o.Return - t.last); t.last > 0 && gap > gapFrom {
			t.gaps = append(t.gaps, Gap{time.Duration(t.last), gap})
		}
		t.last = max(t.last, o.Return)
	case judge.Unknown:
		return
	}
	if took := time.Duration(o.Return - o.Call); o.Kind != judge.Lease && took < tries*attemptLimit { // not one that is parked, nor what an auditor learned later
		t.took = append(t.took, float32(took)/1e6)
	}
}

// kinds are the operations, by name.
func (t *tally) kinds() []judge.Kind { return slices.Sorted(maps.Keys(t.codes)) }

// outcomes are counts by code, acknowledged and unknown first.
func outcomes(codes map[string]int) (ok, unknown int, refused []string) {
	for _, code := range slices.SortedFunc(maps.Keys(codes), func(a, b string) int { return cmp.Or(cmp.Compare(codes[b], codes[a]), cmp.Compare(a, b)) }) {
		switch code {
		case "":
			ok = codes[code]
		case judge.Unknown:
			unknown = codes[code]
		default:
			refused = append(refused, fmt.Sprintf("%s %d", code, codes[code]))
		}
	}
	return ok, unknown, refused
}

// tell shows how far it is: one line that is written over on a terminal, a line now and then elsewhere.
func (x *campaign) tell(ctx context.Context) {
	every := time.Second
	if !x.tally.terminal {
		every = 15 * time.Second
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for was := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		x.tally.mu.Lock()
		ops, faults := x.tally.total, x.tally.faults
		x.tally.mu.Unlock()
		x.verdicts.mu.Lock()
		checked, bad := x.verdicts.operations, len(x.verdicts.violations)
		x.verdicts.mu.Unlock()
		text := fmt.Sprintf("%6s of %s  %d operations, %.0f/s, %d judged  %d faults  %d violations",
			time.Since(x.began).Round(time.Second), x.For, ops, float64(ops-was)/every.Seconds(), checked, faults, bad)
		was = ops
		x.tally.line.Lock()
		if x.tally.terminal {
			fmt.Fprintf(x.out, "\r\x1b[K%s", text)
		} else {
			fmt.Fprintln(x.out, text)
		}
		x.tally.line.Unlock()
	}
}

// report tells in Markdown what was done and what was found.
func (r *Record) report() *report.Report {
	verdict := "nothing was violated, and no history was left undecided"
	if len(r.Violations) > 0 {
		verdict = fmt.Sprintf("%d VIOLATIONS", len(r.Violations))
	} else if r.Undecided > 0 {
		verdict = fmt.Sprintf("nothing was violated; %d histories were not decided in time", r.Undecided)
	}
	if r.Lasted < r.Planned-time.Second {
		verdict += fmt.Sprintf("; it was meant to last %s", r.Planned)
	}
	if !r.Finished && len(r.Violations) == 0 {
		verdict = "UNFINISHED, what is there at the end has not been looked at; so far " + verdict
	}
	out := report.New("A campaign", verdict, r.CommandLine, r.Began, r.Lasted)
	kinds, faults := r.kinds()
	out.Linef("%d faults of %d kinds; %s operations (%.0f/s), of which %s, in %s histories, were judged. Seed %d; %s.\n", faults, kinds, report.Thousands(r.Total),
		float64(r.Total)/max(r.Lasted.Seconds(), 1), report.Thousands(r.Judged), report.Thousands(r.Histories), r.Seed, strings.Join(r.Versions, ", "))
	for _, what := range r.Violations {
		out.Linef("- VIOLATED: %s", what)
	}
	out.Table("rule", "#times", "verdict")
	for _, c := range r.Checks {
		verdict := "holds"
		if c.Violated > 0 {
			verdict = fmt.Sprintf("**violated %d times**", c.Violated)
		} else if c.Times == 0 {
			verdict = "not looked at"
		}
		out.Row(c.Rule, c.Times, verdict)
	}
	out.Linef("\nThe longest history had %d operations, the hardest took %s to be decided.\n", r.Longest, r.Hardest.Round(time.Millisecond))
	r.writeFaults(out)
	r.writeOperations(out)
	return out
}

// kinds counts the faults that struck, and of how many kinds they were.
func (r *Record) kinds() (kinds, faults int) {
	struck := map[string]bool{}
	for _, e := range r.Events {
		struck[e.Kind] = true
	}
	return len(struck), len(r.Events)
}

func (r *Record) writeFaults(out *report.Report) {
	out.Linef("## Faults\n\nTimes are of the longest: how long the fault lasted, and how long it took from its end until all nodes served and had acknowledged a write.\n")
	out.Table("fault", "of", "#struck", "#lasted, s", "#then, s", "what")
	for _, k := range r.Kinds {
		n, lasted, whole := 0, time.Duration(0), time.Duration(0)
		for _, e := range r.Events {
			if e.Kind == k.Name {
				n, lasted, whole = n+1, max(lasted, e.Mended-e.Began), max(whole, e.Whole-e.Mended)
			}
		}
		about := k.About
		if k.Missing != "" {
			about += "; **" + k.Missing + "**"
		}
		out.Row(k.Name, k.Family, n, tenth(lasted), tenth(whole), about)
	}
	out.Linef("")
}

func (r *Record) writeOperations(out *report.Report) {
	out.Linef("## Operations\n\nUnknown is what a client was never told, although it asked again under the same key where there is one; each is left open in the history, as one that")
	out.Linef("may have happened at any later time, or never. `die` are items that ended without a worker's word (three lost leases).\n")
	out.Table("operation", "#acknowledged", "#unknown", "refused, by code")
	for _, o := range r.Operations {
		out.Row(o.Kind, o.OK, o.Unknown, strings.Join(o.Refused, ", "))
	}
	out.Linef("\nAn answer took %.1f ms in the middle, %.0f ms at the 99th percentile, and %.1f s at most, faults included.", r.P50, r.P99, r.Slowest/1000)
	out.Linef("The longest times in which nobody was acknowledged anything:")
	out.Table("#at", "#for, s", "during")
	for _, g := range r.Gaps {
		out.Row(g.At.Round(time.Second), tenth(g.Length), r.during(g))
	}
	if len(r.Stalls) > 0 {
		out.Linef("\nThe machine itself stood still, with everything on it, which is nobody's fault and is not counted where a time is limited:")
		out.Table("#at", "#for, s")
		for _, g := range r.Stalls {
			out.Row(g.At.Round(time.Second), tenth(g.Length))
		}
	}
}

// during names the faults that a gap touches.
func (r *Record) during(g Gap) string {
	var names []string
	for _, e := range r.Events {
		if e.Began <= g.At+g.Length && g.At <= max(e.Whole, e.Mended) {
			names = append(names, e.Kind+" of "+e.Node)
		}
	}
	return strings.Join(names, "; ")
}

// tenth is a time in seconds, with one decimal.
func tenth(d time.Duration) string { return fmt.Sprintf("%.1f", d.Seconds()) }
