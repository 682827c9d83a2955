package node

import (
	"fmt"
	"slices"
	"strings"

	armon "github.com/armon/go-metrics"
	sink "github.com/armon/go-metrics/prometheus"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/store"
)

// metrics are the numbers that are written down where they arise; what can be
// read from the node at any time is in collect.
type metrics struct {
	commit, entry    prometheus.Histogram
	fsync            prometheus.Histogram
	apply, batch     prometheus.Histogram
	forward, confirm prometheus.Histogram
	leaders          prometheus.Counter
	totals           *totals
}

// Buckets of durations, in seconds: from what memory takes to what a deadline allows.
var (
	quick = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}
	sizes = []float64{1, 2, 4, 8, 16, 32, 64, 128, 256, 512}
)

func newMetrics(r prometheus.Registerer) *metrics {
	made := promauto.With(r)
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return made.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets})
	}
	return &metrics{
		commit:  histogram("stoker_commit_seconds", "On the leader: from the making of an entry until a quorum has synced it and the machine has applied it.", quick),
		entry:   histogram("stoker_entry_commands", "On the leader: commands in one entry of the log.", sizes),
		fsync:   histogram("stoker_log_fsync_seconds", "Writing entries to the log of this node, synced.", quick),
		apply:   histogram("stoker_apply_seconds", "Applying one batch of committed entries to the machine.", quick),
		batch:   histogram("stoker_apply_entries", "Entries in one such batch.", sizes),
		forward: histogram("stoker_forward_seconds", "From handing a group of commands to the leader, on another node, until it has answered.", quick),
		confirm: histogram("stoker_read_index_seconds", "One round of readers, until the leader has named the entry they must have seen.", quick),
		leaders: made.NewCounter(prometheus.CounterOpts{Name: "stoker_leader_changes_total", Help: "How often this node took another node than before for the leader."}),
		totals:  newTotals(made),
	}
}

// totals count what the machine of this node has done since the process began.
// Every node's machine does the same: take one node's counters, not their sum.
type totals struct {
	jobs, items, dead, tries, credits *prometheus.CounterVec
	users, grants, ended, lost        prometheus.Counter
}

func newTotals(made promauto.Factory) *totals {
	vec := func(name, help, label string, values ...string) *prometheus.CounterVec {
		v := made.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
		for _, value := range values {
			v.WithLabelValues(value) // a rate needs the zero that came before
		}
		return v
	}
	one := func(name, help string) prometheus.Counter {
		return made.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &totals{
		jobs: vec("stoker_jobs_total", "Jobs that came to be in a status.", "status", words(fsm.Created, fsm.Uploaded, fsm.Queued, fsm.Running, fsm.Done, fsm.Failed, fsm.Canceled)...),
		items: vec("stoker_items_total", "Items that came to be in a status.", "status",
			words(fsm.Running, fsm.Done, fsm.Failed, fsm.Canceled)...),
		dead: vec("stoker_dead_letters_total", "Items that failed for good, by the last cause.", "cause",
			words(fsm.Lost, fsm.OutOfMemory, fsm.Transient, fsm.Timeout, fsm.ModelMissing)...),
		tries: vec("stoker_attempts_failed_total", "Attempts at an item that failed, by cause.", "cause",
			words(fsm.Lost, fsm.OutOfMemory, fsm.BadInput, fsm.Transient, fsm.Timeout, fsm.ModelMissing)...),
		credits: vec("stoker_credits_booked_total", "Credits booked on ledgers, without their sign.", "type", "signup", "grant", "debit", "refund", "moved-out", "moved-in"),
		users:   one("stoker_users_created_total", "New users."),
		grants:  one("stoker_leases_granted_total", "Leases handed to workers."),
		ended:   one("stoker_leases_ended_total", "Leases that have ended, however."),
		lost:    one("stoker_leases_lost_total", "Leases that ended because nobody renewed them."),
	}
}

func words[S ~string](in ...S) (out []string) {
	for _, s := range in {
		out = append(out, string(s))
	}
	return out
}

// add is told by the machine after each batch.
func (t *totals) add(c fsm.Changes) {
	addAll(t.jobs, c.Tally.Jobs)
	addAll(t.items, c.Tally.Items)
	addAll(t.dead, c.Tally.Dead)
	addAll(t.tries, c.Tally.Tries)
	addAll(t.credits, c.Tally.Credits)
	t.users.Add(float64(c.Tally.Users))
	t.lost.Add(float64(c.Tally.Lost))
	for _, l := range c.Leases {
		switch {
		case l.Granted != nil:
			t.grants.Inc()
		case l.Ended:
			t.ended.Inc()
		}
	}
}

func addAll[K ~string, N int | int64](to *prometheus.CounterVec, counts map[K]N) {
	for label, n := range counts {
		to.WithLabelValues(string(label)).Add(float64(n))
	}
}

// Collector reads metrics at each scrape.
type Collector func(Scrape)

// Describe names none, which makes it an unchecked collector: the registry checks what is collected.
func (Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(to chan<- prometheus.Metric) { c(to) }

// Scrape takes the metrics of one scrape.
type Scrape chan<- prometheus.Metric

// Gauge adds a gauge without labels.
func (to Scrape) Gauge(name, help string, value float64) { to.Labeled(name, help, value, nil) }

// Labeled adds one series of a gauge.
func (to Scrape) Labeled(name, help string, value float64, labels prometheus.Labels) {
	to <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.GaugeValue, value)
}

func (to Scrape) counter(name, help string, value float64) {
	to <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, value)
}

