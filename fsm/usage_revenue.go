package fsm

import (
	"iter"
	"strconv"

	"github.com/akfldk1028/stoker/store"
)

// Revenue is a materialized sum over the payments. Each counted payment has a row with what it
// added, and every change replaces that contribution. Repeated events, merged duplicates, the
// backfill and moves between cells therefore cannot count a payment twice.

// Revenue is the total of one product in one currency on one day. Amounts are in thousandths of the
// currency's major unit, which is exact for currencies with zero, two or three decimals. A refund or
// a chargeback counts on the day of its payment.
type Revenue struct {
	Day      Day    `cbor:"1,keyasint"`
	Test     bool   `cbor:"2,keyasint,omitempty"` // a store's sandbox, or Stripe's test mode
	Currency string `cbor:"3,keyasint,omitempty"` // empty: the provider reported no price
	Product  string `cbor:"4,keyasint,omitempty"`

	Payments int64 `cbor:"5,keyasint,omitempty"`
	Gross    int64 `cbor:"6,keyasint,omitempty"`
	Refunded int64 `cbor:"7,keyasint,omitempty"`
	Disputed int64 `cbor:"8,keyasint,omitempty"` // chargebacks that are open or lost
}

// Net returns the amount that was kept.
func (r Revenue) Net() int64 { return r.Gross - r.Refunded - r.Disputed }

// Add adds the totals of other.
func (r *Revenue) Add(other Revenue) {
	r.Payments += other.Payments
	r.Gross += other.Gross
	r.Refunded += other.Refunded
	r.Disputed += other.Disputed
}

func (r Revenue) negated() Revenue {
	r.Payments, r.Gross, r.Refunded, r.Disputed = -r.Payments, -r.Gross, -r.Refunded, -r.Disputed
	return r
}

func (r Revenue) key() store.Key {
	return r.Day.key().Str(strconv.FormatBool(r.Test)).Str(r.Currency).Str(r.Product)
}

var (
	dailyRevenue    = store.NewTable[Revenue]("usage_revenue")  // see Revenue.key
	countedPayments = store.NewTable[Revenue]("usage_payments") // (provider, id)
)

const (
	// maxRevenueProduct keeps the key of a row short. No configured product has a longer ID.
	maxRevenueProduct = 200

	// usageBackfillBatch is the number of payments that one timer counts.
	usageBackfillBatch = 100
	// rowsPerRecount is the most rows that counting one payment and its subscribers writes.
	rowsPerRecount = 12
)

// RevenueDay returns the day on which the payment counts. A payment that was reported late, such as
// by a reconciliation, counts on the day of the provider's event.
func (p Payment) RevenueDay() Day {
	if p.Detail != nil && p.Detail.PaidAt > 0 {
		return DayOf(min(p.At, p.Detail.PaidAt))
	}
	return DayOf(p.At)
}

// revenueOf returns what a payment adds to this cell's revenue, or the zero value. Every cell may
// receive a provider's events and hold a copy of the payment, but its user lives in only one.
func revenueOf(r store.Reader, p Payment) Revenue {
	if !p.Booked {
		return Revenue{}
	}
	if u, exists := users.Get(r, store.Str(p.User)); !exists || !u.livesHere() {
		return Revenue{}
	}
	revenue := p.amounts()
	if revenue.Payments > 0 {
		revenue.Day, revenue.Test = p.RevenueDay(), p.Sandbox()
		revenue.Product = p.Product[:min(len(p.Product), maxRevenueProduct)]
	}
	return revenue
}

func (u User) livesHere() bool { return u.Away == "" || u.Away == Leaving }

// recountPayment brings the totals up to date with a payment.
func (tx *Tx) recountPayment(p Payment) {
	if tx.countsUsage() {
		tx.replaceContribution(paymentKey(p.Provider, p.ID), revenueOf(tx, p))
	}
}

// uncountPayment removes a deleted payment from the totals.
func (tx *Tx) uncountPayment(p Payment) {
	if tx.countsUsage() {
		tx.replaceContribution(paymentKey(p.Provider, p.ID), Revenue{})
	}
}

func (tx *Tx) replaceContribution(payment store.Key, current Revenue) {
	previous, counted := countedPayments.Get(tx, payment)
	if previous == current {
		return
	}
	if counted {
		tx.addRevenue(previous.negated())
		countedPayments.Delete(tx.Tx, payment)
	}
	if current.Payments > 0 {
		tx.addRevenue(current)
		countedPayments.Put(tx.Tx, payment, current)
	}
}

func (tx *Tx) addRevenue(change Revenue) {
	total, _ := dailyRevenue.Get(tx, change.key())
	change.Add(total)
	if change.Payments == 0 {
		dailyRevenue.Delete(tx.Tx, change.key())
		return
	}
	dailyRevenue.Put(tx.Tx, change.key(), change)
}

// recountMovedUser runs after a user has left or joined this cell. Its revenue moves with it, on
// the original days, because only the user's cell is certain to learn of a later refund.
func (tx *Tx) recountMovedUser(user string) {
	if !tx.countsUsage() {
		return
	}
	for _, p := range paymentsByUser.Scan(tx, store.Str(user)) {
		tx.recountPayment(p)
	}
	tx.recountSubscriber(user)
}

func (c LeftUser) rows(v outlook) int {
	return rowsPerRecount * paymentsByUser.Len(v, store.Str(c.User))
}

// backfillUsage counts the next batch of the payments that were stored before LevelUsage, and the
// subscribers that they belong to.
func backfillUsage(tx *Tx, after store.Key) {
	counted := 0
	for key, p := range payments.ScanAfter(tx, "", after) {
		if counted == usageBackfillBatch {
			setTimer(tx, tx.now(), usageBackfillDue, after)
			return
		}
		tx.recountPayment(p)
		tx.recountSubscriberOf(p.User)
		tx.recountSubscriberOf(subscriptionOf(tx, p.Provider, p.SubscriptionID()).User)
		after = key
		counted++
	}
	tx.m.UsageBackfill = false
}

// UsageBackfillPending reports whether some payments from before LevelUsage are not yet counted.
func (v *View) UsageBackfillPending() bool { return v.meta.UsageBackfill }

// Revenue yields the totals from first to last, ordered by day.
func (v *View) Revenue(first, last Day) iter.Seq[Revenue] {
	return only(scanDays(v, dailyRevenue, first, last))
}
