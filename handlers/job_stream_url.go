package handlers

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// Browsers cannot set a header where they open an EventSource or a WebSocket. A token in the URL would end up in logs and
// histories, and opens all that its user has; so the URL has a signature that is good for one job's stream, and not for long.

// streamLife is how long such a URL opens a stream. An open one goes on; EventSource comes back with the same URL when it breaks.
const streamLife = 5 * time.Minute

// streamURLs signs the URLs of a job's stream for its user.
func (s *Server) streamURLs(c *call, in at[jobID]) (out client.StreamURLs, err error) {
	j, err := c.ownJob(in.ID)
	if err != nil {
		return out, err
	}
	kid, secret, err := s.jwt.newest(c)
	if err != nil {
		return out, err
	}
	until := s.node.Now().Add(streamLife).Truncate(time.Second)
	says := fmt.Sprintf("%d.%s.%s", until.Unix(), kid, c.user)
	query := "?signature=" + url.QueryEscape(signStream(secret, j.ID, says)+"."+says)
	to := c.links().to("/jobs/" + j.ID)
	return client.StreamURLs{
		EventsURL: to + "/events" + query, WebSocketURL: "ws" + strings.TrimPrefix(to, "http") + "/ws" + query, ExpiresAt: until.UTC(),
	}, nil
}

// signStream signs what a URL says of itself, for one job. Its first line is no JWT, which the same keys sign.
func signStream(secret []byte, job, says string) string {
	h := hmac.New(sha256.New, secret)
	fmt.Fprintf(h, "a job's stream\n%s\n%s", job, says)
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}

// authenticateStream takes a signed URL in place of a user's token.
func (c *call) authenticateStream(signature string) error {
	if err := c.mayGuess(); err != nil {
		return err
	}
	forged := fsm.Refuse(fsm.AuthInvalidToken, "the URL's signature is not one of ours for this job")
	given, says, _ := strings.Cut(signature, ".")
	parts := strings.SplitN(says, ".", 3)
	if len(parts) != 3 || len(signature) > maxToken || !saneName.MatchString(parts[1]) || !saneName.MatchString(parts[2]) {
		c.guessed()
		return forged
	}
	secret, err := c.s.jwt.secret(c, node.Stale, parts[1])
	if err == nil && !hmac.Equal([]byte(given), []byte(signStream(secret, c.param("id"), says))) {
		err = errForged
	}
	if errors.Is(err, errForged) {
		c.guessed()
		return forged
	}
	if err != nil {
		return err
	}
	if until, err := strconv.ParseInt(parts[0], 10, 64); err != nil || c.s.node.Now().Unix() > until {
		return fsm.Refuse(authExpiredToken, "the URL has expired; ask for another one")
	}
	c.user, c.by = parts[2], "user "+parts[2]
	c.scope, c.holder = c.user, c.by
	return nil
}
