package show

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/akfldk1028/stoker/client"
)

// UserTotals prints the number of users and their credits, by plan.
func UserTotals(w io.Writer, totals client.UserTotals) {
	t := Table(w, "plan", "users", "credits")
	for _, plan := range totals.Plans {
		t.Row(plan.Plan, plan.Users, plan.Credits)
	}
	t.Row("total", totals.Users, totals.Credits)
	t.Render()
	if totals.Merged+totals.Deleted+totals.Moved > 0 {
		Say(w, "Not counted: %d merged, %d deleted and %d moved to another cell.", totals.Merged, totals.Deleted, totals.Moved)
	}
}

// PaymentTotals prints the number of payments and their sums by currency.
func PaymentTotals(w io.Writer, totals client.PaymentTotals) {
	if totals.Payments == 0 {
		Say(w, "No payments.")
		return
	}
	var counts []string
	for _, status := range slices.Sorted(maps.Keys(totals.Statuses)) {
		counts = append(counts, fmt.Sprint(totals.Statuses[status], " ", Plain(status)))
	}
	Say(w, "%s: %s.", Count(int(totals.Payments), "payment"), strings.Join(counts, ", "))
	if len(totals.Currencies) > 0 {
		t := Table(w, "currency", "payments", "gross", "reversed", "net")
		for _, sum := range totals.Currencies {
			reversed := sum.PriceThousandths - sum.RevenueThousandths
			amount := func(thousandths int64) string { return client.FormatAmount(thousandths, sum.Currency) }
			t.Row(sum.Currency, sum.Payments, amount(sum.PriceThousandths), amount(reversed), amount(sum.RevenueThousandths))
		}
		t.Render()
	}
	if totals.Sandbox > 0 {
		Say(w, "The sums exclude %s.", Count(int(totals.Sandbox), "sandbox payment"))
	}
}
