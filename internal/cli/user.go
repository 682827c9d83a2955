package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/show"
)

// userCommand is `stoker user`.
type userCommand struct {
	Show    userShow    `cmd:"" help:"Show a user's account."`
	Grant   userGrant   `cmd:"" help:"Book credits on a user's ledger; a negative number takes them back."`
	Plan    userPlan    `cmd:"" help:"Move a user to another plan."`
	Revoke  userRevoke  `cmd:"" help:"Sign a user out for good: its tokens open nothing, its streams end. Its jobs go on."`
	Restore userRestore `cmd:"" help:"Let a revoked user in again."`
	Link    userLink    `cmd:"" help:"Let a person at an OpenID provider sign in as a user."`
	Unlink  userUnlink  `cmd:"" help:"Remove an OpenID provider from a user."`
	Merge   userMerge   `cmd:"" help:"Make a user an alias of another, which gets all that it has."`
	Export  userExport  `cmd:"" help:"Save all that is kept of a user, pictures included, as a ZIP file."`
	Delete  userDelete  `cmd:"" help:"Delete a user's account, after the waiting time or at once."`
	Move    userMove    `cmd:"" help:"Move a user to another cell, with its credits, ledger, rules, jobs and pictures."`
	List    userList    `cmd:"" help:"List users, by id."`
	Ledger  userLedger  `cmd:"" help:"Show what was ever booked on a user's ledger, newest first."`
}

type userRevoke struct {
	operatorFlags
	User string `arg:"" complete:"user" help:"User id, u_…"`
}

type userRestore struct {
	operatorFlags
	User string `arg:"" complete:"user" help:"User id, u_…"`
}

// Run revokes and shows the account.
func (c *userRevoke) Run(s *shell) error {
	return c.change(s, c.User, func(ctx context.Context, o *client.Operator) error { return o.RevokeUser(ctx, c.User, true) })
}

// Run restores and shows the account.
func (c *userRestore) Run(s *shell) error {
	return c.change(s, c.User, func(ctx context.Context, o *client.Operator) error { return o.RevokeUser(ctx, c.User, false) })
}

type userShow struct {
	operatorFlags
	User string `arg:"" complete:"user" help:"User id, u_…"`
}

type userGrant struct {
	operatorFlags
	User   string `arg:"" complete:"user" help:"User id, u_…"`
	Amount int64  `arg:"" help:"Credits."`
	Reason string `required:"" help:"What the ledger shall say."`
}

// Help shows how to call it.
func (*userGrant) Help() string {
	return `  stoker user grant u_abc 100 --reason "order 4711"
  stoker user grant u_abc --reason "order 4711 came back" -- -100`
}

type userPlan struct {
	operatorFlags
	User string `arg:"" complete:"user" help:"User id, u_…"`
	Plan string `arg:"" complete:"plan" help:"Plan, as in free or pro."`
}

// Run shows the account and the newest of its ledger.
func (c *userShow) Run(s *shell) error {
	return c.operate(s, c.User, func(ctx context.Context, o *client.Operator) error {
		a, err := o.User(ctx, c.User)
		if err != nil {
			return err
		}
		show.User(s.out, a)
		show.Ledger(s.out, a.BillingPage)
		return nil
	})
}

// Run books the credits and shows the account.
func (c *userGrant) Run(s *shell) error {
	if c.Amount == 0 {
		return errors.New("0 credits change nothing")
	}
	return c.change(s, c.User, func(ctx context.Context, o *client.Operator) error {
		return o.GrantCredits(ctx, c.User, c.Amount, c.Reason)
	})
}

// Run sets the plan and shows the account.
func (c *userPlan) Run(s *shell) error {
	return c.change(s, c.User, func(ctx context.Context, o *client.Operator) error {
		return o.SetPlan(ctx, c.User, c.Plan)
	})
}

// change does something to a user and shows what came of it.
func (f operatorFlags) change(s *shell, id string, do func(context.Context, *client.Operator) error) error {
	return f.operate(s, id, func(ctx context.Context, o *client.Operator) error {
		if err := do(ctx, o); err != nil {
			return err
		}
		a, err := o.User(ctx, id)
		if err != nil {
			return err
		}
		show.User(s.out, a)
		return nil
	})
}

// knownUsers is what to do about a user that is none.
var knownUsers = hints{codeNotFound: "a user's id is what its GET /me says"}

