package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// QueueStatus is the queue at a glance.
type QueueStatus struct {
	Paused         []string     `json:"paused"` // presets, "*" for all
	Classes        []QueueClass `json:"classes"`
	WaitingWorkers int          `json:"waiting_workers"`
	Leases         int          `json:"leases"`
	GrantsPerS     float64      `json:"grants_per_s"`
	Dead           int          `json:"dead"`

	Retrying map[string]int `json:"retrying"` // items by preset that failed and wait until they may be tried again; not in the classes
}

// QueueClass is what waits of one plan class for one preset.
type QueueClass struct {
	Class   string  `json:"class"`
	Preset  string  `json:"preset"`
	Depth   int     `json:"depth"`                     // items
	OldestS float64 `json:"oldest_s" schema:"integer"` // seconds that the oldest has waited
}

// Explanation says where a job stands in the queue and what it waits for.
type Explanation struct {
	JobID     string      `json:"job_id"`
	Status    Status      `json:"status"`
	Position  int         `json:"position"` // 1 is next; 0: nothing of it is ready
	Ahead     int         `json:"ahead"`    // items that come first
	ETA       *int        `json:"eta_s"`    // seconds, about; nil: nobody can say
	Reason    string      `json:"reason"`
	Leases    []HeldLease `json:"leases"`
	NextTimer *time.Time  `json:"next_timer"` // when something happens to it by itself; nil: nothing will
}

// HeldLease is a lease on items of a job.
type HeldLease struct {
	LeaseID string `json:"lease_id"`
	Worker  string `json:"worker"`
	Items   []int  `json:"items"`
}

// DeadPage is a stretch of the dead letters.
type DeadPage struct {
	Dead       []DeadItem `json:"dead"`
	NextCursor string     `json:"next_cursor"` // empty at the end
}

// DeadItem is an item that failed more often than it may. It was refunded.
type DeadItem struct {
	JobID  string    `json:"job_id"`
	Idx    int       `json:"idx"`
	User   string    `json:"user"`
	Preset string    `json:"preset"`
	Reason string    `json:"reason"`
	Errors []string  `json:"errors"` // the last five, with their workers
	At     time.Time `json:"at"`
}

// KnownWorker is a worker as the cluster knows it.
type KnownWorker struct {
	WorkerID  string      `json:"worker_id"`
	SessionID string      `json:"session_id"` // empty: it opened none
	State     WorkerState `json:"state"`
	Why       string      `json:"why"`
	GPU       string      `json:"gpu"`
	VRAMMB    int         `json:"vram_mb"`
	SDK       string      `json:"sdk"`
	Slots     int         `json:"slots"`
	Presets   []string    `json:"presets"` // empty: any
	Loaded    []string    `json:"loaded"`  // warm in memory
	Missing   []string    `json:"missing"` // reported since its boot
	Leases    int         `json:"leases"`
	Items     int         `json:"items"` // in its hands
	Done      int64       `json:"done"`
	Failed    int64       `json:"failed"`
	Lost      int64       `json:"lost"`       // leases
	Faults    int         `json:"faults"`     // in a row
	LastGrant *time.Time  `json:"last_grant"` // nil: never
	SilentS   int         `json:"silent_s"`   // for how long it has had neither work nor a poll that waits; 0: it is there

	SilentAtLeast bool `json:"silent_at_least"` // it has been silent since before the leader was elected: longer than silent_s
}

// KickRequest tries dead items of a job again.
type KickRequest struct {
	JobID string `json:"job_id" limit:"required"`
	Idx   *int   `json:"idx,omitempty" limit:"max=2147483647"` // left out: all dead items of the job
}

// Kicked names the new job.
type Kicked struct {
	JobID string `json:"job_id"`
}

// Dropped says how many dead letters are forgotten.
type Dropped struct {
	Items int `json:"items"`
}

// DeadGroups are the dead letters by what they died of, the largest group first.
type DeadGroups struct {
	Groups []DeadGroup `json:"groups"`
	More   bool        `json:"more"` // there are more dead letters than were looked at
}

// DeadGroup is dead letters with the same preset and error, but for numbers in it.
type DeadGroup struct {
	Preset string    `json:"preset"`
	Error  string    `json:"error"` // of one of them
	Items  int       `json:"items"`
	Jobs   []string  `json:"jobs"` // a hundred at most
	Newest time.Time `json:"newest_at"`
}

