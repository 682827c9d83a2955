package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sort"
	"strconv"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/lab/report"
)

// QueueSim is `stoker bench queue-sim`: how fair the machine's scheduler is, and what model affinity saves, in virtual
// time. It needs no cluster and no network.
type QueueSim struct {
	Users    int           `default:"1000" help:"Users, one of them with a mountain of work (${default})."`
	Pros     int           `default:"200" help:"So many of them are in class pro, the others in class free (${default})."`
	Mountain int           `default:"50000" help:"Items that one pro user orders at the beginning (${default})."`
	Workers  int           `default:"64" help:"GPUs (${default})."`
	Models   int           `default:"1" help:"Models that fit a GPU's memory (${default})."`
	Batch    int           `default:"16" help:"Most items a GPU takes at once, max_items of its polls (${default})."`
	Load     time.Duration `default:"20s" help:"Time to load a model (${default})."`
	Service  time.Duration `default:"4s" help:"Mean time of an item; times are exponentially distributed (${default})."`
	Span     time.Duration `default:"30m" help:"Virtual time (${default})."`
	Window   int           `default:"1000" help:"Grants of a window in the table (${default})."`
	Batches  float64       `default:"1" help:"Most batches that any user may get less than its share in any window (${default})."`
	Patience time.Duration `default:"0s" help:"Longest that a user with waiting work may go without a grant; 0: as long as its share allows."`
	Seed     uint64        `default:"1" help:"Of service times and orders (${default})."`
	Out      string        `type:"path" metavar:"FILE" help:"Write a plot of the shares over time there, as SVG."`
}

// Help says what is simulated.
func (*QueueSim) Help() string {
	return `Users of two classes (weights as in the default plans) order more than the GPUs can do; one of them has ordered 50,000
items at once. Four presets, each with a model of its own. The same orders are run with GPUs that tell which models they
have loaded and with GPUs that do not, and a second time at 70 % load, where workers wait for work.

Bounded unfairness: in no window, however long, does a user with waiting work (and room under its cap) get less than its
weight's share of what the fair order handed out in it, minus one batch: --batch items at the dearest preset's price, in
credits. Exits 1 if that is not so. Starvation is bounded by the same: who waits is due something all the time. The
machine cuts leases shorter than that while somebody else waits (6 items), so that a batch of a user's own, one that the
others have had since, and 4 credits for the sake of warm models come to 16.

  stoker bench queue-sim --out shares.svg`
}

// Run prints the tables, and returns an error if a bound was broken.
func (c *QueueSim) Run(ctx context.Context, out io.Writer) error {
	if c.Users < 2 || c.Pros < 1 || c.Pros >= c.Users || c.Workers < 1 || c.Models < 1 || c.Batch < 1 || c.Span < time.Minute {
		return errors.New("queue-sim: at least 2 users with one in each class, 1 worker, 1 model, a batch of 1 and a minute")
	}
	calm := *c
	calm.Mountain, calm.Span = 0, min(c.Span, 30*time.Minute)
	began := time.Now()
	var runs []*simulation
	for _, sh := range []shape{
		{name: "more work than GPUs, models told", QueueSim: *c, lane: true, affinity: true},
		{name: "more work than GPUs, not told", QueueSim: *c, lane: true},
		{name: "70 % load, models told", QueueSim: calm, demand: 0.7, lane: true, affinity: true},
		{name: "70 % load, not told", QueueSim: calm, demand: 0.7, lane: true},
	} {
		s, err := simulate(sh)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return fmt.Errorf("queue-sim: %s: %w", sh.name, err)
		}
		runs = append(runs, s)
	}
	main := runs[0] // the one that is judged
	main.tellShares(out, c.Window)
	tellAffinity(out, runs)
	if c.Out != "" {
		if err := main.plot(c.Out); err != nil {
			return fmt.Errorf("queue-sim: %w", err)
		}
		fmt.Fprintf(out, "plot: %s\n", c.Out)
	}
	fmt.Fprintf(out, "%d runs of %s simulated in %s\n", len(runs), c.Span, time.Since(began).Round(time.Millisecond))
	return main.verdict(c.Batches, c.Patience)
}

