//go:build slow || browser

package acceptance

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/client"
)

// offerProducts configures products of 100 credits each, and RevenueCat's webhook.
func (c *cluster) offerProducts(t *testing.T, ids ...string) {
	t.Helper()
	c.told(t, "shared", "secret", "put", "payments.revenuecat.webhook")
	active, err := c.any.Operator().Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	active.Settings.Payments = &client.PaymentSettings{Products: map[string]client.ProductSettings{}}
	for _, id := range ids {
		active.Settings.Payments.Products[id] = client.ProductSettings{Credits: 100}
	}
	if _, err := c.any.Operator().Deploy(t.Context(), active.Settings, client.Deployment{}); err != nil {
		t.Fatal(err)
	}
}

// storePurchase is a purchase that RevenueCat reports.
type storePurchase struct {
	id, product, currency string
	price                 float64
	daysAgo               int
}

func (c *cluster) reportPurchase(t *testing.T, u *user, p storePurchase) {
	t.Helper()
	at := time.Now().Add(-time.Duration(p.daysAgo) * 24 * time.Hour).UnixMilli()
	got := c.send(t, 0, request{
		method: "POST", path: "/payments/revenuecat", header: map[string]string{"Authorization": "shared"},
		body: map[string]any{"event": map[string]any{
			"id": p.id, "type": "NON_RENEWING_PURCHASE", "environment": "PRODUCTION", "app_user_id": u.id,
			"transaction_id": p.id, "product_id": p.product, "currency": p.currency, "price_in_purchased_currency": p.price,
			"purchased_at_ms": at, "event_timestamp_ms": at,
		}},
	})
	if got.status != 200 {
		t.Fatalf("purchase %s: %d %s", p.id, got.status, got.body)
	}
}

// usageTotals returns what `stoker usage` reports on a node.
func (c *cluster) usageTotals(t *testing.T, node int) client.UsageTotals {
	t.Helper()
	out, said, err := c.stokerAt(t, node, "", "usage", "--json")
	var usage client.Usage
	if err == nil {
		err = json.Unmarshal([]byte(out), &usage)
	}
	if err != nil {
		t.Fatalf("stoker usage: %v %s%s", err, out, said)
	}
	return usage.Current.UsageTotals
}
