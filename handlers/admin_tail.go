package handlers

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/wake"
)

var tailRoutes = []route{
	on("GET", "/admin/tail", adminRead, 200, (*Server).adminTail, &spec{
		id: "adminTail", summary: "Every change of the state, in the order of the log, as Server-Sent Events", reads: true,
		returns: "`position` first (data: id, and the oldest position that is kept), and again where much was looked at that was " +
			"not asked for; then `change` (Change) for every change, committed ones alone. Any node serves it and goes on, " +
			"without a gap, from an id that another one gave. Needs feature level 3.",
		media: "text/event-stream",
		answer: "id: 1-2a-3\n" +
			"event: change\n" +
			"data: {\"id\":\"1-2a-3\",\"index\":42,\"ordinal\":3,\"at\":\"2025-01-02T03:04:05.678Z\",\"event\":\"job.created\",\"job_id\":\"j_a2b3c4d5e6f7g2h3i4j5\",\"user_id\":\"u_a2b3c4d5e6f7g2h3i4j5\",\"to\":\"created\",\"by\":\"user u_a2b3c4d5e6f7g2h3i4j5\"}\n",
		refuses: []fsm.Code{fsm.FeatureLevel, positionGone},
		answers: []any{client.Change{}},
	}),
	on("GET", "/admin/requests", adminRead, 200, (*Server).adminRequests, &spec{
		id: "adminRequests", summary: "The requests that this node answers, as Server-Sent Events",
		returns: "`request` (RequestLine) for each request as it is answered; and each second in which there were more than " +
			"`rate`, `left_out` (data: node and count). They are in no log: what came while nobody looked on is not told.",
		media: "text/event-stream",
		answer: "event: left_out\n" +
			"data: {\"node\":\"n1\",\"count\":812}\n",
		answers: []any{client.ShownRequest{}},
	}),
}

const (
	// tailChunk is how many events a tail takes out of one view of the state, and
	// tailLook how many changes it looks at for them: views are short.
	tailChunk = 200
	tailLook  = 2000
	// headerOldest tells who asked for too old a position which one is kept.
	headerOldest = "X-Stoker-Oldest"
	maxFilters   = 20
)

func changeOf(c fsm.Change) client.Change {
	l := client.Change{
		ID: eventID(c.Epoch, c.Mark), Index: c.Index, Ordinal: c.Ordinal, At: stamp(c.At), Event: c.Event,
		JobID: c.Job, Item: c.Item, UserID: c.User, Worker: c.Worker, Node: c.Node, Items: c.Count, From: client.Status(c.From), To: client.Status(c.To),
		Amount: c.Amount, Action: c.Action, Subject: c.Subject, Code: string(c.Code), By: c.By, Detail: c.Detail.String(), Request: c.Request,
	}
	if c.Lease != 0 {
		l.LeaseID = fsm.LeaseRow{Fence: c.Lease}.ID()
	}
	if c.Amount != 0 {
		l.Balance = &c.Balance
	}
	return l
}

// tailFilter chooses changes. What is empty chooses all.
type tailFilter struct {
	Job      string   `query:"job" doc:"only what concerns this job"`
	User     string   `query:"user" doc:"only what concerns this user"`
	Worker   string   `query:"worker" doc:"only what happened to or through this worker"`
	Statuses []string `query:"status" doc:"only steps to one of these statuses, with commas between them"`
	Events   []string `query:"event" doc:"only these events, whole (job.done) or by kind (job), with commas between them"`
}

type tailOf struct {
	From string `query:"from" doc:"now (the default), start (as far as changes are kept), an entry's index, a time (RFC 3339), or the id of an event, behind which it goes on; Last-Event-ID counts before it"`
	tailFilter
	Last string `header:"Last-Event-ID" doc:"go on behind this event, without a gap, on any node"`
}

func (f tailFilter) refusal() error {
	var wrong flaws
	wrong.unless(len(f.Statuses) <= maxFilters, "status", "names too many")
	wrong.unless(len(f.Events) <= maxFilters, "event", "names too many")
	for _, s := range f.Statuses {
		known := slices.Contains(statuses, fsm.Status(s)) || s == string(fsm.Pending)
		wrong.unless(known, "status", "must be some of %v, with commas between them", statuses)
	}
	for _, e := range f.Events {
		kind, _, _ := strings.Cut(e, ".")
		wrong.unless(slices.Contains(fsm.EventKinds(), kind), "event", "%.40q is none; they begin with one of %v", e, fsm.EventKinds())
	}
	return wrong.refusal()
}

