package handlers

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"sort"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

var tokenRoutes = []route{
	onView("GET", "/admin/tokens", adminRead, 200, (*Server).adminTokens, &spec{
		id: "adminTokens", summary: "Operators' and workers' tokens, without their texts, which nobody has",
		answer: `{"tokens": [{"name": "ci", "kind": "operator", "scope": "operate", "created_at": "2025-01-02T03:04:05.678Z",
			"created_by": "admin first admin", "expires_at": null, "expired": false, "last_used": "2025-01-02T03:04:05.678Z"}]}`,
	}),
	on("GET", "/admin/whoami", adminRead, 200, (*Server).adminWhoAmI, &spec{
		id: "adminWhoAmI", summary: "The token that the request shows, and the cluster", reads: true,
		answer: `{"cluster_id": "k7c2v5n6", "token": {"name": "ci", "kind": "operator", "scope": "operate",
			"created_at": "2025-01-02T03:04:05.678Z", "created_by": "admin first admin", "expires_at": null, "expired": false,
			"last_used": "2025-01-02T03:04:05.678Z"}}`,
	}),
	on("POST", "/admin/tokens", admin, 201, (*Server).adminCreateToken, &spec{
		id: "adminCreateToken", summary: "Make a token known by its hash", keyed: true,
		about: "The caller makes the text (at least 128 bits of chance) and keeps it; it never comes here before it is used.",
		example: `{"name": "ci", "kind": "operator", "scope": "operate",
			"token_sha256": "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"}`,
		answer: `{"token": {"name": "ci", "kind": "operator", "scope": "operate", "created_at": "2025-01-02T03:04:05.678Z",
			"created_by": "admin first admin", "expires_at": null, "expired": false, "last_used": null}}`,
	}),
	on("DELETE", "/admin/tokens/{name}", admin, 200, (*Server).adminRevokeToken, &spec{
		id: "adminRevokeToken", summary: "Revoke a token", keyed: true,
		about: "It opens nothing more on any node, and polls parked under it end. The last token of scope admin that does not " +
			"expire cannot be revoked.",
		answer: `{"name": "ci", "revoked": true}`,
	}),
}

var keyRoutes = []route{
	onView("GET", "/admin/keys", adminRead, 200, (*Server).adminKeys, &spec{
		id: "adminKeys", summary: "Access keys to the object store, without their secrets",
		answer: `{"store": {"endpoint": "https://photos.example.com", "region": "auto", "bucket": "photos"},
			"keys": [{"name": "archive", "access_key": "STOKERK3X7C2V5N6A4M2", "access": "read", "prefix": "outputs/",
			"created_at": "2025-01-02T03:04:05.678Z", "created_by": "admin first admin", "expires_at": null, "expired": false}]}`,
	}),
	on("POST", "/admin/keys", admin, 201, (*Server).adminCreateKey, &spec{
		id: "adminCreateKey", summary: "Make an access key to the object store known",
		about: "The caller makes both halves (the secret with at least 128 bits of chance) and keeps them: the secret rests " +
			"sealed here and is in no answer. It takes no Idempotency-Key; the same key asked for again is answered again.",
		example: `{"name": "archive", "access_key": "STOKERK3X7C2V5N6A4M2", "secret_key": "made-by-chance-and-kept-by-the-caller",
			"access": "read", "prefix": "outputs/"}`,
		answer: `{"store": {"endpoint": "https://photos.example.com", "region": "auto", "bucket": "photos"},
			"key": {"name": "archive", "access_key": "STOKERK3X7C2V5N6A4M2", "access": "read", "prefix": "outputs/",
			"created_at": "2025-01-02T03:04:05.678Z", "created_by": "admin first admin", "expires_at": null, "expired": false}}`,
	}),
	on("DELETE", "/admin/keys/{name}", admin, 200, (*Server).adminRevokeKey, &spec{
		id: "adminRevokeKey", summary: "Revoke an access key, by its name or by itself", keyed: true,
		about:  "A node that has heard of it lets nothing more in by this key, and refuses uploads that are under way.",
		answer: `{"name": "archive", "access_key": "STOKERK3X7C2V5N6A4M2", "revoked": true}`,
	}),
}

