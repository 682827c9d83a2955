package queue

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/wake"
	"github.com/akfldk1028/stoker/node"
)

// errNotLeading says that the broker has ended with its term.
var errNotLeading = errors.New("queue: this node does not lead any more")

// broker is one term of one leader: the workers that wait, in the order they
// came, and the book of leases.
type broker struct {
	node *node.Node
	log  *slog.Logger
	term uint64
	done chan struct{} // closed when the term ends
	wake chan struct{} // something to look at; holds one

	began time.Time // of the term
	clock int64     // the machine's, then

	mu       sync.Mutex
	line     *line
	matching bool   // a Lease is on its way
	news     uint64 // counts up when work becomes ready
	seen     uint64 // the news that every waiter has been looked at with
	book     *book
	retry    time.Time // when work that waits for a warm worker goes to any; zero: no such work
	states   []string  // workers whose state has changed
	parked   parked
	over     lastWords
	progress board
	handed   meter
	callers  callers
}

func newBroker(n *node.Node, log *slog.Logger, term uint64) *broker {
	return &broker{node: n, log: log, term: term, done: make(chan struct{}), wake: make(chan struct{}, 1), news: 1, began: time.Now(),
		line: newLine(), book: newBook(), progress: newBoard(term), callers: callers{}}
}

// run matches and expires until the term ends.
func (b *broker) run(ctx context.Context) {
	defer close(b.done)
	b.takeStock()
	b.log.Info("queue: serving", "term", b.term)
	for {
		runtime.Gosched() // polls that have arrived join the line first, and share a Lease
		b.turnAway()
		b.match(ctx)
		next, any := b.expire(ctx)
		if retry := b.retryAt(); !retry.IsZero() && (!any || retry.Before(next)) {
			next, any = retry, true
		}
		var timer <-chan time.Time
		if any {
			timer = time.After(time.Until(next))
		}
		select {
		case <-ctx.Done():
			return
		case <-b.wake:
		case <-timer:
		}
	}
}

// retryAt is when a Lease should be tried again though nothing has happened; a
// time that has come counts as news.
func (b *broker) retryAt() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.retry.IsZero() && !b.retry.After(time.Now()) {
		b.retry = time.Time{}
		b.news++
		wake.Signal(b.wake)
	}
	return b.retry
}

// turnAway answers the polls of workers that are to work no more.
func (b *broker) turnAway() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.states) == 0 {
		return
	}
	v := b.node.View()
	defer v.Close()
	for _, id := range b.states {
		if w, _ := v.Worker(id); w.State == fsm.WorkerActive {
			continue
		}
		for p, w := range b.line.polls {
			if p.worker == id {
				b.dismiss(w)
			}
		}
	}
	b.states = nil
}

// takeStock gives every lease of the former leader a full TTL.
func (b *broker) takeStock() {
	v := b.node.View()
	defer v.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range v.LiveLeases() {
		b.book.add(l, l.TTL)
	}
}

// hear takes what the machine has done into account; called for each applied batch.
func (b *broker) hear(c fsm.Changes) {
	b.mu.Lock()
	for _, l := range c.Leases {
		switch {
		case l.Ended:
			if r := b.book.leases[l.Fence]; r != nil {
				b.callers.renewed(r, time.Now())
				b.progress.forget(r.lease.Job, r.lease.Granted)
			}
			job, last := b.book.remove(l.Fence)
			if last {
				b.progress.drop(job)
			}
			b.parked.jobs.Each([]string{job}, wake.Signal) // its holder may not know that it lost it
		case l.Confirmed:
			b.book.renew(l.Fence)
		case l.Granted != nil:
			b.book.add(*l.Granted, l.Granted.First)
			b.handed.count(time.Now())
		}
	}
	if c.Ready {
		b.news++
	}
	b.states = append(b.states, c.Workers...)
	b.parked.jobs.Each(c.Jobs, wake.Signal)
	b.parked.workers.Each(c.Workers, wake.Signal)
	b.mu.Unlock()
	if c.Ready || len(c.Leases) > 0 || len(c.Workers) > 0 {
		wake.Signal(b.wake)
	}
}

