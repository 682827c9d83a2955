package admin_test

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers"
	"github.com/akfldk1028/stoker/handlers/internal/apitest"
	"github.com/akfldk1028/stoker/node"
)

func sellPack(s *fsm.Settings, _ *handlers.Config) {
	s.Payments = &fsm.Payments{Products: map[string]fsm.Product{"pack": {Credits: 100}}}
}

func mustApply[A any](h *apitest.Server, command fsm.Command[A]) A {
	h.T.Helper()
	result, err := node.Apply(h.T.Context(), h.Node, command, node.By("admin ci"))
	if err != nil {
		h.T.Fatal(err)
	}
	return result.Answer
}

func mustImport(h *apitest.Server, batch fsm.Import) {
	h.T.Helper()
	result := mustApply(h, batch)
	for _, fate := range slices.Concat(result.Users, result.Jobs) {
		if fate.Result != fsm.Taken {
			h.T.Fatalf("import: %+v", fate)
		}
	}
}

// startShop starts a node with users in every state and payments with every status. Many of them
// have equal sort values.
func startShop(t *testing.T, users, payments int) *apitest.Server {
	h, random := apitest.Start(t, sellPack), rand.New(rand.NewPCG(4, 2))
	var imported []fsm.OldUser
	for i := range users {
		imported = append(imported, fsm.OldUser{
			ID: fmt.Sprint("u_", i), Plan: []string{"free", "pro"}[random.IntN(2)], Credits: random.Int64N(6),
			CreatedAt: time.Date(2001, 1, 1+random.IntN(9), 0, 0, 0, 0, time.UTC).UnixNano(),
			Email:     fmt.Sprintf("Person%d@example.org", i), AuthProvider: "google", DeviceHash: fmt.Sprint("device hash ", i),
		})
	}
	for batch := range slices.Chunk(imported, 400) {
		mustImport(h, fsm.Import{Users: batch})
	}
	prices := []string{"4.99 EUR", "19.99 EUR", "500 JPY", "500.00 JPY", "0.05 USD", ""}
	apitest.ApplyMany(h, payments, func(i int) fsm.Command[fsm.Payment] {
		p := fsm.BookPayment{
			Provider: []string{"stripe", "revenuecat"}[i%2], ID: fmt.Sprint("pi_", i), At: 1, Paid: true,
			User: fmt.Sprint("u_", i%12), Product: "pack", Money: prices[random.IntN(len(prices))],
		}
		switch i % 7 {
		case 1:
			p.Refunded = fsm.Whole / 3
		case 2:
			p.Disputed = new(int64(fsm.Whole))
		case 3:
			p.Product = "unknown"
		}
		return p
	})
	mustApply(h, fsm.RecordPaymentEvent{Provider: "stripe", At: 1, Users: []string{"u_0"}, Sandbox: true, Payment: &fsm.PaymentFact{
		IDs: []string{"in_test", "ch_other_name"}, Source: fsm.SourceInvoice, Money: "9.00 EUR",
		Lines: []fsm.PaymentLine{{Kind: fsm.LinePurchase, Product: "pack", Quantity: 1}},
	}, Subscription: &fsm.SubscriptionFact{ID: "sub_1"}})
	mustApply(h, fsm.DismissPayment{Provider: "revenuecat", ID: "pi_3"})
	mustApply(h, fsm.LinkUser{User: "u_5", Identity: fsm.Identity{Provider: "apple", Issuer: "https://a.example", Subject: "s", Email: "Ann@example.com"}})
	mustApply(h, fsm.MergeUsers{User: "u_4", Into: "u_5"})
	mustApply(h, fsm.DeleteUser{User: "u_13", Now: true})
	mustApply(h, fsm.SetPlan{User: "u_6", Plan: "pro"})
	mustApply(h, fsm.CreateJob{User: "u_0", ID: "j_1", Preset: "interior", Items: 2})
	mustApply(h, fsm.LeaveUser{User: "u_14", To: "other"})
	return h
}

// sqlColumn returns the first column of a query's result, which must be text.
func sqlColumn(t *testing.T, h *apitest.Server, query string) []string {
	t.Helper()
	lines := sqlLines(t, h.Do(h.AdminRequest("POST", "/admin/sql", m{"sql": query})))
	var column []string
	for _, line := range lines[1 : len(lines)-1] {
		var row []string
		if err := json.Unmarshal([]byte(line), &row); err != nil {
			t.Fatalf("%s: %s: %v", query, line, err)
		}
		column = append(column, row[0])
	}
	if len(column) == 0 {
		t.Fatalf("%s returns no rows: %s", query, lines)
	}
	return column
}

