package store

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPacer_PausesForABoundedTimeUnlessSomebodyWaits(t *testing.T) {
	for hurry, want := range map[bool]time.Duration{false: paceMost, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			p, began := pacer{hurry: func() bool { return hurry }}, time.Now()
			for range 100_000 {
				p.resumed = time.Now().Add(-paceSlice)
				p.row()
			}
			if got := time.Since(began); got != want || p.paused != want {
				t.Errorf("hurry %v: paused for %v and counted %v, want %v", hurry, got, p.paused, want)
			}
		})
	}
}

func TestStore_HurriesWhenTheNextFlushIsNearlyDue(t *testing.T) {
	s := open(t, t.TempDir(), Options{FlushEvery: -1, FlushBytes: 10_000})
	for n := uint64(0); s.Stats().Unflushed <= 7500; n++ {
		if s.hurry() {
			t.Fatalf("it hurries at %d bytes", s.Stats().Unflushed)
		}
		put(t, s, Uint(n), n)
	}
	if !s.hurry() {
		t.Error("it does not hurry")
	}
}
