package wake

import "sync"

// poolIdle is how many goroutines of a Pool wait for work at most.
const poolIdle = 64

// Pool runs each function at once, in a goroutine that has run another if one is idle. A new goroutine copies its stack several times
// on its way down into a handler. The zero value is ready.
type Pool struct {
	mu     sync.Mutex
	idle   []chan func()
	closed bool
	all    sync.WaitGroup
}

// Go runs fn.
func (p *Pool) Go(fn func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch last := len(p.idle) - 1; {
	case p.closed:
		go fn()
	case last >= 0:
		p.idle[last] <- fn
		p.idle = p.idle[:last]
	default:
		p.all.Go(func() { p.work(fn) })
	}
}

func (p *Pool) work(fn func()) {
	for next := make(chan func(), 1); fn != nil; fn = <-next {
		fn()
		p.mu.Lock()
		if p.closed || len(p.idle) == poolIdle {
			close(next)
		} else {
			p.idle = append(p.idle, next)
		}
		p.mu.Unlock()
	}
}

// Close ends the idle goroutines, and waits for the functions that were started before it.
func (p *Pool) Close() {
	p.mu.Lock()
	for _, next := range p.idle {
		close(next)
	}
	p.closed, p.idle = true, nil
	p.mu.Unlock()
	p.all.Wait()
}
