package store

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"iter"
	"strings"
	"sync/atomic"
	"unsafe"

	"github.com/tidwall/btree"
	bolt "go.etcd.io/bbolt"
)

// overlayDegree makes nodes of up to 31 rows. A batch copies each node that it is
// the first to touch: for ten scattered puts 35 KB, against 58 KB with the
// library's default of 63 rows.
const overlayDegree = 16

// overlay is an ordered map of the rows that bbolt does not have yet. A nil
// value is a tombstone: the row is deleted here, whatever lies beneath. A row that
// came and went between two flushes leaves none (Tx.set): an index whose first
// position moves with each update would have a walk pass by all its former ones.
//
// An overlay is changed only by the Tx that made it, before it is published;
// a published overlay is never changed again, so any number may read it
// without a lock. Copy is O(1), both sides then share nodes until one of them
// writes.
type overlay struct {
	rows  *btree.Map[string, []byte]
	bytes int // keys, values and a guess of what a row costs beside them

	// id is unique in the process. Views whose live overlays have the same one see the same rows.
	id uint64
}

var overlayIDs atomic.Uint64

// rowCost is what a row occupies in memory and in a bbolt page beside its own bytes.
const rowCost = 48

func newOverlay() *overlay {
	return &overlay{rows: btree.NewMap[string, []byte](overlayDegree), id: overlayIDs.Add(1)}
}

func (o *overlay) copy() *overlay {
	return &overlay{rows: o.rows.Copy(), bytes: o.bytes, id: overlayIDs.Add(1)}
}

func (o *overlay) set(key string, val []byte) {
	if old, replaced := o.rows.Set(key, val); replaced {
		o.bytes += len(val) - len(old)
		return
	}
	o.bytes += len(key) + len(val) + rowCost
}

// has says whether there is anything at key, a tombstone included.
func (o *overlay) has(key string) bool {
	_, ok := o.rows.Get(key)
	return ok
}

// remove leaves nothing at key, where there is something, so that what lies
// beneath is seen again.
func (o *overlay) remove(key string) {
	old, _ := o.rows.Delete(key)
	o.bytes -= len(key) + len(old) + rowCost
}

// forward walks the rows of [lo, hi) in ascending order.
func (o *overlay) forward(lo, hi string) func() (string, []byte, bool) {
	it := o.rows.Iter()
	started := false
	return func() (string, []byte, bool) {
		var ok bool
		if started {
			ok = it.Next()
		} else {
			started, ok = true, it.Seek(lo)
		}
		if !ok || it.Key() >= hi {
			return "", nil, false
		}
		return it.Key(), it.Value(), true
	}
}

// backward walks the rows of [lo, hi) in descending order.
func (o *overlay) backward(lo, hi string) func() (string, []byte, bool) {
	it := o.rows.Iter()
	started := false
	return func() (string, []byte, bool) {
		// A Seek that finds nothing leaves the iterator nowhere: all is below hi.
		ok := false
		if started || it.Seek(hi) {
			ok = it.Prev()
		} else {
			ok = it.Last()
		}
		started = true
		if !ok || it.Key() < lo {
			return "", nil, false
		}
		return it.Key(), it.Value(), true
	}
}

// layers is what a reader reads: the newest rows over those being flushed over
// those in bbolt. A row in a higher layer hides the same key in all below.
type layers struct {
	live   *overlay // applied since the last freeze
	frozen *overlay // on its way into bbolt; nil if there is none
	base   *base

	// Only a transaction has these.
	seeker *seeker
	skips  *skips
}

// Reader is a *Tx, a *View or a *Snapshot.
type Reader interface {
	// get returns the stored bytes, which must not be changed or kept beyond the
	// life of the reader. It panics if the reader is closed, as does hold.
	get(t *records, k Key) ([]byte, bool)
	// hold returns the layers for a walk over the indexes and one table's space (empty: all tables). They stay as they are,
	// whatever is written meanwhile, until the function is called.
	hold(space string) (layers, func())
	// version is equal only for readers that see the same rows; 0 if what the reader sees may change.
	version() uint64
}

func (l *layers) find(key string) ([]byte, bool) {
	if v, ok := l.live.rows.Get(key); ok {
		return v, v != nil
	}
	if l.frozen != nil {
		if v, ok := l.frozen.rows.Get(key); ok {
			return v, v != nil
		}
	}
	v := l.inFile(key)
	if v == nil {
		return nil, false
	}
	return unseal(lent(key), v), true
}

// inFile returns the sealed value that the base has at key, or nil.
func (l *layers) inFile(key string) []byte {
	if l.seeker != nil {
		return l.seeker.seek(key)
	}
	return l.base.rows.Get(lent(key))
}

