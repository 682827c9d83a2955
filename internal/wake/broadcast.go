package wake

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"
)

// Broadcast wakes everybody who listens. A listener takes the channel first, looks at
// what it waits for, and then waits: a signal in between is not missed.
type Broadcast struct {
	mu sync.Mutex
	ch chan struct{} // nil while nobody listens
}

// Listen returns a channel that the next Signal closes.
func (b *Broadcast) Listen() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// Signal never blocks.
func (b *Broadcast) Signal() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}

// Until returns when holds does, which is asked at once and after each signal, or with the context's error.
func (b *Broadcast) Until(ctx context.Context, holds func() bool) error {
	for {
		signaled := b.Listen()
		if holds() {
			return nil
		}
		select {
		case <-signaled:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Every yields at once and then at each interval, counting from 0, until ctx ends.
func Every(ctx context.Context, interval time.Duration) iter.Seq[int] {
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

// Subscribers are those who wait for news, by a key. The zero value is empty.
type Subscribers[T comparable] struct {
	mu sync.Mutex
	by map[string]map[T]struct{}
}

// Add subscribes until Remove.
func (s *Subscribers[T]) Add(key string, one T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.by == nil {
		s.by = map[string]map[T]struct{}{}
	}
	if s.by[key] == nil {
		s.by[key] = map[T]struct{}{}
	}
	s.by[key][one] = struct{}{}
}

// Remove ends a subscription, if there is one.
func (s *Subscribers[T]) Remove(key string, one T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.by[key], one)
	if len(s.by[key]) == 0 {
		delete(s.by, key)
	}
}

// Each calls tell, which must not block, for the subscribers of the keys.
func (s *Subscribers[T]) Each(keys []string, tell func(T)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		for one := range s.by[key] {
			tell(one)
		}
	}
}

// Keys returns those that have a subscriber.
func (s *Subscribers[T]) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.by))
}
