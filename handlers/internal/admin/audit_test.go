package admin_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/handlers/internal/apitest"
)

func TestAudit_SaysWhoDidWhat(t *testing.T) {
	h := apitest.Start(t)
	p := h.SignUp("free")
	h.NewToken("ci", m{"scope": "operate"})
	h.Expect(200, apitest.Request{Method: "POST", Path: "/admin/queue/pause", Token: "ci", Header: map[string]string{api.HeaderRequestID: "r-1"}})
	h.ExpectError(fsm.NotFound, apitest.Request{Method: "POST", Path: "/admin/workers/w1/drain", Token: "ci"})
	// Who may not act writes nothing into the cluster's log, and neither does who looks.
	h.ExpectError(fsm.Forbidden, apitest.Request{Method: "POST", Path: "/admin/users/" + p.ID + "/credits", Token: "ci", Body: m{"amount": 1, "reason": "x"}})
	h.Expect(200, apitest.Request{Method: "GET", Path: "/admin/status", Token: "ci"})
	// A request that is sent again with its key was done once.
	for range 2 {
		h.Expect(200, apitest.Request{
			Method: "POST", Path: "/admin/users/" + p.ID + "/credits", Token: apitest.AdminToken, Body: m{"amount": 1, "reason": "x"},
			Header: map[string]string{api.HeaderIdempotencyKey: "once"},
		})
	}
	want := "first admin GrantCredits " + p.ID + "\nci SetWorker w1 NOT_FOUND\nci PauseQueue *\nfirst admin CreateToken ci"
	if got := h.AuditLog(""); got != want {
		t.Errorf("newest first:\n%s\nwant:\n%s", got, want)
	}
	if got := h.AuditLog("?after=0&limit=1"); got != "first admin CreateToken ci" {
		t.Errorf("oldest first: %s", got)
	}
	if got := h.AuditLog("?who=ci"); strings.Count(got, "ci ") != 2 || strings.Contains(got, "first") {
		t.Errorf("of ci: %s", got)
	}
	if got := h.AuditLog("?since=2999-01-01T00:00:00Z"); got != "" {
		t.Errorf("of the future: %s", got)
	}
	for _, query := range []string{"?since=today", "?after=x", "?cursor=x", "?limit=0"} {
		h.ExpectError(fsm.ValidationFailed, h.AdminRequest("GET", "/admin/audit"+query, nil))
	}
	row := h.Expect(200, h.AdminRequest("GET", "/admin/audit?who=ci", nil)).Data["rows"].([]any)[1].(map[string]any)
	if row["request_id"] != "r-1" {
		t.Errorf("the request is not in %v", row)
	}
}

func TestAudit_Pages(t *testing.T) {
	h := apitest.Start(t)
	for range 5 {
		h.Expect(200, h.AdminRequest("POST", "/admin/queue/pause", nil))
	}
	for _, c := range []struct{ first, next string }{{"?limit=2", "&cursor="}, {"?limit=2&after=0", "&after="}} {
		seen, query := map[string]bool{}, c.first
		for pages := 0; query != "" && pages < 9; pages++ {
			a := h.Expect(200, h.AdminRequest("GET", "/admin/audit"+query, nil))
			for _, r := range a.Data["rows"].([]any) {
				seen[r.(map[string]any)["id"].(string)] = true
			}
			query = ""
			if next, more := a.Data["next_cursor"].(string); more {
				query = "?limit=2" + c.next + next
			}
		}
		if len(seen) != 5 {
			t.Errorf("%s: %d rows of 5", c.first, len(seen))
		}
	}
}

// TestAudit_Search finds a row by who did it, what, to whom and how, in any case.
func TestAudit_Search(t *testing.T) {
	h := apitest.Start(t)
	u := h.SignUp("free")
	h.Expect(200, h.AdminRequest("POST", "/admin/queue/pause", nil))
	h.Expect(200, h.AdminRequest("POST", "/admin/users/"+u.ID+"/credits", m{"amount": 5, "reason": "Order 17"}))
	for text, rows := range map[string]int{"order+17": 1, "grantcredits": 1, u.ID[3:]: 1, "admin": 2, "nobody": 0} {
		if a := h.Expect(200, h.AdminRequest("GET", "/admin/audit?search="+text, nil)); len(a.Data["rows"].([]any)) != rows {
			t.Errorf("%s: %s", text, a.Body)
		}
	}
}

func TestAudit_FiltersByActionAndSubject(t *testing.T) {
	h := apitest.Start(t)
	h.Import(m{"users": []m{apitest.LegacyUser("u_1", nil), apitest.LegacyUser("u_12", nil), apitest.LegacyUser("u_2", nil)}})
	for _, user := range []string{"u_1", "u_2", "u_12"} {
		h.Expect(200, h.AdminRequest("POST", "/admin/users/"+user+"/credits", m{"amount": 5, "reason": "order"}))
	}
	h.Expect(200, h.AdminRequest("PUT", "/admin/users/u_1/plan", m{"plan": "free"}))
	for query, want := range map[string]string{
		"subject=u_1":                         "u_1 u_12 u_1",
		"subject=u_":                          "u_1 u_12 u_2 u_1",
		"subject=_1":                          "",
		"action=GrantCredits":                 "u_12 u_2 u_1",
		"action=Grant":                        "",
		"action=GrantCredits&subject=u_1":     "u_12 u_1",
		"action=GrantCredits&who=nobody":      "",
		"subject=" + strings.Repeat("x", 999): "",
	} {
		// cursor pages from the newest row, and after from the oldest.
		for parameter, cursor := range map[string]string{"cursor": "", "after": "0"} {
			var subjects []string
			for more := true; more; {
				page := h.Expect(200, h.AdminRequest("GET", "/admin/audit?limit=1&"+query+"&"+parameter+"="+cursor, nil)).Data
				for _, row := range page["rows"].([]any) {
					subjects = append(subjects, row.(map[string]any)["subject"].(string))
				}
				cursor, more = page["next_cursor"].(string)
			}
			if parameter == "after" {
				slices.Reverse(subjects)
			}
			if got := strings.Join(subjects, " "); got != want {
				t.Errorf("%.40s with %s: got %q, want %q", query, parameter, got, want)
			}
		}
	}
}
