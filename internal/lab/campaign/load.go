package campaign

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/lab/judge"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

// user is somebody whose operations are recorded from the first to the last.
type user struct {
	id, token string

	mu         sync.Mutex
	history    judge.History
	jobs       []*job
	rules      []string
	busy       int  // clients and workers that are at it
	leaving    bool // no client begins anything new
	sealed     bool // nothing is recorded any more
	unresolved []func() bool
	unknown    int               // operations that are left open
	refs       map[string]string // of grants: what their clients know, by the reason in the ledger
	mark       mark
	results    []result // that were counted, with their pictures
}

// job is what its user knows of it.
type job struct {
	id     string
	urls   []client.PresignedURL
	stage  int // 0 created, 1 uploaded, 2 executed, 3 canceled; as far as somebody was told
	inputs int
}

// stages are where the commands of a user take a job.
var stages = map[judge.Kind]int{judge.Confirm: 1, judge.Execute: 2, judge.Cancel: 3}

// mark is a state that somebody was shown, by its token.
type mark struct {
	token string
	jobs  []judge.JobSeen // that no later state may be behind
}

// enter says whether a client may begin something; every true is followed by exit.
func (u *user) enter() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.leaving || u.busy >= atOnce || u.unknown >= openEnds {
		return false
	}
	u.busy++
	return true
}

// join is enter for workers, who have work from a user until its history is sealed.
func (u *user) join() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.sealed {
		return false
	}
	u.busy++
	return true
}

func (u *user) exit() { u.locked(func() { u.busy-- }) }

func (u *user) locked(f func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	f()
}

// record adds an operation to the history, and keeps what the user has learned by it.
func (u *user) record(o judge.Op, got answer) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.history.Ops = append(u.history.Ops, o)
	j := &job{}
	if at := slices.IndexFunc(u.jobs, func(j *job) bool { return j.id == o.Job }); at >= 0 {
		j = u.jobs[at]
	}
	switch {
	case o.Code == judge.Unknown && !o.Reads():
		u.unknown++
	case o.Code == "JOB_INVALID_TRANSITION": // somebody was quicker
		j.stage = max(j.stage, stages[o.Kind])
	case o.Code != "":
	case o.Kind == judge.MakeRule:
		u.rules = append(u.rules, o.Rule)
	case o.Kind == judge.DropRule:
		u.rules = slices.DeleteFunc(u.rules, func(r string) bool { return r == o.Rule })
	case o.Kind == judge.Create:
		var in client.Ticket
		got.into(&in)
		u.jobs = append(u.jobs, &job{id: o.Job, urls: in.PresignedURLs})
		u.mark = mark{got.index, []judge.JobSeen{{ID: o.Job, Status: "created"}}}
	case o.Kind == judge.Upload && j.inputs == o.Idx:
		j.inputs++
	case len(o.Jobs) > 0:
		u.mark = mark{got.index, o.Jobs}
	default:
		j.stage = max(j.stage, stages[o.Kind])
	}
}

// old says whether the user has done enough. Many open ends make a history hard to decide.
func (u *user) old() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.history.Ops) >= lifetime || u.unknown >= openEnds
}

// crowd is all users: those that are popular, in order, and what is left of those that were retired.
type crowd struct {
	fresh   chan *user // made and not yet seen by anybody
	aging   chan *user // to be retired
	popular [population]atomic.Pointer[user]
	living  sync.Map // *user by id
	retired sync.Map // remains by id
}

// remains is what a retired user had, which must never change again.
type remains struct {
	credits int64
	jobs    map[string]string // status by id
}

// makeUser makes a user, with or without a plan, with some credits.
func (a *actor) makeUser(ctx context.Context) error {
	exit := a.enter()
	u, err := a.newUser(ctx, []string{"", "pro", "pro"}[a.dice.IntN(3)], 1+a.dice.IntN(30))
	exit()
	if err != nil {
		return fmt.Errorf("a new user: %w", err)
	}
	select {
	case a.crowd.fresh <- u:
	case <-a.leave: // nobody has seen it
	}
	return nil
}

// retire audits a user that has done enough.
func (a *actor) retire(context.Context) error {
	select {
	case u := <-a.crowd.aging:
		defer a.enter()()
		a.audit(u)
	case <-a.leave:
	}
	return nil
}

