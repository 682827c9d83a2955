package fsm

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/akfldk1028/stoker/store"
)

// PaymentStatus summarizes a payment for an operator. It is derived and never stored.
type PaymentStatus string

// The statuses. A payment has the first one that applies.
const (
	PaymentOpen      PaymentStatus = "open"     // it has a problem that an operator must resolve
	PaymentDisputed  PaymentStatus = "disputed" // a chargeback stands
	PaymentRefunded  PaymentStatus = "refunded" // in full or in part
	PaymentCredited  PaymentStatus = "credited"
	PaymentDismissed PaymentStatus = "dismissed" // not credited: an operator or another cell has handled it
)

// PaymentQuery selects a page of payments. Zero fields select all of them.
type PaymentQuery struct {
	User         string // includes the users who were merged into it
	Provider     string
	Status       PaymentStatus
	Since, Until int64 // wall clock, ns; Until is exclusive

	// Search is the start of a payment ID, a subscription ID, a user ID or an email address.
	Search string

	ByAmount   bool // sort by PriceThousandths instead of At
	Descending bool
	After      *PaymentPosition // of the previous page's last payment
	Limit      int
}

// PaymentPosition is the place of a payment in a sorted list.
type PaymentPosition struct {
	Value        int64
	Provider, ID string
}

// PaymentTotal sums the payments that have the same provider, status, currency and environment.
type PaymentTotal struct {
	Provider string
	Status   PaymentStatus
	Currency string // empty if the provider reported no price
	Sandbox  bool

	Payments           int64
	PriceThousandths   int64
	RevenueThousandths int64
}

// The sort indexes start with the provider and the status, so they serve filters on either.
var (
	paymentsByStatusAndTime = indexBy(payments, "payments_by_status_and_time", func(p Payment) store.Key {
		return paymentGroup(p.Provider, p.Status()).Uint(uint64(p.At))
	})
	paymentsByStatusAndAmount = indexBy(payments, "payments_by_status_and_amount", func(p Payment) store.Key {
		return paymentGroup(p.Provider, p.Status()) + signedKey(p.PriceThousandths())
	})
	paymentTotals = store.NewAggregate(payments, "payment_totals", func(p Payment) (store.Key, store.Sums) {
		group := paymentGroup(p.Provider, p.Status()).Str(p.Currency()).Str(strconv.FormatBool(p.Sandbox()))
		return group, store.Sums{p.PriceThousandths(), p.RevenueThousandths()}
	})
)

// Status returns the payment's status.
func (p Payment) Status() PaymentStatus {
	switch {
	case p.Open():
		return PaymentOpen
	case p.Disputed > 0 && p.Provider != providerRevenueCat: // see refundedShare
		return PaymentDisputed
	case p.lost() > 0:
		return PaymentRefunded
	case p.Booked:
		return PaymentCredited
	}
	return PaymentDismissed
}

// Position returns the place of a payment in the query's order.
func (q PaymentQuery) Position(p Payment) PaymentPosition {
	position := PaymentPosition{Value: p.At, Provider: p.Provider, ID: p.ID}
	if q.ByAmount {
		position.Value = p.PriceThousandths()
	}
	return position
}

// PaymentTotals returns the totals by provider, status and currency. It reads one row for each.
func (v *View) PaymentTotals() []PaymentTotal {
	var totals []PaymentTotal
	for group, total := range paymentTotals.Scan(v, "") {
		provider, group := group.PopStr()
		status, group := group.PopStr()
		currency, group := group.PopStr()
		sandbox, _ := group.PopStr()
		totals = append(totals, PaymentTotal{
			Provider: provider, Status: PaymentStatus(status), Currency: currency, Sandbox: sandbox == "true",
			Payments: total.Count, PriceThousandths: total.Sums[0], RevenueThousandths: total.Sums[1],
		})
	}
	return totals
}

// ListPayments returns one page of payments.
func (v *View) ListPayments(q PaymentQuery) ListPage[Payment] {
	order := q.order()
	if q.After != nil {
		order.continueAfter(q.key(*q.After))
	}
	var owners []string
	if q.User != "" {
		owners = append(v.Aliases(q.User), q.User)
	}
	return readPage(v.sortedPayments(q, order, owners), q.Limit, func(p Payment) bool {
		return q.selectsGroup(p.Provider, p.Status()) && p.At >= q.Since && (q.Until == 0 || p.At < q.Until) &&
			(owners == nil || slices.Contains(owners, p.User)) && v.paymentMatches(p, q.Search)
	})
}