// listAll follows the cursors of /admin/LIST and returns one member of each row.
func listAll(h *apitest.Server, list, query, member string) (values []string) {
	h.T.Helper()
	for cursor := ""; ; {
		page := h.Expect(200, h.AdminRequest("GET", "/admin/"+list+"?"+query+"&cursor="+url.QueryEscape(cursor), nil)).Data
		for _, row := range page[list].([]any) {
			values = append(values, row.(map[string]any)[member].(string))
		}
		if page["next_cursor"] == nil {
			return values
		}
		cursor = page["next_cursor"].(string)
	}
}

const sqlLargestPayments = " ORDER BY coalesce(CAST(price AS REAL), 0) DESC, provider DESC, id DESC"

func checkListsEqualSQL(t *testing.T, h *apitest.Server, list, member, limit string, cases map[string]string) {
	t.Helper()
	for query, clauses := range cases {
		got, want := listAll(h, list, "limit="+limit+"&"+query, member), sqlColumn(t, h, "SELECT id FROM "+list+" "+clauses)
		if !slices.Equal(got, want) {
			t.Errorf("%s?%s:\n got %v\nwant %v", list, query, got, want)
		}
	}
}

func TestUsers_SortAndFilterLikeSQL(t *testing.T) {
	h := startShop(t, 20, 8)
	checkListsEqualSQL(t, h, "users", "user_id", "7", map[string]string{
		"":                                     "ORDER BY id",
		"order=desc&plan=free":                 "WHERE plan = 'free' ORDER BY id DESC",
		"sort=created_at":                      "ORDER BY created_at DESC, id DESC",
		"sort=created_at&order=asc&plan=pro":   "WHERE plan = 'pro' ORDER BY created_at, id",
		"sort=credits&min_credits=3":           "WHERE credits >= 3 ORDER BY credits DESC, id DESC",
		"sort=credits&order=asc&min_credits=1": "WHERE credits >= 1 ORDER BY credits, id",
		"sort=credits&prefix=u_1":              "WHERE id GLOB 'u_1*' ORDER BY credits DESC, id DESC",
		"prefix=pERSON1&plan=pro":              "WHERE email LIKE 'person1%' AND plan = 'pro' ORDER BY id",
		"prefix=ann@":                          "WHERE id = 'u_5'",
		"search=@example.com&sort=credits":     "WHERE id = 'u_5'",
	})
}

func TestPayments_SortAndFilterLikeSQL(t *testing.T) {
	h := startShop(t, 15, 24)
	checkListsEqualSQL(t, h, "payments", "id", "9", map[string]string{
		"sort=amount":                           sqlLargestPayments,
		"sort=amount&order=asc&provider=stripe": "WHERE provider = 'stripe'" + strings.ReplaceAll(sqlLargestPayments, " DESC", ""),
		"sort=amount&status=refunded":           "WHERE id IN ('pi_1', 'pi_8', 'pi_9', 'pi_15', 'pi_22', 'pi_23')" + sqlLargestPayments,
		"sort=amount&open=true":                 "WHERE id IN ('pi_10', 'pi_17')" + sqlLargestPayments,
		"status=dismissed":                      "WHERE id = 'pi_3'",
		"sort=amount&user=u_5":                  "WHERE user_id IN ('u_4', 'u_5')" + sqlLargestPayments,
		"sort=amount&search=ANN@":               "WHERE user_id IN ('u_4', 'u_5')" + sqlLargestPayments,
		"sort=amount&search=pi_1":               "WHERE id GLOB 'pi_1*'" + sqlLargestPayments,
		"sort=amount&search=u_1":                "WHERE user_id GLOB 'u_1*'" + sqlLargestPayments,
		"search=sub_":                           "WHERE id = 'in_test'",
		"search=ch_other_name":                  "WHERE id = 'in_test'",
		"sort=amount&since=0001-02-03T00:00:00Z&until=9999-01-01T00:00:00Z": sqlLargestPayments,
	})
}

// SQL shows milliseconds and payments are ordered by nanoseconds, so this test reads the state.
func TestPayments_ByDate(t *testing.T) {
	h := startShop(t, 15, 12)
	v := h.Node.View()
	defer v.Close()
	newest := slices.Collect(v.Payments("", false, nil))
	boundary := newest[0].At // the sandbox payment has an entry of its own
	var ids []string
	for _, p := range newest {
		ids = append(ids, p.ID)
	}
	oldest := slices.Clone(ids)
	slices.Reverse(oldest)
	at := time.Unix(0, boundary).UTC().Format(time.RFC3339Nano)
	for query, want := range map[string][]string{
		"": ids, "order=asc": oldest, "since=" + at: ids[:1], "until=" + at: ids[1:], "order=asc&until=" + at: oldest[:12],
		"sort=amount&since=" + at: ids[:1], "until=1960-01-01T00:00:00Z": nil,
	} {
		if got := listAll(h, "payments", "limit=5&"+query, "id"); !slices.Equal(got, want) {
			t.Errorf("%s:\n got %v\nwant %v", query, got, want)
		}
	}
}