// poll waits for a grant, and says what the worker should know when there is none.
func (b *broker) poll(ctx context.Context, m pollMessage) (Answer, error) {
	g, err := b.wait(ctx, m.Want, m.Wait)
	if err != nil || g != nil {
		return Answer{Grant: g, Directive: directiveRun}, err
	}
	v := b.node.View()
	defer v.Close()
	w, _ := v.Worker(m.Want.Worker)
	return Answer{Directive: w.Directive(), Skipped: v.Skipped(m.Want)}, nil
}

// wait parks a poll until it is granted something, its time is over, or the term ends.
func (b *broker) wait(ctx context.Context, want fsm.Want, patience time.Duration) (*fsm.Grant, error) {
	w := newWaiter(want)
	w.last = patience <= 0
	if g, waits := b.enter(w); !waits {
		return g, nil
	}

	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	select {
	case g := <-w.got:
		return g, nil
	case <-b.done:
		return nil, errNotLeading
	case <-timeout.C:
		select { // a poll that does not want to wait still gets what is ready
		case <-w.looked:
		case g := <-w.got:
			return g, nil
		case <-b.done:
			return nil, errNotLeading
		case <-ctx.Done():
		}
	case <-ctx.Done():
	}
	if b.leave(w) {
		return nil, nil
	}
	// A Lease that names this poll is on its way: its grant must not be lost.
	select {
	case g := <-w.got:
		return g, nil
	case <-b.done:
		return nil, errNotLeading
	}
}

// enter returns the live grant that this very poll was answered with before, or has it wait if its worker may work. It looks and
// joins under one lock: a grant handed to an earlier copy of the poll in between would reach this one neither way.
func (b *broker) enter(w *waiter) (g *fsm.Grant, waits bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := b.node.View()
	defer v.Close()
	known, _ := v.Worker(w.want.Worker)
	if g := v.Granted(w.want.Worker, w.want.Poll); g != nil || known.State != fsm.WorkerActive {
		return g, false
	}
	b.join(w, known)
	return nil, true
}

// join puts a poll into the line, in place of itself if it is there already;
// one that comes after its own last words is answered at once. mu is held.
func (b *broker) join(w *waiter, known fsm.Worker) {
	p, now := pollOf(w.want), time.Now()
	b.callers.note(w.want, now)
	switch {
	case w.last:
		b.over.add(p, now)
	case b.over.said(p, now):
		w.got <- nil
		return
	}
	if old := b.line.polls[p]; old != nil {
		b.dismiss(old)
	}
	if b.line.add(w, known.Missing, b.news) {
		b.seen = 0
		wake.Signal(b.wake)
	}
}

// leave takes a waiter out; false when it has its answer, or will have it with
// the Lease that is on its way.
func (b *broker) leave(w *waiter) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.callers.note(w.want, time.Now())
	if w.asked {
		w.leaving = true
		return false
	}
	return b.line.remove(w)
}

// dismiss answers a waiter with nothing, since its poll has been asked again: the
// connection it waits on is dead, or the worker wants an answer now.
func (b *broker) dismiss(w *waiter) {
	if w.asked {
		w.leaving = true // the grant that may be on its way goes to the poll's new waiter
		return
	}
	b.line.remove(w)
	w.got <- nil
}

func (b *broker) depth(context.Context, struct{}) (Depth, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	d := Depth{Waiters: b.line.n, Leases: len(b.book.leases), GrantsPerSecond: b.handed.rate(now)}
	for _, r := range b.book.leases {
		if r.until.Sub(now) < time.Duration(r.lease.TTL)/2 && r.confirmed {
			d.Silent++
		}
	}
	return d, nil
}

