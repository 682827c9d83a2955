//go:build browser

package acceptance

import (
	"fmt"
	"strings"
	"testing"
)

// TestBrowser_Usage reads the revenue of two periods and currencies, and downloads each table.
// It uses a read token.
func TestBrowser_Usage(t *testing.T) {
	const markup, formula = `<img/src=x/onerror=alert(1)>`, `=HYPERLINK("x"),1`
	c := newCluster(t, 1, binary)
	c.begin(t)
	token := strings.TrimSpace(c.told(t, "", "access", "create", "--name", "viewer", "--scope", "read"))
	b := newBrowser(t, "http://"+c.Nodes[0].HTTP)
	b.logsIn("usage", token)
	b.sees("No payments in this period.")
	b.sees("No jobs in this period.")

	u := c.user(t)
	c.offerProducts(t, "pack", markup, formula)
	for _, purchase := range []storePurchase{
		{"t1", "pack", "EUR", 4.99, 0}, {"t2", markup, "EUR", 10.01, 2}, {"t3", "pack", "EUR", 10, 10}, {"t4", formula, "JPY", 1500, 1},
	} {
		c.reportPurchase(t, u, purchase)
	}
	job := u.queued(t, 0, 2)
	c.finished(t, 0, c.lease(t, 0, 2, job), "w1")

	b.visits("usage")
	b.seesFigure("Net revenue", "€25.00")
	b.seesFigure("Active users", "1")
	b.seesFigure("Credits sold", "400")
	b.presses("7 days", false)
	b.seesFigure("Net revenue", "€15.00")
	b.sees("50% from €10.00")
	b.sees(markup)
	b.awaitScript("no image", `!document.querySelector('main img') && document.querySelectorAll('.chart canvas').length === 6`)
	b.isAccessible("usage")
	b.picture("usage")

	var lastDay string
	for i, by := range []string{"day", "product", "preset"} {
		got := b.downloads(fmt.Sprintf("(//main%s)[%d]", button("Download CSV"), i+1))
		got = strings.ReplaceAll(got, "\r\n", "\n")
		if by == "day" {
			// The CLI reports the same days as the page, even if midnight has passed since it loaded.
			rows := strings.Split(strings.TrimSpace(got), "\n")
			lastDay, _, _ = strings.Cut(rows[len(rows)-1], ",")
		}
		if want := c.told(t, "", "usage", "--days", "7", "--to", lastDay, "--csv", "--by", by); strings.TrimSpace(got) != strings.TrimSpace(want) {
			t.Errorf("the CSV by %s is\n%s\nbut stoker usage prints\n%s", by, got, want)
		}
		if by == "product" && !strings.Contains(got, `"'=HYPERLINK(""x""),1",JPY,false,1,1500,0,0,1500`) {
			t.Errorf("the formula is not escaped:\n%s", got)
		}
	}

	b.sees("GPU seconds") // hours would need an axis with four decimals
	b.clickOn(`[aria-label="Previous period"]`)
	b.seesFigure("Net revenue", "€10.00")
	b.clickOn(`[aria-label="Next period"]`)
	b.seesFigure("Net revenue", "€15.00")
	b.clickOn(`main a[href*="preset=interior"]`)
	b.expectsTexts(".job-table .what a", job)

	b.useDarkPhone(844)
	b.visits("usage?days=365&currency=JPY")
	b.seesFigure("Net revenue", "¥1,500")
	b.isAccessible("usage on a phone")
	b.picture("usage-phone")

	b.clickOn("//header" + button("한국어"))
	b.seesFigure("순매출", "JP¥1,500")
	b.isAccessible("usage in Korean")
}

// seesFigure waits until a card has a value.
func (b *browser) seesFigure(name, value string) {
	b.t.Helper()
	b.awaitScript("see "+name+" "+value, fmt.Sprintf(
		`[...document.querySelectorAll('.card')].some(c => c.querySelector('dt').innerText === %q && c.querySelector('strong').innerText === %q)`,
		name, value))
}
