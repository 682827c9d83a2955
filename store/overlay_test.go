package store

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

// TestOverlay_WhatCameAndWentLeavesNothing: a walk passes by one tombstone for each row that the file has, however
// often the first position of an index moved.
func TestOverlay_WhatCameAndWentLeavesNothing(t *testing.T) {
	s := open(t, t.TempDir(), manual)
	update(t, s, func(tx *Tx) { tasks.Put(tx, "k", task{Group: "x"}) })
	flush(t, s)
	for n := range uint64(1000) {
		update(t, s, func(tx *Tx) { tasks.Put(tx, "k", task{Group: "x", Rank: n + 1}) })
	}
	rows, want := s.now.live.rows, newOverlay()
	must(t, s.now.live.each(func(in *space, k Key, val []byte) error { want.set(in, k, val); return nil }))
	if rows > 10 || rows != want.rows || s.now.live.bytes != want.bytes {
		t.Errorf("%d rows of %d bytes in the overlay; they take %d", rows, s.now.live.bytes, want.bytes)
	}
}

// TestOverlay_WhatIsBeneathStaysHidden: the row that came and went lay over one in the file, over one that is being
// flushed, over one whose deletion is.
func TestOverlay_WhatIsBeneathStaysHidden(t *testing.T) {
	s := open(t, t.TempDir(), manual)
	put(t, s, "in the file", 1)
	put(t, s, "deleted", 1)
	flush(t, s)
	put(t, s, "on its way", 1)
	update(t, s, func(tx *Tx) { counters.Delete(tx, "deleted") })
	under, file := s.freeze()
	for _, k := range []Key{"in the file", "on its way", "deleted", "nowhere"} {
		put(t, s, k, 2)
		update(t, s, func(tx *Tx) {
			counters.Delete(tx, k)
			if _, had := counters.Get(tx, k); had {
				t.Errorf("%s is there in its own transaction", k)
			}
		})
	}
	none := map[Key]uint64{}
	if got := frozen(s); !maps.Equal(got, none) {
		t.Errorf("before the flush has ended: %v", got)
	}
	thaw(t, s, under, file)
	if got := frozen(s); !maps.Equal(got, none) {
		t.Errorf("behind it: %v", got)
	}
	flush(t, s)
	if got := frozen(s); !maps.Equal(got, none) {
		t.Errorf("in the file: %v", got)
	}
}

// TestFlush_NothingIsLeft: updates that undid each other are durable at once.
func TestFlush_NothingIsLeft(t *testing.T) {
	s := open(t, t.TempDir(), manual)
	put(t, s, "k", 1)
	update(t, s, func(tx *Tx) { counters.Delete(tx, "k") })
	flush(t, s)
	if got := frozen(s); len(got) > 0 {
		t.Error(got)
	}
}

// What a walk has learnt of tombstones outlives its transaction, and must hide no row from later ones, or from views.
func TestOverlay_SkipsHideNoRow(t *testing.T) {
	s := open(t, t.TempDir(), manual)
	chance, rows, skipped := rand.New(rand.NewPCG(3, 4)), map[Key]uint64{}, 0
	const queues = 10
	var under *overlay
	var file *file
	for round := range 1500 {
		next, queue, aborted := maps.Clone(rows), Uint(chance.Uint64N(queues)), chance.IntN(8) == 0
		err := s.Update(func(tx *Tx) error {
			for range chance.IntN(6) {
				after := []Key{"", "", queue.Uint(chance.Uint64N(uint64(round + 1)))}[chance.IntN(3)] // skips meet and merge
				for head := range counters.ScanAfter(tx, queue, after) {
					counters.Delete(tx, head)
					delete(next, head)
					break
				}
			}
			for range chance.IntN(6) + 30*min(1, queues*3/(round+1)) {
				k := queue.Uint(uint64(round) + chance.Uint64N(100))
				if chance.IntN(10) == 0 {
					k = queue.Uint(chance.Uint64N(uint64(round + 1))) // among the tombstones
				}
				counters.Put(tx, k, 1)
				next[k] = 1
			}
			if aborted {
				return errors.ErrUnsupported
			}
			return nil
		})
		if err == nil {
			rows = next
		}
		switch round % 300 {
		case 30, 180:
			under, file = s.freeze()
		case 90:
			thaw(t, s, under, file)
		case 240:
			s.thaw() // the flush found no room
		}
		want := maps.Clone(rows)
		maps.DeleteFunc(want, func(k Key, _ uint64) bool { return k[:8] != queue })
		v := s.View()
		if !maps.Equal(maps.Collect(counters.Scan(v, queue)), want) || !maps.Equal(maps.Collect(counters.Backward(v, queue, "")), want) {
			t.Fatalf("round %d: queue %x has not the %d rows that were put", round, queue, len(want))
		}
		if _, n, _ := Sum(v, nil); n != len(rows) {
			t.Fatalf("round %d: the digest is of %d rows, want %d", round, n, len(rows))
		}
		if v.live.tree(counters.space).skipAfter(queue).holds(queue) {
			skipped++
		}
		v.Close()
	}
	if skipped < 100 {
		t.Errorf("only %d walks had something to skip", skipped)
	}
}

// Logs of successive transactions share an array. Each view sees its own part, whenever it is first read, and nothing of a failed one.
func TestOverlay_UnreadRowsAreSortedForEachView(t *testing.T) {
	s, err := Open(t.TempDir(), manual)
	must(t, err)
	defer s.Close()
	chance, rows, logged := rand.New(rand.NewPCG(5, 6)), []Key{}, 0
	var readers sync.WaitGroup
	var unread []func()
	for round := range 400 {
		added := []Key{Uint(chance.Uint64()), Uint(chance.Uint64())}
		if s.Update(func(tx *Tx) error {
			for _, k := range added {
				tasks.Add(tx, k, task{Group: "x"})
			}
			return []error{nil, nil, errors.ErrUnsupported}[chance.IntN(3)]
		}) == nil {
			rows = append(rows, added...)
		}
		v, want := s.View(), slices.Sorted(slices.Values(rows))
		if tree := v.live.tree(tasks.space); tree != nil && tree.log != nil {
			logged++
		}
		unread = append(unread, func() {
			defer v.Close()
			var got []Key
			for k := range tasks.Scan(v, "") {
				got = append(got, k)
			}
			if !slices.Equal(got, want) {
				t.Errorf("the view of round %d has %d rows, want %d in order", round, len(got), len(want))
			}
		})
		if round%50 == 49 {
			for _, read := range unread {
				readers.Go(read)
			}
			unread = nil
		}
		if round%35 == 34 {
			flush(t, s)
		}
	}
	if readers.Wait(); logged < 100 {
		t.Errorf("only %d views had a log", logged)
	}
}
