package cli

import (
	"cmp"
	"os"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/internal/config"
	"github.com/akfldk1028/stoker/internal/show"
)

// recoverCommand is `stoker recover`.
type recoverCommand struct {
	Config string `default:"stoker.toml" env:"STOKER_CONFIG" metavar:"FILE" complete:".toml" help:"Configuration of the node that is left (${default})."`
	Data   string `metavar:"DIR" help:"Its data folder, if it is not where the configuration says."`
	Yes    bool   `help:"Do not ask."`
}

// Help says when it is right.
func (*recoverCommand) Help() string {
	return `For the day when most nodes are lost for good and one folder is left: it makes that one a cluster of its own, from which new
nodes join. What only the lost nodes had is gone. If a majority can be brought back, bring it back instead. Copy the data folder
first; the node must be stopped.

  stoker recover --config n1/stoker.toml`
}

// Left is the state of the node that is left.
type Left struct {
	ClusterID string
	Epoch     uint64
	Voters    []string // of the cluster that was
	LastLog   uint64
	Wall      time.Time // of its last command
	Users     int
	Jobs      int
	Missing   int // pictures of records that are not in its blob folder
	Objects   int
}

// Run shows what is left, asks, and recovers it.
func (c *recoverCommand) Run(s *shell) error {
	conf, err := config.Load(config.Source{File: c.Config, Env: os.LookupEnv})
	if err != nil {
		return err
	}
	conf.Data = cmp.Or(c.Data, conf.Data)
	epoch, err := s.hooks.Archives.Recover(conf, func(f Left) error {
		s.printf("%s holds cluster %s, epoch %d, to entry %d, of %s: %d users, %d jobs.\n",
			conf.Data, f.ClusterID, f.Epoch, f.LastLog, f.Wall.UTC().Format(time.RFC3339), f.Users, f.Jobs)
		show.Say(s.out, "Its voters were %s. What may be lost: everything that the others acknowledged after entry %d without %s, which nobody can count "+
			"from here; and the entries at its end may be ones that were never acknowledged to anybody. Both are settled by going on from it.",
			strings.Join(f.Voters, ", "), f.LastLog, conf.ID)
		if f.Missing > 0 {
			show.Say(s.out, "Of %d pictures on record %d are not in its folder: they are lost with the other nodes.", f.Objects, f.Missing)
		}
		s.printf("None of the other nodes may ever start again with its old folder.\n")
		return s.confirm(c.Yes, "Make %s a cluster of its own?", conf.ID)
	})
	return s.done(err, "Done: epoch %d begins, with %s as its only voter. Next:\n"+
		"     stoker serve --config %s\n"+
		"then let new nodes join, under ids that were never used (docs/members.md), and make a backup.", epoch, conf.ID, c.Config)
}