// maxWants is how many waiting workers one Lease serves.
const maxWants = 256

// line is the workers that wait, by kind. Those of one kind take the same work
// and are the same to the machine, which serves them in the order they came: so
// as many of a kind are asked for as there is work that it takes, and when one
// of them gets nothing, so would all. The broker's lock guards it.
type line struct {
	kinds map[string]*kind
	polls map[poll]*waiter
	came  uint64 // waiters, ever
	n     int
}

// kind is the waiting workers that take, lack and have loaded the same presets, and read the same pictures.
type kind struct {
	name    string
	want    fsm.Want // presets, loaded and reads
	lacks   []string // presets they have reported as missing
	waiters list.List
	tried   uint64 // the news at which there was nothing for them
	said    uint64 // number of the last waiter that was looked at with it
}

func newLine() *line { return &line{kinds: map[string]*kind{}, polls: map[poll]*waiter{}} }

// poll names a long poll; asked again, it replaces itself.
type poll struct{ worker, id string }

func pollOf(w fsm.Want) poll { return poll{w.Worker, w.Poll} }

// waiter is one parked poll.
type waiter struct {
	want    fsm.Want
	kind    *kind
	place   *list.Element   // in its kind; nil: it waits no more
	last    bool            // it does not wait, and is asked no more
	came    uint64          // its number in the whole line
	asked   bool            // it is part of the Lease that is on its way
	tried   uint64          // the news at which it alone was granted nothing
	leaving bool            // its time is over; nil will do
	looked  chan struct{}   // closed once the work that is ready has been looked through for it
	got     chan *fsm.Grant // holds one
}

func newWaiter(want fsm.Want) *waiter {
	return &waiter{want: want, looked: make(chan struct{}), got: make(chan *fsm.Grant, 1)}
}

// look notes that what is ready has been looked through for the waiter.
func (w *waiter) look() {
	select {
	case <-w.looked:
	default:
		close(w.looked)
	}
}

// add puts a waiter at the end of the line. False: its kind has been looked at
// with this news already, and there was nothing.
func (l *line) add(w *waiter, lacks []string, news uint64) bool {
	presets, loaded, lacks := ordered(w.want.Presets), ordered(w.want.Loaded), ordered(lacks)
	name := fmt.Sprintf("%q %q %q", presets, loaded, lacks)
	if r := w.want.Reads; r != nil {
		name += fmt.Sprintf(" %q %d", ordered(r.Types), r.Megapixels)
	}
	k := l.kinds[name]
	if k == nil {
		k = &kind{name: name, want: fsm.Want{Presets: presets, Loaded: loaded, Reads: w.want.Reads}, lacks: lacks}
		l.kinds[name] = k
	}
	l.came++
	l.n++
	w.kind, w.came, w.place = k, l.came, k.waiters.PushBack(w)
	l.polls[pollOf(w.want)] = w
	if k.tried == news {
		w.look()
		return false
	}
	return true
}

