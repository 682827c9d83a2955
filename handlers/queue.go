package handlers

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/objects"
	"github.com/akfldk1028/stoker/internal/wake"
	"github.com/akfldk1028/stoker/node"
	"github.com/akfldk1028/stoker/queue"
)

var queueRoutes = []route{
	on("POST", "/queue/session", worker, 200, (*Server).openSession, &spec{
		id: "openSession", summary: "Say who a worker is", waits: true,
		about: "A new boot_id of the same worker_id gives back the leases of its old boot at once; no attempt is burned.",
		example: `{"worker_id": "gpu-1", "boot_id": "b7f3", "slots": 4, "presets": ["interior"], "gpu": "RTX 4090", "vram_mb": 24564,
			"sdk": "stoker-py/1"}`,
		answer: `{"session_id": "s_a2b3c4d5e6f7g2h3i4j5", "poll_wait_s": 30, "lease_ttl_s": 60, "heartbeat_s": 20, "directive": "run"}`,
	}),
	on("POST", "/queue/leave", worker, 200, (*Server).closeSession, &spec{
		id: "closeSession", summary: "Say good-bye",
		about:   "A worker that ends is gone at once from the list of workers and from those that take work. Give back first what is not done.",
		example: `{"worker_id": "gpu-1", "session_id": "s_a2b3c4d5e6f7g2h3i4j5"}`,
		answer:  `{}`,
	}),
	on("POST", "/queue/lease", worker, 200, (*Server).lease, &spec{
		id: "lease", summary: "Wait for work",
		about: "A fresh lease is short (ttl_s) until its first heartbeat, control, result or release. A poll with a session_id " +
			"that finds nothing is answered 200 without a lease_id; a bare one 204, which says the same in headers. A worker " +
			"that is drained, quarantined or told to exit is answered so at once (a bare one after a second: it would ask " +
			"again at once).",
		example: `{"worker_id": "gpu-1", "presets": ["interior"], "max_items": 8}`,
		answer:  `{"directive": "run", "lost": [], "skipped": {"preset": 3}}`,
		answers: []any{client.Work{}, client.NoWork{}},
	}),
	on("POST", "/queue/control", worker, 200, (*Server).control, &spec{
		id: "control", summary: "Renew all leases and hear of cancels",
		about: "One parked request: it renews every lease when it arrives, and is answered at once when there is something that " +
			"the request does not tell (a cancel, a lost lease, a directive other than run), else after wait_s.",
		example: `{"worker_id": "gpu-1", "leases": [{"lease_id": "ls_42", "progress": [{"idx": 0, "percent": 40}]}],
			"told": [{"lease_id": "ls_42", "idx": [1]}]}`,
		answer: `{"directive": "run", "ttl_s": 60, "leases": [{"lease_id": "ls_42", "expires_at": "2025-01-02T03:04:05.678Z",
			"cancel": [1, 2]}], "lost": []}`,
	}),
	on("POST", "/queue/leases/{lease_id}/heartbeat", worker, 200, (*Server).heartbeat, &spec{
		id: "heartbeat", summary: "Renew a lease",
		answer: `{"expires_at": "2025-01-02T03:04:05.678Z", "cancel": [2]}`,
	}),
	on("POST", "/queue/leases/{lease_id}/results", worker, 200, (*Server).results, &spec{
		id: "results", summary: "Report items of a lease", waits: true,
		about: "With `next`, a poll with a new `poll_id`, the answer brings the next lease if work is ready now and no result is a failure. A refused report brings none.",
		example: `{"results": [{"idx": 0, "status": "done",
			"output_key": "outputs/u_a2b3c4d5e6f7g2h3i4j5/j_a2b3c4d5e6f7g2h3i4j5/0_result.png"}, {"idx": 1, "status": "failed",
			"error": "CUDA out of memory", "cause": "oom"}]}`,
		answer: `{"processed": 1, "duplicates": 0, "job_status": "running"}`,
	}),
	on("POST", "/queue/leases/{lease_id}/release", worker, 200, (*Server).release, &spec{
		id: "release", summary: "Give work back", waits: true,
		answer: `{"requeued": 2}`,
	}),
	on("POST", "/jobs/{id}/callback", worker, 200, (*Server).callback, &spec{
		id: "callback", summary: "Report one item, as the existing worker does", waits: true,
		example: `{"idx": 0, "status": "completed"}`,
		answer:  `{"processed": true}`,
	}),
}

