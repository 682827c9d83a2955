package handlers

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/payment"
)

// shop is a house that sells, and what stands for Stripe.
type shop struct {
	*house
	asked  chan url.Values // what Stripe was asked for
	events []json.RawMessage
}

func newShop(t *testing.T) *shop {
	s := &shop{asked: make(chan url.Values, 10)}
	stripe := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer sk_test_1" {
			http.Error(w, `{"error":{"message":"Invalid API Key provided"}}`, http.StatusUnauthorized)
			return
		}
		if r.URL.Path == "/v1/events" {
			json.NewEncoder(w).Encode(map[string]any{"data": s.events, "has_more": false})
			return
		}
		r.ParseForm()
		r.Form.Set("key", r.Header.Get("Idempotency-Key"))
		s.asked <- r.Form
		fmt.Fprint(w, `{"id":"cs_1","url":"https://checkout.stripe.com/c/pay/cs_1"}`)
	}))
	t.Cleanup(stripe.Close)
	s.house = newHouse(t, func(_ *fsm.Settings, c *Config) { c.Stripe = payment.NewClient(stripe.URL) })
	set := maps.Clone(s.settings())
	set["payments"] = m{"stripe": m{"return_to": "https://app.example.org/paid"}, "products": m{"price_1": m{"credits": 100}, "price_pro": m{"plan": "pro"}}}
	s.good(200, s.operate("POST", "/admin/settings", m{"settings": set}))
	return s
}

func (s *shop) secret(name, value string) {
	s.t.Helper()
	s.good(200, s.operate("PUT", "/admin/secrets/payments."+name, m{"value": value}))
}

// signed is an event as Stripe sends it.
func signed(secret, body string) ask {
	at := time.Now().Unix()
	mac := hmac.New(sha256.New, []byte(secret))
	fmt.Fprintf(mac, "%d.%s", at, body)
	return ask{method: "POST", path: "/payments/stripe", body: body, header: map[string]string{
		"Stripe-Signature": fmt.Sprintf("t=%d,v1=%s", at, hex.EncodeToString(mac.Sum(nil))),
	}}
}

// TestStripe: a payment is booked once, what cannot be booked is shown and mended, and what never came is found.
func TestStripe(t *testing.T) {
	s := newShop(t)
	p := s.signUp("free")
	paid := func(id, user string) string {
		return fmt.Sprintf(`{"id":"evt_%s","type":"checkout.session.completed","created":1700000000,"data":{"object":{"id":"cs_1","mode":"payment","payment_status":"paid",
			"payment_intent":"pi_%s","client_reference_id":"%s","metadata":{"stoker_product":"price_1"},"amount_total":499,"currency":"eur"}}}`, id, id, user)
	}
	s.bad(fsm.NotFound, signed("whsec_1", paid("1", p.id)))
	s.secret("stripe.webhook", "whsec_1")
	s.bad(fsm.AuthInvalidToken, signed("whsec_2", paid("1", p.id)))
	had := p.credits()
	for range 2 {
		if got := s.good(200, signed("whsec_1", paid("1", p.id)+"\n")); got.Data["payment"] != "pi_1" || got.Data["problem"] != "" {
			t.Errorf("it is told: %s", got.text)
		}
	}
	if has := p.credits(); has != had+100 {
		t.Errorf("%d credits became %d by a payment that was told twice", had, has)
	}
	if got := s.good(200, signed("whsec_1", paid("2", "u_nobody"))); !strings.Contains(string(got.text), "u_nobody") {
		t.Errorf("nobody's payment: %s", got.text)
	}
	s.good(200, signed("whsec_1", `{"id":"evt_3","type":"issuing_card.created","created":1700000000,"data":{"object":{"id":"ic_1"}}}`))
	s.good(200, signed("whsec_1", `{"id":"evt_4","type":"customer.created","created":1700000000,"data":{"object":{"id":"cus_1"}}}`))
	if e := s.bad(fsm.ValidationFailed, s.operate("GET", "/admin/payments?open=yes", nil)).Error; !strings.HasPrefix(e.Message, "open: ") {
		t.Errorf("the refusal names another parameter: %s", e.Message)
	}
	open := s.good(200, s.operate("GET", "/admin/payments?open=true", nil)).Data
	if len(open["payments"].([]any)) != 1 || len(open["unread"].([]any)) != 1 {
		t.Errorf("what is open: %v", open)
	}
	s.good(200, s.operate("POST", "/admin/payments/stripe/pi_2/mend", m{"user_id": p.id}))
	if has := p.credits(); has != had+200 {
		t.Errorf("%d credits became %d after the mend", had, has)
	}
	first := s.good(200, s.operate("GET", "/admin/payments?limit=1&user="+p.id, nil)).Data
	next := s.good(200, s.operate("GET", "/admin/payments?user="+p.id+"&cursor="+url.QueryEscape(first["next_cursor"].(string)), nil)).Data
	if ids := fmt.Sprint(first["payments"].([]any)[0].(map[string]any)["id"], len(next["payments"].([]any))); ids != "pi_21" {
		t.Errorf("two pages: %v, %v", first, next)
	}

	s.bad(fsm.NotFound, s.operate("POST", "/admin/payments/reconcile", m{}))
	s.secret("stripe.key", "sk_test_1")
	s.events = []json.RawMessage{json.RawMessage(paid("5", p.id)), json.RawMessage(paid("1", p.id))}
	found := s.good(200, s.operate("POST", "/admin/payments/reconcile", m{"since": time.Now().Add(-time.Hour)})).Data
	if len(found["booked"].([]any)) != 1 || p.credits() != had+300 {
		t.Errorf("found: %v", found)
	}
}

