package queue

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
	"github.com/akfldk1028/stoker/store"
)

// Queue hands work to workers from any node.
type Queue struct {
	node *node.Node
	log  *slog.Logger

	mu      sync.Mutex
	broker  *broker       // nil unless this node leads
	changed chan struct{} // closed when broker changes
}

// New joins the node's queue to those of the other nodes. A nil log discards.
func New(n *node.Node, log *slog.Logger) *Queue {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	q := &Queue{node: n, log: log, changed: make(chan struct{})}
	n.Subscribe(q.hear)
	q.serve()
	n.Metrics().MustRegister(gauges{q})
	n.WhileLeader("queue", q.lead)
	return q
}

// Answer is what a poll comes back with.
type Answer struct {
	Grant     *fsm.Grant     `cbor:"1,keyasint,omitempty"` // nil: nothing came
	Directive string         `cbor:"2,keyasint"`           // run, drain or exit
	Skipped   map[string]int `cbor:"3,keyasint,omitempty"` // ready items it was not granted, by reason
}

// Poll waits until there is work for the worker or wait has passed; then the
// grant is nil. The error is a *fsm.Refusal for a want that makes no sense and
// node.ErrUnavailable when no leader was found for the whole time.
func (q *Queue) Poll(ctx context.Context, w fsm.Want, wait time.Duration) (Answer, error) {
	if w.Poll == "" {
		w.Poll = rand.Text() // so that registering again after a lost leader finds the same grant
	}
	until := time.Now().Add(wait)
	return atLeader(ctx, q, until,
		func(b *broker) (Answer, error) { return b.poll(ctx, w, time.Until(until)) },
		func(ctx context.Context) (Answer, error) {
			return ask[Answer](ctx, q, pollPath, pollMessage{w, max(time.Until(until), 0)})
		})
}

// Beat is the answer to a heartbeat.
type Beat struct {
	TTL    time.Duration `cbor:"1,keyasint"` // from now
	Cancel []int         `cbor:"2,keyasint"` // items to drop
}

// Heartbeat renews a lease. A holder that lost it is refused with fsm.LeaseLost.
func (q *Queue) Heartbeat(ctx context.Context, fence uint64, progress []Progress) (Beat, error) {
	return atLeader(ctx, q, time.Time{},
		func(b *broker) (Beat, error) { return b.renew(fence, progress) },
		func(ctx context.Context) (Beat, error) {
			return ask[Beat](ctx, q, beatPath, beatMessage{fence, progress})
		})
}

// Control renews a worker's leases and waits, at most c.Wait, for something the
// worker does not know: a cancel, a lost lease, a directive.
func (q *Queue) Control(ctx context.Context, c ControlAsk) (ControlAnswer, error) {
	until := time.Now().Add(c.Wait)
	return atLeader(ctx, q, until,
		func(b *broker) (ControlAnswer, error) {
			c.Wait = time.Until(until)
			return b.control(ctx, c)
		},
		func(ctx context.Context) (ControlAnswer, error) {
			c.Wait = max(time.Until(until), 0)
			return ask[ControlAnswer](ctx, q, controlPath, c)
		})
}

// followWait is how long Progress waits for something new.
const followWait = 20 * time.Second

// Progress gives what is known of a job's items that are being worked on, once
// there is something newer than version after; or after a while what it was
// given, with the same version.
func (q *Queue) Progress(ctx context.Context, job string, after uint64) (Percents, error) {
	until := time.Now().Add(followWait)
	return atLeader(ctx, q, until,
		func(b *broker) (Percents, error) { return b.follow(ctx, job, after, time.Until(until)) },
		func(ctx context.Context) (Percents, error) {
			return ask[Percents](ctx, q, followPath, followMessage{job, after, max(time.Until(until), 0)})
		})
}

// Depth is what the leader's volatile half holds, for the operator's eyes.
type Depth struct {
	Waiters         int     `cbor:"1,keyasint"` // workers that wait
	Leases          int     `cbor:"2,keyasint"` // in its book
	GrantsPerSecond float64 `cbor:"3,keyasint"` // over the last ten seconds
	Silent          int     `cbor:"4,keyasint"` // leases whose holder has missed a renewal
}

// Depth asks the leader.
func (q *Queue) Depth(ctx context.Context) (Depth, error) {
	return atLeader(ctx, q, time.Time{},
		func(b *broker) (Depth, error) { return b.depth(), nil },
		func(ctx context.Context) (Depth, error) { return ask[Depth](ctx, q, depthPath, struct{}{}) })
}

// lead is the leader's duty: a broker for as long as the term lasts.
func (q *Queue) lead(ctx context.Context, term uint64) {
	b := newBroker(q.node, q.log, term)
	b.clock = q.node.Clock()
	q.set(b)
	defer q.set(nil)
	b.run(ctx)
}

func (q *Queue) set(b *broker) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.broker = b
	close(q.changed)
	q.changed = make(chan struct{})
}

// current gives the broker if this node leads, and a channel that closes when
// that changes.
func (q *Queue) current() (*broker, <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.broker, q.changed
}

