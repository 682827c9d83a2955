package handlers

import (
	"container/list"
	"strconv"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

// What is too much. With more waiting than that, those who come would be answered near their deadline or not at all, and what was
// done for them would be lost on clients that have gone; so they are told at once.
const (
	mostWaiting = 1024            // requests of a node, whatever they wait for
	fewWaiting  = 64              // never too many: that one of them is stuck says nothing of the others
	longWait    = 5 * time.Second // of the one that has waited longest; an election is over by then
)

// crowded is what those are told who are too much.
var crowded = fsm.Refuse(fsm.Unavailable, "this node has more to write than it can, nothing was written; try again, or ask another node")

// crowd is the requests of this node that wait for the log's answer.
type crowd struct {
	mu      sync.Mutex
	waiting list.List // of time.Time: since when, in order
}

// enter takes a request in, or refuses it. Call leave when it has its answer.
func (c *crowd) enter() (leave func(), err error) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tooMany(now) {
		return nil, crowded
	}
	place := c.waiting.PushBack(now)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.waiting.Remove(place)
	}, nil
}

// full says whether the next one would be refused.
func (c *crowd) full() bool {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tooMany(now)
}

// tooMany is full. mu is held.
func (c *crowd) tooMany(now time.Time) bool {
	n := c.waiting.Len()
	return n >= mostWaiting || n >= fewWaiting && now.Sub(c.waiting.Front().Value.(time.Time)) > longWait
}

// turnedSpan is how often the log tells of those who were turned away: a line for each would cost more than their refusal.
const turnedSpan = time.Second

// away is the beginning of their answer's body.
var away = func() string {
	text, err := json.Marshal(errorOf(crowded))
	if err != nil {
		panic(err) // at the program's start, and at every one
	}
	return failure.before + string(text)
}()

// turnAway answers a request that is one too many as [call.refuse] would, before anything is done for it: who it is of is not looked at,
// and its body is not read. Under a load of many times what the log takes this is most of what a node does, and what it costs is
// missing where the work is done.
func (s *Server) turnAway(http *fasthttp.RequestCtx, line route) {
	began := time.Now()
	id := requestID(http)
	h := &http.Response.Header
	h.Set(headerRequestID, id)
	h.Set(fasthttp.HeaderRetryAfter, strconv.Itoa(retryAfter))
	http.Response.AppendBodyString(away)
	failure.finish(http, statusOf[crowded.Code], id)

	took := time.Since(began)
	s.count.answered(line.method, line.path, http.Response.StatusCode(), took)
	s.onlookers.show(func() client.ShownRequest {
		c := &call{s: s, http: http, id: id, route: line.path}
		return c.line(began, took)
	})
	if s.turned.Add(1) == 1 {
		time.AfterFunc(turnedSpan, func() {
			s.log.Warn("more to write than the log takes: requests were turned away with 503", "requests", s.turned.Swap(0), "within", turnedSpan)
		})
	}
}
