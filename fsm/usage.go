package fsm

import (
	"iter"
	"time"

	"github.com/akfldk1028/stoker/store"
)

// Usage totals are kept for each UTC day of the wall clock, in tables that nothing archives or
// deletes. Commands add to a buffer, and the end of the entry writes each changed row once, so a
// batch of new jobs costs two more rows however many jobs it has.

// LevelUsage is the feature level that adds the daily usage totals.
const LevelUsage = 12

// Day is a UTC day, counted from 1970-01-01.
type Day int64

const dayLength = int64(24 * time.Hour)

// DayOf returns the day of a wall clock time in nanoseconds.
func DayOf(wall int64) Day { return Day(max(wall, 0) / dayLength) }

// String returns the date, such as "2026-01-31".
func (d Day) String() string {
	return time.Unix(int64(d)*(dayLength/second), 0).UTC().Format(time.DateOnly)
}

func (d Day) key() store.Key { return store.Uint(uint64(d)) }

// DailyUsage is the totals of one day that belong to no preset.
type DailyUsage struct {
	Day     Day   `cbor:"1,keyasint"`
	SignUps int64 `cbor:"2,keyasint,omitempty"`

	// Granted and Sold are net of what was taken back on that day, so they can be negative.
	CreditsGranted  int64 `cbor:"3,keyasint,omitempty"`
	CreditsSold     int64 `cbor:"4,keyasint,omitempty"`
	CreditsSpent    int64 `cbor:"5,keyasint,omitempty"`
	CreditsRefunded int64 `cbor:"6,keyasint,omitempty"`
}

// Add adds the totals of other.
func (u *DailyUsage) Add(other DailyUsage) {
	u.SignUps += other.SignUps
	u.CreditsGranted += other.CreditsGranted
	u.CreditsSold += other.CreditsSold
	u.CreditsSpent += other.CreditsSpent
	u.CreditsRefunded += other.CreditsRefunded
}

// PresetUsage is the totals of one preset on one day. Each event counts on the day that it happens,
// so a job can be created on one day and end on the next.
type PresetUsage struct {
	Day    Day    `cbor:"1,keyasint"`
	Preset string `cbor:"2,keyasint"`

	Created  int64 `cbor:"3,keyasint,omitempty"`
	Started  int64 `cbor:"4,keyasint,omitempty"`
	Done     int64 `cbor:"5,keyasint,omitempty"`
	Failed   int64 `cbor:"6,keyasint,omitempty"`
	Canceled int64 `cbor:"7,keyasint,omitempty"`

	ItemsDone   int64 `cbor:"8,keyasint,omitempty"` // of the jobs that ended
	ItemsFailed int64 `cbor:"9,keyasint,omitempty"`

	WaitMillis  int64 `cbor:"10,keyasint,omitempty"` // in the queue, of the jobs that started
	GPUMillis   int64 `cbor:"11,keyasint,omitempty"` // as workers reported it, for every attempt
	LeaseMillis int64 `cbor:"12,keyasint,omitempty"` // of the leases that ended
}

// Add adds the totals of other.
func (u *PresetUsage) Add(other PresetUsage) {
	u.Created += other.Created
	u.Started += other.Started
	u.Done += other.Done
	u.Failed += other.Failed
	u.Canceled += other.Canceled
	u.ItemsDone += other.ItemsDone
	u.ItemsFailed += other.ItemsFailed
	u.WaitMillis += other.WaitMillis
	u.GPUMillis += other.GPUMillis
	u.LeaseMillis += other.LeaseMillis
}

var (
	dailyUsage  = store.NewTable[DailyUsage]("usage_days")     // by day
	presetUsage = store.NewTable[PresetUsage]("usage_presets") // (day, preset)
)

// pendingUsage is what the current entry adds to the totals of its day.
type pendingUsage struct {
	day     DailyUsage
	presets map[string]*PresetUsage
	gaps    []int // of the users who became active, see countActiveUser
}

func (tx *Tx) countsUsage() bool { return tx.level() >= LevelUsage }

func (tx *Tx) today() Day { return DayOf(tx.wall()) }

// startUsage runs when an existing cluster reaches LevelUsage. Jobs and ledger entries may already
// be in the archive, so their totals start now. Payments are never archived, so they are backfilled.
func (tx *Tx) startUsage() {
	tx.m.UsageSince = max(tx.wall(), 1)
	if _, exists := firstRow(payments.Scan(tx, "")); exists {
		tx.m.UsageBackfill = true
		setTimer(tx, tx.now(), usageBackfillDue, "")
	}
}

