package fsm

import (
	"cmp"
	"slices"

	"github.com/akfldk1028/stoker/store"
)

// While an entry is applied nothing else is: no other command, and on a follower
// no read that waits for it. So what one entry may write is bounded, in rows.
//
// A command whose rows grow with what it names or finds says how many they are
// (sized); whoever makes entries puts no more of them together than EntryRows. What
// would be more than MostRows goes on in later entries: by a timer (relabel, recap,
// forgetKind), or because whoever asked asks again (PurgeQueue, Expire).
const (
	// MostRows is the most that one command writes: those of a job of as many
	// pictures as any plan allows, tried again.
	MostRows = 1 << 16
	// EntryRows is how many rows the commands of one entry write together, if there
	// are several: some tens of milliseconds.
	EntryRows = 20_000
	// fewRows is what all other commands write at most.
	fewRows = 32

	// stepRows is what a command writes in one entry that goes on in another one. It
	// is replicated: where it stops is part of the answer.
	stepRows = 30_000
)

// Rows of one item, at most.
const (
	rowsOpened = 1  // by its job's creation
	rowsQueued = 2  // when it comes to the queue
	rowsClosed = 3  // when its job ends before it is final
	rowsWorked = 10 // when it leaves a worker's hands, however
	rowsAgain  = 6  // when it is tried again in another job
)

// sized is a command that may write more than fewRows. The rows are an estimate
// from above, made where the entry is made and by nobody else: it is in no answer.
type sized interface{ rows(v outlook) int }

// outlook is the state that an entry will come to, as far as a node can tell.
type outlook struct {
	*View
	now int64 // the machine's clock then
}

// Rows says for each proposal how many rows it writes at most, if it is applied now
// by the machine's clock, and as far as this node's state can tell. Of a state that is
// closed or damaged it can tell nothing; whoever applies the proposals will say so.
func (m *Machine) Rows(ps []Proposal, now int64) (out []int) {
	out = slices.Repeat([]int{fewRows}, len(ps))
	defer func() { recover() }()
	var v *View
	for i := range ps {
		r := byKind[ps[i].Kind]
		if r.rows == nil {
			continue
		}
		if v == nil {
			v = m.View()
			defer v.Close()
		}
		out[i] += r.rows(outlook{v, now}, ps[i].Body)
	}
	return out
}

// itemsOf is how many pictures a job has, 0 if there is no such job.
func itemsOf(r store.Reader, job string) int {
	j, _ := jobs.Get(r, store.Str(job))
	return j.Total
}

// closedBy is how many rows a job's end writes if nothing of it is final.
func closedBy(r store.Reader, job string) int {
	j, _ := jobs.Get(r, store.Str(job))
	s, _ := shares.Get(r, store.Str(j.User))
	open := j.Total - j.Final
	return rowsClosed*open + rowsWorked*min(open, s.Leased)
}

// heldBy is how many items a lease has in hand.
func heldBy(r store.Reader, fence uint64) int {
	l, _ := leases.Get(r, store.Uint(fence))
	return len(l.Held)
}

func heldByWorker(r store.Reader, worker string) (n int) {
	for _, l := range leasesByWorker.Scan(r, store.Str(worker)) {
		n += len(l.Held)
	}
	return n
}

func (c CreateJob) rows(v outlook) int {
	perItem := rowsOpened
	if v.Epoch() > 0 && c.LacksInputs(v.current().Presets[c.Preset]) {
		perItem += rowsQueued
	}
	return perItem * int(min(max(c.Items, 0), mostItems))
}

func (c ExecuteJob) rows(v outlook) int { return rowsQueued * itemsOf(v, c.Job) }
func (c CancelJob) rows(v outlook) int  { return closedBy(v, c.Job) }
func (c KickDead) rows(v outlook) int   { return rowsAgain*itemsOf(v, c.Job) + extraInputsOf(v, c.Job) }
func (c RetryJob) rows(v outlook) int   { return rowsAgain*itemsOf(v, c.Job) + extraInputsOf(v, c.Job) }

// It writes next to nothing, and looks at every picture.
func (c ConfirmUpload) rows(v outlook) int { return itemsOf(v, c.Job) + extraInputsOf(v, c.Job) }

// The last picture of a job that was to execute itself queues all of it.
func (c PutObject) rows(v outlook) int      { return queuedBy(v, c.Object.Key) }
func (c CopyObject) rows(v outlook) int     { return queuedBy(v, c.To) }
func (c CompleteUpload) rows(v outlook) int { return queuedBy(v, c.Key) + partsOf(v, c.ID) }
func (c AbortUpload) rows(v outlook) int    { return partsOf(v, c.ID) }

func partsOf(r store.Reader, upload string) int { return uploadParts.Len(r, store.Str(upload)) }

func queuedBy(v store.Reader, key string) int {
	kind, id, idx, ok := parseKey(key)
	if !ok || kind != "inputs" {
		return 0
	}
	j, _ := jobs.Get(v, store.Str(id))
	if j.Auto == nil || j.Status != Created || j.Total < fewRows {
		return 0
	}
	if s, _ := settings.Get(v, store.Uint(j.Settings)); !wholeBut(v, &s, j, j.inputPosition(key, idx)) {
		return 0
	}
	return rowsQueued * j.Total
}

