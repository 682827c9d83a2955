package handlers

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

var authRoutes = []route{
	on("POST", pathSignIn, anyone, 200, (*Server).signIn, &spec{
		id: "signIn", summary: "Find or make the anonymous user of a device", keyed: true, waits: true,
		about: "The device_hash is a secret: whoever knows it is signed in as that user. That of a new device has at least 8 " +
			"characters. An Idempotency-Key is scoped to the device_hash. Without a device_hash the key must have at least 16 characters," +
			" since it is all that tells two callers apart. A replayed answer carries a new token.",
		example: `{"device_hash": "9f86d081884c7d65"}`,
		answer: `{"user_id": "u_a2b3c4d5e6f7g2h3i4j5", "token": "eyJhbGciOiJIUzI1NiIsImtpZCI6ImsxIn0.e30.c2ln", "plan": "free",
			"is_new": true}`,
	}),
	onView("POST", "/auth/refresh", user, 200, (*Server).refresh, &spec{
		id: "refresh", summary: "A new token; the old one stays valid until it expires",
		about:   "Writes nothing; each call signs another token. A revoked user is refused with FORBIDDEN.",
		returns: "A new token",
		answer:  `{"token": "eyJhbGciOiJIUzI1NiIsImtpZCI6ImsxIn0.e30.c2ln"}`,
	}),
}

var sessionRoutes = []route{
	on("GET", "/admin/session", anyone, 200, (*Server).loggedIn, &spec{
		id: "loggedIn", summary: "Whose log-in the cookie is",
		about: "For the dashboard. Takes the cookie stoker_session.",
	}),
	on("POST", "/admin/session", anyone, 200, (*Server).logIn, &spec{
		id: "logIn", summary: "Log a browser in",
		about: "Sets the cookie stoker_session: HttpOnly, SameSite=Strict, sealed with the cluster key, good on every node for " +
			"12 hours or until the token is revoked. A request that shows no bearer token is let in by it; one that changes " +
			"something must repeat csrf in the header X-Stoker-CSRF.",
	}),
	on("DELETE", "/admin/session", anyone, 200, (*Server).logOut, &spec{
		id: "logOut", summary: "Log a browser out",
		about: "Ends the log-in on all nodes, whoever has its cookie, and takes the cookie back. Where the cluster cannot write that down " +
			"(503) the log-in goes on.",
		answer: `{"logged_out": true}`,
	}),
}

// saneDevice is what a device hash may look like: any printable ASCII.
var saneDevice = saneOf(1, 256, visible+" ")

// leastDevice is how long the hash of a device that is new must be, since it opens an account. Those that have signed in before stay.
const leastDevice = 8

// soleKey is how long an Idempotency-Key must be where it is all that tells two
// anonymous callers apart: whoever guesses it gets the other's token.
const soleKey = 16

// knownOnly in X-Stoker-Known makes no new user: a router asks so where a device may have signed in before.
const knownOnly = "only"

type signingIn struct {
	Known string `header:"X-Stoker-Known" doc:"only: refuse a device that has not signed in here (404) instead of making a user; a router in front of several clusters asks so"`
	Body  client.SignInRequest
}

// signIn finds or makes the anonymous user of a device.
func (s *Server) signIn(c *call, call signingIn) (out client.SignedIn, err error) {
	in := call.Body
	if in.DeviceHash != "" && !saneDevice.MatchString(in.DeviceHash) {
		return out, invalid("device_hash", "must be 1 to 256 printable ASCII characters")
	}
	if key := c.header(headerKey); key != "" && in.DeviceHash == "" && len(key) < soleKey {
		return out, invalid(headerKey, "must have at least %d characters when no device_hash is sent", soleKey)
	}
	if short := in.DeviceHash != "" && len(in.DeviceHash) < leastDevice; short || call.Known == knownOnly {
		v, err := c.view()
		if err != nil {
			return out, err
		}
		switch known := v.KnowsDevice(in.DeviceHash); {
		case !known && call.Known == knownOnly:
			return out, fsm.Refuse(fsm.NotFound, "this device has not signed in here")
		case !known:
			return out, invalid("device_hash", "must have at least %d characters: whoever guesses it is signed in as this user", leastDevice)
		}
	}
	c.scope, c.by = "device "+in.DeviceHash, "anonymous"
	signed, err := apply(c, fsm.SignIn{DeviceHash: in.DeviceHash, NewID: newID("u_")})
	if err != nil {
		return out, err
	}
	return s.signedIn(c, signed)
}

// refresh issues another token; the old one stays good until it expires.
func (s *Server) refresh(c *call, _ *fsm.View, _ nothing) (out client.FreshToken, err error) {
	out.Token, err = s.issue(c, c.user)
	return out, err
}

// issue signs a token for as long as the settings say.
func (s *Server) issue(c *call, user string) (string, error) {
	v := c.local()
	life := time.Duration(v.TokenLife())
	if life <= 0 { // this node has not heard of Genesis yet, though the answer came through it
		life = time.Duration(fsm.DefaultSettings().TokenLife)
	}
	return s.jwt.sign(c, user, v.ClusterID(), s.node.Now(), life)
}