// saneHolder is what a token may be called.
var saneHolder = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9 ._@-]{0,63}$`)

func tokenOf(t fsm.Token, used, now time.Time) client.AccessToken {
	line := client.AccessToken{
		Name: t.Name, Kind: client.OperatorToken, Scope: string(t.Scope), CreatedAt: stamp(t.CreatedAt), CreatedBy: t.By,
		ExpiresAt: stampOrNone(t.Expires), Expired: t.Expired(now),
	}
	if t.Kind == fsm.WorkerToken {
		line.Kind = client.WorkerToken
	}
	if !used.IsZero() { // to the minute, on a node that runs
		line.LastUsed = stampOrNone(used.Truncate(time.Minute).UnixNano())
	}
	return line
}

// adminTokens lists what opens something.
func (s *Server) adminTokens(c *call, v *fsm.View, _ nothing) (out client.TokenList, err error) {
	all := v.Tokens()
	used := s.allUses(c, all)
	for sum, t := range all {
		out.Tokens = append(out.Tokens, tokenOf(t, used[sum], s.node.Now()))
	}
	sort.Slice(out.Tokens, func(i, j int) bool {
		a, b := out.Tokens[i], out.Tokens[j]
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) < 0
	})
	return out, nil
}

// adminWhoAmI tells an operator, or a program, which of their tokens this is.
func (s *Server) adminWhoAmI(c *call, _ nothing) (out client.Caller, err error) {
	text, err := c.operatorToken()
	if err != nil {
		return out, err
	}
	v, err := c.view()
	if err != nil {
		return out, err
	}
	t, ok := v.Token(sha256.Sum256([]byte(text)))
	if !ok {
		return out, fsm.Refuse(fsm.AuthInvalidToken, "the token has just been revoked")
	}
	return client.Caller{ClusterID: v.ClusterID(), Token: tokenOf(t, s.node.Now(), s.node.Now())}, nil
}

// adminCreateToken makes a token known. Its text was made by whoever asks, and
// comes here as a hash: it is in no answer, no log and no backup, and a request
// that is sent again makes no second one.
func (s *Server) adminCreateToken(c *call, in client.TokenRequest) (out client.TokenAnswer, err error) {
	hash, err := hex.DecodeString(in.Hash)
	var wrong flaws
	wrong.unless(saneHolder.MatchString(in.Name), "name", "must be 1 to 64 of letters, digits, space and . _ @ -, as in night-shift")
	wrong.unless(err == nil && len(hash) == 32, "token_sha256", "must be the SHA-256 of the token as 64 hex digits")
	if err := wrong.refusal(); err != nil {
		return out, err
	}
	cmd := fsm.CreateToken{
		Hash: [32]byte(hash), Kind: fsm.AdminToken, Scope: fsm.Scope(in.Scope), Name: in.Name,
		Life: in.ExpiresIn * int64(time.Second),
	}
	if in.Kind == client.WorkerToken {
		cmd.Kind = fsm.WorkerToken
	}
	t, err := apply(c, cmd)
	return client.TokenAnswer{Token: tokenOf(t, time.Time{}, s.node.Now())}, err
}

// PathRegain is where root on a node's machine has a new operator's token made known when every other is lost.
const PathRegain = "/handlers/regain"

// Regained asks for a token of scope admin, by the hash of its text.
type Regained struct {
	Name string `json:"name"`
	Hash string `json:"token_sha256"`
}

// serveRegain answers whoever holds this node's own key. It could read the cluster's secrets just as well.
func (s *Server) serveRegain(w http.ResponseWriter, r *http.Request) {
	if node.Caller(r) != s.node.ID() {
		http.Error(w, "only this node itself may ask", http.StatusForbidden)
		return
	}
	var in Regained
	err := json.UnmarshalRead(io.LimitReader(r.Body, 4096), &in)
	hash, wrong := hex.DecodeString(in.Hash)
	if err != nil || wrong != nil || len(hash) != 32 || !saneHolder.MatchString(in.Name) {
		http.Error(w, "a name and the SHA-256 of a token are needed", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.cfg.Timeout)
	defer cancel()
	cmd := fsm.CreateToken{Hash: [32]byte(hash), Kind: fsm.AdminToken, Scope: fsm.ScopeAdmin, Name: in.Name}
	if _, err := node.Apply(ctx, s.node, cmd, node.By("admin root on "+s.node.ID())); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
	}
}

// holderName is what a path calls a token or a key; what cannot be one is not found.
func holderName(what, text string) (string, error) {
	name, err := url.PathUnescape(text)
	if err != nil || !saneHolder.MatchString(name) {
		return "", fsm.Refuse(fsm.NotFound, "no %s %.80q", what, text)
	}
	return name, nil
}

// adminRevokeToken ends a token.
func (s *Server) adminRevokeToken(c *call, in at[string]) (out client.TokenRevoked, err error) {
	name, err := holderName("token", in.ID)
	if err != nil {
		return out, err
	}
	if _, err = apply(c, fsm.RevokeToken{Name: name}); err == nil {
		c.everywhere()
	}
	return client.TokenRevoked{Name: name, Revoked: true}, err
}

// pathUses is where a node tells the others which tokens were used on it.
const pathUses = "/handlers/token-uses"

// allUses asks all members when each token was last used. It is in no log: a
// use is nothing to be remembered for ever, and not worth an entry.
func (s *Server) allUses(ctx context.Context, of map[[32]byte]fsm.Token) map[[32]byte]time.Time {
	latest := s.doors.uses(of)
	others, _ := askMembers[map[string]int64](ctx, s.node, pathUses)
	for _, uses := range others {
		for text, at := range uses {
			sum, err := hex.DecodeString(text)
			if when := time.Unix(0, at); err == nil && len(sum) == 32 && when.After(latest[[32]byte(sum)]) {
				latest[[32]byte(sum)] = when
			}
		}
	}
	return latest
}

// serveUses answers another member.
func (s *Server) serveUses(w http.ResponseWriter, _ *http.Request) {
	v := s.node.View()
	all := v.Tokens()
	v.Close()
	uses := map[string]int64{}
	for sum, at := range s.doors.uses(all) {
		uses[hex.EncodeToString(sum[:])] = at.UnixNano()
	}
	if err := json.MarshalWrite(w, uses); err != nil {
		s.log.Debug("token uses not sent", keyError, err)
	}
}

// saneAccessKey is what S3 clients take as an access key.
var saneAccessKey = saneOf(3, 64, upper+lower+digits)

func keyOf(s fsm.Secret, now time.Time) client.AccessKey {
	return client.AccessKey{
		Name: s.Key.Name, AccessKey: s.ID, Access: string(s.Key.Access), Prefix: s.Key.Prefix,
		CreatedAt: stamp(s.CreatedAt), CreatedBy: s.Key.By, ExpiresAt: stampOrNone(s.Key.Expires), Expired: s.Key.Expired(now),
	}
}

func (c *call) store() client.ObjectStore {
	return client.ObjectStore{Endpoint: c.links().base, Region: c.s.cfg.Objects.Region(), Bucket: c.s.cfg.Objects.Bucket()}
}

// adminKeys lists the access keys to the object store.
func (s *Server) adminKeys(c *call, v *fsm.View, _ nothing) (out client.KeyList, err error) {
	out.Store = c.store()
	for _, k := range v.AccessKeys() {
		out.Keys = append(out.Keys, keyOf(k, s.node.Now()))
	}
	return out, nil
}

// adminCreateKey makes an access key known. Both halves were made by whoever asks:
// the secret is in no answer, and a request that is sent again makes no second
// key. It takes no Idempotency-Key, for the reason in adminPutSecret.
func (s *Server) adminCreateKey(c *call, in client.KeyRequest) (out client.KeyAnswer, err error) {
	var wrong flaws
	wrong.unless(saneHolder.MatchString(in.Name), "name", "must be 1 to 64 of letters, digits, space and . _ @ -, as in nightly-archive")
	wrong.unless(saneAccessKey.MatchString(in.AccessKey), "access_key", "must be 3 to 64 letters and digits")
	if err := wrong.refusal(); err != nil {
		return out, err
	}
	sealed, by, err := s.node.SealFor(node.KeyPurpose(in.AccessKey), []byte(in.SecretKey))
	if err != nil {
		return out, err
	}
	k, err := apply(c, fsm.CreateKey{
		ID: in.AccessKey, Name: in.Name, Access: fsm.KeyAccess(in.Access), Prefix: in.Prefix,
		Life: in.ExpiresIn * int64(time.Second), Sealed: sealed, SealKey: by,
	})
	if err == nil {
		err = s.sameSecret(c, k.ID, in.SecretKey)
	}
	if err != nil {
		return out, err
	}
	return client.KeyAnswer{Store: c.store(), Key: keyOf(k, s.node.Now())}, nil
}

// sameSecret refuses an access key that was made before, under another secret:
// whoever asked again would hold one that opens nothing.
func (s *Server) sameSecret(c *call, id, secret string) error {
	v, err := s.node.Read(c, node.Linearizable)
	if err != nil {
		return err
	}
	defer v.Close()
	k, ok := v.AccessKey(id)
	if !ok {
		return nil // revoked meanwhile
	}
	plain, err := s.node.Unseal(node.KeyPurpose(id), k.Sealed)
	if err == nil && subtle.ConstantTimeCompare(plain, []byte(secret)) != 1 {
		err = invalid("secret_key", "this access key has another one")
	}
	return err
}

// adminRevokeKey ends an access key, by its name or by itself.
func (s *Server) adminRevokeKey(c *call, in at[string]) (out client.KeyRevoked, err error) {
	name, err := holderName("access key", in.ID)
	if err != nil {
		return out, err
	}
	a, err := apply(c, fsm.RevokeKey{Name: name})
	if err == nil {
		c.everywhere()
	}
	return client.KeyRevoked{Name: a.Name, AccessKey: a.ID, Revoked: true}, err
}
