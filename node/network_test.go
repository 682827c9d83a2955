package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/pki"
	"github.com/akfldk1028/stoker/internal/wake"
)

// network is TCP between hosts, in memory, inside a synctest bubble. A cut holds
// what is sent in one direction until it is healed, as TCP's retransmission does;
// nobody is told. A direction may be slow. A connection that is severed loses what
// is on its way, and both ends are told. A host that is unplugged has lost all of
// its connections and gets no new ones.
type network struct {
	mu        sync.Mutex
	listeners map[string]*listener
	cuts      map[direction]bool
	slow      map[direction]delay
	unplugged map[string]bool
	wires     map[*wire]bool
	dice      *rand.Rand
	changed   wake.Broadcast
}

type direction struct{ from, to string } // hosts

// delay is what a direction takes: least, and up to jitter more.
type delay struct{ least, jitter time.Duration }

func newNetwork() *network {
	return &network{
		listeners: map[string]*listener{}, cuts: map[direction]bool{}, slow: map[direction]delay{}, unplugged: map[string]bool{}, wires: map[*wire]bool{},
		dice: rand.New(rand.NewPCG(1, 1)),
	}
}

// hostOf is the host of an address that may have a port.
func hostOf(addr string) string {
	host, _, _ := strings.Cut(addr, ":")
	return host
}

// set changes what the network is like, and wakes who waits for that.
func (n *network) set(change func()) {
	n.mu.Lock()
	change()
	n.mu.Unlock()
	n.changed.Signal()
}

// cut stops the direction from → to; heal lets everything through again, and fast.
func (n *network) cut(from, to string) { n.set(func() { n.cuts[direction{from, to}] = true }) }

// mend ends one cut.
func (n *network) mend(from, to string) { n.set(func() { delete(n.cuts, direction{from, to}) }) }

func (n *network) heal() { n.set(func() { clear(n.cuts); clear(n.slow) }) }

// slowDown makes the direction from → to slow.
func (n *network) slowDown(from, to string, d delay) {
	n.set(func() { n.slow[direction{from, to}] = d })
}

// isolate cuts a host off from the others, both ways.
func (n *network) isolate(host string, others ...string) {
	for _, o := range others {
		if o != host {
			n.cut(host, o)
			n.cut(o, host)
		}
	}
}

// sever breaks the connections between two hosts.
func (n *network) sever(a, b string) {
	n.breakWires(func(l direction) bool { return l == direction{a, b} || l == direction{b, a} })
}

// unplug takes a host off the network, until plug.
func (n *network) unplug(host string) {
	n.set(func() { n.unplugged[host] = true })
	n.breakWires(func(l direction) bool { return l.from == host || l.to == host })
}

func (n *network) plug(host string) { n.set(func() { delete(n.unplugged, host) }) }

func (n *network) breakWires(which func(direction) bool) {
	n.mu.Lock()
	var broken []*wire
	for w := range n.wires {
		if which(w.up.direction) {
			broken = append(broken, w)
			delete(n.wires, w)
		}
	}
	n.mu.Unlock()
	for _, w := range broken {
		w.up.lose()
		w.down.lose()
	}
}

func (n *network) isCut(l direction) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[l]
}

// takes draws how long what is sent now in a direction is on its way.
func (n *network) takes(l direction) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	d, slow := n.slow[l]
	if !slow {
		return 0
	}
	return d.least + time.Duration(n.dice.Int64N(int64(d.jitter)+1))
}

// open says whether a connection may be made.
func (n *network) open(l direction) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.cuts[l] && !n.cuts[direction{l.to, l.from}] && !n.unplugged[l.from] && !n.unplugged[l.to]
}

