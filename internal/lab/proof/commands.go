package proof

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// machineCommand is `proof machine`.
type machineCommand struct {
	Seed     uint64        `default:"1" help:"The first world's seed; the others have the numbers behind it (${default})."`
	Commands int           `default:"200000" help:"Commands to play, whole worlds of them (${default})."`
	For      time.Duration `help:"Play for this long instead."`
	World    int           `default:"800" help:"Commands in a world (${default})."`
	Full     uint64        `default:"128" help:"Entries from one look at the whole state to the next; between them, what each entry touched (${default})."`
	Out      string        `type:"path" metavar:"DIR" help:"Write machine-report.md there."`
}

// Help says how it is done.
func (*machineCommand) Help() string {
	return `Users, workers, phones and time are drawn by seeds and act on the machine that every node runs, without a network: many small
worlds, as many at a time as there are processors. Each answer must be the one that an independent model gives, and after each
entry what it touched must be as in the model and keep the invariants of package fsm; every so many entries, and at the end of
a world, the whole state. The report lists what went wrong on purpose and what was checked.

A violation is printed with its world's seed, the entry, the last commands and the line that plays that world again.

  go run ./proof machine                               # two hundred thousand commands
  go run ./proof machine --commands 10000000 --out .   # a long run, and its report
  go run ./proof machine --seed 4711 --commands 1      # one world`
}

// Run plays the worlds.
func (c *machineCommand) Run(ctx context.Context, out io.Writer) error {
	if c.Commands < 1 || c.World < 10 || c.Full < 1 || c.For < 0 {
		return errors.New("machine: at least 1 command, worlds of 10 and a look at the state every entry or more")
	}
	return carryOut(ctx, out, "./internal/lab/proof", "machine", c)
}

// clusterCommand is `proof cluster`.
type clusterCommand struct {
	Seed  uint64        `default:"1" help:"The first world's seed; the others have the numbers behind it (${default})."`
	For   time.Duration `default:"1h" help:"Virtual time to play, whole worlds of it (${default})."`
	World time.Duration `default:"30m" help:"Virtual time in a world (${default})."`
	Out   string        `type:"path" metavar:"DIR" help:"Write cluster-report.md there."`
}

// Help says how it is done.
func (*clusterCommand) Help() string {
	return `Three nodes, with their real Raft, logs, states and snapshots on disk, and a network in memory, live in a bubble in which time
passes only when everybody waits: an hour takes a minute or less. Power cuts, pauses, cuts, slow links, broken connections, full
disks, transfers and new members come and go, while clients at every node write and read. The report lists what went
wrong on purpose and what was checked.

A violation is printed with its world's seed, what is wrong, what the nodes logged last, and the line that plays that world
again: the same faults in the same order, though not in the same instants.

  go run ./proof cluster                     # one hour
  go run ./proof cluster --for 50h --out .   # a long run, and its report
  go run ./proof cluster --seed 7 --for 1s   # one world`
}

// Run plays the worlds.
func (c *clusterCommand) Run(ctx context.Context, out io.Writer) error {
	if c.Seed == 0 || c.For <= 0 || c.World < time.Minute {
		return errors.New("cluster: a seed above 0, some time to play, and worlds of a minute or more")
	}
	return carryOut(ctx, out, "./internal/lab/proof", "cluster", c)
}

// Powercut is `proof powercut`. The test of package powercut carries it out.
type Powercut struct {
	Requests int    `default:"1000" help:"Requests of the run that is traced (${default})."`
	Points   int    `default:"300" help:"Syncs at whose end the power goes, spread over the run; 0: all of them (${default})."`
	Jobs     int    `default:"4" help:"Nodes that are started at a time (${default}); each mostly waits."`
	Seed     uint64 `metavar:"N" help:"Of the requests, the moments and the pages that are lost (of the clock)."`
	Binary   string `type:"existingfile" metavar:"FILE" help:"Program of the node (built from this module)."`
	LogStore string `default:"wal" enum:"wal,boltdb" help:"Where the node's log is, as log_store in stoker.toml: wal, boltdb (${default})."`
	Overlay  string `hidden:"" type:"existingfile" metavar:"FILE" help:"Of other sources for the compiler, as go build takes it: a mutant."`
	Out      string `type:"path" metavar:"DIR" help:"Folder for powercut-report.md (none)."`
	Keep     bool   `help:"Keep the folder with the trace and the last image even if all is well."`
}

// mostJobs is how many addresses of the loopback network there are for nodes at a time.
const mostJobs = 254

