package fsm

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/akfldk1028/stoker/store"
)

// PaymentSource ranks the events that report a payment as paid. The lines of the highest source
// are the ones that count.
type PaymentSource int

// The sources, from the least to the most detailed. Zero means that the payment is not known to be paid.
const (
	SourceCharge         PaymentSource = 1 // metadata on a charge
	SourceSummary        PaymentSource = 2 // a checkout session, or a snapshot of a customer
	SourcePartialInvoice PaymentSource = 3 // an invoice of which some lines are missing
	SourceInvoice        PaymentSource = 4 // a complete invoice, or a store's transaction
)

// LineKind determines the credits of a PaymentLine.
type LineKind string

// The kinds of lines.
const (
	// LinePurchase is a one-time purchase. Its plan has no end.
	LinePurchase LineKind = "purchase"
	// LinePeriod is a full billing period.
	LinePeriod LineKind = "period"
	// LineStorePeriod is a full billing period in a store that returns the unused part without an
	// event when the subscriber switches products.
	LineStorePeriod LineKind = "store_period"
	// LineFirstPeriod is the first period of a Google Play subscription. It is a full period unless
	// it is a prorated upgrade of another subscription.
	LineFirstPeriod LineKind = "first_period"
	// LineProration is part of a billing period. A negative quantity returns unused time.
	LineProration LineKind = "proration"
	// LineTrial grants the plan and, once for each subscription, the product's trial credits.
	LineTrial LineKind = "trial"
	// LinePlanOnly grants the plan and no credits, as for a member of the buyer's family.
	LinePlanOnly LineKind = "plan_only"
)

// PaymentLine is one product on a payment.
type PaymentLine struct {
	Kind     LineKind `cbor:"1,keyasint"`
	Product  string   `cbor:"2,keyasint"` // the provider's ID
	Quantity int64    `cbor:"3,keyasint"`
	Start    int64    `cbor:"4,keyasint,omitempty"` // wall clock, ns; 0 if unknown
	End      int64    `cbor:"5,keyasint,omitempty"` // wall clock, ns; 0 if there is no period

	// Price is the product as it was configured when the line first matched one. Later deploys do
	// not change it. The state machine sets it.
	Price *Product `cbor:"6,keyasint,omitempty"`
}

// ReversalKind is a way in which money returns to the customer.
type ReversalKind string

// The kinds of reversals.
const (
	ReversalRefund       ReversalKind = "refund"        // the total refunded at one time
	ReversalFailedRefund ReversalKind = "failed_refund" // one refund that never reached the customer
	ReversalDispute      ReversalKind = "dispute"       // its state at one time; zero if it was won
)

// Reversal is a fact about money that was returned. It has either a share or an amount.
type Reversal struct {
	Kind     ReversalKind `cbor:"1,keyasint"`
	ID       string       `cbor:"2,keyasint,omitempty"` // of the dispute or the failed refund
	At       int64        `cbor:"3,keyasint"`           // wall clock, ns
	Share    int64        `cbor:"4,keyasint,omitempty"` // of Whole
	Amount   int64        `cbor:"5,keyasint,omitempty"` // in the smallest unit of Currency
	Currency string       `cbor:"6,keyasint,omitempty"`
	Closed   bool         `cbor:"7,keyasint,omitempty"` // wins against an open dispute with the same At
}

// PaymentFact is what one event reports about a payment.
type PaymentFact struct {
	IDs    []string      `cbor:"1,keyasint"` // all identify this payment; a new row is stored under the first
	Source PaymentSource `cbor:"2,keyasint,omitempty"`
	Lines  []PaymentLine `cbor:"3,keyasint,omitempty"`
	Money  string        `cbor:"4,keyasint,omitempty"` // such as "4.99 EUR"

	// BadQuantity reports that the metadata states a quantity outside 1 to MaxStatedQuantity.
	BadQuantity bool `cbor:"5,keyasint,omitempty"`

	Reversals []Reversal `cbor:"6,keyasint,omitempty"`

	// Earlier levels stored all periods with the same transaction ID as one payment. If that row
	// exists under SharedID and lasts until PeriodEnd, it is this payment.
	SharedID  string `cbor:"7,keyasint,omitempty"`
	PeriodEnd int64  `cbor:"8,keyasint,omitempty"`
}

