//go:build slow

package admin_test

import (
	"crypto/sha256"
	"encoding/base32"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers/internal/apitest"
	"github.com/akfldk1028/stoker/store"
)

var (
	smallUsers = flag.Int("pages.small-users", 1000, "users in the small state of BenchmarkDashboardPages")
	smallJobs  = flag.Int("pages.small-jobs", 2000, "jobs in the small state")
	largeUsers = flag.Int("pages.users", 100_000, "users in the large state")
	largeJobs  = flag.Int("pages.jobs", 1_000_000, "jobs in the large state")
	pageRounds = flag.Int("pages.rounds", 31, "how often each request is timed")
)

// pageRequest is a GET request of a dashboard page. Names in braces are replaced.
type pageRequest struct {
	page, path string

	// scans marks a filter without an index. It examines up to 5,000 rows, so it grows until the
	// table has that many.
	scans bool
	// buckets is how many more totals the request may read as the time buckets at an end of its
	// period fill up: 31 in each of three tiers, for each status.
	buckets int64
}

// dashboardRequests lists what each page loads, with and without its filters. Add a new page here.
var dashboardRequests = []pageRequest{
	{page: "every page", path: "/admin/status"},
	{page: "overview", path: "/admin/history"},
	{page: "jobs", path: "/admin/jobs?limit=50"},
	{page: "jobs", path: "/admin/jobs?limit=50&status=failed"},
	{page: "jobs", path: "/admin/jobs?limit=50&status=running"},
	{page: "jobs", path: "/admin/jobs?limit=50&preset=seller"},
	{page: "jobs", path: "/admin/jobs?limit=50&until={6-months-ago}", buckets: 2 * 3 * 31},
	{page: "jobs", path: "/admin/job-counts"},
	{page: "jobs", path: "/admin/job-counts?preset=interior&since={6-months-ago}", buckets: 2 * 3 * 31},
	{page: "jobs", path: "/admin/jobs?limit=50&prefix=j_0000000000000000001"},
	{page: "jobs", path: "/admin/jobs?limit=50&prefix={start-of-user}"},
	{page: "jobs", path: "/admin/jobs?limit=50&prefix=person0@"},
	{page: "jobs", path: "/admin/jobs?limit=50&search=nothing", scans: true},
	{page: "a job", path: "/admin/jobs/{job}"},
	{page: "a job", path: "/admin/jobs/{job}/log"},
	{page: "a job", path: "/admin/jobs/{job}/why"},
	{page: "a job", path: "/admin/jobs/{job}/pictures"},
	{page: "queue", path: "/admin/queue"},
	{page: "queue", path: "/admin/queue/dead/groups"},
	{page: "workers", path: "/admin/workers?limit=50&count=true"},
	{page: "usage", path: "/admin/usage?days=30"},
	{page: "usage", path: "/admin/usage?days=365"},
	{page: "users", path: "/admin/totals/users"},
	{page: "users", path: "/admin/users?limit=50&sort=created_at"},
	{page: "users", path: "/admin/users?limit=50&sort=credits&order=asc"},
	{page: "users", path: "/admin/users?limit=50&sort=credits&plan=pro"},
	{page: "users", path: "/admin/users?limit=50&sort=created_at&prefix=u_"},
	{page: "users", path: "/admin/users?limit=50&sort=created_at&prefix={user}"},
	{page: "users", path: "/admin/users?limit=50&sort=created_at&prefix=person7@"},
	{page: "users", path: "/admin/users?limit=50&sort=created_at&search=nothing", scans: true},
	{page: "a user", path: "/admin/users/{user}?limit=20"},
	{page: "a user", path: "/admin/jobs?limit=10&user={user}"},
	{page: "a user", path: "/admin/payments?limit=10&user={user}"},
	{page: "payments", path: "/admin/totals/payments"},
	{page: "payments", path: "/admin/payments?limit=50"},
	{page: "payments", path: "/admin/payments?limit=50&sort=amount"},
	{page: "payments", path: "/admin/payments?limit=50&open=true"},
	{page: "payments", path: "/admin/payments?limit=50&provider=stripe&status=disputed"},
	{page: "payments", path: "/admin/payments?limit=50&until={yesterday}"},
	{page: "payments", path: "/admin/payments?limit=50&sort=amount&since={yesterday}"},
	{page: "payments", path: "/admin/payments?limit=50&search=person0@"},
	{page: "configuration", path: "/admin/settings"},
	{page: "configuration", path: "/admin/settings/versions?limit=10"},
	{page: "storage", path: "/admin/objects"},
	{page: "try it", path: "/admin/jobs?limit=5&prefix=u_test_"},
	{page: "webhooks", path: "/admin/webhooks"},
	{page: "audit", path: "/admin/audit?limit=50"},
	{page: "audit", path: "/admin/audit?limit=50&action=GrantCredits"},
	{page: "audit", path: "/admin/audit?limit=50&subject={start-of-user}"},
	{page: "audit", path: "/admin/audit?limit=50&search=nothing", scans: true},
}

// TestSlowDashboardPages_RowsReadDoNotGrow counts rows, so the load on the host does not matter.
func TestSlowDashboardPages_RowsReadDoNotGrow(t *testing.T) {
	small, large := startFilled(t, 600, 1200), startFilled(t, 7000, 14_000)
	for _, request := range dashboardRequests {
		few, many := small.rowsRead(request), large.rowsRead(request)
		limit := few + few/4 + 10 + request.buckets
		if request.scans {
			limit = 2*5000 + 600 // an index entry and a row each, and the errors of failed jobs
		}
		if many > limit {
			t.Errorf("%s: %s reads %d rows in the small state and %d in the large one", request.page, request.path, few, many)
		}
	}
}

