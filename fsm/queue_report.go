package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/store"
)

// Report brings results of items under a lease. What is final already is counted
// as a duplicate and changes nothing.
type Report struct {
	Fence   uint64       `cbor:"1,keyasint"`
	Results []ItemResult `cbor:"2,keyasint"`
}

// ItemResult is what became of one item.
type ItemResult struct {
	Idx       int    `cbor:"1,keyasint"`
	Done      bool   `cbor:"2,keyasint,omitempty"` // else it failed
	Output    string `cbor:"3,keyasint,omitempty"`
	Preview   string `cbor:"4,keyasint,omitempty"`
	Error     string `cbor:"5,keyasint,omitempty"`
	Retryable bool   `cbor:"6,keyasint,omitempty"`
	Cause     Cause  `cbor:"7,keyasint,omitempty"` // of a failure; "": transient if it is retryable, else final
	GPUMillis int64  `cbor:"8,keyasint,omitempty"` // time it took on the GPU

	Result   string           `cbor:"200,keyasint,omitempty"` // a JSON object, kept if the item becomes final
	External *ExternalOutputs `cbor:"201,keyasint,omitempty"`
}

// Reported answers Report.
type Reported struct {
	Processed  int    `cbor:"1,keyasint"`
	Duplicates int    `cbor:"2,keyasint"`
	JobStatus  Status `cbor:"3,keyasint"`
}

func (c Report) apply(tx *Tx) (Reported, error) {
	l, r := tx.live(c.Fence)
	if r != nil {
		return Reported{}, r
	}
	j, _ := jobs.Get(tx, store.Str(l.Job))
	for _, res := range c.Results {
		if !slices.Contains(l.Granted, res.Idx) {
			return Reported{}, invalid("results", "item %d is not part of lease %s", res.Idx, l.ID())
		}
		if r := j.ownsOutputs(res); r != nil {
			return Reported{}, r
		}
	}
	if r := c.checkResults(tx.level()); r != nil {
		return Reported{}, r
	}
	// from here on nothing may refuse
	tx.through = l.Worker
	tx.changes.lease(LeaseChange{Fence: c.Fence, Confirmed: true})
	var a Reported
	blamed := map[Cause]bool{}
	for _, res := range c.Results {
		it, _ := items.Get(tx, itemKey(j.ID, res.Idx))
		if it.final() || it.Fence != c.Fence {
			a.Duplicates++
			continue
		}
		if f := conclude(tx, &j, &it, l.Worker, res, false); f != nil && !blamed[f.cause] {
			blamed[f.cause] = true // once, however many items failed of it together
			f.blameWorker(tx, j.Preset)
		}
		a.Processed++
	}
	for _, res := range c.Results {
		answered(tx, c.Fence, res.Idx)
	}
	settle(tx, &j, "")
	a.JobStatus = j.Status
	return a, nil
}

// conclude applies one result to an item that is not final. The failure is nil
// when it is done, or failed for good through no fault of the worker.
func conclude(tx *Tx, j *Job, it *Item, worker string, res ItemResult, unfenced bool) *failure {
	res = res.knownAt(tx.level())
	tx.countGPUTime(j.Preset, res.GPUMillis)
	if res.Done {
		j.External = j.External || res.External != nil
		if problem := acceptOutputs(tx, *j, it, res, unfenced); problem != "" {
			if excusedByFullStore(tx, it.Fence, Transient) {
				requeueExcused(tx, j, it)
				return nil
			}
			fell(tx, worker, 1, 0)
			it.blame(tx, worker, problem)
			finish(tx, j, it, Failed, problem)
			return nil
		}
		it.Result = res.Result
		if it.Fence != 0 {
			correct(tx, *j, res.GPUMillis) // before the item leaves: its user's share may go with it
		}
		finish(tx, j, it, Done, "")
		worked(tx, worker)
		return nil
	}
	if excusedByFullStore(tx, it.Fence, res.Cause) {
		requeueExcused(tx, j, it)
		return nil
	}
	if policies[res.Cause].free {
		fell(tx, worker, 0, 1)
	} else {
		fell(tx, worker, 1, 0)
	}
	if res.Cause == "" && !res.Retryable || res.Cause == BadInput {
		it.Result = res.Result
		it.blame(tx, worker, Text(res.Error))
		finish(tx, j, it, Failed, Text(res.Error))
		return nil
	}
	f := failure{cause: res.Cause.named(), worker: worker, what: Text(res.Error)}
	setBack(tx, j, it, f)
	return &f
}

