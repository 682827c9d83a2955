package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const transferTime = 300 * time.Millisecond

// slowStore is a broker whose downloads and uploads take transferTime. An input contains its path.
type slowStore struct {
	*broker
	t         *testing.T
	stored    sync.Map // by path
	uploadErr string   // the S3 error code for all uploads
}

func (b *slowStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		b.broker.ServeHTTP(w, r)
		b.checkOutputs()
		return
	}
	body, _ := io.ReadAll(r.Body)
	if labor(r.Context(), transferTime) != nil {
		return
	}
	switch {
	case r.Method == http.MethodGet:
		io.WriteString(w, r.URL.Path)
	case b.uploadErr != "":
		http.Error(w, "<Error><Code>"+b.uploadErr+"</Code></Error>", http.StatusBadRequest)
	default:
		b.stored.Store(r.URL.Path, string(body))
	}
}

// checkOutputs fails the test if an item is done and its output is not a copy of its input.
func (b *slowStore) checkOutputs() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for idx, item := range b.items {
		output, _ := b.stored.Load(fmt.Sprint("/out/", idx))
		if item.final.Status == Done && output != fmt.Sprint("/in/", idx) {
			b.t.Errorf("item %d is done, and its output is %v", idx, output)
		}
	}
}

func newSlowStore(t *testing.T, items int) *slowStore {
	b := &slowStore{broker: newBroker(items), t: t}
	b.shape = func(g *Grant) {
		g.Attempt = 1
		for n := range g.Items {
			item := &g.Items[n]
			g.Attempt = max(g.Attempt, 1+len(b.items[item.Idx].reports))
			item.InputURL = fmt.Sprint("http://", hosts[0], "/in/", item.Idx)
			item.OutputURL = fmt.Sprint("http://", hosts[0], "/out/", item.Idx)
			item.PreviewURL = fmt.Sprint("http://", hosts[0], "/preview/", item.Idx)
		}
	}
	return b
}

// run starts a worker that copies each input to its output, with model in between.
func (b *slowStore) run(w Worker, trouble func(string, *http.Request) trouble, model func(context.Context, *Item) error) *work {
	n := newNetwork(b.t, b)
	if trouble != nil {
		n.trouble = trouble
	}
	w.Cluster, w.ID, w.Log = n.cluster(), "w1", slog.New(slog.DiscardHandler)
	w.Handle = func(ctx context.Context, item *Item) (Result, error) {
		var photo bytes.Buffer
		if err := errors.Join(item.Download(ctx, &photo), model(ctx, item)); err != nil {
			return Result{}, err
		}
		defer clear(photo.Bytes()) // a handler may reuse its buffer
		return Result{}, item.UploadOutput(ctx, bytes.NewReader(photo.Bytes()))
	}
	ctx, stop := context.WithCancel(b.t.Context())
	run := &work{broker: b.broker, net: n, stop: stop, result: make(chan error, 1)}
	go func() { run.result <- w.Run(ctx) }()
	return run
}

func takes(d time.Duration) func(context.Context, *Item) error {
	return func(ctx context.Context, _ *Item) error { return labor(ctx, d) }
}

// stallsAtItem1 takes a second for every item but item 1, which takes a minute.
func stallsAtItem1(ctx context.Context, item *Item) error {
	if item.Idx == 1 {
		return labor(ctx, time.Minute)
	}
	return labor(ctx, time.Second)
}

func TestWorker_ReportRequestsNextLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSlowStore(t, 5)
		var reports atomic.Int32
		loseFirstReceipt := func(_ string, r *http.Request) trouble {
			if r != nil && strings.HasSuffix(r.URL.Path, "/results") && reports.Add(1) == 1 {
				return lostAfter
			}
			return well
		}
		w := b.run(Worker{}, loseFirstReceipt, takes(time.Second))
		b.until(t, "5 finals", func() bool { return b.finals() == 5 })
		if polls := b.calls("/queue/lease"); polls != 2 || len(b.grants) != 5 {
			t.Errorf("%d polls and %d leases, want 2 (the first, and one of the empty queue) and 5", polls, len(b.grants))
		}
		w.end(t)
	})
}

func TestWorker_NextLeaseIsReleasedAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSlowStore(t, 2)
		reporting, stopped := make(chan struct{}), make(chan struct{})
		w := b.run(Worker{}, func(_ string, r *http.Request) trouble {
			if r != nil && strings.HasSuffix(r.URL.Path, "/results") {
				close(reporting)
				<-stopped
			}
			return well
		}, takes(time.Second))
		<-reporting
		w.stop()
		close(stopped)
		w.end(t)
		if b.finals() != 1 || !slices.Equal(b.releases, []string{"drain []"}) {
			t.Errorf("%d finals, releases %q", b.finals(), b.releases)
		}
	})
}

func TestPipeline_KeepsTheModelBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const items, warmUp, modelTime = 20, 4, 200 * time.Millisecond
		b := newSlowStore(t, items)
		starts := make(chan time.Time, items)
		w := b.run(Worker{Pipeline: true}, nil, func(ctx context.Context, _ *Item) error {
			starts <- time.Now()
			return labor(ctx, modelTime)
		})
		b.until(t, "all finals", func() bool { return b.finals() == items })
		w.end(t)
		previous := <-starts
		for n := 1; n < items; n++ {
			start := <-starts
			if gap := start.Sub(previous); gap < modelTime || n > warmUp && gap != modelTime {
				t.Errorf("item %d started %v after the previous one, want %v", n, gap, modelTime)
			}
			previous = start
		}
		for idx, item := range b.items {
			if item.attempts != 1 || item.final.GPUMillis != modelTime.Milliseconds() {
				t.Errorf("item %d: %d leases, %+v", idx, item.attempts, item.final)
			}
		}
	})
}