func (f tailFilter) takes(c fsm.Change) bool {
	kind, _, _ := strings.Cut(c.Event, ".")
	return (f.Job == "" || f.Job == c.Job) && (f.User == "" || f.User == c.User) && (f.Worker == "" || f.Worker == c.Worker) &&
		(len(f.Statuses) == 0 || slices.Contains(f.Statuses, string(c.To))) &&
		(len(f.Events) == 0 || slices.Contains(f.Events, c.Event) || slices.Contains(f.Events, kind))
}

// tail is the feed from one position on, as it grows. It reads what this node has
// applied, which is committed.
type tail struct {
	s      *Server
	only   tailFilter
	holder string
	epoch  uint64
	at     fsm.Mark // the last change looked at
}

// adminTail streams every change of the state: from now, from behind
// Last-Event-ID, or ?from= a position, an entry's index, a time, or "start", which
// is as far as they are kept.
func (s *Server) adminTail(c *call, in tailOf) (none sent, err error) {
	if err := in.tailFilter.refusal(); err != nil {
		return none, err
	}
	v, err := c.view()
	if err != nil {
		return none, err
	}
	oldest, kept := v.FeedFrom()
	if !kept {
		return none, fsm.Refuse(fsm.FeatureLevel, "changes are kept in order from feature level 3 on and the cluster is at %d: when all nodes run the new version, `stoker upgrade finalize` raises it", v.Level())
	}
	t := &tail{s: s, only: in.tailFilter, holder: c.holder}
	if t.epoch, t.at, err = tailFrom(v, cmp.Or(in.Last, in.From)); err != nil {
		return none, err
	}
	if !v.Kept(t.epoch, t.at) {
		id := eventID(v.Epoch(), oldest)
		c.http.Response.Header.Set(headerOldest, id)
		return none, fsm.Refuse(positionGone, "what came behind this position is not kept, or was undone when the cluster was restored; go on from %s, the oldest that is kept, or from now", id)
	}
	first := map[string]string{"id": eventID(t.epoch, t.at), "oldest": eventID(v.Epoch(), oldest)}
	return c.stream(func(o outlet) error { return t.run(s.parked, first, o) })
}

// tailFrom is the position that a tail begins behind.
func tailFrom(v *fsm.View, from string) (epoch uint64, m fsm.Mark, err error) {
	oldest, _ := v.FeedFrom()
	switch from {
	case "", "now":
		return v.Epoch(), v.FeedEnd(), nil
	case "start":
		return v.Epoch(), oldest, nil
	}
	if index, err := strconv.ParseUint(from, 10, 64); err == nil && index > 0 {
		return v.Epoch(), fsm.Mark{Index: index - 1, Ordinal: v.FeedEnd().Ordinal}, nil
	}
	if at, err := time.Parse(time.RFC3339, from); err == nil {
		return v.Epoch(), v.FeedAt(at.UnixNano()), nil
	}
	if epoch, m, err = parseEventID(from); err != nil {
		return 0, m, invalid("from", "must be start, now, an entry's index, a time as in 2026-01-02T15:04:05Z, or an event's id")
	}
	return epoch, m, nil
}

// errOvertaken ends a tail that was slower than changes are forgotten, or whose
// past was undone: whoever comes back with its position is told so.
var errOvertaken = errors.New("the tail's position is not kept any more")

// next gives events behind the tail's position in this node's state; more says
// that it has not looked at everything.
func (t *tail) next() (out []client.Change, more bool, err error) {
	v := t.s.node.View()
	defer v.Close()
	if !v.Kept(t.epoch, t.at) {
		return nil, false, errOvertaken
	}
	t.epoch = v.Epoch()
	looked := 0
	for c := range v.Feed(t.at) {
		if len(out) == tailChunk || looked == tailLook {
			return out, true, nil
		}
		looked++
		t.at = c.Mark
		if t.only.takes(c) {
			out = append(out, changeOf(c))
		}
	}
	return out, false, nil
}

