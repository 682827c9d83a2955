package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/fsm"
)

// Stretch reads bookings that have left the state of the view, oldest first. A
// segment that cannot be read is an *Unreadable.
func (a *Archive) Stretch(v *fsm.View, want fsm.BroughtForward) (list []fsm.LedgerEntry, err error) {
	s, ok := v.Segment(want.Segment)
	if !ok {
		return nil, &Unreadable{fsm.ArchiveSegment{Number: want.Segment}, errMissing}
	}
	return a.bookings(context.Background(), v, s, func(d directory) ([]stretch, error) { return d.findStretch(want.User, want.Mark()) })
}

// Bookings gives all bookings of the archive in the view, segment by segment; with a
// user those of that one, with a number those of one segment. A segment that cannot be
// read is an error in between; the others follow it. ctx ends the walk.
func (a *Archive) Bookings(ctx context.Context, v *fsm.View, user string, segment uint64) iter.Seq2[fsm.ArchivedBooking, error] {
	return func(yield func(fsm.ArchivedBooking, error) bool) {
		give := func(in uint64, list []fsm.LedgerEntry, err error) (more bool) {
			for _, e := range list {
				if !yield(fsm.ArchivedBooking{LedgerEntry: e, Segment: in}, nil) {
					return false
				}
			}
			err = cmp.Or(ctx.Err(), err)
			return err == nil || yield(fsm.ArchivedBooking{Segment: in}, err) && ctx.Err() == nil
		}
		if user != "" {
			for f := range v.BroughtForward(user) {
				if list, err := a.Stretch(v, f); !give(f.Segment, list, err) {
					break
				}
			}
			return
		}
		for s := range v.Segments() {
			if segment != 0 && s.Number != segment || s.Folded == 0 {
				continue
			}
			list, err := a.bookings(ctx, v, s, func(d directory) ([]stretch, error) {
				return slices.DeleteFunc(slices.Clone(d.Stretches), func(one stretch) bool {
					in, ok := v.Forward(one.User, one.last())
					return !ok || in.Segment != s.Number
				}), nil
			})
			if !give(s.Number, list, err) {
				return
			}
		}
	}
}

// bookings reads stretches that have moved into a segment.
func (a *Archive) bookings(ctx context.Context, v *fsm.View, s fsm.ArchiveSegment, choose func(directory) ([]stretch, error)) ([]fsm.LedgerEntry, error) {
	lists, err := read(ctx, a, v, s, choose, func(one stretch, raw []byte) ([]fsm.LedgerEntry, error) {
		want, _ := v.Forward(one.User, one.last())
		return parseStretch(raw, want)
	})
	return slices.Concat(lists...), err
}

// parseStretch reads the bookings and holds them against what the state says of them.
func parseStretch(raw []byte, want fsm.BroughtForward) ([]fsm.LedgerEntry, error) {
	list, err := fsm.ParseStretch(raw)
	if err != nil {
		return nil, err
	}
	if last := list[len(list)-1]; len(list) != want.Rows || last.User != want.User || last.Mark() != want.Mark() || last.Balance != want.Balance {
		return nil, errDamaged
	}
	return list, nil
}

const (
	// A stretch costs a row in the state, so it is worth it only for so many bookings: a
	// user keeps fewer than that of old ones.
	leastFold = 16

	fullRows = 20_000 // bookings that make a segment full, some MB before compression
	walkRows = 50_000 // rows of users and ledgers that one round looks at

	walkPause = 5 * time.Second // before it looks at the next
)

// walk goes over the ledgers of all users, a part in each round, and remembers who
// has bookings that may leave.
type walk struct {
	after string // the last user that was looked at
	found []string
	rows  int // that they may give
	room  int // for so many; 0 is fullRows
}

// lookOn goes on with the walk, and gives what it has found when that fills a
// segment, or when it has come to its end and the last segment is old enough: so there
// are few small ones. Else it gives nil.
func (k *Keeper) lookOn(context.Context) (p *batch, wait time.Duration, err error) {
	v := k.Node.View()
	defer v.Close()
	stay := v.Settings().Retention.LedgerStays()
	if v.Epoch() == 0 || v.Level() < archiveLevel || stay == 0 {
		return nil, idle, nil
	}
	late := min(stay/10, int64(mostLate))
	wait = min(time.Duration(late), lookEvery)
	now := k.Now().UnixNano()
	over := k.walk.on(v, now-stay, walkRows)
	full := k.walk.full()
	if full || over && now-lastBookings(v) >= late {
		p, err = k.pack(v, now-stay)
	}
	switch {
	case over:
		k.walk = walk{}
	case full:
		k.walk = walk{after: k.walk.after}
	default:
		wait = min(wait, walkPause)
	}
	return p, wait, err
}

// on looks at so many more rows, to the end of a ledger, for bookings from before a
// time; over says that there are no others.
func (w *walk) on(v *fsm.View, before int64, most int) (over bool) {
	looked := 0
	for u := range v.Users("", w.after) {
		if looked >= most || w.full() {
			return false
		}
		rows, n := v.Foldable(u, before, w.left())
		if rows >= leastFold {
			w.found, w.rows = append(w.found, u.ID), w.rows+rows
		}
		w.after, looked = u.ID, looked+1+n
	}
	return true
}

// full says that what is left of a segment is too little for another stretch.
func (w *walk) full() bool { return w.left() < leastFold }

func (w *walk) left() int { return cmp.Or(w.room, fullRows) - w.rows }

// lastBookings is when the newest segment with bookings was begun, 0 if there is none. Wall clock, ns.
func lastBookings(v *fsm.View) (at int64) {
	for s := range v.Segments() {
		if s.Folded > 0 {
			at = s.At
		}
	}
	return at
}

// pack makes a segment of the oldest bookings of those whom the walk has found; nil if there is none.
func (k *Keeper) pack(v *fsm.View, before int64) (p *batch, err error) {
	w := newWriter()
	p = &batch{what: "bookings", full: k.walk.full(), row: fsm.ArchiveSegment{Key: fmt.Sprintf("ledger/%016x-%s", v.Index(), strings.ToLower(rand.Text()))}}
	left := fullRows
	for _, id := range k.walk.found {
		u, _ := v.User(id)
		rows, _ := v.Foldable(u, before, left) // found in an earlier view, maybe
		records := v.LedgerRecords(id, rows, stepRows, stepBytes)
		if n := len(records); n > 0 && records[n-1].Rows < leastFold {
			records = records[:n-1]
		}
		for _, r := range records {
			w.addStretch(id, r.Last, r.Raw)
			p.stretches = append(p.stretches, fsm.Stretch{User: id, Rows: r.Rows, SHA256: sha256.Sum256(r.Raw)})
			p.sizes = append(p.sizes, max(len(r.Raw), r.Rows*stepBytes/stepRows))
			if p.row.Stretches++; p.row.Stretches == 1 {
				p.row.From = r.From
			}
			p.row.From, p.row.To = min(p.row.From, r.From), max(p.row.To, r.To)
			left -= r.Rows
		}
	}
	if p.row.Stretches == 0 {
		return nil, nil
	}
	p.file, err = w.finish()
	return p, err
}