// rest are the users that nobody has audited when the load is over.
func (c *crowd) rest() (all []*user) {
	for len(c.aging) > 0 {
		all = append(all, <-c.aging)
	}
	for i := range c.popular {
		if u := c.popular[i].Load(); u != nil {
			all = append(all, u)
		}
	}
	return all
}

// newUser signs somebody in and begins its history.
func (x *campaign) newUser(ctx context.Context, plan string, credits int) (*user, error) {
	in, err := rig.NewUser(ctx, x.patient(), x.unique(), plan, int64(credits))
	if err != nil {
		return nil, err
	}
	me, err := x.patient().App(in.Token).Me(ctx)
	if err != nil {
		return nil, err
	}
	u := &user{id: in.ID, token: in.Token, refs: map[string]string{}}
	u.history.Account = judge.Account{
		User: u.id, Credits: me.Credits, MaxJobs: me.Limits.MaxConcurrency, MaxRules: me.Limits.MaxRuleSlots, MaxItems: int64(me.Limits.MaxItems),
	}
	x.crowd.living.Store(u.id, u)
	return u, nil
}

// pick gives the user at a place of the list; whoever has become old there is replaced.
func (c *crowd) pick(place int) *user {
	u := c.popular[place].Load()
	if u != nil && !u.old() {
		return u
	}
	select {
	case next := <-c.fresh:
		if !c.popular[place].CompareAndSwap(u, next) {
			c.fresh <- next
			return nil
		}
		if u != nil {
			c.aging <- u
		}
		return next
	default:
		return u // old, and nobody is there to take its place
	}
}

// find gives a user that is not retired.
func (c *crowd) find(id string) *user {
	found, _ := c.living.Load(id)
	u, _ := found.(*user)
	return u
}

// actor is a thread that speaks for one user after the other, or as a worker, at one node after the other.
type actor struct {
	*campaign
	client int
	dice   *rand.Rand
	life   int // a worker that has misbehaved goes on under another name, or it would be in quarantine
}

func (x *campaign) newActor() *actor {
	n := int(x.actors.Add(1))
	return &actor{campaign: x, client: n, dice: newDice(x.Seed, 100+n)}
}

// actions are what a user may do, with their chances in percent.
var actions = []struct {
	chance int
	do     func(a *actor, u *user)
}{
	{33, func(a *actor, u *user) { a.see(u, judge.ReadMe, "") }},
	{14, (*actor).seeJob},
	{8, (*actor).session},
	{5, func(a *actor, u *user) { a.see(u, judge.ReadJobs, "") }},
	{4, func(a *actor, u *user) { a.see(u, judge.ReadRules, "") }},
	{7, func(a *actor, u *user) { a.grant(u, int64(1+a.dice.IntN(20))) }},
	{2, func(a *actor, u *user) { a.grant(u, -int64(1+a.dice.IntN(15))) }},
	{4, (*actor).makeRule},
	{3, (*actor).dropRule},
	{20, (*actor).advance},
}

