package cli

import (
	"cmp"
	"errors"
	"io"
	"os"

	"github.com/akfldk1028/stoker/client"
)

type userLink struct {
	oneUser
	Provider string `arg:"" help:"As in [sign_in.NAME] of stoker.app.toml."`
	Subject  string `arg:"" help:"The person's id at the provider: sub of an ID token."`
}

// Help shows how to call it.
func (*userLink) Help() string { return `  stoker user link u_abc google 110169484474386276334` }

// Run links and shows the account.
func (c *userLink) Run(s *session) error {
	return s.changed(c.User, s.LinkUser(s.soon(), c.User, client.NewLink{Provider: c.Provider, Subject: c.Subject}))
}

type userUnlink struct {
	oneUser
	Provider string `arg:"" help:"As stoker user show lists it."`
}

// Help shows how to call it.
func (*userUnlink) Help() string { return `  stoker user unlink u_abc google` }

// Run unlinks and shows the account.
func (c *userUnlink) Run(s *session) error {
	return s.changed(c.User, s.UnlinkUser(s.soon(), c.User, c.Provider))
}

type userMerge struct {
	operatorFlags
	User string `arg:"" complete:"user" help:"The user that becomes an alias."`
	Into string `required:"" metavar:"USER" complete:"user" help:"The account that gets its credits, plan, rules, links and jobs."`
	Yes  bool   `help:"Do not ask."`
}

// Help shows how to call it.
func (*userMerge) Help() string {
	return `  stoker user merge u_old --into u_abc

The device of u_old signs in to u_abc from then on. If that phone is lost, stoker user revoke u_old shuts it out.`
}

// Run merges and shows the account.
func (c *userMerge) Run(s *session) error {
	if err := s.confirm(c.Yes, "Merge %s into %s? It cannot be undone.", c.User, c.Into); err != nil {
		return err
	}
	return s.changed(c.Into, s.MergeUsers(s.soon(), c.User, c.Into))
}

func (c *userMerge) check() error { return cmp.Or(userID(c.User), userID(c.Into)) }

type userDelete struct {
	oneUser
	Now  bool `help:"Skip the waiting time. It cannot be undone."`
	Undo bool `help:"Keep an account that waits for its deletion."`
	Yes  bool `help:"With --now: do not ask."`
}

// Help shows how to call it.
func (*userDelete) Help() string {
	return `  stoker user delete u_abc
  stoker user delete u_abc --undo
  stoker user delete u_abc --now

The whole account goes, with its aliases, rules, jobs and pictures; its ledger stays. A sign-in during the waiting time keeps it.`
}

// Run deletes and shows how far that is.
func (c *userDelete) Run(s *session) error {
	if c.Now && c.Undo {
		return errors.New("give --now or --undo, not both")
	}
	if err := s.confirm(c.Yes || !c.Now, "Delete the account of %s with its credits and pictures? It cannot be undone.", c.User); err != nil {
		return err
	}
	_, err := s.DeleteUser(s.soon(), c.User, client.DeletionRequest{Now: c.Now, Undo: c.Undo})
	return s.changed(c.User, err)
}

type userExport struct {
	oneUser
	Out string `metavar:"FILE" help:"A file that does not exist yet (USER.zip)."`
}

// Help shows how to call it.
func (*userExport) Help() string { return `  stoker user export u_abc --out ann.zip` }

// Run waits for the file and saves it.
func (c *userExport) Run(s *session) error {
	name := cmp.Or(c.Out, c.User+".zip")
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	s.notef("Waiting for the file; a large account takes minutes.\n")
	body, err := s.ExportUser(s.ctx, c.User) // longer than a question may take
	if err == nil {
		_, err = io.Copy(file, body)
		body.Close()
	}
	if err = cmp.Or(err, file.Close()); err != nil {
		os.Remove(name)
	}
	return s.done(advise(err, knownUsers), "Saved %s.", name)
}
