package node

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/akfldk1028/stoker/internal/wake"
)

// Raft only needs the leader's outbound connections, but followers open their own connections to
// forward writes and confirm reads. A leader can therefore keep its term while it serves nobody
// else. To see this, every status report carries the sender's view of each peer, and every node
// combines the views that it receives.

// Faults are the problems that a node finds by combining the views of all members.
type Faults struct {
	Links      []LinkFault
	SlowLeader *SlowLeader // nil if the leader keeps up
	Clones     []Clone
	Rollbacks  []Rollback
}

// LinkFault means that From cannot connect to the cluster port of To, although both are running.
type LinkFault struct {
	From, To string
	OneWay   bool // To can connect to From
}

// SlowLeader is a leader that keeps its term but is too slow to serve its followers.
type SlowLeader struct {
	ID    string
	Cause SlowCause
	Delay time.Duration // the typical delay that was measured for the cause
}

// SlowCause is the reason why a leader is slow.
type SlowCause string

// The causes of a slow leader.
const (
	SlowCPU      SlowCause = "cpu"      // its timers fire late
	SlowDisk     SlowCause = "disk"     // its Raft log appends are slow
	SlowResponse SlowCause = "response" // its followers wait for it, but not for each other
)

// These durations are multiples of Timing.Probe.
const (
	// contactProbes is how long a request or response shows that a peer is running.
	contactProbes = 3
	// confirmProbes is how long a fault must last before it is reported. It exceeds Timing.RPC, so
	// a probe that still hangs after a restart or a healed partition is not a fault.
	confirmProbes = 5
	// latencyProbes is how long a latency sample counts.
	latencyProbes = 30
	// alarmProbes is how long a clone or a repaired rollback stays in the status.
	alarmProbes = 600
)

// peerView is what one node reports about its connections to another.
type peerView struct {
	Unreachable bool          `cbor:"1,keyasint,omitempty"` // probes of the peer fail
	Responds    bool          `cbor:"2,keyasint,omitempty"` // a probe of the peer succeeded recently
	Calls       bool          `cbor:"3,keyasint,omitempty"` // a probe from the peer arrived recently
	RoundTrip   time.Duration `cbor:"4,keyasint,omitempty"`
}

// contact is the probe history of one peer, in both directions.
type contact struct {
	responded time.Time
	called    time.Time
	failing   bool // the last probe failed
	roundTrip latencyWindow
}

// reachability tracks probes and latencies, and holds the faults that have lasted long enough.
type reachability struct {
	probe      time.Duration
	scheduling latencyWindow // how late this node's timers fire while it leads
	appends    latencyWindow // how long its log appends take

	mu         sync.Mutex
	contacts   map[string]*contact
	linkRounds map[[2]string]int // consecutive rounds in which a link, from and to, was down
	links      []LinkFault
	slowRounds int
	slow       SlowLeader
}

// contactOf returns the history of a peer. The caller holds mu.
func (r *reachability) contactOf(member string) *contact {
	if r.contacts[member] == nil {
		r.contacts[member] = &contact{}
	}
	return r.contacts[member]
}

func (r *reachability) recordProbe(member string, took time.Duration, succeeded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.contactOf(member)
	c.failing = !succeeded
	if succeeded {
		c.responded = time.Now()
		c.roundTrip.add(took)
	}
}

func (r *reachability) recordCall(member string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.contactOf(member).called = time.Now()
}

// calledWithin reports whether a probe from the member has arrived within the last period.
func (r *reachability) calledWithin(member string, period time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.contactOf(member).called) <= period
}

// view returns this node's view of the given members. It is never nil, because a report without a
// view identifies an older version.
func (r *reachability) view(seats []Seat) map[string]peerView {
	r.mu.Lock()
	defer r.mu.Unlock()
	view := map[string]peerView{}
	for _, s := range seats {
		c := r.contacts[s.ID]
		if c == nil {
			continue
		}
		responds := time.Since(c.responded) < contactProbes*r.probe
		view[s.ID] = peerView{
			Unreachable: c.failing && !responds,
			Responds:    responds,
			Calls:       time.Since(c.called) < contactProbes*r.probe,
			RoundTrip:   c.roundTrip.typical(latencyProbes * r.probe),
		}
	}
	return view
}

// confirm takes the faults of one round, and returns the link faults that have now lasted for
// confirmProbes rounds. Counting rounds ignores time in which the process was paused.
func (r *reachability) confirm(links []LinkFault, slow SlowLeader) (confirmed []LinkFault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous := r.linkRounds
	r.linkRounds, r.links = map[[2]string]int{}, nil
	for _, l := range links {
		key := [2]string{l.From, l.To}
		rounds := previous[key] + 1
		r.linkRounds[key] = rounds
		if rounds >= confirmProbes {
			r.links = append(r.links, l)
		}
		if rounds == confirmProbes {
			confirmed = append(confirmed, l)
		}
	}
	if slow.ID != r.slow.ID {
		r.slowRounds = 0
	}
	r.slow = slow
	r.slowRounds++
	return confirmed
}