func (c DeleteObjects) rows(outlook) int  { return len(c.Keys) }
func (c DeleteMatching) rows(outlook) int { return len(c.Objects) }
func (c SetHolder) rows(outlook) int      { return 2 * (len(c.Held) + len(c.Lost)) }

func (c Lease) rows(v outlook) (n int) {
	for _, w := range c.Wants {
		n += fewRows + 3*max(w.Max, 1)
	}
	return n
}

func (c Report) rows(v outlook) int {
	return (rowsWorked + 2*extraOutputsOf(v, c.Fence)) * len(c.Results)
}

func (c Release) rows(v outlook) int     { return rowsWorked * heldBy(v, c.Fence) }
func (c OpenSession) rows(v outlook) int { return rowsWorked * heldByWorker(v, c.Worker.ID) }
func (c SetWorker) rows(v outlook) int   { return rowsWorked * heldByWorker(v, c.Worker) }

func (c ExpireLeases) rows(v outlook) (n int) {
	for _, s := range c.Leases {
		n += fewRows + rowsWorked*heldBy(v, s.Fence)
	}
	return n
}

// A plan's change writes the class on what its user has waiting.
func (c SetPlan) rows(v outlook) int {
	u, _ := accountOf(v, c.User)
	s, _ := shares.Get(v, store.Str(u.ID))
	n := sumOf(s.Waiting)
	if v.Level() >= 4 {
		return min(n, relabelBatch)
	}
	return n
}

// A payment and its refund change the plan of their user.
func (c BookPayment) rows(v outlook) int {
	if v.Level() >= levelSubscriptions {
		return settlementRows
	}
	return SetPlan{User: cmp.Or(paymentOf(v, c.Provider, c.ID).User, c.User)}.rows(v)
}

func (c MendPayment) rows(v outlook) int {
	if v.Level() >= levelSubscriptions {
		return settlementRows
	}
	return SetPlan{User: cmp.Or(c.User, paymentOf(v, c.Provider, c.ID).User)}.rows(v)
}

func (c PurgeQueue) rows(v outlook) (n int) {
	for _, id := range c.jobs(v, v.meta, c.Limit) {
		if n += fewRows + closedBy(v, id); v.Level() >= 4 && n >= stepRows {
			return n
		}
	}
	return n
}

func (c Expire) rows(v outlook) (n int) {
	fired := 0
	for k, t := range timers.Scan(v, "") {
		due, _ := k.PopUint()
		if fired == c.Limit || int64(due) > v.now || v.Level() >= 4 && n >= stepRows {
			break
		}
		fired++
		n += fewRows + t.rows(v)
	}
	return n
}

// rows is how many a timer writes when it fires. [Expire] stops by it, so that it is
// replicated: another weight needs another feature level.
func (t timer) rows(r store.Reader) int {
	ref := store.Key(t.Ref)
	switch t.Kind {
	case jobDeadline:
		id, _ := ref.PopStr()
		return 16 + 3*itemsOf(r, id)
	case deletedJobDue:
		id, _ := ref.PopStr()
		return 16 + itemsOf(r, id) + history.Len(r, ref) + leasesByJob.Len(r, ref)
	case deletionDue:
		id, _ := ref.PopStr()
		return 16 + accountRows(r, id)
	case uploadOld:
		_, ref = ref.PopStr()
		_, ref = ref.PopStr()
		id, _ := ref.PopStr()
		return 16 + partsOf(r, id)
	case inputsOld, outputsOld, previewsOld:
		return 16 + 2*forgetStep + rowsExpiredExternal(r, ref)
	case pictureOld:
		return 16 + rowsExpiredExternal(r, ref)
	case externalFilesDue:
		return 16 + rowsExternalDrop*externalDropStep
	case usageBackfillDue:
		return 16 + rowsPerRecount*usageBackfillBatch
	case capsMoved, classMoved, periodOver:
		return 1000
	}
	return 16
}

func (c Deploy) rows(outlook) int   { return recapBatch }
func (c Rollback) rows(outlook) int { return recapBatch }

func (c ArchiveJobs) rows(v outlook) (n int) {
	for _, one := range c.Jobs {
		n += fewRows + rowsAgain*itemsOf(v, one.Job)
	}
	return n
}

func (c FoldLedger) rows(outlook) (n int) {
	for _, s := range c.Stretches {
		n += 1 + s.Rows
	}
	return n
}

func (c Import) rows(outlook) (n int) {
	for _, u := range c.Users {
		n += fewRows + len(u.Rules) + 2*len(u.Events)
	}
	return n + importedBy(c.Jobs)
}

func (c ArriveUser) rows(outlook) int {
	if c.Billing != nil {
		return settlementRows
	}
	return 2*len(c.Entries) + len(c.Items) + importedBy(c.Jobs)
}

func importedBy(jobs []OldJob) (n int) {
	for _, j := range jobs {
		n += fewRows + 2*len(j.Items)
	}
	return n
}

func (c AdvanceHook) rows(v outlook) int { return 4*len(c.Failed) + awoken(v, c.Hook) }
func (c ReportHook) rows(v outlook) int  { return 4*len(c.Attempts) + awoken(v, c.Hook) }

// awoken is what a webhook's backlog writes if its receiver has come back.
func awoken(r store.Reader, hook string) int {
	if h, _ := hooks.Get(r, store.Str(hook)); h.Streak < DownAfter {
		return 0
	}
	return 2 * MaxBacklog
}
