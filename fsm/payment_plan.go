package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/store"
)

// Entitlements are the sources of a user's plan other than subscriptions. User.Plan and User.Period
// are derived from both. A user gets this record when its plan is first derived, so raising the
// feature level changes no row.
type Entitlements struct {
	Override string `cbor:"1,keyasint,omitempty"` // set by an operator; replaces all others

	// Granted is a plan without an end that an operator set at an earlier level, or that was
	// imported. An imported plan stood for a subscription, so the first one that is recorded
	// replaces it.
	Granted  string `cbor:"2,keyasint,omitempty"`
	Imported bool   `cbor:"3,keyasint,omitempty"`

	// EarlierPeriods were paid at an earlier level. Each counts until its payment gets a
	// PaymentDetail, and with it a subscription.
	EarlierPeriods []Period `cbor:"4,keyasint,omitempty"`

	Derived string `cbor:"5,keyasint"` // the plan that was last derived
}

// entitlementsOf returns a copy of a user's entitlements, including a plan that was set directly.
func entitlementsOf(u User) Entitlements {
	e := Entitlements{Derived: firstPlan}
	if u.Entitlements != nil {
		e = *u.Entitlements
		e.EarlierPeriods = slices.Clone(e.EarlierPeriods)
	} else if u.Period != nil {
		e.EarlierPeriods, e.Derived = []Period{*u.Period}, u.Plan
	}
	if u.Plan != e.Derived {
		e.Granted, e.Derived = u.Plan, u.Plan
		e.Imported = u.Imported != 0 && cmp.Or(u.OldPlan, u.Plan) == u.Plan
	}
	return e
}

// PlanOverride returns the plan that an operator has set for the user, or "".
func (u User) PlanOverride() string {
	if u.Entitlements == nil {
		return ""
	}
	return u.Entitlements.Override
}

// ClearPlanOverride removes the plan that an operator or an import gave a user. The plan then
// follows the user's purchases.
type ClearPlanOverride struct {
	User string `cbor:"1,keyasint"`
}

func (c ClearPlanOverride) apply(tx *Tx) (User, error) {
	u, r := tx.changeable(c.User)
	if r != nil {
		return u, r
	}
	e := entitlementsOf(u)
	e.Override, e.Granted, e.Imported = "", "", false
	tx.derivePlan(&u, e)
	return u, nil
}

func (c ClearPlanOverride) deed() deed         { return deed{Subject: c.User} }
func (c ClearPlanOverride) rows(v outlook) int { return SetPlan{User: c.User}.rows(v) }

// overridePlan applies SetPlan from levelSubscriptions on.
func (tx *Tx) overridePlan(u *User, plan string) {
	e := entitlementsOf(*u)
	e.Override, e.Granted, e.Imported = plan, "", false
	tx.derivePlan(u, e)
}

// refreshPlanOf derives a user's plan again, if the user lives in this cell.
func (tx *Tx) refreshPlanOf(id string) {
	if u, ok := activeAccount(tx, id); ok {
		tx.derivePlan(&u, entitlementsOf(u))
	}
}

// paidPlanEnded handles the timer of User.Period.
func (tx *Tx) paidPlanEnded(u User) {
	if u.Away == "" {
		tx.derivePlan(&u, entitlementsOf(u))
		return
	}
	// The user is frozen while it moves to another cell.
	period := *u.Period
	period.Due = tx.now() + int64(time.Minute)
	u.Period = &period
	setTimer(tx, period.Due, periodOver, store.Str(u.ID))
	users.Put(tx.Tx, store.Str(u.ID), u)
}