func TestPipeline_SlowModelPrefetchesLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSlowStore(t, 4)
		var leased [4]time.Time
		shape := b.shape
		b.shape = func(g *Grant) {
			shape(g)
			leased[g.Items[0].Idx] = time.Now()
		}
		w := b.run(Worker{Pipeline: true}, nil, func(ctx context.Context, item *Item) error {
			if waited := time.Since(leased[item.Idx]); waited > time.Second {
				t.Errorf("item %d was held for %v before it started", item.Idx, waited)
			}
			return labor(ctx, time.Minute)
		})
		b.until(t, "4 finals", func() bool { return b.finals() == 4 })
		w.end(t)
		if wait := b.polls[2].WaitS; wait != 0 || len(b.releases) > 0 {
			t.Errorf("the third poll has wait_s %d, want a prefetch; releases %q", wait, b.releases)
		}
	})
}

func TestPipeline_ReleasesPrefetchedItems(t *testing.T) {
	for name, test := range map[string]struct {
		event   func(*work)
		release string
		within  time.Duration
	}{
		"overrun":  {func(*work) {}, "preempted [2]", 3 * time.Second},
		"shutdown": {func(w *work) { w.stop() }, "drain [2]", transferTime},
		"drain":    {func(w *work) { w.order(DirectiveDrain) }, "drain [2]", transferTime},
		"cancel":   {func(w *work) { w.cancel(1) }, "preempted [2]", transferTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newSlowStore(t, 3)
				w := b.run(Worker{Pipeline: true, Grace: time.Hour}, nil, stallsAtItem1)
				b.until(t, "a prefetch", func() bool { return b.items[2].lease != "" })
				if left := time.Until(b.leases["l3"].deadline); left > 10*time.Second {
					t.Errorf("the prefetched lease was renewed, so a crash would cost its item an attempt")
				}
				began := time.Now()
				test.event(w)
				b.until(t, "a release", func() bool { return len(b.releases) > 0 })
				if took := time.Since(began); took > test.within {
					t.Errorf("released after %v", took)
				}
				b.until(t, "item 1 ends", func() bool { return b.items[1].final.Status != "" })
				w.end(t)
				if !slices.Equal(b.releases, []string{test.release}) {
					t.Errorf("releases %q, want only %q", b.releases, test.release)
				}
			})
		})
	}
}

func TestPipeline_RetryRunsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSlowStore(t, 8)
		b.items[4].reports = []ItemResult{{Status: Failed}}
		w := b.run(Worker{Pipeline: true}, nil, func(ctx context.Context, item *Item) error {
			err := labor(ctx, 100*time.Millisecond)
			b.mu.Lock()
			defer b.mu.Unlock()
			for idx, other := range b.items {
				if item.Idx == 4 && idx != 4 && other.lease != "" {
					t.Errorf("item %d is leased while the retry runs", idx)
				}
			}
			return err
		})
		b.until(t, "8 finals", func() bool { return b.finals() == 8 })
		w.end(t)
	})
}

// The uploads of the other slot overlap each other, so they end only if the worker stops leasing.
func TestPipeline_RetryIsNotStarvedByOtherSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const items, retry = 30, 6
		b := newSlowStore(t, items)
		b.items[retry].reports = []ItemResult{{Status: Failed}}
		var leased time.Time
		shape := b.shape
		b.shape = func(g *Grant) {
			shape(g)
			if g.Attempt > 1 && leased.IsZero() {
				leased = time.Now()
			}
		}
		w := b.run(Worker{Pipeline: true, Slots: 2}, nil, func(ctx context.Context, item *Item) error {
			if item.Idx == retry && time.Since(leased) > 2*time.Second {
				t.Errorf("the retry started %v after its first lease", time.Since(leased))
			}
			return errors.Join(labor(ctx, 100*time.Millisecond), item.UploadPreview(ctx, strings.NewReader("small")))
		})
		b.until(t, "all finals", func() bool { return b.finals() == items })
		w.end(t)
	})
}

func TestPipeline_FailedUploadFailsTheItem(t *testing.T) {
	for code, want := range map[string]Cause{"EntityTooLarge": CauseBadInput, "ExpiredToken": CauseTransient} {
		synctest.Test(t, func(t *testing.T) {
			b := newSlowStore(t, 1)
			b.uploadErr = code
			w := b.run(Worker{Pipeline: true}, nil, takes(time.Second))
			b.until(t, "a final", func() bool { return b.finals() == 1 })
			w.end(t)
			if got := b.items[0].reports[0]; got.Status != Failed || got.Cause != want {
				t.Errorf("%s: reported %+v, want the cause %s", code, got, want)
			}
		})
	}
}

// With three requests in ten failing, each item is done once, and only after its output is stored.
func TestPipeline_EveryItemOnce(t *testing.T) {
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			b := newSlowStore(t, 12)
			w := b.run(Worker{Pipeline: true}, randomTrouble(seed), takes(200*time.Millisecond))
			b.until(t, "12 finals", func() bool { return b.finals() == 12 })
			w.end(t)
			for idx, item := range b.items {
				if item.counted != 1 || item.final.Status != Done {
					t.Errorf("seed %d, item %d: counted %d times, %+v", seed, idx, item.counted, item.final)
				}
			}
		})
	}
}
