//go:build browser

package acceptance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/client"
)

const hostileProduct = `<img src=x onerror=alert(1)>`

func shopUser(i int) string { return fmt.Sprintf("u_shop%016d", i) }

// fillShop imports 60 users, of whom user 7 has the most credits and user 59 is the newest, and
// records five payments.
func fillShop(t *testing.T, c *cluster) {
	operator := c.any.Operator()
	var batch client.Import
	for i := range 60 {
		batch.Users = append(batch.Users, client.OldUser{
			ID: shopUser(i), Plan: "free", Credits: int64(i), CreatedAt: time.Now().AddDate(0, 0, i-60),
			Email: fmt.Sprintf("person%d@example.org", i), AuthProvider: "google",
		})
	}
	batch.Users[7].Credits = 5000
	batch.Users[58].Email = hostileProduct + "@example.org"
	bring(t, operator, batch)

	current, err := operator.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	current.Settings.Payments = &client.PaymentSettings{Products: map[string]client.ProductSettings{
		"pack": {Credits: 100}, "pro_monthly": {Credits: 500, Plan: "pro"},
	}}
	if _, err := operator.Deploy(t.Context(), current.Settings, client.Deployment{}); err != nil {
		t.Fatal(err)
	}
	c.told(t, "shared", "secret", "put", "payments.revenuecat.webhook")
	for i, p := range []struct {
		kind, product, currency string
		user                    int
		price                   float64
	}{
		{"NON_RENEWING_PURCHASE", "pack", "EUR", 3, 4.99},
		{"INITIAL_PURCHASE", "pro_monthly", "EUR", 12, 19.99},
		{"NON_RENEWING_PURCHASE", "pack", "KRW", 4, 6600},
		{"NON_RENEWING_PURCHASE", "pack", "GBP", 12, 3.99},
		{"NON_RENEWING_PURCHASE", hostileProduct, "USD", 5, 0.99},
	} {
		id, now := fmt.Sprint("tx_", i), time.Now()
		event := map[string]any{
			"id": id, "type": p.kind, "app_user_id": shopUser(p.user), "product_id": p.product, "environment": "PRODUCTION",
			"transaction_id": id, "original_transaction_id": id, "store": "APP_STORE", "period_type": "NORMAL",
			"currency": p.currency, "price_in_purchased_currency": p.price,
			"event_timestamp_ms": now.UnixMilli(), "purchased_at_ms": now.UnixMilli(),
		}
		if p.kind == "INITIAL_PURCHASE" {
			event["expiration_at_ms"] = now.AddDate(0, 1, 0).UnixMilli()
		}
		got := c.send(t, 0, request{
			method: "POST", path: "/payments/revenuecat", header: map[string]string{"Authorization": "shared"}, body: map[string]any{"event": event},
		})
		if got.status != 200 {
			t.Fatalf("payment %d: %d %s", i, got.status, got.body)
		}
	}
}

// seesFirstColumn waits until the page's last table has so many rows, and the first ones have these IDs.
func (b *browser) seesFirstColumn(rows int, ids ...string) {
	b.t.Helper()
	script := fmt.Sprintf(`(() => {
		const table = [...document.querySelectorAll('main table')].at(-1);
		const ids = [...(table?.querySelectorAll('tbody td:first-child .id') ?? [])].map((id) => id.textContent);
		return ids.length === %d && ids.slice(0, %d).join() === %q;
	})()`, rows, len(ids), strings.Join(ids, ","))
	b.awaitScript(fmt.Sprint("see ", rows, " rows, starting with ", ids), script)
}

func TestBrowser_UsersAndPayments(t *testing.T) {
	c := newCluster(t, 1, binary)
	c.begin(t)
	fillShop(t, c)
	b := newBrowser(t, "http://"+c.Nodes[0].HTTP)
	const search = "input[name=search]"
	b.resize(1440, 900)
	b.logsIn("users", c.operator.AdminToken)
	check := func(name string) {
		t.Helper()
		b.isAccessible(name)
		b.picture(name)
	}

	// Find the newest user, the one with the most credits, and one by email address.
	b.seesFirstColumn(50, shopUser(59), shopUser(58))
	b.sees(hostileProduct + "@example.org")
	b.sees("7,563") // 0 + 1 + … + 59, 4,993 more for user 7, and 800 that were bought
	b.picture("users-wide")
	b.presses("Next", false)
	b.seesFirstColumn(10, shopUser(9))
	b.presses("Credits", false)
	b.seesFirstColumn(50, shopUser(7), shopUser(12))
	b.presses("Credits", false)
	b.seesFirstColumn(50, shopUser(0), shopUser(1))
	b.setsField(search, "son12@")
	b.sees("No user ID or email address starts with this text.")
	b.clickOn("input[name=anywhere]")
	b.seesFirstColumn(1, shopUser(12))
	b.clickOn("input[name=anywhere]")
	b.setsField(search, "Person12@")
	b.seesFirstColumn(1, shopUser(12))
	b.isAccessible("users")

	// See what that user pays for.
	b.typeInto(search, "\r")
	for _, text := range []string{"Subscriptions", "pro_monthly", "RevenueCat (APP_STORE)", "Renews", "19.99", "tx_3"} {
		b.sees(text)
	}
	check("user-wide")

	// Find the largest payment and those of one user, and dismiss the one that has a problem.
	b.visits("payments")
	b.seesFirstColumn(5, "tx_4", "tx_3")
	b.sees("24.98")
	b.sees(hostileProduct)
	check("payments-wide")
	b.presses("Amount", false)
	b.seesFirstColumn(5, "tx_2", "tx_1", "tx_0")
	b.setsField(search, "person12@")
	b.seesFirstColumn(2, "tx_1", "tx_3")
	b.setsField("input[name=to]", "2020-01-01")
	b.sees("No matching payments.")
	b.visits("payments?status=open")
	b.seesFirstColumn(1, "tx_4")
	b.presses("Dismiss", true)
	b.sees("No matching payments.")

	b.useDarkPhone(1400)
	for _, page := range []struct{ name, path, text string }{
		{"users-phone", "users?search=person5", shopUser(59)},
		{"user-phone", "users/" + shopUser(12), "tx_3"},
		{"payments-phone", "payments", "tx_0"},
	} {
		b.visits(page.path)
		b.sees(page.text)
		check(page.name)
	}
}
