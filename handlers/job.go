package handlers

import (
	"errors"
	"iter"
	"slices"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/archive"
)

var jobRoutes = []route{
	on("POST", "/jobs", user, 201, (*Server).createJob, &spec{
		id: "createJob", summary: "Debit the items and open a job", keyed: true, waits: true,
		example: `{"preset": "interior", "item_count": 1}`,
		answer: `{"job_id": "j_a2b3c4d5e6f7g2h3i4j5", "status": "created", "presigned_urls": [{"idx": 0,
			"url": "http://stoker.example:8080/photos/inputs/u_a2b3c4d5e6f7g2h3i4j5/j_a2b3c4d5e6f7g2h3i4j5/0.jpg?X-Amz-Algorithm=AWS4-HMAC-SHA256",
			"key": "inputs/u_a2b3c4d5e6f7g2h3i4j5/j_a2b3c4d5e6f7g2h3i4j5/0.jpg"}],
			"confirm_url": "http://stoker.example:8080/jobs/j_a2b3c4d5e6f7g2h3i4j5/confirm-upload",
			"expires_at": "2025-01-02T03:04:05.678Z"}`,
		refuses: []fsm.Code{fsm.InsufficientCredits},
	}),
	onView("GET", "/jobs", user, 200, (*Server).listJobs, &spec{
		id: "listJobs", summary: "The caller's jobs, newest first",
		about: "50 at most. With a status filter a page may be short, even empty, and still have a next one: go on while X-Next-" +
			"Cursor is there.",
	}),
	on("GET", "/jobs/{id}", user, 200, (*Server).showJob, &spec{
		id: "showJob", summary: "One of the caller's jobs", reads: true,
		about: "Also one that ended long ago and has left the state for the archive. When the archive's file cannot be read the " +
			"answer is 503 UNAVAILABLE.",
	}),
	on("POST", "/jobs/{id}/confirm-upload", user, 200, (*Server).confirmUpload, &spec{
		id: "confirmUpload", summary: "Say that every input is there", keyed: true, waits: true,
		answer: `{"confirmed": true, "status": "uploaded"}`,
	}),
	on("POST", "/jobs/{id}/execute", user, 202, (*Server).executeJob, &spec{
		id: "executeJob", summary: "Queue every item", keyed: true, waits: true,
		example: `{"concepts": {"Wall": {"action": "recolor", "value": "#E8E4DA"}}}`,
		answer:  `{"queued": true, "status": "queued"}`,
	}),
	on("POST", "/jobs/{id}/cancel", user, 200, (*Server).cancelJob, &spec{
		id: "cancelJob", summary: "End a job at once and refund what was not done", keyed: true, waits: true,
		answer: `{"canceled": true}`,
	}),
	on("GET", "/jobs/{id}/history", user, 200, (*Server).history, &spec{
		id: "history", summary: "Every transition the job and its items ever made", reads: true,
		answer: `{"events": [{"index": 42, "ordinal": 2, "at": "2025-01-02T03:04:05.678Z", "item": null, "from": "", "to": "created",
			"by": "user u_a2b3c4d5e6f7g2h3i4j5", "detail": ""}]}`,
	}),
	on("GET", "/jobs/{id}/events", user, 200, (*Server).events, &spec{
		id: "events", summary: "The job's events as Server-Sent Events", reads: true,
		returns: "`snapshot` (data as GET /jobs/{id}) unless Last-Event-ID resumes; then `item` (ItemEvent) and `status` " +
			"(StatusEvent) as they happen, and while workers are busy `progress` (ProgressEvent), which has no id. Ends after" +
			" a terminal status. A position of another epoch gets a snapshot. 204 when the job has ended and Last-Event-ID is its last event: EventSource then stops.",
		signed: true,
		media:  "text/event-stream",
		answer: "id: 1-2a-2\n" +
			"event: status\n" +
			"data: {\"job_id\":\"j_a2b3c4d5e6f7g2h3i4j5\",\"status\":\"queued\",\"from\":\"uploaded\",\"detail\":\"\",\"at\":\"2025-01-02T03:04:05.678Z\",\"progress\":{\"done\":0,\"failed\":0,\"total\":1}}\n",
		answers: []any{client.StreamMessage{}, client.JobAnswer{}, client.ItemEvent{}, client.StatusEvent{}, client.ProgressEvent{}},
	}),
	on("POST", "/jobs/{id}/stream-urls", user, 200, (*Server).streamURLs, &spec{
		id: "streamURLs", summary: "URLs with which a browser opens the job's stream",
		about: "For EventSource and WebSocket, which cannot set a header. They are good for this job's stream alone and for five minutes; what is open by then goes on.",
		answer: `{"events_url": "http://stoker.example:8080/jobs/j_a2b3c4d5e6f7g2h3i4j5/events?signature=…",
			"ws_url": "ws://stoker.example:8080/jobs/j_a2b3c4d5e6f7g2h3i4j5/ws?signature=…", "expires_at": "2025-01-02T03:04:05Z"}`,
	}),
	on("GET", "/jobs/{id}/ws", user, 101, (*Server).websocket, &spec{
		id: "webSocket", summary: "The same stream as a WebSocket", reads: true,
		returns: "Text messages as StreamMessage. `snapshot` (data as GET /jobs/{id}) unless Last-Event-ID resumes; then `item` " +
			"(ItemEvent) and `status` (StatusEvent) as they happen, and while workers are busy `progress` (ProgressEvent), " +
			"which has no id. Ends after a terminal status. A position of another epoch gets a snapshot.",
		signed:  true,
		answers: []any{client.StreamMessage{}, client.JobAnswer{}, client.ItemEvent{}, client.StatusEvent{}, client.ProgressEvent{}},
	}),
}

