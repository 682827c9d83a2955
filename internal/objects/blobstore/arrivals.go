package blobstore

import (
	"sync"
	"time"
)

// arrivals are the copies that other members are sending to this node. An upload's record can
// overtake its third copy, and repair then waits for that copy instead of pulling another.
type arrivals struct {
	mu      sync.Mutex
	running map[Blob]*arrival
	awaited int // arrivals that have a callback
}

type arrival struct {
	then    func() // nil until repair waits for the copy
	timeout *time.Timer
}

// begin registers a copy until end is called. Of two concurrent copies of a blob, the first counts.
func (a *arrivals) begin(b Blob) (end func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running[b] != nil {
		return func() {}
	}
	if a.running == nil {
		a.running = map[Blob]*arrival{}
	}
	incoming := new(arrival)
	a.running[b] = incoming
	return func() { a.end(b, incoming) }
}

// await reports whether a copy of b is arriving. If so, it calls then when the copy has been stored
// or has failed, and after deliverWithin at the latest: a frozen sender does neither.
func (a *arrivals) await(b Blob, then func()) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	incoming := a.running[b]
	if incoming != nil && incoming.then == nil {
		incoming.then = then
		incoming.timeout = time.AfterFunc(deliverWithin, func() { a.end(b, incoming) })
		a.awaited++
	}
	return incoming != nil
}

func (a *arrivals) end(b Blob, incoming *arrival) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running[b] != incoming {
		return
	}
	delete(a.running, b)
	if incoming.then != nil {
		a.awaited--
		incoming.timeout.Stop()
		incoming.then() // does not block
	}
}

// pending returns how many copies repair is waiting for.
func (a *arrivals) pending() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.awaited
}

// recentCommits remembers the blobs that this process has just made durable, so that repair can
// report them without two more fsyncs. It holds at most 2*recentGeneration of them.
type recentCommits struct {
	mu           sync.Mutex
	newer, older map[Blob]time.Time
}

const recentGeneration = 1024

func (r *recentCommits) add(b Blob) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newer == nil || len(r.newer) >= recentGeneration {
		r.newer, r.older = map[Blob]time.Time{}, r.newer
	}
	r.newer[b] = time.Now()
}

func (r *recentCommits) remove(b Blob) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.newer, b)
	delete(r.older, b)
}

// has ignores older entries, because an operator may have replaced the file since.
func (r *recentCommits) has(b Blob) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ok := r.newer[b]
	if !ok {
		at, ok = r.older[b]
	}
	return ok && time.Since(at) < deliverWithin
}