// beneath says whether a row would be seen at key if the live overlay had nothing
// there, now or once the frozen one is in the file.
func (l *layers) beneath(key string) bool {
	if l.frozen != nil {
		if val, ok := l.frozen.rows.Get(key); ok {
			return val != nil
		}
	}
	return l.inFile(key) != nil
}

// run is one layer's walk and the row it stands on.
type run struct {
	next func() (string, []byte, bool)
	file bool // its values are sealed, and its keys borrowed
	key  string
	val  []byte
	ok   bool
}

func (r *run) advance() { r.key, r.val, r.ok = r.next() }

// scan walks the rows of [lo, hi), descending if backward is set.
func (l *layers) scan(lo, hi string, backward bool) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		from, tombstones := lo, 0
		skipping := l.skips != nil && !backward
		if skipping {
			from = l.skips.start(lo)
		}
		runs := l.runs(from, hi, backward)
		for {
			first := -1
			for i := range runs {
				if runs[i].ok && (first < 0 || before(runs[i].key, runs[first].key, backward)) {
					first = i
				}
			}
			if first < 0 {
				return
			}
			// runs[first] is the highest layer that has this key: runs are in
			// the order of the layers and only a strictly smaller key wins.
			key, val, file := runs[first].key, runs[first].val, runs[first].file
			for i := range runs {
				if runs[i].ok && runs[i].key == key {
					runs[i].advance()
				}
			}
			if val == nil {
				tombstones++
				continue
			}
			if file {
				key = strings.Clone(key)
				val = unseal(lent(key), val)
			}
			if skipping { // before the loop's body can write
				l.skips.found(lo, key, tombstones)
				skipping = false
			}
			if !yield(key, val) {
				return
			}
		}
	}
}

func (l *layers) runs(lo, hi string, backward bool) []run {
	runs := make([]run, 0, 3)
	for _, o := range [...]*overlay{l.live, l.frozen} {
		switch {
		case o == nil || o.rows.Len() == 0:
		case backward:
			runs = append(runs, run{next: o.backward(lo, hi)})
		default:
			runs = append(runs, run{next: o.forward(lo, hi)})
		}
	}
	if backward {
		runs = append(runs, run{next: l.base.backward(lo, hi), file: true})
	} else {
		runs = append(runs, run{next: l.base.forward(lo, hi), file: true})
	}
	for i := range runs {
		runs[i].advance()
	}
	return runs
}

func before(a, b string, backward bool) bool {
	if backward {
		return a > b
	}
	return a < b
}

// base is one bbolt read transaction, shared by everything that reads one
// generation of the file: the store while that generation is the newest, and
// each View, Tx and Snapshot opened on it. The last one out ends it.
type base struct {
	file *file
	tx   *bolt.Tx
	rows *bolt.Bucket
	refs atomic.Int64

	seeker seeker // guarded by Store.write
}

// newBase pins what the file holds now; the caller has the first reference.
func newBase(f *file) (*base, error) {
	tx, err := f.db.Begin(false)
	if err != nil {
		return nil, fmt.Errorf("store: begin read: %w", err)
	}
	b := &base{file: f, tx: tx, rows: tx.Bucket(rowsBucket)}
	b.seeker = seeker{cursor: b.rows.Cursor(), gaps: map[string]gap{}}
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

// forward and backward give keys and values as they are in the file, in its own memory: of a row that an overlay hides no copy is made, and
// nothing is looked into. Who gives such a key away clones it: the memory goes with the base.
func (b *base) forward(lo, hi string) func() (string, []byte, bool) {
	c := b.rows.Cursor()
	started := false
	return func() (string, []byte, bool) {
		var k, v []byte
		if started {
			k, v = c.Next()
		} else {
			started = true
			k, v = c.Seek(lent(lo))
		}
		if k == nil || string(k) >= hi {
			return "", nil, false
		}
		return borrowed(k), v, true
	}
}

func (b *base) backward(lo, hi string) func() (string, []byte, bool) {
	c := b.rows.Cursor()
	started := false
	return func() (string, []byte, bool) {
		var k, v []byte
		if started {
			k, v = c.Prev()
		} else {
			started = true
			if k, _ = c.Seek([]byte(hi)); k == nil {
				k, v = c.Last()
			} else {
				k, v = c.Prev()
			}
		}
		if k == nil || string(k) < lo {
			return "", nil, false
		}
		return borrowed(k), v, true
	}
}

// borrowed is a string of the same bytes, which nobody changes while the base lives: pages of a read transaction stay as they are.
func borrowed(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// lent is the bytes of a string, for a callee that only reads them.
func lent(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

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