// use does one thing for some user.
func (a *actor) use(ctx context.Context) error {
	if err := a.pace.Wait(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	defer a.enter()()
	u := a.crowd.pick(int(rand.NewZipf(a.dice, 1.1, 2, population-1).Uint64()))
	if u == nil || !u.enter() {
		a.rest(10 * time.Millisecond) // nobody is there
		return nil
	}
	defer u.exit()
	n, at := a.dice.IntN(100), 0
	for ; n >= actions[at].chance; at++ {
		n -= actions[at].chance
	}
	actions[at].do(a, u)
	return nil
}

// do sends a request to a node, as an operation of a user.
func (a *actor) do(u *user, o judge.Op, place int, send func(int, request) answer, r request) judge.Op {
	o.Client, o.Node, o.Call = a.client, a.at(place).ID, a.now()
	return a.finish(u, o, send(place, r))
}

// finish is the return of an operation, with what came of it.
func (x *campaign) finish(u *user, o judge.Op, got answer) judge.Op {
	x.decode(&o, got)
	u.record(o, got)
	return o
}

// reads are the paths of operations; that of a job is followed by its id.
var reads = map[judge.Kind]string{judge.ReadMe: "/me", judge.ReadJobs: "/jobs?limit=50", judge.ReadRules: "/rules", judge.ReadJob: "/jobs/"}

// see is a linearizable read.
func (a *actor) see(u *user, kind judge.Kind, job string) judge.Op {
	return a.do(u, judge.Op{Kind: kind}, a.anywhere(), a.once, request{method: "GET", path: reads[kind] + job, token: u.token})
}

func (a *actor) seeJob(u *user) {
	if j := u.anyJob(a.dice); j != nil {
		a.see(u, judge.ReadJob, j.id)
	}
}

// decode notes in an operation what it was told, and counts it.
func (x *campaign) decode(o *judge.Op, got answer) {
	switch o.Kind {
	case judge.Create, judge.MakeRule, judge.Grant:
		var in effect
		got.into(&in)
		o.Job, o.Rule, o.Credits = in.JobID, in.Rule.ID, in.Credits
	case judge.Report:
		var in client.Receipt
		got.into(&in)
		o.Processed, o.Status = in.Processed, string(in.JobStatus)
	case judge.Callback:
		var in struct{ Processed bool }
		if got.into(&in); in.Processed {
			o.Processed = 1
		}
	case judge.ReadMe:
		var me client.Me
		got.into(&me)
		o.Credits, o.Slots, o.Active = me.Credits, me.RuleSlots, me.ConcurrentJobs
	case judge.ReadJob:
		var in client.JobAnswer
		got.into(&in)
		seen := judge.JobSeen{ID: in.Job.JobID, Status: string(in.Job.Status), Done: in.Job.DoneItems, Failed: in.Job.FailedItems}
		for _, it := range in.Job.Items {
			letter := map[client.Status]string{client.Done: "d", client.Failed: "f", client.Canceled: "c"}[it.Status]
			seen.Items += cmp.Or(letter, "p") // pending or running
		}
		o.Jobs = []judge.JobSeen{seen}
	case judge.ReadJobs, sessionRead:
		var in []client.JobSummary
		got.into(&in)
		for _, j := range in {
			o.Jobs = append(o.Jobs, judge.JobSeen{ID: j.JobID, Status: string(j.Status), Done: j.Progress.Done, Failed: j.Progress.Failed})
		}
	case judge.ReadRules:
		var in client.RuleList
		got.into(&in)
		for _, r := range in.Rules {
			o.Rules = append(o.Rules, r.ID)
		}
		slices.Sort(o.Rules)
	}
	o.Return, o.Code = x.now(), got.code
	x.count(o)
}

// ranks say which status may follow which: a smaller one never comes after a larger one.
var ranks = map[string]int{"created": 1, "uploaded": 2, "queued": 3, "running": 4, "done": 5, "failed": 5, "canceled": 5}

// sessionRead is in no history: it need not be linearizable.
const sessionRead judge.Kind = "session-read"

// session reads with the token of a state that was shown, on whichever node, which waits until it has it: nothing may be older.
func (a *actor) session(u *user) {
	var m mark
	if u.locked(func() { m = u.mark }); m.token == "" {
		a.seeJob(u)
		return
	}
	o := judge.Op{Kind: sessionRead, Call: a.now()}
	a.decode(&o, a.once(a.anywhere(), request{method: "GET", path: reads[judge.ReadJobs], token: u.token, index: m.token}))
	if o.Code != "" {
		return
	}
	a.passed(ruleSession)
	now := map[string]string{}
	for _, j := range o.Jobs {
		now[j.ID] = j.Status
	}
	for _, was := range m.jobs {
		if ranks[now[was.ID]] < ranks[was.Status] {
			a.violate(ruleSession, "user %s: job %s was %s at %s, and %q to a reader who waited for that", u.id, was.ID, was.Status, m.token, now[was.ID])
		}
	}
}

func (u *user) anyJob(dice *rand.Rand) *job {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.jobs) == 0 {
		return nil
	}
	if n := len(u.jobs); n > 4 && dice.IntN(3) > 0 {
		return u.jobs[n-1-dice.IntN(4)] // mostly one of the newest
	}
	return u.jobs[dice.IntN(len(u.jobs))]
}

func (a *actor) name() string { return fmt.Sprintf("w%d-%d", a.client, a.life) }

func (a *actor) anywhere() int { return a.dice.IntN(a.places()) }

// fenced notes who was given a fence, and wants nobody else to have had it.
func (x *campaign) fenced(fence uint64, by string) {
	first, _ := x.fences.LoadOrStore(fence, by)
	x.check(ruleFence, first == by, "fence %d was given to %s and to %s", fence, first, by)
}