func ordered(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// remove takes a waiter out; false if it is not there any more.
func (l *line) remove(w *waiter) bool {
	if w.place == nil {
		return false
	}
	w.kind.waiters.Remove(w.place)
	w.place = nil
	l.n--
	if w.kind.waiters.Len() == 0 {
		delete(l.kinds, w.kind.name)
	}
	if l.polls[pollOf(w.want)] == w {
		delete(l.polls, pollOf(w.want))
	}
	return true
}

// next chooses whom to ask for with this news, in the order they came: of each
// kind as many as there is work for it, those that have some of it warm before
// others if that is too many.
func (l *line) next(ready map[string]int, news uint64) []*waiter {
	var out []*waiter
	for _, k := range l.kinds {
		if k.tried == news {
			continue
		}
		n := len(out)
		out = k.next(out, min(k.work(ready), maxWants), news)
		if len(out) == n {
			k.nothing(news)
		}
	}
	return first(out, ready)
}

// first gives as many as one Lease serves, in the order they came.
func first(out []*waiter, ready map[string]int) []*waiter {
	if len(out) > maxWants {
		warm := func(w *waiter) int {
			for queue := range ready {
				if w.kind.want.HasLoaded(queue) && w.kind.takes(queue) {
					return 0
				}
			}
			return 1
		}
		slices.SortFunc(out, func(a, b *waiter) int { return cmp.Or(warm(a)-warm(b), cmp.Compare(a.came, b.came)) })
		out = out[:maxWants]
	}
	slices.SortFunc(out, func(a, b *waiter) int { return cmp.Compare(a.came, b.came) })
	return out
}

// next appends the kind's first n waiters that may still be granted something.
func (k *kind) next(out []*waiter, n int, news uint64) []*waiter {
	for e := k.waiters.Front(); e != nil && n > 0; e = e.Next() {
		if w := e.Value.(*waiter); w.tried != news {
			out = append(out, w)
			n--
		}
	}
	return out
}

// takes says whether the kind takes the work of a queue.
func (k *kind) takes(queue string) bool { return k.want.TakesBut(queue, k.lacks) }

// work is how many of the ready items the kind takes.
func (k *kind) work(ready map[string]int) (n int) {
	for queue, items := range ready {
		if k.takes(queue) {
			n += items
		}
	}
	return n
}

// nothing notes that there is nothing for the kind before there is other news.
func (k *kind) nothing(news uint64) {
	k.tried = news
	last := k.said
	for e := k.waiters.Back(); e != nil; e = e.Prev() {
		w := e.Value.(*waiter)
		if w.came <= last {
			break
		}
		w.look()
		k.said = max(k.said, w.came)
	}
}

// refused notes that a waiter was granted nothing, and so nothing is there for
// its kind; unless the machine knows something of this worker that has set it
// apart meanwhile.
func (l *line) refused(w *waiter, known fsm.Worker, news uint64) {
	switch {
	case known.State != fsm.WorkerActive:
		w.tried = news
		w.look()
	case w.place != nil && !slices.Equal(ordered(known.Missing), w.kind.lacks):
		l.remove(w)
		l.add(w, known.Missing, news)
	default:
		w.kind.nothing(news)
	}
}

// match proposes a Lease for the waiting workers, if something may have come
// for them since the last one found nothing.
func (b *broker) match(ctx context.Context) {
	b.mu.Lock()
	news := b.news // before the view: what comes while it is looked at is looked at again
	due := b.due()
	b.mu.Unlock()
	if !due {
		return
	}
	v := b.node.View()
	ready := v.GrantableQueues()
	v.Close()

	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.due() {
		return
	}
	asked := b.line.next(ready, news)
	if len(asked) == 0 {
		b.seen = news
		return
	}
	go b.propose(ctx, b.ask(asked), asked, news)
}

// ask makes the Lease that is on its way from here on. What was found for a kind before it no longer holds: whoever of it comes
// meanwhile waits for what the Lease finds.
func (b *broker) ask(asked []*waiter) (c fsm.Lease) {
	for _, w := range asked {
		w.asked = true
		w.kind.tried = 0
		c.Wants = append(c.Wants, w.want)
	}
	b.matching = true
	return c
}

// due says whether the line should be looked at.
func (b *broker) due() bool { return !b.matching && b.seen != b.news && b.line.n > 0 }

// propose asks the machine for grants and hands them to the waiters.
func (b *broker) propose(ctx context.Context, c fsm.Lease, asked []*waiter, news uint64) {
	r, err := node.Apply(ctx, b.node, c, node.By("system"))
	if err != nil && ctx.Err() == nil {
		b.log.Warn("queue: a lease was not answered; the polls are tried again", "polls", len(asked), "err", err)
	}
	b.handOut(asked, r.Answer, err, news)
}

// handOut hands what a Lease came back with to those it asked for. Whoever was granted nothing stays, in its old place.
func (b *broker) handOut(asked []*waiter, a fsm.LeasedWork, err error, news uint64) {
	v := b.node.View()
	defer v.Close()
	b.mu.Lock()
	defer wake.Signal(b.wake)
	defer b.mu.Unlock()
	b.matching = false
	for i, w := range asked {
		w.asked = false
		var g *fsm.Grant
		if err == nil {
			g = a.Grants[i]
		}
		if g == nil && !w.leaving {
			if err != nil {
				w.look()
				continue
			}
			known, _ := v.Worker(w.want.Worker)
			b.line.refused(w, known, news)
			continue
		}
		b.line.remove(w)
		if again := b.line.polls[pollOf(w.want)]; again != nil && g != nil {
			b.line.remove(again) // asked again meanwhile: nobody may be reading w's answer any more
			again.got <- g
		}
		w.got <- g
	}
	if err == nil && a.RetryAt > 0 {
		at := time.Now().Add(max(time.Duration(a.RetryAt-v.Clock()), time.Millisecond))
		if b.retry.IsZero() || at.Before(b.retry) {
			b.retry = at
		}
	}
}

// book knows when each live lease was last heard of. It is one leader's memory;
// the broker's lock guards it.
type book struct {
	leases map[uint64]*renewal
	jobs   map[string]int // leases of each job

	// No lease that is not named runs out before soonest, if any is such: the book need not be looked through at every grant.
	soonest time.Time
	any     bool
}

// renewal is one lease in the book.
type renewal struct {
	lease     fsm.LeaseRow // as it was granted
	until     time.Time
	end       time.Time // however often it is renewed; zero: no such end
	confirmed bool
	named     bool // the machine is being told that it ran out
}

func newBook() *book { return &book{leases: map[uint64]*renewal{}, jobs: map[string]int{}} }

// add notes a lease that is not confirmed yet and lives for first until it is.
func (b *book) add(l fsm.LeaseRow, first int64) {
	if b.leases[l.Fence] != nil {
		return
	}
	r := &renewal{lease: l, until: time.Now().Add(time.Duration(first))}
	if l.Budget > 0 {
		r.end = time.Now().Add(time.Duration(l.Budget))
	}
	b.leases[l.Fence] = r
	b.jobs[l.Job]++
	b.expect(r)
}

// expect notes when a lease runs out.
func (b *book) expect(r *renewal) {
	if at := r.runsOut(); !b.any || at.Before(b.soonest) {
		b.soonest, b.any = at, true
	}
}

// remove forgets a lease; last says that it was the last one of its job.
func (b *book) remove(fence uint64) (job string, last bool) {
	r := b.leases[fence]
	if r == nil {
		return "", false
	}
	delete(b.leases, fence)
	if b.jobs[r.lease.Job]--; b.jobs[r.lease.Job] > 0 {
		return r.lease.Job, false
	}
	delete(b.jobs, r.lease.Job)
	return r.lease.Job, true
}

// renew gives a lease a full TTL from now; false if the book has it not, or not any more.
func (b *book) renew(fence uint64) bool {
	r := b.leases[fence]
	if r == nil || r.named {
		return false
	}
	r.until, r.confirmed = time.Now().Add(time.Duration(r.lease.TTL)), true
	b.expect(r) // a TTL may be shorter than what it had to be confirmed
	return true
}

// runsOut is when a lease ends if nothing more is heard of it.
func (r *renewal) runsOut() time.Time {
	if !r.end.IsZero() && r.end.Before(r.until) {
		return r.end
	}
	return r.until
}

// overran says whether the lease ends by its budget, renewed as it is.
func (r *renewal) overran(now time.Time) bool {
	return r.confirmed && !r.end.IsZero() && !r.end.After(now)
}

// due gives the leases that have run out and names them, so that they are not
// renewed any more and not given again; and when it should be asked next (any: at all).
func (b *book) due(now time.Time) (out []uint64, next time.Time, any bool) {
	if !b.any || now.Before(b.soonest) {
		return nil, b.soonest, b.any
	}
	b.any = false
	for fence, r := range b.leases {
		switch {
		case r.named:
		case !r.runsOut().After(now):
			r.named = true
			out = append(out, fence)
		default:
			b.expect(r)
		}
	}
	return out, b.soonest, b.any
}

// unname takes it back for a lease that the machine was not told of.
func (b *book) unname(fence uint64) {
	if r := b.leases[fence]; r != nil {
		r.named = false
		b.expect(r)
	}
}

// remembered is how long an ended poll is known at least: longer than the
// request that it ends can be on its way.
const remembered = 10 * time.Second

// lastWords are the polls that were asked for the last time, without waiting:
// their workers leave. What those had asked before, on a connection that they
// have closed, may arrive after that; parked, it would be granted work that
// nobody does. They are kept in two generations, each for as long as is remembered.
type lastWords struct {
	now, before map[poll]struct{}
	turned      time.Time // when now began
}

func (l *lastWords) turn(at time.Time) {
	age := at.Sub(l.turned)
	if age < remembered {
		return
	}
	l.before = l.now
	if age >= 2*remembered {
		l.before = nil
	}
	l.now, l.turned = map[poll]struct{}{}, at
}

// add notes a poll's last words. One without a name cannot be told from another.
func (l *lastWords) add(p poll, at time.Time) {
	if p.id == "" {
		return
	}
	l.turn(at)
	l.now[p] = struct{}{}
}

func (l *lastWords) said(p poll, at time.Time) bool {
	l.turn(at)
	_, now := l.now[p]
	_, before := l.before[p]
	return now || before
}

// expire names the leases that ran out to the machine, and says when the next one will.
func (b *broker) expire(ctx context.Context) (next time.Time, any bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	out, next, any := b.book.due(now)
	if len(out) == 0 {
		return next, any
	}
	slices.Sort(out)
	c := fsm.ExpireLeases{Term: b.term}
	for _, fence := range out {
		r := b.book.leases[fence]
		c.Leases = append(c.Leases, fsm.Silence{Fence: fence, Confirmed: r.confirmed, Overran: r.overran(now)})
	}
	go b.name(ctx, c)
	return next, any
}

// name tells the machine. Leases that it did not end (the word was not answered)
// are named again.
func (b *broker) name(ctx context.Context, c fsm.ExpireLeases) {
	_, err := node.Apply(ctx, b.node, c, node.By("system"))
	if err == nil {
		b.log.Info("queue: leases ran out", "leases", len(c.Leases))
		return
	}
	if ctx.Err() != nil {
		return
	}
	b.log.Warn("queue: the end of leases was not answered; they are named again", "leases", len(c.Leases), "err", err)
	b.mu.Lock()
	defer wake.Signal(b.wake)
	defer b.mu.Unlock()
	for _, l := range c.Leases {
		b.book.unname(l.Fence)
	}
}

// renew answers a heartbeat.
func (b *broker) renew(_ context.Context, m beatMessage) (Beat, error) {
	v := b.node.View()
	defer v.Close()
	l, ok := v.Lease(m.Fence)
	if !ok || l.Lost() {
		return Beat{}, fsm.Refuse(fsm.LeaseLost, "the lease is not held any more; drop its items and ask for new work")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if l.Ended == "" && !b.book.renew(m.Fence) {
		return Beat{}, fsm.Refuse(fsm.LeaseLost, "the lease has just run out; drop its items and ask for new work")
	}
	if l.Ended == "" {
		b.progress.note(l.Job, m.Progress, l.Granted)
	}
	return Beat{TTL: time.Duration(l.TTL), Cancel: v.Dropped(l)}, nil
}
