package handlers

import (
	"cmp"
	"errors"
	"iter"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/oidc"
)

const pathSignInWith = "/auth/oidc"

var linkRoutes = []route{
	on("POST", pathSignInWith, anyone, 200, (*Server).signInWith, &spec{
		id: "signInWith", summary: "Sign in with Apple, Google or another OpenID provider", keyed: true, waits: true,
		about: "Without Authorization it finds the person's account, or makes one. With a user's token it links the provider to that user; " +
			"if the person has an account, the user is merged into it. A user that is linked already is never merged (ACCOUNT_CONFLICT).",
		example: `{"id_token": "eyJhbGciOiJSUzI1NiIsImtpZCI6ImsxIn0.e30.c2ln", "nonce": "n-0S6_WzA2Mj"}`,
		answer: `{"user_id": "u_a2b3c4d5e6f7g2h3i4j5", "token": "eyJhbGciOiJIUzI1NiIsImtpZCI6ImsxIn0.e30.c2ln", "plan": "free",
			"is_new": false, "merged": true}`,
		refuses: []fsm.Code{fsm.UserMoved},
	}),
	on("GET", "/me/links", user, 200, (*Server).listLinks, &spec{
		id: "listLinks", summary: "The providers that sign in to the caller's account", reads: true,
		answer: `{"links": [{"provider": "apple", "subject": "001234.5f6e.0815", "email": "ann@example.org", "linked_at": "2025-01-02T03:04:05.678Z"}]}`,
	}),
	on("DELETE", "/me/links/{provider}", user, 200, (*Server).unlink, &spec{
		id: "unlink", summary: "Remove a provider from the caller's account", keyed: true, waits: true,
		about:   "The last provider of a user without a device stays (ACCOUNT_CONFLICT).",
		returns: "The links that are left",
		answer:  `{"links": []}`,
	}),
	on("POST", "/admin/users/{id}/links", admin, 200, (*Server).adminLink, &spec{
		id: "adminLink", summary: "Let a person at a provider sign in as a user", keyed: true,
		example: `{"provider": "google", "subject": "110169484474386276334"}`,
		refuses: []fsm.Code{fsm.UserMoved},
	}),
	on("DELETE", "/admin/users/{id}/links/{provider}", admin, 200, (*Server).adminUnlink, &spec{
		id: "adminUnlink", summary: "Remove a provider from a user", keyed: true,
		refuses: []fsm.Code{fsm.UserMoved},
	}),
	on("POST", "/admin/users/{id}/merge", admin, 200, (*Server).adminMerge, &spec{
		id: "adminMerge", summary: "Make a user an alias of another, which gets all that it has", keyed: true,
		about:   "It cannot be undone. Again it changes nothing.",
		returns: "The account",
		example: `{"into": "u_a2b3c4d5e6f7g2h3i4j5"}`,
		refuses: []fsm.Code{fsm.UserMoved},
	}),
}

type signingInWith struct {
	Known string `header:"X-Stoker-Known" doc:"only: refuse a person who has no account here (404); a router in front of several clusters asks so"`
	Body  client.IDToken
}

func (s *Server) signInWith(c *call, in signingInWith) (out client.SignedIn, err error) {
	v, err := c.view() // before the caller is known: an account that waits for its deletion may sign in
	if err != nil {
		return out, err
	}
	who, err := s.oidc.Verify(c, v.Settings().SignIn, in.Body.IDToken, in.Body.Nonce, s.node.Now())
	switch {
	case errors.Is(err, oidc.ErrUnreachable):
		return out, fsm.Refuse(fsm.Unavailable, "the ID token cannot be verified: %v; try again", err)
	case err != nil:
		return out, fsm.Refuse(idTokenInvalid, "the ID token is refused: %v", err)
	case in.Known == knownOnly && !v.KnowsIdentity(who):
		return out, fsm.Refuse(fsm.NotFound, "this person has not signed in here")
	}
	if c.by = who.Provider; c.bearer() != "" {
		if err := c.authenticateUser(); err != nil {
			return out, err
		}
	}
	c.scope = who.Provider + " " + who.Subject + " " + c.user
	signed, err := apply(c, fsm.SignInWith{Identity: who, User: c.user, NewID: newID("u_")})
	if err != nil {
		return out, err
	}
	return s.signedIn(c, signed)
}