// simulation is one run: tenants who order, GPUs that work, and the machine between them.
type simulation struct {
	shape
	*world
	rand     *rand.Rand
	settings fsm.Settings
	tenants  []*tenant
	jobs     map[string]errand
	idle     []*gpu  // in the order they came
	agenda   []event // the earliest first, and of those the one that was put there first
	retry    int64   // virtual time at which work that waits for a warm GPU goes to any; 0: none
	pending  []fsm.Proposal

	fair     *fairness
	handouts []handout
	items    int   // handed out
	done     int   // items
	busy     int64 // ns of GPU time spent on items
	loading  int64 // ns spent on loading models
	loads    int
	warm     int   // grants that found their model loaded
	waited   int64 // ns the longest item waited, the whale's left out
}

// shape is what a simulation looks like.
type shape struct {
	QueueSim // user 0 is the whale, who orders the mountain if there is one
	name     string
	demand   float64 // 0: who is no whale orders again at once; else the share of the GPUs' time that is ordered
	affinity bool    // GPUs tell what they have loaded
	lane     bool    // overdue work has its lane
}

// gpu is a worker.
type gpu struct {
	id    string
	polls int
	warm  []string // models in memory, the latest used last
}

// handout is one grant, as the plot needs it.
type handout struct {
	at      int64
	tenant  *tenant
	cost    float64
	lane    bool
	classes [2]flows // behind it
}

// simulate runs a shape in a folder of its own and removes it.
func simulate(sh shape) (_ *simulation, err error) {
	dir, err := os.MkdirTemp("", "stoker-sim-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	s := &simulation{
		shape: sh, rand: rand.New(rand.NewPCG(sh.Seed, 1)), settings: sh.settings(),
		jobs: map[string]errand{}, fair: &fairness{},
	}
	if s.world, err = openWorld(dir, s.settings); err != nil {
		return nil, err
	}
	defer s.machine.Close()
	if err := s.populate(); err != nil {
		return nil, err
	}
	if err := s.run(); err != nil {
		return nil, err
	}
	for _, t := range s.tenants {
		s.fair.wait(&t.flow, int64(s.Span), false) // every window ends
	}
	return s, nil
}

// settings are the defaults, with plans wide enough for the orders of the simulation.
func (sh shape) settings() fsm.Settings {
	s := fsm.DefaultSettings()
	for name, p := range s.Plans {
		p.MaxConcurrency, p.MaxItems, p.StartCredits = 1<<20, 1<<20, 1<<40
		if !sh.lane {
			p.MaxWait = 0
		}
		s.Plans[name] = p
	}
	long := int64(1000 * time.Hour)
	s.Budgets = fsm.Budgets{Upload: long, Execute: long, Queue: long, Run: long}
	for _, p := range simPresets {
		preset := s.Presets["interior"]
		preset.ID, preset.Price = p.id, 1
		s.Presets[p.id] = preset
	}
	return s
}

// run goes from event to event until the span is over.
func (s *simulation) run() error {
	for len(s.agenda) > 0 && s.agenda[0].at <= int64(s.Span) {
		for s.now = s.agenda[0].at; len(s.agenda) > 0 && s.agenda[0].at == s.now; s.agenda = s.agenda[1:] {
			if err := s.agenda[0].do(); err != nil {
				return err
			}
		}
		if err := s.expire(); err != nil {
			return err
		}
		if err := s.lease(); err != nil {
			return err
		}
	}
	return nil
}

// maxWants is how many waiting GPUs one Lease serves, as in the broker.
const maxWants = 256