// PaymentDetail is the part of a Payment that exists from levelSubscriptions on.
type PaymentDetail struct {
	Source       PaymentSource `cbor:"1,keyasint,omitempty"`
	Lines        []PaymentLine `cbor:"2,keyasint,omitempty"`
	BadQuantity  bool          `cbor:"3,keyasint,omitempty"`
	PaidAt       int64         `cbor:"4,keyasint,omitempty"` // wall clock, ns: the latest report of it
	Reversals    []Reversal    `cbor:"5,keyasint,omitempty"` // sorted
	Subscription string        `cbor:"6,keyasint,omitempty"`
	Store        string        `cbor:"7,keyasint,omitempty"`
	Sandbox      bool          `cbor:"8,keyasint,omitempty"`
	TestersOnly  bool          `cbor:"9,keyasint,omitempty"`

	AssignedProduct string `cbor:"10,keyasint,omitempty"` // by an operator
	Dismissed       bool   `cbor:"11,keyasint,omitempty"` // by an operator
	Elsewhere       bool   `cbor:"12,keyasint,omitempty"` // the user has moved to another cell

	FixedWorth   bool  `cbor:"13,keyasint,omitempty"` // an earlier level credited it, so Worth stays
	SettledShare int64 `cbor:"14,keyasint,omitempty"` // the reversed share that Back reflects

	// What the metadata of a one-time purchase states. It applies if the payment's invoice has one
	// line, and that line's price is not a configured product.
	StatedProduct  string `cbor:"15,keyasint,omitempty"`
	StatedQuantity int64  `cbor:"16,keyasint,omitempty"`
}

const maxReversals = 200

var (
	paymentsBySubscription = store.NewIndex(payments, "payments_by_subscription", func(_ store.Key, p Payment) []store.Key {
		if p.Detail == nil {
			return nil
		}
		return []store.Key{paymentKey(p.Provider, p.SubscriptionID())}
	})
	paymentsUncredited = store.NewIndex(payments, "payments_uncredited", func(_ store.Key, p Payment) []store.Key {
		if !p.Open() || !p.Paid || p.Sandbox() || p.lost() == Whole {
			return nil
		}
		return []store.Key{store.Uint(uint64(p.At))}
	})
	paymentNamesByPayment = store.NewIndex(paymentNames, "payment_names_by_payment", func(k store.Key, id string) []store.Key {
		provider, _ := k.PopStr()
		return []store.Key{paymentKey(provider, id)}
	})
)

// SubscriptionID returns the ID of the payment's subscription. A payment without one is settled as
// a subscription of its own, under its own ID.
func (p Payment) SubscriptionID() string {
	if p.Detail == nil {
		return p.ID
	}
	return cmp.Or(p.Detail.Subscription, p.ID)
}

// Sandbox reports whether the payment was made in a test environment.
func (p Payment) Sandbox() bool { return p.Detail != nil && p.Detail.Sandbox }

// Open reports whether the payment has a problem that an operator of this cell has not dismissed.
func (p Payment) Open() bool {
	return p.Problem != "" && (p.Detail == nil || !p.Detail.Dismissed && !p.Detail.Elsewhere)
}

// UncreditedPayments counts the open payments for which real money was received and kept.
func (v *View) UncreditedPayments() int { return paymentsUncredited.Len(v, "") }

func (f *PaymentFact) validate() *Refusal {
	if f == nil {
		return nil
	}
	if len(f.IDs) == 0 {
		return invalid("id", "must not be empty")
	}
	detail := PaymentDetail{Lines: f.Lines, Reversals: f.Reversals}
	return cmp.Or(
		required("id", f.IDs...),
		atMostEntries("id", len(f.IDs), maxEventNames),
		tooLong("payment", append([]string{f.Money, f.SharedID}, f.IDs...)...),
		detail.validate(),
	)
}

func (d *PaymentDetail) validate() *Refusal {
	for _, line := range d.Lines {
		if r := tooLong("product", line.Product, string(line.Kind)); r != nil {
			return r
		}
		if line.Start < 0 || line.End < 0 {
			return invalid("period", "is negative")
		}
	}
	for _, reversal := range d.Reversals {
		if r := tooLong("payment", reversal.ID, reversal.Currency, string(reversal.Kind)); r != nil {
			return r
		}
		if reversal.Share < 0 || reversal.Share > Whole || reversal.Amount < 0 {
			return invalid("refunded", "must be between %d and %d", 0, Whole)
		}
	}
	return cmp.Or(
		tooLong("payment", d.Subscription, d.Store, d.AssignedProduct, d.StatedProduct),
		atMostEntries("lines", len(d.Lines), MaxPaymentLines),
		atMostEntries("refunded", len(d.Reversals), maxReversals),
	)
}