// pollWait is how long a worker is advised to park its polls, in seconds: less
// than what proxies cut off.
const pollWait = 30

// openSession says who a worker is and what it can do.
func (s *Server) openSession(c *call, in client.Boot) (out client.WorkerSession, err error) {
	reads, err := readsOf(in.Reads, in.MaxMegapixels)
	if err != nil {
		return out, err
	}
	a, err := apply(c, fsm.OpenSession{Session: newID("s_"), Worker: fsm.Worker{
		ID: in.WorkerID, Boot: in.BootID, Slots: in.Slots, Presets: in.Presets, GPU: in.GPU, VRAM: in.VRAMMB, SDK: in.SDK, Reads: reads,
	}})
	if err != nil {
		return out, err
	}
	ttl := time.Duration(a.Settings.LeaseTTL)
	return client.WorkerSession{
		SessionID: a.Worker.Session, PollWaitS: pollWait, LeaseTTLS: int(ttl / time.Second),
		HeartbeatS: max(int(ttl/3/time.Second), 1), // twice may be lost on the way
		Directive:  client.Directive(a.Worker.Directive()),
	}, nil
}

// readsOf is what a worker says that it can read; nil: everything.
func readsOf(types []string, megapixels int) (*fsm.Reads, error) {
	var wrong flaws
	for i, kind := range types {
		wrong.unless(slices.Contains(objects.PictureKinds(), kind), fmt.Sprintf("reads[%d]", i), "is no media type of a picture here; there are %s", strings.Join(objects.PictureKinds(), ", "))
	}
	wrong.unless(slices.Contains([]int{0, 64, 128}, megapixels), "max_megapixels", "must be 64 or 128, or left out for pictures of any size")
	if len(types) == 0 && megapixels == 0 {
		return nil, wrong.refusal()
	}
	return &fsm.Reads{Types: types, Megapixels: megapixels}, wrong.refusal()
}

// closeSession is the end of a worker.
func (s *Server) closeSession(c *call, in client.Goodbye) (out struct{}, err error) {
	_, err = apply(c, fsm.CloseSession{Worker: in.WorkerID, Session: in.SessionID})
	return out, err
}

// bareRest is the least that a bare worker is kept waiting when it is to take no
// work: it knows no directive and would ask again at once, for as long as it is
// drained.
const bareRest = time.Second

// The headers of an empty answer, which has no body to say it in.
const (
	headerDirective = "X-Stoker-Directive"
	headerSkipped   = "X-Stoker-Skipped"
)

// directiveRun is what a worker is told unless the operator, or its own faults,
// said otherwise.
const directiveRun = "run"

// lease waits for work and hands it out. A poll with a session understands more of
// the answer. A session that nobody knows (any more) is not refused: it protects
// nothing, since fences decide who holds what, and a worker whose session a
// restore or a second start has ended would have to stop working to open another.
func (s *Server) lease(c *call, in client.Poll) (any, error) {
	want, err := c.wantOf(in)
	if err != nil {
		return nil, err
	}
	a, err := s.park(c, in, want)
	switch {
	case err != nil:
		return nil, err
	case a.Grant != nil:
		return workOf(c, a.Grant, lost(c.local(), in))
	case in.SessionID == "":
		return c.nothing(a)
	}
	return client.NoWork{Directive: client.Directive(a.Directive), Lost: lost(c.local(), in), Skipped: a.Skipped}, nil
}

// wantOf checks a poll and puts it as the machine takes it.
func (c *call) wantOf(in client.Poll) (fsm.Want, error) {
	var wrong flaws
	for _, id := range in.Held {
		leaseNamed(&wrong, "held", id)
	}
	reads, err := readsOf(in.Reads, in.MaxMegapixels)
	want := fsm.Want{Worker: in.WorkerID, Poll: in.PollID, Presets: in.Presets, Loaded: in.Loaded, Max: in.MaxItems, Token: c.holder, Reads: reads}
	if in.FreeSlots > 0 {
		want.Max = min(want.Max, in.FreeSlots)
	}
	return want, cmp.Or(wrong.refusal(), err)
}

