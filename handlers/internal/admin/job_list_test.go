package admin_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers/internal/apitest"
	"github.com/akfldk1028/stoker/handlers/internal/resource"
)

var firstImportedJob = time.Date(2024, 5, 1, 0, 0, 0, 0, time.UTC)

// importDailyJobs imports n jobs, one for each day and newest first, so that their order in the log
// is the reverse of their order in time. Of the oldest ten, every other one failed and every third
// has the preset "rare".
func importDailyJobs(h *apitest.Server, n int) {
	h.Import(m{"users": []m{apitest.LegacyUser("u-old", nil)}})
	var jobs []m
	for day := n - 1; day >= 0; day-- {
		at := firstImportedJob.AddDate(0, 0, day)
		job := m{
			"job_id": fmt.Sprint("j_", day), "user_id": "u-old", "status": "done", "preset": "interior",
			"created_at": at, "finished_at": at.Add(time.Minute),
		}
		if day < 10 && day%2 == 0 {
			job["status"] = "failed"
		}
		if day < 10 && day%3 == 0 {
			job["preset"] = "rare"
		}
		jobs = append(jobs, job)
	}
	h.Import(m{"jobs": jobs})
}

// listJobIDs follows the cursor to the end of a list.
func listJobIDs(h *apitest.Server, query string) (ids []string) {
	h.T.Helper()
	for cursor, more := "", true; more; {
		page := h.Expect(200, h.AdminRequest("GET", "/admin/jobs?limit=2&"+query+"&cursor="+cursor, nil)).Data
		for _, job := range page["jobs"].([]any) {
			ids = append(ids, job.(map[string]any)["job_id"].(string))
		}
		cursor, more = page["next_cursor"].(string)
	}
	return ids
}

func TestJobList_Filters(t *testing.T) {
	h := apitest.Start(t)
	importDailyJobs(h, 12)
	for query, want := range map[string]string{
		"status=failed":              "j_8 j_6 j_4 j_2 j_0",
		"preset=rare":                "j_9 j_6 j_3 j_0",
		"preset=rare&status=done":    "j_9 j_3",
		"preset=unknown":             "",
		"since=2024-05-10T00:00:00Z": "j_11 j_10 j_9",
		"until=2024-05-03T00:00:00Z": "j_1 j_0",
		"since=2024-05-02T00:00:00.001Z&until=2024-05-05T09:00:00.001%2B09:00": "j_4 j_3 j_2",
		"since=2024-05-02T00:00:00Z&search=j_1":                                "j_11 j_10 j_1",
		"until=2024-05-03T00:00:00Z&user=u-old":                                "j_0 j_1",
		"since=0002-01-01T00:00:00Z&until=9999-01-01T00:00:00Z&preset=rare":    "j_9 j_6 j_3 j_0",
		"since=9999-01-01T00:00:00Z":                                           "",
		"until=1960-01-01T00:00:00Z":                                           "",
	} {
		if got := listJobIDs(h, query); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %v, want %s", query, got, want)
		}
	}

	// A list that began on an older node continues in log order.
	cursor := h.Expect(200, h.AdminRequest("GET", "/admin/jobs?limit=3", nil)).Data["next_cursor"].(string)
	page := h.Expect(200, h.AdminRequest("GET", "/admin/jobs?status=failed&cursor="+cursor, nil)).Data["jobs"].([]any)
	if len(page) != 3 || page[0].(map[string]any)["job_id"] != "j_4" {
		t.Errorf("after an older node's cursor: %v", page)
	}

	for _, query := range []string{"since=yesterday", "since=2024-05-02T00:00:00Z&until=2024-05-01T00:00:00Z"} {
		h.ExpectError(fsm.ValidationFailed, h.AdminRequest("GET", "/admin/jobs?"+query, nil))
		h.ExpectError(fsm.ValidationFailed, h.AdminRequest("GET", "/admin/job-counts?"+query, nil))
	}
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("GET", "/admin/jobs?cursor=1-1_x", nil))
}