func (tx *Tx) countSignUp() {
	if tx.countsUsage() {
		tx.usage.day.SignUps++
	}
}

// countCredits adds a ledger entry to the totals. The types that are not listed move existing
// credits between users or cells, bring them from an import, or forfeit them.
func (tx *Tx) countCredits(ledgerType string, amount int64) {
	if !tx.countsUsage() {
		return
	}
	switch ledgerType {
	case "debit":
		tx.usage.day.CreditsSpent -= amount
	case "refund":
		tx.usage.day.CreditsRefunded += amount
	case "grant", bookedSignup, bookedSignupReversed, bookedAllowance, bookedAllowanceReturned:
		tx.usage.day.CreditsGranted += amount
	case bookedPurchase, bookedPayback, bookedOwed:
		tx.usage.day.CreditsSold += amount
	}
}

// countJobStep counts a job's change of status. The job still has its previous status and time.
func (tx *Tx) countJobStep(j *Job, to Status) {
	var change PresetUsage
	switch to {
	case Running:
		change.Started = 1
		change.WaitMillis = max(tx.wall()-j.UpdatedAt, 0) / int64(time.Millisecond)
	case Done:
		change.Done = 1
	case Failed:
		change.Failed = 1
	case Canceled:
		change.Canceled = 1
	default:
		return
	}
	if to.Ended() {
		change.ItemsDone, change.ItemsFailed = int64(j.Done), int64(j.Failed)
	}
	tx.countForPreset(j.Preset, change)
}

func (tx *Tx) countGPUTime(preset string, millis int64) {
	if millis > 0 {
		tx.countForPreset(preset, PresetUsage{GPUMillis: min(millis, maxMillis)})
	}
}

func (tx *Tx) countEndedLease(l LeaseRow) {
	if millis := (tx.now() - l.At) / int64(time.Millisecond); millis > 0 {
		tx.countForPreset(l.Preset, PresetUsage{LeaseMillis: millis})
	}
}

func (tx *Tx) countForPreset(preset string, change PresetUsage) {
	if !tx.countsUsage() {
		return
	}
	pending := tx.usage.presets[preset]
	if pending == nil {
		if tx.usage.presets == nil {
			tx.usage.presets = map[string]*PresetUsage{}
		}
		pending = new(PresetUsage)
		tx.usage.presets[preset] = pending
	}
	pending.Add(change)
}

// flushUsage writes the pending totals. It runs for each entry and not for each applied batch,
// because nodes batch entries differently and the running hash covers the rows.
func (tx *Tx) flushUsage() {
	pending, today := &tx.usage, tx.today()
	if pending.day != (DailyUsage{}) {
		row, _ := dailyUsage.Get(tx, today.key())
		row.Day = today
		row.Add(pending.day)
		dailyUsage.Put(tx.Tx, today.key(), row)
		pending.day = DailyUsage{}
	}
	if len(pending.presets) > 0 {
		for _, preset := range sorted(pending.presets) {
			key := today.key().Str(preset)
			row, _ := presetUsage.Get(tx, key)
			row.Day, row.Preset = today, preset
			row.Add(*pending.presets[preset])
			presetUsage.Put(tx.Tx, key, row)
		}
		clear(pending.presets)
	}
	tx.flushActiveUsers()
}

// UsageSince returns the wall clock time at which an upgraded cluster started to count, or 0 if the
// totals cover the cluster's whole life.
func (v *View) UsageSince() int64 { return v.meta.UsageSince }

// DailyUsage yields the days from first to last that have totals, in order.
func (v *View) DailyUsage(first, last Day) iter.Seq[DailyUsage] {
	return only(scanDays(v, dailyUsage, first, last))
}

// PresetUsage yields the totals from first to last, ordered by day and preset.
func (v *View) PresetUsage(first, last Day) iter.Seq[PresetUsage] {
	return only(scanDays(v, presetUsage, first, last))
}

// scanDays yields the rows of a table whose keys start with a day from first to last.
func scanDays[V any](r store.Reader, table *store.Table[V], first, last Day) iter.Seq2[store.Key, V] {
	return func(yield func(store.Key, V) bool) {
		// Start at the end of the previous day.
		after := store.Key("")
		if first > 0 {
			after = (first - 1).key() + "\xff"
		}
		for key, row := range table.ScanAfter(r, "", after) {
			day := dayOfKey(key)
			if day > last || day >= first && !yield(key, row) {
				return
			}
		}
	}
}

func dayOfKey(key store.Key) Day {
	day, _ := key.PopUint()
	return Day(day)
}
