//go:build slow && unix

package acceptance

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/internal/lab/faketime"
)

// released is the last commit that was released.
const released = "71a0582"

// days are so many of them.
func days(n int) time.Duration { return time.Duration(n) * 24 * time.Hour }

// clocked is three nodes whose wall clocks can be set.
type clocked struct {
	*fleet
	clocks []*faketime.Clock // by node
}

// faked is the source in a folder, built so that its wall clock can be set.
func faked(t *testing.T, source string) string {
	t.Helper()
	out := filepath.Join(t.TempDir(), "stoker")
	if err := faketime.Build(t.Context(), source, out); err != nil {
		t.Fatal(err)
	}
	return out
}

// withClocks builds this version once for all tests.
var withClocks = sync.OnceValues(func() (string, error) {
	out := filepath.Join(folder, "stoker-clocks")
	return out, faketime.Build(context.Background(), filepath.Join("..", ".."), out)
})

func clockedOf(t *testing.T, binary string) *clocked {
	t.Helper()
	c := clocksFor(t, fleetOf(t, binary))
	c.begin(t)
	return c
}

func clocksFor(t *testing.T, f *fleet) *clocked {
	t.Helper()
	c := &clocked{fleet: f}
	for node := range c.Nodes {
		clock, err := faketime.NewClock(filepath.Join(c.folder(node), "clock"))
		if err != nil {
			t.Fatal(err)
		}
		c.clocks = append(c.clocks, clock)
	}
	return c
}

func (c *clocked) set(t *testing.T, node int, ahead time.Duration) {
	t.Helper()
	if err := c.clocks[node].Set(ahead); err != nil {
		t.Fatal(err)
	}
}

// sells has every node that runs take a job of a user's. What is answered with an error must have cost nothing, and what is
// put on record must say when it was.
func (c *clocked) sells(t *testing.T, u *user) {
	t.Helper()
	for node, n := range c.Nodes {
		if !n.Process().Alive() {
			continue
		}
		c.grant(t, node, u)
		before := u.me(t, node).Credits
		ticket, err := u.at[node].CreateJob(t.Context(), "interior", 1)
		if err != nil {
			t.Errorf("%s takes no job: %v; it has cost %d credits", n.ID, err, before-u.me(t, node).Credits)
			continue
		}
		if err := u.any.Upload(t.Context(), ticket.PresignedURLs[0].URL, strings.NewReader(aPicture)); err != nil {
			t.Errorf("the picture of a job that %s took: %v", n.ID, err)
		}
		if err := u.any.Cancel(t.Context(), ticket.JobID); err != nil {
			t.Error(err)
		}
		rows := u.ledger(t, node)
		if off := time.Until(rows[len(rows)-1].CreatedAt); off.Abs() > time.Minute {
			t.Errorf("a ledger row through %s says a time that is %s off", n.ID, off)
		}
	}
}

// TestSlowClock_FarAheadWhenTheLeaderDies kills one leader after the other while another node's clock is 40 days ahead, and then
// runs with one that is years off.
func TestSlowClock_FarAheadWhenTheLeaderDies(t *testing.T) {
	t.Parallel()
	binary, err := withClocks()
	if err != nil {
		t.Fatal(err)
	}
	c := clockedOf(t, binary)
	u := c.user(t)
	for round := range 4 {
		lead := c.leader(t)
		wrong := (lead + 1 + round%2) % 3
		c.set(t, wrong, days(40))
		c.named(t, lead, wrong, "40 days ahead of")
		if _, said, err := c.stokerAt(t, lead, "", "leader", "transfer", c.Nodes[wrong].ID); err == nil || !strings.Contains(said, "fix its time service") {
			t.Errorf("leadership is handed to a node whose clock is wrong: %v %s", err, said)
		}
		c.Nodes[lead].Kill()
		// The skewed node wins if its log is the longer one or the other node is slow. It must then
		// transfer leadership. Package node tests in virtual time that it otherwise abstains.
		eventually(t, "the node with the correct clock leads", func() bool { return c.leader(t) != wrong })
		c.sells(t, u)
		c.set(t, wrong, 0)
		if err := c.Nodes[lead].Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	wrong := (c.leader(t) + 1) % 3
	c.Nodes[wrong].Kill()
	c.set(t, wrong, days(12*365)) // its certificate holds for one
	if err := c.Nodes[wrong].Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.named(t, wrong, wrong, "12 years ahead of")
	c.sells(t, u)
	c.agree(t)
	for _, n := range c.Nodes {
		n.Kill()
	}
	refusesToStart(t, c.Nodes[wrong], "this host's date is")
	c.Nodes[wrong].Kill() // it has ended, as it should
}

// named waits until a node says in `status` and `verify` how wrong another's clock is.
func (c *clocked) named(t *testing.T, by, wrong int, how string) {
	t.Helper()
	want := fmt.Sprintf("the clock of %s is %s the cluster's", c.Nodes[wrong].ID, how)
	for _, command := range []string{"status", "verify"} {
		eventually(t, command+" says that "+want, func() bool {
			out, _, _ := c.stokerAt(t, by, "", command)
			return strings.Contains(out, want)
		})
	}
}

// TestSlowClock_WhatAWrongOneHasWrittenHeals has the released version put a time of the future on record, after which it debits jobs
// that it then answers with an error. It is over with this version, and the times are right with its feature level.
func TestSlowClock_WhatAWrongOneHasWrittenHeals(t *testing.T) {
	t.Parallel()
	binary, err := withClocks()
	if err != nil {
		t.Fatal(err)
	}
	c := clockedOf(t, faked(t, sourceOf(t, released)))
	u := c.user(t)
	lead := c.leader(t)
	wrong := (lead + 1) % 3
	c.set(t, wrong, days(40))
	eventually(t, "a time of the future is on record", func() bool {
		if _, _, err := c.stokerAt(t, lead, "", "leader", "transfer", c.Nodes[wrong].ID); err != nil {
			return false // its leader has not heard of it yet, or is about to hand over
		}
		c.grant(t, lead, u)
		rows := u.ledger(t, lead)
		return time.Until(rows[len(rows)-1].CreatedAt) > days(39)
	})
	c.set(t, wrong, 0)
	before := u.me(t, lead).Credits
	if ticket, err := u.at[lead].CreateJob(t.Context(), "interior", 1); err == nil || u.me(t, lead).Credits == before {
		t.Fatalf("the released version took the job %s (%v): this test shows nothing", ticket.JobID, err)
	}

	for node := range c.Nodes {
		c.change(t, node, binary)
		u = c.user(t) // the other one has a job open of which nobody has told it
		if ticket, err := u.at[node].CreateJob(t.Context(), "interior", 1); err != nil {
			t.Errorf("%s, upgraded, takes no job: %v", c.Nodes[node].ID, err)
		} else if err := u.any.Upload(t.Context(), ticket.PresignedURLs[0].URL, strings.NewReader(aPicture)); err != nil {
			t.Error(err)
		}
	}
	c.awaitUpgraded(t)
	c.told(t, "", "upgrade", "finalize")
	c.sells(t, c.user(t))
	c.agree(t)
}
