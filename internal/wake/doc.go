// Package wake has the waits of background loops, which end with their context, the signal that cuts them short, and a pool of
// goroutines that wait for work.
//
// # Invariants
//
//   - A signal is never lost; several before a wait count as one.
//
// # Why not …
//
//   - sync.Cond: its wait cannot end with a context or a timer.
package wake

import (
	"context"
	"time"
)

// Signal wakes who waits on c, now or later, and never blocks. c has room for one.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// On waits for a signal, and reports whether ctx goes on.
func On(ctx context.Context, c <-chan struct{}) bool { return wait(ctx, c, nil) }

// After waits for d, and reports whether ctx goes on.
func After(ctx context.Context, d time.Duration) bool { return wait(ctx, nil, time.After(d)) }

// Within waits for a signal, for d at most, and reports whether ctx goes on.
func Within(ctx context.Context, c <-chan struct{}, d time.Duration) bool {
	return wait(ctx, c, time.After(d))
}

func wait(ctx context.Context, c <-chan struct{}, timeout <-chan time.Time) bool {
	select {
	case <-c:
	case <-timeout:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
