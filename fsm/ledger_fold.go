package fsm

import (
	"cmp"
	"crypto/sha256"
	"iter"
	"slices"

	"github.com/akfldk1028/stoker/store"
)

// BroughtForward is a stretch of a user's ledger that has left the state for the
// archive, and the balance that it brings forward: the ledger in the state goes on
// from the newest one's. A user's stretches follow each other without a gap, from
// the first booking on.
type BroughtForward struct {
	User    string `cbor:"1,keyasint"`
	Index   uint64 `cbor:"2,keyasint"` // of its last booking
	Ordinal uint32 `cbor:"3,keyasint"`
	Rows    int    `cbor:"4,keyasint"` // bookings
	Balance int64  `cbor:"5,keyasint"` // after the last
	At      int64  `cbor:"6,keyasint"` // of the last, wall clock, ns
	Segment uint64 `cbor:"7,keyasint"` // of the archive
}

// broughtForward has each stretch under the key of its last booking: (user, index, ordinal).
var broughtForward = store.NewTable[BroughtForward]("brought_forward")

// What one entry folds at most: each booking is a deletion.
const (
	maxStretches = 256
	maxFolded    = 1024
)

// FoldLedger takes the oldest bookings of users out of the state that are in a
// segment of the archive, and writes down the balances that they bring forward. As
// with [ArchiveJobs] each stretch is named by the SHA-256 of its record, and the
// machine takes only what its own rows have: so a second delivery and a segment that
// is written twice fold nothing twice. Nobody's credits change.
type FoldLedger struct {
	Segment   ArchiveSegment `cbor:"1,keyasint"`
	Stretches []Stretch      `cbor:"2,keyasint"`
}

// Stretch is the oldest bookings of a user that are in the state, so many of them.
type Stretch struct {
	User   string   `cbor:"1,keyasint"`
	Rows   int      `cbor:"2,keyasint"`
	SHA256 [32]byte `cbor:"3,keyasint"` // of their record
}

// LedgerFolded answers FoldLedger.
type LedgerFolded struct {
	Segment  uint64       `cbor:"1,keyasint,omitempty"` // its number; 0 if it has no row, since nothing was moved into it
	Folded   int          `cbor:"2,keyasint"`           // stretches
	Bookings int          `cbor:"3,keyasint"`           // in them
	Kept     []KeptLedger `cbor:"4,keyasint,omitempty"` // the other stretches
}

// KeptLedger is a stretch that stays in the state, and why.
type KeptLedger struct {
	User string `cbor:"1,keyasint"`
	Why  Bond   `cbor:"2,keyasint"`
}

// The bonds of bookings, beside changed and gone.
const (
	BondJob   Bond = "job"   // one is of a job that is in the state
	BondMove  Bond = "move"  // the user is between two cells, which count its bookings
	BondWrong Bond = "wrong" // they do not add up: what is wrong must stay in sight
)

func (c FoldLedger) apply(tx *Tx) (LedgerFolded, error) {
	s, r := c.segment(tx)
	if r := cmp.Or(tx.begun(), r); r != nil {
		return LedgerFolded{}, r
	}
	// from here on nothing may refuse
	var a LedgerFolded
	for _, one := range c.Stretches {
		f, why := one.judge(tx)
		if s.Folded == s.Stretches && why == "" {
			why = BondChanged // there are no more in the segment
		}
		if why != "" {
			a.Kept = append(a.Kept, KeptLedger{one.User, why})
			continue
		}
		s.open(tx)
		f.Segment = s.Number
		f.fold(tx)
		s.Folded, s.Bookings = s.Folded+1, s.Bookings+f.Rows
		a.Folded, a.Bookings = a.Folded+1, a.Bookings+f.Rows
	}
	if a.Segment = s.Number; a.Folded > 0 {
		segments.Put(tx.Tx, store.Uint(s.Number), s)
	}
	return a, nil
}

// segment gives the segment's row, or what it will be.
func (c FoldLedger) segment(tx *Tx) (ArchiveSegment, *Refusal) {
	var names []string
	rows := 0
	for _, one := range c.Stretches {
		if one.Rows < 1 || one.Rows > maxFolded {
			return c.Segment, invalid("stretches", "one has %d bookings, between 1 and %d are allowed", one.Rows, maxFolded)
		}
		names, rows = append(names, one.User), rows+one.Rows
	}
	if len(c.Stretches) > maxStretches || rows > maxFolded {
		return c.Segment, invalid("stretches", "%d with %d bookings are too many for one entry, at most %d with %d are allowed", len(c.Stretches), rows, maxStretches, maxFolded)
	}
	return c.Segment.recorded(tx, names)
}

