package wake

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestPool_RunsAllAtOnceAndKeepsFewGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which fails if one is left
		var p Pool
		defer p.Close()
		for range 2 {
			var running atomic.Int32
			end := make(chan struct{})
			for range 3 * poolIdle {
				p.Go(func() { running.Add(1); <-end })
			}
			if synctest.Wait(); running.Load() != 3*poolIdle || len(p.idle) != 0 {
				t.Errorf("%d run, %d are idle", running.Load(), len(p.idle))
			}
			close(end)
			if synctest.Wait(); len(p.idle) != poolIdle {
				t.Errorf("%d are idle afterwards", len(p.idle))
			}
		}
	})
}