func TestJobList_Prefix(t *testing.T) {
	h := apitest.Start(t)
	importDailyJobs(h, 12)
	h.Import(m{"users": []m{
		apitest.LegacyUser("u-other", m{"email": "Ann@example.org"}), apitest.LegacyUser("u-alias", m{"rules": nil}),
		apitest.LegacyUser("j_1-user", nil),
	}})
	for _, job := range [][2]string{{"a", "u-other"}, {"b", "u-alias"}, {"j_1c", "j_1-user"}, {"d", "u-other"}} {
		h.Import(m{"jobs": []m{{
			"job_id": job[0], "user_id": job[1], "status": "done", "preset": "seller",
			"created_at": firstImportedJob, "finished_at": firstImportedJob,
		}}})
	}
	h.Expect(200, h.AdminRequest("POST", "/admin/users/u-alias/merge", m{"into": "u-other"}))
	for query, want := range map[string]string{
		"prefix=j_1":              "j_1c j_1 j_10 j_11", // j_1c matches by its ID and by its user's
		"prefix=j_11":             "j_11",
		"prefix=u-ot":             "d a",
		"prefix=u-o":              "d a j_0 j_1 j_2 j_3 j_4 j_5 j_6 j_7 j_8 j_9 j_10 j_11",
		"prefix=u-o&preset=rare":  "j_0 j_3 j_6 j_9",
		"prefix=ann@ex":           "d b a",
		"prefix=j_1&user=u-old":   "j_1 j_10 j_11",
		"prefix=old":              "",
		"prefix=nobody@elsewhere": "",
	} {
		if got := listJobIDs(h, query); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %v, want %s", query, got, want)
		}
	}

	// A prefix with too many matches to sort is applied as a filter.
	later := laterJobs(501)
	h.Import(m{"jobs": later[:250]})
	h.Import(m{"jobs": later[250:]})
	if got := listJobIDs(h, "prefix=j_&preset=seller"); !slices.Equal(got, []string{"j_1c"}) {
		t.Errorf("with many matches: got %v, want j_1c", got)
	}
}

func TestJobCounts_EqualSQL(t *testing.T) {
	h := apitest.Start(t)
	importDailyJobs(h, 12)
	h.SignUp("pro").QueuedJob(1)
	h.Lease("gpu-1", 1)
	h.SignUp("pro").QueuedJob(1)
	h.SignUp("pro").UploadedJob(1)
	user := h.SignUp("pro")
	for i := range 2 {
		job, _ := user.NewJob(1)
		h.Expect(200, user.Request("POST", "/jobs/"+job+"/cancel", nil))
		if i == 0 {
			h.Do(user.Request("DELETE", "/jobs/"+job, nil))
		}
	}
	user.NewJob(1)
	for _, c := range []struct {
		query, where string
		total        int
	}{
		{"", "1", 17},
		{"preset=rare", "preset = 'rare'", 4},
		{"since=2024-05-03T00:00:00Z&until=2024-05-09T00:00:00Z", "created_at >= '2024-05-03' AND created_at < '2024-05-09'", 6},
		{"since=2024-05-10T00:00:00Z&preset=interior", "created_at >= '2024-05-10' AND preset = 'interior'", 7},
	} {
		counts := h.Expect(200, h.AdminRequest("GET", "/admin/job-counts?"+c.query, nil)).Data
		var got []string
		for _, status := range slices.Sorted(slices.Values(resource.JobStatuses)) {
			if n := apitest.Int(counts["statuses"].(map[string]any)[string(status)]); n > 0 {
				got = append(got, fmt.Sprintf("[%q,%d]", status, n))
			}
		}
		statement := "SELECT status, count(*) FROM jobs_log WHERE " + c.where + " GROUP BY status ORDER BY status"
		lines := sqlLines(t, h.Do(h.AdminRequest("POST", "/admin/sql", m{"sql": statement})))
		if want := lines[1 : len(lines)-1]; !slices.Equal(got, want) || apitest.Int(counts["total"]) != c.total {
			t.Errorf("%q: got %v, want %d jobs: %v", c.query, counts, c.total, want)
		}
	}
}

// TestJobList_Scale requests jobs that a scan would reach last.
func TestJobList_Scale(t *testing.T) {
	apitest.CheckScale(t, []apitest.ScaleCase{{Name: "filters", Prepare: func(h *apitest.Server, n int) func() {
		importDailyJobs(h, 10)
		h.Import(m{"jobs": laterJobs(n)})
		return func() {
			for _, path := range []string{
				"jobs?status=failed", "jobs?preset=rare", "jobs?status=running", "jobs?until=2024-05-03T00:00:00Z",
				"jobs?prefix=j_1", "jobs?prefix=u_test_", "jobs?prefix=ann@",
				"job-counts", "job-counts?since=2024-05-03T00:00:00Z&preset=interior",
			} {
				h.Expect(200, h.AdminRequest("GET", "/admin/"+path, nil))
			}
		}
	}}})
}

func laterJobs(n int) (jobs []m) {
	for i := range n {
		at := firstImportedJob.AddDate(0, 1, 0).Add(time.Duration(i) * time.Hour)
		jobs = append(jobs, m{
			"job_id": fmt.Sprint("j_later", i), "user_id": "u-old", "status": "done", "preset": "interior",
			"created_at": at, "finished_at": at,
		})
	}
	return jobs
}