// BenchmarkDashboardPages prints the median time of each request on a small and on a large state.
// It alternates between the two, so that a change in the host's load affects both.
//
//	go test -tags slow ./handlers/internal/admin -run '^$' -bench DashboardPages -benchtime 1x -timeout 30m
func BenchmarkDashboardPages(b *testing.B) {
	began := time.Now()
	small, large := startFilled(b, *smallUsers, *smallJobs), startFilled(b, *largeUsers, *largeJobs)
	fmt.Printf("%d users and %d jobs against %d and %d, created in %s\n",
		*largeUsers, *largeJobs, *smallUsers, *smallJobs, time.Since(began).Round(time.Second))
	for b.Loop() {
		table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "page\trequest\tsmall ms\tlarge ms\tratio\tsmall rows\tlarge rows")
		worst := 0.0
		for _, request := range dashboardRequests {
			var smallTimes, largeTimes []float64
			for range *pageRounds {
				smallTimes = append(smallTimes, small.get(request).Seconds()*1000)
				largeTimes = append(largeTimes, large.get(request).Seconds()*1000)
			}
			fast, slow := median(smallTimes), median(largeTimes)
			if !request.scans {
				worst = max(worst, slow/fast)
			}
			fmt.Fprintf(table, "%s\t%s\t%.2f\t%.2f\t%.2f\t%d\t%d\n",
				request.page, request.path, fast, slow, slow/fast, small.rowsRead(request), large.rowsRead(request))
		}
		if err := table.Flush(); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(worst, "worst-indexed-ratio")
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// filledServer is a node with a history of users, payments and finished jobs.
type filledServer struct {
	*apitest.Server
	placeholders *strings.Replacer
}

// startFilled imports users and jobs, spread over the past year, and records one payment for each
// user. The first user is the same in every state: it has one payment and the newest ten jobs.
func startFilled(t testing.TB, users, jobs int) filledServer {
	h, now := apitest.Start(t, sellPack), time.Now()
	const batchSize, year = 250, 365 * 24 * time.Hour // an import has at most 500 rows
	spread := func(i, n int) int64 { return now.Add(-year / time.Duration(n) * time.Duration(n-i)).UnixNano() }
	for from := 0; from < users; from += batchSize {
		var batch fsm.Import
		for i := from; i < min(from+batchSize, users); i++ {
			batch.Users = append(batch.Users, fsm.OldUser{
				ID: filledUserID(i), Plan: []string{"pro", "free", "free", "free"}[i%4], Credits: int64(i * 7 % 500),
				CreatedAt: spread(i, users), Email: fmt.Sprintf("person%d@example.org", i), AuthProvider: "google",
			})
		}
		mustImport(h, batch)
	}
	for from := 0; from < jobs; from += batchSize {
		var batch fsm.Import
		for i := from; i < min(from+batchSize, jobs); i++ {
			status, owner := fsm.Done, 1+i/10%(users-1)
			if i%20 == 0 {
				status = fsm.Failed
			}
			if i >= jobs-10 {
				owner = 0
			}
			batch.Jobs = append(batch.Jobs, fsm.OldJob{
				ID: filledJobID(i), User: filledUserID(owner), Status: status, Preset: "interior", Price: 1,
				CreatedAt: spread(i, jobs), EndedAt: spread(i, jobs) + int64(time.Second), Items: []fsm.OldItem{{Status: status}},
			})
		}
		mustImport(h, batch)
	}
	apitest.ApplyMany(h, users, func(i int) fsm.Command[fsm.Payment] {
		p := fsm.BookPayment{
			Provider: []string{"stripe", "revenuecat"}[i%2], ID: fmt.Sprint("pi_", i), At: now.UnixNano(), Paid: true,
			User: filledUserID(i), Product: "pack", Money: fmt.Sprintf("%d.99 %s", i%50, []string{"EUR", "USD", "KRW"}[i%3]),
		}
		if i > 0 && i < 5 { // the same few in every state
			p.Product = "unknown"
		}
		if i%10 == 6 {
			p.Disputed = new(int64(fsm.Whole))
		}
		return p
	})
	// A snapshot flushes the state. Until the next flush, a list would also step over the old
	// positions of the users whose credits have just changed, and their number depends on timing.
	snapshot, err := h.Node.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	snapshot.Close()
	return filledServer{h, strings.NewReplacer(
		"{user}", filledUserID(0), "{job}", filledJobID(jobs-1), "{yesterday}", now.AddDate(0, 0, -1).UTC().Format(time.RFC3339),
		"{start-of-user}", filledUserID(0)[:10], "{6-months-ago}", now.AddDate(0, -6, 0).UTC().Format(time.RFC3339),
	)}
}

func filledUserID(i int) string {
	sum := sha256.Sum256(fmt.Append(nil, i))
	return "u_" + strings.ToLower(base32.StdEncoding.EncodeToString(sum[:]))[:20]
}

func filledJobID(i int) string { return fmt.Sprintf("j_%020d", i) }

// get times a request. It bypasses Server.Do, whose validation takes longer than most requests.
func (s filledServer) get(request pageRequest) time.Duration {
	httpRequest := s.NewHTTPRequest(s.AdminRequest("GET", s.placeholders.Replace(request.path), nil))
	began := time.Now()
	response, err := s.Client.Do(httpRequest)
	if err != nil {
		s.T.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != 200 {
		s.T.Fatalf("%s: %d %s %v", request.path, response.StatusCode, body, err)
	}
	return time.Since(began)
}

// rowsRead returns the minimum of several requests, because the nodes' background work also reads.
func (s filledServer) rowsRead(request pageRequest) int64 {
	fewest := int64(math.MaxInt64)
	for range 7 {
		fewest = min(fewest, store.CountReads(func() { s.get(request) }))
	}
	return fewest
}
