//go:build slow

package acceptance

import (
	"reflect"
	"testing"

	"github.com/akfldk1028/stoker/client"
)

// These checks are part of TestSlowArchive, which already waits for the archive, kills the leader
// and restores a backup.

// usageBeforeArchiving adds a purchase and returns the totals. The cluster has imported users, and
// one user of its own, with one canceled job and some grants of one credit.
func (c *cluster) usageBeforeArchiving(t *testing.T, u *user, grants int64) client.UsageTotals {
	t.Helper()
	c.offerProducts(t, "pack")
	c.reportPurchase(t, u, storePurchase{id: "t1", product: "pack", currency: "EUR", price: 4.99})
	got := c.usageTotals(t, 0)
	want := client.UsageTotals{
		SignUps: 1, ActiveUsers: 1, CreditsGranted: 10 + grants, CreditsSold: 100, CreditsSpent: 1, CreditsRefunded: 1,
		JobUsage: client.JobUsage{JobsCreated: 1, JobsCanceled: 1},
		Revenue:  []client.Revenue{{Currency: "EUR", Payments: 1, Gross: "4.99", Refunded: "0.00", Disputed: "0.00", Net: "4.99"}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the usage is %+v, want %+v", got, want)
	}
	return got
}

func (c *cluster) expectUsage(t *testing.T, when string, want client.UsageTotals) {
	t.Helper()
	for node := range c.Nodes {
		if got := c.usageTotals(t, node); !reflect.DeepEqual(got, want) {
			t.Errorf("%s, node %d reports the usage %+v, want %+v", when, node, got, want)
		}
	}
}