// lease lets the machine match work and idle GPUs, and begins what it grants.
func (s *simulation) lease() error {
	asked := s.idle[:min(len(s.idle), maxWants)]
	ps := s.pending
	s.pending = nil
	var c fsm.Lease
	for _, g := range asked {
		w := fsm.Want{Worker: g.id, Poll: strconv.Itoa(g.polls), Max: s.Batch}
		if s.affinity {
			w.Loaded = g.warm
		}
		c.Wants = append(c.Wants, w)
	}
	if len(c.Wants) > 0 {
		ps = append(ps, fsm.Propose(c))
	}
	if len(ps) == 0 {
		return nil
	}
	outcomes, err := s.apply(ps...)
	if err != nil || len(c.Wants) == 0 {
		return err
	}
	a, err := fsm.Answer(c, outcomes[len(outcomes)-1])
	if err != nil {
		return err
	}
	if at := a.RetryAt - dawn; a.RetryAt != 0 && at != s.retry {
		s.retry = at
		s.at(max(at-s.now, 1), func() error { return nil })
	}
	return s.begin(a.Grants)
}

// begin starts the GPUs that were granted something, in the order of the grants.
func (s *simulation) begin(grants []*fsm.Grant) error {
	grants = slices.DeleteFunc(slices.Clone(grants), func(g *fsm.Grant) bool { return g == nil })
	sort.Slice(grants, func(i, j int) bool { return grants[i].Lease.Fence < grants[j].Lease.Fence })
	for _, grant := range grants {
		at := slices.IndexFunc(s.idle, func(g *gpu) bool { return g.id == grant.Lease.Worker })
		s.idle[at].polls++
		s.work(s.idle[at], grant)
		s.idle = slices.Delete(s.idle, at, at+1)
	}
	// Steady tenants order again before their last item is gone.
	for _, grant := range grants {
		if t := s.jobs[grant.Lease.Job].tenant; s.demand == 0 && !t.whale && t.waiting <= s.Batch {
			if err := s.order(t, s.size()); err != nil {
				return err
			}
		}
	}
	return nil
}

// laneEvery is the rule under test: one grant of so many goes to overdue work, if there is any.
const laneEvery = 10

// work books a grant and puts its end on the agenda.
func (s *simulation) work(g *gpu, grant *fsm.Grant) {
	l := grant.Lease
	job := s.jobs[l.Job]
	t, n, now := job.tenant, len(l.Granted), s.now
	overdue := s.settings.Plans[t.class.name].MaxWait
	lane := overdue > 0 && l.Fence%laneEvery == 0 && now-job.at >= overdue
	cost := float64(n) * float64(grant.Job.Price)

	s.fair.grant(&t.flow, now, cost, lane)
	s.handouts = append(s.handouts, handout{now, t, cost, lane, [2]flows{*s.fair.classes[0], *s.fair.classes[1]}})
	t.waiting -= n
	t.leased += n
	s.items += n
	s.standing(t)
	if !t.whale {
		s.waited = max(s.waited, now-job.at)
	}

	var took int64
	if at := slices.Index(g.warm, l.Preset); at >= 0 {
		g.warm = append(slices.Delete(slices.Clone(g.warm), at, at+1), l.Preset)
		s.warm++
	} else {
		took += int64(s.Load)
		s.loads++
		g.warm = append(slices.Clone(g.warm), l.Preset)
		g.warm = g.warm[max(0, len(g.warm)-s.Models):]
	}
	s.loading += took
	c := fsm.Report{Fence: l.Fence}
	for _, idx := range l.Granted {
		spent := s.exponential(s.Service)
		took += spent
		s.busy += spent
		c.Results = append(c.Results, fsm.ItemResult{Idx: idx, Done: true})
	}
	s.at(took, func() error {
		s.pending = append(s.pending, fsm.Propose(c))
		t.leased -= n
		s.done += n
		s.standing(t)
		s.idle = append(s.idle, g)
		return nil
	})
}

// tenant is a user who orders.
type tenant struct {
	flow
	id              string
	waiting, leased int
	orders          int
	whale           bool
}

// errand is a job of a tenant.
type errand struct {
	tenant *tenant
	at     int64 // ns, virtual: when it was queued
}

// presets of the simulation: popularity in percent. An item of each costs one credit.
var simPresets = []struct {
	id      string
	percent int
}{{"interior", 50}, {"seller", 25}, {"portrait", 15}, {"upscale", 10}}

