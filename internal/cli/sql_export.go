package cli

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/time/rate"

	"github.com/akfldk1028/stoker/internal/cli/sql"
	"github.com/akfldk1028/stoker/internal/show"
)

// exportCommand is `stoker export`.
type exportCommand struct {
	operatorFlags
	SQLite string `name:"sqlite" required:"" metavar:"FILE" help:"The SQLite file to write."`
	Force  bool   `help:"Replace the file if it is there."`
	Stale  bool   `help:"Take the state of the node that answers, which may be behind."`
}

// Help shows how to call it.
func (*exportCommand) Help() string {
	return `  stoker export --sqlite cluster.db
  sqlite3 cluster.db "SELECT plan, count(*) FROM users GROUP BY plan"

The file holds the tables of "stoker sql", all of one entry of the log, which the table stoker_export names. It holds no keys and
no tokens, and it is no backup: "stoker backup" makes what a cluster can be restored from.`
}

// Run streams the tables into the file.
func (c *exportCommand) Run(s *session) error {
	if _, err := os.Lstat(c.SQLite); err == nil && !c.Force {
		return fmt.Errorf("export: %s: the file exists; --force replaces it", c.SQLite) // before anything is asked for
	}
	export, err := s.SQLExport(s.ctx, c.Stale)
	if err != nil {
		return err
	}
	defer export.Close()
	often := rate.Sometimes{Interval: 200 * time.Millisecond}
	err = sql.Save(s.ctx, c.SQLite, c.Force, export, func(table string, rows int) {
		often.Do(func() { s.progressf("%s: %s", show.Plain(table), show.Count(rows, "row")) })
	})
	s.progressf("")
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	show.Say(s.out, "%s: %s in %s, as of entry %d.", c.SQLite, show.Count(export.End.Rows, "row"), show.Count(len(export.Tables), "table"), export.Index)
	return nil
}

// progressf shows on a terminal how far something is, in one line that each call writes anew.
func (s *shell) progressf(format string, args ...any) {
	if show.Terminal(s.err) {
		s.notef("\r\x1b[K"+format, args...)
	}
}
