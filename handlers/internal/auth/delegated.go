package auth

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/node"
)

// A delegated token is an app token that an operator has requested for a test user. It names the
// operator's token in a claim, and is valid only while that token is.
const (
	// LevelDelegatedTokens is the feature level from which every node checks the claim.
	LevelDelegatedTokens = 12

	operatorClaim     = "stoker_operator"
	delegatedTokenTTL = time.Hour
)

// IssueDelegatedToken signs a token with which the calling operator can run jobs as the user.
func (s *Authenticator) IssueDelegatedToken(c *api.Call, user string) (string, error) {
	secret, err := s.OperatorToken(c)
	if err != nil {
		return "", err
	}
	v := c.LocalView()
	operator, ok := v.Token(sha256.Sum256([]byte(secret)))
	if !ok {
		return "", fsm.Refuse(fsm.AuthInvalidToken, "invalid operator token")
	}
	now := s.Node.Now()
	ttl := min(delegatedTokenTTL, time.Duration(v.TokenLife()))
	return s.jwt.sign(c, v.ClusterID(), claims{user: user, operator: operatorID(operator), iat: now, exp: now.Add(ttl)})
}

// checkDelegation rejects a delegated token if the operator's token is no longer valid, or if the
// route is not needed for jobs.
func (s *Authenticator) checkDelegation(c *api.Call, operator string) error {
	if !allowsDelegation(c.Method(), c.Route) {
		return fsm.Refuse(fsm.Forbidden, "a test user's token can only run jobs and read the account")
	}
	v, err := s.doors.read(c, node.Linearizable)
	if err != nil {
		return err
	}
	defer v.Close()
	for _, t := range v.Tokens() {
		if operatorID(t) == operator && !t.Expired(s.Node.Now()) {
			return nil
		}
	}
	return fsm.Refuse(api.AuthExpiredToken, "the operator token that requested this token was revoked or has expired")
}

// allowsDelegation is an allowlist, because several other routes grant access that would outlast
// the token: a refresh, a linked identity, a push device or an export URL.
func allowsDelegation(method, route string) bool {
	collection, _, _ := strings.Cut(strings.TrimPrefix(route, "/"), "/")
	switch collection {
	case "jobs", "presets", "rules":
		return true
	}
	return method == http.MethodGet && (route == "/me" || route == "/me/billing")
}

// operatorID includes the time of creation, because a revoked token's name can be used again.
func operatorID(t fsm.Token) string { return fmt.Sprintf("%s@%d", t.Holder(), t.CreatedAt) }
