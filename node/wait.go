package node

import (
	"context"
	"iter"
	"sync"
	"time"
)

// bell wakes everybody who listens. A listener takes the channel first, looks at
// what it waits for, and then waits: a ring in between is not missed.
type bell struct {
	mu sync.Mutex
	ch chan struct{} // nil while nobody listens
}

func (b *bell) listen() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

func (b *bell) ring() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}

// until returns when holds does, which is asked at once and after each ring, or with the context's error.
func (b *bell) until(ctx context.Context, holds func() bool) error {
	for {
		rung := b.listen()
		if holds() {
			return nil
		}
		select {
		case <-rung:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// wakeup wakes one goroutine. Its capacity is 1, so that a call is kept while that one is busy.
type wakeup chan struct{}

// wake never blocks.
func (w wakeup) wake() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// wait reports whether it was woken; else ctx has ended.
func (w wakeup) wait(ctx context.Context) bool {
	select {
	case <-w:
		return true
	case <-ctx.Done():
		return false
	}
}

// pause sleeps, or returns the context's error.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// every yields at once and then at each interval, counting from 0, until ctx ends.
func every(ctx context.Context, interval time.Duration) iter.Seq[int] {
	return func(yield func(int) bool) {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for i := 0; yield(i); i++ {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	}
}