// operate asks about a user.
func (f operatorFlags) operate(s *shell, id string, do func(context.Context, *client.Operator) error) error {
	if err := userID(id); err != nil {
		return err
	}
	return f.ask(s, func(ctx context.Context, o *client.Operator) error { return advise(do(ctx, o), knownUsers) })
}

// saneUser is what an id may be; those that were imported need not begin with u_.
var saneUser = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,64}$`)

// userID refuses what cannot be one before it travels.
func userID(id string) error {
	if !saneUser.MatchString(id) {
		return fmt.Errorf("%q is no user id: `stoker user list` lists them", id)
	}
	return nil
}

type userList struct {
	operatorFlags
	Plan       string `help:"Only those on this plan."`
	Search     string `metavar:"TEXT" help:"Only those with this in their id or, if it has an @, in an e-mail address."`
	MinCredits int64  `metavar:"N" help:"Only those with N credits or more."`
	Limit      int    `default:"100" help:"How many at most; 0: all (${default})."`
	JSON       bool   `name:"json" help:"Print JSON, a user a line."`
}

// Help shows how to call it.
func (*userList) Help() string {
	return `  stoker user list
  stoker user list --plan pro --min-credits 1000
  stoker user list --limit 0 --json | jq -r .user_id`
}

type userLedger struct {
	operatorFlags
	User  string `arg:"" complete:"user" help:"User id, u_…"`
	Limit int    `default:"100" help:"How many rows at most; 0: all (${default})."`
	JSON  bool   `name:"json" help:"Print JSON, a row a line."`
}

// Help shows how to call it.
func (*userLedger) Help() string {
	return `  stoker user ledger u_abc
  stoker user ledger u_abc --limit 0 --json`
}

// Run lists.
func (c *userList) Run(s *shell) error {
	var all []client.UserLine
	cut, err := gather(s, c.operatorFlags, c.Limit, func(ctx context.Context, o *client.Operator, cursor string) (int, string, error) {
		page, err := o.Users(ctx, client.UserQuery{Plan: c.Plan, Search: c.Search, MinCredits: c.MinCredits, Cursor: cursor})
		all = append(all, page.Users...)
		return len(all), page.Next, advise(err, nil)
	})
	if err != nil {
		return err
	}
	all, cut = clip(all, c.Limit, cut)
	if c.JSON {
		return printLines(s, all)
	}
	show.Users(s.out, all, cut)
	return nil
}

// Run shows the ledger.
func (c *userLedger) Run(s *shell) error {
	if err := userID(c.User); err != nil {
		return err
	}
	page := client.BillingPage{Events: []client.BillingEvent{}}
	more, err := gather(s, c.operatorFlags, c.Limit, func(ctx context.Context, o *client.Operator, cursor string) (int, string, error) {
		one, err := o.Ledger(ctx, c.User, cursor)
		page.Events, page.NextCursor = append(page.Events, one.Events...), one.NextCursor
		return len(page.Events), one.NextCursor, advise(err, knownUsers)
	})
	if err != nil {
		return err
	}
	if page.Events, more = clip(page.Events, c.Limit, more); more {
		page.NextCursor = "more"
	}
	if c.JSON {
		return printLines(s, page.Events)
	}
	show.Ledger(s.out, page)
	return nil
}

// gather reads pages until there are so many (0: all), and says whether there is more. Each page is a question of its own.
func gather(s *shell, f operatorFlags, limit int, page func(ctx context.Context, o *client.Operator, cursor string) (have int, next string, err error)) (more bool, err error) {
	cluster, err := f.dial()
	if err != nil {
		return false, err
	}
	defer cluster.Close()
	for cursor := ""; ; {
		ctx, cancel := context.WithTimeout(s.ctx, adminPatience)
		have, next, err := page(ctx, cluster.Operator(), cursor)
		cancel()
		if err != nil || next == "" || limit > 0 && have >= limit {
			return next != "", err
		}
		cursor = next
	}
}

// clip keeps what was asked for; a page may have brought more.
func clip[T any](all []T, limit int, more bool) ([]T, bool) {
	if limit > 0 && len(all) > limit {
		return all[:limit], true
	}
	return all, more
}

// printLines prints JSON, a value a line.
func printLines[T any](s *shell, all []T) error {
	e := json.NewEncoder(s.out)
	for _, one := range all {
		if err := e.Encode(one); err != nil {
			return err
		}
	}
	return nil
}