// park waits at the queue for as long as the worker wants. A node that is leaving
// answers that there is nothing, one that is to be left alone refuses the next as
// well: the worker finds another.
func (s *Server) park(c *call, in client.Poll, want fsm.Want) (queue.Answer, error) {
	began, wait := time.Now(), time.Duration(in.WaitS)*time.Second
	if err := s.away(); err != nil {
		return queue.Answer{}, err
	}
	parked, leave := s.guests.enter(node.WithRequest(s.polls.context(), c.id), c.holder)
	defer leave()
	ctx, cancel := context.WithTimeout(parked, wait+s.cfg.Timeout)
	defer cancel()
	revoked := fsm.Refuse(callbackUnauthorized, "the token was revoked while its worker waited")
	if !s.doors.still(c.shown) { // between the look that let it in and the line above
		return queue.Answer{}, revoked
	}
	defer s.count.park(parkedPoll)()
	a, err := s.cfg.Queue.Poll(ctx, want, wait)
	if context.Cause(parked) == errRevoked && a.Grant == nil {
		return a, revoked
	}
	if (s.parked.Err() != nil || context.Cause(parked) == errDraining) && a.Grant == nil {
		return queue.Answer{Directive: directiveRun}, nil
	}
	if err == nil && in.SessionID == "" && a.Directive != directiveRun {
		wake.After(s.parked, min(bareRest, wait)-time.Since(began))
	}
	return a, err
}

// leaseNamed reads a lease's name in a body.
func leaseNamed(wrong *flaws, field, id string) uint64 {
	fence, ok := fsm.ParseLease(id)
	wrong.unless(ok, field, "%.80q is no lease", id)
	return fence
}

// lost names those leases that the worker believes it holds and does not.
func lost(v *fsm.View, in client.Poll) []string {
	lost := []string{}
	for _, id := range in.Held {
		if fence, _ := fsm.ParseLease(id); !v.Holds(in.WorkerID, fence) {
			lost = append(lost, id)
		}
	}
	return lost
}

// nothing answers a bare poll with no body, and in headers says why.
func (c *call) nothing(a queue.Answer) (any, error) {
	h := &c.http.Response.Header
	h.Set(headerDirective, a.Directive)
	var why []string
	for _, reason := range sortedKeys(a.Skipped) {
		why = append(why, fmt.Sprintf("%s=%d", reason, a.Skipped[reason]))
	}
	if why != nil {
		h.Set(headerSkipped, strings.Join(why, ","))
	}
	return noContent{}, nil
}

// batchConcurrency is how many of a message's items the existing worker takes on
// at a time.
const batchConcurrency = 4

// workOf renders a grant: what process_job(message) of the existing worker takes, and URLs for those who need no storage client. The
// time it states is that to first contact, which is short: a worker that paces its heartbeats by ttl_s is in time for it.
func workOf(c *call, g *fsm.Grant, lost []string) (*client.Work, error) {
	ttl := time.Duration(c.local().FirstContact())
	links, j := c.links(), g.Job
	m := &client.Work{Lost: lost, Directive: directiveRun, Grant: client.Grant{
		LeaseID: g.Lease.ID(), Fence: g.Lease.Fence, Attempt: g.Lease.Attempt, ExpiresAt: inTime(ttl), TTLS: int(ttl / time.Second),
		JobID: j.ID, UserID: j.User, Preset: j.Preset, Concepts: conceptsOf(j.Concepts), Protect: j.Protect,
		Items:             make([]client.GrantItem, 0, len(g.Lease.Held)),
		CallbackURL:       links.to("/jobs/" + j.ID + "/callback?lease=" + g.Lease.ID()),
		IdempotencyPrefix: j.ID + ":" + strconv.FormatUint(g.Lease.Fence, 10),
		BatchConcurrency:  min(batchConcurrency, max(len(g.Lease.Held), 1)),
		LoadBudgetS:       seconds(g.Load), ExecBudgetS: seconds(g.Exec * int64(len(g.Lease.Granted))),
		Traceparent: c.handOver(g),
	}}
	for _, idx := range g.Lease.Held {
		it, err := links.work(j, idx, g.Lease.Fence)
		if err != nil {
			return nil, err
		}
		m.Items = append(m.Items, it)
	}
	return m, nil
}