// PauseRequest stops grants, or goes on with them.
type PauseRequest struct {
	Preset string `json:"preset,omitempty" limit:"max=100"` // empty or *: all
}

// Paused is what is paused now.
type Paused struct {
	Paused []string `json:"paused"` // presets, "*" for all
}

// PurgeRequest cancels jobs with waiting work.
type PurgeRequest struct {
	Preset string `json:"preset,omitempty" limit:"max=100"` // empty: any
	User   string `json:"user,omitempty"`                   // empty: any
	Part   bool   `json:"part,omitempty"`                   // answer after about a second; ask again while there is more
}

// Purged says how many there were.
type Purged struct {
	CanceledJobs  int  `json:"canceled_jobs"`
	CanceledItems int  `json:"canceled_items"` // of these jobs, that were not done; 0 below feature level 4
	WaitingItems  int  `json:"waiting_items"`  // that are still to be canceled
	More          bool `json:"more"`           // with part: ask again
}

// WorkerOrder puts a worker into another state.
type WorkerOrder struct {
	Why string `json:"why,omitempty" limit:"max=500"` // for people
}

// WorkerAnswer carries a single worker.
type WorkerAnswer struct {
	Worker KnownWorker `json:"worker"`
}

// WorkerList carries those that were here in the last day.
type WorkerList struct {
	Workers []KnownWorker `json:"workers"`
	Total   int           `json:"total,omitzero"` // with count=true: all workers, whatever the page and the search
}

// WorkersPage returns up to 50 of [Operator.Workers]; a node of an older version returns all. The first cursor is "", and so is the last next.
func (o *Operator) WorkersPage(ctx context.Context, cursor string) (workers []KnownWorker, next string, err error) {
	type workerPage struct {
		WorkerList
		Next string `json:"next_cursor"`
	}
	page, err := get[workerPage](ctx, o, "/admin/workers", "limit", "50", "cursor", cursor)
	return page.Workers, page.Next, err
}

// WorkerState is what an operator, or its own faults, made of a worker. Only an active one is granted work.
type WorkerState string

// The states, as the cluster lists them.
const (
	WorkerActive      WorkerState = "active"
	WorkerDraining    WorkerState = "draining"
	WorkerExiting     WorkerState = "exiting"
	WorkerQuarantined WorkerState = "quarantined"
)

// verbs are how a worker is put into a state.
var verbs = map[WorkerState]string{
	WorkerActive: "resume", WorkerDraining: "drain", WorkerExiting: "exit", WorkerQuarantined: "quarantine",
}

// Queue reads the queue's state.
func (o *Operator) Queue(ctx context.Context) (QueueStatus, error) {
	return get[QueueStatus](ctx, o, "/admin/queue")
}

// Dead lists dead letters from cursor on; empty means from the beginning.
func (o *Operator) Dead(ctx context.Context, cursor string) (DeadPage, error) {
	return get[DeadPage](ctx, o, "/admin/queue/dead", "cursor", cursor)
}

// Kick tries a dead item again, or all dead items of the job if idx is negative: in a new job, which checks and debits like any
// other and whose id it returns.
func (o *Operator) Kick(ctx context.Context, job string, idx int) (newJob string, err error) {
	body := KickRequest{JobID: job}
	if idx >= 0 {
		body.Idx = &idx
	}
	out, err := write[Kicked](ctx, o, http.MethodPost, "/admin/queue/kick", body)
	return out.JobID, err
}

// Drop forgets a dead item, or all dead items of the job if idx is negative, and returns how many.
func (o *Operator) Drop(ctx context.Context, job string, idx int) (items int, err error) {
	body := KickRequest{JobID: job}
	if idx >= 0 {
		body.Idx = &idx
	}
	out, err := write[Dropped](ctx, o, http.MethodPost, "/admin/queue/drop", body)
	return out.Items, err
}

// Pause stops grants of a preset (empty: of all) and returns what is paused now. What is in work goes on.
func (o *Operator) Pause(ctx context.Context, preset string) (paused []string, err error) {
	return o.gate(ctx, "pause", preset)
}