// populate signs everybody in and puts the first orders and GPUs on the agenda.
func (s *simulation) populate() error {
	for _, name := range []string{"free", "pro"} {
		s.fair.classes = append(s.fair.classes, &flows{name: name, weight: float64(s.settings.Plans[name].Weight)})
	}
	var ps []fsm.Proposal
	for i := range s.Users {
		t := &tenant{id: "u_" + strconv.Itoa(i), whale: i == 0 && s.Mountain > 0}
		t.class, ps = s.fair.classes[0], append(ps, fsm.Propose(fsm.SignIn{NewID: t.id}))
		if i < s.Pros {
			t.class, ps = s.fair.classes[1], append(ps, fsm.Propose(fsm.SetPlan{User: t.id, Plan: "pro"}))
		}
		s.tenants = append(s.tenants, t)
		s.arrive(t)
	}
	for i := range s.Workers {
		s.idle = append(s.idle, &gpu{id: "g" + strconv.Itoa(i)})
	}
	return s.applyMany(ps)
}

// arrive puts a tenant's first order on the agenda.
func (s *simulation) arrive(t *tenant) {
	switch {
	case t.whale:
		const most = 500
		for left := s.Mountain; left > 0; left -= most {
			s.at(0, func() error { return s.order(t, min(left, most)) })
		}
	case s.demand > 0:
		s.at(s.thinking(), func() error {
			s.arrive(t) // for the next one
			return s.order(t, s.size())
		})
	default:
		s.at(s.exponential(time.Minute), func() error { return s.order(t, s.size()) })
	}
}

// meanSize is the mean number of items of an order.
const meanSize = 12

func (s *simulation) size() int { return 1 + int(s.rand.ExpFloat64()*(meanSize-1)) }

// thinking is the time between two orders of a tenant that makes the demand.
func (s *simulation) thinking() int64 {
	each := s.Service.Seconds() * meanSize * float64(s.Users) / (float64(s.Workers) * s.demand)
	return s.exponential(time.Duration(each * 1e9))
}

func (s *simulation) exponential(mean time.Duration) int64 {
	return int64(s.rand.ExpFloat64() * float64(mean))
}

// order queues a job of a tenant.
func (s *simulation) order(t *tenant, items int) error {
	n, at := s.rand.IntN(100), 0
	for n >= simPresets[at].percent {
		n -= simPresets[at].percent
		at++
	}
	t.orders++
	id := fmt.Sprintf("j%d.%d", t.orders, len(s.jobs))
	s.jobs[id] = errand{tenant: t, at: s.now}
	if err := s.applyMany(order(t.id, id, simPresets[at].id, items)); err != nil {
		return err
	}
	t.waiting += items
	s.standing(t)
	return nil
}

// standing tells the watch whether a tenant is to be served now.
func (s *simulation) standing(t *tenant) {
	s.fair.wait(&t.flow, s.now, t.waiting > 0 && t.leased < s.settings.Plans[t.class.name].MaxLeased)
}

// dawn is the machine's clock when a simulation begins, summer the wall clock: both far from zero, so that a
// time nobody set cannot pass for one.
const (
	dawn   = int64(1e15)
	summer = int64(1_750_000_000e9)
)

// entryLimit is how many proposals of the set-up travel in one entry.
const entryLimit = 512

// world is one machine and the hand that feeds it entries. Its time is virtual: the stamp of each entry.
type world struct {
	machine *fsm.Machine
	now     int64 // ns since dawn
	index   uint64
	timer   int64 // machine clock of the next deadline, 0: none
}

// openWorld begins a cluster of one machine in dir, under these settings.
func openWorld(dir string, s fsm.Settings) (*world, error) {
	w := &world{}
	var stopped error
	m, err := fsm.Open(dir, fsm.Options{Fatal: func(err error) { stopped = err }})
	if err != nil {
		return nil, fmt.Errorf("open the machine: %w", err)
	}
	w.machine = m
	m.Subscribe(func(c fsm.Changes) { w.timer = c.NextTimer })
	begin := fsm.Genesis{
		ClusterID: "simulation", SealedCA: []byte("none"), JWTKeys: []fsm.Secret{{ID: "none", Sealed: []byte("none")}},
		ObjectKey: fsm.Secret{ID: "none", Sealed: []byte("none")}, FirstSettings: s, Level: fsm.Level,
	}
	if _, err := w.apply(fsm.Propose(begin)); err != nil {
		return nil, err
	}
	return w, stopped
}

