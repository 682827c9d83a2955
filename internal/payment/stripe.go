package payment

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/fsm"
)

// Stripe is the provider's name, in rows and addresses.
const Stripe = "stripe"

// The metadata that say whose a payment is and what it is for, on a checkout session, a payment or a subscription.
const (
	metaUser    = "stoker_user"
	metaProduct = "stoker_product"

	metaQuantity = "stoker_quantity"
)

// signatureAge is how old a signed event may be, as Stripe's own libraries have it.
const signatureAge = 5 * time.Minute

// ErrForged is that of an event which the provider has not sent.
var ErrForged = errors.New("does not match the secret that is shared with the provider")

// VerifyStripe holds the header Stripe-Signature against the body as it came. While a secret is rolled there are two signatures.
func VerifyStripe(secret, header string, body []byte, now time.Time) error {
	var at string
	var given []string
	for part := range strings.SplitSeq(header, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(part), "="); name {
		case "t":
			at = value
		case "v1":
			given = append(given, value)
		}
	}
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(at + "."))
	mac.Write(body)
	want := mac.Sum(nil)
	signed := slices.ContainsFunc(given, func(text string) bool {
		sum, err := hex.DecodeString(text)
		return err == nil && hmac.Equal(sum, want)
	})
	if !signed || secret == "" {
		return ErrForged
	}
	seconds, err := strconv.ParseInt(at, 10, 64)
	if age := now.Sub(time.Unix(seconds, 0)); err != nil || age.Abs() > signatureAge {
		return fmt.Errorf("was signed %v ago according to this node's clock, but the maximum is %v", age.Round(time.Second), signatureAge)
	}
	return nil
}

// stripeEvent is what is read of an event. Its object differs by type, and by the version of the API that the account has.
type stripeEvent struct {
	ID      string `json:"id"`
	Type    string `json:"type"`
	Created int64  `json:"created"`
	Data    struct {
		Object stripeObject `json:"object"`
	} `json:"data"`
}

type stripeObject struct {
	ID              string            `json:"id"`
	Mode            string            `json:"mode"`
	Status          string            `json:"status"`
	PaymentStatus   string            `json:"payment_status"`
	ClientReference string            `json:"client_reference_id"`
	Metadata        map[string]string `json:"metadata"`
	PaymentIntent   reference         `json:"payment_intent"`
	Invoice         reference         `json:"invoice"`
	Currency        string            `json:"currency"`
	Amount          int64             `json:"amount"`
	AmountTotal     int64             `json:"amount_total"`
	AmountPaid      int64             `json:"amount_paid"`
	AmountReceived  int64             `json:"amount_received"`
	AmountRefunded  int64             `json:"amount_refunded"`

	Subscription subscriptionDetails `json:"subscription_details"` // until 2025
	Parent       struct {
		Subscription subscriptionDetails `json:"subscription_details"` // since
	} `json:"parent"`
	Lines struct {
		Data []invoiceLine `json:"data"`
	} `json:"lines"`
	Payment struct {
		PaymentIntent reference `json:"payment_intent"`
	} `json:"payment"`
}

type subscriptionDetails struct {
	Metadata map[string]string `json:"metadata"`
}

type invoiceLine struct {
	Quantity int64             `json:"quantity"`
	Metadata map[string]string `json:"metadata"`
	Period   struct {
		End int64 `json:"end"`
	} `json:"period"`
	Price   reference `json:"price"` // until 2025
	Pricing struct {
		Details struct {
			Price reference `json:"price"`
		} `json:"price_details"`
	} `json:"pricing"` // since
}

// reference is an object's id, also where the account has its events filled in with the whole object.
type reference string

// UnmarshalJSON takes either.
func (r *reference) UnmarshalJSON(text []byte) error {
	var whole struct {
		ID string `json:"id"`
	}
	if err := json.Unmarshal(text, (*string)(r)); err != nil {
		err := json.Unmarshal(text, &whole)
		*r = reference(whole.ID)
		return err
	}
	return nil
}

