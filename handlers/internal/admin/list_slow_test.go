//go:build slow

package admin_test

import (
	"strings"
	"testing"
)

// A search with too many results to sort in memory filters the sort index instead.
func TestSlowLists_BroadSearchesEqualSQL(t *testing.T) {
	h := startShop(t, 600, 600)
	checkListsEqualSQL(t, h, "users", "user_id", "50", map[string]string{
		"sort=credits&prefix=person": "WHERE email IS NOT NULL ORDER BY credits DESC, id DESC",
	})
	checkListsEqualSQL(t, h, "payments", "id", "50", map[string]string{
		"sort=amount&search=pi_":                           "WHERE id GLOB 'pi_*'" + sqlLargestPayments,
		"sort=amount&search=person&status=refunded":        "WHERE status = 'refunded'" + sqlLargestPayments,
		"sort=amount&order=asc&since=2000-01-01T00:00:00Z": strings.ReplaceAll(sqlLargestPayments, " DESC", ""),
	})
}