// apply makes one entry of the proposals. A refusal is an error: the simulation asks for nothing it may not have.
func (w *world) apply(ps ...fsm.Proposal) ([]fsm.Outcome, error) {
	w.index++
	b := fsm.Batch{Stamp: dawn + w.now, Wall: summer + w.now, Proposals: ps}
	outcomes := w.machine.Apply([]fsm.Entry{{Index: w.index, Term: 1, Data: b.Encode()}})[0]
	if len(outcomes) != len(ps) {
		return nil, fmt.Errorf("%d of %d proposals were answered: the machine stopped", len(outcomes), len(ps))
	}
	for i, o := range outcomes {
		if o.Refusal != nil {
			return nil, fmt.Errorf("%s: %w", fsm.CommandName(ps[i].Kind), o.Refusal)
		}
	}
	return outcomes, nil
}

// applyMany is apply in as many entries as the proposals need.
func (w *world) applyMany(ps []fsm.Proposal) error {
	for some := range slices.Chunk(ps, entryLimit) {
		if _, err := w.apply(some...); err != nil {
			return err
		}
	}
	return nil
}

// expire fires the timers that are due, as the leader would.
func (w *world) expire() error {
	for w.timer != 0 && w.timer <= dawn+w.now {
		if _, err := w.apply(fsm.Propose(fsm.Expire{Limit: entryLimit})); err != nil {
			return err
		}
	}
	return nil
}

// order proposes a whole job, from its debit to the queue.
func order(user, id, preset string, items int) []fsm.Proposal {
	ps := []fsm.Proposal{fsm.Propose(fsm.CreateJob{User: user, ID: id, Preset: preset, Items: int64(items)})}
	j := fsm.Job{ID: id, User: user}
	for i := range items {
		ps = append(ps, fsm.Propose(fsm.PutObject{Object: fsm.Object{
			Bucket: "photos", Key: j.InputKey(i), Upload: "u" + strconv.Itoa(i), Size: 1, SHA256: []byte{1}, MD5: []byte{1}, Nodes: []string{"n1"},
		}}))
	}
	return append(ps,
		fsm.Propose(fsm.ConfirmUpload{User: user, Job: id}),
		fsm.Propose(fsm.ExecuteJob{User: user, Job: id, Concepts: map[string]fsm.Concept{"Wall": {Action: "recolor", Value: "white"}}}))
}

// tellShares prints who got how much, against what their weight entitles them to.
func (s *simulation) tellShares(out io.Writer, window int) {
	all := s.fair.total + s.fair.lane
	t := report.NewTable(out, fmt.Sprintf("%d items handed out in %d grants, %s of virtual time", s.items, len(s.handouts), s.Span),
		"class", "weight", "share %", "its weight's %", fmt.Sprintf("worst of %d grants", window), "worst lag, credits")
	var due float64
	for _, c := range s.fair.classes {
		due += c.ever
	}
	for i, c := range s.fair.classes {
		t.AppendRow(table.Row{c.name, c.weight, percent(c.got, all), percent(c.ever, due), s.worstWindow(i, window), fmt.Sprintf("%.1f", c.worst)})
	}
	t.AppendFooter(table.Row{"overdue lane", "", percent(s.fair.lane, all), "at most 10"})
	t.Render()

	t = report.NewTable(out, "Users of a class: what they got by what was due, and the worst of any window",
		"users", "n", "got/due p1", "p50", "p99", "lag p50", "p99", "worst", "in batches", "longest wait")
	for _, c := range s.fair.classes {
		t.AppendRow(s.userRow(c.name, func(u *tenant) bool { return u.class == c && !u.whale }))
	}
	if s.Mountain > 0 {
		t.AppendRow(s.userRow(fmt.Sprintf("the one with %d items", s.Mountain), func(u *tenant) bool { return u.whale }))
	}
	t.Render()
}