// A browser that shows the dashboard brings its operator's token in a cookie
// that only the cluster can read, so that no script and no history holds it. It
// is kept by nobody: every node opens what any of them has sealed, and asks the
// state each time whether the token in it is still good, and nobody has logged out.
const (
	browserCookie = "stoker_session"
	browserPath   = "/" // /metrics is asked too
	headerCSRF    = "X-Stoker-CSRF"

	// sealedForBrowser is what the cookie is sealed for: nothing else that was
	// sealed with the cluster's key opens as one.
	sealedForBrowser = "browser"

	// browserLife is how long one log-in lasts: less than the state remembers a log-out.
	browserLife = 12 * time.Hour
)

// browser is what the cookie holds.
type browser struct {
	Token   string `json:"token"`
	CSRF    string `json:"csrf"` // what a change must repeat in a header: another site can neither read nor send it
	Expires int64  `json:"expires"`
}

// logIn turns an operator's token into a cookie.
func (s *Server) logIn(c *call, in client.BrowserLogin) (out client.BrowserSession, err error) {
	t, err := c.operator(strings.TrimSpace(in.Token), fsm.ScopeRead)
	if err != nil {
		return out, err
	}
	b := browser{Token: strings.TrimSpace(in.Token), CSRF: rand.Text(), Expires: s.node.Now().Add(browserLife).Unix()}
	plain, err := json.Marshal(b)
	if err != nil {
		return out, err
	}
	sealed, err := s.node.Seal(sealedForBrowser, plain)
	if err != nil {
		return out, err
	}
	c.setBrowser(base64.RawURLEncoding.EncodeToString(sealed), browserLife)
	return b.view(t), nil
}

// loggedIn says whose log-in the cookie is.
func (s *Server) loggedIn(c *call, _ nothing) (out client.BrowserSession, err error) {
	b, err := c.browser()
	if err != nil {
		return out, err
	}
	t, err := c.operator(b.Token, fsm.ScopeRead)
	if err != nil {
		return out, err
	}
	return b.view(t), nil
}

// logOut ends the log-in for all nodes and takes the cookie back. It needs no good one.
func (s *Server) logOut(c *call, _ nothing) (out client.LoggedOut, err error) {
	if b, err := c.browser(); err == nil {
		_, err := c.operator(b.Token, fsm.ScopeRead)
		if err == nil {
			_, err = node.Apply(c, s.node, fsm.Note{Action: "LogOut"}, node.By(c.by), node.RequestID(c.id), node.Idem(*c.login))
		}
		var r *fsm.Refusal
		if over := errors.As(err, &r) && (r.Code == fsm.AuthInvalidToken || r.Code == authExpiredToken); err != nil && !over {
			return out, err
		}
	}
	c.setBrowser("", -time.Hour)
	return client.LoggedOut{LoggedOut: true}, nil
}

// ended is the record that a log-out leaves: a command that is answered under it once, and remembered for a day.
func (b browser) ended() *fsm.Idem {
	sum := sha256.Sum256([]byte(b.CSRF))
	return &fsm.Idem{Scope: "log-in", Key: hex.EncodeToString(sum[:]), Hash: sum[:]}
}

func (b browser) view(t fsm.Token) client.BrowserSession {
	return client.BrowserSession{Name: t.Name, Scope: string(t.Scope), CSRF: b.CSRF, ExpiresAt: stamp(b.Expires * int64(time.Second))}
}

// setBrowser sends the cookie; a life below 0 removes it.
func (c *call) setBrowser(value string, life time.Duration) {
	var k fasthttp.Cookie
	k.SetKey(browserCookie)
	k.SetValue(value)
	k.SetPath(browserPath)
	k.SetHTTPOnly(true)
	k.SetSameSite(fasthttp.CookieSameSiteStrictMode)
	k.SetSecure(c.http.IsTLS() || strings.HasPrefix(c.s.cfg.PublicURL, "https://"))
	k.SetMaxAge(int(life / time.Second))
	if life < 0 {
		k.SetExpire(fasthttp.CookieExpireDelete)
	}
	c.http.Response.Header.SetCookie(&k)
}

// browser opens the request's cookie.
func (c *call) browser() (browser, error) {
	var b browser
	sealed, err := base64.RawURLEncoding.DecodeString(string(c.http.Request.Header.Cookie(browserCookie)))
	if err != nil || len(sealed) == 0 {
		return b, fsm.Refuse(authRequired, "send Authorization: Bearer with an operator's token, or log in at /admin/")
	}
	plain, err := c.s.node.Unseal(sealedForBrowser, sealed)
	if err == nil {
		err = json.Unmarshal(plain, &b)
	}
	if err != nil {
		c.guessed()
		return b, fsm.Refuse(fsm.AuthInvalidToken, "this log-in is not one of this cluster's; log in again at /admin/")
	}
	if c.s.node.Now().Unix() >= b.Expires {
		return b, fsm.Refuse(authExpiredToken, "the log-in has expired; log in again at /admin/")
	}
	c.login = b.ended()
	return b, nil
}

// operatorToken is the request's operator token: the one it shows, or that of the
// browser's log-in. What changes something out of a browser proves that our
// own page sent it.
func (c *call) operatorToken() (string, error) {
	if token := c.bearer(); token != "" {
		return token, nil
	}
	b, err := c.browser()
	if err != nil {
		return "", err
	}
	if m := c.method(); m == fasthttp.MethodGet || m == fasthttp.MethodHead {
		return b.Token, nil
	}
	if subtle.ConstantTimeCompare([]byte(c.header(headerCSRF)), []byte(b.CSRF)) == 0 {
		return "", fsm.Refuse(fsm.Forbidden, "%s is missing or not this log-in's; load the page again", headerCSRF)
	}
	return b.Token, nil
}