// run sends events until the client has gone, the node leaves or the operator's
// token is revoked.
func (t *tail) run(ctx context.Context, first any, o outlet) error {
	defer t.s.count.park(parkedStream)()
	changed, stop := t.s.watch.on(everyJob)
	defer stop()
	ctx, leave := t.s.guests.enter(ctx, t.holder)
	defer leave()
	still := time.NewTicker(t.s.cfg.KeepAlive)
	defer still.Stop()
	told := fsm.Mark{} // the position that the client knows
	if err := o.send(event{eventID(t.epoch, t.at), "position", first}); err != nil {
		return err
	}
	for {
		events, more, err := t.next()
		if err != nil {
			return err
		}
		for _, e := range events {
			if err := o.send(event{e.ID, "change", e}); err != nil {
				return err
			}
			told = fsm.Mark{Index: e.Index, Ordinal: e.Ordinal}
		}
		if more && ctx.Err() == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-still.C:
			if told == t.at {
				err = o.beat()
			} else { // it has looked at much that was not asked for: remember how far
				told = t.at
				id := eventID(t.epoch, t.at)
				err = o.send(event{id, "position", map[string]string{"id": id}})
			}
			if err != nil {
				return err
			}
		}
	}
}

const (
	// requestPace is how many requests a second one node shows unless ?rate= says
	// otherwise, and maxPace the most it may say.
	requestPace = 50
	maxPace     = 1000
	// leftEvery is how often who looks on is told how many were left out.
	leftEvery = time.Second
)

// onlookers are the operators that look at this node's requests as they come.
// They are in no log: who is not looking misses them.
type onlookers struct {
	wake.Subscribers[*onlooker]
	n atomic.Int32 // spares each request the lock while nobody looks
}

type onlooker struct {
	lines chan client.ShownRequest
	pace  *rate.Limiter
	left  atomic.Int64 // out, since it was last told
}

func (o *onlookers) enter(perSecond int) (one *onlooker, leave func()) {
	one = &onlooker{lines: make(chan client.ShownRequest, perSecond), pace: rate.NewLimiter(rate.Limit(perSecond), perSecond)}
	o.Add("", one)
	o.n.Add(1)
	return one, func() {
		o.Remove("", one)
		o.n.Add(-1)
	}
}

// show gives a request to who looks on. It never waits: what is too much, or more
// than an onlooker takes off, is counted instead.
func (o *onlookers) show(line func() client.ShownRequest) {
	if o.n.Load() == 0 {
		return
	}
	o.Each([]string{""}, func(one *onlooker) {
		if !one.pace.Allow() {
			one.left.Add(1)
			return
		}
		select {
		case one.lines <- line():
		default:
			one.left.Add(1)
		}
	})
}

// pace is how many lines a second are shown.
type pace int

func (p *pace) parse(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > maxPace {
		return invalid("rate", "must be a whole number from 1 to %d", maxPace)
	}
	*p = pace(n)
	return nil
}

type requestsOf struct {
	Rate pace `query:"rate" doc:"how many a second at most; 50 unless it is said"`
}

// adminRequests streams this node's requests as they are answered, at most
// ?rate= a second; of the others it says how many there were.
func (s *Server) adminRequests(c *call, in requestsOf) (sent, error) {
	holder, perSecond := c.holder, cmp.Or(int(in.Rate), requestPace)
	return c.stream(func(o outlet) error { return s.showRequests(s.parked, holder, perSecond, o) })
}

func (s *Server) showRequests(ctx context.Context, holder string, perSecond int, o outlet) error {
	defer s.count.park(parkedStream)()
	ctx, leave := s.guests.enter(ctx, holder)
	defer leave()
	one, gone := s.onlookers.enter(perSecond)
	defer gone()
	still, count := time.NewTicker(s.cfg.KeepAlive), time.NewTicker(leftEvery)
	defer still.Stop()
	defer count.Stop()
	for {
		var err error
		select {
		case <-ctx.Done():
			return nil
		case l := <-one.lines:
			err = o.send(event{Name: "request", Body: l})
		case <-count.C:
			if n := one.left.Swap(0); n > 0 {
				err = o.send(event{Name: "left_out", Body: map[string]any{"node": s.node.ID(), "count": n}})
			}
		case <-still.C:
			err = o.beat()
		}
		if err != nil {
			return err
		}
	}
}
