package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sort"
	"time"

	"github.com/akfldk1028/stoker/internal/lab/drive"
	"github.com/akfldk1028/stoker/internal/lab/report"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

// Speed are the flags of the benchmarks that drive a cluster with clients and compare it with a peer in the same run.
type Speed struct {
	Clients  []int         `default:"1,64,256" help:"Numbers of concurrent clients, spread over the nodes."`
	For      time.Duration `name:"for" default:"5s" help:"Duration of each measurement (per system, number of clients and round)."`
	Warm     time.Duration `default:"1s" help:"Warm-up time before each measurement."`
	Rounds   int           `default:"3" help:"Number of rounds. Each round measures all systems in turn."`
	Rate     float64       `help:"Start this many operations per second (open loop). By default, each client waits for its previous operation."`
	Nodes    int           `default:"3" help:"Number of nodes, for Stoker and for the compared systems."`
	Against  []string      `default:"bare" enum:"bare,etcd,etcd-put,nats,nats-default,postgres,none" help:"Systems to compare with: bare (a no-op fasthttp server), etcd (a transaction), etcd-put, nats (JetStream with sync_interval always), nats-default, postgres (a job service on PostgreSQL, which must be installed), or none."`
	Operator string        `type:"existingfile" metavar:"FILE" help:"Measure this running cluster instead of starting one. The benchmark's users remain in it afterwards."`
	Plan     string        `default:"bench" help:"With --operator, the plan for the benchmark's users. Its limits must allow the load."`
	Binary   string        `type:"existingfile" metavar:"FILE" help:"Binary that the nodes run (default: this one)."`
	LogStore string        `default:"wal" enum:"wal,boltdb" help:"Raft log store of the nodes: wal or boltdb."`
	JSON     bool          `name:"json" help:"Print the output as JSON."`
	Plot     string        `type:"path" metavar:"FILE" help:"Also plot throughput and latency to this SVG file."`
	Limit    time.Duration `default:"30m" help:"Time limit for the whole run."`

	stocked int // operations that there is work for; 0: any number
}

// SpeedFigures is what they print with --json. Times are in milliseconds.
type SpeedFigures struct {
	Scenario string       `json:"scenario"`
	Machine  string       `json:"machine"`
	Nodes    int          `json:"nodes"`
	Rate     float64      `json:"rate,omitempty"` // operations begun a second; 0: closed loop
	Runs     []SpeedRun   `json:"runs"`
	Ratios   []SpeedRatio `json:"ratios"`
}

// SpeedRun is one system with so many clients in one round.
type SpeedRun struct {
	Round   int    `json:"round"`
	System  string `json:"system"`
	Clients int    `json:"clients"`
	drive.Row

	Bytes     float64 `json:"bytes_per_op"`     // written to the disk, by all nodes together; 0 where the system does not tell
	Syncs     float64 `json:"fsyncs_per_op"`    // likewise; 0 if it does not tell
	CPU       float64 `json:"cpu_us_per_op"`    // of all nodes together, in microseconds
	ClientCPU float64 `json:"client_us_per_op"` // of the clients
	PeakMB    float64 `json:"peak_mb"`          // largest resident memory of a node so far
}

// SpeedRatio is the cluster by another system, over the rounds.
type SpeedRatio struct {
	Against    string        `json:"against"`
	Clients    int           `json:"clients"`
	Throughput report.Spread `json:"throughput"`
	P50        report.Spread `json:"p50"`
	P99        report.Spread `json:"p99"`
}

func (r SpeedRun) throughput() float64 { return r.PerSecond }

func (r SpeedRun) p50() float64 { return r.P50 }

func (r SpeedRun) p99() float64 { return r.P99 }

// run measures a scenario and prints.
func (s *Speed) run(ctx context.Context, out io.Writer, what scenario) error {
	return report.Measure(ctx, out, what.name, s.JSON, s.Limit, func(ctx context.Context) (f *SpeedFigures, err error) {
		if _, err := findPostgres(what.name); err != nil && slices.Contains(s.Against, postgresName) {
			return nil, err
		}
		r, err := s.open(ctx)
		if err != nil {
			return nil, err
		}
		if f, err = s.compare(ctx, r, what); err == nil && s.Plot != "" {
			err = f.plot(s.Plot)
		}
		return f, errors.Join(err, r.Close())
	})
}

// open checks the flags, and starts a cluster or joins one.
func (s *Speed) open(ctx context.Context) (*rig.Rig, error) {
	if len(s.Clients) == 0 || slices.Min(s.Clients) < 1 || s.Rounds < 1 || s.Nodes < 1 || s.For <= 0 || s.Warm < 0 || s.Rate < 0 {
		return nil, errors.New("the numbers of clients, rounds and nodes, and the duration, must be positive")
	}
	if slices.Contains(s.Against, "none") && len(s.Against) > 1 {
		return nil, errors.New("--against none cannot be combined with other systems")
	}
	if err := rig.NeedFiles(8*slices.Max(s.Clients) + 1024); err != nil {
		return nil, err
	}
	if s.Operator == "" {
		return rig.Start(ctx, rig.Plan{Nodes: s.Nodes, Binary: s.Binary, LogStore: s.LogStore})
	}
	r, err := rig.Join(s.Operator, s.Plan)
	if err == nil {
		s.Nodes = len(r.Nodes)
	}
	return r, err
}

