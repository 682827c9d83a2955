package admin_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers/internal/admin"
	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/handlers/internal/apitest"
)

// priced is the settings with another price.
func priced(settings map[string]any, price int) map[string]any {
	out := maps.Clone(settings)
	presets := maps.Clone(settings["presets"].(map[string]any))
	one := maps.Clone(presets["interior"].(map[string]any))
	one["price"] = price
	presets["interior"], out["presets"] = one, presets
	return out
}

func TestSettings_DeployAndRollBack(t *testing.T) {
	h := apitest.Start(t)
	p := h.SignUp("free")
	now := h.Settings()

	// What is in force is no change.
	a := h.Expect(200, h.AdminRequest("POST", "/admin/settings/check", m{"settings": now, "base": 1}))
	if a.Data["changes"] != false || apitest.Int(a.Data["version"]) != 1 {
		t.Errorf("check: %s", a.Body)
	}
	if a := h.Expect(200, h.AdminRequest("POST", "/admin/settings", m{"settings": now, "base": 1})); a.Data["changed"] != false || apitest.Int(a.Data["version"]) != 1 {
		t.Errorf("the same again: %s", a.Body)
	}

	// A deploy; the same key again makes no second version.
	dearer := h.AdminRequest("POST", "/admin/settings", m{"settings": priced(now, 3), "base": 1, "author": "ada@laptop", "message": "dearer"})
	dearer.Header = map[string]string{api.HeaderIdempotencyKey: "deploy-1"}
	for range 2 {
		if a := h.Expect(200, dearer); a.Data["changed"] != true || apitest.Int(a.Data["version"]) != 2 {
			t.Errorf("deploy: %s", a.Body)
		}
	}
	if p.NewJob(2); p.Credits() != 4 {
		t.Errorf("%v credits are left of 10 after 2 pictures at 3", p.Credits())
	}
	a = h.Expect(200, h.AdminRequest("GET", "/admin/settings/versions", nil))
	lines := a.Data["versions"].([]any)
	first := lines[0].(map[string]any)
	if len(lines) != 2 || first["message"] != "dearer" || first["author"] != "ada@laptop" || first["in_force"] != true || lines[1].(map[string]any)["deployed_at"] != nil {
		t.Errorf("versions: %s", a.Body)
	}
	one := h.Expect(200, h.AdminRequest("GET", "/admin/settings/versions?limit=1", nil))
	if one.Data["next_cursor"] != "2" {
		t.Fatalf("a page of one: %s", one.Body)
	}
	rest := h.Expect(200, h.AdminRequest("GET", "/admin/settings/versions?cursor=2", nil)).Data["versions"].([]any)
	if len(rest) != 1 || apitest.Int(rest[0].(map[string]any)["version"]) != 1 {
		t.Errorf("the rest: %v", rest)
	}
	old := h.Expect(200, h.AdminRequest("GET", "/admin/settings/versions/1", nil))
	if old.Data["in_force"] != false || apitest.Int(old.Data["settings"].(map[string]any)["presets"].(map[string]any)["interior"].(map[string]any)["price"]) != 1 {
		t.Errorf("version 1: %s", old.Body)
	}

	// Somebody was faster.
	r := h.ExpectError(fsm.SettingsMoved, h.AdminRequest("POST", "/admin/settings", m{"settings": now, "base": 1}))
	if !strings.Contains(string(r.Body), `"version":2`) {
		t.Errorf("the version in force is not told: %s", r.Body)
	}
	h.ExpectError(fsm.SettingsMoved, h.AdminRequest("POST", "/admin/settings/check", m{"settings": now, "base": 1}))
	h.ExpectError(fsm.SettingsMoved, h.AdminRequest("POST", "/admin/settings/rollback", m{"to": 1, "base": 1}))

	a = h.Expect(200, h.AdminRequest("POST", "/admin/settings/rollback", m{"to": 1, "base": 2, "message": "too dear"}))
	if apitest.Int(a.Data["version"]) != 3 {
		t.Errorf("rollback: %s", a.Body)
	}
	if v := h.Expect(200, h.AdminRequest("GET", "/admin/settings", nil)); apitest.Int(v.Data["rollback_of"]) != 1 || v.Data["message"] != "too dear" {
		t.Errorf("after it: %s", v.Body)
	}
}

