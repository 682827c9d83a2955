package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/cli/local"
	"github.com/akfldk1028/stoker/internal/lab/drive"
	"github.com/akfldk1028/stoker/internal/lab/report"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

// Growth is `stoker bench growth`: what history costs.
type Growth struct {
	Jobs    []int         `default:"100000" help:"Numbers of finished jobs to measure at, in ascending multiples of 100."`
	Items   int           `default:"3" help:"Items per job."`
	Clients int           `default:"16" help:"Clients."`
	For     time.Duration `name:"for" default:"5s" help:"How long to measure job creation, and then job reads, per cluster and round."`
	Rounds  int           `default:"3" help:"Number of rounds."`
	Measure []string      `default:"times,copies,restart" enum:"times,copies,restart,nothing" help:"Measurements to run: times (create and read latency), copies (latency during snapshots and backups), restart, or nothing (only fill the cluster in --data)."`
	Rate    float64       `default:"300" help:"Jobs to create per second during snapshots and backups."`
	Nodes   int           `default:"1" help:"Nodes."`
	Data    string        `type:"path" metavar:"DIR" help:"Directory in which to keep the cluster. An existing cluster there is reused."`
	Binary  string        `type:"existingfile" metavar:"FILE" help:"Binary that the nodes run (default: this one)."`
	JSON    bool          `name:"json" help:"Print the output as JSON."`
	Limit   time.Duration `default:"4h" help:"Time limit for the whole run."`
}

// Help says what is measured.
func (*Growth) Help() string {
	return `Starts two clusters. It imports --jobs finished jobs into the first (100 per user), and 100 into the second.

1. At each value of --jobs, clients create jobs and read finished ones in both clusters in turn.
2. Clients create jobs at a steady rate during a Raft snapshot, during "stoker backup", and during neither.
3. The node is stopped, killed, and killed again immediately. Each time, the time until it serves is reported.

  stoker bench growth
  stoker bench growth --jobs 100000,1000000 --json
  stoker bench growth --jobs 10000000 --items 1 --data big --measure nothing    # fill the cluster
  stoker bench growth --jobs 10000000 --items 1 --data big --measure times      # measure it later`
}

// GrowthFigures is what Growth prints with --json.
type GrowthFigures struct {
	Machine string        `json:"machine"`
	Nodes   int           `json:"nodes"`
	Items   int           `json:"items"`
	Rate    float64       `json:"rate"` // jobs created a second while the state is copied
	Levels  []GrowthLevel `json:"levels"`
}

// GrowthLevel is the cluster with so many finished jobs.
type GrowthLevel struct {
	Jobs      int             `json:"jobs"`
	PerSecond float64         `json:"brought_per_s,omitempty"` // jobs, in this run
	Create    *GrowthRatio    `json:"create,omitempty"`
	Read      *GrowthRatio    `json:"read,omitempty"`
	StateMB   float64         `json:"state_mb"`  // the first node's file
	LogMB     float64         `json:"log_mb"`    // its log and snapshots
	MemoryMB  float64         `json:"memory_mb"` // resident and its own, of the largest node: without the pages of the state's file, which the kernel takes back when it likes
	Copies    *GrowthCopies   `json:"copies,omitempty"`
	Restarts  *GrowthRestarts `json:"restarts,omitempty"`
}

// GrowthRatio is what clients met in the cluster and in the one without a past, in turn.
type GrowthRatio struct {
	Full  []SpeedRun    `json:"full"` // by round
	Empty []SpeedRun    `json:"empty"`
	P50   report.Spread `json:"p50"` // the one by the other, of runs of one round
	P99   report.Spread `json:"p99"`
}

// Run measures and prints.
func (c *Growth) Run(ctx context.Context, out io.Writer) error {
	if len(c.Jobs) == 0 || slices.Min(c.Jobs) < jobsEach || slices.ContainsFunc(c.Jobs, func(n int) bool { return n%jobsEach != 0 }) || !slices.IsSorted(c.Jobs) ||
		c.Items < 1 || c.Items > 100 || c.Clients < 1 || c.Nodes < 1 || c.Rounds < 1 || c.For <= 0 || c.Rate <= 0 {
		return errors.New("bench growth: --jobs must be ascending multiples of 100, --items must be 1 to 100, and the clients, nodes, rounds, rate and duration must be positive")
	}
	return report.Measure(ctx, out, "growth", c.JSON, c.Limit, c.measure)
}