func (n *network) listen(host string) net.Listener {
	l := &listener{host: host, network: n, conns: make(chan net.Conn, 64), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[host] = l
	return l
}

// dialer dials from a host.
func (n *network) dialer(from string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		there := direction{from, hostOf(to)}
		for {
			changed := n.changed.Listen()
			if n.open(there) {
				break
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		if trip := n.takes(there) + n.takes(direction{there.to, from}); trip > 0 {
			if !wake.After(ctx, trip) {
				return nil, ctx.Err()
			}
		}
		n.mu.Lock()
		l := n.listeners[to]
		n.mu.Unlock()
		if l == nil {
			return nil, fmt.Errorf("%s: connection refused", to)
		}
		near, far := n.connect(there)
		select {
		case l.conns <- far:
			return near, nil
		case <-l.closed:
			near.Close()
			return nil, fmt.Errorf("%s: connection refused", to)
		case <-ctx.Done():
			near.Close()
			return nil, ctx.Err()
		}
	}
}

type listener struct {
	host    string
	network *network
	conns   chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		l.network.mu.Lock()
		if l.network.listeners[l.host] == l {
			delete(l.network.listeners, l.host)
		}
		l.network.mu.Unlock()
		close(l.closed)
		for {
			select {
			case c := <-l.conns:
				c.Close()
			default:
				return
			}
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return memberAddr(l.host) }

// between makes a connection from host a to host b.
func (n *network) between(t *testing.T, a, b string) (near, far net.Conn) {
	l := n.listen(b)
	t.Cleanup(func() { l.Close() })
	near, err := n.dialer(a)(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	far, _ = l.Accept()
	return near, far
}

func TestNetwork_HoldsWhatIsCutAndDeliversIt(t *testing.T) {
	n := newNetwork()
	c, far := n.between(t, "a", "b")
	n.cut("a", "b")
	io.WriteString(c, "hello")
	c.Close()
	go n.heal()
	if b, err := io.ReadAll(far); string(b) != "hello" || err != nil {
		t.Fatalf("read %q, %v", b, err)
	}
}

func TestNetwork_ASlowDirectionKeepsItsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		c, far := n.between(t, "a", "b")
		n.slowDown("a", "b", delay{time.Second, time.Second})
		began := time.Now()
		for i := range 10 {
			fmt.Fprint(c, i)
			time.Sleep(time.Millisecond)
		}
		c.Close()
		b, err := io.ReadAll(far)
		if took := time.Since(began); string(b) != "0123456789" || err != nil || took < time.Second || took > 2*time.Second+10*time.Millisecond {
			t.Errorf("read %q, %v after %v", b, err, took)
		}
		io.WriteString(far, "back")
		if took := time.Since(began); took > 2*time.Second+10*time.Millisecond {
			t.Error("the other direction is slow as well")
		}
	})
}

func TestNetwork_WhatIsOnItsWayWhenItBreaksIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		c, far := n.between(t, "a", "b")
		n.slowDown("a", "b", delay{least: time.Second})
		io.WriteString(c, "lost")
		n.sever("b", "a")
		if b, err := io.ReadAll(far); len(b) > 0 || err == nil {
			t.Errorf("one end reads %q, %v", b, err)
		}
		if _, err := c.Write([]byte("more")); err == nil {
			t.Error("the other writes on")
		}
		n.heal()
		n.unplug("b")
		go func() {
			time.Sleep(time.Minute)
			n.plug("b")
		}()
		began := time.Now()
		n.between(t, "a", "b")
		if took := time.Since(began); took < time.Minute {
			t.Errorf("an unplugged host is reached after %v", took)
		}
	})
}

// wire is a connection: a half for each direction.
type wire struct{ up, down *half }

// connect lays a wire. Both ends have to be closed.
func (n *network) connect(there direction) (near, far net.Conn) {
	w := &wire{up: &half{network: n, direction: there}, down: &half{network: n, direction: direction{there.to, there.from}}}
	n.mu.Lock()
	n.wires[w] = true
	n.mu.Unlock()
	return &conn{wire: w, in: w.down, out: w.up}, &conn{wire: w, in: w.up, out: w.down}
}

// half is one direction of a connection.
type half struct {
	network   *network
	direction direction

	mu       sync.Mutex
	sent     []sent // on its way, in order
	last     time.Time
	eof      bool // the writer has closed
	dead     bool // the reader has closed
	broken   bool // the connection is no more
	deadline time.Time
	changed  wake.Broadcast
}

// sent are bytes that arrive at a time.
type sent struct {
	at    time.Time
	bytes []byte
}

var errReset = errors.New("connection reset by peer")

func (h *half) read(b []byte) (int, error) {
	for {
		changed, cuts := h.changed.Listen(), h.network.changed.Listen()
		cut := h.network.isCut(h.direction)
		n, wake, err := h.take(b, cut)
		if n > 0 || err != nil {
			return n, err
		}
		var late <-chan time.Time
		if !wake.IsZero() {
			t := time.NewTimer(time.Until(wake))
			defer t.Stop()
			late = t.C
		}
		select {
		case <-changed:
		case <-cuts:
		case <-late:
		}
	}
}

