package store

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	bolt "go.etcd.io/bbolt"
)

// base is one bbolt read transaction, shared by everything that reads one
// generation of the file: the store while that generation is the newest, and
// each View, Tx and Snapshot opened on it. The last one out ends it.
type base struct {
	file *file
	tx   *bolt.Tx
	rows *bolt.Bucket
	refs atomic.Int64

	cursors sync.Pool // of *cursor
}

// newBase pins what the file holds now; the caller has the first reference.
func newBase(f *file) (*base, error) {
	tx, err := f.db.Begin(false)
	if err != nil {
		return nil, fmt.Errorf("store: begin read: %w", err)
	}
	b := &base{file: f, tx: tx, rows: tx.Bucket(rowsBucket)}
	b.cursors.New = func() any { return &cursor{rows: b.rows.Cursor()} }
	b.refs.Store(1)
	f.retain()
	return b, nil
}

// retain adds a reference. Who calls it must know that there still is one: the
// store's own, which it gives up only under Store.mu.
func (b *base) retain() { b.refs.Add(1) }

func (b *base) release() {
	if b.refs.Add(-1) > 0 {
		return
	}
	// Rollback of a read transaction fails only if it was ended before.
	if err := b.tx.Rollback(); err != nil {
		panic(fmt.Errorf("store: end read: %w", err))
	}
	b.file.release()
}

// get returns the row at k, or nil.
func (b *base) get(s *space, k Key) []byte {
	c := b.cursors.Get().(*cursor)
	defer b.cursors.Put(c)
	if c.gap(s).holds(k) {
		return nil
	}
	if at, ok := c.seek(s, k); !ok || at != k {
		return nil
	}
	return unseal(c.key, c.val)
}

// cursor stands on a row of a base. The keys that it returns are the file's own memory, which goes with the base.
type cursor struct {
	rows     *bolt.Cursor
	key, val []byte // in full, and sealed
	sought   []byte

	// gaps has, by space, the last interval that was found empty. Most new keys ascend (sequences, fences, ids of jobs), so one miss
	// answers the next ones without a search. A base never changes.
	gaps []interval
}

func (c *cursor) gap(s *space) *interval {
	c.gaps = append(c.gaps, make([]interval, max(0, s.id+1-len(c.gaps)))...)
	return &c.gaps[s.id]
}

// seek moves to the first row from k on, and reports whether that is in the space.
func (c *cursor) seek(s *space, k Key) (Key, bool) {
	c.sought = append(append(c.sought[:0], s.prefix...), k...)
	c.key, c.val = c.rows.Seek(c.sought)
	at, ok := c.within(s, false)
	if !ok || at != k {
		*c.gap(s) = interval{lo: k, hi: at, open: !ok}
	}
	return at, ok
}

// first moves to where a walk of an interval begins. That may be beyond its other end.
func (c *cursor) first(s *space, in interval, backward bool) (Key, bool) {
	switch gap := c.gap(s); {
	case gap.holds(in.lo) && (gap.open || in.endsBefore(gap.hi)):
		return "", false
	case !backward:
		return c.seek(s, in.lo)
	case in.open:
		c.key, _ = c.rows.Seek([]byte(s.name + "\x01"))
	default:
		c.seek(s, in.hi)
	}
	if c.key != nil {
		return c.step(s, true)
	}
	c.key, c.val = c.rows.Last()
	return c.within(s, true)
}

func (c *cursor) step(s *space, backward bool) (Key, bool) {
	if backward {
		c.key, c.val = c.rows.Prev()
	} else {
		c.key, c.val = c.rows.Next()
	}
	return c.within(s, backward)
}

// within returns the cursor's key if that is in the space. One on the side that the walk came from is damaged.
func (c *cursor) within(s *space, backward bool) (Key, bool) {
	k, ok := strings.CutPrefix(borrowed(c.key), s.prefix)
	if !ok && c.key != nil && before(Key(k), Key(s.prefix), backward) {
		panic(&Corrupt{Table: s.name, Key: string(c.key), Err: errChecksum})
	}
	return Key(k), ok
}

// borrowed is a string of the same bytes, which nobody changes while the base lives: pages of a read transaction stay as they are.
func borrowed(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// bbolt's pages carry no checksum, so each value in the file begins with one
// over its key and itself. Rows of the overlay have none: memory is trusted.
const sealBytes = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func sum(key, val []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, val)
}

func seal(key, val []byte) []byte { return appendSealed(make([]byte, 0, sealBytes+len(val)), key, val) }

func appendSealed(b, key, val []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(b, sum(key, val)), val...)
}

// all walks the file's rows in their order. What it gives is the file's own memory and must not be kept: a copy of
// the state, of millions of rows, leaves no garbage then, whose collection would meet those who write.
func (b *base) all(yield func(key, val []byte) bool) {
	c := b.rows.Cursor()
	for k, v := c.First(); k != nil; k, v = c.Next() {
		if !yield(k, unseal(k, v)) {
			return
		}
	}
}

// sealed says whether v is what seal made for key.
func sealed(key, v []byte) bool {
	return len(v) >= sealBytes && binary.LittleEndian.Uint32(v) == sum(key, v[sealBytes:])
}

func unseal(key, v []byte) []byte {
	if !sealed(key, v) {
		panic(&Corrupt{Table: spaceOf(string(key)), Key: string(key), Err: errChecksum})
	}
	return v[sealBytes:]
}