// work takes a lease as a worker that speaks the protocol itself, and not always as it should: it reports fifty times, says nothing, sleeps
// longer than its lease lives.
func (a *actor) work(context.Context) error {
	if u, l := a.lease(); u != nil {
		a.treat(u, l)
	}
	return nil
}

// lease polls and records what was granted. The user is nil if nothing was, or if it is retired: then the lease runs out.
func (a *actor) lease() (*user, *client.Grant) {
	o, id := judge.Op{Kind: judge.Lease, Client: a.client, Call: a.now()}, a.unique()
	got := a.until(a.anywhere(), request{ // the same poll gets the same grant
		method: "POST", path: "/queue/lease", token: a.where.WorkerToken,
		body: map[string]any{"worker_id": a.name(), "max_items": 1 + a.dice.IntN(3), "wait_s": 2, "poll_id": id, "presets": []string{rig.Preset}},
	}, 4)
	var l client.Grant
	if got.into(&l); l.LeaseID == "" {
		time.Sleep(100 * time.Millisecond)
		return nil, nil
	}
	a.fenced(l.Fence, a.name()+" "+id)
	u := a.crowd.find(l.UserID)
	if u == nil || !u.join() {
		return nil, nil
	}
	defer u.exit()
	o.Job = l.JobID
	for _, it := range l.Items {
		o.Results = append(o.Results, judge.Result{Idx: it.Idx})
	}
	a.finish(u, o, got)
	return u, &l
}

// treat does with a lease what workers do, and what they should not.
func (a *actor) treat(u *user, l *client.Grant) {
	time.Sleep(time.Duration(a.dice.IntN(40)) * time.Millisecond)
	switch n := a.dice.IntN(200); {
	case n < 1:
		a.life++ // it has died: nobody hears of it again
	case n < 2:
		a.oversleep(u, l)
	case n < 6:
		a.once(a.anywhere(), a.under(l, "release", map[string]any{"reason": "drain"}))
	case n < 60:
		for _, it := range l.Items {
			a.callback(u, l, it.Idx, a.dice.IntN(4) > 0)
		}
	default:
		a.report(u, l)
	}
}

func (a *actor) under(l *client.Grant, verb string, body any) request {
	return request{method: "POST", path: "/queue/leases/" + l.LeaseID + "/" + verb, token: a.where.WorkerToken, body: body, limit: 6 * time.Second}
}

// oversleep confirms the lease and says nothing for longer than it lives; what it reports then is another's by now.
func (a *actor) oversleep(u *user, l *client.Grant) {
	a.once(a.anywhere(), a.under(l, "heartbeat", map[string]any{}))
	a.rest(leaseLife + 3*time.Second)
	a.report(u, l)
	a.life++
}

// outcome decides how an item ends, adds that to an operation, and returns what a worker says of it.
func (a *actor) outcome(o *judge.Op, idx int) map[string]any {
	status := client.Done
	if a.dice.IntN(10) == 0 {
		status = client.Failed
	}
	o.Results = append(o.Results, judge.Result{Idx: idx, Done: status == client.Done})
	return map[string]any{"idx": idx, "status": status}
}

// report reports all items at once; now and then it has uploaded something first.
func (a *actor) report(u *user, l *client.Grant) {
	o := judge.Op{Kind: judge.Report, Job: l.JobID}
	var body []map[string]any
	var delivered []result
	for i, it := range l.Items {
		body = append(body, a.outcome(&o, it.Idx))
		if o.Results[i].Done && a.dice.IntN(10) == 0 && a.put(a.anywhere(), it.OutputURL, resultOf(l.JobID, it.Idx)).code == "" {
			body[i]["output_key"] = it.OutputKey
			delivered = append(delivered, result{l.JobID, it.Idx})
		}
	}
	if got := a.persist(u, o, a.anywhere(), a.under(l, "results", map[string]any{"results": body}), 6); got.Code == "" && got.Processed == len(body) {
		u.locked(func() { u.results = append(u.results, delivered...) })
	}
}

// result names a picture that was delivered and counted.
type result struct {
	job string
	idx int
}

// resultOf is what a result holds.
func resultOf(job string, idx int) []byte { return fmt.Appendf(nil, "%s/%d\n", job, idx) }