// judge says what the stretch brings forward, and what keeps it in the state; "" nothing.
func (c Stretch) judge(tx *Tx) (f BroughtForward, why Bond) {
	u, ok := users.Get(tx, store.Str(c.User))
	if !ok {
		return f, BondGone
	}
	if u.moves() {
		return f, BondMove
	}
	balance := opening(tx, u.ID)
	for _, e := range ledger.Scan(tx, store.Str(u.ID)) {
		if f.Rows == c.Rows {
			break
		}
		if balance += e.Amount; e.Balance != balance {
			return f, BondWrong
		}
		if e.held(tx) {
			return f, BondJob
		}
		f = BroughtForward{User: u.ID, Index: e.Index, Ordinal: e.Ordinal, Rows: f.Rows + 1, Balance: balance, At: e.At}
	}
	if f.Rows < c.Rows || sha256.Sum256(ledgerRecord(tx, u.ID, c.Rows)) != c.SHA256 {
		return f, BondChanged
	}
	return f, ""
}

// fold takes the stretch's bookings out of the state.
func (f BroughtForward) fold(tx *Tx) {
	for k := range oldestBookings(tx, f.User, f.Rows) {
		ledger.Delete(tx.Tx, k)
	}
	broughtForward.Put(tx.Tx, f.Mark().key(store.Str(f.User)), f)
}

// oldestBookings yields the rows of a user's first bookings in the state, at most so many.
func oldestBookings(r store.Reader, user string, most int) iter.Seq2[store.Key, []byte] {
	return func(yield func(store.Key, []byte) bool) {
		n := 0
		ledger.Raw(r, store.Str(user))(func(k store.Key, raw []byte) bool {
			n++
			return n <= most && yield(k, raw)
		})
	}
}

// held says whether the booking names a job that is in the state: then it stays beside it.
func (e LedgerEntry) held(r store.Reader) bool {
	return e.Ref != "" && len(e.Ref) <= maxName && jobs.Has(r, store.Str(e.Ref))
}

// moves says whether the user is between two cells.
func (u User) moves() bool { return u.Away == Leaving || u.Away == Arriving }

// opening is the balance that a user's bookings in the state begin with.
func opening(r store.Reader, user string) int64 {
	last, _ := firstRow(broughtForward.Backward(r, store.Str(user), ""))
	return last.Balance
}

// bookings counts those of a user's whole ledger.
func bookings(r store.Reader, user string) int {
	n := ledger.Len(r, store.Str(user))
	for _, f := range broughtForward.Scan(r, store.Str(user)) {
		n += f.Rows
	}
	return n
}

// ReadStretch reads the bookings of a stretch, oldest first. They are in a file, and
// files are not this room's: whoever asks for a whole ledger passes the function.
type ReadStretch func(v *View, f BroughtForward) ([]LedgerEntry, error)

// Mark is the place of the stretch's last booking.
func (f BroughtForward) Mark() Mark { return Mark{Index: f.Index, Ordinal: f.Ordinal} }

// Mark is the booking's place in its ledger.
func (e LedgerEntry) Mark() Mark { return Mark{Index: e.Index, Ordinal: e.Ordinal} }

// BookedForward is the type of the row that stands for what was brought forward. It is
// no booking: nothing in this cluster books one.
const BookedForward = "brought-forward"

// Openings gives a row for each user, or with a name for that one, with the balance
// that its bookings in the state go on from; none where the first one is there still.
func (v *View) Openings(user string) iter.Seq[LedgerEntry] {
	return func(yield func(LedgerEntry) bool) {
		last := BroughtForward{}
		for _, f := range broughtForward.Scan(v, keyOrAll(user)) {
			if last.Rows > 0 && last.User != f.User && !yield(last.opening()) {
				return
			}
			last = f
		}
		if last.Rows > 0 {
			yield(last.opening())
		}
	}
}

func (f BroughtForward) opening() LedgerEntry {
	return LedgerEntry{User: f.User, Index: f.Index, Ordinal: f.Ordinal, Type: BookedForward, Amount: f.Balance, Balance: f.Balance, At: f.At}
}

// BroughtForward gives the stretches that have left the state, by user and oldest
// first; with a name those of one user.
func (v *View) BroughtForward(user string) iter.Seq[BroughtForward] {
	return only(broughtForward.Scan(v, keyOrAll(user)))
}

// Forward finds a stretch by its user and the place of its last booking.
func (v *View) Forward(user string, last Mark) (BroughtForward, bool) {
	return broughtForward.Get(v, last.key(store.Str(user)))
}

// WholeLedger gives a user's bookings, newest first, from before a mark (zero: the
// newest), those in the archive too. An error ends it: what is behind was not read.
func (v *View) WholeLedger(user string, before Mark, read ReadStretch) iter.Seq2[LedgerEntry, error] {
	return func(yield func(LedgerEntry, error) bool) {
		for e := range v.Ledger(user, before) {
			if !yield(e, nil) {
				return
			}
		}
		for f := range v.forwardBefore(user, before) {
			list, err := read(v, f)
			if err != nil {
				yield(LedgerEntry{}, err)
				return
			}
			for _, e := range slices.Backward(list) {
				if (before == (Mark{}) || before.Follows(e.Mark())) && !yield(e, nil) {
					return
				}
			}
		}
	}
}