// storedPayments returns the rows that the event's payment IDs refer to, in the order of the IDs.
func (c RecordPaymentEvent) storedPayments(r store.Reader) []Payment {
	if c.Payment == nil {
		return nil
	}
	ids := c.Payment.IDs
	shared := paymentOf(r, c.Provider, c.Payment.SharedID)
	if shared.At != 0 && c.Payment.PeriodEnd <= shared.Until {
		ids = []string{shared.ID}
	}
	return paymentsByID(r, c.Provider, ids)
}

func paymentsByID(r store.Reader, provider string, ids []string) []Payment {
	var found []Payment
	for _, id := range ids {
		p := paymentOf(r, provider, id)
		isSame := func(other Payment) bool { return other.ID == p.ID }
		if p.At != 0 && !slices.ContainsFunc(found, isSame) {
			found = append(found, p)
		}
	}
	return found
}

// recordPayment merges the event and all stored rows of the same payment into one row.
func (tx *Tx) recordPayment(c RecordPaymentEvent, user string, stored []Payment) Payment {
	p := Payment{Provider: c.Provider, ID: c.Payment.IDs[0], At: max(tx.wall(), 1), Detail: &PaymentDetail{}}
	var replacedGroups []string
	for i, row := range stored {
		row = tx.withDetail(row)
		if row.Detail.Subscription == "" {
			replacedGroups = append(replacedGroups, row.ID)
		}
		if i == 0 {
			p = row
			continue
		}
		p = tx.joinPayments(p, row)
	}
	if ids := c.Payment.IDs; len(ids) > 1 && p.ID != ids[0] && !p.Booked {
		// No ledger entry refers to the row yet, so it can take the preferred ID.
		previous := p
		p.ID = ids[0]
		replacePayment(tx, previous, p)
	}
	p.merge(tx, c.reportedPayment(user))
	putPayment(tx, p)
	if c.Payment.SharedID != p.ID {
		for _, id := range c.Payment.IDs {
			addPaymentName(tx, p, id)
		}
	}
	for _, id := range replacedGroups {
		tx.absorbSubscription(p.Provider, id, p.SubscriptionID())
	}
	return p
}

// reportedPayment returns the row that the event alone would create.
func (c RecordPaymentEvent) reportedPayment(user string) Payment {
	fact := c.Payment
	detail := &PaymentDetail{
		Source: fact.Source, BadQuantity: fact.BadQuantity, Reversals: fact.Reversals,
		Store: c.Store, Sandbox: c.Sandbox, TestersOnly: c.TestersOnly,
	}
	for _, line := range fact.Lines {
		line.Price = nil
		detail.Lines = append(detail.Lines, line)
	}
	isSummary := fact.Source < SourcePartialInvoice && len(fact.Lines) == 1 && !fact.BadQuantity
	if isSummary && fact.Lines[0].Kind == LinePurchase {
		detail.StatedProduct, detail.StatedQuantity = fact.Lines[0].Product, fact.Lines[0].Quantity
	}
	if c.Subscription != nil {
		detail.Subscription = c.Subscription.ID
	}
	p := Payment{Money: fact.Money, Detail: detail}
	if fact.Source > 0 {
		p.User, detail.PaidAt = user, c.At
	}
	return p
}

// joinPayments merges two rows that turned out to be one payment. If both were credited, it takes
// the duplicate back, unless an earlier level credited both.
func (tx *Tx) joinPayments(kept, dropped Payment) Payment {
	if dropped.Booked && !kept.Booked || dropped.Detail.FixedWorth && !kept.Detail.FixedWorth {
		kept, dropped = dropped, kept
	}
	if dropped.Detail.FixedWorth && sameAccount(tx, kept.User, dropped.User) {
		kept.Worth += dropped.Worth
		kept.Back += dropped.Back
		kept.Short += dropped.Short
		kept.Owed += dropped.Owed
	} else if dropped.Booked && !dropped.Detail.FixedWorth {
		if u, ok := activeAccount(tx, dropped.User); ok {
			tx.adjustCredits(&u, dropped.Back-dropped.Worth, kept.ref())
			tx.collectDebt(&u, kept.ref())
			users.Put(tx.Tx, store.Str(u.ID), u)
		}
	}
	kept.merge(tx, dropped)
	kept.At = min(kept.At, dropped.At)
	replacePayment(tx, dropped, kept)
	return kept
}