func (r *reachability) faults() ([]LinkFault, *SlowLeader) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.slow.ID == "" || r.slowRounds < confirmProbes {
		return slices.Clone(r.links), nil
	}
	return slices.Clone(r.links), new(r.slow)
}

// Faults returns the current faults. It sends no requests.
func (n *Node) Faults() Faults {
	var f Faults
	f.Links, f.SlowLeader = n.reach.faults()
	f.Clones, f.Rollbacks = n.clones(), n.rollbacks()
	return f
}

// watchReachability combines the members' views once per probe interval.
func (n *Node) watchReachability(ctx context.Context) {
	for range wake.Every(ctx, n.cfg.Timing.Probe) {
		views := n.memberViews()
		for _, l := range n.reach.confirm(findLinkFaults(views), n.findSlowLeader(views)) {
			n.log.Warn("a member cannot connect to the cluster port of a running member; check firewalls and routes",
				"from", l.From, "to", l.To, "one_way", l.OneWay)
		}
	}
}

// memberViews returns the views of this node and of each peer that responded recently, by member.
func (n *Node) memberViews() map[string]map[string]peerView {
	own := n.reach.view(n.roster.all())
	views := map[string]map[string]peerView{n.cfg.ID: own}
	for id, peer := range own {
		h, alive := n.peers.get(id)
		switch {
		case !alive || !peer.Responds:
		case h.View != nil:
			views[id] = h.View
		default:
			// An older version reports no view. It does send probes, so their absence is evidence.
			views[id] = map[string]peerView{n.cfg.ID: {Unreachable: !peer.Calls, Calls: true}}
		}
	}
	return views
}

// findLinkFaults returns the failing links whose target is known to be running, in a stable order.
func findLinkFaults(views map[string]map[string]peerView) (faults []LinkFault) {
	running := map[string]bool{}
	for from, view := range views {
		running[from] = true
		for to, peer := range view {
			running[to] = running[to] || peer.Responds || peer.Calls
		}
	}
	for _, from := range slices.Sorted(maps.Keys(views)) {
		for _, to := range slices.Sorted(maps.Keys(views[from])) {
			if peer := views[from][to]; peer.Unreachable && running[to] {
				faults = append(faults, LinkFault{From: from, To: to, OneWay: peer.Calls})
			}
		}
	}
	return faults
}

// findSlowLeader returns the leader if it is slow at this moment, and the zero value otherwise.
func (n *Node) findSlowLeader(views map[string]map[string]peerView) SlowLeader {
	leader, _ := n.leader.get()
	h, alive := n.peers.get(leader)
	scheduling, appends := h.SchedulingDelay, h.AppendTime
	if leader == n.cfg.ID {
		scheduling, appends = n.ownDelays()
	} else if !alive {
		return SlowLeader{}
	}
	// The limits scale with the heartbeat timeout: a leader that is slower than that is replaced.
	heartbeat := n.cfg.Timing.Heartbeat
	switch {
	case len(n.roster.all()) == 1:
		return SlowLeader{}
	case scheduling >= heartbeat/5:
		return SlowLeader{leader, SlowCPU, scheduling}
	case appends >= heartbeat/2:
		return SlowLeader{leader, SlowDisk, appends}
	}
	if delay := slowResponse(views, leader, heartbeat/2); delay > 0 {
		return SlowLeader{leader, SlowResponse, delay}
	}
	return SlowLeader{}
}

// slowResponse returns the shortest round trip to the leader if every follower measures at least
// limit, and 0 otherwise. A follower that also waits for another peer does not blame the leader:
// the cause is then the follower itself or the whole network.
func slowResponse(views map[string]map[string]peerView, leader string, limit time.Duration) (delay time.Duration) {
	for from, view := range views {
		toLeader := view[leader].RoundTrip
		if from == leader {
			continue
		}
		if toLeader < limit {
			return 0
		}
		for to, peer := range view {
			if to != leader && peer.Responds && peer.RoundTrip >= toLeader/2 {
				return 0
			}
		}
		delay = min(cmp.Or(delay, toLeader), toLeader)
	}
	return delay
}

// ownDelays returns this node's typical scheduling delay and log append time.
func (n *Node) ownDelays() (scheduling, appends time.Duration) {
	maxAge := latencyProbes * n.cfg.Timing.Probe
	return n.reach.scheduling.typical(maxAge), n.reach.appends.typical(maxAge)
}

// measureScheduling samples how late a timer fires while this node leads other members.
func (n *Node) measureScheduling(ctx context.Context, _ uint64) {
	defer n.reach.scheduling.reset()
	interval := n.cfg.Timing.Probe / 10
	for n.roster.changed.Until(ctx, func() bool { return len(n.roster.all()) > 1 }) == nil {
		due := time.Now().Add(interval)
		if !wake.After(ctx, interval) {
			return
		}
		n.reach.scheduling.add(time.Since(due))
	}
}