func (c *Growth) measure(ctx context.Context) (f *GrowthFigures, err error) {
	full, err := openPast(c.Data, c.Items)
	if err != nil {
		return nil, err
	}
	if full.Jobs > c.Jobs[0] {
		return nil, fmt.Errorf("%s already has %d finished jobs: no value of --jobs may be lower", c.Data, full.Jobs)
	}
	if full.rig, err = rig.Start(ctx, rig.Plan{Nodes: c.Nodes, Binary: c.Binary, Dir: c.Data}); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, full.rig.Close()) }()
	var empty *past
	if slices.Contains(c.Measure, "times") {
		empty = &past{Items: c.Items}
		if empty.rig, err = rig.Start(ctx, rig.Plan{Nodes: c.Nodes, Binary: c.Binary}); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, empty.rig.Close()) }()
		if err := empty.bring(ctx, jobsEach); err != nil {
			return nil, err
		}
	}
	f = &GrowthFigures{Machine: rig.Machine(), Nodes: c.Nodes, Items: c.Items, Rate: c.Rate}
	for _, n := range c.Jobs {
		l, err := c.level(ctx, full, empty, n)
		if err != nil {
			return nil, fmt.Errorf("%d jobs: %w", n, err)
		}
		f.Levels = append(f.Levels, l)
	}
	return f, nil
}

func (c *Growth) level(ctx context.Context, full, empty *past, jobs int) (l GrowthLevel, err error) {
	fmt.Fprintf(os.Stderr, "growth: %d finished jobs\n", jobs)
	l.Jobs = jobs
	began, had := time.Now(), full.Jobs
	if err := full.bring(ctx, jobs); err != nil {
		return l, err
	}
	l.PerSecond = float64(jobs-had) / time.Since(began).Seconds()
	if empty != nil {
		if l.Create, err = c.turns(ctx, full, empty, func(*past) scenario { return creating(false, false) }); err != nil {
			return l, err
		}
		if l.Read, err = c.turns(ctx, full, empty, (*past).reading); err != nil {
			return l, err
		}
	}
	if slices.Contains(c.Measure, "copies") {
		if l.Copies, err = c.copies(ctx, full.rig); err != nil {
			return l, err
		}
	}
	l.MemoryMB = rig.Memory(rig.Own, full.rig.Processes()...)
	if slices.Contains(c.Measure, "restart") {
		if l.Restarts, err = restarts(ctx, full.rig); err != nil {
			return l, err
		}
	}
	l.StateMB, l.LogMB, err = sizes(full.rig.File(full.rig.Cluster.Nodes[0].ID))
	return l, err
}

// turns has clients do something in the two clusters, round by round.
func (c *Growth) turns(ctx context.Context, full, empty *past, what func(*past) scenario) (*GrowthRatio, error) {
	g, s := &GrowthRatio{}, &Speed{For: c.For, Warm: c.For / 5}
	for range c.Rounds {
		without, err := s.ours(ctx, empty.rig, what(empty), c.Clients)
		if err != nil {
			return nil, err
		}
		with, err := s.ours(ctx, full.rig, what(full), c.Clients)
		if err != nil {
			return nil, err
		}
		g.Empty, g.Full = append(g.Empty, without), append(g.Full, with)
	}
	g.P50, g.P99 = report.Ratios(g.Full, g.Empty, SpeedRun.p50), report.Ratios(g.Full, g.Empty, SpeedRun.p99)
	return g, nil
}

// GrowthCopies is what jobs created at a steady rate took while the state was being copied, round by round.
type GrowthCopies struct {
	None     []CopyTimes `json:"none"`     // while it was not
	Snapshot []CopyTimes `json:"snapshot"` // while a node took a snapshot, as it does each 8192 entries
	Backup   []CopyTimes `json:"backup"`   // while `stoker backup` made a backup, on the same machine
	// p99 of a round by that of the round's quiet time.
	SnapshotP99 report.Spread `json:"snapshot_p99"`
	BackupP99   report.Spread `json:"backup_p99"`
}

// CopyTimes is a part of a round: so many seconds, and what was created in it.
type CopyTimes struct {
	Seconds float64 `json:"seconds"`
	drive.Row
}

func (t CopyTimes) p99() float64 { return t.P99 }

// snapshotPatience is how long to wait for a node to take a snapshot: it looks every 30 to 60 s whether there are entries enough, and a
// large state whose pages are not in memory takes minutes.
const snapshotPatience = 15 * time.Minute