// ownsOutputs refuses a result that names keys outside the job's own prefixes.
func (j Job) ownsOutputs(res ItemResult) *Refusal {
	own := func(kind, key string) bool {
		return key == "" || strings.HasPrefix(key, kind+"/"+j.User+"/"+j.ID+"/")
	}
	switch {
	case !own("outputs", res.Output):
		return invalid("output_key", "must lie under outputs/%s/%s/", j.User, j.ID)
	case !own("previews", res.Preview):
		return invalid("preview_key", "must lie under previews/%s/%s/", j.User, j.ID)
	}
	return nil
}

// Callback is one result, with or without a lease: what the existing worker sends.
type Callback struct {
	Job    string     `cbor:"1,keyasint"`
	Fence  uint64     `cbor:"2,keyasint,omitempty"` // 0: no lease named
	Result ItemResult `cbor:"3,keyasint"`
}

// CalledBack answers Callback.
type CalledBack struct {
	Processed bool `cbor:"1,keyasint"` // false: the item was final already
}

func (c Callback) apply(tx *Tx) (CalledBack, error) {
	j, ok := jobs.Get(tx, store.Str(c.Job))
	if !ok {
		return CalledBack{}, Refuse(JobNotFound, "no job %q", c.Job)
	}
	it, ok := j.item(tx, c.Result.Idx)
	switch {
	case !ok:
		return CalledBack{}, invalid("idx", "the job has items 0 to %d", j.Total-1)
	case it.final():
		return CalledBack{}, nil
	case j.Status != Queued && j.Status != Running:
		return CalledBack{}, Refuse(JobInvalidTransition, "the job is %s; only an executed job takes results", j.Status).withStatus(j.Status)
	case c.Fence != 0 && it.Fence != c.Fence:
		return CalledBack{}, Refuse(LeaseLost, "the lease is not held any more; the item is somebody else's")
	}
	if r := cmp.Or(j.ownsOutputs(c.Result), checkResult("result", c.Result.knownAt(tx.level()).Result)); r != nil {
		return CalledBack{}, r
	}
	// from here on nothing may refuse
	worker := tx.by
	if it.Fence != 0 {
		tx.changes.lease(LeaseChange{Fence: it.Fence, Confirmed: true})
		l, _ := leases.Get(tx, store.Uint(it.Fence))
		worker = l.Worker // it speaks for the holder, whoever brings it
		tx.through = worker
	}
	if c.Fence != 0 {
		answered(tx, c.Fence, it.Idx)
	}
	startRunning(tx, &j, worker)
	if it.Status == Pending {
		record(tx, j.ID, &it.Idx, Pending, Running, Text(worker))
		it.Status = Running
	}
	if f := conclude(tx, &j, &it, worker, c.Result, c.Fence == 0); f != nil {
		f.blameWorker(tx, j.Preset)
	}
	if c.Result.Done && c.Fence == 0 && tx.level() >= grantLevel && !j.DeclaresOutputs() {
		publishNamed(tx, c.Result)
	}
	settle(tx, &j, "")
	return CalledBack{Processed: true}, nil
}

// deadAfter lost leases an item is poison, if they were lost by two workers or
// there is but one.
const deadAfter = 3

// unconfirmedInRow returns of an item that nobody was heard of count as a lost
// lease: a picture that kills its worker at once must still die.
const unconfirmedInRow = 3

// workerGone is how long ago a worker may have been granted something and still
// count as one of the fleet.
const workerGone = int64(10 * time.Minute)

// Release gives items back before their lease runs out.
type Release struct {
	Fence  uint64 `cbor:"1,keyasint"`
	Items  []int  `cbor:"2,keyasint,omitempty"` // none: all it holds
	Delay  int64  `cbor:"3,keyasint,omitempty"` // ns, at most 1 h
	Reason string `cbor:"4,keyasint,omitempty"` // a Cause; another word counts as Transient
}