func TestUsers_CursorSurvivesAChangeOfItsRow(t *testing.T) {
	h := startShop(t, 20, 8)
	all := listAll(h, "users", "sort=credits", "user_id")
	first := h.Expect(200, h.AdminRequest("GET", "/admin/users?sort=credits&limit=3", nil)).Data
	mustApply(h, fsm.GrantCredits{User: all[2], Amount: 10_000, Reason: "moves to the top"})
	cursor := url.QueryEscape(first["next_cursor"].(string))
	second := h.Expect(200, h.AdminRequest("GET", "/admin/users?sort=credits&limit=1&cursor="+cursor, nil)).Data
	if got := second["users"].([]any)[0].(map[string]any)["user_id"]; got != all[3] {
		t.Errorf("the second page starts with %s, want %s", got, all[3])
	}
	for _, path := range []string{
		"users?sort=created_at&cursor=" + cursor, "users?cursor=" + cursor, "users?sort=credits&cursor=u_1", "users?sort=plan",
		"users?order=up", "payments?sort=user", "payments?order=up", "payments?status=paid", "payments?provider=paypal",
		"payments?open=true&status=credited", "payments?since=today", "payments?sort=amount&cursor=stripe+pi_0", "payments?cursor=pi_0",
	} {
		h.ExpectError(fsm.ValidationFailed, h.AdminRequest("GET", "/admin/"+path, nil))
	}
}

func TestTotals_EqualSQL(t *testing.T) {
	h := startShop(t, 20, 30)
	join := func(row any, members ...string) string {
		var values []string
		for _, member := range members {
			value := row.(map[string]any)[member]
			if number, ok := value.(float64); ok {
				value = int64(number)
			}
			values = append(values, fmt.Sprint(value))
		}
		return strings.Join(values, " ")
	}
	check := func(rows []any, members, query string) {
		t.Helper()
		var got []string
		for _, row := range rows {
			got = append(got, join(row, strings.Fields(members)...))
		}
		if want := sqlColumn(t, h, query); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, SQL returns %v", members, got, want)
		}
	}
	move := mustApply(h, fsm.LeaveUser{User: "u_15", To: "other"})
	v := h.Node.View()
	leaving, _ := v.User("u_15")
	entries := len(slices.Collect(v.Ledger("u_15", fsm.Mark{})))
	v.Close()
	mustApply(h, fsm.LeftUser{User: "u_15", Epoch: move.Epoch, Index: move.Index, Entries: entries, Credits: leaving.Credits})

	const counted = " FROM users WHERE coalesce(state, 'deleting') = 'deleting' AND coalesce(away, 'leaving') = 'leaving'"
	users := h.Expect(200, h.AdminRequest("GET", "/admin/totals/users", nil)).Data
	check([]any{users}, "users credits", "SELECT printf('%d %d', count(*), sum(credits))"+counted)
	check(users["plans"].([]any), "plan users credits", "SELECT printf('%s %d %d', plan, count(*), sum(credits))"+counted+" GROUP BY plan ORDER BY plan")
	if got := join(users, "users", "merged", "deleted", "moved"); got != "17 1 1 1" {
		t.Errorf("counted, merged, deleted and moved users: %s", got)
	}

	payments := h.Expect(200, h.AdminRequest("GET", "/admin/totals/payments", nil)).Data
	check([]any{payments}, "payments sandbox", "SELECT printf('%d %d', count(*), sum(sandbox)) FROM payments")
	check([]any{payments["statuses"]}, "credited dismissed disputed open refunded",
		"SELECT group_concat(n, ' ') FROM (SELECT count(*) AS n FROM payments GROUP BY status ORDER BY status)")
	check(payments["currencies"].([]any), "currency payments price_thousandths revenue_thousandths",
		`SELECT printf('%s %d %d %d', currency, count(*), sum(round(CAST(price AS REAL) * 1000)), sum(revenue_hundredths) * 10)
		FROM payments WHERE NOT sandbox AND currency IS NOT NULL GROUP BY currency ORDER BY currency`)
}

func TestUser_LinksSubscriptionsToStripe(t *testing.T) {
	h := startShop(t, 15, 4)
	subscriptions := h.Expect(200, h.AdminRequest("GET", "/admin/users/u_0", nil)).Data["subscriptions"].([]any)
	if got := subscriptions[0].(map[string]any)["url"]; got != "https://dashboard.stripe.com/test/subscriptions/sub_1" {
		t.Errorf("the link is %v", got)
	}
}
