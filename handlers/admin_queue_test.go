package handlers

import (
	"strings"
	"testing"

	"github.com/akfldk1028/stoker/fsm"
)

func TestAdminQueue_AtAGlance(t *testing.T) {
	h := newHouse(t)
	empty := h.good(200, h.operate("GET", "/admin/queue", nil)).Data
	if len(empty["paused"].([]any))+len(empty["classes"].([]any))+number(empty["dead"]) != 0 {
		t.Errorf("empty: %v", empty)
	}
	h.signUp("free").queued(2)
	h.signUp("pro").queued(3)
	h.leased("w", 1)
	polled := make(chan answer, 1)
	go func() {
		polled <- h.do(h.work("/queue/lease", m{"worker_id": "w2", "presets": []string{"seller"}, "wait_s": 60}))
	}()
	h.untilWaiters(1)
	q := h.good(200, h.operate("GET", "/admin/queue", nil)).Data
	depth := 0
	for _, raw := range q["classes"].([]any) {
		line := raw.(map[string]any)
		if line["preset"] != "interior" || line["class"] != "free" && line["class"] != "pro" {
			t.Errorf("line: %v", line)
		}
		depth += number(line["depth"])
	}
	if depth != 4 || number(q["waiting_workers"]) != 1 || number(q["leases"]) != 1 || q["grants_per_s"].(float64) <= 0 {
		t.Errorf("queue: %v", q)
	}
	if err := h.server.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if a := <-polled; a.status != 204 || a.header.Get(headerDirective) != "run" {
		t.Errorf("parked at a node that left: %d %v", a.status, a.header)
	}
}

// TestAdminQueue_CountsWhatIsTriedAgain: an item that was given back for later is neither ready nor forgotten.
func TestAdminQueue_CountsWhatIsTriedAgain(t *testing.T) {
	h := newHouse(t)
	h.signUp("free").queued(2)
	lease := h.leased("w", 2)
	h.good(200, h.work("/queue/leases/"+lease["lease_id"].(string)+"/release", m{"delay_s": 3600}))
	q := h.good(200, h.operate("GET", "/admin/queue", nil)).Data
	if retrying := q["retrying"].(map[string]any); len(retrying) != 1 || number(retrying["interior"]) != 2 || len(q["classes"].([]any)) != 0 {
		t.Errorf("queue: %v", q)
	}
}

func TestAdminQueue_Explain(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	job := p.queued(3)
	explain := func() map[string]any {
		t.Helper()
		return h.good(200, h.operate("GET", "/admin/jobs/"+job+"/why", nil)).Data
	}
	e := explain()
	if e["job_id"] != job || e["status"] != "queued" || number(e["position"]) != 1 || number(e["ahead"]) != 0 || e["eta_s"] != nil ||
		e["reason"] != "no worker takes interior" || len(e["leases"].([]any)) != 0 || e["next_timer"] == nil {
		t.Errorf("queued: %v", e)
	}
	lease := h.leased("w", 3)["lease_id"]
	e = explain()
	holding := e["leases"].([]any)[0].(map[string]any)
	if number(e["position"]) != 0 || holding["lease_id"] != lease || holding["worker"] != "w" || len(holding["items"].([]any)) != 3 {
		t.Errorf("leased: %v", e)
	}
	h.good(200, p.ask("POST", "/jobs/"+job+"/cancel", nil))
	if e := explain(); e["status"] != "canceled" || e["reason"] != "the job has ended" || e["next_timer"] != nil {
		t.Errorf("ended: %v", e)
	}
	for _, id := range []string{"j_none", "a%2Fb"} {
		h.bad("JOB_NOT_FOUND", h.operate("GET", "/admin/jobs/"+id+"/why", nil))
	}
}

func TestAdminQueue_PauseAndResume(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	set := func(verb string, body any, want string) {
		t.Helper()
		var got []string
		for _, preset := range h.good(200, h.operate("POST", "/admin/queue/"+verb, body)).Data["paused"].([]any) {
			got = append(got, preset.(string))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s %v: %v are paused, want %s", verb, body, got, want)
		}
	}
	set("pause", m{"preset": "interior"}, "interior")
	job := p.queued(1)
	poll := h.work("/queue/lease", m{"worker_id": "w", "wait_s": 0})
	if a := h.good(204, poll); a.header.Get(headerSkipped) != "paused=1" {
		t.Errorf("paused: %v", a.header)
	}
	if q := p.get("/jobs/" + job).Data["job"].(map[string]any)["queue"].(map[string]any); !strings.Contains(q["reason"].(string), "paused") {
		t.Errorf("the app is told %v", q)
	}
	set("pause", nil, "* interior")
	set("resume", m{"preset": "interior"}, "*")
	h.good(204, poll)
	polled := make(chan answer, 1)
	go func() { polled <- h.do(h.work("/queue/lease", m{"worker_id": "w", "wait_s": 60})) }()
	h.untilWaiters(1)
	set("resume", m{"preset": "*"}, "")
	if a := <-polled; a.status != 200 || a.Data["job_id"] != job {
		t.Errorf("resumed: %d %s", a.status, a.text)
	}
	h.bad("INVALID_PRESET", h.operate("POST", "/admin/queue/pause", m{"preset": "garden"}))
	h.bad("VALIDATION_FAILED", h.operate("POST", "/admin/queue/pause", m{"preset": strings.Repeat("x", maxName+1)}))
}