// collect reads sizes, positions and members. It costs a few locks, a few stats of files and no walk through the state.
func (n *Node) collect(to Scrape) {
	s, state, found := n.Status(), n.machine.Stats(), n.Divergence()
	_, leads := n.lead.current()
	free, disk := n.cfg.disk(n.cfg.Dir)
	room, _ := n.space.last()
	v := n.machine.View()
	defer v.Close()
	backup, _ := v.LastBackup()
	tried := v.Backups()
	diverged := slices.ContainsFunc(v.Alarms(), func(a fsm.Alarm) bool { return a.Kind == fsm.Divergence })

	to.Gauge("stoker_is_leader", "1 on the node that leads.", one(leads))
	to.Gauge("stoker_has_leader", "1 while this node knows a leader.", one(s.Leader != ""))
	to.Gauge("stoker_term", "Raft's term.", float64(s.Term))
	to.Gauge("stoker_last_log_index", "The last entry in this node's log.", float64(s.LastLog))
	to.Gauge("stoker_commit_index", "The last entry this node knows to be committed.", float64(s.Commit))
	to.Gauge("stoker_applied_index", "The last entry this node's machine has applied.", float64(s.Index))
	to.Gauge("stoker_epoch", "The cluster's epoch: one more after each restore.", float64(s.Epoch))
	to.Gauge("stoker_log_bytes", "Size of log and snapshots.", float64(s.LogBytes))
	to.Gauge("stoker_state_bytes", "Size of the state's file.", float64(s.Bytes))
	to.Gauge("stoker_state_free_bytes", "Bytes of the state's file that are gaps. It is written anew when half of it is.", float64(state.FreeBytes))
	to.Gauge("stoker_state_unflushed_bytes", "Bytes of the state that are in memory and not in the file yet.", float64(state.Unflushed))
	to.Gauge("stoker_state_views", "Open views of the state.", float64(state.Views))
	to.counter("stoker_state_flushes_total", "Flushes of the state into its file.", float64(state.Flushes))
	to.counter("stoker_state_flush_rows_total", "Rows that they wrote.", float64(state.FlushRows))
	to.counter("stoker_state_flush_bytes_total", "Bytes that they wrote.", float64(state.FlushSize))
	to.counter("stoker_state_flush_seconds_total", "Time that they took.", state.FlushTime.Seconds())
	to.Gauge("stoker_disk_free_bytes", "Free bytes on the disk of the data folder.", float64(free))
	to.Gauge("stoker_disk_room", "What the disk can take: 2 ample; 1 low, the node does not want to lead; 0 full, nothing is appended to the log.", float64(full-room))
	to.Gauge("stoker_disk_bytes", "Size of that disk.", float64(disk))
	to.Gauge("stoker_certificate_expiry_timestamp_seconds", "When this node's certificate for the cluster port ends, in seconds since 1970.", float64(n.cfg.TLS.show().Leaf.NotAfter.Unix()))
	to.Gauge("stoker_feature_level", "The cluster's feature level: what its commands may be and do.", float64(v.Level()))
	to.Gauge("stoker_backup_timestamp_seconds", "When the newest backup that the schedule made began, in seconds since 1970; 0 if there is none.", float64(backup.At)/1e9)
	to.Gauge("stoker_backup_failed", "1 if the newest attempt of the schedule made no backup.", one(len(tried) > 0 && tried[0].Error != ""))
	to.counter("stoker_state_hashes_compared_total", "Hashes of other members' states that were compared with this node's.", float64(found.Compared))
	to.counter("stoker_state_hash_mismatches_total", "Those of them that were not this node's. It must stay 0.", float64(found.Mismatches))
	to.counter("stoker_state_scrubs_total", "Walks through this node's own rows.", float64(found.Scrubs))
	to.counter("stoker_state_scrubs_rotten_total", "Those that found a row to be wrong. It must stay 0.", float64(found.Rotten))
	to.Labeled("stoker_node_info", "1, with the node's id and the version of its binary.", 1, prometheus.Labels{"node": s.Node, "version": s.Version})
	to.Labeled("stoker_alarm", "1 while an alarm of the kind stands: nothing is spent then.", one(diverged), prometheus.Labels{"kind": string(fsm.Divergence)})
	for _, m := range s.Members {
		member := prometheus.Labels{"member": m.ID}
		to.Labeled("stoker_member_alive", "1 if the member has answered this node lately.", one(m.Alive), member)
		to.Labeled("stoker_member_voter", "1 if the member has a vote.", one(m.Voter), member)
		if m.ContactMS < 0 {
			continue // never heard of: nothing is known of its log and clock
		}
		to.Labeled("stoker_member_lag_entries", "Entries that the member's machine is behind the furthest one known.", float64(m.Lag), member)
		offset, _ := n.ClockOff(m.ID) // finer than m.OffsetMS
		to.Labeled("stoker_member_clock_offset_seconds", "The member's wall clock against the cluster's, as this node knows it.", offset.Seconds(), member)
	}
}