// Released answers Release.
type Released struct {
	Requeued int `cbor:"1,keyasint"`
}

func (c Release) apply(tx *Tx) (Released, error) {
	l, r := tx.live(c.Fence)
	if r != nil {
		return Released{}, r
	}
	for _, idx := range c.Items {
		if !slices.Contains(l.Granted, idx) {
			return Released{}, invalid("items", "item %d is not part of lease %s", idx, l.ID())
		}
	}
	// from here on nothing may refuse
	tx.through = l.Worker
	tx.changes.lease(LeaseChange{Fence: c.Fence, Confirmed: true})
	back := c.Items
	if len(back) == 0 {
		back = l.Held
	}
	j, _ := jobs.Get(tx, store.Str(l.Job))
	f := failure{cause: Cause(c.Reason).named(), worker: l.Worker, what: tx.text("released: %s", c.Reason),
		delay: min(max(c.Delay, 0), int64(time.Hour))}
	if Cause(c.Reason) == BadInput {
		f.what = tx.text("bad input")
	}
	f.excused = excusedByFullStore(tx, c.Fence, f.cause)
	var a Released
	for _, idx := range back {
		it, _ := items.Get(tx, itemKey(j.ID, idx))
		if it.Fence != c.Fence {
			continue
		}
		a.Requeued++
		setBack(tx, &j, &it, f)
	}
	if a.Requeued > 0 { // else it is nothing new
		tx.say(note{Kind: noteRelease, Of: j.ID, Who: l.Worker, Num: l.Fence, Count: a.Requeued, Text: Text(f.cause)})
		fell(tx, l.Worker, 0, a.Requeued)
		f.blameWorker(tx, j.Preset)
	}
	answered(tx, c.Fence, back...)
	if l, ok := leases.Get(tx, store.Uint(c.Fence)); ok && l.Ended == endedDone && a.Requeued > 0 {
		l.Ended = endedReleased // what comes now from its holder is stale
		leases.Put(tx.Tx, store.Uint(c.Fence), l)
	}
	settle(tx, &j, "")
	return a, nil
}

// failure is an attempt that came to nothing.
type failure struct {
	cause  Cause
	worker string
	what   Text  // in words
	delay  int64 // ns the worker asks for; the policy's wait counts if it is longer

	excused bool // see excusedByFullStore; it costs no attempt and is not the worker's fault
}

// blameWorker counts the failure against the worker, once for however many items.
func (f failure) blameWorker(tx *Tx, preset string) {
	if f.cause == ModelMissing {
		lacks(tx, f.worker, preset)
	}
	if policies[f.cause].fault && !f.excused {
		faulty(tx, f.worker, f.cause)
	}
}

// setBack is what a failure does to an item: back to the queue after the
// cause's back-off, or dead when it has no attempt left, or final at once. The
// item's row is written.
func setBack(tx *Tx, j *Job, it *Item, f failure) {
	if f.excused {
		requeueExcused(tx, j, it)
		return
	}
	p := policies[f.cause]
	it.Unconfirmed = 0 // whatever else: somebody was heard of, or has paid for it
	if !p.free {
		it.blame(tx, f.worker, f.what)
		tally(&tx.changes.Tally.Tries, f.cause, 1)
	}
	tally(&it.Tries, f.cause, 1)
	n := it.Tries[f.cause]
	it.Alone = it.Alone || p.alone
	switch {
	case p.final:
		finish(tx, j, it, Failed, f.what)
		return
	case p.free:
		takeOff(tx, *j, it)
		schedule(tx, *j, it, f.delay)
	case f.cause == Lost && poison(tx, it, n, f.worker), f.cause != Lost && n > len(p.waits):
		tally(&tx.changes.Tally.Dead, f.cause, 1)
		bury(tx, j, it, f.epitaph(tx, n))
		return
	default:
		takeOff(tx, *j, it)
		schedule(tx, *j, it, max(f.delay, tx.jitter(p.waits[min(n, len(p.waits))-1])))
	}
	items.Put(tx.Tx, itemKey(j.ID, it.Idx), *it)
}

