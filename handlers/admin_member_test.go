package handlers

import (
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/pki"
	"github.com/akfldk1028/stoker/node"
)

func TestAdmin_Members(t *testing.T) {
	h := newHouse(t)
	to := func(method, path string, body any) ask {
		return ask{method: method, path: path, token: adminToken, body: body}
	}
	a := h.good(200, to("GET", "/admin/members", nil))
	pilot := a.Data["autopilot"].(map[string]any)
	if members := a.Data["members"].([]any); len(members) != 1 || a.Data["leader"] != "n1" || number(pilot["voters"]) != 1 || pilot["healthy"] != true {
		t.Errorf("members: %s", a.text)
	}
	a = h.good(200, to("POST", "/admin/members/n1/remove", m{"look": true}))
	if a.Data["done"] != false || !strings.Contains(a.Data["refused"].(string), "last voter") {
		t.Errorf("a look at the removal of the last one: %s", a.text)
	}
	if log := h.audited(""); strings.Contains(log, "remove") {
		t.Errorf("a look stands in the audit log: %s", log)
	}
	h.bad(fsm.QuorumAtRisk, to("POST", "/admin/members/n1/remove", m{"force": true}))
	for _, id := range []string{"n9", "N1", "a%2Fb"} {
		for _, what := range []string{"remove", "drain", "resume"} {
			h.bad(fsm.NotFound, to("POST", "/admin/members/"+id+"/"+what, nil))
		}
		h.bad(fsm.NotFound, to("POST", "/admin/leader/transfer", m{"to": id}))
	}
	h.bad(fsm.QuorumAtRisk, to("POST", "/admin/leader/transfer", nil))
	h.good(200, to("POST", "/admin/leader/transfer", m{"to": "n1"}))
	if a := h.good(200, to("PUT", "/admin/autopilot", m{"remove_dead_after_s": 600})); number(a.Data["remove_dead_after_s"]) != 600 {
		t.Errorf("autopilot: %s", a.text)
	}
	for _, after := range []any{nil, -1, 59, "x", 1e12} {
		h.bad(fsm.ValidationFailed, to("PUT", "/admin/autopilot", m{"remove_dead_after_s": after}))
	}
}

func TestAdmin_JoinTokens(t *testing.T) {
	h := newHouse(t)
	to := func(method, path string, body any) ask {
		return ask{method: method, path: path, token: adminToken, body: body}
	}
	good := m{"id": "jt_abcdef", "secret_sha256": strings.Repeat("ab", 32), "ttl_s": 3600, "for": "n4", "note": "the new VM"}
	a := h.good(201, to("POST", "/admin/join-tokens", good))
	if len(a.Data["ca_sha256"].([]any)) != 1 || len(a.Data["endpoints"].([]any)) != 1 || a.Data["for"] != "n4" {
		t.Errorf("made: %s", a.text)
	}
	for _, change := range []m{
		{"id": "adm"}, {"secret_sha256": "ab"}, {"ttl_s": 59}, {"ttl_s": 2592001}, {"for": "N4"}, {"note": strings.Repeat("x", maxText+1)}, {"id": "jt_abcdef"},
	} {
		bad := m{"id": "jt_ghijkl"}
		for _, from := range []m{good, {"id": "jt_ghijkl"}, change} {
			for k, v := range from {
				bad[k] = v
			}
		}
		h.bad(fsm.ValidationFailed, to("POST", "/admin/join-tokens", bad))
	}
	h.bad(fsm.MemberExists, to("POST", "/admin/join-tokens", m{"id": "jt_ghijkl", "secret_sha256": strings.Repeat("ab", 32), "ttl_s": 60, "for": "n1"}))
	a = h.good(200, to("GET", "/admin/join-tokens", nil))
	if list := a.Data["join_tokens"].([]any); len(list) != 1 || list[0].(map[string]any)["note"] != "the new VM" {
		t.Errorf("listed: %s", a.text)
	}
	h.good(200, to("DELETE", "/admin/join-tokens/jt_abcdef", nil))
	h.bad(fsm.NotFound, to("DELETE", "/admin/join-tokens/jt_abcdef", nil))
	h.bad(fsm.NotFound, to("DELETE", "/admin/join-tokens/x", nil))
}