// lacksQuorum reports whether link faults keep a quorum of voters from calling a member (inbound),
// and whether they keep the member from calling a quorum (outbound). A leader needs both.
func (n *Node) lacksQuorum(id string) (inbound, outbound bool) {
	links, _ := n.reach.faults()
	if len(links) == 0 {
		return false, false
	}
	down := func(from, to string) bool {
		return slices.ContainsFunc(links, func(l LinkFault) bool { return l.From == from && l.To == to })
	}
	voters, callers, callees := 0, 0, 0
	for _, s := range n.roster.all() {
		if !s.Voter {
			continue
		}
		voters++
		_, alive := n.peers.get(s.ID)
		alive = alive || s.ID == n.cfg.ID || s.ID == id
		if down(s.ID, id) {
			inbound = true
		} else if alive {
			callers++
		}
		if down(id, s.ID) {
			outbound = true
		} else if alive {
			callees++
		}
	}
	quorum := voters/2 + 1
	return inbound && callers < quorum, outbound && callees < quorum
}

// wellConnected reports whether a member's links allow it to lead.
func (n *Node) wellConnected(id string) bool {
	inbound, outbound := n.lacksQuorum(id)
	return !inbound && !outbound
}

// yieldIfUnreachable transfers leadership when a quorum cannot call this node. Leadership does not
// return, because heir and abstains exclude a node in this state.
func (n *Node) yieldIfUnreachable(ctx context.Context, term uint64) {
	for range wake.Every(ctx, n.cfg.Timing.Probe) {
		if inbound, _ := n.lacksQuorum(n.cfg.ID); !inbound {
			continue
		}
		to := n.heir()
		if to == "" {
			continue
		}
		n.log.Warn("a majority cannot connect to this node's cluster port; transferring leadership", "to", to, "term", term)
		if err := n.transferTo(ctx, to); err != nil && ctx.Err() == nil {
			n.log.Warn("leadership transfer failed", "to", to, "err", err)
		}
	}
}

// collectFaults exports the faults. Every series exists while the cluster is healthy, as 0.
func (n *Node) collectFaults(to Scrape) {
	f, seats := n.Faults(), n.roster.all()
	leader, _ := n.leader.get()
	unreachable, _ := n.lacksQuorum(leader)
	scheduling, _ := n.ownDelays()
	to.Gauge("stoker_leader_unreachable", "1 if a quorum of voters cannot connect to the leader's cluster port.", one(unreachable))
	to.Gauge("stoker_leader_scheduling_delay_seconds", "On the leader: how late its timers typically fire. It rises when the process is short of CPU.", scheduling.Seconds())
	for _, cause := range []SlowCause{SlowCPU, SlowDisk, SlowResponse} {
		starved := f.SlowLeader != nil && f.SlowLeader.Cause == cause
		to.Labeled("stoker_leader_starved", "1 if the leader is too slow to serve its followers. The cause is cpu, disk or response.", one(starved), prometheus.Labels{"cause": string(cause)})
	}
	for _, s := range seats {
		member := prometheus.Labels{"member": s.ID}
		cloned := slices.ContainsFunc(f.Clones, func(c Clone) bool { return c.ID == s.ID })
		rolledBack := slices.ContainsFunc(f.Rollbacks, func(r Rollback) bool { return r.ID == s.ID })
		to.Labeled("stoker_member_cloned", "1 if a second process with the member's ID was rejected in the last 10 minutes.", one(cloned), member)
		to.Labeled("stoker_member_rolled_back", "1 if the member lost log entries that it had confirmed, until 10 minutes after it has caught up.", one(rolledBack), member)
		for _, target := range seats {
			if target.ID == s.ID {
				continue
			}
			down := slices.ContainsFunc(f.Links, func(l LinkFault) bool { return l.From == s.ID && l.To == target.ID })
			to.Labeled("stoker_link_down", "1 if one running member cannot connect to the cluster port of another running member.",
				one(down), prometheus.Labels{"from": s.ID, "to": target.ID})
		}
	}
}

// latencyWindow keeps the most recent samples of a latency.
type latencyWindow struct {
	mu      sync.Mutex
	samples [8]latencySample
	next    int
}

type latencySample struct {
	at   time.Time
	took time.Duration
}

func (w *latencyWindow) add(took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.samples[w.next] = latencySample{time.Now(), took}
	w.next = (w.next + 1) % len(w.samples)
}

func (w *latencyWindow) reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.samples[:])
}

// typical returns the mean of the samples no older than maxAge. It leaves out the largest, so that
// a single pause does not count, and returns 0 for fewer than four samples.
func (w *latencyWindow) typical(maxAge time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	var sum, largest time.Duration
	count := 0
	for _, s := range w.samples {
		if time.Since(s.at) <= maxAge {
			sum += s.took
			largest = max(largest, s.took)
			count++
		}
	}
	if count < 4 {
		return 0
	}
	return (sum - largest) / time.Duration(count-1)
}

// sampledHistogram is a histogram of seconds that also feeds a latencyWindow.
type sampledHistogram struct {
	prometheus.Histogram
	window *latencyWindow
}

func (h sampledHistogram) Observe(seconds float64) {
	h.Histogram.Observe(seconds)
	h.window.add(time.Duration(seconds * float64(time.Second)))
}
