package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/akfldk1028/stoker/store"
)

// This file has what the operator's sorted lists share. They only read, and their indexes are
// derived on each node, so nothing here depends on the feature level.

const (
	// maxListScan is the number of rows that one page examines. If a filter rejects most of them,
	// the page is short and the client continues from its end.
	maxListScan = 5000

	// maxListCandidates is the number of search results that are sorted in memory. A search that
	// finds more is applied as a filter to the sorted index, where its matches are frequent.
	maxListCandidates = 500
)

// ListPage is one page of a sorted list.
type ListPage[V any] struct {
	Rows []V
	Last *V // the last row examined, after which the next page starts; nil on the last page
}

// listOrder is a direction and a range in a sort order. A position is the sort value followed by
// the primary key, so it is unique and stays valid when its row changes or is deleted.
type listOrder[V any] struct {
	position   func(V) store.Key
	descending bool
	low, high  store.Key // exclusive; empty if there is no bound
}

// continueAfter narrows the range to the rows that follow a position.
func (o *listOrder[V]) continueAfter(position store.Key) {
	switch {
	case !o.descending:
		o.low = max(o.low, position)
	case o.high == "" || position < o.high:
		o.high = position
	}
}

func (o *listOrder[V]) compare(a, b store.Key) int {
	if o.descending {
		a, b = b, a
	}
	return strings.Compare(string(a), string(b))
}

// orderedRows is a table or an index.
type orderedRows[V any] interface {
	ScanAfter(r store.Reader, prefix, after store.Key) iter.Seq2[store.Key, V]
	Backward(r store.Reader, prefix, before store.Key) iter.Seq2[store.Key, V]
}

// scan yields the rows in the range from keys that consist of a group and a position.
func (o *listOrder[V]) scan(r store.Reader, source orderedRows[V], group store.Key) iter.Seq[V] {
	walk, start, end := source.ScanAfter, o.low, o.high
	if o.descending {
		walk, start, end = source.Backward, o.high, o.low
	}
	if start != "" {
		start = group + start
	}
	return func(yield func(V) bool) {
		for _, row := range walk(r, group, start) {
			if end != "" && o.compare(o.position(row), end) >= 0 || !yield(row) {
				return
			}
		}
	}
}

// merge is scan over several groups. It lets one index serve a list with and without a filter on
// the group.
func (o *listOrder[V]) merge(r store.Reader, source orderedRows[V], groups []store.Key) iter.Seq[V] {
	lists := make([]iter.Seq[V], len(groups))
	for i, group := range groups {
		lists[i] = o.scan(r, source, group)
	}
	return o.interleave(lists)
}

// interleave yields the rows of sorted lists in order. It yields a row that is in several lists once.
func (o *listOrder[V]) interleave(lists []iter.Seq[V]) iter.Seq[V] {
	type head struct {
		row      V
		position store.Key
		next     func() (V, bool)
	}
	return func(yield func(V) bool) {
		var heads []head // sorted
		advance := func(next func() (V, bool)) {
			row, ok := next()
			if !ok {
				return
			}
			position := o.position(row)
			at, _ := slices.BinarySearchFunc(heads, position, func(h head, k store.Key) int { return o.compare(h.position, k) })
			heads = slices.Insert(heads, at, head{row, position, next})
		}
		for _, list := range lists {
			next, stop := iter.Pull(list)
			defer stop()
			advance(next)
		}
		var previous store.Key
		for len(heads) > 0 {
			first := heads[0]
			if first.position != previous && !yield(first.row) {
				return
			}
			previous = first.position
			heads = slices.Delete(heads, 0, 1)
			advance(first.next)
		}
	}
}

// sortCandidates yields those of the candidates that are in the range, in order and without
// duplicates. It returns nil if there are more than maxListCandidates.
func (o *listOrder[V]) sortCandidates(candidates iter.Seq[V]) iter.Seq[V] {
	byPosition, count := map[store.Key]V{}, 0
	var positions []store.Key
	for row := range candidates {
		count++
		if count > maxListCandidates {
			return nil
		}
		position := o.position(row)
		if position > o.low && (o.high == "" || position < o.high) {
			byPosition[position] = row
			positions = append(positions, position)
		}
	}
	slices.SortFunc(positions, o.compare)
	positions = slices.Compact(positions)
	return func(yield func(V) bool) {
		for _, position := range positions {
			if !yield(byPosition[position]) {
				return
			}
		}
	}
}

// readPage returns the first rows that match, at most limit of them.
func readPage[V any](rows iter.Seq[V], limit int, matches func(V) bool) (page ListPage[V]) {
	var last V
	examined := 0
	for row := range rows {
		if len(page.Rows) >= max(limit, 1) || examined == maxListScan {
			page.Last = &last
			break
		}
		last = row
		examined++
		if matches(row) {
			page.Rows = append(page.Rows, row)
		}
	}
	return page
}

// concatRows yields the rows of each sequence in turn.
func concatRows[V any](sequences ...iter.Seq[V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, rows := range sequences {
			for row := range rows {
				if !yield(row) {
					return
				}
			}
		}
	}
}

// sortable maps n to an unsigned number such that negative numbers sort before positive ones.
func sortable(n int64) uint64 { return uint64(n) ^ 1<<63 }

func signedKey(n int64) store.Key { return store.Uint(sortable(n)) }

// lowerASCII ignores other letters, because an index key must not depend on a build's Unicode tables.
func lowerASCII(text string) string {
	lower := []byte(text)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return string(lower)
}
