//go:build browser

package acceptance

import (
	"fmt"

	"github.com/akfldk1028/stoker/client"
)

// booksPayment books one that came before its product was on sale, for a user who has been merged since, and finds it from the ledger.
func (b *browser) booksPayment(c *cluster, u *user) {
	t, alias := b.t, c.user(b.t)
	c.told(t, "shared", "secret", "put", "payments.revenuecat.webhook")
	c.send(t, 0, request{method: "POST", path: "/payments/revenuecat", header: map[string]string{"Authorization": "shared"}, body: map[string]any{"event": map[string]any{
		"id": "e1", "type": "NON_RENEWING_PURCHASE", "app_user_id": alias.id, "product_id": "pack", "transaction_id": "t1", "environment": "PRODUCTION",
	}}})
	c.told(t, "", "user", "merge", alias.id, "--into", u.id, "--yes")
	v, err := c.any.Operator().Settings(t.Context())
	if err == nil {
		v.Settings.Payments = &client.PaymentSettings{Products: map[string]client.ProductSettings{"pack": {Credits: 4711}}}
		_, err = c.any.Operator().Deploy(t.Context(), v.Settings, client.Deployment{})
	}
	if err != nil {
		t.Fatal(err)
	}
	b.visits("payments")
	b.sees(`product "pack" is not configured`)
	b.presses("Apply payment", true)
	b.sees("4,711")
	b.visits("users/" + u.id)
	b.sees(fmt.Sprint("Merged into this user: ", alias.id))
	b.clickOn(`main a[href^="#/payments"]`)
	b.sees("pack")
}
