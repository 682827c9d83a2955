package store

import (
	"cmp"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

var (
	balances         = NewTable[uint64]("balances")
	balancesByAmount = NewIndex(balances, "by_amount", func(_ Key, amount uint64) []Key { return []Key{Uint(amount)} }).WriteMostly()
)

func checkBalanceOrder(t *testing.T, r Reader) {
	t.Helper()
	amounts := maps.Collect(balances.Scan(r, ""))
	want := slices.SortedFunc(maps.Keys(amounts), func(a, b Key) int {
		return cmp.Or(cmp.Compare(amounts[a], amounts[b]), cmp.Compare(a, b))
	})
	var got []Key
	for key := range balancesByAmount.Scan(r, "") {
		got = append(got, key)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the index has %x, want %x", got, want)
	}
}

// Few keys and amounts make rows return to earlier positions, between flushes and across them.
func TestIndex_WriteMostlyFollowsItsTable(t *testing.T) {
	s, random := open(t, t.TempDir(), manual), rand.New(rand.NewPCG(3, 4))
	errRollback := errors.New("rollback")
	for range 600 {
		before := s.View()
		err := s.Update(func(tx *Tx) error {
			for range 1 + random.IntN(4) {
				if key := Uint(random.Uint64N(5)); random.IntN(5) == 0 {
					balances.Delete(tx, key)
				} else {
					balances.Put(tx, key, random.Uint64N(3))
				}
			}
			if random.IntN(40) == 0 {
				checkBalanceOrder(t, tx)
			}
			if random.IntN(8) == 0 {
				return errRollback
			}
			return nil
		})
		if err != nil && !errors.Is(err, errRollback) {
			t.Fatal(err)
		}
		switch random.IntN(30) {
		case 0, 1:
			checkBalanceOrder(t, before)
		case 2, 3, 4:
			flush(t, s)
		}
		before.Close()
	}
	restored := open(t, t.TempDir(), manual)
	restore(t, restored, snapshot(t, s, ""))
	for _, s := range []*Store{s, restored} {
		v := s.View()
		checkBalanceOrder(t, v)
		v.Close()
	}
}
