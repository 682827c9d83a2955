package fsm

import (
	"iter"

	"github.com/akfldk1028/stoker/store"
)

// Event is one transition of a job or of one of its items.
type Event struct {
	Job     string `cbor:"1,keyasint"`
	Index   uint64 `cbor:"2,keyasint"`
	Ordinal uint32 `cbor:"3,keyasint"`
	At      int64  `cbor:"4,keyasint"` // wall clock, ns
	Item    *int   `cbor:"5,keyasint,omitempty"`
	From    Status `cbor:"6,keyasint,omitempty"`
	To      Status `cbor:"7,keyasint"`
	By      string `cbor:"8,keyasint,omitempty"`
	Detail  Text   `cbor:"9,keyasint,omitempty"`

	Imported bool `cbor:"150,keyasint,omitempty"` // it happened in another stack, at At
}

var history = store.NewTable[Event]("history") // (job, index, ordinal); a job's first step may have no row, see [recordCreation]

// record appends a transition to the job's history; item is nil for the job itself.
func record(tx *Tx, job string, item *int, from, to Status, detail Text) {
	index, ordinal := tx.position()
	history.Add(tx.Tx, store.Str(job).Uint(index).Uint(uint64(ordinal)), Event{
		Job: job, Index: index, Ordinal: ordinal, At: tx.wall(),
		Item: item, From: from, To: to, By: tx.by, Detail: detail,
	})
	announce(tx, ordinal, job, item, from, to)
}

// announce tells the feed and the subscribers of a transition.
func announce(tx *Tx, ordinal uint32, job string, item *int, from, to Status) {
	tx.tell(ordinal, note{Kind: noteStep, Of: job, Who: tx.through})
	tx.changes.job(job)
	if item != nil {
		tally(&tx.changes.Tally.Items, to, 1)
		return
	}
	tally(&tx.changes.Tally.Jobs, to, 1)
	tx.changes.Moves = append(tx.changes.Moves, Move{Job: job, Index: tx.m.Index, From: from, To: to, By: tx.by, RequestID: tx.request})
}

// byOwner is Job.CreatedBy of a job that its own user has created, as nearly all are.
const byOwner = "."

// recordCreation records a new job's first step, at the position behind the job's. From level 9 on the job's row stands for it, since
// it has all that the step says.
func recordCreation(tx *Tx, j *Job) {
	if tx.level() < 9 || tx.by == "" || tx.by == byOwner {
		record(tx, j.ID, nil, "", Created, tx.said(j.order()))
		return
	}
	if j.CreatedBy = tx.by; tx.by == "user "+j.User {
		j.CreatedBy = byOwner
	}
	_, ordinal := tx.position()
	announce(tx, ordinal, j.ID, nil, "", Created)
}

func (j Job) order() Text {
	return say("%d items of %s, %d credits", j.Total, j.Preset, int64(j.Total)*j.Price)
}

// creation returns the job's first step, if that has no row and comes after a mark.
func (j Job) creation(after Mark) (Event, bool) {
	if j.CreatedBy == "" || !(Mark{Index: j.Index, Ordinal: j.Ordinal + 1}).Follows(after) {
		return Event{}, false
	}
	e := Event{Job: j.ID, Index: j.Index, Ordinal: j.Ordinal + 1, At: j.CreatedAt, To: Created, By: j.CreatedBy, Detail: j.order()}
	if e.By == byOwner {
		e.By = "user " + j.User
	}
	return e, true
}

// stepAt returns the job's transition at a position.
func (j Job) stepAt(r store.Reader, at Mark) (Event, bool) {
	if j.CreatedBy != "" && at == (Mark{Index: j.Index, Ordinal: j.Ordinal + 1}) {
		return j.creation(Mark{})
	}
	return history.Get(r, at.key(store.Str(j.ID)))
}

// steps yields the job's transitions after a mark, and reports whether yield wants more.
func (j Job) steps(r store.Reader, after Mark, yield func(Event) bool) bool {
	if e, ok := j.creation(after); ok && !yield(e) {
		return false
	}
	p := store.Str(j.ID)
	for _, e := range history.ScanAfter(r, p, after.key(p)) {
		if !yield(e) {
			return false
		}
	}
	return true
}

// History gives a job's transitions in order, from after a mark (zero: from the first).
func (v *View) History(job string, after Mark) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		j, _ := v.Job(job)
		j.steps(v, after, yield)
	}
}

// AllHistory gives every transition, by job and in order.
func (v *View) AllHistory() iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for _, j := range jobs.Scan(v, "") {
			if !j.steps(v, Mark{}, yield) {
				return
			}
		}
	}
}

// LastStep is the newest transition of the job itself; false if it has none.
func (v *View) LastStep(job string) (Event, bool) {
	for _, e := range history.Backward(v, store.Str(job), "") {
		if e.Item == nil {
			return e, true
		}
	}
	j, _ := v.Job(job)
	return j.creation(Mark{})
}