// replacePayment deletes a row and makes all of its IDs refer to another payment.
func replacePayment(tx *Tx, dropped, kept Payment) {
	payments.Delete(tx.Tx, paymentKey(dropped.Provider, dropped.ID))
	tx.uncountPayment(dropped)
	for _, id := range append(otherPaymentIDs(tx, dropped), dropped.ID) {
		addPaymentName(tx, kept, id)
	}
}

func addPaymentName(tx *Tx, p Payment, id string) {
	key := paymentKey(p.Provider, id)
	if id == p.ID {
		paymentNames.Delete(tx.Tx, key)
		return
	}
	putIfChanged(tx, paymentNames, key, p.ID)
}

func otherPaymentIDs(r store.Reader, p Payment) []string {
	var ids []string
	for k := range paymentNamesByPayment.Scan(r, paymentKey(p.Provider, p.ID)) {
		_, rest := k.PopStr()
		id, _ := rest.PopStr()
		ids = append(ids, id)
	}
	return ids
}

// merge adds the facts of another row of the same payment. It leaves the credits alone.
func (p *Payment) merge(r store.Reader, other Payment) {
	mine, theirs := p.Detail, other.Detail
	if p.User == "" || !p.Booked && !isUser(r, p.User) && isUser(r, other.User) {
		p.User = other.User
	}
	replace := theirs.Source > mine.Source
	if replace {
		mine.Source = theirs.Source
		p.Money = cmp.Or(other.Money, p.Money)
	}
	// An event that names no product does not erase one that is known, unless it is an invoice.
	namesProducts := len(theirs.Lines) > 0 || theirs.Source >= SourcePartialInvoice
	if replace && namesProducts || len(mine.Lines) == 0 && mine.Source < SourcePartialInvoice {
		mine.Lines = withPrices(theirs.Lines, mine.Lines)
		mine.BadQuantity = theirs.BadQuantity
	}
	p.Money = cmp.Or(p.Money, other.Money)
	p.Paid = mine.Source > 0
	mine.PaidAt = max(mine.PaidAt, theirs.PaidAt)
	mine.Subscription = cmp.Or(mine.Subscription, theirs.Subscription)
	mine.AssignedProduct = cmp.Or(mine.AssignedProduct, theirs.AssignedProduct)
	if mine.StatedProduct == "" {
		mine.StatedProduct, mine.StatedQuantity = theirs.StatedProduct, theirs.StatedQuantity
	}
	mine.Store = max(mine.Store, theirs.Store)
	mine.Sandbox = mine.Sandbox || theirs.Sandbox
	mine.TestersOnly = mine.TestersOnly || theirs.TestersOnly
	mine.Reversals = mergeReversals(mine.Reversals, theirs.Reversals)
	p.Refunded, p.Disputed = p.reversedShares()
}

// withPrices returns lines, with the price that an earlier line had for the same product.
func withPrices(lines, earlier []PaymentLine) []PaymentLine {
	lines = slices.Clone(lines)
	for i := range lines {
		for _, old := range earlier {
			if old.Product == lines[i].Product && old.Price != nil {
				lines[i].Price = old.Price
			}
		}
	}
	return lines
}

// mergeReversals returns the sorted union, with only the latest state of each dispute.
func mergeReversals(a, b []Reversal) []Reversal {
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(x, y Reversal) int {
		return cmp.Or(
			cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.ID, y.ID), cmp.Compare(x.At, y.At), compareBool(x.Closed, y.Closed),
			cmp.Compare(x.Share, y.Share), cmp.Compare(x.Amount, y.Amount), cmp.Compare(x.Currency, y.Currency),
		)
	})
	var merged []Reversal
	for _, reversal := range all {
		if n := len(merged); n > 0 {
			last := merged[n-1]
			sameSubject := last.Kind == reversal.Kind && last.ID == reversal.ID
			if last == reversal || sameSubject && reversal.Kind != ReversalRefund {
				merged = merged[:n-1]
			}
		}
		merged = append(merged, reversal)
	}
	if excess := len(merged) - maxReversals; excess > 0 {
		// Refunds sort last, and each total includes the earlier ones.
		first := slices.IndexFunc(merged, func(r Reversal) bool { return r.Kind == ReversalRefund })
		first = min(max(first, 0), maxReversals)
		merged = slices.Delete(merged, first, first+excess)
	}
	return merged
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// reversedShares returns the refunded and the disputed share of the payment.
func (p *Payment) reversedShares() (refunded, disputed int64) {
	reversals := p.Detail.Reversals
	for _, reversal := range reversals {
		switch reversal.Kind {
		case ReversalRefund:
			// A total still includes the refunds that failed after it was reported.
			total := reversal.Share
			for _, failed := range reversals {
				if failed.Kind == ReversalFailedRefund && failed.At >= reversal.At {
					total -= p.shareOf(failed)
				}
			}
			refunded = max(refunded, total)
		case ReversalDispute:
			// Earlier levels stored one dispute without an ID. A newer report replaces it.
			isNewer := func(other Reversal) bool {
				later := other.At > reversal.At || other.At == reversal.At && other.Closed
				return other.Kind == ReversalDispute && other.ID != "" && later
			}
			if reversal.ID == "" && slices.ContainsFunc(reversals, isNewer) {
				continue
			}
			if reversal.ID != "" && !reversal.Closed && reversal.At <= p.Argued {
				continue
			}
			disputed += p.shareOf(reversal)
		}
	}
	return refunded, min(disputed, Whole)
}

