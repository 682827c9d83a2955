package handlers

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lestrrat-go/jwx/v2/jwa"
	"github.com/lestrrat-go/jwx/v2/jwk"
	"github.com/lestrrat-go/jwx/v2/jws"
	"github.com/lestrrat-go/jwx/v2/jwt"

	"github.com/akfldk1028/stoker/fsm"
)

var testSecret = []byte("0123456789abcdef0123456789abcdef")

// mint signs a token the way somebody else might.
func mint(t *testing.T, alg jwa.SignatureAlgorithm, kid string, secret []byte, claims map[string]any) string {
	t.Helper()
	key, err := jwk.FromRaw(secret)
	if err != nil {
		t.Fatal(err)
	}
	if kid != "" {
		if err := key.Set(jwk.KeyIDKey, kid); err != nil {
			t.Fatal(err)
		}
	}
	token := jwt.New()
	for name, value := range claims {
		if err := token.Set(name, value); err != nil {
			t.Fatal(err)
		}
	}
	signed, err := jwt.Sign(token, jwt.WithKey(alg, key))
	if err != nil {
		t.Fatal(err)
	}
	return string(signed)
}

func TestToken_WhatIsRefused(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	soon, past := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	plain := func(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }
	parts := strings.Split(p.token, ".")
	head := func(json string) string { return plain(json) + "." + parts[1] + "." + parts[2] }
	full, err := jws.Sign([]byte(`{"sub":"`+p.id+`"}`), jws.WithJSON(), jws.WithKey(jwa.HS256, testSecret))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		token string
		code  fsm.Code
	}{
		"none":              {"", authRequired},
		"nonsense":          {"nonsense", fsm.AuthInvalidToken},
		"two dots":          {"..", fsm.AuthInvalidToken},
		"longer than ours":  {p.token + strings.Repeat("A", maxToken), fsm.AuthInvalidToken},
		"expired":           {mint(t, jwa.HS256, "k1", testSecret, m{"sub": p.id, "exp": past}), authExpiredToken},
		"expired, again":    {mint(t, jwa.HS256, "k1", testSecret, m{"sub": p.id, "exp": past}), authExpiredToken},
		"no exp":            {mint(t, jwa.HS256, "k1", testSecret, m{"sub": p.id}), fsm.AuthInvalidToken},
		"no sub":            {mint(t, jwa.HS256, "k1", testSecret, m{"exp": soon}), fsm.AuthInvalidToken},
		"no kid":            {mint(t, jwa.HS256, "", testSecret, m{"sub": p.id, "exp": soon}), fsm.AuthInvalidToken},
		"unknown kid":       {mint(t, jwa.HS256, "k2", testSecret, m{"sub": p.id, "exp": soon}), fsm.AuthInvalidToken},
		"another secret":    {mint(t, jwa.HS256, "k1", []byte("x"), m{"sub": p.id, "exp": soon}), fsm.AuthInvalidToken},
		"HS512":             {mint(t, jwa.HS512, "k1", testSecret, m{"sub": p.id, "exp": soon}), fsm.AuthInvalidToken},
		"unknown user":      {mint(t, jwa.HS256, "k1", testSecret, m{"sub": "u_nobody", "exp": soon}), fsm.AuthInvalidToken},
		"a path as user":    {mint(t, jwa.HS256, "k1", testSecret, m{"sub": "../x", "exp": soon}), fsm.AuthInvalidToken},
		"alg none":          {head(`{"alg":"none","kid":"k1"}`), fsm.AuthInvalidToken},
		"alg none, no sig":  {plain(`{"alg":"none","kid":"k1"}`) + "." + parts[1] + ".", fsm.AuthInvalidToken},
		"tampered claims":   {parts[0] + "." + plain(fmt.Sprintf(`{"sub":"%s","exp":%d}`, p.id, soon.Unix())) + "." + parts[2], fsm.AuthInvalidToken},
		"tampered sig":      {parts[0] + "." + parts[1] + "." + plain("0123456789abcdef0123456789abcdef"), fsm.AuthInvalidToken},
		"JSON, not compact": {string(full), fsm.AuthInvalidToken},
	} {
		t.Run(name, func(t *testing.T) {
			h.t = t
			h.bad(c.code, ask{method: "GET", path: "/me", token: c.token})
		})
	}
	h.t = t
	h.bad(authRequired, ask{method: "GET", path: "/me", header: map[string]string{"Authorization": "Basic dTpw"}})
	good := mint(t, jwa.HS256, "k1", testSecret, m{"sub": p.id, "exp": soon})
	for range 2 { // once verified, once remembered
		h.good(200, ask{method: "GET", path: "/me", header: map[string]string{"Authorization": "bearer " + good}})
	}
}