// take reads what has arrived, or says when to look again; zero: when something changes.
func (h *half) take(b []byte, cut bool) (n int, wake time.Time, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	arrived := len(h.sent) > 0 && !now.Before(h.sent[0].at)
	switch {
	case h.dead:
		return 0, wake, net.ErrClosed
	case h.broken:
		return 0, wake, errReset
	case !h.deadline.IsZero() && !now.Before(h.deadline):
		return 0, wake, os.ErrDeadlineExceeded
	case !cut && arrived:
		first := &h.sent[0]
		n = copy(b, first.bytes)
		if first.bytes = first.bytes[n:]; len(first.bytes) == 0 {
			h.sent = h.sent[1:]
		}
		return n, wake, nil
	case !cut && h.eof && len(h.sent) == 0 && !now.Before(h.last):
		return 0, wake, io.EOF
	}
	wake = h.deadline
	if next := h.next(); !cut && !next.IsZero() && (wake.IsZero() || next.Before(wake)) {
		wake = next
	}
	return 0, wake, nil
}

// next is when something arrives; zero: never, as it is now. mu is held.
func (h *half) next() time.Time {
	switch {
	case len(h.sent) > 0:
		return h.sent[0].at
	case h.eof:
		return h.last
	}
	return time.Time{}
}

func (h *half) write(b []byte) (int, error) {
	cut, takes := h.network.isCut(h.direction), h.network.takes(h.direction)
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.eof:
		return 0, net.ErrClosed
	case h.broken, h.dead && !cut:
		return 0, errReset
	}
	h.send(takes)
	last := &h.sent[len(h.sent)-1]
	last.bytes = append(last.bytes, b...)
	h.changed.Signal()
	return len(b), nil
}

// send has the last of sent be what arrives when that takes so long, and never
// before what was sent earlier. mu is held.
func (h *half) send(takes time.Duration) {
	if at := time.Now().Add(takes); at.After(h.last) {
		h.last = at
	}
	if n := len(h.sent); n == 0 || !h.sent[n-1].at.Equal(h.last) {
		h.sent = append(h.sent, sent{at: h.last})
	}
}

// lose is the end of it, and of what is on its way.
func (h *half) lose() { h.set(func() { h.broken, h.sent = true, nil }) }

// end is the writer's last word.
func (h *half) end() {
	takes := h.network.takes(h.direction)
	h.set(func() {
		if at := time.Now().Add(takes); at.After(h.last) && !h.eof {
			h.last = at
		}
		h.eof = true
	})
}

func (h *half) set(f func()) {
	h.mu.Lock()
	f()
	h.mu.Unlock()
	h.changed.Signal()
}

func (h *half) isDead() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.dead
}

// conn is one end of a wire.
type conn struct {
	wire    *wire
	in, out *half
}

func (c *conn) Read(b []byte) (int, error)  { return c.in.read(b) }
func (c *conn) Write(b []byte) (int, error) { return c.out.write(b) }
func (c *conn) Close() error {
	c.out.end()
	c.in.set(func() { c.in.dead = true })
	if n := c.in.network; c.wire.up.isDead() && c.wire.down.isDead() {
		n.mu.Lock()
		delete(n.wires, c.wire)
		n.mu.Unlock()
	}
	return nil
}
func (c *conn) LocalAddr() net.Addr  { return memberAddr(c.in.direction.to) }
func (c *conn) RemoteAddr() net.Addr { return memberAddr(c.out.direction.to) }
func (c *conn) SetDeadline(t time.Time) error {
	return c.SetReadDeadline(t)
}
func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.set(func() { c.in.deadline = t })
	return nil
}
func (c *conn) SetWriteDeadline(time.Time) error { return nil } // writes never wait

// gates are what stands before the nodes' disks: whoever is about to append to the
// log, to flush the state or to make a snapshot asks for the room (space), and may
// be kept waiting there. Term and vote do not ask.
type gates struct {
	mu      sync.Mutex
	of      map[string]gate
	changed wake.Broadcast
}

// ownAppends, behind an id, names the gate before the appends that a leader makes beside its replication.
const ownAppends = " appends"

// gate is one disk's.
type gate struct {
	shut bool
	slow time.Duration // what each write takes
}

func (g *gates) set(id string, to gate) {
	g.mu.Lock()
	g.of[id] = to
	g.mu.Unlock()
	g.changed.Signal()
}

func (g *gates) pass(id string) {
	for {
		changed := g.changed.Listen()
		g.mu.Lock()
		now := g.of[id]
		g.mu.Unlock()
		if !now.shut {
			if now.slow > 0 {
				time.Sleep(now.slow)
			}
			return
		}
		<-changed
	}
}

// walls are the nodes' wall clocks.
type walls struct {
	mu  sync.Mutex
	off map[string]time.Duration
}

func (w *walls) set(id string, off time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.off[id] = off
}