func TestAdminQueue_PurgeRefunds(t *testing.T) {
	h := newHouse(t)
	p, q, r := h.signUp("free"), h.signUp("free"), h.signUp("pro")
	mine := p.queued(3)
	h.leased("w", 3) // all of p's: nothing of it waits
	other := q.queued(2)
	for range 3 {
		r.queued(1)
	}
	purge := func(body m, want int) {
		t.Helper()
		a := h.operate("POST", "/admin/queue/purge", body)
		a.header = map[string]string{headerKey: "one-key"} // of no use, and no harm
		if got := number(h.good(200, a).Data["canceled_jobs"]); got != want {
			t.Errorf("purge %v canceled %d jobs, want %d", body, got, want)
		}
	}
	purge(m{"preset": "seller"}, 0)
	purge(m{"user": "u_none"}, 0)
	purge(m{"user": q.id}, 1)
	if q.credits() != 10 || q.status(other) != "canceled" || p.status(mine) != "running" {
		t.Errorf("%d credits, %s, %s", q.credits(), q.status(other), p.status(mine))
	}
	part := h.good(200, h.operate("POST", "/admin/queue/purge", m{"part": true})).Data
	if number(part["canceled_jobs"]) != 3 || number(part["canceled_items"]) != 3 || part["more"] != false {
		t.Errorf("the only part of a purge answers %v", part)
	}
	if r.credits() != 110 || p.credits() != 7 {
		t.Errorf("%d and %d credits", r.credits(), p.credits())
	}
	h.bad("VALIDATION_FAILED", h.operate("POST", "/admin/queue/purge", m{"user": "a b"}))
}

// die fails an item as often as it takes to bury it.
func (h *house) die(job string, idx int) {
	h.t.Helper()
	for range 4 {
		h.good(200, h.work("/jobs/"+job+"/callback", m{"idx": idx, "status": "failed", "error": "no luck", "retryable": true}))
	}
}

func TestDead_AreListedPageByPage(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	list := func(query string) map[string]any {
		t.Helper()
		return h.good(200, h.operate("GET", "/admin/queue/dead"+query, nil)).Data
	}
	if page := list(""); len(page["dead"].([]any)) != 0 || page["next_cursor"] != nil {
		t.Errorf("none: %v", page)
	}
	job := p.queued(3)
	for idx := range 3 {
		h.die(job, idx)
	}
	query := "?limit=2"
	for _, want := range [][]int{{0, 1}, {2}} {
		page := list(query)
		letters := page["dead"].([]any)
		if len(letters) != len(want) {
			t.Fatalf("%s: %v", query, page)
		}
		for i, raw := range letters {
			d := raw.(map[string]any)
			if d["job_id"] != job || number(d["idx"]) != want[i] || d["user"] != p.id || d["preset"] != "interior" || d["reason"] == "" || len(d["errors"].([]any)) != 4 {
				t.Errorf("letter: %v", d)
			}
		}
		next, more := page["next_cursor"].(string)
		if more != (len(want) == 2) {
			t.Errorf("next: %v", page["next_cursor"])
		}
		query = "?limit=2&cursor=" + next
	}
	for _, cursor := range []string{"x", "x:y", ":1", "x:-1", "a%20b:1"} {
		h.bad(fsm.ValidationFailed, h.operate("GET", "/admin/queue/dead?cursor="+cursor, nil))
	}
	h.bad(fsm.ValidationFailed, h.operate("GET", "/admin/queue/dead?limit=0", nil))
}

func TestKick_IsANewJobOfTheOldPictures(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	old := p.queued(2)
	h.die(old, 1)
	h.bad(fsm.JobInvalidTransition, h.operate("POST", "/admin/queue/kick", m{"job_id": old}))
	h.good(200, h.work("/jobs/"+old+"/callback", m{"idx": 0, "status": "done"}))
	if p.credits() != 9 {
		t.Errorf("the dead item was not refunded: %d", p.credits())
	}
	kick := h.operate("POST", "/admin/queue/kick", m{"job_id": old, "idx": 1})
	kick.header = map[string]string{headerKey: "k1"}
	job := h.good(201, kick).Data["job_id"].(string)
	if again := h.good(201, kick); again.Data["job_id"] != job || again.header.Get(headerReplayed) != "true" {
		t.Errorf("replayed: %s", again.text)
	}
	shown := p.get("/jobs/" + job).Data["job"].(map[string]any)
	if shown["status"] != "queued" || shown["retry_of"] != old || number(shown["total_items"]) != 1 || shown["queue"] == nil || p.credits() != 8 {
		t.Errorf("kicked, with %d credits left: %v", p.credits(), shown)
	}
	work := h.leased("w", 1)
	input := work["items"].([]any)[0].(map[string]any)["input_url"].(string)
	if status, text := h.raw("GET", input, ""); work["job_id"] != job || status != 200 || text != aPicture {
		t.Errorf("its picture: %d %s", status, text)
	}
	h.finish(work, 0)
	if p.status(job) != "done" || p.credits() != 8 {
		t.Errorf("%s, %d credits", p.status(job), p.credits())
	}
	h.bad(fsm.NotFound, h.operate("POST", "/admin/queue/kick", m{"job_id": old}))
}