// callback reports one item the old way: with its lease or without, once or fifty times at once.
func (a *actor) callback(u *user, l *client.Grant, idx int, leased bool) {
	o := judge.Op{Kind: judge.Callback, Job: l.JobID}
	body := a.outcome(&o, idx)
	body["idempotency_key"] = fmt.Sprintf("%s:%d", l.JobID, idx)
	r := request{method: "POST", path: "/jobs/" + l.JobID + "/callback", token: a.where.WorkerToken, limit: 6 * time.Second, body: body}
	if leased {
		r.path += "?lease=" + url.QueryEscape(l.LeaseID)
	}
	if a.dice.IntN(50) > 0 {
		a.persist(u, o, a.anywhere(), r, 6)
		return
	}
	var all sync.WaitGroup
	for i := range 50 {
		all.Go(func() { a.persist(u, o, i+int(l.Fence), r, 1) })
	}
	all.Wait()
}

// persist sends a word of a worker until it is taken or refused, at most n times. Each attempt is an operation of its own: what a worker
// says has no key, it is the item that is final once.
func (a *actor) persist(u *user, o judge.Op, place int, r request, n int) judge.Op {
	for try := 0; try < n && u.join(); try++ {
		said := a.do(u, o, (place+try)%a.places(), a.once, r)
		u.exit()
		if got := (answer{code: said.Code}); got.known() && !got.nothing() {
			return said
		}
		time.Sleep(200 * time.Millisecond)
	}
	return judge.Op{Code: judge.Unknown}
}

// grant books credits for the user, or takes some, as an operator.
func (a *actor) grant(u *user, amount int64) {
	ref := a.unique()
	o := a.keyed(u, judge.Op{Kind: judge.Grant, Amount: amount}, a.grantOf(u.id, ref, amount))
	u.locked(func() { u.refs[ref] = o.Code })
}

func (a *actor) makeRule(u *user) {
	a.create(u, judge.Op{Kind: judge.MakeRule}, a.retry, "/rules", map[string]any{"name": "mine", "preset_id": rig.Preset, "concepts": rig.White})
}

func (a *actor) dropRule(u *user) {
	u.mu.Lock()
	id := "r_none"
	if len(u.rules) > 0 {
		id = u.rules[a.dice.IntN(len(u.rules))]
	}
	u.mu.Unlock()
	a.keyed(u, judge.Op{Kind: judge.DropRule, Rule: id}, request{method: "DELETE", path: "/rules/" + id, token: u.token})
}

// advance takes one of the user's jobs a step on, or opens one.
func (a *actor) advance(u *user) {
	u.mu.Lock()
	var at *job
	for _, j := range u.jobs {
		if j.stage < 2 && (at == nil || a.dice.IntN(2) == 0) {
			at = new(*j) // as it is under the lock
		}
	}
	u.mu.Unlock()
	switch n := a.dice.IntN(30); {
	case at == nil && n < 2:
		if j := u.anyJob(a.dice); j != nil {
			a.command(u, j, []judge.Kind{judge.Confirm, judge.Execute, judge.Cancel}[a.dice.IntN(3)])
		}
	case at == nil || n == 2:
		a.openJob(u)
	case n < 2:
		a.command(u, at, judge.Cancel)
	case at.stage == 1:
		a.command(u, at, judge.Execute)
	case at.inputs < len(at.urls):
		a.upload(u, at)
	default:
		a.command(u, at, judge.Confirm)
	}
}

// openJob opens a job.
func (a *actor) openJob(u *user) {
	items, send := int64(1+a.dice.IntN(3)), a.retry
	if a.dice.IntN(40) == 0 {
		items = 1000 // more than any plan allows
	}
	if a.dice.IntN(8) == 0 {
		send = a.twice
	}
	a.create(u, judge.Op{Kind: judge.Create, Amount: items}, send, "/jobs", map[string]any{"preset": rig.Preset, "item_count": items})
}

// upload puts the next of a job's pictures to where its URL was signed for, at any node.
func (a *actor) upload(u *user, j *job) {
	to, place := j.urls[j.inputs], a.anywhere()
	o := judge.Op{Kind: judge.Upload, Client: a.client, Node: a.at(place).ID, Call: a.now(), Job: j.id, Idx: to.Idx}
	a.finish(u, o, a.put(place, to.URL, []byte(rig.Pixel+a.unique())))
}

