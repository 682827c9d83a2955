package handlers

import (
	"cmp"
	"crypto/rand"
	"encoding/pem"
	"net/url"
	"regexp"
	"sort"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/webhook"
	"github.com/akfldk1028/stoker/node"
)

var secretRoutes = []route{
	onView("GET", "/admin/secrets", adminRead, 200, (*Server).adminSecrets, &spec{
		id: "adminSecrets", summary: "The names of secrets, and the keys that sign tokens",
		answer: `{"seal_key": "", "secrets": [{"name": "callback",
			"use": "workers show it as X-Callback-Secret, beside worker tokens", "created_at": "2025-01-02T03:04:05.678Z",
			"expires_at": null}], "jwt_keys": [{"id": "k_ABCDEFGHIJKL", "created_at": "2025-01-02T03:04:05.678Z", "signs": true,
			"verifies_until": null}]}`,
	}),
	on("PUT", "/admin/secrets/{name}", admin, 200, (*Server).adminPutSecret, &spec{
		id: "adminPutSecret", summary: "Keep a secret, sealed",
		about:   "No answer ever shows the value.",
		example: `{"value": "correct horse battery staple"}`,
		answer:  `{"name": "callback", "use": "workers show it as X-Callback-Secret, beside worker tokens", "replaced": false}`,
	}),
	on("DELETE", "/admin/secrets/{name}", admin, 200, (*Server).adminDeleteSecret, &spec{
		id: "adminDeleteSecret", summary: "Forget a secret", keyed: true,
		answer: `{"name": "callback", "deleted": true}`,
	}),
	on("POST", "/admin/rekey", admin, 200, (*Server).adminRekey, &spec{
		id: "adminRekey", summary: "Seal all secrets with the newest seal key",
		about:  "400 while it is not the newest of every member. When it has answered, older keys open nothing.",
		answer: `{"seal_key": "0f1e2d3c4b5a6978", "resealed": 4}`,
	}),
	on("POST", "/admin/jwt/roll", admin, 200, (*Server).adminRollJWT, &spec{
		id: "adminRollJWT", summary: "Sign the app's tokens with a new key", keyed: true,
		about: "Older keys verify until the last token they signed has expired, or with drop not at all: then everybody signs in" +
			" again.",
		example: `{"drop": false}`,
		answer:  `{"keys": 2}`,
	}),
}

// saneSecret is what a secret may be called.
var saneSecret = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

const (
	maxSecret     = 16 << 10             // bytes of a value
	maxLegacyLife = 400 * 24 * time.Hour // of the key of a stack that was left
	minLegacy     = 16                   // bytes of that key
)

// secretUses says what the cluster does with a secret of a name, or of a prefix.
var secretUses = map[string]string{
	legacySecret:   "verifies tokens of the app without kid, which the old stack has signed",
	callbackSecret: "workers show it as X-Callback-Secret, beside worker tokens",
	"s3.":          "credentials of an S3 that backups go to",

	fsm.WebhookSecrets: "signs what webhooks are told",
	fsm.PaymentSecrets: "is shared with a provider of payments",
}

// useOf is what a secret is for; "" for a name that means nothing to us.
func useOf(name string) string {
	for _, begin := range sortedKeys(secretUses) {
		if name == begin || strings.HasSuffix(begin, ".") && strings.HasPrefix(name, begin) {
			return secretUses[begin]
		}
	}
	return ""
}

// adminSecrets lists names. No value of a secret is in any answer.
func (s *Server) adminSecrets(c *call, v *fsm.View, _ nothing) (out client.Secrets, err error) {
	out.SealKey = v.SealKey() // "" before the first rekey
	for _, one := range v.Secrets(fsm.UseNamed) {
		out.Secrets = append(out.Secrets, client.KnownSecret{Name: one.ID, Use: useOf(one.ID), CreatedAt: stamp(one.CreatedAt), ExpiresAt: stampOrNone(v.WallAt(one.Until))})
	}
	for _, k := range v.Secrets(fsm.UseJWT) {
		out.JWTKeys = append(out.JWTKeys, client.JWTKey{ID: k.ID, CreatedAt: stamp(k.CreatedAt), Until: stampOrNone(v.WallAt(k.Until))})
	}
	sort.Slice(out.JWTKeys, func(i, j int) bool {
		a, b := out.JWTKeys[i], out.JWTKeys[j]
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.ID, b.ID)) > 0
	})
	if len(out.JWTKeys) > 0 {
		out.JWTKeys[0].Signs = true
	}
	return out, nil
}

// secretName is a secret's name in a path.
type secretName string

func (n *secretName) parse(text string) error {
	name, err := url.PathUnescape(text)
	if err != nil || !saneSecret.MatchString(name) {
		return invalid("name", "must be 1 to 64 of a-z, 0-9 and . _ -, as in s3.access-key")
	}
	*n = secretName(name)
	return nil
}