// jobID is a job's id in a path. What cannot be one is not found.
type jobID string

func (id *jobID) parse(text string) error { return parseName((*string)(id), text, noJob) }

func noJob(id string) error { return fsm.Refuse(fsm.JobNotFound, "no job %.80q", id) }

// createJob debits the items and says where to upload them.
func (s *Server) createJob(c *call, in client.JobRequest) (out client.Ticket, err error) {
	create := fsm.CreateJob{User: c.user, ID: newJobID(), Preset: in.Preset, Items: int64(in.Items), AutoConfirm: in.AutoConfirm}
	if what := in.AutoExecute; what != nil {
		if err := checkRule(what.RuleID); err != nil {
			return out, err
		}
		create.AutoExecute = &fsm.Execution{Concepts: conceptsIn(what.Concepts), Protect: what.Protect, Rule: what.RuleID, Template: what.OutputTemplate}
	}
	if s.cfg.Objects.Outside() != nil && (create.AutoConfirm || create.AutoExecute != nil) {
		return out, invalid("auto_confirm", "pictures are uploaded to a store outside, which tells nobody when they are there: confirm and execute the job")
	}
	// Nodes of an older version may apply what is proposed here until the level says otherwise.
	if level := c.local().Level(); level < 3 && (create.AutoConfirm || create.AutoExecute != nil) {
		return out, fsm.AutoTooEarly(level)
	}
	links := c.links()
	if err := links.ready(); err != nil {
		return out, err
	}
	j, err := apply(c, create)
	if err != nil {
		return out, err
	}
	return ticketOf(links, j)
}

// ticketOf renders a job that was just opened, with its URLs signed at this moment.
func ticketOf(l links, j fsm.Job) (client.Ticket, error) {
	urls, err := l.uploads(j)
	return client.Ticket{
		JobID: j.ID, Status: client.Status(j.Status), PresignedURLs: urls, ConfirmURL: l.to("/jobs/" + j.ID + "/confirm-upload"), ExpiresAt: stamp(uploadsUntil(j)),
	}, err
}

// checkRule says of a rule that has no possible id that there is none.
func checkRule(id string) error {
	if id != "" && !saneName.MatchString(id) {
		return noRule(id)
	}
	return nil
}

// confirmUpload says that all pictures are there.
func (s *Server) confirmUpload(c *call, in at[jobID]) (client.JobConfirmed, error) {
	var j fsm.Job
	var err error
	if outside := s.cfg.Objects.Outside(); outside != nil {
		j, err = c.confirmOutside(outside, in.ID)
	} else {
		j, err = apply(c, fsm.ConfirmUpload{User: c.user, Job: string(in.ID)})
	}
	return client.JobConfirmed{Confirmed: true, Status: client.Status(j.Status)}, err
}