// command is what a user does to a job.
func (a *actor) command(u *user, j *job, kind judge.Kind) {
	r := request{method: "POST", path: "/jobs/" + j.id + "/" + string(kind), token: u.token}
	switch kind {
	case judge.Confirm:
		r.path += "-upload"
	case judge.Execute:
		r.body = map[string]any{"concepts": rig.White}
	}
	a.keyed(u, judge.Op{Kind: kind, Job: j.id}, r)
}

// tries is how often a request is sent until its outcome is left open.
const tries = 5

// keyed does an operation under an Idempotency-Key: mostly with retries, as clients are told to, at times once only, or at two nodes at once.
func (a *actor) keyed(u *user, o judge.Op, r request) judge.Op {
	r.key = a.unique()
	send := a.retry
	switch n := a.dice.IntN(20); {
	case n == 0:
		send = a.once
	case n < 3:
		send = a.twice
	}
	return a.do(u, o, a.anywhere(), send, r)
}

func (x *campaign) retry(place int, r request) answer { return x.until(place, r, tries) }

// until sends a request again until its outcome is known, at most n times. After an attempt that nobody knows of, an answer
// about the moment says nothing of what that attempt may still do.
func (x *campaign) until(place int, r request, n int) answer {
	doubt := false
	for try := range n {
		got := x.once((place+try)%x.places(), r)
		doubt = doubt || !got.known()
		if got.known() && !got.nothing() {
			if doubt && got.passing() {
				return answer{code: judge.Unknown}
			}
			return got
		}
		if try == n-1 && !doubt {
			return got
		}
		time.Sleep(100 * time.Millisecond)
	}
	return answer{code: judge.Unknown}
}

// twice sends a request to two nodes at the same time, and wants one answer.
func (a *actor) twice(place int, r request) answer {
	other := make(chan answer, 1)
	go func() { other <- a.once((place+1)%a.places(), r) }()
	first := a.once(place, r)
	second := <-other
	a.passed(ruleOnce)
	sure := slices.DeleteFunc([]answer{first, second}, func(g answer) bool { return !g.known() || g.passing() })
	if len(sure) == 2 && (sure[0].code != sure[1].code || !same(sure[0], sure[1])) {
		a.violate(ruleOnce, "%s %s under key %s: %s %s at one node, %s %s at the other", r.method, r.path, r.key,
			sure[0].code, sure[0].data, sure[1].code, sure[1].data)
	}
	switch {
	case len(sure) > 0:
		return sure[0]
	case first.known() && second.known():
		return first
	}
	return answer{code: judge.Unknown}
}

// effect is what an acknowledgement says was made.
type effect struct {
	JobID   string `json:"job_id"`
	Credits int64
	Rule    struct{ ID string }
}

// same says whether two acknowledgements are of one effect.
func same(a, b answer) bool {
	x, y := effect{Credits: -1}, effect{Credits: -1} // none is not 0
	a.into(&x)
	b.into(&y)
	return x == y
}

// late is for how long an attempt that nobody heard of may still be on its way: nodes give up after 10 s, and faults hold them up.
const late = 45 * time.Second