func paymentGroup(provider string, status PaymentStatus) store.Key {
	return store.Str(provider).Str(string(status))
}

func (q PaymentQuery) selectsGroup(provider string, status PaymentStatus) bool {
	return (q.Provider == "" || q.Provider == provider) && (q.Status == "" || q.Status == status)
}

func (q PaymentQuery) key(at PaymentPosition) store.Key {
	if q.ByAmount {
		return signedKey(at.Value) + paymentKey(at.Provider, at.ID)
	}
	return store.Uint(uint64(at.Value)) + paymentKey(at.Provider, at.ID)
}

func (q PaymentQuery) order() *listOrder[Payment] {
	order := &listOrder[Payment]{descending: q.Descending, position: func(p Payment) store.Key { return q.key(q.Position(p)) }}
	if !q.ByAmount && q.Since > 0 {
		order.low = store.Uint(uint64(q.Since))
	}
	if !q.ByAmount && q.Until != 0 {
		order.high = store.Uint(uint64(max(q.Until, 0)))
	}
	return order
}

// sortedPayments yields, in order, a superset of the payments that q selects.
func (v *View) sortedPayments(q PaymentQuery, order *listOrder[Payment], owners []string) iter.Seq[Payment] {
	var providers []string
	var groups []store.Key
	for _, total := range v.PaymentTotals() {
		if q.selectsGroup(total.Provider, total.Status) {
			providers = append(providers, total.Provider)
			groups = append(groups, paymentGroup(total.Provider, total.Status))
		}
	}
	providers, groups = slices.Compact(providers), slices.Compact(groups)
	if q.Search != "" {
		if found := order.sortCandidates(v.searchPayments(providers, q.Search)); found != nil {
			return found
		}
	}
	byTime := func(order *listOrder[Payment]) iter.Seq[Payment] {
		if owners == nil {
			return order.merge(v, paymentsByStatusAndTime, groups)
		}
		var users []store.Key
		for _, owner := range owners {
			users = append(users, store.Str(owner))
		}
		return order.merge(v, paymentsByUser, users)
	}
	if !q.ByAmount {
		return byTime(order)
	}
	if owners != nil || q.Since != 0 || q.Until != 0 { // the amount index has neither
		dates := PaymentQuery{Since: q.Since, Until: q.Until}
		if found := order.sortCandidates(byTime(dates.order())); found != nil {
			return found
		}
	}
	return order.merge(v, paymentsByStatusAndAmount, groups)
}

// searchPayments yields the payments for which paymentMatches is true, some of them more than once.
func (v *View) searchPayments(providers []string, text string) iter.Seq[Payment] {
	found := []iter.Seq[Payment]{only(paymentsByUser.Scan(v, store.Key("").StrPrefix(text)))}
	for _, provider := range providers {
		prefix := store.Str(provider).StrPrefix(text)
		found = append(found, only(payments.Scan(v, prefix)), only(paymentsBySubscription.Scan(v, prefix)))
		if p, ok := v.PaymentOf(provider, text); ok {
			found = append(found, slices.Values([]Payment{p}))
		}
	}
	ofUsers := func(yield func(Payment) bool) {
		for u := range v.usersWithPrefix(text) {
			// The placeholder matches nothing. It counts as a candidate, so that many users without
			// payments cannot make the search unbounded.
			if !yield(Payment{}) {
				return
			}
			for _, owner := range append(v.Aliases(u.ID), u.ID) {
				for _, p := range paymentsByUser.Scan(v, store.Str(owner)) {
					if !yield(p) {
						return
					}
				}
			}
		}
	}
	return concatRows(append(found, ofUsers)...)
}

func (v *View) paymentMatches(p Payment, text string) bool {
	if strings.HasPrefix(p.ID, text) || strings.HasPrefix(p.SubscriptionID(), text) || strings.HasPrefix(p.User, text) {
		return true
	}
	if id, ok := paymentNames.Get(v, paymentKey(p.Provider, text)); ok && id == p.ID {
		return true
	}
	u, ok := v.User(p.User)
	if ok && u.AliasOf != "" && !v.userHasPrefix(u, text) {
		u, ok = v.User(u.AliasOf)
	}
	return ok && v.userHasPrefix(u, text)
}
