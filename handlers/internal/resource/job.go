package resource

import (
	"errors"
	"iter"
	"log/slog"
	"slices"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/internal/archive"
)

// Records looks up jobs and ledger entries in the state and then in the archive.
type Records struct {
	Archive *archive.Archive
	Log     *slog.Logger
}

// JobID is a job's id in a path. What cannot be one is not found.
type JobID string

// Parse sets the value from a request parameter.
func (id *JobID) Parse(text string) error { return api.ParseName((*string)(id), text, JobNotFound) }

// JobNotFound returns the error for a job that does not exist or belongs to another user.
func JobNotFound(id string) error { return fsm.Refuse(fsm.JobNotFound, "job %.80q not found", id) }

// ETA is nil when nobody knows.
func ETA(e fsm.Explanation) *int {
	if e.ETA < 0 {
		return nil
	}
	return new(api.CeilSeconds(e.ETA))
}

// JobStatuses are what a job may be, for the filter of the list.
var JobStatuses = []fsm.Status{fsm.Created, fsm.Uploaded, fsm.Queued, fsm.Running, fsm.Done, fsm.Failed, fsm.Canceled}

// JobStatus is one of them in a query.
type JobStatus fsm.Status

// Parse sets the value from a request parameter.
func (s *JobStatus) Parse(text string) error {
	if *s = JobStatus(text); !slices.Contains(JobStatuses, fsm.Status(text)) {
		return api.Invalid("status", "must be one of %v", JobStatuses)
	}
	return nil
}

// MaxSkipped bounds how many jobs of another status one request looks at. The
// cursor lets the client go on from there.
const MaxSkipped = 5000

// Job is a job with where its rows are: in a view of the state, or in the archive.
type Job struct {
	fsm.Job
	View        *fsm.View
	ArchivedJob *fsm.ArchivedJob // nil: it is in the state
}

// AnyJob finds a job, whoever's it is.
func (s *Records) AnyJob(c *api.Call, id JobID) (Job, error) {
	j, err := s.find(c, string(id), func(*fsm.View, string) bool { return true })
	return j, ArchiveError(err)
}

// OwnJob finds a job in the state that the client asked for. Somebody
// else's is not found.
func (s *Records) OwnJob(c *api.Call, id JobID) (Job, error) {
	j, err := s.find(c, string(id), func(v *fsm.View, owner string) bool { return v.SameAccount(owner, c.User) })
	return j, s.HideArchiveError(c, err)
}

// HideArchiveError is ArchiveError for users of the app: which segment it is is the operator's
// business.
func (s *Records) HideArchiveError(c *api.Call, err error) error {
	if unreadable, ok := errors.AsType[*archive.Unreadable](err); ok {
		s.Log.Warn("cannot read an archived record", api.LogRequestID, c.ID, api.LogError, unreadable)
		return fsm.Refuse(fsm.Unavailable, "the archived record is temporarily unavailable; retry later")
	}
	return err
}

// find looks in the state and then in the archive. Whose an archived job is stands
// in the state: a stranger's guess opens no file.
func (s *Records) find(c *api.Call, id string, mine func(v *fsm.View, owner string) bool) (Job, error) {
	v, err := c.View()
	if err != nil {
		return Job{}, err
	}
	if j, ok := v.Job(id); ok {
		if !mine(v, j.User) || j.Deleted != 0 {
			return Job{}, JobNotFound(id)
		}
		return Job{Job: j, View: v}, nil
	}
	if _, owner, ok := v.Archived(id); !ok || !mine(v, owner) {
		return Job{}, JobNotFound(id)
	}
	past, _, err := s.Archive.Job(v, id)
	if err != nil {
		return Job{}, err
	}
	return Job{past.Job, v, &past}, nil
}

// ArchiveError makes a refusal of a segment that cannot be read.
func ArchiveError(err error) error {
	if unreadable, ok := errors.AsType[*archive.Unreadable](err); ok {
		return fsm.Refuse(fsm.Unavailable, "%s", unreadable)
	}
	return err
}

// Items returns the job's items.
func (j Job) Items() []fsm.Item {
	if j.ArchivedJob != nil {
		return j.ArchivedJob.Items
	}
	return j.View.Items(j.ID)
}

// Item returns one of the job's items. idx must be less than j.Total.
func (j Job) Item(idx int) fsm.Item {
	if j.ArchivedJob != nil {
		return j.ArchivedJob.Items[idx]
	}
	it, _ := j.View.Item(j.ID, idx)
	return it
}

// Steps gives the transitions of the job and its items, in order.
func (j Job) Steps() iter.Seq[fsm.Event] {
	if j.ArchivedJob != nil {
		return slices.Values(j.ArchivedJob.Steps)
	}
	return j.View.History(j.ID, fsm.Mark{})
}

// ArchiveLocation says where a job was read from; nil: from the state.
func (j Job) ArchiveLocation() *client.ArchivedAt {
	if j.ArchivedJob == nil {
		return nil
	}
	s := j.ArchivedJob.Segment
	return &client.ArchivedAt{Segment: s.Number, Key: fsm.ArchiveBucket + "/" + s.Key, At: api.Timestamp(s.At)}
}