func (s *simulation) userRow(name string, which func(*tenant) bool) table.Row {
	var ratio, lag []float64
	var longest int64
	for _, u := range s.tenants {
		if !which(u) {
			continue
		}
		if u.wanted > 0 {
			ratio = append(ratio, u.got/u.wanted)
		}
		lag = append(lag, u.worst)
		longest = max(longest, u.longest)
	}
	f := func(values []float64, p int) string { return fmt.Sprintf("%.2f", report.Percentile(values, p)) }
	return table.Row{name, len(lag), f(ratio, 1), f(ratio, 50), f(ratio, 99), f(lag, 50), f(lag, 99), f(lag, 100),
		fmt.Sprintf("%.2f", report.Percentile(lag, 100)/float64(s.Batch)), time.Duration(longest).Round(time.Second)}
}

// worstWindow is the least share, of what was due, that a class got in any window of so many grants of the fair order.
func (s *simulation) worstWindow(class, window int) string {
	all, worst := append([]handout{{}}, s.handouts...), math.Inf(1)
	for i := window; i < len(all); i++ {
		if from, to := all[i-window].classes[class], all[i].classes[class]; to.ever > from.ever {
			worst = min(worst, (to.got-from.got)/(to.ever-from.ever))
		}
	}
	if math.IsInf(worst, 1) {
		return "-"
	}
	return fmt.Sprintf("%.1f %% of due", worst*100)
}

// buckets is how many points each line of the plot has.
const buckets = 30

// plot draws what each class, the user with a mountain of work and the lane for overdue work got of all that was handed out, over time.
func (s *simulation) plot(path string) error {
	shares := panel{title: "Share of all work, %"}
	all, byName := make([]float64, buckets), map[string][]float64{}
	for _, h := range s.handouts {
		b := min(int(h.at*buckets/int64(s.Span)), buckets-1)
		all[b] += h.cost
		names := []string{h.tenant.class.name}
		if h.tenant.whale {
			names = append(names, fmt.Sprintf("the user with %d items", s.Mountain))
		}
		if h.lane {
			names = append(names, "overdue lane")
		}
		for _, name := range names {
			if byName[name] == nil {
				byName[name] = make([]float64, buckets)
			}
			byName[name][b] += h.cost
		}
	}
	for b := range buckets {
		shares.labels = append(shares.labels, fmt.Sprintf("%.3g min", s.Span.Minutes()*float64(b+1)/buckets))
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		for b := range all {
			byName[name][b] *= 100 / max(all[b], 1)
		}
		shares.lines = append(shares.lines, line{name, byName[name]})
	}
	return plot(path, shares)
}

// tellAffinity compares the runs.
func tellAffinity(out io.Writer, runs []*simulation) {
	t := report.NewTable(out, "Model affinity", "run", "items", "grants", "found warm %", "models loaded", "GPU time loading %", "items per GPU hour", "longest wait of an item")
	for _, r := range runs {
		hours := r.Span.Hours() * float64(r.Workers)
		t.AppendRow(table.Row{r.name, r.done, len(r.handouts), percent(float64(r.warm), float64(len(r.handouts))), r.loads,
			percent(float64(r.loading), float64(r.loading+r.busy)), fmt.Sprintf("%.0f", float64(r.done)/hours), time.Duration(r.waited).Round(time.Second)})
	}
	t.Render()
}

func percent(part, whole float64) string {
	if whole == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f", 100*part/whole)
}

// verdict is nil if nobody got less than its share minus so many batches in any window. Who waits is due something all the
// time, so that this bounds starvation too; patience (0: none) bounds it in time.
func (s *simulation) verdict(batches float64, patience time.Duration) error {
	var broken []error
	bound := batches * float64(s.Batch)
	worst := map[*flows]*tenant{}
	for _, u := range s.tenants {
		if w := worst[u.class]; w == nil || u.worst > w.worst {
			worst[u.class] = u
		}
	}
	for _, c := range s.fair.classes {
		u := worst[c]
		if u.worst > bound {
			broken = append(broken, fmt.Errorf("unfair: %s of class %s got %.1f credits less than its share in a window; %.1f is the bound", u.id, c.name, u.worst, bound))
		}
		if c.worst > bound {
			broken = append(broken, fmt.Errorf("unfair: class %s got %.1f credits less than its share in a window; %.1f is the bound", c.name, c.worst, bound))
		}
	}
	for _, u := range s.tenants {
		if patience > 0 && time.Duration(u.longest) > patience {
			broken = append(broken, fmt.Errorf("starved: %s of class %s waited %s for a grant, which is more than %s",
				u.id, u.class.name, time.Duration(u.longest).Round(time.Second), patience))
			break
		}
	}
	return errors.Join(broken...)
}

