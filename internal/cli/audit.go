package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/cli/show"
)

// auditCommand is `stoker audit`.
type auditCommand struct {
	Show   auditShow   `cmd:"" default:"withargs" help:"Show recent operator actions (default command)."`
	Export auditExport `cmd:"" help:"Export the audit log to a file, oldest entry first."`
}

// Help shows how to call it.
func (*auditCommand) Help() string {
	return `  stoker audit --since 24h --who ci
  stoker audit --action GrantCredits --subject u_a2b3c4d5e6f7g2h3i4j5
  stoker audit --follow
  stoker audit export --csv audit.csv`
}

// auditChoice chooses rows.
type auditChoice struct {
	operatorFlags
	Since string `metavar:"TIME" help:"Include only entries since this time: an age such as 24h or 7d, a local date such as 2026-01-02, or an RFC 3339 time."`
	Who   string `metavar:"NAME" help:"Include only entries of the token with this name."`

	Action  string `metavar:"NAME" help:"Include only entries with this action, such as GrantCredits."`
	Subject string `metavar:"PREFIX" help:"Include only entries whose subject starts with this text, such as a user ID."`
}

type auditShow struct {
	auditChoice
	Follow bool `xor:"form" help:"Print new entries as they are recorded, until interrupted."`
	JSON   bool `name:"json" xor:"form" help:"Print the output as JSON."`
}

type auditExport struct {
	auditChoice
	CSV  string `name:"csv" xor:"form" required:"" metavar:"FILE" help:"Write CSV to FILE, or - for standard output."`
	JSON string `name:"json" xor:"form" required:"" metavar:"FILE" help:"Write JSON Lines to FILE, or - for standard output."`
}

// followEvery is how often news are asked for.
const followEvery = 2 * time.Second

// query is the choice as the cluster takes it.
func (c auditChoice) query(now time.Time) (q client.AuditQuery, err error) {
	q.Who, q.Action, q.Subject = c.Who, c.Action, c.Subject
	if c.Since != "" {
		q.Since, err = parseTimeFlag("--since", c.Since, now)
	}
	return q, err
}

// Run shows the newest rows, or follows.
func (c *auditShow) Run(s *session) error {
	q, err := c.query(s.now())
	if err != nil {
		return err
	}
	if c.Follow {
		return c.follow(s, q)
	}
	s.json = c.JSON
	page, err := newestAuditRows(s.soon(), s, q)
	return s.answer(page, err, func() { show.Audit(s.out, page) })
}

// newestAuditRows returns the first page that has rows. A request examines a limited number of
// rows, so an empty page does not mean that nothing matches.
func newestAuditRows(ctx context.Context, s *session, q client.AuditQuery) (client.AuditPage, error) {
	for {
		page, err := s.Audit(ctx, q)
		if err != nil || len(page.Rows) > 0 || page.Next == "" {
			return page, err
		}
		q.Cursor = page.Next
	}
}

// follow shows the newest rows, and then each that comes.
func (c *auditShow) follow(s *session, q client.AuditQuery) error {
	page, err := newestAuditRows(s.ctx, s, q)
	slices.Reverse(page.Rows)
	page.Next, q.After = "", "0"
	for err == nil {
		for _, r := range page.Rows {
			show.Line(s.out, r)
			q.After = r.ID
		}
		if page.Next != "" {
			q.After = page.Next // can be past the last row, if later rows did not match
		} else if pause(s.ctx, followEvery) != nil {
			break
		}
		page, err = s.Audit(s.ctx, q)
	}
	if s.ctx.Err() != nil {
		return nil // Ctrl-C is how it ends
	}
	return err
}

// exportPatience bounds an export, fifty rows a request.
const exportPatience = 10 * time.Minute

// Run writes the rows.
func (c *auditExport) Run(s *session) error {
	q, err := c.query(s.now())
	if err != nil {
		return err
	}
	path := c.CSV + c.JSON
	if path == "-" {
		return c.write(s, q, s.out)
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("%w: choose another file", err)
	}
	return errors.Join(c.write(s, q, file), file.Sync(), file.Close())
}

func (c *auditExport) write(s *session, q client.AuditQuery, to io.Writer) error {
	ctx, n := s.within(exportPatience), 0
	for q.After = "0"; q.After != ""; {
		page, err := s.Audit(ctx, q)
		switch {
		case err != nil:
		case c.CSV != "":
			err = show.AuditCSV(to, page.Rows, q.After == "0")
		default:
			err = printLines(to, page.Rows)
		}
		if err != nil {
			return err
		}
		n, q.After = n+len(page.Rows), page.Next
	}
	s.notef("Exported %s.\n", show.Count(n, "row"))
	return nil
}