// work signs what a worker needs for one item. Its outputs are staged under the grant.
func (l links) work(j fsm.Job, idx int, fence uint64) (client.GrantItem, error) {
	it := client.GrantItem{Idx: idx, InputKey: j.InputKey(idx), OutputKey: j.OutputKey(idx), PreviewKey: j.PreviewKey(idx)}
	var err error
	it.InputURL, err = l.sign("GET", it.InputKey, workLife, 0)
	if err == nil {
		it.OutputURL, err = l.sign("PUT", it.OutputKey, workLife, fence)
	}
	if err == nil {
		it.PreviewURL, err = l.sign("PUT", it.PreviewKey, workLife, fence)
	}
	if err != nil {
		return it, fmt.Errorf("item %d: %w", idx, err)
	}
	return it, nil
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// seconds rounds up, so that a budget of less than a second is not none.
func seconds(ns int64) int { return int((ns + int64(time.Second) - 1) / int64(time.Second)) }

// inTime is the moment that is d away.
func inTime(d time.Duration) time.Time { return stamp(time.Now().Add(d).UnixNano()) }

// control renews all leases of a worker and waits for something that it does not
// know: a cancel, a lost lease, a directive.
func (s *Server) control(c *call, in client.ControlReport) (out client.Controlled, err error) {
	var wrong flaws
	ask := queue.ControlAsk{Worker: in.WorkerID, Told: map[uint64][]int{}, Wait: time.Duration(in.WaitS) * time.Second}
	for _, l := range in.Leases {
		ask.Leases = append(ask.Leases, queue.LeaseBeat{Fence: leaseNamed(&wrong, "leases", l.LeaseID), Progress: progressOf(l.Progress)})
	}
	for _, l := range in.Told {
		fence := leaseNamed(&wrong, "told", l.LeaseID)
		ask.Told[fence] = append(ask.Told[fence], l.Idx...)
	}
	if err := wrong.refusal(); err != nil {
		return out, err
	}
	var others []uint64 // leases of other tokens are lost to this one, which is to hear of it at once
	v := c.local()
	ask.Leases = slices.DeleteFunc(ask.Leases, func(l queue.LeaseBeat) bool {
		row, _ := v.Lease(l.Fence)
		theirs := !row.HeldBy(c.holder)
		if theirs {
			others, ask.Wait = append(others, l.Fence), 0
		}
		return theirs
	})
	ctx, cancel := context.WithTimeout(node.WithRequest(s.parked, c.id), ask.Wait+s.cfg.Timeout)
	defer cancel()
	defer s.count.park(parkedControl)()
	a, err := s.cfg.Queue.Control(ctx, ask)
	if err != nil {
		return out, err
	}
	out = client.Controlled{Directive: client.Directive(a.Directive), TTLS: int(time.Duration(c.local().LeaseTTL()) / time.Second)}
	for _, l := range a.Leases {
		out.Leases = append(out.Leases, client.LeaseState{LeaseID: fsm.LeaseRow{Fence: l.Fence}.ID(), ExpiresAt: inTime(l.TTL), Cancel: l.Cancel})
	}
	for _, fence := range append(others, a.Lost...) {
		out.Lost = append(out.Lost, fsm.LeaseRow{Fence: fence}.ID())
	}
	return out, nil
}

// holds refuses a lease that was granted to another token: racks share a cluster, and a lease's name can be guessed.
func (c *call) holds(fence uint64) error {
	l, ok := c.local().Lease(fence)
	if !ok { // it may not have arrived here yet
		v, err := c.s.node.Read(c, node.Linearizable)
		if err != nil {
			return err
		}
		defer v.Close()
		l, _ = v.Lease(fence)
	}
	if !l.HeldBy(c.holder) {
		return fsm.Refuse(fsm.LeaseLost, "the lease was granted to another token; drop its items and ask for new work")
	}
	return nil
}

func progressOf(said []client.ItemProgress) (out []queue.Progress) {
	for _, p := range said {
		out = append(out, queue.Progress{Idx: p.Idx, Percent: p.Percent})
	}
	return out
}

// leaseID is a lease's id in a path or a query, by its fence. What cannot be one has been lost, or never was.
type leaseID uint64

func (id *leaseID) parse(text string) error {
	fence, ok := fsm.ParseLease(text)
	if !ok {
		return fsm.Refuse(fsm.LeaseLost, "no lease %.80q", text)
	}
	*id = leaseID(fence)
	return nil
}

// heartbeat renews a lease and says which of its items to drop. Neither that nor
// the progress costs an entry of the log: streams show it while it is fresh.
func (s *Server) heartbeat(c *call, in with[leaseID, client.ProgressReport]) (client.Heartbeat, error) {
	if err := c.holds(uint64(in.ID)); err != nil {
		return client.Heartbeat{}, err
	}
	beat, err := s.cfg.Queue.Heartbeat(c, uint64(in.ID), progressOf(in.Body.Progress))
	return client.Heartbeat{ExpiresAt: inTime(beat.TTL), Cancel: beat.Cancel}, err
}

// results reports items of a lease.
func (s *Server) results(c *call, in with[leaseID, client.ResultReport]) (out client.Receipt, err error) {
	cmd := fsm.Report{Fence: uint64(in.ID)}
	if err := c.holds(cmd.Fence); err != nil {
		return out, err
	}
	for _, r := range in.Body.Results {
		result := resultOf(r)
		result.Cause, result.GPUMillis = fsm.Cause(clip(string(r.Cause))), r.GPUMillis
		cmd.Results = append(cmd.Results, result)
	}
	if err := c.located("", cmd.Fence, cmd.Results); err != nil {
		return out, err
	}
	if in.Body.Next != nil {
		return s.reportAndPoll(c, cmd, *in.Body.Next)
	}
	return c.report(cmd)
}

func (c *call) report(cmd fsm.Report) (client.Receipt, error) {
	a, err := apply(c, cmd)
	return client.Receipt{Processed: a.Processed, Duplicates: a.Duplicates, JobStatus: client.Status(a.JobStatus)}, err
}

// release gives work back.
func (s *Server) release(c *call, in with[leaseID, client.Release]) (out client.Released, err error) {
	what := in.Body
	if i := slices.IndexFunc(what.Items, func(idx int) bool { return !saneIdx(idx) }); i >= 0 {
		return out, invalid("items", "%d is no item", what.Items[i])
	}
	if err := c.holds(uint64(in.ID)); err != nil {
		return out, err
	}
	a, err := apply(c, fsm.Release{Fence: uint64(in.ID), Items: what.Items, Delay: int64(what.DelayS) * int64(time.Second), Reason: clip(what.Reason)})
	return client.Released{Requeued: a.Requeued}, err
}

// saneIdx keeps numbers that no item has out of the keys they would become.
func saneIdx(idx int) bool { return idx >= 0 && idx < 1<<31 }

// maxDetail is how much of a worker's error is kept, in bytes. A longer one is
// clipped: refusing it would lose the result it came with.
const maxDetail = 1000

// clip shortens a text without breaking a character.
func clip(text string) string {
	if len(text) <= maxDetail {
		return text
	}
	end := maxDetail
	for !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

// resultOf is a result for the machine, but for what only a lease's has.
func resultOf(r client.ItemResult) fsm.ItemResult {
	return fsm.ItemResult{Idx: r.Idx, Done: r.Status != client.Failed, Output: r.OutputKey, Preview: r.PreviewKey, Error: clip(r.Error), Retryable: r.Retryable}
}

// jobCallback is one item's result by its job.
type jobCallback struct {
	Job   jobID   `path:"id"`
	Lease leaseID `query:"lease" schema:"string" doc:"count only while this lease is held"`
	Body  client.CallbackReport
}

// callback takes one item's result the way the existing worker sends it. With
// ?lease= it counts only while that lease is held. The body's idempotency_key is
// not needed and not kept: an item is final once, under whatever key.
func (s *Server) callback(c *call, in jobCallback) (out client.CalledBack, err error) {
	results := []fsm.ItemResult{resultOf(in.Body.ItemResult)}
	if err := c.located(string(in.Job), uint64(in.Lease), results); err != nil {
		return out, err
	}
	a, err := apply(c, fsm.Callback{Job: string(in.Job), Fence: uint64(in.Lease), Result: results[0]})
	return client.CalledBack{Processed: a.Processed}, err
}
