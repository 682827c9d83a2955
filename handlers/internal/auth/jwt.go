package auth

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lestrrat-go/jwx/v2/jwa"
	"github.com/lestrrat-go/jwx/v2/jwk"
	"github.com/lestrrat-go/jwx/v2/jws"
	"github.com/lestrrat-go/jwx/v2/jwt"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/handlers/internal/limit"
	"github.com/akfldk1028/stoker/node"
)

// What may be wrong with a token: two answers of the contract.
var (
	errForged  = errors.New("invalid token")
	errExpired = errors.New("the token has expired")

	// errKeyless is errForged of a token whose key is not in force, as all phones show one after a key was dropped. It is held against
	// no secret, so it guesses none.
	errKeyless = fmt.Errorf("%w: its signing key is not active", errForged)
)

// maxToken is far above what we issue (under 300 bytes): longer ones are not
// even parsed.
const maxToken = 4096

// claims is all that we take from a token.
type claims struct {
	user string
	kid  string // "": the old stack's key has signed it
	key  []byte // that has verified it
	iat  time.Time
	exp  time.Time

	operator string // the operatorID in a delegated token; otherwise empty
}

// tokens signs and verifies JWTs with the replicated keys, so that every node verifies every node's tokens and keys can roll.
// Which keys there are is read from the state each time, so that a key counts from the entry that adds it
// to the one that drops it; only the unsealing is remembered, by the node.
type tokens struct {
	node  *node.Node
	known *limit.Cache[[32]byte, claims] // by SHA-256, those whose signature was good; bad ones would push them out
}

func newTokens(n *node.Node) *tokens { return &tokens{n, limit.NewCache[[32]byte, claims](cacheHalf)} }

// sign issues a token for the user: sub, iat, exp, iss and, if it is delegated, the operator. iss is
// the cluster's ID, by which a router in front of several clusters finds the token's issuer.
func (t *tokens) sign(ctx context.Context, cluster string, c claims) (string, error) {
	kid, secret, err := t.newest(ctx)
	if err != nil {
		return "", err
	}
	key, err := hs256(kid, secret)
	if err != nil {
		return "", err
	}
	builder := jwt.NewBuilder().Issuer(cluster).Subject(c.user).IssuedAt(c.iat).Expiration(c.exp)
	if c.operator != "" {
		builder.Claim(operatorClaim, c.operator)
	}
	token, err := builder.Build()
	if err != nil {
		return "", fmt.Errorf("build token: %w", err)
	}
	signed, err := jwt.Sign(token, jwt.WithKey(jwa.HS256, key))
	if err != nil {
		return "", fmt.Errorf("sign token: %w", err)
	}
	return string(signed), nil
}

// IssueToken signs a token for as long as the settings say.
func (s *Authenticator) IssueToken(c *api.Call, user string) (string, error) {
	v := c.LocalView()
	life := time.Duration(v.TokenLife())
	if life <= 0 { // this node has not heard of Genesis yet, though the answer came through it
		life = time.Duration(fsm.DefaultSettings().TokenLife)
	}
	now := s.Node.Now()
	return s.jwt.sign(c, v.ClusterID(), claims{user: user, iat: now, exp: now.Add(life)})
}

// verify gives the token's claims by keys as how sees them, errForged or errExpired. Another error means
// that the keys could not be read.
func (t *tokens) verify(ctx context.Context, how node.Consistency, token string) (claims, error) {
	sum := sha256.Sum256([]byte(token))
	if c, ok := t.known.Get(sum); ok {
		// A cached token ends with its time and with its key.
		key, err := t.secret(ctx, how, c.kid)
		if err == nil && !bytes.Equal(key, c.key) {
			err = errForged // the old stack's key was replaced
		}
		if err != nil {
			return claims{}, err
		}
		return c, c.expired(t.node.Now())
	}
	kid, err := pinned(token)
	if err != nil {
		return claims{}, err
	}
	secret, err := t.secret(ctx, how, kid)
	if err != nil {
		return claims{}, err
	}
	c, err := read(token, kid, secret)
	if err != nil {
		return claims{}, err
	}
	t.known.Put(sum, c)
	return c, c.expired(t.node.Now())
}