// forwardBefore gives the stretches that have bookings from before a mark, newest first.
func (v *View) forwardBefore(user string, before Mark) iter.Seq[BroughtForward] {
	p := store.Str(user)
	return func(yield func(BroughtForward) bool) {
		from := store.Key("")
		if before != (Mark{}) {
			for k, f := range broughtForward.ScanAfter(v, p, before.key(p)) { // the mark may be inside of it
				from = k
				if !broughtForward.Has(v, before.key(p)) && !yield(f) {
					return
				}
				break
			}
		}
		for _, f := range broughtForward.Backward(v, p, from) {
			if !yield(f) {
				return
			}
		}
	}
}

// LedgerSince gives a user's bookings, oldest first, from behind a mark on (zero: the
// first), those in the archive too. An error ends it.
func (v *View) LedgerSince(user string, after Mark, read ReadStretch) iter.Seq2[LedgerEntry, error] {
	p := store.Str(user)
	return func(yield func(LedgerEntry, error) bool) {
		for _, f := range broughtForward.ScanAfter(v, p, after.key(p)) {
			list, err := read(v, f)
			if err != nil {
				yield(LedgerEntry{}, err)
				return
			}
			for _, e := range list {
				if e.Mark().Follows(after) && !yield(e, nil) {
					return
				}
			}
		}
		for _, e := range ledger.ScanAfter(v, p, after.key(p)) {
			if !yield(e, nil) {
				return
			}
		}
	}
}

// Foldable says how many of a user's oldest bookings in the state may leave that
// came before a time (wall clock, ns), and how many were looked at, limit at most. What
// another stack or cell says of its time counts from its arrival here. The newest stays
// in any case, nothing of a user between two cells leaves, and nothing from where on
// the balances do not add up.
func (v *View) Foldable(u User, before int64, limit int) (rows, looked int) {
	if u.moves() {
		return 0, 0
	}
	came := u.Imported
	if m, ok := v.CellMove(u.ID); ok && !m.Out {
		came = max(came, m.At)
	}
	old := 0 // up to here they may, unless it is the newest
	balance := opening(v, u.ID)
	for _, e := range ledger.Scan(v, store.Str(u.ID)) {
		if balance += e.Amount; looked == limit || e.Balance != balance || e.held(v) {
			return old, looked
		}
		looked++
		switch {
		case e.Old != "" && max(e.At, came) <= before, e.Old == "" && e.At <= before:
			old = looked
		case e.Old == "":
			return old, looked // those behind it are later still
		}
	}
	return max(0, min(old, looked-1)), looked
}

// StretchRecord is the record of a stretch of a ledger, some bookings of one user in
// order: rows as in a job's record. It is what goes into a segment of the archive.
type StretchRecord struct {
	Raw      []byte
	Rows     int
	Last     Mark  // the last booking
	From, To int64 // when the earliest and the latest were made, wall clock, ns
}

// ledgerRecord gives the record of the user's oldest bookings in the state, so many
// of them, or all where there are fewer.
func ledgerRecord(r store.Reader, user string, rows int) (b []byte) {
	for k, raw := range oldestBookings(r, user, rows) {
		b = appendRow(b, ledger.Name(), k, raw)
	}
	return b
}

// LedgerRecords cuts the user's oldest bookings in the state, so many of them, into
// records of at most so many bookings and bytes each, in order. One booking is a
// record however large it is.
func (v *View) LedgerRecords(user string, rows, most, size int) (out []StretchRecord) {
	for k, raw := range oldestBookings(v, user, rows) {
		row := appendRow(nil, ledger.Name(), k, raw)
		e, _ := ledger.Get(v, k)
		if n := len(out); n == 0 || out[n-1].Rows == most || len(out[n-1].Raw)+len(row) > size {
			out = append(out, StretchRecord{From: e.At, To: e.At})
		}
		last := &out[len(out)-1]
		last.Raw, last.Rows, last.Last = append(last.Raw, row...), last.Rows+1, e.Mark()
		last.From, last.To = min(last.From, e.At), max(last.To, e.At)
	}
	return out
}

// ParseStretch reads a record. Rows of other tables are passed over.
func ParseStretch(raw []byte) (out []LedgerEntry, err error) {
	err = parseRows(raw, func(table string, raw []byte) error {
		if table != ledger.Name() {
			return nil
		}
		return appendDecoded(&out, raw)
	})
	if err == nil && len(out) == 0 {
		err = errRecord
	}
	return out, err
}
