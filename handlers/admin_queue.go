package handlers

import (
	"cmp"
	"context"
	"net/url"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

var adminQueueRoutes = []route{
	onView("GET", "/admin/queue", adminRead, 200, (*Server).adminQueue, &spec{
		id: "adminQueue", summary: "The queue at a glance",
		answer: `{"paused": [], "classes": [{"class": "free", "preset": "interior", "depth": 120, "oldest_s": 31}],
			"waiting_workers": 0, "leases": 8, "grants_per_s": 1.2, "dead": 0, "retrying": {"interior": 3}}`,
	}),
	onView("GET", "/admin/queue/dead", adminRead, 200, (*Server).adminDead, &spec{
		id: "adminDead", summary: "Items that failed more often than they may",
		answer: `{"dead": [{"job_id": "j_a2b3c4d5e6f7g2h3i4j5", "idx": 0, "user": "u_a2b3c4d5e6f7g2h3i4j5", "preset": "interior",
			"reason": "3 leases with it were lost", "errors": ["gpu-1: lease lost", "gpu-2: lease lost", "gpu-1: lease lost"],
			"at": "2025-01-02T03:04:05.678Z"}], "next_cursor": null}`,
	}),
	on("POST", "/admin/queue/kick", adminOperate, 201, (*Server).adminKick, &spec{
		id: "adminKick", summary: "Give dead items another chance", keyed: true,
		about:   "In a new job of their user, which checks and debits like any other: the old one has ended and was refunded.",
		example: `{"job_id": "j_a2b3c4d5e6f7g2h3i4j5", "idx": 0}`,
		answer:  `{"job_id": "j_b2b3c4d5e6f7g2h3i4j5"}`,
		refuses: []fsm.Code{fsm.InsufficientCredits},
	}),
	onView("GET", "/admin/queue/dead/groups", adminRead, 200, (*Server).adminDeadGroups, &spec{
		id: "adminDeadGroups", summary: "Dead letters by what they died of",
		answer: `{"groups": [{"preset": "interior", "error": "CUDA out of memory", "items": 40, "jobs": ["j_a2b3c4d5e6f7g2h3i4j5"],
			"newest_at": "2025-01-02T03:04:05.678Z"}], "more": false}`,
	}),
	on("POST", "/admin/queue/drop", adminOperate, 200, (*Server).adminDrop, &spec{
		id: "adminDrop", summary: "Forget dead items that nobody means to try again",
		about:   "They were refunded when they died. It takes no Idempotency-Key: asked again it finds what is left.",
		example: `{"job_id": "j_a2b3c4d5e6f7g2h3i4j5"}`,
		answer:  `{"items": 40}`,
	}),
	on("POST", "/admin/queue/pause", adminOperate, 200, pauseQueue(true), &spec{
		id: "adminPause", summary: "Stop granting work of a preset, or of all", keyed: true,
		about:   "What is leased goes on, and what waits keeps its deadline.",
		example: `{"preset": "interior"}`,
		answer:  `{"paused": ["interior"]}`,
	}),
	on("POST", "/admin/queue/resume", adminOperate, 200, pauseQueue(false), &spec{
		id: "adminResume", summary: "Grant work again", keyed: true,
		about:   "A preset that was paused by its name stays paused when all are resumed, and the other way round.",
		example: `{"preset": "interior"}`,
		answer:  `{"paused": []}`,
	}),
	on("POST", "/admin/queue/purge", adminOperate, 200, (*Server).adminPurge, &spec{
		id: "adminPurge", summary: "Cancel the jobs with waiting work",
		about:   "What was not done is refunded. It takes no Idempotency-Key: asked again it finds what is left. Many jobs take a while: with part it answers after about a second, and says whether there is more.",
		example: `{"preset": "interior"}`,
		answer:  `{"canceled_jobs": 3, "canceled_items": 12, "waiting_items": 0, "more": false}`,
	}),
}

const exampleWorker = `{"worker_id": "gpu-1", "session_id": "s_a2b3c4d5e6f7g2h3i4j5", "state": "draining", "why": "new driver",
	"gpu": "RTX 4090", "vram_mb": 24564, "sdk": "stoker-go/1", "slots": 1, "presets": ["interior"],
	"loaded": ["interior"], "missing": [], "leases": 1, "items": 4, "done": 1200, "failed": 3, "lost": 1, "faults": 0,
	"last_grant": "2025-01-02T03:04:05.678Z", "silent_s": 0, "silent_at_least": false}`

var workerRoutes = []route{
	onView("GET", "/admin/workers", adminRead, 200, (*Server).adminWorkers, &spec{
		id: "adminWorkers", summary: "The workers of the last day",
		answer: `{"workers": [` + exampleWorker + `], "next_cursor": null}`,
	}),
	on("POST", "/admin/workers/{id}/drain", adminOperate, 200, setWorker(fsm.WorkerDraining), &spec{
		id: "adminWorkerDrain", summary: "Let a worker finish and take nothing more", keyed: true,
		example: `{"why": "new driver"}`,
		answer:  `{"worker": ` + exampleWorker + `}`,
	}),
	on("POST", "/admin/workers/{id}/quarantine", adminOperate, 200, setWorker(fsm.WorkerQuarantined), &spec{
		id: "adminWorkerQuarantine", summary: "Keep a worker from work until it is resumed", keyed: true,
		example: `{"why": "new driver"}`,
	}),
	on("POST", "/admin/workers/{id}/resume", adminOperate, 200, setWorker(fsm.WorkerActive), &spec{
		id: "adminWorkerResume", summary: "Let a worker work again", keyed: true,
		about:   "Its row of faults is forgotten.",
		example: `{"why": "new driver"}`,
	}),
	on("POST", "/admin/workers/{id}/exit", adminOperate, 200, setWorker(fsm.WorkerExiting), &spec{
		id: "adminWorkerExit", summary: "Let a worker finish and go", keyed: true,
		about:   "Its next boot works again.",
		example: `{"why": "new driver"}`,
	}),
}

// everything is how the wire names all presets.
const everything = "*"

// adminQueue shows what is ready, and who waits for it.
func (s *Server) adminQueue(c *call, v *fsm.View, _ nothing) (out client.QueueStatus, err error) {
	depth, err := s.cfg.Queue.Depth(c)
	if err != nil {
		return out, err
	}
	counts := v.Counts()
	out = client.QueueStatus{Paused: v.Paused(), WaitingWorkers: depth.Waiters, Leases: counts.Live, GrantsPerS: depth.GrantsPerSecond, Dead: counts.Dead, Retrying: v.Retrying()}
	idle := s.node.Idle(v)
	for _, l := range v.QueueLines() {
		out.Classes = append(out.Classes, client.QueueClass{Class: l.Class, Preset: l.Preset, Depth: l.Depth, OldestS: float64((time.Duration(l.Oldest) + idle) / time.Second)})
	}
	return out, nil
}

// deadCursor is the dead letter behind which a list goes on.
type deadCursor struct {
	job string
	idx int
}

func (d *deadCursor) parse(text string) error {
	job, number, _ := strings.Cut(text, ":")
	n, err := strconv.ParseUint(number, 10, 31)
	if err != nil || !saneName.MatchString(job) {
		return notOurs("cursor")
	}
	*d = deadCursor{job, int(n)}
	return nil
}

type deadPage struct {
	Cursor deadCursor `query:"cursor" doc:"where the last page ended"`
	Limit  lines      `query:"limit" doc:"50 at most"`
}

// adminDead lists dead items: those that failed more often than they may.
func (s *Server) adminDead(c *call, v *fsm.View, in deadPage) (out paged[client.DeadPage], err error) {
	size := in.Limit.most()
	for _, d := range v.DeadLetters(in.Cursor.job, in.Cursor.idx, size+1) {
		if len(out.List.Dead) == size {
			last := out.List.Dead[size-1]
			out.Next = new(last.JobID + ":" + strconv.Itoa(last.Idx))
			break
		}
		out.List.Dead = append(out.List.Dead, client.DeadItem{
			JobID: d.Job, Idx: d.Idx, User: d.User, Preset: d.Preset, Reason: d.Reason.String(), Errors: mapped(d.Errors, fsm.Text.String), At: stamp(d.At),
		})
	}
	return out, nil
}

// idxOf is the item that a request names; -1: every one of them.
func idxOf(in client.KickRequest) int { return *cmp.Or(in.Idx, new(-1)) }

// adminKick gives dead items of a job another chance, in a new job.
func (s *Server) adminKick(c *call, in client.KickRequest) (out client.Kicked, err error) {
	if !saneName.MatchString(in.JobID) {
		return out, noJob(in.JobID)
	}
	if err := s.inputsHere(); err != nil {
		return out, err
	}
	j, err := apply(c, fsm.KickDead{Job: in.JobID, Idx: idxOf(in), NewJob: newJobID()})
	return client.Kicked{JobID: j.ID}, err
}

// adminDrop forgets dead items of a job, entry by entry.
func (s *Server) adminDrop(c *call, in client.KickRequest) (out client.Dropped, err error) {
	if !saneName.MatchString(in.JobID) {
		return out, noJob(in.JobID)
	}
	for {
		a, err := apply(c, fsm.DropDead{Job: in.JobID, Idx: idxOf(in)})
		out.Items += a.Items
		if err != nil || !a.More {
			return out, err
		}
	}
}

// What one look at the dead letters' groups takes in, and names.
const (
	mostGrouped = 10_000
	mostJobs    = 100
)

// varying is what makes the same error of two pictures two texts: sizes, addresses, process ids.
var varying = regexp.MustCompile(`(0x)?[0-9a-f]*[0-9]+[0-9a-f.]*`)

// adminDeadGroups puts dead letters together that died of the same.
func (s *Server) adminDeadGroups(c *call, v *fsm.View, _ nothing) (out client.DeadGroups, err error) {
	groups := map[string]*client.DeadGroup{}
	looked := 0
	for d := range v.AllDead() {
		if looked++; looked > mostGrouped {
			out.More = true
			break
		}
		text := d.Reason.String()
		if n := len(d.Errors); n > 0 {
			text = d.Errors[n-1].String()
			if _, after, ok := strings.Cut(text, ": "); ok { // behind the worker's name
				text = after
			}
		}
		name := d.Preset + "\n" + varying.ReplaceAllString(text, "#")
		g := groups[name]
		if g == nil {
			g = &client.DeadGroup{Preset: d.Preset, Error: text}
			groups[name] = g
		}
		g.Items++
		if at := stamp(d.At); at.After(g.Newest) {
			g.Newest = at
		}
		if len(g.Jobs) < mostJobs && (len(g.Jobs) == 0 || g.Jobs[len(g.Jobs)-1] != d.Job) {
			g.Jobs = append(g.Jobs, d.Job)
		}
	}
	for _, name := range sortedKeys(groups) {
		out.Groups = append(out.Groups, *groups[name])
	}
	sort.SliceStable(out.Groups, func(i, j int) bool { return out.Groups[i].Items > out.Groups[j].Items })
	return out, nil
}

// pauseQueue stops granting work of a preset, or goes on with it.
func pauseQueue(paused bool) func(*Server, *call, client.PauseRequest) (client.Paused, error) {
	return func(_ *Server, c *call, in client.PauseRequest) (client.Paused, error) {
		if in.Preset == everything {
			in.Preset = ""
		}
		a, err := apply(c, fsm.PauseQueue{Preset: in.Preset, Paused: paused})
		return client.Paused{Paused: a.Paused}, err
	}
}

const (
	purgeStep = 100         // jobs that one entry of a purge cancels at most
	purgePart = time.Second // after which a purge in parts answers
)

// adminPurge cancels the jobs that have waiting work, entry by entry. It takes no
// Idempotency-Key: its entries would all be the same one, and asked again it
// finds what is left.
func (s *Server) adminPurge(c *call, in client.PurgeRequest) (out client.Purged, err error) {
	if in.User != "" && !saneName.MatchString(in.User) {
		return out, invalid("user", "is no user's id")
	}
	for began := time.Now(); ; {
		a, err := apply(c, fsm.PurgeQueue{Preset: in.Preset, User: in.User, Limit: purgeStep})
		if err != nil {
			return out, err
		}
		out.CanceledJobs += a.Jobs
		out.CanceledItems += a.Items
		if !a.More {
			return out, nil
		}
		if in.Part && time.Since(began) >= purgePart {
			break
		}
	}
	v, err := c.view()
	if err != nil {
		return out, err
	}
	out.More, out.WaitingItems = true, v.Waits(in.Preset, in.User)
	return out, nil
}

// workerState names the state that the machine keeps as "", too.
func workerState(w fsm.Worker) client.WorkerState {
	return cmp.Or(client.WorkerState(w.State), client.WorkerActive)
}

func workerOf(v *fsm.View, w fsm.Worker) client.KnownWorker {
	out := client.KnownWorker{
		WorkerID: w.ID, SessionID: w.Session, State: workerState(w), Why: w.Why.String(), GPU: w.GPU, VRAMMB: w.VRAM, SDK: w.SDK, Slots: w.Slots,
		Presets: w.Presets, Loaded: w.Loaded, Missing: w.Missing, Done: w.Done, Failed: w.Failed, Lost: w.Lost, Faults: w.Faults, LastGrant: stampOrNone(w.GrantedAt),
	}
	for _, l := range v.WorkerLeases(w.ID) {
		out.Leases++
		out.Items += len(l.Held)
	}
	return out
}

type workersOf struct {
	Cursor string `query:"cursor" doc:"where the last page ended"`
	Limit  lines  `query:"limit" doc:"50 at most; without limit and cursor, all workers"`
	Search string `query:"search" doc:"only those with this in their id, state, GPU or a loaded preset"`
	Count  bool   `query:"count" schema:"boolean" doc:"true: answer the total, for which all workers are read"`
}

// has reports whether a worker is one that is searched for.
func (q workersOf) has(w fsm.Worker) bool {
	return slices.ContainsFunc(append([]string{w.ID, string(workerState(w)), w.GPU}, w.Loaded...), func(s string) bool { return strings.Contains(s, q.Search) })
}

// adminWorkers lists the workers that have been here in the last day, by id. Released clients know no pages, and get all.
func (s *Server) adminWorkers(c *call, v *fsm.View, in workersOf) (out paged[client.WorkerList], err error) {
	if in.Count {
		for w := range v.WorkersAfter("") {
			if !w.Gone() {
				out.List.Total++
			}
		}
	}
	var page []string // ids; none if all are asked for
	for w := range v.WorkersAfter(in.Cursor) {
		if w.Gone() || !in.has(w) {
			continue
		}
		if len(page) == in.Limit.most() {
			out.Next = &page[len(page)-1]
			break
		}
		if in.Cursor != "" || in.Limit != 0 {
			page = append(page, w.ID)
		}
		out.List.Workers = append(out.List.Workers, workerOf(v, w))
	}
	soon, cancel := context.WithTimeout(c, heardWait)
	defer cancel()
	silence, _ := s.cfg.Queue.Silence(soon, page...) // without the leader's word nobody is called silent
	for i := range out.List.Workers {
		w := &out.List.Workers[i]
		if ago := silence[w.WorkerID]; int64(ago.For) >= fsm.CallerGone {
			w.SilentS, w.SilentAtLeast = int(ago.For/time.Second), ago.AtLeast
		}
	}
	return out, nil
}

// workerID is a worker in a path, which may be escaped. What cannot be one is
// not found.
type workerID string

func (id *workerID) parse(text string) error {
	name, err := url.PathUnescape(text)
	if err != nil || !saneWorker.MatchString(name) {
		return fsm.Refuse(fsm.NotFound, "no worker %.80q", text)
	}
	*id = workerID(name)
	return nil
}

// saneWorker is what a worker may be called.
var saneWorker = saneOf(1, 128, visible)

// setWorker is the operator's word on a worker.
func setWorker(state fsm.WorkerState) func(*Server, *call, with[workerID, client.WorkerOrder]) (client.WorkerAnswer, error) {
	return func(_ *Server, c *call, in with[workerID, client.WorkerOrder]) (out client.WorkerAnswer, err error) {
		w, err := apply(c, fsm.SetWorker{Worker: string(in.ID), State: state, Why: in.Body.Why})
		if err != nil {
			return out, err
		}
		return client.WorkerAnswer{Worker: workerOf(c.local(), w)}, nil
	}
}