// adminPutSecret seals a value and keeps it. It takes no Idempotency-Key: that
// would keep a hash of the value for a day, and the same again changes nothing.
func (s *Server) adminPutSecret(c *call, in with[secretName, client.SecretRequest]) (out client.SecretPut, err error) {
	name, value, life := string(in.ID), in.Body.Value, time.Duration(in.Body.ExpiresIn)*time.Second
	switch {
	case name == legacySecret && (life == 0 || life > maxLegacyLife):
		return out, invalid("expires_in_s", "is required of %s, %d at most: the old stack's tokens end by themselves, and so must its key", legacySecret, int64(maxLegacyLife/time.Second))
	case name == legacySecret && len(value) < minLegacy:
		return out, invalid("value", "of %s must have %d bytes or more: anybody could guess it", legacySecret, minLegacy)
	case len(value) > maxSecret:
		return out, invalid("value", "must have 1 to %d bytes", maxSecret)
	}
	// Nodes of an older version apply what is proposed here without the life until the level says otherwise.
	if level := c.local().Level(); level < 3 && life != 0 {
		return out, fsm.LifeTooEarly(level)
	}
	if strings.HasPrefix(name, fsm.WebhookSecrets) {
		if _, err := webhook.Keys(value); err != nil {
			return out, invalid("value", "%v", err)
		}
	}
	sealed, key, err := s.node.SealFor(node.SecretPurpose(name), []byte(value))
	if err != nil {
		return out, err
	}
	a, err := apply(c, fsm.PutSecret{Name: name, Sealed: sealed, SealKey: key, Life: int64(life)})
	if err == nil && a.Replaced {
		c.everywhere()
	}
	return client.SecretPut{Name: name, Use: useOf(name), Replaced: a.Replaced}, err
}

// adminDeleteSecret forgets one.
func (s *Server) adminDeleteSecret(c *call, in at[string]) (out client.SecretDeleted, err error) {
	name, err := url.PathUnescape(in.ID)
	if err != nil || !saneSecret.MatchString(name) {
		return out, fsm.Refuse(fsm.NotFound, "no secret %.80q", in.ID)
	}
	if _, err = apply(c, fsm.DeleteSecret{Name: name}); err == nil {
		c.everywhere()
	}
	return client.SecretDeleted{Name: name, Deleted: true}, err
}

// adminRekey puts all secrets under the newest seal key of this node.
func (s *Server) adminRekey(c *call, _ nothing) (client.Rekeyed, error) {
	c.proposed = true
	key, n, err := s.node.Rekey(c, node.By(c.by), node.RequestID(c.id))
	return client.Rekeyed{SealKey: key, Resealed: n}, err
}

// adminRollJWT has app tokens signed with a new key.
func (s *Server) adminRollJWT(c *call, in client.JWTRoll) (out client.JWTRolled, err error) {
	sealed, key, err := s.node.SealFor(fsm.UseJWT, []byte(rand.Text()+rand.Text()))
	if err != nil {
		return out, err
	}
	id := "k_" + rand.Text()[:12]
	a, err := apply(c, fsm.RollJWT{ID: id, Sealed: sealed, SealKey: key, Drop: in.Drop})
	if err == nil && in.Drop {
		c.everywhere()
	}
	return client.JWTRolled{Keys: a.Keys}, err
}

var certificateRoutes = []route{
	on("GET", "/admin/certificates", adminRead, 200, (*Server).adminCertificates, &spec{
		id: "adminCertificates", summary: "Who has which certificate, and how far a new CA is",
		about: "As the node that answers sees it: of the others it says what they last said.",
		answer: `{"ca": "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08", "ca_not_after": "2035-01-02T03:04:05Z",
			"ca_pem": "-----BEGIN CERTIFICATE-----…", "phase": "settled", "next": "", "since": null, "without": [],
			"waiting_for": [], "nodes": [{"id": "n1", "alive": true, "subject": "CN=n1", "serial": "3f2a",
			"issuer": "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08", "not_after": "2026-01-02T03:04:05Z",
			"trusts": ["9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"]}]}`,
	}),
	on("POST", "/admin/certificates/rotate", admin, 200, (*Server).adminRotateCA, &spec{
		id: "adminRotateCA", summary: "Replace the CA",
		about: "It goes on by itself, and is done when every member has a certificate of the new CA; GET /admin/certificates " +
			"shows how far it is. While one takes over already, only the list of members that are not waited for is changed.",
		example: `{"without": []}`,
		answer:  `{"ca": "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08", "phase": "trusting", "without": []}`,
	}),
	on("POST", "/admin/certificates/{id}/issue", admin, 201, (*Server).adminIssueCertificate, &spec{
		id: "adminIssueCertificate", summary: "Sign a certificate for a member that cannot have its own renewed",
		about:   "Of the request only the key counts.",
		example: `{"request": "-----BEGIN CERTIFICATE REQUEST-----…"}`,
		answer:  `{"certificate": "-----BEGIN CERTIFICATE-----…", "ca_pem": "-----BEGIN CERTIFICATE-----…"}`,
	}),
}

// adminCertificates shows whose certificate ends when, and how far a new CA is.
func (s *Server) adminCertificates(*call, nothing) (client.Certificates, error) {
	return s.node.Certificates(), nil
}

// adminRotateCA has a new CA take over, or changes whom it does not wait for.
func (s *Server) adminRotateCA(c *call, in client.CARotation) (out client.CATakeover, err error) {
	c.proposed = true
	t, err := s.node.RotateCA(c, in.Without, node.By(c.by), node.RequestID(c.id))
	if err != nil {
		return out, err
	}
	return client.CATakeover{CA: fsm.AuthorityID(t.CA), Phase: string(t.Phase), Without: t.Without}, nil
}

// adminIssueCertificate signs one for a member that cannot reach the others any more.
func (s *Server) adminIssueCertificate(c *call, in with[string, client.CertificateRequest]) (out client.IssuedCertificate, err error) {
	block, _ := pem.Decode([]byte(in.Body.Request))
	if block == nil || block.Type != "CERTIFICATE REQUEST" {
		return out, invalid("request", "must be a certificate request in PEM")
	}
	c.proposed = true
	cert, ca, err := s.node.IssueCertificate(c, block.Bytes, in.ID, node.By(c.by), node.RequestID(c.id))
	return client.IssuedCertificate{Certificate: string(cert), CAPEM: string(ca)}, err
}