func TestSettings_WhatIsRefused(t *testing.T) {
	h := apitest.Start(t)
	h.SignUp("pro")
	now := h.Settings()
	with := func(key string, value any) map[string]any { s := maps.Clone(now); s[key] = value; return s }
	for field, settings := range map[string]any{
		"plans.free":                 with("plans", m{"pro": now["plans"].(map[string]any)["pro"]}),
		"settings.limits.max_uplod":  with("limits", m{"max_uplod": "1MiB"}),
		"settings.limits.max_upload": with("limits", m{"max_upload": "25MB"}),
		"settings.budgets.run":       with("budgets", m{"run": "tomorrow"}),
		"settings.budgets.queue":     with("budgets", m{"queue": 30}),
		"budgets.queue":              with("budgets", m{"queue": "0s"}),
		"cors.origins[1]":            with("cors", m{"origins": []string{"*", "https://a.example/"}}),
		"rates.requests_per_second":  with("rates", m{"requests_per_second": -2}),
	} {
		for _, path := range []string{"/admin/settings", "/admin/settings/check"} {
			a := h.ExpectError(fsm.ValidationFailed, h.AdminRequest("POST", path, m{"settings": settings}))
			if !strings.Contains(string(a.Body), `"field":"`+field+`"`) {
				t.Errorf("%s: %s", field, a.Body)
			}
		}
	}
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("POST", "/admin/settings", m{"settings": now, "bsae": 1}))
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("POST", "/admin/settings", m{"settings": now, "base": -1}))
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("POST", "/admin/settings", m{"settings": now, "message": strings.Repeat("x", admin.MaxText+1)}))
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("POST", "/admin/settings/rollback", m{}))
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("GET", "/admin/settings/versions?cursor=x", nil))
	h.ExpectError(fsm.NotFound, h.AdminRequest("POST", "/admin/settings/rollback", m{"to": 9}))
	h.ExpectError(fsm.NotFound, h.AdminRequest("GET", "/admin/settings/versions/9", nil))
	h.ExpectError(fsm.NotFound, h.AdminRequest("GET", "/admin/settings/versions/x", nil))
	h.ExpectError(fsm.PlanInUse, h.AdminRequest("POST", "/admin/settings", m{"settings": with("plans", m{"free": now["plans"].(map[string]any)["free"]})}))
	if v := h.Expect(200, h.AdminRequest("GET", "/admin/settings", nil)); apitest.Int(v.Data["version"]) != 1 {
		t.Error("something that was refused is in force")
	}
}

// TestSettings_ALookNeedsToReadOnly: a pull request's check holds no token that deploys,
// and a look stands in no audit log.
func TestSettings_ALookNeedsToReadOnly(t *testing.T) {
	h := apitest.Start(t)
	h.NewToken("ci", m{"scope": "read"})
	rows := func() int { return len(h.Expect(200, h.AdminRequest("GET", "/admin/audit", nil)).Data["rows"].([]any)) }
	before := rows()
	body := m{"settings": priced(h.Settings(), 2)}
	if a := h.Expect(200, apitest.Request{Method: "POST", Path: "/admin/settings/check", Token: "ci", Body: body}); a.Data["changes"] != true {
		t.Errorf("check: %s", a.Body)
	}
	h.ExpectError(fsm.Forbidden, apitest.Request{Method: "POST", Path: "/admin/settings", Token: "ci", Body: body})
	if n := rows(); n != before {
		t.Errorf("%d rows in the audit log, %d before", n, before)
	}
	h.Expect(200, h.AdminRequest("POST", "/admin/settings", body))
	if n := rows(); n != before+1 {
		t.Errorf("%d rows in the audit log after a deploy, %d before", n, before)
	}
}

