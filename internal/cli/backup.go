package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/config"
	"github.com/akfldk1028/stoker/internal/show"
)

// Archives are what the inner rooms do with backups, for commands that need no running cluster.
type Archives struct {
	// Save puts what comes into a folder or s3://bucket/prefix under a name, if it is a whole backup; else nothing is left.
	Save func(ctx context.Context, to, name, s3Endpoint, s3Region string, from io.Reader) (show.BackupArchive, error)
	// Verify reads a backup to its end, restores its state beside everything else, and looks at every row of it.
	Verify func(path string) (show.BackupArchive, error)
	// Restore makes data folders out of a backup.
	Restore func(path string, o RestoreOrder) (Reborn, error)
	// Recover makes the one node that is left a cluster of its own. It changes nothing until confirm has returned nil.
	Recover func(c config.Config, confirm func(Left) error) (epoch uint64, err error)
}

// backupCommand is `stoker backup`.
type backupCommand struct {
	Create backupCreate `cmd:"" default:"withargs" help:"Make a backup now (what plain \"stoker backup\" does)."`
	List   backupList   `cmd:"" help:"List what the schedule made, and its failures."`
	Verify backupVerify `cmd:"" help:"Read a backup to its last byte, restore its state aside and check every row."`
}

// Help shows how to call it.
func (*backupCommand) Help() string {
	return `  stoker backup --out /var/backups/stoker/
  stoker backup --out before-upgrade.tar --blobs reference
  stoker backup --to s3://backups/stoker --s3-endpoint https://s3.example.org
  stoker backup verify before-upgrade.tar
  stoker backup list`
}

type backupCreate struct {
	viewFlags
	Out   string  `metavar:"FILE|DIR" xor:"where" required:"" help:"File to write; in a folder it gets a name by its time."`
	To    string  `metavar:"s3://BUCKET/PREFIX" xor:"where" required:"" help:"Bucket to upload to."`
	Blobs string  `default:"include" enum:"include,reference" help:"Put the pictures in (include), or only their names and hashes (reference)."`
	Node  string  `metavar:"ID" help:"Take it from this node; any has the whole of it."`
	S3    s3Flags `embed:"" prefix:"s3-"`
}

// s3Flags reach a bucket. The keys are no flags: a process list shows those.
type s3Flags struct {
	Endpoint string `env:"STOKER_BACKUP_S3_ENDPOINT" metavar:"URL" help:"Endpoint of the bucket; Amazon's if not given. The keys are read from STOKER_BACKUP_S3_ACCESS_KEY and STOKER_BACKUP_S3_SECRET_KEY."`
	Region   string `env:"STOKER_BACKUP_S3_REGION" metavar:"NAME" help:"Region of the bucket (us-east-1)."`
}

// place says where the backup goes and what it is called there.
func (c *backupCreate) place(now time.Time) (to, name string) {
	info, err := os.Stat(c.Out)
	if c.To != "" || err == nil && info.IsDir() || strings.HasSuffix(c.Out, string(filepath.Separator)) {
		return cmp.Or(c.To, c.Out), "stoker-" + now.UTC().Format("20060102T150405Z") + ".tar"
	}
	return filepath.Dir(c.Out), filepath.Base(c.Out)
}

// Run streams it, checks it while it comes, and says what it holds.
func (c *backupCreate) Run(s *session) error {
	if c.To != "" && !strings.HasPrefix(c.To, "s3://") {
		return fmt.Errorf("--to %s: write s3://bucket/prefix; --out is for files and folders", c.To)
	}
	stream, err := s.Backup(s.ctx, client.BackupRequest{Blobs: c.Blobs, Node: c.Node})
	if err != nil {
		return err
	}
	defer stream.Close()
	progress := show.NewProgress(s.err, show.Terminal(s.err))
	progress.Begin("backup", stream.Bytes, true)
	to, name := c.place(s.now())
	made, err := s.hooks.Archives.Save(s.ctx, to, name, c.S3.Endpoint, c.S3.Region, io.TeeReader(stream, progress))
	progress.Close()
	if made.File = to + "/" + name; c.To == "" {
		made.File = filepath.Join(to, name)
	}
	return s.answer(made, err, func() {
		s.printf("%s: %s\n", made.File, show.Size(made.Bytes))
		show.Backup(s.out, made)
		show.Say(s.out, "It holds no key: keep a copy of a node's seal.key elsewhere, without it no restore opens the secrets.")
	})
}

type backupList struct{ viewFlags }

// Run prints the table.
func (c *backupList) Run(s *session) error { return view(s, s.Backups, show.Backups) }

type backupVerify struct {
	File string `arg:"" type:"existingfile" help:"The backup."`
	JSON bool   `name:"json" help:"Print JSON."`
}

// Help says what it does not need.
func (*backupVerify) Help() string {
	return `Needs no cluster and no key, and as much room in the temporary folder as the state takes.`
}

// Run says what is in it, or what is wrong with it.
func (c *backupVerify) Run(s *shell) error {
	a, err := s.hooks.Archives.Verify(c.File)
	if err != nil {
		return err
	}
	a.File = c.File
	if c.JSON {
		return s.printJSON(a)
	}
	show.Say(s.out, "%s is good: every byte of its %s is what was written, and the state adds up.", c.File, show.Size(a.Bytes))
	show.Backup(s.out, a)
	return nil
}