// collectSurvey shows the last survey; before there was one, nothing.
func (n *Node) collectSurvey(to Scrape) {
	s := n.surveyed.Load()
	if s == nil {
		return
	}
	off := int64(0)
	for _, one := range s.Off {
		off += max(one.Credits-one.Ledger, one.Ledger-one.Credits)
	}
	to.Gauge("stoker_ledger_imbalance_credits", "By how much credits and ledgers differed, all users together, in the last survey of the state. It must be 0.", float64(off))
	to.counter("stoker_ledger_users_checked_total", "Users whose ledger was added up by surveys.", float64(s.checked))
	to.Gauge("stoker_survey_timestamp_seconds", "When the last survey of the whole state ended, in seconds since 1970.", float64(s.at.UnixNano())/1e9)
	to.Gauge("stoker_users", "Users there were in the last survey.", float64(s.Users))
	to.Gauge("stoker_objects", "Published objects there were in the last survey.", float64(s.Objects))
	to.Gauge("stoker_objects_bytes", "Bytes of those objects.", float64(s.ObjectBytes))
	to.Gauge("stoker_dead_letters_listed", "Dead letters listed in the last survey.", float64(s.Dead))
}

// DiskSpace is [store.Room], or zeros if the system does not say.
func DiskSpace(dir string) (free, size uint64) {
	free, size, _ = store.Room(dir)
	return free, size
}

func one(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// RaftMetrics has Raft's own metrics arrive at a registry. Raft tells them to
// one place in the process, whatever node they are of (and that place is
// armon/go-metrics, unless it is built with the tag hashicorpmetrics): call it
// once, in a process that runs one node. Durations are in milliseconds.
func RaftMetrics(r prometheus.Registerer) error {
	s, err := sink.NewPrometheusSinkFrom(sink.PrometheusOpts{
		Registerer: r, Name: "stoker_raft",
		SummaryDefinitions: raftSummaries, CounterDefinitions: raftCounters,
	})
	if err != nil {
		return fmt.Errorf("node: raft's metrics: %w", err)
	}
	c := armon.DefaultConfig("")
	c.EnableHostname, c.EnableRuntimeMetrics, c.FilterDefault = false, false, false
	for _, d := range raftSummaries {
		c.AllowedPrefixes = append(c.AllowedPrefixes, strings.Join(d.Name, "."))
	}
	for _, d := range raftCounters {
		c.AllowedPrefixes = append(c.AllowedPrefixes, strings.Join(d.Name, "."))
	}
	if _, err := armon.NewGlobal(c, s); err != nil {
		return fmt.Errorf("node: raft's metrics: %w", err)
	}
	return nil
}

func raftName(name string) []string { return strings.Split("raft."+name, ".") }

// What of Raft's metrics is of use beside the node's own. The rest is dropped.
var (
	raftSummaries = []sink.SummaryDefinition{
		{Name: raftName("commitTime"), Help: "On the leader: ms from an entry's dispatch to its commit."},
		{Name: raftName("leader.lastContact"), Help: "On the leader: ms since it last had the word of a quorum."},
		{Name: raftName("leader.dispatchLog"), Help: "On the leader: ms to write entries to its own log."},
		{Name: raftName("rpc.appendEntries.storeLogs"), Help: "On a follower: ms to write entries to its own log."},
		{Name: raftName("rpc.installSnapshot"), Help: "On a follower: ms to take a snapshot."},
		{Name: raftName("snapshot.takeSnapshot"), Help: "ms to take a snapshot, all in all."},
		{Name: raftName("compactLogs"), Help: "ms to truncate the log below a snapshot."},
		{Name: raftName("candidate.electSelf"), Help: "ms to ask all others for their vote."},
	}
	raftCounters = []sink.CounterDefinition{
		{Name: raftName("state.leader"), Help: "How often this node came to lead."},
		{Name: raftName("state.candidate"), Help: "How often this node stood for election."},
		{Name: raftName("state.follower"), Help: "How often this node came to follow."},
		{Name: raftName("transition.heartbeat_timeout"), Help: "How often this node heard of no leader for too long."},
		{Name: raftName("transition.leader_lease_timeout"), Help: "How often this node, as leader, heard of no quorum for too long."},
	}
)