func TestAdmin_ListsUsers(t *testing.T) {
	h := apitest.Start(t)
	ids := map[string]bool{}
	for range 3 {
		ids[h.SignUp("free").ID] = true
	}
	rich := h.SignUp("pro")
	h.Expect(200, h.AdminRequest("POST", "/admin/users/"+rich.ID+"/credits", m{"amount": 500, "reason": "order"}))
	var found []string
	for path := "/admin/users?limit=3"; path != ""; {
		a := h.Expect(200, h.AdminRequest("GET", path, nil))
		for _, u := range a.Data["users"].([]any) {
			found = append(found, u.(map[string]any)["user_id"].(string))
		}
		path = ""
		if next, ok := a.Data["next_cursor"].(string); ok {
			path = "/admin/users?limit=3&cursor=" + next
		}
	}
	if len(found) != 4 {
		t.Errorf("found %v", found)
	}
	for _, query := range []string{"plan=pro", "min_credits=400", "plan=pro&min_credits=400", "search=" + strings.ToUpper(rich.ID[4:12])} {
		a := h.Expect(200, h.AdminRequest("GET", "/admin/users?"+query, nil))
		if list := a.Data["users"].([]any); len(list) != 1 || list[0].(map[string]any)["user_id"] != rich.ID {
			t.Errorf("%s: %s", query, a.Body)
		}
	}
	for path := "/admin/users?plan=free&limit=2"; path != ""; {
		a := h.Expect(200, h.AdminRequest("GET", path, nil))
		for _, u := range a.Data["users"].([]any) {
			delete(ids, u.(map[string]any)["user_id"].(string))
		}
		path = ""
		if next, ok := a.Data["next_cursor"].(string); ok {
			path = "/admin/users?plan=free&limit=2&cursor=" + next
		}
	}
	if len(ids) > 0 {
		t.Errorf("on plan free and not listed: %v", ids)
	}
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("GET", "/admin/users?plan=gold", nil))
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("GET", "/admin/users?min_credits=x", nil))
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("GET", "/admin/users?cursor=a%2Fb", nil))
}

// TestAdmin_CreditsOnce: a payment that is told twice is booked once, with its
// reason; another one under the same key is refused.
func TestAdmin_CreditsOnce(t *testing.T) {
	h := apitest.Start(t)
	p := h.SignUp("free")
	pay := h.AdminRequest("POST", "/admin/users/"+p.ID+"/credits", m{"amount": 100, "reason": "order 4711"})
	pay.Header = map[string]string{api.HeaderIdempotencyKey: "order-4711"}
	first, again := h.Expect(200, pay), h.Expect(200, pay)
	if first.Header.Get(api.HeaderReplayed) != "" || again.Header.Get(api.HeaderReplayed) != "true" || apitest.Int(again.Data["credits"]) != 110 {
		t.Errorf("first %s, again %s", first.Body, again.Body)
	}
	other := pay
	other.Body = m{"amount": 200, "reason": "order 4711"}
	h.ExpectError(fsm.IdempotencyMismatch, other)
	a := h.Expect(200, h.AdminRequest("GET", "/admin/users/"+p.ID, nil))
	events := a.Data["events"].([]any)
	if row := events[0].(map[string]any); len(events) != 2 || row["type"] != "grant" || row["ref"] != "order 4711" || apitest.Int(row["amount"]) != 100 {
		t.Errorf("the ledger: %s", a.Body)
	}
}

// TestSettings_readIntoNothingShared: a body is decoded over the defaults, and changes neither them nor what any node answers. What it
// says of a list lands in the list that was there.
func TestSettings_readIntoNothingShared(t *testing.T) {
	h := apitest.Start(t)
	before := fmt.Sprint(fsm.DefaultPictureTypes())
	now := h.Settings()
	now["limits"].(map[string]any)["picture_types"] = []string{"image/jpg"} // which browsers say, and nobody's bytes are
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("POST", "/admin/settings", m{"settings": now}))
	now["limits"].(map[string]any)["picture_types"] = []string{"image/gif", "image/jpg"}
	h.Expect(200, h.AdminRequest("POST", "/admin/settings/check", m{"settings": now}))
	h.Expect(200, h.AdminRequest("POST", "/admin/settings", m{"settings": now}))
	h.Expect(200, h.AdminRequest("POST", "/admin/settings/rollback", m{"to": 1}))
	if after := fmt.Sprint(fsm.DefaultPictureTypes()); after != before {
		t.Errorf("pictures were %s by default, and are %s", before, after)
	}
}

func TestSettings_NoPrefixesAreAnEmptyList(t *testing.T) {
	retention := apitest.Start(t).Settings()["retention"].(map[string]any)
	if list, ok := retention["prefixes"].([]any); !ok || len(list) > 0 || retention["inputs"] == nil {
		t.Errorf("retention is %v", retention)
	}
}
