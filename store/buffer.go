package store

import (
	"bytes"

	bolt "go.etcd.io/bbolt"
)

// bufferRows is how many rows a transaction buffers before it starts afresh.
const bufferRows = 512

// buffer holds the rows that a transaction has read or written by key. A batch of commands changes some rows many times. Each goes
// into the overlay once, when its table is walked or the transaction ends, and into the digest once, when that is taken.
//
// A store has one buffer, which Store.write guards.
type buffer struct {
	byKey    map[rowKey]*bufferedRow
	rows     []bufferedRow // never grows beyond its capacity: byKey points into it
	unstored []*bufferedRow
	unsummed []*bufferedRow
}

type rowKey struct {
	space string
	key   Key
}

// bufferedRow has nil for a row that does not exist.
type bufferedRow struct {
	space, full        string
	val                []byte
	stored             bool   // the layers have a row
	summed             []byte // what the digest has
	unstored, unsummed bool   // it is in the buffer's list of that name
}

func newBuffer() *buffer {
	return &buffer{byKey: map[rowKey]*bufferedRow{}, rows: make([]bufferedRow, 0, bufferRows)}
}

func (b *buffer) reset() {
	clear(b.byKey)
	clear(b.rows)
	b.rows, b.unstored, b.unsummed = b.rows[:0], b.unstored[:0], b.unsummed[:0]
}

// row returns the buffered row at k. It is valid until the next call.
func (tx *Tx) row(t *records, k Key) *bufferedRow {
	tx.check()
	b := tx.buffer
	if r := b.byKey[rowKey{t.space, k}]; r != nil {
		return r
	}
	if len(b.rows) == cap(b.rows) {
		tx.store("")
		tx.sum()
		b.reset()
	}
	full := t.space + string(k)
	val, _ := tx.find(full)
	b.rows = append(b.rows, bufferedRow{space: t.space, full: full, val: val, stored: val != nil, summed: val})
	r := &b.rows[len(b.rows)-1]
	b.byKey[rowKey{t.space, Key(full[len(t.space):])}] = r
	return r
}

func (tx *Tx) get(t *records, k Key) ([]byte, bool) {
	val := tx.row(t, k).val
	return val, val != nil
}

// write changes a row; nil deletes it.
func (tx *Tx) write(t *records, r *bufferedRow, val []byte) {
	b, was := tx.buffer, r.val
	r.val, tx.wrote = val, true
	if !r.unstored {
		r.unstored, b.unstored = true, append(b.unstored, r)
	}
	if !r.unsummed && !t.apart {
		r.unsummed, b.unsummed = true, append(b.unsummed, r)
	}
	if tx.watch != nil {
		tx.watch(t.name, Key(r.full[len(t.space):]), was, val)
	}
}

// add writes a row that does not exist. Such a row is seldom changed soon, so it is not buffered for that alone.
func (tx *Tx) add(t *records, k Key, val []byte) {
	tx.check()
	if r := tx.buffer.byKey[rowKey{t.space, k}]; r != nil {
		tx.write(t, r, val)
		return
	}
	full := t.space + string(k)
	tx.set(full, val)
	if !t.apart {
		tx.changed.put(full, nil, val)
	}
	if tx.watch != nil {
		tx.watch(t.name, k, nil, val)
	}
}

// store moves the changed rows of one table's space into the overlay; those of all tables if space is empty.
func (tx *Tx) store(space string) {
	b := tx.buffer
	left := b.unstored[:0]
	for _, r := range b.unstored {
		if space != "" && r.space != space {
			left = append(left, r)
			continue
		}
		if r.stored || r.val != nil {
			tx.set(r.full, r.val)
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
			tx.changed.put(r.full, r.summed, r.val)
		}
		r.summed, r.unsummed = r.val, false
	}
	b.unsummed = b.unsummed[:0]
}

// gap is a range of keys, [from, to), that has no row.
type gap struct{ from, to string }

func (g gap) holds(key string) bool { return g.from <= key && key < g.to }

// afterAll is greater than every full key.
const afterAll = "\xff"

// seeker looks rows up in one base for the writer. Most new keys ascend within their space (sequences, fences, ids of jobs), so the
// gap that one miss has found answers the next ones without a search. A base never changes.
type seeker struct {
	cursor *bolt.Cursor
	gaps   map[string]gap // the last one of each space
}

// seek returns the sealed value at key, or nil.
func (s *seeker) seek(key string) []byte {
	space := spaceOf(key)
	if s.gaps[space].holds(key) {
		return nil
	}
	switch k, v := s.cursor.Seek(lent(key)); {
	case k == nil:
		s.gaps[space] = gap{key, afterAll}
	case string(k) == key:
		return v
	default:
		s.gaps[space] = gap{key, borrowed(k)}
	}
	return nil
}

// skips are gaps in what a transaction sees, each at the start of a walk. A queue loses rows at its head, and until the next flush
// every walk would step over all their tombstones again.
type skips struct{ gaps []gap }

const (
	maxSkips  = 8 // every write looks at all of them
	skipWorth = 8 // tombstones
)

// start returns where a walk from lo may begin.
func (s *skips) start(lo string) string {
	for _, g := range s.gaps {
		if g.from == lo {
			return g.to
		}
	}
	return lo
}

// found notes that a walk from lo came to its first row after so many tombstones.
func (s *skips) found(lo, first string, tombstones int) {
	for i, g := range s.gaps {
		if g.from == lo {
			s.gaps[i].to = first
			return
		}
	}
	if tombstones >= skipWorth && len(s.gaps) < maxSkips {
		s.gaps = append(s.gaps, gap{lo, first})
	}
}

// put ends the gaps that a new row falls into.
func (s *skips) put(key string) {
	for i, g := range s.gaps {
		if g.holds(key) {
			s.gaps[i].to = key
		}
	}
}