// account is one side of the comparison between what somebody got and what their weight entitles them to, over every
// window at once: the lag of a window is how much less was got in it than was due, and the greatest lag over all
// windows is the deepest fall of (got − due) from any earlier height.
type account struct {
	got    float64
	due    float64 // of the current stretch of waiting
	start  float64 // got when the stretch began
	height float64 // greatest got − due of the stretch
	worst  float64 // greatest lag of any window, ever
}

// open begins a stretch of waiting: what is due counts from now on.
func (a *account) open() {
	a.due, a.start, a.height = 0, a.got, 0
}

// look takes the lag of the windows that end now into account.
func (a *account) look(due float64) {
	a.due = due
	a.worst = max(a.worst, a.height-a.balance())
}

// take books what was got; a window may begin right after it.
func (a *account) take(due, got float64) {
	a.due = due
	a.got += got
	a.height = max(a.height, a.balance())
}

func (a *account) balance() float64 { return a.got - a.start - a.due }

// flow is a user in the fair order.
type flow struct {
	account
	class   *flows
	base    float64 // class.each when the stretch began
	open    bool    // work waits and the cap leaves room
	wanted  float64 // due, ever
	since   int64   // virtual time from which it has waited for its next grant
	longest int64   // ns it waited at most
}

// flows is a class: users that share equally what the class gets by its weight.
type flows struct {
	account
	name   string
	weight float64
	open   int     // its users with open set
	each   float64 // due to each open user, ever
	wanted float64 // due to the class in the current stretch
	ever   float64 // due, ever
}

// fairness watches who gets what. Units are credits: an item counts its price.
type fairness struct {
	classes []*flows
	total   float64 // handed out by the fair order
	lane    float64 // handed out by the overdue lane
}

// wait says whether a user is to be served now: it has ready work, and its cap leaves room.
func (f *fairness) wait(u *flow, now int64, open bool) {
	if u.open == open {
		return
	}
	c := u.class
	u.open = open
	if !open {
		u.look(c.each - u.base)
		u.longest = max(u.longest, now-u.since)
		u.wanted += c.each - u.base
		if c.open--; c.open == 0 {
			c.look(c.wanted)
		}
		return
	}
	u.since, u.base = now, c.each
	u.account.open()
	if c.open++; c.open == 1 {
		c.wanted = 0
		c.account.open()
	}
}

// grant books what a user was handed. What the lane hands out is a gift: it is due to nobody.
func (f *fairness) grant(u *flow, now int64, cost float64, lane bool) {
	u.longest = max(u.longest, now-u.since)
	u.since = now
	c := u.class
	u.look(c.each - u.base)
	c.look(c.wanted)
	if lane {
		f.lane += cost
	} else {
		f.total += cost
		f.accrue(cost)
	}
	u.take(c.each-u.base, cost)
	c.take(c.wanted, cost)
}

// accrue gives everybody who waits what is due of a cost.
func (f *fairness) accrue(cost float64) {
	var weights float64
	for _, c := range f.classes {
		if c.open > 0 {
			weights += c.weight
		}
	}
	for _, c := range f.classes {
		if c.open > 0 {
			share := cost * c.weight / weights
			c.wanted += share
			c.ever += share
			c.each += share / float64(c.open)
		}
	}
}

// event is something that happens at a time.
type event struct {
	at int64
	do func() error
}

// at puts something on the agenda, in so many ns from now.
func (s *simulation) at(in int64, do func() error) {
	at := s.now + max(in, 0)
	s.agenda = slices.Insert(s.agenda, sort.Search(len(s.agenda), func(i int) bool { return s.agenda[i].at > at }), event{at, do})
}
