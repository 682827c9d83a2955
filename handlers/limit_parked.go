package handlers

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/wake"
)

// errRevoked ends what was begun by somebody who was revoked meanwhile.
var errRevoked = errors.New("revoked")

// guests are the requests that stay: streams and parked polls. When their
// holder is revoked they end, on every node as soon as it has heard of it.
type guests struct {
	wake.Subscribers[*context.CancelCauseFunc]
}

// enter gives a context that ends with errRevoked when the holder is revoked.
// Call leave when the request ends.
func (g *guests) enter(ctx context.Context, holder string) (_ context.Context, leave func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	g.Add(holder, &cancel)
	return ctx, func() {
		cancel(nil)
		g.Remove(holder, &cancel)
	}
}

// changed is told by the machine after a batch became visible; it never blocks.
func (g *guests) changed(c fsm.Changes) {
	holders := c.Revoked
	if c.Restored { // whatever was revoked on the way here: they come back and are asked again
		holders = g.Keys()
	}
	g.Each(holders, func(cancel *context.CancelCauseFunc) { (*cancel)(errRevoked) })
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
