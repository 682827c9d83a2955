package store

import (
	"slices"
	"sync/atomic"

	"github.com/tidwall/btree"
)

// overlayDegree makes nodes of up to 15 rows: a batch copies each node that it is the first to touch.
const overlayDegree = 8

// overlay holds the rows that bbolt does not have yet, in an ordered map for each space. A nil
// value is a tombstone: the row is deleted here, whatever lies beneath. A row that
// came and went between two flushes leaves none (Tx.set): an index whose first
// position moves with each update would have a walk pass by all its former ones.
//
// An overlay is changed only by the Tx that made it, before it is published;
// a published overlay is never changed again, so any number may read it
// without a lock. A copy shares trees and their nodes until it writes.
type overlay struct {
	trees []*tree // by space.id; nil: no rows
	rows  int
	bytes int // keys, values and a guess of what a row costs beside them

	// id is unique in the process. Views whose live overlays have the same one see the same rows.
	id uint64
}

// tree is an overlay's rows of one space.
type tree struct {
	rows  *btree.Map[Key, []byte]
	owner uint64 // the overlay that may change it
	walks int    // of the owner's transaction: while one is open, a write goes to a copy

	// skips have no row in any layer, and each begins where a walk did. A queue loses rows at its head, and until the next flush
	// every walk would step over all their tombstones again.
	skips []interval
}

const (
	rowCost   = 48 // what a row occupies in memory and in a bbolt page beside its own bytes
	maxSkips  = 8  // every write looks at all of them
	skipWorth = 8  // tombstones
)

var overlayIDs atomic.Uint64

func newOverlay() *overlay { return &overlay{id: overlayIDs.Add(1)} }

func (o *overlay) copy() *overlay {
	return &overlay{trees: slices.Clone(o.trees), rows: o.rows, bytes: o.bytes, id: overlayIDs.Add(1)}
}

// tree returns nil if the space has no rows here, or o is nil.
func (o *overlay) tree(s *space) *tree {
	if o == nil || s.id >= len(o.trees) {
		return nil
	}
	return o.trees[s.id]
}

// writable returns a tree that no other overlay and no walk sees.
func (o *overlay) writable(s *space) *tree {
	t := o.tree(s)
	switch {
	case t == nil:
		o.trees = append(o.trees, make([]*tree, max(0, s.id+1-len(o.trees)))...)
		o.trees[s.id] = &tree{rows: btree.NewMap[Key, []byte](overlayDegree), owner: o.id}
	case t.owner != o.id || t.walks > 0:
		o.trees[s.id] = &tree{rows: t.rows.Copy(), owner: o.id, skips: slices.Clone(t.skips)}
	}
	return o.trees[s.id]
}

func (o *overlay) set(s *space, k Key, val []byte) {
	t := o.writable(s)
	for i, skip := range t.skips {
		if val != nil && skip.holds(k) {
			t.skips[i] = interval{lo: skip.lo, hi: k}
		}
	}
	old, replaced := t.rows.Set(k, val)
	o.bytes += len(val) - len(old)
	if !replaced {
		o.rows++
		o.bytes += len(s.prefix) + len(k) + rowCost
	}
}

// remove leaves nothing at k, where there is something.
func (o *overlay) remove(s *space, k Key) {
	old, _ := o.writable(s).rows.Delete(k)
	o.rows--
	o.bytes -= len(s.prefix) + len(k) + len(old) + rowCost
}

// each walks rows and tombstones in the file's order, until fn fails.
func (o *overlay) each(fn func(s *space, k Key, val []byte) error) (err error) {
	for _, s := range declaredSpaces() {
		if t := o.tree(s); t != nil && err == nil {
			t.rows.Scan(func(k Key, val []byte) bool {
				err = fn(s, k, val)
				return err == nil
			})
		}
	}
	return err
}

// get finds a row or a tombstone. t may be nil.
func (t *tree) get(k Key) ([]byte, bool) {
	if t == nil {
		return nil, false
	}
	return t.rows.Get(k)
}

func (t *tree) has(k Key) bool {
	_, ok := t.get(k)
	return ok
}

// skipFrom returns the index of the skip that begins at lo, or -1. t may be nil.
func (t *tree) skipFrom(lo Key) int {
	if t == nil {
		return -1
	}
	return slices.IndexFunc(t.skips, func(s interval) bool { return s.lo == lo })
}

// found notes that a walk from lo came to its first row after so many tombstones.
func (t *tree) found(lo, first Key, tombstones int) {
	if i := t.skipFrom(lo); i >= 0 {
		t.skips[i].hi = first
	} else if tombstones >= skipWorth {
		t.skips = append(t.skips[len(t.skips)/maxSkips:], interval{lo: lo, hi: first})
	}
}