func TestKick_WhatIsRefused(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	job := p.queued(1)
	h.die(job, 0)
	for _, body := range []any{m{}, m{"job_id": 1}, m{"job_id": job, "idx": -1}, m{"job_id": job, "idx": "0"}} {
		h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/queue/kick", body))
	}
	for _, id := range []string{"j_none", "a/b"} {
		h.bad(fsm.JobNotFound, h.operate("POST", "/admin/queue/kick", m{"job_id": id}))
	}
	h.bad(fsm.NotFound, h.operate("POST", "/admin/queue/kick", m{"job_id": job, "idx": 7}))
	open, _ := p.newJob(1)
	h.bad(fsm.ConcurrencyLimit, h.operate("POST", "/admin/queue/kick", m{"job_id": job}))
	h.good(200, p.ask("POST", "/jobs/"+open+"/cancel", nil))
	h.good(200, h.operate("POST", "/admin/users/"+p.id+"/credits", m{"amount": -10, "reason": "test"}))
	h.bad(fsm.InsufficientCredits, h.operate("POST", "/admin/queue/kick", m{"job_id": job}))
}

func TestAdminWorkers_AreListed(t *testing.T) {
	t.Parallel()
	h := newHouse(t)
	if a := h.good(200, h.operate("GET", "/admin/workers", nil)); len(a.Data["workers"].([]any)) != 0 {
		t.Errorf("none: %v", a.Data)
	}
	session := h.good(200, h.work("/queue/session", m{
		"worker_id": "gpu-1", "boot_id": "b", "slots": 4, "presets": []string{"interior"}, "gpu": "RTX 4090", "vram_mb": 24564, "sdk": "test/1",
	})).Data["session_id"]
	h.signUp("free").queued(3)
	work := h.good(200, h.work("/queue/lease", m{"worker_id": "gpu-1", "max_items": 2, "wait_s": 10, "loaded": []string{"interior"}})).Data
	h.finish(work, 0)
	h.leased("bare", 1)
	lines := h.good(200, h.operate("GET", "/admin/workers", nil)).Data["workers"].([]any)
	if len(lines) != 2 {
		t.Fatalf("%v", lines)
	}
	bare, known := lines[0].(map[string]any), lines[1].(map[string]any)
	if bare["worker_id"] != "bare" || bare["session_id"] != "" || bare["state"] != "active" || number(bare["items"]) != 1 {
		t.Errorf("bare: %v", bare)
	}
	for key, want := range (m{
		"worker_id": "gpu-1", "session_id": session, "state": "active", "why": "", "gpu": "RTX 4090", "vram_mb": 24564.0, "sdk": "test/1", "slots": 4.0,
		"leases": 1.0, "items": 1.0, "done": 1.0, "lost": 0.0, "faults": 0.0,
	}) {
		if known[key] != want {
			t.Errorf("%s is %v, want %v", key, known[key], want)
		}
	}
	for _, key := range []string{"presets", "loaded"} {
		if list := known[key].([]any); len(list) != 1 || list[0] != "interior" {
			t.Errorf("%s: %v", key, list)
		}
	}
	if known["last_grant"] == nil || len(known["missing"].([]any)) != 0 {
		t.Errorf("%v", known)
	}
}

func TestAdminWorkers_TheOperatorsWord(t *testing.T) {
	h := newHouse(t)
	h.boot("rack/1", "b") // a name that must be escaped
	for _, c := range []struct{ verb, state string }{
		{"drain", "draining"}, {"quarantine", "quarantined"}, {"exit", "exiting"}, {"resume", "active"},
	} {
		w := h.good(200, h.operate("POST", "/admin/workers/rack%2F1/"+c.verb, m{"why": "because"})).Data["worker"].(map[string]any)
		if w["state"] != c.state || w["why"] != "because" || w["worker_id"] != "rack/1" || w["last_grant"] != nil {
			t.Errorf("%s: %v", c.verb, w)
		}
	}
	for _, verb := range []string{"drain", "quarantine", "exit", "resume"} {
		h.bad(fsm.NotFound, h.operate("POST", "/admin/workers/none/"+verb, nil))
		h.bad(fsm.NotFound, h.operate("POST", "/admin/workers/a%20b/"+verb, nil))
		h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/workers/rack%2F1/"+verb, m{"why": strings.Repeat("x", maxText+1)}))
		h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/workers/rack%2F1/"+verb, m{"why": 1}))
		h.bad(authRequired, ask{method: "POST", path: "/admin/workers/rack%2F1/" + verb})
	}
}