// executeJob queues the items with the concepts given, or with those of a rule.
func (s *Server) executeJob(c *call, in with[jobID, client.Execution]) (out client.JobQueued, err error) {
	what := in.Body
	if err := checkRule(what.RuleID); err != nil {
		return out, err
	}
	j, err := apply(c, fsm.ExecuteJob{
		User: c.user, Job: string(in.ID), Concepts: conceptsIn(what.Concepts), Protect: what.Protect, Rule: what.RuleID, Template: what.OutputTemplate,
	})
	return client.JobQueued{Queued: true, Status: client.Status(j.Status)}, err
}

// cancelJob ends a job at once and refunds what was not done.
func (s *Server) cancelJob(c *call, in at[jobID]) (client.JobCanceled, error) {
	_, err := apply(c, fsm.CancelJob{User: c.user, Job: string(in.ID)})
	return client.JobCanceled{Canceled: true}, err
}

// showJob shows one of the caller's jobs.
func (s *Server) showJob(c *call, in at[jobID]) (out client.JobAnswer, err error) {
	j, err := c.ownJob(in.ID)
	if err != nil {
		return out, err
	}
	c.rendered, err = s.shown.answer(c.links(), j)
	return out, err
}

// jobOf is a job with its items, as its owner sees it.
func jobOf(l links, j jobAt) (client.Job, error) { return jobWith(l, j, placeOf(j.view, j.Job)) }

func jobWith(l links, j jobAt, place *client.QueuePlace) (client.Job, error) {
	items := j.items()
	out := client.Job{
		JobID: j.ID, UserID: j.User, Status: client.Status(j.Status), Preset: j.Preset, TotalItems: j.Total, DoneItems: j.Done, FailedItems: j.Failed,
		Items: make([]client.JobItem, 0, len(items)), AutoConfirm: j.AutoConfirm, AutoExecute: j.Auto != nil, RetryOf: j.RetryOf, Queue: place,
		CreatedAt: stamp(j.CreatedAt), UpdatedAt: stamp(j.UpdatedAt),
	}
	for _, it := range items {
		out.Items = append(out.Items, client.JobItem{Idx: it.Idx, Status: client.Status(it.Status), Error: it.Error.String(), Sentence: sentenceOf(it.Error)})
		if it.Status != fsm.Done {
			continue
		}
		d, err := l.download(j.User, it)
		if err != nil {
			return out, err
		}
		out.DownloadURLs = append(out.DownloadURLs, d)
	}
	var err error
	if j.Status == fsm.Created {
		out.PresignedURLs, err = l.uploads(j.Job)
	}
	return out, err
}

// placeOf is where a job's waiting work stands; nil unless it has items that wait for a worker.
func placeOf(v *fsm.View, j fsm.Job) *client.QueuePlace {
	if j.Status != fsm.Queued && j.Status != fsm.Running {
		return nil
	}
	e, ok := v.Explain(j.ID)
	if !ok || e.Ready+e.Backoff == 0 {
		return nil
	}
	return &client.QueuePlace{Position: e.Position, ETA: etaOf(e), Reason: e.Reason}
}

// etaOf is nil when nobody knows.
func etaOf(e fsm.Explanation) *int {
	if e.ETA < 0 {
		return nil
	}
	return new(seconds(e.ETA))
}

// history lists every transition that a job and its items ever made.
func (s *Server) history(c *call, in at[jobID]) (out client.JobHistory, err error) {
	j, err := c.ownJob(in.ID)
	if err != nil {
		return out, err
	}
	for e := range j.steps() {
		out.Events = append(out.Events, client.Transition{
			Index: positionOf(e.Index), Ordinal: e.Ordinal, At: stamp(e.At), Item: e.Item,
			From: client.Status(e.From), To: client.Status(e.To), By: e.By, Detail: e.Detail.String(), Sentence: sentenceOf(e.Detail),
		})
	}
	return out, nil
}

// statuses are what a job may be, for the filter of the list.
var statuses = []fsm.Status{fsm.Created, fsm.Uploaded, fsm.Queued, fsm.Running, fsm.Done, fsm.Failed, fsm.Canceled}

// jobStatus is one of them in a query.
type jobStatus fsm.Status

