package drive

import (
	"context"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// Do is one operation of one client.
type Do func(ctx context.Context, client int) error

// Span is how long to drive: Warm unmeasured, then For. If Ops is not 0 the run also ends after so many operations, the
// unmeasured ones included, of which there is a quarter at most: a fast system would otherwise be through before it is measured.
type Span struct {
	Warm, For time.Duration
	Ops       int
}

// Run is what was measured.
type Run struct {
	Began, Ended time.Time // of the measured part
	ops          []op      // by what they took
	warm         int
}

// op is one operation: when it began, or was due, and what it took.
type op struct {
	began time.Time
	took  time.Duration
}

// Forever is longer than any run.
const Forever = 1000 * time.Hour

// Drive has n clients do one operation after another. With a rate it begins so many operations a second instead, evenly, with up to n of
// them under way: what is due while all clients are busy waits, and its waiting counts.
func Drive(ctx context.Context, n int, perSecond float64, span Span, do Do) (*Run, error) {
	return During(ctx, n, perSecond, span, do, nil)
}

// During is Drive, but begins no more operations once task has returned.
func During(ctx context.Context, n int, perSecond float64, span Span, do Do, task func(context.Context) error) (*Run, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	going, stop := context.WithCancel(ctx)
	defer stop()
	d := &driver{Span: span, perSecond: perSecond, began: time.Now(), ops: make([][]op, n), early: make([]int, n), last: make([]time.Time, n)}
	d.warm.Store(int64(span.Warm))
	var all sync.WaitGroup
	for client := range n {
		all.Go(func() {
			for start, ok := d.next(going); ok; start, ok = d.next(going) {
				if err := do(ctx, client); err != nil {
					fail(err)
				}
				d.note(client, start)
			}
		})
	}
	if task != nil {
		if err := task(ctx); err != nil {
			fail(err)
		}
		stop()
	}
	all.Wait()
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	r := &Run{Began: d.from(), Ended: slices.MaxFunc(d.last, time.Time.Compare), ops: slices.Concat(d.ops...)}
	for _, early := range d.early {
		r.warm += early
	}
	r.sort()
	return r, nil
}

// driver is a run that goes on.
type driver struct {
	Span
	perSecond float64
	began     time.Time
	warm      atomic.Int64 // what is unmeasured, a time.Duration
	begun     atomic.Int64 // operations
	ops       [][]op       // by client
	early     []int        // of them, unmeasured
	last      []time.Time
}

// from and to are the measured time.
func (d *driver) from() time.Time { return d.began.Add(time.Duration(d.warm.Load())) }

func (d *driver) to() time.Time { return d.from().Add(d.For) }

// next waits until an operation is due and returns when that was; false if the run is over.
func (d *driver) next(ctx context.Context) (time.Time, bool) {
	now := time.Now()
	if ctx.Err() != nil || !now.Before(d.to()) {
		return now, false
	}
	i := d.begun.Add(1) - 1
	if d.perSecond <= 0 {
		return now, d.counts(i, now)
	}
	due := d.began.Add(time.Duration(float64(i) / d.perSecond * float64(time.Second)))
	if !d.counts(i, due) || !due.Before(d.to()) {
		return due, false
	}
	select {
	case <-time.After(due.Sub(now)):
	case <-ctx.Done():
	}
	return due, ctx.Err() == nil
}

// counts says whether there is work for an operation of a number, which begins or is due then. The first one beyond a quarter of the work
// ends the unmeasured part.
func (d *driver) counts(i int64, begins time.Time) bool {
	if d.Ops == 0 {
		return true
	}
	if warm := begins.Sub(d.began); i == int64(d.Ops/4) && warm < d.Warm {
		d.warm.Store(int64(warm))
	}
	return i < int64(d.Ops)
}

// note books an operation that began, or was due, at a time.
func (d *driver) note(client int, start time.Time) {
	if start.Before(d.from()) {
		d.early[client]++
		return
	}
	now := time.Now()
	d.ops[client] = append(d.ops[client], op{start, now.Sub(start)})
	d.last[client] = now
}

func (r *Run) sort() { sort.Slice(r.ops, func(i, j int) bool { return r.ops[i].took < r.ops[j].took }) }

// Add appends another run, as if that had followed without a pause.
func (r *Run) Add(other *Run) {
	r.Ended, r.ops, r.warm = r.Ended.Add(other.Ended.Sub(other.Began)), append(r.ops, other.ops...), r.warm+other.warm
	r.sort()
}

// PerSecond is the throughput.
func (r *Run) PerSecond() float64 {
	if len(r.ops) == 0 {
		return 0
	}
	return float64(len(r.ops)) / r.Ended.Sub(r.Began).Seconds()
}

// Percentile is the time that so many percent of the operations took at most: 50 is the median, 100 the longest. 0 without
// any.
func (r *Run) Percentile(p float64) time.Duration {
	if len(r.ops) == 0 {
		return 0
	}
	return r.ops[min(int(float64(len(r.ops))*p/100), len(r.ops)-1)].took
}

// Only is the run with some of its operations: those that keep names by when they began, or were due, and when they ended.
func (r *Run) Only(keep func(began, ended time.Time) bool) *Run {
	some := &Run{Began: r.Began, Ended: r.Ended}
	for _, o := range r.ops {
		if keep(o.began, o.began.Add(o.took)) {
			some.ops = append(some.ops, o)
		}
	}
	return some
}

// Row is a run as figures. Times are in milliseconds.
type Row struct {
	Ops       int     `json:"ops"`
	All       int     `json:"all"` // with those before the measured time
	PerSecond float64 `json:"per_s"`
	P50       float64 `json:"p50_ms"`
	P99       float64 `json:"p99_ms"`
	P999      float64 `json:"p99_9_ms"`
	Max       float64 `json:"max_ms"`
}

// Row gives the figures of a run.
func (r *Run) Row() Row {
	ms := func(p float64) float64 { return float64(r.Percentile(p).Microseconds()) / 1000 }
	return Row{Ops: len(r.ops), All: len(r.ops) + r.warm, PerSecond: r.PerSecond(), P50: ms(50), P99: ms(99), P999: ms(99.9), Max: ms(100)}
}

// Loop drives and returns the figures.
func Loop(ctx context.Context, clients int, perSecond float64, span Span, do Do) (Row, error) {
	run, err := Drive(ctx, clients, perSecond, span, do)
	if err != nil {
		return Row{}, err
	}
	return run.Row(), nil
}