// hear passes the machine's changes to the broker; it must not block.
func (q *Queue) hear(c fsm.Changes) {
	if b, _ := q.current(); b != nil {
		b.hear(c)
	}
}

// How the nodes speak of the queue on the cluster port.
const (
	pollPath    = "/queue/poll"
	beatPath    = "/queue/beat"
	controlPath = "/queue/control"
	followPath  = "/queue/follow"
	depthPath   = "/queue/depth"
	heardPath   = "/queue/heard"
	silencePath = "/queue/silence"

	patience = 10 * time.Second      // to find a leader, beyond a request's own wait
	pause    = 50 * time.Millisecond // before the leader is looked for again
)

type pollMessage struct {
	Want fsm.Want      `cbor:"1,keyasint"`
	Wait time.Duration `cbor:"2,keyasint"`
}

type beatMessage struct {
	Fence    uint64     `cbor:"1,keyasint"`
	Progress []Progress `cbor:"2,keyasint,omitempty"`
}

type followMessage struct {
	Job   string        `cbor:"1,keyasint"`
	After uint64        `cbor:"2,keyasint"`
	Wait  time.Duration `cbor:"3,keyasint"`
}

// reply is the answer to each: an A or a refusal.
type reply[A any] struct {
	Refusal *fsm.Refusal `cbor:"1,keyasint,omitempty"`
	Answer  A            `cbor:"2,keyasint"`
}

// atLeader runs local if this node's broker leads, else remote, and again after
// a change of leader until it is answered. A request's own time (until; zero:
// none) is exceeded only to find a leader.
func atLeader[A any](ctx context.Context, q *Queue, until time.Time, local func(*broker) (A, error), remote func(context.Context) (A, error)) (A, error) {
	end := time.Now().Add(patience)
	if !until.IsZero() {
		end = until.Add(patience)
	}
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	for {
		b, changed := q.current()
		var a A
		var err error
		if b != nil {
			a, err = local(b)
		} else {
			a, err = remote(ctx)
		}
		var refused *fsm.Refusal
		if err == nil || errors.As(err, &refused) {
			return a, err
		}
		q.log.Debug("queue: no answer from the leader yet", "err", err)
		select {
		case <-changed:
		case <-time.After(pause):
		case <-ctx.Done():
			return a, fmt.Errorf("queue: %w", node.ErrUnavailable)
		}
	}
}

// ask puts a question to the leader.
func ask[A any](ctx context.Context, q *Queue, path string, m any) (A, error) {
	var r reply[A]
	body, err := store.Encode(m)
	if err != nil {
		return r.Answer, fmt.Errorf("queue: encode %s: %w", path, err)
	}
	answer, err := q.node.AskLeader(ctx, path, body)
	if err != nil {
		return r.Answer, fmt.Errorf("queue: ask the leader: %w", err)
	}
	if err := fsm.Decode(answer, &r); err != nil {
		return r.Answer, fmt.Errorf("queue: read the leader's answer: %w", err)
	}
	if r.Refusal != nil {
		return r.Answer, r.Refusal
	}
	return r.Answer, nil
}

// serve answers what followers ask.
func (q *Queue) serve() {
	serve(q, pollPath, func(ctx context.Context, b *broker, m pollMessage) (Answer, error) {
		return b.poll(ctx, m.Want, m.Wait)
	})
	serve(q, beatPath, func(_ context.Context, b *broker, m beatMessage) (Beat, error) {
		return b.renew(m.Fence, m.Progress)
	})
	serve(q, controlPath, func(ctx context.Context, b *broker, m ControlAsk) (ControlAnswer, error) {
		return b.control(ctx, m)
	})
	serve(q, followPath, func(ctx context.Context, b *broker, m followMessage) (Percents, error) {
		return b.follow(ctx, m.Job, m.After, m.Wait)
	})
	serve(q, heardPath, func(_ context.Context, b *broker, about fsm.Explanation) (fsm.Heard, error) {
		return b.heard(about), nil
	})
	serve(q, silencePath, func(_ context.Context, b *broker, m silenceOf) (map[string]int64, error) {
		return b.silence(m.Workers), nil
	})
	serve(q, depthPath, func(_ context.Context, b *broker, _ struct{}) (Depth, error) { return b.depth(), nil })
}

// maxMessage bounds what another node may send.
const maxMessage = 1 << 20

// serve makes an endpoint out of a function of the broker; 421 when this node does not lead.
func serve[M, A any](q *Queue, path string, fn func(context.Context, *broker, M) (A, error)) {
	q.node.Handle("POST "+path, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var m M
		body, err := io.ReadAll(http.MaxBytesReader(w, req.Body, maxMessage))
		if err == nil {
			err = fsm.Decode(body, &m)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		b, _ := q.current()
		if b == nil {
			http.Error(w, errNotLeading.Error(), http.StatusMisdirectedRequest)
			return
		}
		var r reply[A]
		if r.Answer, err = fn(req.Context(), b, m); err != nil && !errors.As(err, &r.Refusal) {
			http.Error(w, err.Error(), http.StatusMisdirectedRequest)
			return
		}
		out, err := store.Encode(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = w.Write(out) // a caller that is gone asks again
	}))
}