// Help says what is done.
func (*Powercut) Help() string {
	return `Traces one node under a thousand requests (sign-in, credits, jobs, pictures, leases, results, rules), one after the other, and cuts
its power at the end of each sync: puts together the folder that the disk may hold then, with a random part of the pages that were
not synced yet, some of them torn, starts a node on it, and compares. Needs strace. Exits 1 if a node did not start, or had lost or
invented anything, and keeps the folders then.

  go run ./proof powercut                        # three hundred moments
  go run ./proof powercut --points 0 --out .     # every one, and a report
  go run ./proof powercut --requests 60 --points 40 --seed 1`
}

// Run traces, cuts and compares.
func (c *Powercut) Run(ctx context.Context, out io.Writer) error {
	if c.Requests < 1 || c.Points < 0 || c.Jobs < 1 || c.Jobs > mostJobs {
		return fmt.Errorf("powercut: at least one request, no negative number of points, and 1 to %d jobs", mostJobs)
	}
	if c.Seed == 0 {
		c.Seed = uint64(time.Now().UnixNano()) % 1_000_000
	}
	return carryOut(ctx, out, "./internal/lab/powercut", "powercut", c)
}

// Hostile is `proof hostile`. TestProof_hostile of package acceptance carries it out.
type Hostile struct {
	Connections int    `default:"10000" help:"Connections of the siege (${default})."`
	Idle        bool   `help:"Wait for the end of kept connections too, which takes two minutes more."`
	Out         string `type:"path" metavar:"DIR" help:"Folder for hostile-report.md (none)."`
	Binary      string `type:"existingfile" metavar:"FILE" help:"Program of the node (built from this module)."`
}

// Help says what is done and what must hold.
func (*Hostile) Help() string {
	return `Starts one node as a process on loopback and treats it as nobody should: requests that two readers could take for different
ones, pipelines, and a siege of connections that say nothing, drip, promise bodies, do not read, are half closed, or send without
end, all at the same time. Each has to end within the node's limits (half a minute for a request), nothing may be stored or answered
in another one's place, the node's memory is bounded, and somebody else reads and writes meanwhile as if nothing was.

  go run ./proof hostile
  go run ./proof hostile --connections 2000
  go run ./proof hostile --out .                 # and a report
  go run ./proof hostile --idle                  # 2m30s more`
}

// Run starts a node and attacks it.
func (c *Hostile) Run(ctx context.Context, out io.Writer) error {
	if c.Connections < 1 {
		return errors.New("hostile: at least one connection")
	}
	return carryOut(ctx, out, "./internal/acceptance", "hostile", c)
}

// Line does it again.
func (c *Hostile) Line() string {
	line := fmt.Sprintf("go run ./proof hostile --connections %d", c.Connections)
	if c.Idle {
		line += " --idle"
	}
	return line
}

// collapseCommand is `proof collapse`: it offers a cluster much more than it can take.
type collapseCommand struct {
	For         time.Duration `name:"for" default:"10s" help:"How long each load is offered (${default})."`
	Clients     int           `default:"128" help:"Clients that find out what the cluster can take, one request of each at a time (${default})."`
	Times       []float64     `default:"2,4" help:"How many times that is offered then (${default})."`
	Connections int           `default:"6000" help:"Requests under way at most while it is (${default})."`
	Nodes       int           `default:"3" help:"Nodes of the cluster (${default})."`
	Together    bool          `help:"Let the client run on the nodes' processors. Otherwise they have some for themselves, and it has others, where this is Linux and there are two."`
	Tries       int           `default:"1" help:"Do all of it again, so often in all, if it was only too slow, or not judged, which other work on this machine may be to blame for; a lost answer or too much memory is not tried again (${default})."`
	Binary      string        `type:"existingfile" metavar:"FILE" help:"Program of the nodes (built from this module)."`
	Out         string        `type:"path" metavar:"DIR" help:"Write collapse-report.md there."`
}

// Help says what is offered and what must hold.
func (*collapseCommand) Help() string {
	return `Finds out how many jobs a second a cluster of real processes takes, by clients that each wait for their answer, and then offers
twice and four times as many, whether or not earlier ones were answered. At least seven tenths of what it can take must be taken, in a
time that is bounded; what is too much must be refused early, with 429 or 503 and a Retry-After; nothing may be left without an answer;
memory is bounded; and right afterwards a light load must be served as if nothing had been.

The nodes are kept to some processors and the client to others, on Linux and where there are two: what the client costs is not taken from
what it measures. --together leaves them where they are.

  go run ./proof collapse
  go run ./proof collapse --for 8s --times 2 --tries 2             # as CI does
  go run ./proof collapse --for 2m --times 2,4,8 --out .  # for minutes, and the report`
}

