package app_test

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
	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/handlers/internal/apitest"
	"github.com/akfldk1028/stoker/handlers/internal/app"
)

// provider deploys an OpenID provider "acme", and returns what makes a person's sign-in.
func provider(h *apitest.Server) func(subject, token string) apitest.Request {
	b64 := base64.RawURLEncoding.EncodeToString
	public, private, _ := ed25519.GenerateKey(nil)
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s","keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, r.Host, b64(public))
	}))
	h.T.Cleanup(issuer.Close)
	set := maps.Clone(h.Settings())
	set["sign_in"] = m{"acme": m{"client_ids": []string{"app"}}}
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("POST", "/admin/settings", m{"settings": set}))
	set["sign_in"] = m{"acme": m{"issuer": issuer.URL, "client_ids": []string{"app"}}}
	h.Expect(200, h.AdminRequest("POST", "/admin/settings", m{"settings": set}))
	return func(subject, token string) apitest.Request {
		text := b64([]byte(`{"alg":"EdDSA"}`)) + "." + b64(fmt.Appendf(nil,
			`{"iss":%q,"aud":"app","sub":%q,"email":"%[2]s@example.org","email_verified":true,"iat":1,"exp":%d}`, issuer.URL, subject, time.Now().Unix()+600))
		return apitest.Request{Method: "POST", Path: "/auth/oidc", Token: token, Body: m{"id_token": text + "." + b64(ed25519.Sign(private, []byte(text)))}}
	}
}

// TestSignInWith_Merges: after a merge both phones see all jobs and bookings, page by page, and a request that is sent again is not new.
func TestSignInWith_Merges(t *testing.T) {
	h := apitest.Start(t)
	signIn := provider(h)
	h.ExpectError(api.IDTokenInvalid, apitest.Request{Method: "POST", Path: "/auth/oidc", Body: m{"id_token": "x"}})
	old, fresh, stranger := h.SignUp("pro"), h.SignUp("pro"), h.SignUp("free")
	if in := h.Expect(200, signIn("ann", old.Token)); in.Data["user_id"] != old.ID || in.Data["merged"] != nil {
		t.Fatalf("linking: %s", in.Body)
	}
	var jobs []any
	var create apitest.Request
	for i, p := range []*apitest.User{old, fresh, old, fresh} {
		create = p.Request("POST", "/jobs", m{"preset": "interior", "item_count": 1})
		create.Header = map[string]string{api.HeaderIdempotencyKey: fmt.Sprint(i)}
		jobs = slices.Insert(jobs, 0, h.Do(create).Data["job_id"])
	}
	sum := old.Credits() + fresh.Credits() - 8 // the second user's unspent start credits
	in := h.Expect(200, signIn("ann", fresh.Token))
	if in.Data["user_id"] != old.ID || in.Data["merged"] != true {
		t.Fatalf("merging: %s", in.Body)
	}
	create.Token = in.Data["token"].(string)
	if again := h.Do(create); again.Data["job_id"] != jobs[0] {
		t.Errorf("the same request after the merge: %s", again.Body)
	}
	for _, p := range []*apitest.User{old, fresh} {
		var listed []any
		for cursor, more := "", true; more; more = cursor != "" {
			page := p.Get("/jobs?limit=1&cursor=" + cursor)
			id := page.List[0].(map[string]any)["job_id"]
			listed, cursor = append(listed, id), page.Header.Get(api.HeaderCursor)
			p.Get(fmt.Sprint("/jobs/", id))
			h.ExpectError(fsm.JobNotFound, stranger.Request("GET", fmt.Sprint("/jobs/", id), nil))
		}
		booked := 0
		for cursor, more := "", true; more; {
			page := p.Get("/me/billing?limit=3&cursor=" + cursor)
			for _, e := range page.Data["events"].([]any) {
				booked += apitest.Int(e.(map[string]any)["amount"])
			}
			cursor, more = page.Data["next_cursor"].(string)
		}
		if !slices.Equal(listed, jobs) || p.Credits() != sum || booked != sum {
			t.Errorf("jobs %v, want %v; %d credits and %d booked, want %d", listed, jobs, p.Credits(), booked, sum)
		}
	}
	if found := h.Expect(200, h.AdminRequest("GET", "/admin/users?search=Ann@", nil)); len(found.Data["users"].([]any)) != 1 {
		t.Errorf("by address: %s", found.Body)
	}
}

// A link would return an ordinary token, which outlasts the operator's.
func TestSignInWith_RejectsATestUserToken(t *testing.T) {
	h := apitest.Start(t)
	signIn := provider(h)
	issued := h.Expect(200, h.AdminRequest("POST", "/admin/test-users", m{"plan": "pro", "credits": 3})).Data
	token := issued["token"].(string)
	h.ExpectError(fsm.Forbidden, signIn("ann", token))
	if ann := h.Expect(200, signIn("ann", "")); ann.Data["is_new"] != true {
		t.Errorf("the rejected request has linked the identity: %s", ann.Body)
	}
	h.ExpectError(fsm.Forbidden, signIn("ann", token)) // now it would be a merge
}

func TestLinks(t *testing.T) {
	h := apitest.Start(t)
	signIn := provider(h)
	in := h.Expect(200, apitest.Request{Method: "POST", Path: "/auth/anon", Body: m{"device_hash": "her phone"}})
	p, other := &apitest.User{Server: h, ID: in.Data["user_id"].(string), Token: in.Data["token"].(string)}, h.SignUp("free")
	h.ExpectError(fsm.ValidationFailed, h.AdminRequest("POST", "/admin/users/"+other.ID+"/links", m{"provider": "nobody", "subject": "ann"}))
	h.Expect(200, h.AdminRequest("POST", "/admin/users/"+other.ID+"/links", m{"provider": "acme", "subject": "ann"}))
	h.ExpectError(fsm.AccountConflict, other.Request("DELETE", "/me/links/acme", nil))
	h.Expect(200, h.AdminRequest("POST", "/admin/users/"+other.ID+"/merge", m{"into": p.ID}))
	if in := h.Expect(200, signIn("ann", "")); in.Data["user_id"] != p.ID || len(p.Get("/me/links").Data["links"].([]any)) != 1 {
		t.Errorf("the link has not followed the merge: %s", in.Body)
	}
	h.Expect(200, p.Request("DELETE", "/me/links/acme", nil))
	h.Expect(200, signIn("bob", p.Token))
	h.Expect(200, h.AdminRequest("DELETE", "/admin/users/"+p.ID+"/links/acme", nil))
	known := signIn("bob", "")
	known.Header = map[string]string{api.HeaderKnown: app.KnownOnly}
	h.ExpectError(fsm.NotFound, known)
}
