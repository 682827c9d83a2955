package app

import (
	"fmt"
	"testing"
	"time"
)

func TestJobCache_IsBounded(t *testing.T) {
	var c jobCache
	for i := range 100 {
		c.put(jobCacheKey{job: fmt.Sprint(i)}, cachedJob{answer: make([]byte, jobCacheBytes/10)})
	}
	if n := len(c.jobs); n == 0 || n > 10 {
		t.Errorf("%d answers of a tenth of the room each are kept", n)
	}
}

func TestJobCache_DropsExpiredEntries(t *testing.T) {
	var c jobCache
	start := time.Now()
	for i := range 100 {
		c.put(jobCacheKey{job: fmt.Sprint(i)}, cachedJob{at: start.Add(time.Duration(i) * time.Second)})
		if limit := int(jobCacheLife/time.Second) + 1; len(c.jobs) > limit {
			t.Fatalf("%d entries after %d s, want at most %d", len(c.jobs), i, limit)
		}
	}
}
