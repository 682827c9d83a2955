package store

import "time"

// A flush under load takes a core for tens of milliseconds, on all nodes at about the same entry, and the requests of that moment were
// the slowest. So it works in slices and leaves the core to them in between, for as long as nobody has to wait for it.
const (
	paceRows  = 64 // between looks at the clock
	paceSlice = 300 * time.Microsecond
	pacePause = time.Millisecond
	paceMost  = 500 * time.Millisecond // of pauses in one flush
)

type pacer struct {
	hurry   func() bool
	rows    int
	resumed time.Time
	paused  time.Duration
}

func (p *pacer) row() {
	if p.rows++; p.rows%paceRows != 0 || p.paused >= paceMost || time.Since(p.resumed) < paceSlice || p.hurry() {
		return
	}
	began := time.Now()
	time.Sleep(pacePause)
	p.resumed = time.Now()
	p.paused += p.resumed.Sub(began)
}

// hurry reports whether somebody waits for the flush that runs, or the next one is nearly due.
func (s *Store) hurry() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.awaited > s.durable || s.restoring > 0 || s.now.live.bytes > s.options.FlushBytes*3/4
}
