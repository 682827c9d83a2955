package handlers

import (
	"testing"
	"time"
)

func TestDeadlines_AreNeverEarlyAndHardlyLate(t *testing.T) {
	var d deadlines
	distinct := map[time.Time]bool{}
	for i, now := 0, time.Now(); i < 100; i, now = i+1, now.Add(time.Millisecond) {
		end, _ := d.from(t.Context(), now, 10*time.Second).Deadline()
		if left := end.Sub(now); left < 10*time.Second || left > 10010*time.Millisecond {
			t.Fatalf("request %d has %v", i, left)
		}
		distinct[end] = true
	}
	if len(distinct) != 10 {
		t.Errorf("%d timers for 100 ms", len(distinct))
	}
}