// signedIn answers a sign-in. A device keeps its own user in its tokens after a merge, and with it its Idempotency-Keys.
func (s *Server) signedIn(c *call, a fsm.SignedIn) (out client.SignedIn, err error) {
	c.user = cmp.Or(c.user, a.Alias, a.User.ID)
	if c.replayed { // what was true then: the user may have moved since
		if _, err := c.view(); err != nil {
			return out, err
		}
	}
	token, err := s.issue(c, c.user)
	return client.SignedIn{UserID: a.User.ID, Token: token, Plan: a.User.Plan, IsNew: a.IsNew, Merged: a.Merged, Restored: a.Restored}, err
}

func (s *Server) listLinks(c *call, _ nothing) (out client.Links, err error) {
	v, err := c.view()
	if err != nil {
		return out, err
	}
	return client.Links{Links: linksOf(v, c.account.ID)}, nil
}

func linksOf(v *fsm.View, account string) (out []client.Link) {
	for _, l := range v.Links(account) {
		out = append(out, client.Link{Provider: l.Provider, Subject: l.Subject, Email: l.Email, LinkedAt: stamp(l.At)})
	}
	return out
}

func (s *Server) unlink(c *call, in at[string]) (out client.Links, err error) {
	if _, err := apply(c, fsm.UnlinkUser{User: c.user, Provider: clip(in.ID), Own: true}); err != nil {
		return out, err
	}
	return s.listLinks(c, nothing{})
}

func (s *Server) adminLink(c *call, in with[userID, client.NewLink]) (out client.UserState, err error) {
	v, err := c.view()
	if err != nil {
		return out, err
	}
	p, ok := v.Settings().SignIn[in.Body.Provider]
	if !ok {
		return out, invalid("provider", "there is no [sign_in.%s] in the configuration", in.Body.Provider)
	}
	who := fsm.Identity{Provider: in.Body.Provider, Issuer: p.Issuer, Subject: in.Body.Subject}
	return c.answerUser(apply(c, fsm.LinkUser{User: string(in.ID), Identity: who}))
}

type userLink struct {
	ID       userID `path:"id"`
	Provider string `path:"provider"`
}

func (s *Server) adminUnlink(c *call, in userLink) (client.UserState, error) {
	return c.answerUser(apply(c, fsm.UnlinkUser{User: string(in.ID), Provider: clip(in.Provider)}))
}

func (s *Server) adminMerge(c *call, in with[userID, client.UserMerge]) (client.UserState, error) {
	return c.answerUser(apply(c, fsm.MergeUsers{User: string(in.ID), Into: in.Body.Into}))
}

// withAliases merges a list of an account with those of its aliases. Each is newest first, and so is the result.
func withAliases[T any](v *fsm.View, account string, list func(user string) iter.Seq[T], newer func(a, b T) bool) iter.Seq[T] {
	aliases := v.Aliases(account)
	if len(aliases) == 0 {
		return list(account)
	}
	return func(yield func(T) bool) {
		type cursor struct {
			row  T
			ok   bool
			next func() (T, bool)
		}
		var cursors []*cursor
		for _, user := range append(aliases, account) {
			next, stop := iter.Pull(list(user))
			defer stop()
			row, ok := next()
			cursors = append(cursors, &cursor{row, ok, next})
		}
		for {
			first := cursors[0]
			for _, c := range cursors[1:] {
				if c.ok && (!first.ok || newer(c.row, first.row)) {
					first = c
				}
			}
			if !first.ok || !yield(first.row) {
				return
			}
			first.row, first.ok = first.next()
		}
	}
}

// accountJobs lists the jobs of an account and of its aliases, newest first.
func accountJobs(v *fsm.View, account string, before fsm.Mark) iter.Seq[fsm.Job] {
	return withAliases(v, account, func(user string) iter.Seq[fsm.Job] { return v.Jobs(user, before) },
		func(a, b fsm.Job) bool { return a.Mark().Follows(b.Mark()) })
}
