package handlers

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"iter"
	"net/url"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/payment"
	"github.com/akfldk1028/stoker/node"
)

var paymentRoutes = []route{
	on("POST", "/payments/stripe", anyone, 200, (*Server).hearStripe, &spec{
		id: "hearStripe", summary: "What Stripe tells of payments",
		about: "An event as Stripe's webhooks send it, signed with the secret payments.stripe.webhook (Stripe-Signature). It may come " +
			"again and in any order. Any answer but 200 has Stripe send it again later.",
		refuses: []fsm.Code{fsm.AuthInvalidToken, fsm.FeatureLevel, fsm.UserMoved, fsm.MoveConflict},
		answer:  `{"event": "evt_1NG8Du2eZvKYlo2CUI79vXWy", "payment": "pi_1NG8Du2eZvKYlo2C", "problem": ""}`,
	}),
	on("POST", "/payments/revenuecat", anyone, 200, (*Server).hearRevenueCat, &spec{
		id: "hearRevenueCat", summary: "What RevenueCat tells of payments",
		about: "An event as RevenueCat's webhooks send it, with the secret payments.revenuecat.webhook as their Authorization header. " +
			"The App Store and Google Play come through it.",
		refuses: []fsm.Code{fsm.AuthInvalidToken, fsm.FeatureLevel, fsm.UserMoved, fsm.MoveConflict},
		answer:  `{"event": "12345678-1234-1234-1234-123456789012", "payment": "123456789012345", "problem": ""}`,
	}),
	on("POST", "/payments/checkout", user, 200, (*Server).checkout, &spec{
		id: "checkout", summary: "A page of Stripe's on which the caller pays", keyed: true,
		about:   "The credits are booked when Stripe has told that it is paid, seconds after.",
		example: `{"product": "price_1MoBy5LkdIwHu7ixZhnattbh", "quantity": 1}`,
		answer:  `{"url": "https://checkout.stripe.com/c/pay/cs_test_a1"}`,
	}),
	onView("GET", "/admin/payments", adminRead, 200, (*Server).adminPayments, &spec{
		id: "adminPayments", summary: "Payments, newest first",
		about: "With open=true those that are not booked, and the events of providers that nobody here has understood.",
		answer: `{"payments": [{"provider": "stripe", "id": "pi_1", "user_id": "u_a2b3c4d5e6f7g2h3i4j5", "product": "price_1", "quantity": 1,
			"price": "4.99 EUR", "credits": 100, "taken_back": 0, "spent": 0, "booked": true, "problem": "",
			"created_at": "2025-01-02T03:04:05.678Z", "url": "https://dashboard.stripe.com/payments/pi_1"}], "unread": [], "next_cursor": null}`,
	}),
	on("POST", "/admin/payments/{provider}/{id}/mend", admin, 200, (*Server).adminMendPayment, &spec{
		id: "adminMendPayment", summary: "Book a payment that could not be booked", keyed: true,
		about:   "With a user or a product it is theirs; with neither it is tried again, as after a deploy that names its product.",
		example: `{"user_id": "u_a2b3c4d5e6f7g2h3i4j5"}`,
		refuses: []fsm.Code{fsm.FeatureLevel, fsm.UserMoved},
	}),
	on("POST", "/admin/payments/reconcile", admin, 200, (*Server).adminReconcile, &spec{
		id: "adminReconcile", summary: "Ask Stripe what was paid, and book what is missing",
		about:   "A hundred of Stripe's events at once, newest first; it has those of 30 days.",
		example: `{"since": "2025-01-02T03:04:05.678Z"}`,
		answer:  `{"events": 12, "booked": [], "open": [], "after": ""}`,
	}),
}

// The secrets that are shared with providers.
const (
	stripeWebhook     = fsm.PaymentSecrets + "stripe.webhook"
	stripeKey         = fsm.PaymentSecrets + "stripe.key"
	revenueCatWebhook = fsm.PaymentSecrets + "revenuecat.webhook"
)

// shared gives a secret that a provider has, too.
func (s *Server) shared(c *call, name string) (string, error) {
	secret, err := s.node.Secret(c, name)
	if errors.Is(err, node.ErrNoSecret) {
		return "", fsm.Refuse(fsm.NotFound, "there is no secret %s: `stoker secret put %s` puts it", name, name)
	}
	return strings.TrimSpace(string(secret)), err
}