// copies drives and waits for each of the copies in turn.
func (c *Growth) copies(ctx context.Context, r *rig.Rig) (*GrowthCopies, error) {
	g := &GrowthCopies{}
	for i := range c.Rounds {
		fmt.Fprintf(os.Stderr, "growth: creating jobs during snapshots and backups, round %d of %d\n", i+1, c.Rounds)
		if err := c.copiesOnce(ctx, r, g); err != nil {
			return nil, err
		}
	}
	g.SnapshotP99, g.BackupP99 = report.Ratios(g.Snapshot, g.None, CopyTimes.p99), report.Ratios(g.Backup, g.None, CopyTimes.p99)
	return g, nil
}

// copiesOnce waits until a node has taken a snapshot, makes a backup, and leaves the cluster alone for a while behind each.
func (c *Growth) copiesOnce(ctx context.Context, r *rig.Rig, g *GrowthCopies) error {
	// Now, and not when the next one begins: a disk that frees a GB holds up its syncs for a tenth of a second.
	if err := os.Remove(r.File(backupFile)); err != nil && !errors.Is(err, fs.ErrNotExist) { // of the round before
		return err
	}
	var snapshots, backups stretches
	run, err := during(ctx, r, c.Clients, c.Rate, c.For/5, func(ctx context.Context) error {
		var watch sync.WaitGroup
		defer watch.Wait()
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		first, taken := context.WithTimeout(ctx, snapshotPatience)
		defer taken()
		watch.Go(func() { snapshots = watchSnapshots(ctx, r, taken) })
		if <-first.Done(); errors.Is(first.Err(), context.DeadlineExceeded) {
			return fmt.Errorf("no node took a snapshot within %s: increase --rate", snapshotPatience)
		}
		backup, err := amid(ctx, c.For, c.For, func() error { return c.backup(ctx, r) })
		backups = stretches{backup}
		return err
	})
	if err != nil {
		return err
	}
	g.None = append(g.None, copyTimes(run, run.Ended.Sub(run.Began)-snapshots.length()-backups.length(),
		func(from, to time.Time) bool { return !snapshots.meet(from, to) && !backups.meet(from, to) }))
	g.Snapshot = append(g.Snapshot, copyTimes(run, snapshots.length(), func(from, to time.Time) bool { return snapshots.meet(from, to) && !backups.meet(from, to) }))
	g.Backup = append(g.Backup, copyTimes(run, backups.length(), func(from, to time.Time) bool { return backups.meet(from, to) && !snapshots.meet(from, to) }))
	return nil
}

// during has clients create jobs at a steady rate for as long as something takes.
func during(ctx context.Context, r *rig.Rig, clients int, rate float64, warm time.Duration, what func(context.Context) error) (*drive.Run, error) {
	do, _, err := creating(false, false).prepare(ctx, r, clients)
	if err != nil {
		return nil, err
	}
	return drive.During(ctx, clients, rate, drive.Span{Warm: warm, For: drive.Forever}, do, what)
}

// amid does something between two pauses, and returns when it did.
func amid(ctx context.Context, before, after time.Duration, do func() error) (s stretch, err error) {
	if err := local.Pause(ctx, before); err != nil {
		return s, err
	}
	began := time.Now()
	if err := do(); err != nil {
		return s, err
	}
	return stretch{began, time.Now()}, local.Pause(ctx, after)
}

func copyTimes(run *drive.Run, long time.Duration, keep func(from, to time.Time) bool) CopyTimes {
	return CopyTimes{long.Seconds(), run.Only(keep).Row()}
}

// backupFile is the backup's name in the rig's folder.
const backupFile = "backup.tar"

// backup has the program make a backup into the rig's folder, without pictures.
func (c *Growth) backup(ctx context.Context, r *rig.Rig) error {
	p, err := local.Launch(local.Command{
		Name: "stoker backup", Path: c.Binary, Log: r.File("backup.log"),
		Args: []string{"backup", "--operator", r.File("operator.toml"), "--out", r.File(backupFile), "--blobs", "reference"},
	})
	if err != nil {
		return err
	}
	return p.Wait(ctx)
}

// watchSnapshots returns when nodes took snapshots, once ctx ends. It calls taken when one is whole.
func watchSnapshots(ctx context.Context, r *rig.Rig, taken func()) (all stretches) {
	for was := false; local.Pause(ctx, 10*time.Millisecond) == nil; {
		unfinished, _ := filepath.Glob(filepath.Join(r.Dir, "*", "data", "raft", "snapshots", "*.tmp")) // the pattern is right
		is, now := len(unfinished) > 0, time.Now()
		if was {
			all[len(all)-1].to = now
		} else if is {
			all = append(all, stretch{now, now})
		}
		if was && !is {
			taken()
		}
		was = is
	}
	return all
}

