package app_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/handlers/internal/apitest"
	"github.com/akfldk1028/stoker/handlers/internal/app"
	"github.com/akfldk1028/stoker/queue"
)

func TestProgress_IsShownOnTheStream(t *testing.T) {
	t.Parallel()
	h := apitest.Start(t)
	p := h.SignUp("free")
	job := p.QueuedJob(2)
	work := h.Lease("w", 2)
	beat := func(body m) {
		t.Helper()
		h.Expect(200, h.WorkerRequest("/queue/leases/"+work["lease_id"].(string)+"/heartbeat", m{"progress": []m{body}}))
	}
	s, conn := h.OpenStream(p, job, ""), h.DialWebSocket(p, "/jobs/"+job+"/ws")
	heard := make(chan []apitest.Event, 1)
	go func() {
		events, _ := apitest.ReadWebSocket(t, conn)
		heard <- events
	}()
	if got := s.Next().String(); got != "snapshot running" {
		t.Fatal(got)
	}
	beat(m{"idx": 0, "percent": 12.5})
	e := s.Next()
	if e.String() != "progress [map[idx:0 percent:12.5]]" || e.ID != "" {
		t.Fatalf("%v with id %q", e, e.ID)
	}
	beat(m{"idx": 1, "percent": 7})
	if e := s.Next(); e.String() != "progress [map[idx:1 percent:7]]" { // what is new, not what is known
		t.Fatal(e)
	}
	h.FinishItem(work, 0)
	e = s.Next()
	if e.String() != "item 0 done" || e.ID == "" {
		t.Fatal(e)
	}
	resumed := h.OpenStream(p, job, e.ID)
	beat(m{"idx": 0, "percent": 99}) // late: the item is final
	beat(m{"idx": 1, "percent": 8})
	if e := resumed.Next(); e.String() != "progress [map[idx:1 percent:8]]" && e.String() != "progress [map[idx:1 percent:7]]" {
		t.Errorf("resumed: %v", e)
	}
	h.FinishItem(work, 1)
	end := []string{"item 1 done", "status done"}
	for _, got := range [][]string{transcript(s.Rest()), transcript(<-heard)} {
		if !slices.Equal(got[len(got)-2:], end) || slices.Contains(got, "progress [map[idx:0 percent:99]]") {
			t.Errorf("the end: %v", got)
		}
	}
}

func TestProgress_TwiceASecondAtMost(t *testing.T) {
	t.Parallel()
	h := apitest.Start(t)
	p := h.SignUp("free")
	job := p.QueuedJob(1)
	lease := "/queue/leases/" + h.Lease("w", 1)["lease_id"].(string)
	s := h.OpenStream(p, job, "")
	s.Next()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	began := time.Now() // before the first event is sent, which can take long to arrive
	go func() {
		often := time.NewTicker(time.Millisecond)
		defer often.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			<-often.C
			if _, err := h.Config.Queue.Heartbeat(ctx, fenceOf(lease), []queue.Progress{{Idx: 0, Percent: float64(i%1000) / 10}}); err != nil {
				return
			}
		}
	}()
	for range 4 {
		s.Next()
	}
	if took := time.Since(began); took < 3*app.PercentPace {
		t.Errorf("four events came within %v", took)
	}
}

func fenceOf(path string) uint64 {
	var fence uint64
	fmt.Sscanf(path, "/queue/leases/ls_%d", &fence)
	return fence
}

func TestProgress_EndsWithItsStream(t *testing.T) {
	h := apitest.Start(t)
	job := h.SignUp("free").QueuedJob(1)
	ctx, cancel := context.WithCancel(t.Context())
	var following sync.WaitGroup
	following.Go(func() { app.New(app.Config{Queue: h.Config.Queue}).FollowProgress(ctx, job) })
	cancel()
	following.Wait()
}
