//go:build browser

package acceptance

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestBrowser_SystemPages covers the storage page, the SQL console and the audit log on a follower.
func TestBrowser_SystemPages(t *testing.T) {
	c := newCluster(t, 3, binary)
	c.begin(t)
	b := newBrowser(t, "http://"+c.Nodes[(c.leader(t)+1)%3].HTTP)
	b.logsIn("overview", c.operator.AdminToken)
	b.sees("Commit latency")
	u := c.user(t)
	u.drawn(t, "interior", 2)

	b.checkStoragePage(c)
	b.checkSQLConsole(u)
	b.clickOn("header > button:last-of-type") // Log out
	b.typeInto("input[name=token]", c.operator.AdminToken+"\r")
	b.awaitScript("logging out clears the statements",
		`document.querySelector('textarea')?.value.startsWith('SELECT') && !document.querySelector('.recent')`)
	b.checkAuditLabels(c, u)

	b.do("lose the connection", chromedp.Evaluate[chromedp.Void](`window.realFetch = fetch; window.fetch = () => Promise.reject(new Error()); 0`))
	b.setsField("input[name=search]", "offline")
	b.sees("This node is not responding")
	b.do("reconnect", chromedp.Evaluate[chromedp.Void](`window.fetch = realFetch; 0`))
	b.setsField("input[name=search]", "")
	b.awaitScript("the page keeps its order after the error", `document.querySelector('main:not(:has(.failure)) > h1:first-child')`)

	b.clickOn(`header a[href="#/overview"]`)
	b.sees("Commit latency")
	b.awaitScript("the header stays above a page that has no tabs",
		`document.querySelector('header').offsetTop < document.querySelector('main').offsetTop`)
}

// isAccessibleOnBothScreens checks the page as it is now on a phone and on a desktop.
func (b *browser) isAccessibleOnBothScreens(name string) {
	b.t.Helper()
	for _, width := range []int64{390, 1440} {
		b.resize(width, 1000)
		b.isAccessible(name)
		b.picture(fmt.Sprint(name, "-", width))
	}
}

func (b *browser) checkStoragePage(c *cluster) {
	b.clickOn(`.problems a[href="#/storage"]`)
	b.sees("There is no continuous backup.")
	b.awaitScript("each node has both images",
		`[...document.querySelectorAll('td[data-label=Files]')].map((cell) => cell.innerText).join() === '2,2,2'`)

	repository := filepath.Join(b.t.TempDir(), "<b>backups")
	c.told(b.t, "", "deploy", c.appFileWith(b.t, fmt.Sprintf("\n[backup]\nto = %q\n", repository)))
	b.sees(repository)
	b.sees("restores any moment in this range")
	b.awaitScript("the range starts before it ends", `(() => {
		const [from, until] = [...document.querySelectorAll('.card time')].map((time) => Date.parse(time.dateTime));
		return from <= until && Date.now() - from < 600000;
	})()`)
	b.awaitScript("the sections keep their order",
		`[...document.querySelectorAll('main h2')].map((h) => h.innerText).join() === 'Images,Continuous backup,Database'`)
	b.isAccessibleOnBothScreens("storage")

	moments, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]string](`[...document.querySelectorAll('.moment')].map((e) => e.innerText)`))
	if err != nil || len(moments) != 2 {
		b.t.Fatalf("the ends of the restorable range are %q: %v", moments, err)
	}
	for _, at := range moments {
		c.told(b.t, "", "restore", "--from", repository, "--at", at, "--seal-key", filepath.Join(c.Dir, c.Nodes[0].ID, "seal.key"),
			"--node", "m1=127.0.0.1", "--drill", "--out", filepath.Join(b.t.TempDir(), "restored"))
	}
}

func (b *browser) runSQL(statement string) {
	b.t.Helper()
	b.setsField("textarea", statement)
	b.presses("Run", false)
}

func (b *browser) checkSQLConsole(u *user) {
	b.visits("sql")
	b.setsField("select[name=timeout]", "60") // the largest result can take long on a busy host
	b.clickOn(".schema > summary")
	b.sees("billing_events")
	b.presses("Top spenders of the last week", false)
	b.sees(u.id)
	b.isAccessibleOnBothScreens("sql")
	for _, example := range []string{"Jobs by status", "Jobs that failed in the last day", "Queue depth by preset"} {
		b.presses(example, false)
		b.sees("Rows read")
	}

	b.runSQL("DELETE FROM users")
	b.awaitScript("a write is rejected", `/read-only|only/.test(document.querySelector('.failure')?.innerText)`)
	const numbers = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 20000) "
	b.runSQL(numbers + "SELECT CASE WHEN i < 50 THEN i ELSE json('{' || i) END FROM n")
	b.sees("malformed JSON") // an error after the first row must not look like a short result
	b.runSQL(numbers + "SELECT i FROM n")
	b.sees("The result was truncated.")
	b.presses("Next", false)
	b.sees("101–200")
	b.runSQL(numbers + "SELECT printf('%.*c', 100000, 'x') FROM n")
	b.sees("too large for the browser")

	b.runSQL(`SELECT '<img src=x onerror=alert(1)>' AS "<b>", '=1+1' AS f, 'é,"' AS q, -9007199254740993 AS n, NULL AS z`)
	b.sees("<img src=x onerror=alert(1)>")
	b.sees("-9007199254740993")
	got := b.downloads(button("Download CSV"))
	csv := strings.Join([]string{`<b>,f,q,n,z`, `<img src=x onerror=alert(1)>,'=1+1,"é,""",-9007199254740993,`, ``}, "\r\n")
	if got != csv {
		b.t.Errorf("the CSV is %q, want %q", got, csv)
	}

	b.clickOn(`.recent[title="DELETE FROM users"]`)
	b.awaitScript("a recent statement returns to the editor", `document.querySelector('textarea').value === 'DELETE FROM users'`)
}

func (b *browser) checkAuditLabels(c *cluster, u *user) {
	c.told(b.t, "value", "secret", "put", "example")
	b.visits("audit")
	b.sees("Set secret")
	b.sees("Run SQL query")
	b.visits("audit?search=" + url.QueryEscape("et secr"))
	b.awaitScript("a label finds its action",
		`[...document.querySelectorAll('td[data-label=Action]')].map((cell) => cell.innerText).join() === 'Set secret'`)

	c.told(b.t, "", "user", "grant", u.id, "1", "--reason", "refund for j_lost")
	b.visits("audit?search=j_lost")
	b.sees("No matches.")
	b.clickOn("input[name=anywhere]")
	b.sees("refund for j_lost")
	b.clickOn("input[name=anywhere]")
}
