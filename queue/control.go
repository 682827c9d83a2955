package queue

import (
	"context"
	"slices"
	"time"

	"github.com/akfldk1028/stoker/internal/wake"
)

// ControlAsk is one parked request of a worker: it renews all its leases, brings
// progress in and carries cancels out.
type ControlAsk struct {
	Worker string           `cbor:"1,keyasint"`
	Leases []LeaseBeat      `cbor:"2,keyasint"`
	Told   map[uint64][]int `cbor:"3,keyasint"` // cancels the worker knows of, by fence
	Wait   time.Duration    `cbor:"4,keyasint"`
}

// LeaseBeat is one lease in it.
type LeaseBeat struct {
	Fence    uint64     `cbor:"1,keyasint"`
	Progress []Progress `cbor:"2,keyasint,omitempty"`
}

// ControlAnswer is what the worker should know.
type ControlAnswer struct {
	Directive string       `cbor:"1,keyasint"` // run, drain or exit
	Leases    []LeaseState `cbor:"2,keyasint"` // those it still holds
	Lost      []uint64     `cbor:"3,keyasint"` // fences of those it does not
}

// LeaseState is a lease that was renewed.
type LeaseState struct {
	Fence  uint64        `cbor:"1,keyasint"`
	TTL    time.Duration `cbor:"2,keyasint"` // from now
	Cancel []int         `cbor:"3,keyasint"` // items to drop, told before or not
}

// parked are the control requests that wait, by what they wait for.
type parked struct {
	jobs, workers wake.Subscribers[chan<- struct{}]
}

// control renews the worker's leases at once and answers as soon as there is
// something that the worker does not know, at the latest after ask.Wait.
func (b *broker) control(ctx context.Context, ask ControlAsk) (ControlAnswer, error) {
	listen := make(chan struct{}, 1)
	jobs := b.renewAll(ask, listen)
	defer func() {
		b.parked.workers.Remove(ask.Worker, listen)
		for _, j := range jobs {
			b.parked.jobs.Remove(j, listen)
		}
	}()
	timeout := time.NewTimer(ask.Wait)
	defer timeout.Stop()
	for {
		a, news := b.look(ask)
		if news || ask.Wait <= 0 {
			return a, nil
		}
		select {
		case <-listen:
		case <-timeout.C:
			return a, nil
		case <-ctx.Done():
			return a, nil
		case <-b.done:
			return ControlAnswer{}, errNotLeading
		}
	}
}

// renewAll renews the leases, notes progress, and subscribes where news
// will come from.
func (b *broker) renewAll(ask ControlAsk, listen chan<- struct{}) (jobs []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.parked.workers.Add(ask.Worker, listen)
	now := time.Now()
	for _, l := range ask.Leases {
		r := b.book.leases[l.Fence]
		if r == nil || r.lease.Worker != ask.Worker {
			continue // look says that it is lost
		}
		b.parked.jobs.Add(r.lease.Job, listen)
		jobs = append(jobs, r.lease.Job)
		if b.book.renewAt(l.Fence, now) {
			b.progress.note(r.lease.Job, l.Progress, r.lease.Granted)
		}
	}
	return jobs
}

// look reads the state for a worker; news says whether it holds anything that the
// worker has not been told.
func (b *broker) look(ask ControlAsk) (a ControlAnswer, news bool) {
	v := b.node.View()
	defer v.Close()
	w, _ := v.Worker(ask.Worker)
	a.Directive = w.Directive()
	news = a.Directive != directiveRun
	for _, one := range ask.Leases {
		l, ok := v.Lease(one.Fence)
		if !ok || l.Lost() || l.Worker != ask.Worker {
			a.Lost = append(a.Lost, one.Fence)
			news = true
			continue
		}
		s := LeaseState{Fence: l.Fence, TTL: time.Duration(l.TTL), Cancel: v.Dropped(l)}
		for _, idx := range s.Cancel {
			news = news || !slices.Contains(ask.Told[l.Fence], idx)
		}
		a.Leases = append(a.Leases, s)
	}
	return a, news
}

const directiveRun = "run"