func (s *jobStatus) parse(text string) error {
	if *s = jobStatus(text); !slices.Contains(statuses, fsm.Status(text)) {
		return invalid("status", "must be one of %v", statuses)
	}
	return nil
}

// maxSkipped bounds how many jobs of another status one request looks at. The
// cursor lets the client go on from there.
const maxSkipped = 5000

type jobsOf struct {
	page
	Status jobStatus `query:"status" doc:"only those in this status"`
}

// listJobs lists the caller's jobs, newest first. The next page's cursor is in a
// header, since the contract's answer is a bare list.
func (s *Server) listJobs(c *call, v *fsm.View, in jobsOf) ([]client.JobSummary, error) {
	out, last, skipped := []client.JobSummary{}, fsm.Mark{}, 0
	for j := range accountJobs(v, c.account.ID, in.before()) {
		if len(out) == in.most() || skipped == maxSkipped {
			c.http.Response.Header.Set(headerCursor, cursorText(last))
			break
		}
		last = j.Mark()
		if in.Status != "" && j.Status != fsm.Status(in.Status) {
			skipped++
			continue
		}
		out = append(out, client.JobSummary{
			JobID: j.ID, Status: client.Status(j.Status), Preset: j.Preset, CreatedAt: stamp(j.CreatedAt), Progress: client.JobCounts{Done: j.Done, Failed: j.Failed, Total: j.Total},
		})
	}
	return out, nil
}

// jobAt is a job with where its rows are: in a view of the state, or in the archive.
type jobAt struct {
	fsm.Job
	view *fsm.View
	past *fsm.ArchivedJob // nil: it is in the state
}

// anyJob finds a job, whoever's it is.
func (c *call) anyJob(id jobID) (jobAt, error) {
	j, err := c.find(string(id), func(*fsm.View, string) bool { return true })
	return j, fromArchive(err)
}

// ownJob finds a job in the state that the client asked for. Somebody
// else's is not found.
func (c *call) ownJob(id jobID) (jobAt, error) {
	j, err := c.find(string(id), func(v *fsm.View, owner string) bool { return v.SameAccount(owner, c.user) })
	return j, c.hushed(err)
}

// hushed is fromArchive for users of the app: which segment it is is the operator's
// business.
func (c *call) hushed(err error) error {
	if unreadable, ok := errors.AsType[*archive.Unreadable](err); ok {
		c.s.log.Warn("a record of the archive could not be read", keyRequest, c.id, keyError, unreadable)
		return fsm.Refuse(fsm.Unavailable, "the record cannot be read at the moment; try again later")
	}
	return err
}

// find looks in the state and then in the archive. Whose an archived job is stands
// in the state: a stranger's guess opens no file.
func (c *call) find(id string, mine func(v *fsm.View, owner string) bool) (jobAt, error) {
	v, err := c.view()
	if err != nil {
		return jobAt{}, err
	}
	if j, ok := v.Job(id); ok {
		if !mine(v, j.User) {
			return jobAt{}, noJob(id)
		}
		return jobAt{Job: j, view: v}, nil
	}
	if _, owner, ok := v.Archived(id); !ok || !mine(v, owner) {
		return jobAt{}, noJob(id)
	}
	past, _, err := c.s.archive.Job(v, id)
	if err != nil {
		return jobAt{}, err
	}
	return jobAt{past.Job, v, &past}, nil
}

// fromArchive makes a refusal of a segment that cannot be read.
func fromArchive(err error) error {
	if unreadable, ok := errors.AsType[*archive.Unreadable](err); ok {
		return fsm.Refuse(fsm.Unavailable, "%s", unreadable)
	}
	return err
}

func (j jobAt) items() []fsm.Item {
	if j.past != nil {
		return j.past.Items
	}
	return j.view.Items(j.ID)
}

// steps gives the transitions of the job and its items, in order.
func (j jobAt) steps() iter.Seq[fsm.Event] {
	if j.past != nil {
		return slices.Values(j.past.Steps)
	}
	return j.view.History(j.ID, fsm.Mark{})
}

// archived says where a job was read from; nil: from the state.
func (j jobAt) archived() *client.ArchivedAt {
	if j.past == nil {
		return nil
	}
	s := j.past.Segment
	return &client.ArchivedAt{Segment: s.Number, Key: fsm.ArchiveBucket + "/" + s.Key, At: stamp(s.At)}
}