// stretch is a time from and to.
type stretch struct{ from, to time.Time }

type stretches []stretch

func (s stretches) length() (d time.Duration) {
	for _, one := range s {
		d += one.to.Sub(one.from)
	}
	return d
}

// meet says whether one of them has a moment in common with what began and ended then.
func (s stretches) meet(from, to time.Time) bool {
	return slices.ContainsFunc(s, func(one stretch) bool { return from.Before(one.to) && one.from.Before(to) })
}

func (g *GrowthCopies) print(out io.Writer, head string) {
	t := report.NewTable(out, head+fmt.Sprintf("; median of %d rounds", len(g.None)), "during", "s", "jobs", "p50 ms", "p99", "max", "p99 vs. none")
	for _, one := range []struct {
		name  string
		times []CopyTimes
		by    string
	}{{"none", g.None, ""}, {"snapshot", g.Snapshot, g.SnapshotP99.String()}, {"backup", g.Backup, g.BackupP99.String()}} {
		m := median(one.times, CopyTimes.p99)
		t.AppendRow([]any{one.name, fmt.Sprintf("%.1f", m.Seconds), m.Ops, two(m.P50), two(m.P99), two(m.Max), one.by})
	}
	t.Render()
}

// GrowthRestarts is how long the first node takes from its start until it serves, in seconds.
type GrowthRestarts struct {
	Stopped float64 `json:"stopped_s"` // after it was stopped in order
	Killed  float64 `json:"killed_s"`  // after it was killed
	Again   float64 `json:"again_s"`   // after it was killed again at once: then it reads all of its state
}

// restarts stops the first node and kills it, twice.
func restarts(ctx context.Context, r *rig.Rig) (*GrowthRestarts, error) {
	g, node := &GrowthRestarts{}, r.Cluster.Nodes[0]
	if err := node.Process().StopWithin(time.Minute); err != nil {
		return nil, err
	}
	for _, took := range []*float64{&g.Stopped, &g.Killed, &g.Again} {
		node.Kill() // which has ended, the first time
		r.Wire.HangUp()
		began := time.Now()
		if err := errors.Join(node.Start(), node.WaitReady(ctx)); err != nil {
			return nil, err
		}
		*took = time.Since(began).Seconds()
	}
	return g, nil
}

// sizes are those of a node's state and of its log and snapshots, in MB.
func sizes(dir string) (state, log float64, err error) {
	err = filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if os.IsNotExist(err) {
			return nil // a snapshot that has just got its name, or went
		}
		if err != nil || info.IsDir() {
			return err
		}
		mb := float64(info.Size()) / (1 << 20)
		if filepath.Base(path) == "state.bolt" {
			state += mb
		} else {
			log += mb
		}
		return nil
	})
	return state, log, err
}

// Print is the tables.
func (f *GrowthFigures) Print(out io.Writer) {
	head := fmt.Sprintf("%d nodes, jobs of %d items (%s)", f.Nodes, f.Items, f.Machine)
	t := report.NewTable(out, head, "finished jobs", "imported/s", "state MB", "log MB", "memory MB", "ready after stop, s", "after kill", "after second kill")
	for _, l := range f.Levels {
		r := cmp.Or(l.Restarts, &GrowthRestarts{})
		t.AppendRow([]any{l.Jobs, rounded(l.PerSecond), rounded(l.StateMB), rounded(l.LogMB), rounded(l.MemoryMB), known(r.Stopped, "%.2f"), known(r.Killed, "%.2f"), known(r.Again, "%.2f")})
	}
	t.Render()
	for _, l := range f.Levels {
		if l.Create != nil {
			l.printTimes(out, head)
		}
		if l.Copies != nil {
			l.Copies.print(out, fmt.Sprintf("%s, %d finished; %g jobs created per second", head, l.Jobs, f.Rate))
		}
	}
}

// printTimes shows what a past costs those who create and read.
func (l GrowthLevel) printTimes(out io.Writer, head string) {
	t := report.NewTable(out, fmt.Sprintf("%s, %d finished, compared with 100 finished jobs; median of %d rounds", head, l.Jobs, len(l.Create.Full)),
		"", "ops/s", "p50 ms", "p99", "empty: ops/s", "p50 ms", "p99", "p50 vs. empty", "p99 vs. empty")
	for _, one := range []struct {
		name string
		*GrowthRatio
	}{{"create", l.Create}, {"read", l.Read}} {
		full, empty := median(one.Full, SpeedRun.throughput), median(one.Empty, SpeedRun.throughput)
		t.AppendRow([]any{one.name, rounded(full.PerSecond), two(full.P50), two(full.P99), rounded(empty.PerSecond), two(empty.P50), two(empty.P99), one.P50.String(), one.P99.String()})
	}
	t.Render()
}