// Resume takes Pause back.
func (o *Operator) Resume(ctx context.Context, preset string) (paused []string, err error) {
	return o.gate(ctx, "resume", preset)
}

func (o *Operator) gate(ctx context.Context, verb, preset string) ([]string, error) {
	body := PauseRequest{preset}
	out, err := write[Paused](ctx, o, http.MethodPost, "/admin/queue/"+verb, body)
	return out.Paused, err
}

// Purge cancels the queued jobs of a preset, of a user, or of both at once (empty: any) and says how many there were.
func (o *Operator) Purge(ctx context.Context, preset, user string) (canceled int, err error) {
	out, err := write[Purged](ctx, o, http.MethodPost, "/admin/queue/purge", PurgeRequest{Preset: preset, User: user})
	return out.CanceledJobs, err
}

// PurgePart is Purge for about a second, so that its caller can show how far it is, or stop. Call it again while there is more.
func (o *Operator) PurgePart(ctx context.Context, preset, user string) (Purged, error) {
	return write[Purged](ctx, o, http.MethodPost, "/admin/queue/purge", PurgeRequest{Preset: preset, User: user, Part: true})
}

// Workers lists the workers that were heard of lately.
func (o *Operator) Workers(ctx context.Context) ([]KnownWorker, error) {
	out, err := get[WorkerList](ctx, o, "/admin/workers")
	return out.Workers, err
}

// SetWorker puts a worker into a state; why is for people, and may be empty.
func (o *Operator) SetWorker(ctx context.Context, id string, state WorkerState, why string) (worker KnownWorker, err error) {
	verb, ok := verbs[state]
	if !ok {
		return worker, fmt.Errorf("no worker state %q: want %s, %s, %s or %s", state, WorkerActive, WorkerDraining, WorkerQuarantined, WorkerExiting)
	}
	body := WorkerOrder{why}
	out, err := write[WorkerAnswer](ctx, o, http.MethodPost, "/admin/workers/"+url.PathEscape(id)+"/"+verb, body)
	return out.Worker, err
}

// JobLine is anybody's job, as the operator's list shows it.
type JobLine struct {
	JobID     string    `json:"job_id"`
	UserID    string    `json:"user_id"`
	Status    Status    `json:"status"`
	Preset    string    `json:"preset"`
	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
	Progress  struct {
		Done   int `json:"done"`
		Failed int `json:"failed"`
		Total  int `json:"total"`
	} `json:"progress"`
	RetryOf    string `json:"retry_of"`              // the job whose leavings it tries again; empty: of none
	Error      string `json:"error,omitempty"`       // the first of its pictures' that failed
	PreviewURL string `json:"preview_url,omitempty"` // shows its first result for an hour
}

// JobQuery chooses jobs. Zero fields choose all.
type JobQuery struct {
	User, Preset string
	Search       string // a part of the job's id, its user's or of an error
	Status       Status
	Limit        int    // 50 at most, which zero means
	Cursor       string // goes on behind a page
}

// JobLines is a stretch of the list, newest first. It may be short, or empty, and still have a next one.
type JobLines struct {
	Jobs []JobLine `json:"jobs"`
	Next string    `json:"next_cursor"` // empty at the end
}

// JobDetail is a job with its items and the terms it was created under.
type JobDetail struct {
	JobLine
	Price    int64              `json:"price"` // credits an item
	Settings uint64             `json:"settings"`
	Concepts map[string]Concept `json:"concepts"`
	Protect  []string           `json:"protect"`
	RuleID   string             `json:"rule_id"`
	Template string             `json:"output_template"`
	Items    []DetailItem       `json:"items"`
	Archived *ArchivedAt        `json:"archived,omitempty"` // nil: it is in the state
}

// ArchivedAt says where in the archive a job was found.
type ArchivedAt struct {
	Segment uint64    `json:"segment"`
	Key     string    `json:"key"` // of the segment's object
	At      time.Time `json:"at"`
}

// DetailItem is one picture of a job.
type DetailItem struct {
	Idx     int      `json:"idx"`
	Status  Status   `json:"status"`
	Attempt int      `json:"attempt"` // the next or current one, from 1
	Error   string   `json:"error"`
	Errors  []string `json:"errors"` // of its attempts, the last five
	Input   string   `json:"input_key"`
	Output  string   `json:"output_key"`
	Preview string   `json:"preview_key"`
}