func TestToken_CarriesNoMoreThanItNeeds(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("pro")
	token, err := jwt.Parse([]byte(p.token), jwt.WithKey(jwa.HS256, testSecret))
	if err != nil {
		t.Fatal(err)
	}
	claims, err := token.AsMap(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(claims) != 4 || token.Issuer() != "test" || token.Subject() != p.id || token.Expiration().Sub(token.IssuedAt()) != 30*24*time.Hour {
		t.Errorf("claims: %v", claims)
	}
}

func TestVerified_IsBounded(t *testing.T) {
	v := newCache[string, claims](cacheHalf)
	v.put("regular", claims{user: "u"})
	for i := range 3 * cacheHalf {
		v.put(fmt.Sprint(i), claims{})
		if _, ok := v.get("regular"); !ok {
			t.Fatalf("who calls all the time is forgotten after %d others", i)
		}
	}
	if n := len(v.young) + len(v.old); n > 2*cacheHalf {
		t.Errorf("%d tokens are remembered", n)
	}
	if _, ok := v.get("0"); ok {
		t.Error("who came once is never forgotten")
	}
}

func TestVerified_AnExpiredTokenIsNotGoodFromMemory(t *testing.T) {
	c := claims{user: "u", exp: time.Unix(100, 0)}
	if err := c.expired(time.Unix(100, 0)); err != nil {
		t.Error(err)
	}
	if err := c.expired(time.Unix(101, 0)); err != errExpired {
		t.Error(err)
	}
}

var legacy = "the old stack's secret, 32 bytes"

// TestToken_ofTheOldStack: an app that the old stack has signed in stays signed in, for as long as its key is kept here.
func TestToken_ofTheOldStack(t *testing.T) {
	h := newHouse(t)
	h.imports(m{"users": []m{oldUser("user-1", nil)}})
	soon := time.Now().Add(time.Hour)
	of := func(secret string, claims m) ask {
		return ask{method: "GET", path: "/me", token: mint(t, jwa.HS256, "", []byte(secret), claims)}
	}
	good := of(legacy, m{"sub": "user-1", "exp": soon})
	h.bad(fsm.AuthInvalidToken, good)
	h.good(200, h.operate("PUT", "/admin/secrets/jwt-legacy", m{"value": legacy, "expires_in_s": 31 * 24 * 3600}))
	for range 2 { // once verified, once remembered
		if a := h.good(200, good); a.Data["user_id"] != "user-1" || number(a.Data["credits"]) != 7 {
			t.Errorf("signed in as %v", a.Data)
		}
	}
	refreshed := h.good(200, ask{method: "POST", path: "/auth/refresh", token: good.token}).Data["token"].(string)
	if head, _ := base64.RawURLEncoding.DecodeString(strings.Split(refreshed, ".")[0]); !strings.Contains(string(head), `"kid":"k1"`) {
		t.Errorf("the old key has signed %s", head)
	}
	h.bad(authExpiredToken, of(legacy, m{"sub": "user-1", "exp": time.Now().Add(-time.Hour)}))
	none := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + strings.Split(good.token, ".")[1] + "."
	for name, a := range map[string]ask{
		"no exp":          of(legacy, m{"sub": "user-1"}),
		"a stranger":      of(legacy, m{"sub": "user-2", "exp": soon}),
		"another key":     of("another secret of 32 bytes, yes.", m{"sub": "user-1", "exp": soon}),
		"ours, no kid":    of(string(testSecret), m{"sub": "user-1", "exp": soon}),
		"its key, a kid":  {method: "GET", path: "/me", token: mint(t, jwa.HS256, "k1", []byte(legacy), m{"sub": "user-1", "exp": soon})},
		"its name as kid": {method: "GET", path: "/me", token: mint(t, jwa.HS256, legacySecret, []byte(legacy), m{"sub": "user-1", "exp": soon})},
		"HS512":           {method: "GET", path: "/me", token: mint(t, jwa.HS512, "", []byte(legacy), m{"sub": "user-1", "exp": soon})},
		"alg none":        {method: "GET", path: "/me", token: none},
		"RS256":           {method: "GET", path: "/me", token: base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"RS256"}`)) + good.token[strings.Index(good.token, "."):]},
	} {
		t.Run(name, func(t *testing.T) {
			h.t = t
			h.bad(fsm.AuthInvalidToken, a)
		})
	}
	h.t = t
	h.good(200, good)
	h.good(200, h.operate("POST", "/admin/users/user-1/revoke", nil))
	h.bad(fsm.Forbidden, good)
	h.good(200, h.operate("POST", "/admin/users/user-1/revoke", m{"revoked": false}))
	h.good(200, h.operate("PUT", "/admin/secrets/jwt-legacy", m{"value": "another secret of 32 bytes, yes.", "expires_in_s": 60}))
	h.bad(fsm.AuthInvalidToken, good) // though it was remembered
	h.good(200, of("another secret of 32 bytes, yes.", m{"sub": "user-1", "exp": soon}))
	h.good(200, h.operate("PUT", "/admin/secrets/jwt-legacy", m{"value": legacy, "expires_in_s": 60}))
	h.good(200, good)
	h.good(200, h.operate("DELETE", "/admin/secrets/jwt-legacy", nil))
	h.bad(fsm.AuthInvalidToken, good)
	h.good(200, ask{method: "GET", path: "/me", token: refreshed})
}

func TestToken_theOldKeyMustEnd(t *testing.T) {
	h := newHouse(t)
	for _, body := range []m{
		{"value": legacy}, {"value": legacy, "expires_in_s": 401 * 24 * 3600}, {"value": legacy, "expires_in_s": -1}, {"value": "short", "expires_in_s": 60},
	} {
		h.bad(fsm.ValidationFailed, h.operate("PUT", "/admin/secrets/jwt-legacy", body))
	}
	h.good(200, h.operate("PUT", "/admin/secrets/jwt-legacy", m{"value": legacy, "expires_in_s": 60}))
	list := h.good(200, h.operate("GET", "/admin/secrets", nil)).Data["secrets"].([]any)
	if line := list[0].(map[string]any); line["name"] != legacySecret || line["use"] == "" || line["expires_at"] == nil {
		t.Errorf("listed: %v", line)
	}
}
