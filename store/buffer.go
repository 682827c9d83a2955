package store

import (
	"bytes"
)

// bufferRows is how many rows are buffered before the buffer starts afresh.
const bufferRows = 4096

// buffer holds the rows that transactions have read or written by key. A batch of commands changes some rows many times. Each goes
// into the overlay once, when its table is walked or the transaction ends, and into the digest once, when that is taken. The next
// batch mostly changes the same users, jobs and workers, so rows stay until the base changes or a transaction fails.
//
// A store has one buffer, which Store.write guards.
type buffer struct {
	base     *base                  // that the rows were read over, and may point into; nil while a transaction runs, and after one has failed
	byKey    []map[Key]*bufferedRow // by space.id
	rows     []bufferedRow          // never grows beyond its capacity: byKey points into it
	unstored []*bufferedRow
	unsummed []*bufferedRow
	totals   map[changedGroup]Total // changes to aggregates that are not in the overlay yet
	keys     []Key                  // reused by Index.keysOf
}

// bufferedRow has nil for a row that does not exist.
type bufferedRow struct {
	space              *space
	key                Key
	val                []byte
	summed             []byte  // what the digest has
	indexKeys          [][]Key // of val, by index of the table; nil: not known
	stored             bool    // the layers have a row
	unstored, unsummed bool    // it is in the buffer's list of that name
}

func newBuffer() *buffer {
	return &buffer{rows: make([]bufferedRow, 0, bufferRows), totals: map[changedGroup]Total{}}
}

func (b *buffer) reset() {
	for _, rows := range b.byKey {
		clear(rows)
	}
	clear(b.rows)
	b.rows, b.unstored, b.unsummed = b.rows[:0], b.unstored[:0], b.unsummed[:0]
}

// begin drops the rows unless the last transaction succeeded, over the same base.
func (b *buffer) begin(over *base) {
	if b.base != over {
		b.reset()
	}
	b.base = nil
	clear(b.totals) // of a transaction that failed
}

// keep leaves the rows, which are stored, to the next transaction. What nobody took into a digest is not in that one's.
func (b *buffer) keep(over *base) {
	for _, r := range b.unsummed {
		r.summed, r.unsummed = r.val, false
	}
	b.base, b.unsummed = over, b.unsummed[:0]
}

func (b *buffer) of(t *space) map[Key]*bufferedRow {
	for len(b.byKey) <= t.id {
		b.byKey = append(b.byKey, map[Key]*bufferedRow{})
	}
	return b.byKey[t.id]
}

// row returns the buffered row at k. It is valid until the next call.
func (tx *Tx) row(t *space, k Key) *bufferedRow {
	tx.check()
	if r := tx.buffer.of(t)[k]; r != nil {
		return r
	}
	return tx.hold(t, k, tx.of(t).find(k))
}

// hold buffers a row as the layers have it.
func (tx *Tx) hold(t *space, k Key, val []byte) *bufferedRow {
	b := tx.buffer
	if len(b.rows) == cap(b.rows) {
		tx.store(nil)
		tx.sum()
		b.reset()
	}
	b.rows = append(b.rows, bufferedRow{space: t, key: k, val: val, stored: val != nil, summed: val})
	r := &b.rows[len(b.rows)-1]
	b.of(t)[k] = r
	return r
}

// get buffers only a row that exists: most that do not are asked for once, before they are added.
func (tx *Tx) get(t *space, k Key) []byte {
	tx.check()
	if r := tx.buffer.of(t)[k]; r != nil {
		return r.val
	}
	val := tx.of(t).find(k)
	if val != nil {
		tx.hold(t, k, val)
	}
	return val
}

// write changes a row; nil deletes it.
func (tx *Tx) write(r *bufferedRow, val []byte) {
	b, was := tx.buffer, r.val
	r.val, tx.wrote = val, true
	if !r.unstored {
		r.unstored, b.unstored = true, append(b.unstored, r)
	}
	if !r.unsummed && !r.space.apart {
		r.unsummed, b.unsummed = true, append(b.unsummed, r)
	}
	if tx.watch != nil {
		tx.watch(r.space.name, r.key, was, val)
	}
}

// add writes a row that does not exist. Such a row is seldom changed soon, so it is not buffered for that alone.
func (tx *Tx) add(t *space, k Key, val []byte) {
	tx.check()
	if r := tx.buffer.of(t)[k]; r != nil {
		tx.write(r, val)
		return
	}
	tx.live.add(t, k, val)
	tx.wrote = true
	if !t.apart {
		tx.changed.put(t.prefix, k, nil, val)
	}
	if tx.watch != nil {
		tx.watch(t.name, k, nil, val)
	}
}

// store moves the changed rows of one table's space into the overlay; those of all tables if t is nil.
func (tx *Tx) store(t *space) {
	b := tx.buffer
	left := b.unstored[:0]
	for _, r := range b.unstored {
		if t != nil && r.space != t {
			left = append(left, r)
			continue
		}
		if r.stored || r.val != nil {
			tx.set(r.space, r.key, r.val)
		}
		r.stored, r.unstored = r.val != nil, false
	}
	b.unstored = left
}

// sum brings the digest up to date.
func (tx *Tx) sum() {
	b := tx.buffer
	for _, r := range b.unsummed {
		if !bytes.Equal(r.summed, r.val) { // no encoded value is empty
			tx.changed.put(r.space.prefix, r.key, r.summed, r.val)
		}
		r.summed, r.unsummed = r.val, false
	}
	b.unsummed = b.unsummed[:0]
}