// JobLog is a job's whole life in the order of the log.
type JobLog struct {
	JobID  string     `json:"job_id"`
	Status Status     `json:"status"`
	Lines  []LogLine  `json:"lines"`
	Leases []LogLease `json:"leases"` // ended ones are kept for an hour
}

// LogLine is a step of the job or of an item, or what was booked for it.
type LogLine struct {
	Index   uint64    `json:"index"`
	Ordinal uint32    `json:"ordinal"`
	At      time.Time `json:"at"`
	Item    *int      `json:"item"` // nil: the job itself
	From    Status    `json:"from"`
	To      Status    `json:"to"`
	By      string    `json:"by"`
	Detail  string    `json:"detail"`
	Event   string    `json:"event"`
	Amount  int64     `json:"amount"` // credits; 0: no booking
	Balance int64     `json:"balance"`

	Sentence *Sentence `json:"sentence,omitempty"` // what Detail says
}

// LogLease is a lease on items of a job.
type LogLease struct {
	LeaseID string    `json:"lease_id"`
	Worker  string    `json:"worker"`
	Items   []int     `json:"items"`
	Held    []int     `json:"held"`
	Attempt int       `json:"attempt"`
	At      time.Time `json:"at"`
	Ended   string    `json:"ended"` // done, lost, released; empty: it is held
}

// JobDetailAnswer carries a single job for an operator.
type JobDetailAnswer struct {
	Job JobDetail `json:"job"`
}

// EndedJob is a job that an operator has canceled.
type EndedJob struct {
	JobID    string `json:"job_id"`
	Status   Status `json:"status"`
	Refunded int64  `json:"refunded"` // credits
}

// RetriedJob is the new job that tries an ended one again.
type RetriedJob struct {
	JobID   string `json:"job_id"`
	RetryOf string `json:"retry_of"`
	Items   int    `json:"items"`
}

// JobPictures are a job's pictures for an operator's eyes.
type JobPictures struct {
	Pictures []JobPicture `json:"pictures"` // in the order of the items
}

// JobPicture is where one item's pictures can be fetched; a URL is empty while there is no such picture.
type JobPicture struct {
	Idx        int    `json:"idx"`
	InputURL   string `json:"input_url"`
	OutputURL  string `json:"output_url"`
	PreviewURL string `json:"preview_url"`
}

func adminJobPath(id string) string { return "/admin/jobs/" + url.PathEscape(id) }

// Jobs lists everybody's jobs.
func (o *Operator) Jobs(ctx context.Context, q JobQuery) (JobLines, error) {
	return get[JobLines](ctx, o, "/admin/jobs", "user", q.User, "status", string(q.Status), "preset", q.Preset, "search", q.Search,
		"cursor", q.Cursor, "limit", valueIf(q.Limit > 0, q.Limit))
}

// Job reads anybody's job.
func (o *Operator) Job(ctx context.Context, id string) (JobDetail, error) {
	out, err := get[JobDetailAnswer](ctx, o, adminJobPath(id))
	return out.Job, err
}

// JobLog reads a job's whole life.
func (o *Operator) JobLog(ctx context.Context, id string) (JobLog, error) {
	return get[JobLog](ctx, o, adminJobPath(id)+"/log")
}

// Explain says what a job waits for.
func (o *Operator) Explain(ctx context.Context, job string) (Explanation, error) {
	return get[Explanation](ctx, o, adminJobPath(job)+"/why")
}

// CancelJob ends anybody's job and says how many credits were given back.
func (o *Operator) CancelJob(ctx context.Context, id string) (refunded int64, err error) {
	out, err := write[EndedJob](ctx, o, http.MethodPost, adminJobPath(id)+"/cancel", nil)
	return out.Refunded, err
}

// RetryJob tries again what an ended job has not done: in a new job, which checks and debits like any other.
func (o *Operator) RetryJob(ctx context.Context, id string) (newJob string, items int, err error) {
	out, err := write[RetriedJob](ctx, o, http.MethodPost, adminJobPath(id)+"/retry", nil)
	return out.JobID, out.Items, err
}
