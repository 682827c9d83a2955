package store

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// Long transactions use a table as a queue and read little between their writes, so that rows stay buffered, the buffer runs over,
// and walks skip tombstones.
func TestTx_LongOnesAreAMap(t *testing.T) {
	s, err := Open(t.TempDir(), manual)
	must(t, err)
	defer s.Close()
	s.buffer.rows = s.buffer.rows[:0:512]
	chance, rows := rand.New(rand.NewPCG(1, 2)), map[Key]task{}
	var digest Digest
	step := func(tx *Tx) {
		k := Str("a").Uint(chance.Uint64N(1 << chance.IntN(14)))
		v := task{Group: "x", Rank: chance.Uint64N(3)}
		want, had := rows[k]
		switch n := chance.IntN(100); {
		case n < 25 && !had:
			tasks.Add(tx, k, v)
			rows[k] = v
		case n < 50:
			tasks.Put(tx, k, v)
			rows[k] = v
		case n < 60:
			tasks.Delete(tx, k)
			delete(rows, k)
		case n < 90:
			for head := range tasks.Scan(tx, Str("a")) {
				if first := slices.Min(slices.Collect(maps.Keys(rows))); head != first {
					t.Fatalf("the head is %x, want %x", head, first)
				}
				tasks.Delete(tx, head)
				delete(rows, head)
				break
			}
		case n < 99:
			if got, has := tasks.Get(tx, k); has != had || got.Rank != want.Rank {
				t.Fatalf("%x is %v, %v; want %v, %v", k, got, has, want, had)
			}
		default:
			digest.Add(tx.TakeDigest())
		}
	}
	for round := range 6 {
		must(t, s.Update(func(tx *Tx) error {
			for range 5 * cap(s.buffer.rows) {
				step(tx)
			}
			for i := range uint64(4 * skipWorth) { // the next round begins with a queue
				rows[Str("a").Uint(i)] = task{}
				tasks.Put(tx, Str("a").Uint(i), task{})
			}
			digest.Add(tx.TakeDigest())
			return nil
		}))
		v := s.View()
		if sum, n, _ := Sum(v, nil); sum != digest || n != len(rows) {
			t.Errorf("round %d: %d rows with digest %x, want %d with %x", round, n, sum, len(rows), digest)
		}
		v.Close()
		if round%2 == 0 {
			must(t, s.Flush())
		}
	}
}

func TestTx_BufferedRowsOfAFailedOneAreForgotten(t *testing.T) {
	s := open(t, t.TempDir(), manual)
	put(t, s, "k", 1)
	if s.Update(func(tx *Tx) error { counters.Put(tx, "k", 2); return errors.ErrUnsupported }) == nil {
		t.Fatal("no error")
	}
	update(t, s, func(tx *Tx) {
		if n, _ := counters.Get(tx, "k"); n != 1 || tx.TakeDigest() != (Digest{}) {
			t.Errorf("the next reads %d, or has a digest before it wrote", n)
		}
	})
}