// epitaph is the error of a dead item.
func (f failure) epitaph(tx *Tx, n int) Text {
	if f.cause == Lost {
		return tx.text("%d leases with it were lost", n)
	}
	return tx.text("%s %d times, the last: %s", f.cause, n, f.what)
}

// poison says whether an item whose nth lease was lost now is dead: three lost
// leases by two workers, or by the only one there is, or one more in any case.
func poison(tx *Tx, it *Item, n int, worker string) bool {
	if !slices.Contains(it.LostBy, worker) {
		it.LostBy = append(it.LostBy, worker)
	}
	return n > deadAfter || n == deadAfter && (len(it.LostBy) > 1 || !othersThan(tx, worker))
}

// othersThan says whether the fleet has had another worker lately.
func othersThan(tx *Tx, worker string) bool {
	for k, w := range workers.Scan(tx, "") {
		if id, _ := k.PopStr(); id != worker && atWork(tx, w) {
			return true
		}
	}
	return false
}

// ExpireLeases ends leases that nobody renewed, or that took longer than their
// budget, by name: their renewals live in the memory of the leader of Term, so
// only an entry of that very term counts.
type ExpireLeases struct {
	Term   uint64    `cbor:"1,keyasint"`
	Leases []Silence `cbor:"2,keyasint"`
}

// Silence is a lease that ran out, and whether its holder was ever heard of.
type Silence struct {
	Fence     uint64 `cbor:"1,keyasint"`
	Confirmed bool   `cbor:"2,keyasint,omitempty"`
	Overran   bool   `cbor:"3,keyasint,omitempty"` // it was renewed, but its budget is used up
}

// LeasesExpired answers ExpireLeases.
type LeasesExpired struct {
	Ended int `cbor:"1,keyasint"`
}

func (c ExpireLeases) apply(tx *Tx) (LeasesExpired, error) {
	var a LeasesExpired
	if c.Term != tx.term {
		return a, nil // a deposed leader's word
	}
	blamed := map[string]bool{}
	for _, s := range c.Leases {
		l, ok := leases.Get(tx, store.Uint(s.Fence))
		if !ok || l.Ended != "" {
			continue
		}
		a.Ended++
		switch {
		case s.Overran:
			loseLease(tx, l, Timeout, tx.text("it took longer than its budget"), blamed)
		case s.Confirmed:
			loseLease(tx, l, Lost, tx.text("lease lost"), blamed)
		default:
			unconfirm(tx, l)
		}
	}
	return a, nil
}

// levelOneFaultPerExpiry is the feature level from which leases of a worker that expire together
// count as one fault. Below it, one crash quarantines a worker that held three leases.
const levelOneFaultPerExpiry = 12

// loseLease takes every item of a lease back as a failure of its worker. blamed has the workers
// against which this command has already counted a fault.
func loseLease(tx *Tx, l LeaseRow, cause Cause, what Text, blamed map[string]bool) {
	tx.through = l.Worker
	tx.say(note{Kind: noteLost, Of: l.Job, Who: l.Worker, Num: l.Fence, Count: len(l.Held), Text: what})
	f := failure{cause: cause, worker: l.Worker, what: what, excused: excusedByFullStore(tx, l.Fence, cause)}
	j := revokeLease(tx, l, f)
	if f.excused {
		return
	}
	missed(tx, l.Worker)
	if !blamed[l.Worker] || tx.level() < levelOneFaultPerExpiry {
		f.blameWorker(tx, j.Preset)
	}
	blamed[l.Worker] = true
}

// revokeLease sets back every item that a lease holds, and ends it.
func revokeLease(tx *Tx, l LeaseRow, f failure) Job {
	j, _ := jobs.Get(tx, store.Str(l.Job))
	for _, idx := range l.Held {
		it, _ := items.Get(tx, itemKey(l.Job, idx))
		setBack(tx, &j, &it, f)
	}
	endSilent(tx, &j, l.Fence)
	return j
}

