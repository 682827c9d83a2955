package handlers

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
)

// provider deploys an OpenID provider "acme", and returns what makes a person's sign-in.
func (h *house) provider() func(subject, token string) ask {
	b64 := base64.RawURLEncoding.EncodeToString
	public, private, _ := ed25519.GenerateKey(nil)
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s","keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, r.Host, b64(public))
	}))
	h.t.Cleanup(issuer.Close)
	set := maps.Clone(h.settings())
	set["sign_in"] = m{"acme": m{"client_ids": []string{"app"}}}
	h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/settings", m{"settings": set}))
	set["sign_in"] = m{"acme": m{"issuer": issuer.URL, "client_ids": []string{"app"}}}
	h.good(200, h.operate("POST", "/admin/settings", m{"settings": set}))
	return func(subject, token string) ask {
		text := b64([]byte(`{"alg":"EdDSA"}`)) + "." + b64(fmt.Appendf(nil,
			`{"iss":%q,"aud":"app","sub":%q,"email":"%[2]s@example.org","email_verified":true,"iat":1,"exp":%d}`, issuer.URL, subject, time.Now().Unix()+600))
		return ask{method: "POST", path: "/auth/oidc", token: token, body: m{"id_token": text + "." + b64(ed25519.Sign(private, []byte(text)))}}
	}
}

// TestSignInWith_Merges: after a merge both phones see all jobs and bookings, page by page, and a request that is sent again is not new.
func TestSignInWith_Merges(t *testing.T) {
	h := newHouse(t)
	signIn := h.provider()
	h.bad(idTokenInvalid, ask{method: "POST", path: "/auth/oidc", body: m{"id_token": "x"}})
	old, fresh, stranger := h.signUp("pro"), h.signUp("pro"), h.signUp("free")
	if in := h.good(200, signIn("ann", old.token)); in.Data["user_id"] != old.id || in.Data["merged"] != nil {
		t.Fatalf("linking: %s", in.text)
	}
	var jobs []any
	var create ask
	for i, p := range []*person{old, fresh, old, fresh} {
		create = p.ask("POST", "/jobs", m{"preset": "interior", "item_count": 1})
		create.header = map[string]string{headerKey: fmt.Sprint(i)}
		jobs = slices.Insert(jobs, 0, h.do(create).Data["job_id"])
	}
	sum := old.credits() + fresh.credits()
	in := h.good(200, signIn("ann", fresh.token))
	if in.Data["user_id"] != old.id || in.Data["merged"] != true {
		t.Fatalf("merging: %s", in.text)
	}
	create.token = in.Data["token"].(string)
	if again := h.do(create); again.Data["job_id"] != jobs[0] {
		t.Errorf("the same request after the merge: %s", again.text)
	}
	for _, p := range []*person{old, fresh} {
		var listed []any
		for cursor, more := "", true; more; more = cursor != "" {
			page := p.get("/jobs?limit=1&cursor=" + cursor)
			id := page.List[0].(map[string]any)["job_id"]
			listed, cursor = append(listed, id), page.header.Get(headerCursor)
			p.get(fmt.Sprint("/jobs/", id))
			h.bad(fsm.JobNotFound, stranger.ask("GET", fmt.Sprint("/jobs/", id), nil))
		}
		booked := 0
		for cursor, more := "", true; more; {
			page := p.get("/me/billing?limit=3&cursor=" + cursor)
			for _, e := range page.Data["events"].([]any) {
				booked += number(e.(map[string]any)["amount"])
			}
			cursor, more = page.Data["next_cursor"].(string)
		}
		if !slices.Equal(listed, jobs) || p.credits() != sum || booked != sum {
			t.Errorf("jobs %v, want %v; %d credits and %d booked, want %d", listed, jobs, p.credits(), booked, sum)
		}
	}
	if found := h.good(200, h.operate("GET", "/admin/users?search=Ann@", nil)); len(found.Data["users"].([]any)) != 1 {
		t.Errorf("by address: %s", found.text)
	}
}

func TestLinks(t *testing.T) {
	h := newHouse(t)
	signIn := h.provider()
	in := h.good(200, ask{method: "POST", path: "/auth/anon", body: m{"device_hash": "her phone"}})
	p, other := &person{h, in.Data["user_id"].(string), in.Data["token"].(string)}, h.signUp("free")
	h.bad(fsm.ValidationFailed, h.operate("POST", "/admin/users/"+other.id+"/links", m{"provider": "nobody", "subject": "ann"}))
	h.good(200, h.operate("POST", "/admin/users/"+other.id+"/links", m{"provider": "acme", "subject": "ann"}))
	h.bad(fsm.AccountConflict, other.ask("DELETE", "/me/links/acme", nil))
	h.good(200, h.operate("POST", "/admin/users/"+other.id+"/merge", m{"into": p.id}))
	if in := h.good(200, signIn("ann", "")); in.Data["user_id"] != p.id || len(p.get("/me/links").Data["links"].([]any)) != 1 {
		t.Errorf("the link has not followed the merge: %s", in.text)
	}
	h.good(200, p.ask("DELETE", "/me/links/acme", nil))
	h.good(200, signIn("bob", p.token))
	h.good(200, h.operate("DELETE", "/admin/users/"+p.id+"/links/acme", nil))
	known := signIn("bob", "")
	known.header = map[string]string{headerKnown: knownOnly}
	h.bad(fsm.NotFound, known)
}