func two(v float64) string { return fmt.Sprintf("%.2f", v) }

func rounded(v float64) string { return fmt.Sprintf("%.0f", v) }

// known is a figure in a form, or a dash where there is none.
func known(v float64, form string) string {
	if v == 0 {
		return "–"
	}
	return fmt.Sprintf(form, v)
}

// past is the finished jobs that were brought to a cluster.
type past struct {
	rig   *rig.Rig
	Items int `json:"items"` // of each job
	Jobs  int `json:"jobs"`
}

// jobsEach is how many finished jobs a user has.
const jobsEach = 100

// together is how many rows one call may bring: users, jobs and items (client.Import).
const together = 500

// pastName is the file of a cluster's folder that says what was brought to it.
const pastName = "past.json"

// openPast says what a cluster has been brought already, if it is kept in a folder.
func openPast(dir string, items int) (*past, error) {
	p := &past{Items: items}
	if dir == "" {
		return p, nil
	}
	if err := report.LoadJSON(filepath.Join(dir, pastName), p); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if p.Items != items {
		return nil, fmt.Errorf("the jobs in %s have %d items each: specify --items %[2]d, or another directory", dir, p.Items)
	}
	return p, nil
}

// bring makes it n jobs, and does nothing if there are as many. They ended a day before, each an hour apart from the user's next.
func (p *past) bring(ctx context.Context, n int) error {
	if err := local.Parallel(ctx, (n-p.Jobs)/jobsEach, 4, func(ctx context.Context, i int) error { return p.one(ctx, p.Jobs/jobsEach+i) }); err != nil {
		return err
	}
	p.Jobs = max(p.Jobs, n)
	return report.SaveJSON(p.rig.File(pastName), p)
}

// one brings a user and its jobs.
func (p *past) one(ctx context.Context, u int) error {
	id, first := pastUser(u), time.Now().Add(-(24+jobsEach)*time.Hour)
	rows := client.Import{Users: []client.OldUser{{ID: id, Plan: "free", CreatedAt: first, DeviceHash: id}}}
	jobs := make([]client.OldJob, jobsEach)
	for j := range jobs {
		at := first.Add(time.Duration(j) * time.Hour)
		jobs[j] = client.OldJob{
			ID: pastJob(u, j), User: id, Status: client.Done, Preset: rig.Preset, Price: 1, Concepts: rig.White,
			CreatedAt: at, FinishedAt: at.Add(time.Minute), Items: slices.Repeat([]client.OldItem{{Status: client.Done}}, p.Items),
		}
	}
	for rows.Jobs = range slices.Chunk(jobs, (together-1)/(1+p.Items)) {
		users, jobs, err := p.rig.API.Operator().Import(ctx, rows)
		if err != nil {
			return err
		}
		for _, fate := range slices.Concat(users, jobs) {
			if fate.Result != "imported" && fate.Result != "there" {
				return fmt.Errorf("%s: %s: %s", fate.ID, fate.Result, fate.Message)
			}
		}
		rows.Users = nil
	}
	return nil
}

// readers is how many users' jobs are read, at most: a hundred times as many jobs.
const readers = 500

// reading reads finished jobs of users from all of the past.
func (p *past) reading() scenario {
	return scenario{"read of finished jobs", bareRead, func(ctx context.Context, r *rig.Rig, _ int) (drive.Do, int, error) {
		users := p.Jobs / jobsEach
		n := min(users, readers)
		tokens := make([]string, n)
		err := local.Parallel(ctx, n, 16, func(ctx context.Context, i int) error {
			in, err := r.API.App("").SignIn(ctx, pastUser(i*users/n)) // whose device it is
			tokens[i] = in.Token
			return err
		})
		return func(_ context.Context, client int) error {
			i := rand.IntN(n)
			_, err := r.Wire.Exchange(client, "GET", "/jobs/"+pastJob(i*users/n, rand.IntN(jobsEach)), tokens[i], nil)
			return err
		}, 0, err
	}}
}

func pastUser(n int) string { return fmt.Sprintf("past-%d", n) }

func pastJob(user, n int) string { return fmt.Sprintf("past-%d-%d", user, n) }