func (w *walls) now(id string) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Now().Add(w.off[id])
}

// exchangeIn is how long a change of members may take, faults included.
const exchangeIn = 5 * time.Minute

// exchange has a node join by a token, and then takes the seat of one of the four,
// the new one or another. The faults that come meanwhile end before it has to.
func (w *world) exchange(string) (mend func()) {
	w.newcomers++
	id, dice := fmt.Sprintf("n%d", len(three)+w.newcomers), rand.New(rand.NewPCG(w.dice.Uint64(), 0))
	var doing sync.WaitGroup
	doing.Go(func() {
		ctx, cancel := context.WithTimeout(w.t.Context(), exchangeIn)
		defer cancel()
		if len(w.ids()) <= len(three) {
			w.bring(ctx, id, dice)
		}
		if ids := w.ids(); len(ids) > len(three) {
			out := ids[dice.IntN(len(ids))]
			w.dismiss(ctx, out, dice)
		}
	})
	return doing.Wait
}

// bring has a node join, and waits until it has a vote. One that did not hear
// that it is let in may be a member all the same, and is none afterwards.
func (w *world) bring(ctx context.Context, id string, dice *rand.Rand) {
	token, ok := w.invite(ctx, id, dice)
	if !ok {
		return
	}
	got, err := w.ask(token, id)
	if err != nil {
		os.RemoveAll(filepath.Join(w.dir, id))
		w.dismiss(ctx, id, dice)
		return
	}
	w.mu.Lock()
	w.joined[id] = got
	w.mu.Unlock()
	if err := w.start(id); err != nil {
		w.wrongf("start %s, which was let in: %v", id, err)
		return
	}
	w.mu.Lock()
	w.members = append(w.members, Member{ID: id, Addr: id + ":90", HTTP: id + ":80"})
	w.mu.Unlock()
	for !w.votes(id) {
		if !slices.Contains(w.ids(), id) {
			return // another exchange has taken its seat
		}
		if !wake.After(ctx, time.Second) {
			w.wrongf("%s has no vote %v after it asked to join", id, exchangeIn)
			return
		}
	}
	w.saw(sawJoins)
}

// invite makes a join token, if somebody can within half a minute.
func (w *world) invite(ctx context.Context, id string, dice *rand.Rand) (pki.JoinToken, bool) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		if n := w.any(dice); n != nil {
			t := pki.NewJoinToken(id)
			if _, err := Apply(ctx, n, fsm.CreateJoinToken{ID: t.ID, Hash: t.Hash(), TTL: int64(time.Hour), For: id}); err == nil {
				t.CAs, t.Endpoints = n.JoinPlace()
				return t, true
			}
		}
		wake.After(ctx, time.Second)
	}
	return pki.JoinToken{}, false
}

// votes says whether the others know a member to have a vote.
func (w *world) votes(id string) bool {
	for _, n := range w.others(id) {
		if slices.ContainsFunc(n.Members(), func(s Seat) bool { return s.ID == id && s.Voter }) {
			return true
		}
	}
	return false
}

// dismiss takes a seat away, and ends the node when it has been told.
func (w *world) dismiss(ctx context.Context, id string, dice *rand.Rand) {
	for !w.dismissed(ctx, id, dice) {
		if !wake.After(ctx, time.Second) {
			w.wrongf("%s is not removed in %v", id, exchangeIn)
			return
		}
	}
	for told := false; !told && w.node(id) != nil; {
		select {
		case <-w.node(id).Removed():
			told = true
			w.checked(heldRemoved)
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			w.wrongf("%s runs, and was not told in %v that it is removed", id, exchangeIn)
			told = true
		}
	}
	w.mu.Lock()
	w.members = slices.DeleteFunc(w.members, func(m Member) bool { return m.ID == id })
	w.mu.Unlock()
	w.end(id)
	w.saw(sawRemovals)
}

// dismissed says whether some other node has had it done, or knows that it is done. Who is asked may itself be removed or ended before it
// has answered, and waits for a leader as long as it is let: it is let as long as an operator is.
func (w *world) dismissed(ctx context.Context, id string, dice *rand.Rand) bool {
	others := w.others(id)
	if len(others) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	r, err := others[dice.IntN(len(others))].RemoveMember(ctx, id, false, false)
	return err == nil && r.Done || refusedWith(err, fsm.NotFound) || refusedWith(err, fsm.MemberRemoved)
}

// end ends a node if it runs.
func (w *world) end(id string) {
	if n := w.take(id); n != nil {
		n.stop.Do(func() { n.shutdown() })
	}
}