// read gives what a token of a key says, if that key has signed it. It may have expired.
func read(token, kid string, secret []byte) (claims, error) {
	key, err := hs256(kid, secret)
	if err != nil {
		return claims{}, err
	}
	parsed, err := jwt.Parse([]byte(token), jwt.WithKey(jwa.HS256, key), jwt.WithValidate(false))
	if err != nil || parsed.Subject() == "" || parsed.Expiration().IsZero() || !api.ValidName.MatchString(parsed.Subject()) {
		return claims{}, errForged
	}
	c := claims{user: parsed.Subject(), kid: kid, key: secret, iat: parsed.IssuedAt(), exp: parsed.Expiration()}
	c.operator, _ = parsed.PrivateClaims()[operatorClaim].(string)
	return c, nil
}

func (c claims) expired(now time.Time) error {
	if now.After(c.exp) {
		return errExpired
	}
	return nil
}

// pinned reads the key id of a compact token, "" if it has none, and refuses every algorithm but
// HS256, "none" included, before any key is looked at (RFC 8725, 3.1).
func pinned(token string) (kid string, err error) {
	if len(token) > maxToken || strings.Count(token, ".") != 2 {
		return "", errForged
	}
	message, err := jws.Parse([]byte(token), jws.WithCompact())
	if err != nil || len(message.Signatures()) != 1 {
		return "", errForged
	}
	h := message.Signatures()[0].ProtectedHeaders()
	if h.Algorithm() != jwa.HS256 || h.KeyID() != "" && !api.ValidName.MatchString(h.KeyID()) {
		return "", errForged
	}
	return h.KeyID(), nil
}

func hs256(kid string, secret []byte) (jwk.Key, error) {
	key, err := jwk.FromRaw(secret)
	if err == nil && kid != "" {
		err = key.Set(jwk.KeyIDKey, kid)
	}
	if err == nil {
		err = key.Set(jwk.AlgorithmKey, jwa.HS256)
	}
	if err != nil {
		return nil, fmt.Errorf("token key %s: %w", kid, err)
	}
	return key, nil
}

// cacheHalf bounds what a flood of good tokens can hold: two halves of about
// 200 bytes a token.
const cacheHalf = 8192

// LegacySecret is the operator's secret that tokens without kid are verified with:
// the key of the stack that was here before. Nothing is signed with it.
const LegacySecret = "jwt-legacy"

// MinSecretLength is the length in bytes below which a shared secret counts as guessable.
const MinSecretLength = 16

// legacy gives the key of tokens without kid, errKeyless when there is none. It is
// read as the cluster has it, so that one that was deleted opens nothing more on any node.
func (t *tokens) legacy(ctx context.Context) ([]byte, error) {
	secret, err := t.node.Secret(ctx, LegacySecret)
	if errors.Is(err, node.ErrNoSecret) {
		return nil, errKeyless
	}
	return secret, err
}

// secret gives the key of an id as how sees it, errKeyless when there is none.
func (t *tokens) secret(ctx context.Context, how node.Consistency, kid string) ([]byte, error) {
	if kid == "" {
		return t.legacy(ctx)
	}
	for _, how := range []node.Consistency{how, node.Linearizable} { // one that is missing may just not have arrived yet
		v, err := t.node.Read(ctx, how)
		if err != nil {
			return nil, err
		}
		s, ok := v.SecretOf(fsm.UseJWT, kid)
		v.Close()
		if ok {
			return t.open(s)
		}
	}
	return nil, errKeyless
}

// newest gives the key to sign with: the last one added, the same on every node.
func (t *tokens) newest(ctx context.Context) (kid string, secret []byte, err error) {
	var last fsm.Secret
	for _, how := range []node.Consistency{node.Stale, node.Linearizable} {
		v, err := t.node.Read(ctx, how)
		if err != nil {
			return "", nil, err
		}
		for _, s := range v.Secrets(fsm.UseJWT) {
			if s.CreatedAt > last.CreatedAt || s.CreatedAt == last.CreatedAt && s.ID > last.ID {
				last = s
			}
		}
		v.Close()
		if last.ID != "" {
			secret, err := t.open(last)
			return last.ID, secret, err
		}
	}
	return "", nil, fsm.Refuse(fsm.Unavailable, "the cluster has not begun yet; try again in a moment")
}

func (t *tokens) open(s fsm.Secret) ([]byte, error) {
	secret, err := t.node.Unseal(fsm.UseJWT, s.Sealed)
	if err != nil {
		return nil, fmt.Errorf("token key %s: %w", s.ID, err)
	}
	return secret, nil
}