// shareOf converts a reversal to a share. An amount that cannot be compared with the price counts
// as the whole payment.
func (p *Payment) shareOf(reversal Reversal) int64 {
	if reversal.Amount == 0 {
		return reversal.Share
	}
	price, currency := p.price()
	if price == 0 || currency != reversal.Currency {
		return Whole
	}
	return prorate(Whole, reversal.Amount, price)
}

// price returns Money without its decimal point. The amount is 0 if it is unknown or negative.
func (p *Payment) price() (amount int64, currency string) {
	number, currency, _ := strings.Cut(p.Money, " ")
	amount, err := strconv.ParseInt(strings.Replace(number, ".", "", 1), 10, 64)
	if err != nil {
		return 0, currency
	}
	return max(amount, 0), currency
}

// withDetail converts a row of an earlier level. The conversion changes neither its credits nor
// its plan. The caller stores the row and settles its subscription.
func (tx *Tx) withDetail(p Payment) Payment {
	if p.Detail != nil {
		return p
	}
	detail := &PaymentDetail{FixedWorth: p.Booked, SettledShare: p.lost()}
	if p.Paid {
		detail.Source = SourceCharge
		detail.Lines = summaryLines(p.Product, p.Quantity, p.Until)
	}
	if len(detail.Lines) > 0 && strings.HasPrefix(p.ID, "in_") {
		// A Stripe invoice without an end is a subscription of which only the checkout session
		// arrived. It must not become a lifetime purchase.
		detail.Lines[0].Kind = LinePeriod
	}
	if p.Booked && len(detail.Lines) > 0 {
		detail.Lines[0].Price = &Product{Plan: tx.planOfEarlierPayment(p)}
	}
	var reversals []Reversal
	if p.Refunded > 0 {
		reversals = append(reversals, Reversal{Kind: ReversalRefund, Share: p.Refunded})
	}
	if p.Argued > 0 || p.Disputed > 0 {
		reversals = append(reversals, Reversal{Kind: ReversalDispute, At: p.Argued, Share: p.Disputed})
	}
	detail.Reversals = mergeReversals(reversals, nil)
	p.Detail = detail
	return p
}

// planOfEarlierPayment returns the plan that a payment of an earlier level stands for.
func (tx *Tx) planOfEarlierPayment(p Payment) string {
	u, _ := accountOf(tx, p.User)
	for _, period := range entitlementsOf(u).EarlierPeriods {
		if period.Payment == p.ref() {
			return period.Plan
		}
	}
	return tx.paymentSettings().Products[p.Product].Plan
}

// summaryLines returns the line of a payment that is known only by its product.
func summaryLines(product string, quantity, until int64) []PaymentLine {
	if product == "" {
		return nil
	}
	line := PaymentLine{Kind: LinePurchase, Product: product, Quantity: max(quantity, 1)}
	if until > 0 {
		line.Kind, line.End = LinePeriod, until
	}
	return []PaymentLine{line}
}

func putPayment(tx *Tx, p Payment) {
	putIfChanged(tx, payments, paymentKey(p.Provider, p.ID), p)
	tx.recountPayment(p)
}

// putIfChanged skips the write if the row is already stored, as it is for a repeated event.
func putIfChanged[V any](tx *Tx, table *store.Table[V], key store.Key, row V) {
	if !slices.Equal(table.Bytes(tx, key), encode(row)) {
		table.Put(tx.Tx, key, row)
	}
}
