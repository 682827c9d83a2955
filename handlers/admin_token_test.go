package handlers

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

// newToken makes a token known; its text is its name.
func (h *house) newToken(name string, more m) answer {
	h.t.Helper()
	return h.good(201, h.operate("POST", "/admin/tokens", tokenBody(name, more)))
}

func tokenBody(name string, more m) m {
	sum := sha256.Sum256([]byte(name))
	body := m{"name": name, "kind": "operator", "token_sha256": hex.EncodeToString(sum[:])}
	for k, v := range more {
		body[k] = v
	}
	return body
}

func TestTokens_ScopesOpenWhatTheySay(t *testing.T) {
	h := newHouse(t)
	for _, scope := range []string{"read", "operate", "admin"} {
		h.newToken(scope, m{"scope": scope})
	}
	level := map[string]int{"read": 1, "operate": 2, "admin": 3}
	for _, r := range routes {
		need := level[string(scopeOf[r.who])]
		if need == 0 {
			continue
		}
		for scope, has := range level {
			if has >= need {
				continue
			}
			a := h.bad(fsm.Forbidden, ask{method: r.method, path: r.path, token: scope})
			if !strings.Contains(string(a.Error.Message), string(scopeOf[r.who])) {
				t.Errorf("%s %s does not say what it needs: %s", r.method, r.path, a.Error.Message)
			}
		}
	}
	p := h.signUp("free")
	h.good(200, ask{method: "GET", path: "/admin/users/" + p.id, token: "read"})
	h.good(200, ask{method: "POST", path: "/admin/queue/pause", token: "operate"})
	h.good(200, ask{method: "POST", path: "/admin/users/" + p.id + "/credits", token: "admin", body: m{"amount": 1, "reason": "x"}})
}

func TestWhoAmI_NamesTheTokenThatIsShown(t *testing.T) {
	h := newHouse(t)
	h.newToken("night shift", m{"scope": "read", "expires_in_s": 3600})
	for text, want := range map[string]string{"night shift": "night shift read", adminToken: "first admin admin"} {
		cluster, err := client.New(client.Cluster{Endpoints: []string{h.base}, AdminToken: text})
		if err != nil {
			t.Fatal(err)
		}
		me, err := cluster.Operator().WhoAmI(t.Context())
		if got := me.Token.Name + " " + me.Token.Scope; err != nil || got != want || me.ClusterID != h.cluster || (me.Token.ExpiresAt == nil) != (text == adminToken) {
			t.Errorf("%s is %+v, %v", want, me, err)
		}
	}
	h.bad(fsm.AuthInvalidToken, ask{method: "GET", path: "/admin/whoami", token: "nobody's"})
}

func TestTokens_ListedWithoutTheirTexts(t *testing.T) {
	h := newHouse(t)
	made := h.newToken("night shift", m{"scope": "read", "expires_in_s": 3600})
	line := made.Data["token"].(map[string]any)
	if line["created_by"] != "admin first admin" || line["expires_at"] == nil || line["last_used"] != nil {
		t.Errorf("made: %v", line)
	}
	h.newToken("night shift", m{"scope": "read", "expires_in_s": 3600}) // sent again
	h.good(200, ask{method: "GET", path: "/admin/status", token: "night shift"})
	a := h.good(200, h.operate("GET", "/admin/tokens", nil))
	got := ""
	for _, one := range a.Data["tokens"].([]any) {
		line := one.(map[string]any)
		got += line["kind"].(string) + " " + line["name"].(string) + " " + line["scope"].(string)
		if line["last_used"] != nil {
			got += " used"
		}
		got += "; "
	}
	if want := "operator first admin admin used; operator night shift read used; worker first worker ; "; got != want {
		t.Errorf("listed:\n got %s\nwant %s", got, want)
	}
	sum := sha256.Sum256([]byte("night shift"))
	if strings.Contains(string(a.text), hex.EncodeToString(sum[:])) {
		t.Error("the list shows a hash")
	}
}

func TestTokens_WhatIsRefused(t *testing.T) {
	h := newHouse(t)
	for _, more := range []m{
		{"name": ""}, {"name": " x"}, {"name": strings.Repeat("x", 65)}, {"name": "a/b"}, {"kind": "root"}, {"kind": nil}, {"scope": "root"},
		{"token_sha256": "abc"}, {"token_sha256": strings.Repeat("zz", 32)}, {"expires_in_s": -1}, {"expires_in_s": 1e10},
		{"kind": "worker", "scope": "read"}, {"scope": ""},
	} {
		body := tokenBody("x", m{"scope": "read"})
		for k, v := range more {
			body[k] = v
		}
		h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/tokens", body))
	}
	h.bad(fsm.NotFound, h.operate("DELETE", "/admin/tokens/nobody", nil))
	h.bad(fsm.NotFound, h.operate("DELETE", "/admin/tokens/%00", nil))
	h.bad(fsm.ValidationFailed, h.operate("DELETE", "/admin/tokens/first%20admin", nil))
}