// unconfirm takes back a lease whose holder was never heard of, or that its
// restarted worker knows nothing of: no attempt is burned, but the third time in
// a row is a lost lease.
func unconfirm(tx *Tx, l LeaseRow) {
	tx.through = l.Worker
	tx.say(note{Kind: noteLost, Of: l.Job, Who: l.Worker, Num: l.Fence, Count: len(l.Held), Text: tx.text("never heard of")})
	j, _ := jobs.Get(tx, store.Str(l.Job))
	f := failure{cause: Lost, worker: l.Worker, what: tx.text("never heard of, three times in a row")}
	lost := false
	for _, idx := range l.Held {
		it, _ := items.Get(tx, itemKey(l.Job, idx))
		if it.Unconfirmed++; it.Unconfirmed >= unconfirmedInRow {
			setBack(tx, &j, &it, f)
			lost = true
			continue
		}
		takeOff(tx, j, &it)
		enqueue(tx, j, &it)
		items.Put(tx.Tx, itemKey(j.ID, idx), it)
	}
	endSilent(tx, &j, l.Fence)
	if lost {
		missed(tx, l.Worker)
		f.blameWorker(tx, j.Preset)
	}
}

// endSilent marks a lease as lost, so that its holder is refused from now on,
// and ends the job if that was its last item.
func endSilent(tx *Tx, j *Job, fence uint64) {
	if l, ok := leases.Get(tx, store.Uint(fence)); ok {
		l.Ended = endedLost
		tx.changes.Tally.Lost++
		leases.Put(tx.Tx, store.Uint(fence), l)
	}
	settle(tx, j, "")
}

// Cause is why an attempt at an item came to nothing. Causes decide: each has its
// own attempts and back-off.
type Cause string

// The causes a worker may name, and Lost, which only the machine does.
const (
	Lost         Cause = "lost"          // nobody renewed the lease
	Drain        Cause = "drain"         // given back untouched, as by a worker that leaves
	Preempted    Cause = "preempted"     // its machine was taken away
	OutOfMemory  Cause = "oom"           // the GPU's or the machine's
	BadInput     Cause = "bad_input"     // the picture itself
	Transient    Cause = "transient"     // anything that may go better next time
	Timeout      Cause = "timeout"       // it took longer than its budget
	ModelMissing Cause = "model_missing" // the worker has not what the preset needs
)

// policy is what a cause does to an item.
type policy struct {
	waits []int64 // ns before the next attempt; one more and the item is dead
	free  bool    // burns no attempt, however often
	final bool    // no next attempt
	alone bool    // from now on the item shares its lease with no other
	fault bool    // counts against the worker
}

const second = int64(time.Second)

// policies is the whole table. A cause that is not in it is Transient.
var policies = map[Cause]policy{
	Lost:         {waits: []int64{1 * second, 20 * second, 40 * second}, alone: true, fault: true},
	Transient:    {waits: []int64{2 * second, 8 * second, 30 * second}, fault: true},
	OutOfMemory:  {waits: []int64{5 * second, 30 * second}, alone: true, fault: true},
	Timeout:      {waits: []int64{5 * second, 60 * second}, alone: true, fault: true},
	ModelMissing: {waits: []int64{1 * second, 5 * second, 5 * second, 30 * second, 30 * second, 60 * second, 60 * second, 60 * second}},
	Drain:        {free: true},
	Preempted:    {free: true},
	BadInput:     {final: true},
}

// named gives the cause that a worker names: Lost is the machine's own word.
func (c Cause) named() Cause {
	if _, known := policies[c]; !known || c == Lost {
		return Transient
	}
	return c
}

// jitter spreads a wait by up to a tenth either way, so that items that failed
// together do not come back together. Chance comes in with the entry: the same
// on every node, none where the entry brings none.
func (tx *Tx) jitter(wait int64) int64 {
	if tx.seed == 0 || wait <= 0 {
		return wait
	}
	// SplitMix64 (Steele, Lea, Flood 2014).
	tx.seed += 0x9e3779b97f4a7c15
	z := tx.seed
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	z ^= z >> 31
	return wait + wait/1000*(int64(z%201)-100)
}