// TestRevenueCat: a subscription sets the plan of the user whom any of its names says.
func TestRevenueCat(t *testing.T) {
	s := newShop(t)
	p := s.signUp("free")
	s.secret("revenuecat.webhook", "a long secret")
	event := ask{method: "POST", path: "/payments/revenuecat", header: map[string]string{"Authorization": "a long secret"}, body: m{"event": m{
		"id": "e1", "type": "INITIAL_PURCHASE", "environment": "PRODUCTION", "app_user_id": "$RCAnonymousID:1", "aliases": []string{"$RCAnonymousID:1", p.id},
		"product_id": "price_pro:monthly", "transaction_id": "t1", "expiration_at_ms": time.Now().Add(time.Hour).UnixMilli(), "event_timestamp_ms": time.Now().UnixMilli(),
	}}}
	s.good(200, event)
	if me := s.good(200, p.ask("GET", "/me", nil)).Data; me["plan"] != "pro" || me["plan_ends_at"] == nil {
		t.Errorf("after the purchase: %v", me)
	}
	event.header["Authorization"] = "another"
	s.bad(fsm.AuthInvalidToken, event)
}

// TestCheckout: Stripe is asked for a page for the caller, under one key as often as the app asks under one.
func TestCheckout(t *testing.T) {
	s := newShop(t)
	p := s.signUp("free")
	buy := p.ask("POST", "/payments/checkout", m{"product": "price_1", "quantity": 2})
	buy.header = map[string]string{"Idempotency-Key": "buy-1"}
	s.bad(fsm.NotFound, buy)
	s.secret("stripe.key", "sk_test_1")
	var keys []string
	for range 2 {
		if got := s.good(200, buy); got.Data["url"] != "https://checkout.stripe.com/c/pay/cs_1" {
			t.Errorf("the page: %s", got.text)
		}
		form := <-s.asked
		keys = append(keys, form.Get("key"))
		for name, want := range map[string]string{
			"mode": "payment", "client_reference_id": p.id, "line_items[0][price]": "price_1", "line_items[0][quantity]": "2", "metadata[stoker_product]": "price_1",
			"payment_intent_data[metadata][stoker_user]": p.id, "success_url": "https://app.example.org/paid",
		} {
			if form.Get(name) != want {
				t.Errorf("%s is %q, want %q", name, form.Get(name), want)
			}
		}
	}
	if keys[0] == "" || keys[0] != keys[1] {
		t.Errorf("asked under the keys %v", keys)
	}
	s.good(200, p.ask("POST", "/payments/checkout", m{"product": "price_pro"}))
	if form := <-s.asked; form.Get("mode") != "subscription" || form.Get("subscription_data[metadata][stoker_user]") != p.id {
		t.Errorf("a subscription: %v", form)
	}
	s.bad(fsm.ValidationFailed, p.ask("POST", "/payments/checkout", m{"product": "price_9"}))
	s.secret("stripe.key", "sk_wrong")
	if got := s.bad(fsm.ValidationFailed, p.ask("POST", "/payments/checkout", m{"product": "price_1"})); !strings.Contains(string(got.text), "Invalid API Key") {
		t.Errorf("refused by Stripe: %s", got.text)
	}
}