// derivePlan gives a user the best plan that it is entitled to, and stores the user.
func (tx *Tx) derivePlan(u *User, e Entitlements) {
	e.EarlierPeriods = slices.DeleteFunc(e.EarlierPeriods, func(period Period) bool {
		provider, id, _ := strings.Cut(period.Payment, " ")
		return period.Until <= tx.wall()-periodGrace || paymentOf(tx, provider, id).Detail != nil
	})
	candidates := slices.Clone(e.EarlierPeriods)
	for _, s := range subscriptionsOf(tx, u.ID) {
		candidates = append(candidates, Period{Plan: s.LifetimePlan})
		if s.ActiveAt(tx.wall()) {
			candidates = append(candidates, Period{Plan: s.Plan, Until: s.Until, Payment: s.Provider + " " + s.ID})
		}
		if e.Imported && s.Plan != "" && !s.Sandbox {
			e.Granted, e.Imported = "", false
		}
	}
	candidates = append(candidates, Period{Plan: e.Granted})
	if e.Override != "" {
		candidates = []Period{{Plan: e.Override}}
	}

	best := Period{Plan: firstPlan}
	for _, candidate := range candidates {
		_, exists := tx.current().Plans[candidate.Plan]
		order := cmp.Or(
			tx.comparePlans(candidate.Plan, best.Plan),
			compareBool(candidate.Until == 0, best.Until == 0),
			cmp.Compare(candidate.Until, best.Until),
		)
		if exists && order > 0 {
			best = candidate
		}
	}
	e.Derived = best.Plan
	u.Entitlements = &e
	tx.setPeriod(u, best)
	tx.changePlan(u, best.Plan)
	putIfChanged(tx, users, store.Str(u.ID), *u)
	tx.recountSubscriber(u.ID)
}

// setPeriod sets the timer that ends a paid plan. Only the best plan needs one: when it fires, the
// plan is derived again.
func (tx *Tx) setPeriod(u *User, period Period) {
	if old := u.Period; old != nil && old.Due > tx.now() {
		period.Due = old.Due
		if period == *old {
			return
		}
	}
	tx.endPeriod(u)
	if period.Until == 0 {
		return
	}
	period.Due = tx.now() + min(period.Until-tx.wall(), century) + periodGrace
	u.Period = &period
	setTimer(tx, period.Due, periodOver, store.Str(u.ID))
}

// mergeEntitlements gives an account the subscriptions and plans of a user that is merged into it.
func (tx *Tx) mergeEntitlements(from, into *User) {
	moved := subscriptionsOf(tx, from.ID)
	if len(moved) == 0 && from.Plan == firstPlan && from.Entitlements == nil {
		return
	}
	for _, s := range moved {
		s.User = into.ID
		subscriptions.Put(tx.Tx, s.key(), s)
	}
	theirs, mine := entitlementsOf(*from), entitlementsOf(*into)
	mine.EarlierPeriods = append(mine.EarlierPeriods, theirs.EarlierPeriods...)
	if tx.comparePlans(theirs.Granted, mine.Granted) > 0 {
		mine.Granted, mine.Imported = theirs.Granted, theirs.Imported
	}
	// The merged user's override must not hide a better plan that the account has.
	if mine.Override == "" && tx.comparePlans(theirs.Override, into.Plan) > 0 {
		mine.Override = theirs.Override
	}
	tx.endPeriod(from)
	from.Entitlements = nil
	tx.changePlan(from, firstPlan)
	tx.derivePlan(into, mine)
}

// comparePlans returns a positive number if plan a ranks above plan b. The free plan ranks above
// no plan, and below all others. Those rank by payments.plan_order, and then by their limits.
func (tx *Tx) comparePlans(a, b string) int {
	order := tx.paymentSettings().PlanOrder
	position := func(plan string) int {
		if i := slices.Index(order, plan); i >= 0 {
			return i
		}
		return len(order)
	}
	plans := tx.current().Plans
	return cmp.Or(
		compareBool(a != "", b != ""),
		compareBool(a != firstPlan, b != firstPlan),
		cmp.Compare(position(b), position(a)),
		cmp.Compare(plans[a].Weight, plans[b].Weight),
		cmp.Compare(plans[a].MaxConcurrency, plans[b].MaxConcurrency),
		cmp.Compare(plans[a].MaxItems, plans[b].MaxItems),
		cmp.Compare(b, a),
	)
}