// ReadStripe reads an event whose signature was verified.
func ReadStripe(body []byte) (Event, error) {
	out, err := identifyStripe(body)
	if err != nil {
		return out, err
	}
	var e stripeEvent
	if json.Unmarshal(body, &e) != nil {
		out.Unread = !stripeHasNoEffect(out.Type) || stripeParsers[out.Type] != nil
		return out, nil
	}
	o := e.Data.Object
	fact := fsm.BookPayment{Provider: Stripe, At: e.Created * int64(time.Second)}
	whole, none := int64(fsm.Whole), int64(0)
	switch e.Type {
	case "checkout.session.completed", "checkout.session.async_payment_succeeded":
		if o.PaymentStatus == "unpaid" || o.Mode == "setup" {
			return out, nil // async_payment_succeeded follows
		}
		fact.ID, fact.Paid, fact.Money = cmp.Or(string(o.PaymentIntent), string(o.Invoice), o.ID), true, money(o.AmountTotal, o.Currency)
		fact.User, fact.Product = cmp.Or(o.ClientReference, o.Metadata[metaUser]), o.Metadata[metaProduct]
		fact.Quantity = o.quantity()
		if o.Mode == "subscription" && o.Invoice != "" {
			fact.ID = string(o.Invoice)
		}
	case "payment_intent.succeeded":
		fact.ID, fact.Paid, fact.Money = cmp.Or(string(o.Invoice), o.ID), true, money(o.AmountReceived, o.Currency)
		fact.User, fact.Product, fact.Quantity = o.Metadata[metaUser], o.Metadata[metaProduct], o.quantity()
	case "invoice.paid", "invoice.payment_succeeded":
		fact.ID, fact.Paid, fact.Money = o.ID, true, money(o.AmountPaid, o.Currency)
		o.readInvoice(&fact)
	case "invoice_payment.paid":
		fact.ID, fact.Of = string(o.Payment.PaymentIntent), string(o.Invoice)
		if fact.ID == "" {
			return out, nil
		}
	case "charge.refunded":
		fact.ID = cmp.Or(string(o.Invoice), string(o.PaymentIntent), o.ID)
		fact.Refunded = whole
		if o.Amount > 0 && o.AmountRefunded < o.Amount {
			fact.Refunded = int64(float64(o.AmountRefunded) / float64(o.Amount) * fsm.Whole)
		}
	case "charge.dispute.created", "charge.dispute.updated", "charge.dispute.closed", "charge.dispute.funds_withdrawn", "charge.dispute.funds_reinstated":
		fact.ID, fact.Disputed = string(o.PaymentIntent), &whole
		if o.Status == "won" || o.Status == "prevented" || strings.HasPrefix(o.Status, "warning_") { // an inquiry moves no money
			fact.Disputed = &none
		}
	default:
		out.Unread = !stripeHasNoEffect(e.Type)
		return out, nil
	}
	if out.Unread = fact.ID == ""; !out.Unread {
		out.Fact = &fact
	}
	return out, nil
}

// stripeNeedless are events that change nothing here: those that are read tell the same, or more.
var stripeNeedless = []string{
	"account.", "balance.", "billing_portal.", "charge.succeeded", "charge.updated", "charge.pending", "charge.captured", "charge.failed", "charge.expired",
	"charge.refund.", "checkout.session.expired", "checkout.session.async_payment_failed", "coupon.", "credit_note.", "customer.", "invoice.", "invoiceitem.", "invoice_payment.",
	"payment_intent.", "payment_link.", "payment_method.", "payout.", "plan.", "price.", "product.", "promotion_code.", "refund.", "review.",
	"setup_intent.", "subscription_schedule.", "tax_rate.", "tax.",
}

// readInvoice reads whose an invoice is and for what: of several lines the one that lasts longest, since others settle a change of plan.
func (o stripeObject) readInvoice(fact *fsm.BookPayment) {
	all := []map[string]string{o.Metadata, o.Subscription.Metadata, o.Parent.Subscription.Metadata}
	for _, l := range o.Lines.Data {
		all = append(all, l.Metadata)
		if until := l.Period.End * int64(time.Second); until > fact.Until {
			fact.Until, fact.Quantity, fact.Product = until, l.Quantity, cmp.Or(string(l.Price), string(l.Pricing.Details.Price))
		}
	}
	for _, m := range all {
		fact.User = cmp.Or(fact.User, m[metaUser])
	}
}

// quantity is how many were bought; 0: nothing says it.
func (o stripeObject) quantity() int64 {
	n, err := strconv.ParseInt(o.Metadata[metaQuantity], 10, 32)
	if err != nil {
		return 0
	}
	return n
}

// wholeMoney are currencies without a smaller unit; https://docs.stripe.com/currencies lists them.
// Its special cases, ISK and UGX, have no smaller unit either, but the API gives them two decimals.
const wholeMoney = " bif clp djf gnf jpy kmf krw mga pyg rwf vnd vuv xaf xof xpf "

// threeDecimalMoney are the currencies whose smallest unit is a thousandth.
const threeDecimalMoney = " bhd jod kwd omr tnd "

// money writes an amount in a currency's smallest unit.
func money(amount int64, currency string) string {
	if currency == "" {
		return ""
	}
	if strings.Contains(wholeMoney, " "+currency+" ") {
		return fmt.Sprintf("%d %s", amount, strings.ToUpper(currency))
	}
	if strings.Contains(threeDecimalMoney, " "+currency+" ") {
		return fmt.Sprintf("%d.%03d %s", amount/1000, amount%1000, strings.ToUpper(currency))
	}
	return fmt.Sprintf("%d.%02d %s", amount/100, amount%100, strings.ToUpper(currency))
}