// Run finds out what a cluster can take, offers it more, and says what came of it, as it goes.
func (c *collapseCommand) Run(ctx context.Context, out io.Writer) error {
	if c.For <= 0 || c.Clients < 1 || c.Connections < c.Clients || c.Nodes < 1 || c.Tries < 1 {
		return errors.New("collapse: some time, a node, a client, as many connections as clients, and one try")
	}
	return carryOut(ctx, out, "./internal/lab/proof", "collapse", c)
}

// fuzzCommand is `proof fuzz`.
type fuzzCommand struct {
	For  time.Duration `default:"10m" help:"How long all of them together, each for as long as the others; compiling comes on top (${default})."`
	Only []string      `metavar:"A,B" help:"Only these targets (all)."`
	Out  string        `type:"path" metavar:"DIR" help:"Folder for fuzz-report.md (none)."`
}

// Help says what is looked for.
func (*fuzzCommand) Help() string {
	return `Lets Go's fuzzer look for bytes that somebody could send and that the code they come to gets wrong: bodies, tokens, signatures,
chunks, keys, pictures, log entries, the cluster port before and behind its handshake, configuration files, and the machine itself.
Each target holds what it sees against something independent of it, which the report names. An input that is found stays in the
package's testdata/fuzz, where every go test tries it from then on.

  go run ./proof fuzz
  go run ./proof fuzz --for 24h --out .                  # a day, and a report
  go run ./proof fuzz --only FuzzKey,FuzzToken --for 1m`
}

// Run has each target fuzzed for its share of the time.
func (c *fuzzCommand) Run(ctx context.Context, out io.Writer) error {
	if c.For <= 0 {
		return errors.New("fuzz: some time is needed")
	}
	return carryOut(ctx, out, "./internal/lab/proof", "fuzz", c)
}

// Cells is `proof cells`: how evenly the router's directory spreads users over cells. It is no proof that may fail
// by chance: its bounds are those of hashing, and the same seed gives the same table.
type Cells struct {
	Users int       `default:"100000" help:"Devices (${default})."`
	Zipf  []float64 `default:"0,0.6,0.8" help:"How unequal users are: the k-th busiest asks 1/k^s as much as the busiest (${default})."`
	Cells int       `default:"16" help:"From 2 to so many cells (${default})."`
	Seed  uint64    `default:"1" help:"Of the devices' names (${default})."`
}

// Help says what the columns are.
func (*Cells) Help() string {
	return `  go run ./proof cells
  go run ./proof cells --users 1000000 --zipf 1

users     the fullest cell's users, beside the mean
load s=…  the busiest cell's share of all requests, beside the mean; no directory that keeps a user in one cell can be below the
          share of the busiest user, which stands in brackets
added     users whose home is another one when a cell is added; they stay where they are, this is what the new cell takes of who is new
out       users who have to be moved when the fullest cell is taken out, of all
asked     cells that a router asks before it makes a new user`
}

// Run prints the table, and fails if a cell has far more than its share.
func (c *Cells) Run(ctx context.Context, out io.Writer) error {
	if c.Users < 1000 || c.Cells < 2 || c.Cells > 1000 {
		return errors.New("cells: --users from 1000, --cells from 2 to 1000")
	}
	return carryOut(ctx, out, "./internal/route", "cells", c)
}

// mutantsCommand is `proof mutants`.
type mutantsCommand struct {
	Only []string `metavar:"NAME" help:"Only these."`
	List bool     `help:"List them, and do nothing."`
	Jobs int      `default:"1" help:"Make so many at a time (${default}); the times that it takes to find them are longer then."`
	Out  string   `type:"path" metavar:"DIR" help:"Write mutants-report.md there."`
}

// Help says how it is done.
func (*mutantsCommand) Help() string {
	return `Each mutant is a mistake in one place of the program: the fence is not looked at, a refund is booked twice, a leader believes in
itself. The compiler is given the changed file in place of the real one (go test -overlay), so that the program has no hooks for it,
and the tests that should find it are run. They are run without it first: a check that fails anyway finds nothing. What a mutant
took is the time of the tests, without the compiler's.

Exits 0 only if each mutant was found.

  go run ./proof mutants                            # all of them
  go run ./proof mutants --only refund-twice        # one, as it is written down in mutants_table_test.go
  go run ./proof mutants --out .                    # and a report`
}

// Run makes the mutants, having seen that their checks pass without them.
func (c *mutantsCommand) Run(ctx context.Context, out io.Writer) error {
	if c.Jobs < 1 {
		return errors.New("mutants: at least 1 at a time")
	}
	return carryOut(ctx, out, "./internal/lab/proof", "mutants", c)
}
