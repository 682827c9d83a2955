package handlers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/akfldk1028/stoker/fsm"
)

// errRevoked ends what was begun by somebody who was revoked meanwhile.
var errRevoked = errors.New("revoked")

// subscribers are those who wait for news, by a key. The zero value is empty.
type subscribers[T any] struct {
	mu sync.Mutex
	by map[string]map[*T]struct{}
}

// add subscribes until remove is called.
func (s *subscribers[T]) add(key string, one T) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.by == nil {
		s.by = map[string]map[*T]struct{}{}
	}
	if s.by[key] == nil {
		s.by[key] = map[*T]struct{}{}
	}
	s.by[key][&one] = struct{}{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.by[key], &one)
		if len(s.by[key]) == 0 {
			delete(s.by, key)
		}
	}
}

// each calls tell, which must not block, for the subscribers of the keys.
func (s *subscribers[T]) each(keys []string, tell func(T)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		for one := range s.by[key] {
			tell(*one)
		}
	}
}

func (s *subscribers[T]) keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.by))
}

// guests are the requests that stay: streams and parked polls. When their
// holder is revoked they end, on every node as soon as it has heard of it.
type guests struct {
	subscribers[context.CancelCauseFunc]
}

// enter gives a context that ends with errRevoked when the holder is revoked.
// Call leave when the request ends.
func (g *guests) enter(ctx context.Context, holder string) (_ context.Context, leave func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	remove := g.add(holder, cancel)
	return ctx, func() {
		cancel(nil)
		remove()
	}
}

// changed is told by the machine after a batch became visible; it never blocks.
func (g *guests) changed(c fsm.Changes) {
	holders := c.Revoked
	if c.Restored { // whatever was revoked on the way here: they come back and are asked again
		holders = g.keys()
	}
	g.each(holders, func(cancel context.CancelCauseFunc) { cancel(errRevoked) })
}

// errDraining ends the polls that are parked at a node that is to be left alone.
var errDraining = errors.New("draining")

// polls is the context under which polls for work are parked. It ends when the
// operator has the node left alone, and another begins when it is back.
type polls struct {
	now atomic.Pointer[context.Context]
}

func (p *polls) begin(ctx context.Context) (end context.CancelCauseFunc) {
	ctx, end = context.WithCancelCause(ctx)
	p.now.Store(&ctx)
	return end
}

func (p *polls) context() context.Context { return *p.now.Load() }

// watchDraining turns the operator's word into the end of the polls, and back.
func (s *Server) watchDraining(end context.CancelCauseFunc) {
	for s.node.AwaitDraining(s.work, true) == nil {
		end(errDraining)
		if s.node.AwaitDraining(s.work, false) != nil {
			return
		}
		end = s.polls.begin(s.parked)
	}
}

// away refuses what should go to another node while this one is left alone.
func (s *Server) away() error {
	if context.Cause(s.polls.context()) == errDraining {
		return fsm.Refuse(fsm.Unavailable, "this node is draining before maintenance; ask another")
	}
	return nil
}