// compare runs all systems in turn, round by round.
func (s *Speed) compare(ctx context.Context, r *rig.Rig, what scenario) (f *SpeedFigures, err error) {
	f = &SpeedFigures{Scenario: what.name, Machine: rig.Machine(), Nodes: s.Nodes, Rate: s.Rate}
	systems := []*system{{name: "stoker", drive: func(ctx context.Context, clients int) (SpeedRun, error) { return s.ours(ctx, r, what, clients) }}}
	for _, name := range s.Against {
		beside := &system{name: name}
		defer beside.stop()
		switch name {
		case "none":
			continue
		case bareName:
			err = s.startBare(ctx, r, beside, what.bare)
		case postgresName:
			err = (&postgres{scenario: what.name}).start(ctx, r, beside, s)
		default:
			err = s.startPeer(ctx, r, beside, peerKinds[name])
		}
		if err != nil {
			return nil, err
		}
		systems = append(systems, beside)
	}
	for round := range s.Rounds {
		for _, n := range s.Clients {
			for _, sys := range systems {
				fmt.Fprintf(os.Stderr, "%s, round %d of %d: %s, %d clients\n", what.name, round+1, s.Rounds, sys.name, n)
				run, err := sys.drive(ctx, n)
				if err != nil {
					return nil, fmt.Errorf("%s with %d clients: %w", sys.name, n, err)
				}
				run.Round, run.System, run.Clients = round+1, sys.name, n
				f.Runs = append(f.Runs, run)
			}
		}
	}
	f.compare()
	return f, nil
}

// of are the runs of a system with so many clients, by round.
func (f *SpeedFigures) of(system string, clients int) (runs []SpeedRun) {
	for _, r := range f.Runs {
		if r.System == system && r.Clients == clients {
			runs = append(runs, r)
		}
	}
	return runs
}

// systems are those that were measured, the cluster first, and with how many clients.
func (f *SpeedFigures) systems() (names []string, clients []int) {
	for _, r := range f.Runs {
		if !slices.Contains(names, r.System) {
			names = append(names, r.System)
		}
		if !slices.Contains(clients, r.Clients) {
			clients = append(clients, r.Clients)
		}
	}
	return names, clients
}

// compare makes the ratios, each of two runs of one round.
func (f *SpeedFigures) compare() {
	names, clients := f.systems()
	for _, name := range names[1:] {
		for _, n := range clients {
			ours, theirs := f.of(names[0], n), f.of(name, n)
			f.Ratios = append(f.Ratios, SpeedRatio{
				Against: name, Clients: n, Throughput: report.Ratios(ours, theirs, SpeedRun.throughput), P50: report.Ratios(ours, theirs, SpeedRun.p50), P99: report.Ratios(ours, theirs, SpeedRun.p99),
			})
		}
	}
}

// median is the run of the rounds in which a figure was middling: all its figures are of one run.
func median[R any](runs []R, figure func(R) float64) R {
	runs = slices.Clone(runs)
	sort.Slice(runs, func(i, j int) bool { return figure(runs[i]) < figure(runs[j]) })
	return runs[(len(runs)-1)/2]
}

// Print is the tables.
func (f *SpeedFigures) Print(out io.Writer) {
	names, clients := f.systems()
	loop := "closed loop"
	if f.Rate > 0 {
		loop = fmt.Sprintf("open loop at %g per second", f.Rate)
	}
	t := report.NewTable(out, fmt.Sprintf("%s, %d nodes, %s; median round of %d (%s)", f.Scenario, f.Nodes, loop, f.Runs[len(f.Runs)-1].Round, f.Machine),
		"clients", "system", "ops/s", "p50 ms", "p99", "p99.9", "max", "bytes/op", "fsyncs/op", "CPU µs/op", "client CPU", "peak MB")
	for _, n := range clients {
		for _, name := range names {
			r := median(f.of(name, n), SpeedRun.throughput)
			t.AppendRow([]any{n, name, fmt.Sprintf("%.0f", r.PerSecond), two(r.P50), two(r.P99), two(r.P999), two(r.Max), known(r.Bytes, "%.0f"),
				known(r.Syncs, "%.3f"), known(r.CPU, "%.0f"), known(r.ClientCPU, "%.0f"), known(r.PeakMB, "%.0f")})
		}
	}
	t.Render()
	if len(f.Ratios) == 0 {
		return
	}
	t = report.NewTable(out, "Stoker relative to the other system, per round: median (min to max)", "clients", "against", "throughput", "p50", "p99")
	for _, r := range f.Ratios {
		t.AppendRow([]any{r.Clients, r.Against, r.Throughput.String(), r.P50.String(), r.P99.String()})
	}
	t.Render()
}

// plot draws, over the numbers of clients, what each system did in a second and its times, of the middling round. The bare server is
// left out: beside it nothing could be told apart.
func (f *SpeedFigures) plot(path string) error {
	names, clients := f.systems()
	draw := func(title string, of func(SpeedRun) float64) panel {
		p := panel{title: title}
		for _, n := range clients {
			p.labels = append(p.labels, fmt.Sprintf("%d clients", n))
		}
		for _, name := range names {
			if name == bareName {
				continue
			}
			l := line{name: name}
			for _, n := range clients {
				l.values = append(l.values, of(median(f.of(name, n), SpeedRun.throughput)))
			}
			p.lines = append(p.lines, l)
		}
		return p
	}
	return plot(path, draw(f.Scenario+": operations per second", SpeedRun.throughput), draw("p50, ms", SpeedRun.p50), draw("p99, ms", SpeedRun.p99))
}