func (s *Server) hearStripe(c *call, _ nothing) (out client.PaymentHeard, err error) {
	secret, err := s.shared(c, stripeWebhook)
	if err != nil {
		return out, err
	}
	if err := payment.VerifyStripe(secret, c.header("Stripe-Signature"), c.sent, s.node.Now()); err != nil {
		return out, c.forged(err)
	}
	e, err := payment.ReadStripe(c.body)
	return s.hear(c, e, err)
}

func (s *Server) hearRevenueCat(c *call, _ nothing) (out client.PaymentHeard, err error) {
	secret, err := s.shared(c, revenueCatWebhook)
	if err != nil {
		return out, err
	}
	if err := payment.VerifyRevenueCat(secret, c.header("Authorization")); err != nil {
		return out, c.forged(err)
	}
	sold := c.local().Settings().Payments
	e, err := payment.ReadRevenueCat(c.body, sold != nil && sold.Sandbox)
	return s.hear(c, e, err)
}

func (c *call) forged(err error) error {
	c.guessed()
	return fsm.Refuse(fsm.AuthInvalidToken, "the event %v", err)
}

// hear books what an event tells.
func (s *Server) hear(c *call, e payment.Event, err error) (client.PaymentHeard, error) {
	if err != nil {
		return client.PaymentHeard{}, invalid("body", "%v", err)
	}
	p, err := s.book(c, e)
	return client.PaymentHeard{Event: e.ID, Payment: p.ID, Problem: p.Problem.String()}, err
}

// book has an event's fact booked; the payment is blank where there is none.
func (s *Server) book(c *call, e payment.Event) (fsm.Payment, error) {
	c.by = e.Provider
	if e.Fact == nil {
		if !e.Unread {
			return fsm.Payment{}, nil
		}
		_, err := apply(c, fsm.KeepEvent{Provider: e.Provider, ID: clip(e.ID), Type: clip(e.Type), Body: e.Short()})
		return fsm.Payment{}, err
	}
	fact := *e.Fact
	for i, id := range e.Users {
		if i == 0 {
			fact.User = id
		}
		if _, known := c.local().User(id); known {
			fact.User = id
			break
		}
	}
	return apply(c, fact)
}

// checkout opens a page of Stripe's for the caller.
func (s *Server) checkout(c *call, in client.CheckoutRequest) (out client.Checkout, err error) {
	v, err := c.view()
	if err != nil {
		return out, err
	}
	sold := v.Settings().Payments
	if sold == nil || sold.ReturnTo == "" {
		return out, fsm.Refuse(fsm.NotFound, "nothing is sold here: payments.stripe.return_to is not in the configuration")
	}
	product, known := sold.Products[in.Product]
	if !known {
		return out, invalid("product", "no product %.80q is in the configuration", in.Product)
	}
	key, err := s.shared(c, stripeKey)
	if err != nil {
		return out, err
	}
	idem := c.id
	if mine := c.header(headerKey); mine != "" {
		sum := sha256.Sum256([]byte(c.user + " " + mine))
		idem = hex.EncodeToString(sum[:])
	}
	out.URL, err = s.cfg.Stripe.Checkout(c, key, idem, payment.Checkout{
		User: c.user, Product: in.Product, Quantity: in.Quantity, Subscription: product.Plan != "", ReturnTo: sold.ReturnTo,
	})
	return out, fromStripe(err)
}

// fromStripe tells what does not go away from what may.
func fromStripe(err error) error {
	var no *payment.Refused
	switch {
	case err == nil:
		return nil
	case errors.As(err, &no):
		return invalid("product", "%v", err)
	}
	return fsm.Refuse(fsm.Unavailable, "%v", err)
}

// paymentMark is the payment behind which a list goes on.
type paymentMark struct{ provider, id string }

func (m *paymentMark) parse(text string) error {
	var ok bool
	if m.provider, m.id, ok = strings.Cut(text, " "); !ok {
		return notOurs("cursor")
	}
	return nil
}

