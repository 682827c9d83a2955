//go:build browser

package acceptance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/akfldk1028/stoker/client"
)

// supporter works the dashboard as a person does who has not read the docs, and counts what it does.
type supporter struct {
	*browser
	clicks, keys int
}

// clicks a button or link by its words, in the open dialog if there is one.
func (h *supporter) click(words string) {
	h.t.Helper()
	h.clicks++
	h.clickOn(fmt.Sprintf(
		`//*[self::a or self::button][normalize-space()=%q][ancestor::dialog[@open] or not(//dialog[@open]) and not(ancestor::dialog)]`, words))
}

// choose takes a value of the open dialog's list, which is two clicks.
func (h *supporter) choose(value string) {
	h.t.Helper()
	h.clicks += 2
	h.setsField("dialog[open] select", value)
}

// keys types, each letter for a key.
func (h *supporter) press(keys string) {
	h.t.Helper()
	h.keys += len(keys)
	h.do("type "+keys, chromedp.KeyEvent(keys))
}

// seek begins a search from any page.
func (h *supporter) seek(text string) {
	h.t.Helper()
	h.press("/")
	h.awaitScript("the search has the focus", `document.activeElement.type === 'search'`)
	h.typeInto("main input[type=search]", "") // the driver also sends the slash as text
	h.press(text + kb.Enter)
}

// TestBrowser_SupportTasks: ten things that are asked of somebody in support, each from the first page on, in at most so many clicks and keys.
func TestBrowser_SupportTasks(t *testing.T) {
	c := newCluster(t, 3, binary)
	c.begin(t)
	follower := (c.leader(t) + 1) % 3
	h := &supporter{browser: newBrowser(t, "http://"+c.Nodes[follower].HTTP)}
	h.logsIn("overview", c.operator.AdminToken)
	h.sees("Commit latency")

	u := c.user(t)
	c.plan(t, u, "pro")
	dead, died := c.dies(t, u)
	job := u.drawn(t, "interior", 1)
	operator := c.any.Operator()
	v, err := operator.Settings(t.Context())
	if err == nil {
		seller := v.Settings.Presets["seller"]
		seller.Price = 4
		v.Settings.Presets["seller"] = seller
		_, err = operator.Deploy(t.Context(), v.Settings, client.Deployment{Message: "dearer"})
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := <-died; err != nil {
		t.Fatal(err)
	}
	account := func() client.Account {
		a, err := operator.User(t.Context(), u.id)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}

	for _, task := range []struct {
		name         string
		clicks, keys int // at most
		do           func()
	}{
		{"find a job by a part of its id", 0, 10, func() {
			h.seek(job[4:12])
			h.sees("Waiting to be executed")
		}},
		{"say why a job failed", 0, 10, func() {
			h.seek(dead[4:12])
			h.sees("out of memory")
		}},
		{"give credits back", 2, 32, func() {
			before := account().Credits
			h.press("gu")
			h.seek(u.id[:8])
			h.click("Grant credits")
			h.press("3\torder 4711")
			h.click("Grant credits")
			eventually(t, "3 credits more", func() bool { return account().Credits == before+3 })
		}},
		{"change a plan", 4, 12, func() {
			h.press("gu")
			h.seek(u.id[:8])
			h.click("Change plan")
			h.choose("free")
			h.click("Change plan")
			eventually(t, "it is on free", func() bool { return account().Plan == "free" })
			c.plan(t, u, "pro")
		}},
		{"try dead letters of one error again", 4, 0, func() {
			h.click("Jobs")
			h.click("Queue")
			h.click("Retry")
			h.click("Retry")
			h.sees("No dead letters")
		}},
		{"shut a user out", 2, 12, func() {
			h.press("gu")
			h.seek(u.id[:8])
			h.click("Revoke")
			h.click("Revoke")
			eventually(t, "it is out", func() bool { return account().Revoked })
		}},
		{"see who changed a price", 1, 0, func() {
			h.click("System") // opens Configuration
			h.sees("presets.seller.price: 1 → 4")
			h.sees("first admin")
		}},
		{"roll a deploy back", 3, 0, func() {
			h.click("System") // opens Configuration
			h.click("Roll back to 1")
			h.sees("+ presets.seller.price = 1")
			h.click("Roll back to 1")
			h.sees("presets.seller.price: 4 → 1")
		}},
		{"pause a preset of which nothing waits", 4, 0, func() {
			h.click("Jobs")
			h.click("Queue")
			h.sees("Pause all")
			h.sees("interior")
			h.click("Pause") // the first: of interior
			h.sees("interior: Workers receive no new leases for this preset")
			h.click("Pause")
			eventually(t, "interior is paused", func() bool {
				q, err := operator.Queue(t.Context())
				return err == nil && strings.Join(q.Paused, ",") == "interior"
			})
		}},
		{"find the node that is ill", 0, 0, func() {
			ill := c.Nodes[(follower+1)%3]
			ill.Kill()
			h.sees(ill.ID + " has not responded for")
			h.sees("2 / 3")
		}},
	} {
		h.visits("overview")
		h.sees("Commit latency")
		h.clicks, h.keys = 0, 0
		task.do()
		t.Logf("%-40s %d clicks, %2d keys", task.name, h.clicks, h.keys)
		if h.clicks > task.clicks || h.keys > task.keys {
			t.Errorf("%s takes %d clicks and %d keys; at most %d and %d", task.name, h.clicks, h.keys, task.clicks, task.keys)
		}
	}
}
