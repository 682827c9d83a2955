package blobstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/akfldk1028/stoker/node"
)

const (
	// hedgeAfter is how long a copy may take once the body is complete before
	// another member gets one too.
	hedgeAfter = 2 * time.Second
	// deliverWithin bounds the wait for a copy once the body is complete.
	deliverWithin = 10 * time.Second
	// maxLateDeliveries bounds the deliveries that outlive their uploads. Each holds an open file.
	// Beyond it, repair makes the remaining copies.
	maxLateDeliveries = 256
)

// delivery sends a draft to other members while it is being written, so that all copies take the
// time of one. The upload waits only for the first of them.
type delivery struct {
	peers  *peers
	draft  *Draft
	stop   context.CancelFunc
	detach func() bool // after it, the end of the upload's context does not stop the delivery

	sealed chan struct{} // closed when the body is complete
	first  chan struct{} // closed when one member has a durable copy
	done   chan struct{} // closed when the delivery has ended
	err    error         // why no member has a copy; set before done is closed

	mu     sync.Mutex
	stored []string // members that have a durable copy
}

// deliver starts the given number of copies of a draft of size bytes, on the first of the members.
// The delivery owns the draft from now on: call close instead of Draft.Close.
func (p *peers) deliver(upload context.Context, w *Draft, b Blob, size int64, members []string, copies int) *delivery {
	ctx := node.WithRequest(context.Background(), node.RequestOf(upload))
	ctx, cancel := context.WithCancel(node.WithTraceparent(ctx, node.Traceparent(upload)))
	d := &delivery{
		peers: p, draft: w, stop: cancel, detach: context.AfterFunc(upload, cancel),
		sealed: make(chan struct{}), first: make(chan struct{}), done: make(chan struct{}),
	}
	// A member that has failed lately or is down gets a copy only if the upload depends on it.
	atOnce := max(1, min(copies, p.countTrusted(members)))
	send := func(ctx context.Context, member string) error { return p.put(ctx, member, w, b, size) }
	go func() {
		defer close(d.done)
		defer cancel()
		d.err = p.race(ctx, d.sealed, members, atOnce, send, d.addHolder)
	}()
	return d
}

func (d *delivery) addHolder(member string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stored = append(d.stored, member)
	if len(d.stored) == 1 {
		close(d.first)
	}
}

// holders returns the members that have a durable copy by now.
func (d *delivery) holders() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.stored)
}

// wait declares the body complete, and returns the holders as soon as there is one.
func (d *delivery) wait() ([]string, error) {
	close(d.sealed)
	select {
	case <-d.first:
		return d.holders(), nil
	case <-d.done:
		return d.holders(), d.err
	}
}

// abandon ends the delivery of a complete body, and returns the members that have stored it. It
// lets running copies finish first, because a canceled copy may or may not become a blob.
func (d *delivery) abandon() []string {
	limit := time.AfterFunc(hedgeAfter, d.stop)
	defer limit.Stop()
	<-d.done
	return d.holders()
}

// close closes the draft. If one copy is durable, the others first finish in the background.
func (d *delivery) close() {
	d.detach()
	if isClosed(d.first) && !isClosed(d.done) {
		if d.peers.late.Add(1) <= maxLateDeliveries {
			go func() {
				<-d.done
				d.draft.Close()
				d.peers.late.Add(-1)
			}()
			return
		}
		d.peers.late.Add(-1)
	}
	d.stop() // first, so that an upload that breaks off does not count as a member's failure
	d.draft.Close()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// errTooSlow is noted for a member that was overtaken by a replacement, or missed deliverWithin.
var errTooSlow = errors.New("objects: the member did not store the copy in time")

// race sends to the first atOnce members, calls stored for each that succeeds, and returns nil if
// any has. Until the first success, the next member replaces one that fails, and joins those that
// are slow. Slowness counts from when sealed is closed: a slow client is not the member's fault.
func (p *peers) race(ctx context.Context, sealed <-chan struct{}, members []string, atOnce int, send func(context.Context, string) error, stored func(member string)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		member string
		err    error
	}
	results := make(chan result, len(members))
	var running []string // in the order in which they started
	started, succeeded := 0, 0
	startNext := func() {
		if started < len(members) && succeeded == 0 {
			member := members[started]
			started++
			running = append(running, member)
			go func() { results <- result{member, send(ctx, member)} }()
		}
	}
	for range atOnce {
		startNext()
	}
	errs := []error{errors.New("objects: no other member stored a copy")}
	var hedge, deadline <-chan time.Time
	for len(running) > 0 && succeeded < atOnce {
		select {
		case r := <-results:
			position := slices.Index(running, r.member)
			running = slices.Delete(running, position, position+1)
			if ctx.Err() == nil {
				p.note(r.member, r.err)
			}
			if r.err != nil {
				errs = append(errs, fmt.Errorf("copy to %s: %w", r.member, r.err))
				startNext()
				continue
			}
			if slices.Index(members, r.member) >= atOnce {
				// Without this, every upload would wait for a silent member until it is declared down.
				p.noteTooSlow(running[:position])
			}
			succeeded++
			stored(r.member)
		case <-sealed:
			sealed = nil
			hedge, deadline = time.After(hedgeAfter), time.After(deliverWithin)
		case <-hedge:
			startNext()
			hedge = time.After(hedgeAfter)
		case <-deadline:
			p.noteTooSlow(running)
			running, errs = nil, append(errs, errors.New("timed out waiting for the other members"))
		case <-ctx.Done():
			running, errs = nil, append(errs, ctx.Err())
		}
	}
	if succeeded > 0 {
		return nil
	}
	return errors.Join(errs...)
}

func (p *peers) noteTooSlow(members []string) {
	for _, member := range members {
		p.note(member, errTooSlow)
	}
}