// A node that is to be left alone ends the polls that are parked there, takes no
// other, and tells a balancer so; the rest it answers as ever.
func TestAdmin_Drain(t *testing.T) {
	h := newHouse(t)
	to := func(path string) ask { return ask{method: "POST", path: path, token: adminToken} }
	answered := make(chan answer, 1)
	go func() {
		answered <- h.do(ask{method: "POST", path: "/queue/lease", token: workerToken, body: m{"worker_id": "w1", "wait_s": 60}})
	}()
	h.untilWaiters(1)
	h.good(200, to("/admin/members/n1/drain"))
	select {
	case a := <-answered:
		if a.status != 204 {
			t.Errorf("the parked poll: %d %s", a.status, a.text)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("the parked poll is not answered")
	}
	h.bad(fsm.Unavailable, ask{method: "POST", path: "/queue/lease", token: workerToken, body: m{"worker_id": "w1"}})
	h.bad(fsm.Unavailable, ask{method: "GET", path: "/ready"})
	h.signUp("free")
	h.good(200, to("/admin/members/n1/resume"))
	if h.node.AwaitDraining(t.Context(), false) != nil {
		t.Fatal("it stays alone")
	}
	for range 1000 { // the server hears of it a moment later
		if h.do(ask{method: "GET", path: "/ready"}).status == 200 {
			return
		}
	}
	t.Error("it is not ready again")
}

func TestUpgrade_ASingleNodeIsNeverBehind(t *testing.T) {
	h := newHouse(t)
	u := h.good(200, h.operate("GET", "/admin/upgrade", nil)).Data
	if number(u["level"]) != int(fsm.Level) || len(u["nodes"].([]any)) != 1 || len(u["missing"].([]any)) != 0 {
		t.Errorf("the upgrade: %v", u)
	}
	if done := h.good(200, h.operate("POST", "/admin/upgrade", nil)).Data; number(done["level"]) != int(fsm.Level) {
		t.Errorf("finalized: %v", done)
	}
}

func TestVerify_AnAlarmStopsSpendingUntilItIsCleared(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	open := m{"preset": "interior", "item_count": 1}
	alarm := fsm.RaiseAlarm{Kind: fsm.Divergence, Index: 7, Nodes: []string{"n3"}, Why: "n3 has another hash"}
	if _, err := node.Apply(t.Context(), h.node, alarm, node.By("system")); err != nil {
		t.Fatal(err)
	}
	refused := h.bad(fsm.Diverged, p.ask("POST", "/jobs", open))
	if refused.header.Get("Retry-After") == "" {
		t.Error("a client is not told when to come back")
	}
	v := h.good(200, h.operate("GET", "/admin/verify?scrub=true", nil)).Data
	nodes := v["nodes"].([]any)
	if len(v["alarms"].([]any)) != 1 || len(v["odd"].([]any)) != 0 || len(nodes) != 1 || number(nodes[0].(map[string]any)["scrub"].(map[string]any)["rows"]) == 0 {
		t.Errorf("verified: %v", v)
	}
	h.bad(fsm.ValidationFailed, h.operate("GET", "/admin/verify?scrub=maybe", nil))
	h.good(200, h.operate("POST", "/admin/verify/clear", nil))
	h.bad(fsm.NotFound, h.operate("POST", "/admin/verify/clear", nil))
	h.good(201, p.ask("POST", "/jobs", open))
}

func TestCertificates_ACATakesOverFromOneThatTheClusterHasNoKeyOf(t *testing.T) {
	t.Parallel()
	h := newHouse(t)
	was := h.good(200, h.operate("GET", "/admin/certificates", nil)).Data
	if was["ca"] != "" || was["since"] != nil || was["phase"] != "settled" {
		t.Errorf("at first: %v", was)
	}
	for _, without := range [][]string{{"n7"}, {"n1"}} {
		h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/certificates/rotate", m{"without": without}))
	}
	begun := h.good(200, h.operate("POST", "/admin/certificates/rotate", nil)).Data
	for {
		is := h.good(200, h.operate("GET", "/admin/certificates", nil)).Data
		mine := is["nodes"].([]any)[0].(map[string]any)
		if is["phase"] == "settled" && len(mine["trusts"].([]any)) == 1 {
			if is["ca"] != begun["ca"] || mine["issuer"] != begun["ca"] {
				t.Errorf("in the end: %v", is)
			}
			break
		}
	}
	audit := h.good(200, h.operate("GET", "/admin/audit", nil))
	if rows := audit.Data["rows"].([]any); rows[0].(map[string]any)["action"] != "RotateCA" {
		t.Errorf("audited: %s", audit.text)
	}
}

func TestCertificates_AreSignedForMembersOnly(t *testing.T) {
	t.Parallel()
	h := newHouse(t)
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	der, err := pki.Request(key, "whoever")
	if err != nil {
		t.Fatal(err)
	}
	asks := func(der []byte) m {
		return m{"request": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))}
	}
	h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/certificates/n1/issue", m{"request": "please"}))
	h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/certificates/n1/issue", asks(der[1:])))
	h.bad(fsm.NotFound, h.operate("POST", "/admin/certificates/n7/issue", asks(der)))
	h.good(200, h.operate("POST", "/admin/certificates/rotate", nil)) // before it the cluster has no CA
	for {
		if a := h.do(h.operate("GET", "/admin/certificates", nil)); a.Data["phase"] == "settled" && a.Data["ca"] != "" {
			break
		}
	}
	issued := h.good(201, h.operate("POST", "/admin/certificates/n1/issue", asks(der)))
	certs, err := pki.ParseCerts([]byte(issued.Data["certificate"].(string)))
	if err != nil {
		t.Fatal(err)
	}
	if id, err := pki.NodeID(certs[0]); id != "n1" || err != nil || !key.PublicKey.Equal(certs[0].PublicKey) {
		t.Errorf("it is for %s (%v)", id, err)
	}
}