func TestTokens_RevokedAndExpiredOpenNothing(t *testing.T) {
	t.Parallel()
	h := newHouse(t)
	h.newToken("gone", m{"scope": "read"})
	h.newToken("brief", m{"scope": "read", "expires_in_s": 1})
	h.newToken("rack", m{"kind": "worker"})
	status := func(token string) ask { return ask{method: "GET", path: "/admin/status", token: token} }
	poll := ask{method: "POST", path: "/queue/lease", token: "rack", body: m{"worker_id": "w", "wait_s": 0}}
	h.good(200, status("gone"))
	h.good(204, poll)
	h.bad(fsm.AuthInvalidToken, status("rack"))
	h.bad(callbackUnauthorized, ask{method: "POST", path: "/queue/lease", token: "gone", body: m{"worker_id": "w"}})

	// A poll that is parked under a token ends with the token.
	poll.body = m{"worker_id": "w", "wait_s": 60}
	parked := make(chan answer, 1)
	go func() { parked <- h.do(poll) }()
	h.untilWaiters(1)
	h.good(200, h.operate("DELETE", "/admin/tokens/rack", nil))
	if a := <-parked; a.status != 401 || a.Error.Code != callbackUnauthorized {
		t.Errorf("the parked poll: %d %s", a.status, a.text)
	}
	h.bad(callbackUnauthorized, poll)
	h.good(200, h.operate("DELETE", "/admin/tokens/gone", nil))
	h.bad(fsm.AuthInvalidToken, status("gone"))
	for began := time.Now(); h.do(status("brief")).status == 200; {
		if time.Since(began) > 30*time.Second {
			t.Fatal("the token never expires")
		}
	}
	h.bad(authExpiredToken, status("brief"))
}

func keyBody(name string, more m) m {
	body := m{"name": name, "access_key": "STOKER" + strings.ToUpper(name), "secret_key": "a-secret-of-" + name + "-0000", "access": "read"}
	for k, v := range more {
		body[k] = v
	}
	return body
}

func TestKeys_MadeListedRevoked(t *testing.T) {
	h := newHouse(t)
	made := h.good(201, h.operate("POST", "/admin/keys", keyBody("archive", m{"prefix": "outputs/", "expires_in_s": 3600})))
	h.good(201, h.operate("POST", "/admin/keys", keyBody("archive", m{"prefix": "outputs/", "expires_in_s": 3600}))) // sent again
	line := made.Data["key"].(map[string]any)
	if line["created_by"] != "admin first admin" || line["expires_at"] == nil || line["access_key"] != "STOKERARCHIVE" || line["prefix"] != "outputs/" {
		t.Errorf("made: %v", line)
	}
	list := h.good(200, h.operate("GET", "/admin/keys", nil))
	if keys := list.Data["keys"].([]any); len(keys) != 1 {
		t.Errorf("listed: %v", keys)
	}
	if at := list.Data["store"].(map[string]any); at["bucket"] != "photos" || at["region"] != "auto" || !strings.HasPrefix(at["endpoint"].(string), "http://") {
		t.Errorf("store: %v", at)
	}
	for _, a := range []answer{made, list} {
		if strings.Contains(string(a.text), "a-secret-of") {
			t.Errorf("the answer shows the secret: %s", a.text)
		}
	}
	h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/keys", keyBody("archive", m{"prefix": "outputs/", "secret_key": "another-secret-key"})))
	h.good(200, h.operate("DELETE", "/admin/keys/STOKERARCHIVE", nil))
	h.bad(fsm.NotFound, h.operate("DELETE", "/admin/keys/archive", nil))
	h.bad(fsm.NotFound, h.operate("DELETE", "/admin/keys/%00", nil))
}

func TestKeys_WhatIsRefused(t *testing.T) {
	h := newHouse(t)
	for _, more := range []m{
		{"name": ""}, {"name": "a/b"}, {"access_key": ""}, {"access_key": "a b c"}, {"access_key": "../x"}, {"secret_key": "short"},
		{"secret_key": strings.Repeat("x", 129)}, {"secret_key": "with a space in between"}, {"access": ""}, {"access": "admin"},
		{"prefix": "/a"}, {"prefix": "a\x00"}, {"prefix": strings.Repeat("p", 1025)}, {"expires_in_s": -1}, {"expires_in_s": 1e10},
	} {
		h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/keys", keyBody("x", more)))
	}
	if keys := h.good(200, h.operate("GET", "/admin/keys", nil)).Data["keys"].([]any); len(keys) != 0 {
		t.Errorf("refused, and there: %v", keys)
	}
}