// create does an operation that makes something whose name only its answer tells: while that is unknown the history cannot be
// judged, so the auditor asks again, under the same key, until it is known.
func (a *actor) create(u *user, o judge.Op, send func(int, request) answer, path string, body any) {
	r, place := request{method: "POST", path: path, token: u.token, key: a.unique(), body: body}, a.anywhere()
	o.Client, o.Call = a.client, a.now()
	if got := send(place, r); got.known() {
		a.finish(u, o, got)
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	past := time.Now().Add(late)
	u.unknown++
	u.unresolved = append(u.unresolved, func() bool {
		place++
		got := a.once(place%a.places(), r)
		if !got.known() || got.passing() && time.Now().Before(past) {
			return false
		}
		a.finish(u, o, got)
		return true
	})
}

// web repeats nothing by itself but what carries no body.
var web = &http.Client{
	Transport:     &http.Transport{MaxIdleConnsPerHost: 256, IdleConnTimeout: 10 * time.Second},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// attemptLimit is what a client gives a node; a node answers within 10 s, if only that it does not know.
const attemptLimit = 13 * time.Second

// request is one HTTP request.
type request struct {
	method, path string
	host         string // of a presigned URL
	token        string
	key          string // Idempotency-Key
	index        string // X-Stoker-Index to wait for
	body         any    // JSON, or bytes as they are
	limit        time.Duration
}

// answer is what came of it. A code of judge.Unknown means that nobody knows.
type answer struct {
	code   string
	status int // 0: no answer
	data   json.RawMessage
	index  string    // X-Stoker-Index
	at     time.Time // by the node's clock
	err    error     // why there is no answer
}

func (a answer) known() bool { return a.code != judge.Unknown }

// nothing says whether the answer is that nothing was written, and says no more.
func (a answer) nothing() bool { return a.code == "UNAVAILABLE" || a.code == "STORAGE_FULL" }

// passing says whether the refusal is about the moment: it is not kept under the request's key, and the same request may be
// done later.
func (a answer) passing() bool {
	switch a.code {
	case "CONCURRENCY_LIMIT", "QUEUE_FULL", "RATE_LIMITED", "UNAVAILABLE", "STORAGE_FULL", "DIVERGED",
		"INSUFFICIENT_CREDITS", "RULE_SLOT_LIMIT", "UPLOAD_INCOMPLETE", "JOB_INVALID_TRANSITION":
		return true
	}
	return false
}

// once sends a request to a node, once.
func (x *campaign) once(place int, r request) answer {
	return x.send("http://"+x.at(place).HTTP, place, r)
}

// direct sends it to the node's own port, past the switchboard.
func (x *campaign) direct(place int, limit time.Duration, r request) answer {
	r.limit = limit
	return x.send("http://"+x.at(place).direct, place, r)
}

// put uploads at a node, whichever one the URL was signed for.
func (x *campaign) put(place int, presigned string, body []byte) answer {
	at, err := url.Parse(presigned)
	if err != nil {
		x.violate(ruleCodes, "a node has signed the URL %q", presigned)
		return answer{code: judge.Unknown, err: err}
	}
	return x.once(place, request{method: "PUT", path: at.RequestURI(), host: at.Host, body: body})
}

// send is once for a certain address of the node.
func (x *campaign) send(base string, place int, r request) answer {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(r.limit, attemptLimit))
	defer cancel()
	req, err := r.build(ctx, base)
	if err != nil {
		panic(err) // none of ours cannot be built
	}
	res, err := web.Do(req)
	if err != nil {
		return answer{code: judge.Unknown, err: err}
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return answer{code: judge.Unknown, err: err}
	}
	a := answer{status: res.StatusCode, index: res.Header.Get("X-Stoker-Index")}
	a.read(text)
	x.passed(ruleCodes)
	switch {
	case a.code == "DIVERGED":
		x.violate(ruleReplicas, "a node refuses to spend: %s", text)
	case a.status == http.StatusInternalServerError && int(x.sick.Load()) != place+1: // whose disk fails may say so
		x.violate(ruleCodes, "%s %s was answered at %s: %.300s", r.method, r.path, x.at(place).ID, text)
	}
	return a
}

func (r request) build(ctx context.Context, node string) (*http.Request, error) {
	body, raw := r.body.([]byte)
	if !raw && r.body != nil {
		var err error
		if body, err = json.Marshal(r.body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, r.method, node+r.path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.GetBody = nil
	req.Host = r.host
	for name, value := range map[string]string{"Idempotency-Key": r.key, "X-Stoker-Index": r.index} {
		if value != "" {
			req.Header.Set(name, value)
		}
	}
	if r.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.token)
	}
	return req, nil
}

// read tells the outcome of an answer.
func (a *answer) read(text []byte) {
	var envelope struct {
		Data  json.RawMessage
		Error struct{ Code string }
		Meta  struct{ Timestamp time.Time }
	}
	var s3 struct{ Code string }
	if json.Unmarshal(text, &envelope) == nil {
		a.data, a.code, a.at = envelope.Data, envelope.Error.Code, envelope.Meta.Timestamp
	} else if xml.Unmarshal(text, &s3) == nil {
		a.code = s3.Code
	}
	switch {
	case a.status/100 == 2:
		a.code = ""
	case a.code == "OUTCOME_UNKNOWN" || a.code == "" || a.status == http.StatusInternalServerError:
		a.code = judge.Unknown
	}
}

// into decodes what an acknowledgement brought. One that cannot be read is none.
func (a *answer) into(out any) {
	if a.code == "" && json.Unmarshal(a.data, out) != nil {
		a.code = judge.Unknown
	}
}

// credits returns the balance that an acknowledgement names.
func (a answer) credits() (int64, bool) {
	var in effect
	a.into(&in)
	return in.Credits, a.code == ""
}