type paymentsOf struct {
	User   string      `query:"user" doc:"only this user's"`
	Open   bool        `query:"open" schema:"boolean" doc:"only those that are not booked"`
	Cursor paymentMark `query:"cursor" schema:"string" doc:"where the last page ended"`
	Limit  lines       `query:"limit" doc:"50 at most"`
}

// adminPayments lists payments, newest first.
func (s *Server) adminPayments(c *call, v *fsm.View, in paymentsOf) (out paged[client.PaymentPage], err error) {
	var from *fsm.Payment
	if in.Cursor.id != "" {
		p, ok := v.PaymentOf(in.Cursor.provider, in.Cursor.id)
		if !ok {
			return out, notOurs("cursor")
		}
		from = &p
	}
	rows := v.Payments("", in.Open, from)
	if in.User != "" && !in.Open {
		rows = withAliases(v, in.User, func(user string) iter.Seq[fsm.Payment] { return v.Payments(user, false, from) }, func(a, b fsm.Payment) bool {
			return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Provider, b.Provider), cmp.Compare(a.ID, b.ID)) > 0
		})
	}
	for p := range rows {
		if n := len(out.List.Payments); n == in.Limit.most() {
			out.Next = new(out.List.Payments[n-1].Provider + " " + out.List.Payments[n-1].ID)
			break
		}
		out.List.Payments = append(out.List.Payments, paymentOf(p))
	}
	if in.Open && from == nil {
		for _, e := range v.UnreadEvents() {
			out.List.Unread = append(out.List.Unread, client.ProviderEvent{Provider: e.Provider, ID: e.ID, Type: e.Type, CreatedAt: stamp(e.At), Body: e.Body})
		}
	}
	return out, nil
}

func paymentOf(p fsm.Payment) client.Payment {
	out := client.Payment{
		Provider: p.Provider, ID: p.ID, UserID: p.User, Product: p.Product, Quantity: p.Quantity, Price: p.Money, Credits: p.Worth,
		TakenBack: p.Back, Spent: p.Short, Booked: p.Booked, Problem: p.Problem.String(), CreatedAt: stamp(p.At),
	}
	if p.Provider == payment.Stripe {
		kind := "payments"
		if strings.HasPrefix(p.ID, "in_") {
			kind = "invoices"
		}
		out.URL = "https://dashboard.stripe.com/" + kind + "/" + url.PathEscape(p.ID)
	}
	return out
}

type mending struct {
	Provider string `path:"provider" doc:"stripe or revenuecat"`
	ID       string `path:"id" doc:"of the payment, as the provider has it"`
	Body     client.PaymentMend
}

// adminMendPayment books what could not be booked.
func (s *Server) adminMendPayment(c *call, in mending) (client.Payment, error) {
	p, err := apply(c, fsm.MendPayment{Provider: clip(in.Provider), ID: clip(in.ID), User: in.Body.UserID, Product: in.Body.Product})
	return paymentOf(p), err
}

// adminReconcile asks Stripe for its events and books what they tell.
func (s *Server) adminReconcile(c *call, in client.ReconcileRequest) (out client.Reconciled, err error) {
	key, err := s.shared(c, stripeKey)
	if err != nil {
		return out, err
	}
	if in.Since.IsZero() {
		in.Since = s.node.Now().Add(-7 * 24 * time.Hour)
	}
	events, next, err := s.cfg.Stripe.Events(c, key, in.Since, in.After)
	if err != nil {
		return out, fromStripe(err)
	}
	out.Events, out.After = len(events), next
	by := c.by
	defer func() { c.by = by }()
	seen := map[string]bool{}
	for _, body := range events {
		e, err := payment.ReadStripe(bytes.TrimSpace(body))
		if err != nil {
			return out, invalid("events", "%v", err)
		}
		if e.Fact == nil {
			continue
		}
		was, _ := c.local().PaymentOf(payment.Stripe, e.Fact.ID)
		p, err := s.book(c, e)
		if err != nil {
			return out, err
		}
		switch {
		case seen[p.ID]:
		case p.Problem != "":
			out.Open = append(out.Open, paymentOf(p))
		case p.Booked != was.Booked || p.Back != was.Back:
			out.Booked = append(out.Booked, paymentOf(p))
		default:
			continue
		}
		seen[p.ID] = true
	}
	return out, nil
}
