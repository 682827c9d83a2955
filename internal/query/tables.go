package query

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/akfldk1028/stoker/fsm"
)

// Tables are all there are, in the order of the documentation: first those that
// the rented stack had, with its names of columns.
var Tables = []*Table{
	users.table(), rules.table(), jobs.table(), items.table(), billing.table(), presets.table(),
	queue.table(), leases.table(), dead.table(), workers.table(),
	history.table(), audit.table(), objects.table(), plans.table(), settings.table(), members.table(),
	archivedJobs.table(), archivedItems.table(), archivedSteps.table(), archivedBilling.table(), segments.table(),
}

func init() { Tables = append(Tables, schema.table()) } // it tells of the others

// sizes for the planner: of what grows without an end, and of what people make by hand.
const (
	many = 1_000_000
	some = 10_000
	few  = 50
)

// one is a walk over what may be there.
func one[R any](r R, ok bool) iter.Seq[R] {
	return func(yield func(R) bool) {
		if ok {
			yield(r)
		}
	}
}

// each is a walk over what f makes of another's rows.
func each[From, R any](all iter.Seq[From], f func(From) R) iter.Seq[R] {
	return func(yield func(R) bool) {
		all(func(from From) bool { return yield(f(from)) })
	}
}

// flatten walks the rows that f makes of each of another walk's.
func flatten[From, R any](all iter.Seq[From], f func(From) iter.Seq[R]) iter.Seq[R] {
	return func(yield func(R) bool) {
		for from := range all {
			for r := range f(from) {
				if !yield(r) {
					return
				}
			}
		}
	}
}

var users = spec[fsm.User]{
	name: "users", about: "Who uses the app, and what they may.", key: "id", size: some,
	fields: []field[fsm.User]{
		text("id", "", func(u fsm.User) string { return u.ID }),
		moment("created_at", "", func(u fsm.User) int64 { return u.CreatedAt }),
		text("plan", "", func(u fsm.User) string { return u.Plan }),
		number("credits", "Always the sum of the user's billing_events.", func(u fsm.User) int64 { return u.Credits }),
		text("auth_provider", "anonymous, unless an import said another.", func(u fsm.User) string { return cmp.Or(u.AuthProvider, "anonymous") }),
		maybe("email", "As an import said it: none is asked for.", func(u fsm.User) string { return u.Email }),
		{"device_hash", Text, "Signs its user in. NULL for operators below scope admin.", func(s *session, u fsm.User) any {
			if !s.secrets || u.DeviceHash == "" {
				return nil
			}
			return u.DeviceHash
		}},
		number("active_jobs", "Jobs that have not ended.", func(u fsm.User) int { return u.ActiveJobs }),
		number("rule_slots_used", "", func(u fsm.User) int { return u.RuleSlots }),
		flag("revoked", "1: may do nothing any more.", func(u fsm.User) bool { return u.Revoked }),
		maybe("away", "Why it may do nothing here: leaving, left, arriving.", func(u fsm.User) string { return string(u.Away) }),
	},
	all:   (*fsm.View).AllUsers,
	paths: []path[fsm.User]{{"id", func(v *fsm.View, id string) iter.Seq[fsm.User] { return one(v.User(id)) }}},
}

var rules = spec[fsm.Rule]{
	name: "rules", about: "Users' saved sets of changes.", key: "user_id,id", size: some,
	fields: []field[fsm.Rule]{
		text("id", "", func(r fsm.Rule) string { return r.ID }),
		text("user_id", "", func(r fsm.Rule) string { return r.User }),
		text("name", "", func(r fsm.Rule) string { return r.Name }),
		text("preset_id", "", func(r fsm.Rule) string { return r.Preset }),
		object("concepts_json", "", func(r fsm.Rule) map[string]fsm.Concept { return r.Concepts }),
		object("protect_json", "", func(r fsm.Rule) []string { return r.Protect }),
		moment("created_at", "", func(r fsm.Rule) int64 { return r.CreatedAt }),
		moment("updated_at", "", func(r fsm.Rule) int64 { return r.UpdatedAt }),
	},
	all: (*fsm.View).AllRules,
	paths: []path[fsm.Rule]{
		{"id", (*fsm.View).RuleByID},
		{"user_id", func(v *fsm.View, user string) iter.Seq[fsm.Rule] { return slices.Values(v.Rules(user)) }},
	},
}

// jobRow is a job of which only a line is read until more is asked for.
type jobRow struct {
	fsm.JobLine
	whole *fsm.Job
}

func (r *jobRow) all(s *session) fsm.Job {
	if r.whole == nil {
		j, _ := s.view.Job(r.ID)
		r.whole = &j
	}
	return *r.whole
}

// wide is a column that needs the whole job.
func wide(f field[fsm.Job]) field[*jobRow] {
	return field[*jobRow]{f.name, f.kind, f.about, func(s *session, r *jobRow) any { return f.of(s, r.all(s)) }}
}

var jobs = spec[*jobRow]{
	name: "jobs_log", about: "Every job, whatever became of it.", key: "job_id", size: many,
	fields: []field[*jobRow]{
		text("job_id", "", func(j *jobRow) string { return j.ID }),
		text("user_id", "", func(j *jobRow) string { return j.User }),
		moment("created_at", "", func(j *jobRow) int64 { return j.CreatedAt }),
		moment("finished_at", "NULL until it has ended.", func(j *jobRow) int64 {
			if !j.Status.Ended() {
				return 0
			}
			return j.UpdatedAt
		}),
		text("status", "created, uploaded, queued, running, done, failed, canceled.", func(j *jobRow) string { return string(j.Status) }),
		text("preset", "", func(j *jobRow) string { return j.Preset }),
		wide(maybe("rule_id", "", func(j fsm.Job) string { return j.Rule })),
		wide(object("concepts_json", "", func(j fsm.Job) map[string]fsm.Concept { return j.Concepts })),
		wide(object("protect_json", "", func(j fsm.Job) []string { return j.Protect })),
		wide(object("params_json", "NULL unless an output template was chosen.", func(j fsm.Job) map[string]string {
			if j.Template == "" {
				return nil
			}
			return map[string]string{"output_template": j.Template}
		})),
		wide(number("cost_estimate", "Credits that were debited for it.", func(j fsm.Job) int64 { return int64(j.Total) * j.Price })),
		{"error", Text, "Why it failed or was canceled, where something is to be said.", func(s *session, j *jobRow) any {
			if last, ok := s.view.LastStep(j.ID); ok && last.To == j.Status && (j.Status == fsm.Failed || j.Status == fsm.Canceled) && last.Detail != "" {
				return last.Detail.String()
			}
			return nil
		}},
		moment("updated_at", "", func(j *jobRow) int64 { return j.UpdatedAt }),
		wide(number("total_items", "", func(j fsm.Job) int { return j.Total })),
		wide(number("done_items", "", func(j fsm.Job) int { return j.Done })),
		wide(number("failed_items", "", func(j fsm.Job) int { return j.Failed })),
		wide(number("price", "Credits an item, as when it was created.", func(j fsm.Job) int64 { return j.Price })),
		wide(deadline("deadline", "When its present status has lasted too long.", func(j fsm.Job) int64 { return j.Deadline })),
		wide(maybe("retry_of", "The job that it does again.", func(j fsm.Job) string { return j.RetryOf })),
		wide(number("settings_version", "The settings that it was created under.", func(j fsm.Job) uint64 { return j.Settings })),
		number("log_index", "The entry of the log that created it.", func(j *jobRow) uint64 { return j.Index }),
	},
	all: func(v *fsm.View) iter.Seq[*jobRow] {
		return each(v.JobLines(), func(l fsm.JobLine) *jobRow { return &jobRow{JobLine: l} })
	},
	paths: []path[*jobRow]{
		{"job_id", func(v *fsm.View, id string) iter.Seq[*jobRow] { return each(one(v.Job(id)), whole) }},
		{"user_id", func(v *fsm.View, user string) iter.Seq[*jobRow] { return each(v.Jobs(user, fsm.Mark{}), whole) }},
	},
	tallied: "status",
	rowid:   func(j *jobRow) int64 { return int64(j.Index<<24 | uint64(j.Ordinal)) }, // of no entry as many commands
	tally: func(v *fsm.View) iter.Seq[string] {
		return each(v.JobStatuses(), func(s fsm.Status) string { return string(s) })
	},
}

func whole(j fsm.Job) *jobRow { return &jobRow{j.Line(), &j} }

// itemRow is an item and the job it is of.
type itemRow struct {
	job string
	fsm.Item
}

var items = spec[itemRow]{
	name: "job_items_log", about: "Every picture of every job.", key: "job_id,idx", size: 10 * many,
	fields: []field[itemRow]{
		text("job_id", "", func(r itemRow) string { return r.job }),
		number("idx", "", func(r itemRow) int { return r.Idx }),
		text("status", "pending, running, done, failed, canceled.", func(r itemRow) string { return string(r.Status) }),
		{"input_key", Text, "", func(s *session, r itemRow) any { // its job gives it, unless it was imported under another
			return cmp.Or(r.Input, s.jobOf(r.job).InputKey(r.Idx))
		}},
		maybe("output_key", "NULL until it is done.", func(r itemRow) string { return r.Output }),
		maybe("error", "", func(r itemRow) string { return r.Error.String() }),
		maybe("preview_key", "", func(r itemRow) string { return r.Preview }),
		maybe("place", "ready, leased or scheduled, while its job is worked on.", func(r itemRow) string {
			return map[fsm.Place]string{fsm.Ready: "ready", fsm.Leased: "leased", fsm.Scheduled: "scheduled"}[r.Place]
		}),
		maybe("lease_id", "The lease that holds it.", func(r itemRow) string {
			if r.Fence == 0 {
				return ""
			}
			return fsm.LeaseRow{Fence: r.Fence}.ID()
		}),
		deadline("ready_at", "When its back-off is over.", func(r itemRow) int64 { return r.ReadyAt }),
		number("attempt", "The present or next one, from 1.", func(r itemRow) int { return r.Attempt() }),
		object("errors_json", "The last five, with their workers.", func(r itemRow) []fsm.Text { return r.Errors }),
		object("lost_by_json", "Workers that lost it, each once.", func(r itemRow) []string { return r.LostBy }),
	},
	all: func(v *fsm.View) iter.Seq[itemRow] {
		return func(yield func(itemRow) bool) {
			v.AllItems()(func(job string, it fsm.Item) bool { return yield(itemRow{job, it}) })
		}
	},
	paths: []path[itemRow]{{"job_id", func(v *fsm.View, job string) iter.Seq[itemRow] {
		return each(slices.Values(v.Items(job)), func(it fsm.Item) itemRow { return itemRow{job, it} })
	}}},
}

var billing = spec[fsm.LedgerEntry]{
	name: "billing_events", about: "The ledger: every change of anybody's credits that is in the state, and what the archive brings forward.", key: "id", size: many,
	fields: []field[fsm.LedgerEntry]{
		text("id", "", func(e fsm.LedgerEntry) string {
			kind := "l"
			if e.Type == fsm.BookedForward {
				kind = "b"
			}
			return fmt.Sprintf("%s_%x-%x", kind, e.Index, e.Ordinal)
		}),
		text("user_id", "", func(e fsm.LedgerEntry) string { return e.User }),
		text("type", "signup, grant, debit, refund, moved-out, moved-in; import, and what another stack called its own. brought-forward: the sum of the user's archived_billing_events.", func(e fsm.LedgerEntry) string { return e.Type }),
		number("amount", "Negative where credits went.", func(e fsm.LedgerEntry) int64 { return e.Amount }),
		maybe("ref", "The job, or the reason of a grant.", func(e fsm.LedgerEntry) string { return e.Ref }),
		moment("created_at", "", func(e fsm.LedgerEntry) int64 { return e.At }),
		number("balance", "The user's credits after it.", func(e fsm.LedgerEntry) int64 { return e.Balance }),
		maybe("actor", "Who caused it.", func(e fsm.LedgerEntry) string { return e.By }),
		number("log_index", "", func(e fsm.LedgerEntry) uint64 { return e.Index }),
	},
	all: func(v *fsm.View) iter.Seq[fsm.LedgerEntry] { return both(v.Openings(""), v.AllLedger()) },
	paths: []path[fsm.LedgerEntry]{{onUser, func(v *fsm.View, user string) iter.Seq[fsm.LedgerEntry] {
		if user == "" {
			return func(func(fsm.LedgerEntry) bool) {}
		}
		return both(v.Ledger(user, fsm.Mark{}), v.Openings(user))
	}}},
}

// both gives one's rows, then the other's.
func both[R any](one, other iter.Seq[R]) iter.Seq[R] {
	return flatten(slices.Values([]iter.Seq[R]{one, other}), func(rows iter.Seq[R]) iter.Seq[R] { return rows })
}

var presets = spec[fsm.Preset]{
	name: "presets", about: "The kinds of picture, of the settings in force.", key: "id", size: few,
	fields: []field[fsm.Preset]{
		text("id", "", func(p fsm.Preset) string { return p.ID }),
		text("name", "", func(p fsm.Preset) string { return p.Name }),
		text("description", "", func(p fsm.Preset) string { return p.Description }),
		number("price", "Credits an item.", func(p fsm.Preset) int64 { return p.Price }),
		object("concepts_json", "", func(p fsm.Preset) []string { return p.Concepts }),
		object("protect_json", "", func(p fsm.Preset) []string { return p.Protect }),
		number("template_count", "", func(p fsm.Preset) int { return len(p.Templates) }),
	},
	all: func(v *fsm.View) iter.Seq[fsm.Preset] {
		all := v.Settings().Presets
		return each(slices.Values(slices.Sorted(maps.Keys(all))), func(id string) fsm.Preset { return all[id] })
	},
}

var queue = spec[fsm.ReadyRow]{
	name: "queue", about: "What a worker could be given now. Items that wait for a back-off are in job_items_log.", key: "job_id,idx", size: some,
	fields: []field[fsm.ReadyRow]{
		text("job_id", "", func(r fsm.ReadyRow) string { return r.Job }),
		number("idx", "", func(r fsm.ReadyRow) int { return r.Idx }),
		text("user_id", "", func(r fsm.ReadyRow) string { return r.User }),
		text("preset", "", func(r fsm.ReadyRow) string { return r.Preset }),
		text("class", "The plan that its user was on when it came.", func(r fsm.ReadyRow) string { return r.Class }),
		deadline("ready_since", "", func(r fsm.ReadyRow) int64 { return r.Since }),
		flag("alone", "1: it shares its lease with no other item.", func(r fsm.ReadyRow) bool { return r.Alone }),
		number("turn", "The entry that queued its job: a user's own work goes in this order.", func(r fsm.ReadyRow) uint64 { return r.Turn }),
	},
	all: (*fsm.View).AllReady,
}

var leases = spec[fsm.LeaseRow]{
	name: "leases", about: "Grants to workers; ended ones stay for an hour.", key: "lease_id", size: some,
	fields: []field[fsm.LeaseRow]{
		text("lease_id", "", fsm.LeaseRow.ID),
		number("fence", "", func(l fsm.LeaseRow) uint64 { return l.Fence }),
		text("worker_id", "", func(l fsm.LeaseRow) string { return l.Worker }),
		text("job_id", "", func(l fsm.LeaseRow) string { return l.Job }),
		text("user_id", "", func(l fsm.LeaseRow) string { return l.User }),
		text("preset", "", func(l fsm.LeaseRow) string { return l.Preset }),
		object("granted_json", "The items it was granted with.", func(l fsm.LeaseRow) []int { return l.Granted }),
		object("held_json", "The items it still holds.", func(l fsm.LeaseRow) []int { return l.Held }),
		number("attempt", "", func(l fsm.LeaseRow) int { return l.Attempt }),
		deadline("granted_at", "", func(l fsm.LeaseRow) int64 { return l.At }),
		maybe("ended", "done, lost or released; NULL while it lives.", func(l fsm.LeaseRow) string { return l.Ended }),
	},
	all: (*fsm.View).AllLeases,
	paths: []path[fsm.LeaseRow]{{"lease_id", func(v *fsm.View, id string) iter.Seq[fsm.LeaseRow] {
		fence, ok := fsm.ParseLease(id)
		l, found := v.Lease(fence)
		return one(l, ok && found)
	}}},
}

var dead = spec[fsm.DeadLetter]{
	name: "dead", about: "Items that failed more often than they may; listed for 14 days.", key: "job_id,idx", size: some,
	fields: []field[fsm.DeadLetter]{
		text("job_id", "", func(d fsm.DeadLetter) string { return d.Job }),
		number("idx", "", func(d fsm.DeadLetter) int { return d.Idx }),
		text("user_id", "", func(d fsm.DeadLetter) string { return d.User }),
		text("preset", "", func(d fsm.DeadLetter) string { return d.Preset }),
		text("reason", "", func(d fsm.DeadLetter) string { return d.Reason.String() }),
		object("errors_json", "The last five, with their workers.", func(d fsm.DeadLetter) []fsm.Text { return d.Errors }),
		moment("died_at", "", func(d fsm.DeadLetter) int64 { return d.At }),
		deadline("forgotten_at", "", func(d fsm.DeadLetter) int64 { return d.Due }),
	},
	all:   (*fsm.View).AllDead,
	paths: []path[fsm.DeadLetter]{{"job_id", (*fsm.View).DeadOf}},
}

var workers = spec[fsm.Worker]{
	name: "workers", about: "Workers that have been here in the last day.", key: "id", size: few,
	fields: []field[fsm.Worker]{
		text("id", "", func(w fsm.Worker) string { return w.ID }),
		text("state", "active, draining, exiting, quarantined.", func(w fsm.Worker) string { return cmp.Or(string(w.State), "active") }),
		maybe("why", "", func(w fsm.Worker) string { return w.Why.String() }),
		deadline("until", "End of a quarantine.", func(w fsm.Worker) int64 { return w.Until }),
		number("slots", "", func(w fsm.Worker) int { return w.Slots }),
		object("presets_json", "NULL: any.", func(w fsm.Worker) []string { return w.Presets }),
		object("loaded_json", "Presets warm in its memory.", func(w fsm.Worker) []string { return w.Loaded }),
		object("missing_json", "Presets it reported as missing.", func(w fsm.Worker) []string { return w.Missing }),
		maybe("gpu", "", func(w fsm.Worker) string { return w.GPU }),
		number("vram_mb", "", func(w fsm.Worker) int { return w.VRAM }),
		maybe("sdk", "", func(w fsm.Worker) string { return w.SDK }),
		moment("opened_at", "When it last started.", func(w fsm.Worker) int64 { return w.Opened }),
		moment("granted_at", "When it was last given work.", func(w fsm.Worker) int64 { return w.GrantedAt }),
		deadline("seen_at", "", func(w fsm.Worker) int64 { return w.SeenAt }),
		number("faults", "In a row.", func(w fsm.Worker) int { return w.Faults }),
		number("done_items", "Ever.", func(w fsm.Worker) int64 { return w.Done }),
		number("failed_items", "", func(w fsm.Worker) int64 { return w.Failed }),
		number("released_items", "", func(w fsm.Worker) int64 { return w.Release }),
		number("lost_leases", "", func(w fsm.Worker) int64 { return w.Lost }),
	},
	all:   (*fsm.View).AllWorkers,
	paths: []path[fsm.Worker]{{"id", func(v *fsm.View, id string) iter.Seq[fsm.Worker] { return one(v.Worker(id)) }}},
}

var history = spec[fsm.Event]{
	name: "history", about: "Every transition of every job and item.", key: "job_id,log_index,ordinal", size: 50 * many,
	fields: []field[fsm.Event]{
		text("job_id", "", func(e fsm.Event) string { return e.Job }),
		number("log_index", "The entry of the log that it happened in.", func(e fsm.Event) uint64 { return e.Index }),
		number("ordinal", "Its place in that entry.", func(e fsm.Event) uint32 { return e.Ordinal }),
		moment("at", "", func(e fsm.Event) int64 { return e.At }),
		{"idx", Integer, "The item; NULL: the job itself.", func(_ *session, e fsm.Event) any {
			if e.Item == nil {
				return nil
			}
			return int64(*e.Item)
		}},
		maybe("from_status", "NULL of the first.", func(e fsm.Event) string { return string(e.From) }),
		text("to_status", "", func(e fsm.Event) string { return string(e.To) }),
		maybe("actor", "Who caused it.", func(e fsm.Event) string { return e.By }),
		maybe("detail", "", func(e fsm.Event) string { return e.Detail.String() }),
	},
	all: (*fsm.View).AllHistory,
	paths: []path[fsm.Event]{{"job_id", func(v *fsm.View, job string) iter.Seq[fsm.Event] {
		return v.History(job, fsm.Mark{})
	}}},
}

var audit = spec[fsm.Audited]{
	name: "audit", about: "What operators did or were refused, for 400 days.", key: "id", size: some,
	fields: []field[fsm.Audited]{
		text("id", "", func(a fsm.Audited) string { return fmt.Sprintf("a_%x-%x", a.Index, a.Ordinal) }),
		moment("at", "", func(a fsm.Audited) int64 { return a.At }),
		text("who", "Name of the token.", func(a fsm.Audited) string { return a.Who }),
		text("action", "", func(a fsm.Audited) string { return a.Action }),
		maybe("subject", "", func(a fsm.Audited) string { return a.Subject }),
		maybe("detail", "", func(a fsm.Audited) string { return a.Detail.String() }),
		maybe("code", "Of the refusal; NULL: it was done.", func(a fsm.Audited) string { return string(a.Code) }),
		maybe("request_id", "", func(a fsm.Audited) string { return a.Request }),
		number("log_index", "", func(a fsm.Audited) uint64 { return a.Index }),
	},
	all: func(v *fsm.View) iter.Seq[fsm.Audited] { return v.AuditAfter(fsm.Mark{}) },
}

var objects = spec[fsm.Object]{
	name: "objects", about: "Published objects; their bytes are files on the nodes.", key: "bucket,key", size: 10 * many,
	fields: []field[fsm.Object]{
		text("bucket", "", func(o fsm.Object) string { return o.Bucket }),
		text("key", "", func(o fsm.Object) string { return o.Key }),
		number("size", "Bytes.", func(o fsm.Object) int64 { return o.Size }),
		maybe("content_type", "", func(o fsm.Object) string { return o.ContentType }),
		text("sha256", "", func(o fsm.Object) string { return hex.EncodeToString(o.SHA256) }),
		text("etag", "", func(o fsm.Object) string { return hex.EncodeToString(o.MD5) }),
		object("nodes_json", "Nodes that held it when it was acknowledged.", func(o fsm.Object) []string { return o.Nodes }),
		moment("created_at", "", func(o fsm.Object) int64 { return o.At }),
	},
	all: func(v *fsm.View) iter.Seq[fsm.Object] { return v.ObjectsIn("") },
	paths: []path[fsm.Object]{
		{"key", func(v *fsm.View, key string) iter.Seq[fsm.Object] { return one(v.Object(v.Bucket(), key)) }},
		{"bucket", (*fsm.View).ObjectsIn},
	},
}

// planRow is a plan by its name.
type planRow struct {
	name string
	fsm.Plan
}

var plans = spec[planRow]{
	name: "plans", about: "What users may do at once, of the settings in force.", key: "id", size: few,
	fields: []field[planRow]{
		text("id", "", func(p planRow) string { return p.name }),
		number("max_concurrency", "Open jobs.", func(p planRow) int { return p.MaxConcurrency }),
		number("max_rule_slots", "", func(p planRow) int { return p.MaxRuleSlots }),
		number("max_items", "In one job.", func(p planRow) int { return p.MaxItems }),
		number("start_credits", "", func(p planRow) int64 { return p.StartCredits }),
		number("weight", "Share of the workers, relative.", func(p planRow) int64 { return p.Weight }),
		number("max_leased", "Items in workers' hands at once.", func(p planRow) int { return p.MaxLeased }),
	},
	all: func(v *fsm.View) iter.Seq[planRow] {
		all := v.Settings().Plans
		return each(slices.Values(slices.Sorted(maps.Keys(all))), func(name string) planRow { return planRow{name, all[name]} })
	},
}

var settings = spec[fsm.Settings]{
	name: "settings", about: "Versions of the replicated settings.", key: "version", size: few,
	fields: []field[fsm.Settings]{
		number("version", "", func(s fsm.Settings) uint64 { return s.Version }),
		{"in_force", Integer, "1: new jobs are created under it.", func(s *session, r fsm.Settings) any {
			return bit(s.view.SettingsVersion() == r.Version)
		}},
		text("bucket", "", func(s fsm.Settings) string { return s.Bucket }),
		number("plan_count", "", func(s fsm.Settings) int { return len(s.Plans) }),
		number("preset_count", "", func(s fsm.Settings) int { return len(s.Presets) }),
		number("queue_depth", "Ready items before execute is refused.", func(s fsm.Settings) int { return s.QueueDepth }),
		number("max_upload", "Bytes.", func(s fsm.Settings) int64 { return s.MaxUpload }),
	},
	all: (*fsm.View).AllSettings,
}

var members = spec[fsm.Member]{
	name: "members", about: "Nodes that have said who they are.", key: "id", size: few,
	fields: []field[fsm.Member]{
		text("id", "", func(m fsm.Member) string { return m.ID }),
		text("http", "Public host and port.", func(m fsm.Member) string { return m.HTTP }),
		maybe("addr", "Cluster host and port.", func(m fsm.Member) string { return m.Addr }),
		text("version", "Of its binary.", func(m fsm.Member) string { return m.Version }),
		number("level", "The newest feature level it understands.", func(m fsm.Member) uint64 { return m.Level }),
		moment("since", "", func(m fsm.Member) int64 { return m.Since }),
		flag("draining", "", func(m fsm.Member) bool { return m.Draining }),
	},
	all: func(v *fsm.View) iter.Seq[fsm.Member] { return slices.Values(v.Members()) },
}

// columnRow is a column of some table.
type columnRow struct {
	table *Table
	Column
	position int
}

var schema = spec[columnRow]{
	name: "schema", about: "The tables and columns that there are.", key: "table_name,column_name", size: few,
	fields: []field[columnRow]{
		text("table_name", "", func(c columnRow) string { return c.table.Name }),
		text("column_name", "", func(c columnRow) string { return c.Name }),
		text("type", "", func(c columnRow) string { return string(c.Kind) }),
		number("position", "From 0.", func(c columnRow) int { return c.position }),
		flag("is_key", "1: part of what tells rows apart.", func(c columnRow) bool { return slices.Contains(c.table.Key, c.Name) }),
		flag("is_lookup", "1: equality with a value is looked up, not searched for.", func(c columnRow) bool { return slices.Contains(c.table.Lookup, c.Name) }),
		maybe("about", "", func(c columnRow) string { return strings.TrimSpace(c.About) }),
		text("table_about", "", func(c columnRow) string { return c.table.About }),
	},
	all: func(*fsm.View) iter.Seq[columnRow] {
		return func(yield func(columnRow) bool) {
			for _, t := range Tables {
				for i, c := range t.Columns {
					if !yield(columnRow{t, c, i}) {
						return
					}
				}
			}
		}
	},
}

// Archive gives what has left the state of a view for the archive: all of it, or with
// a job, a user or a segment's number only theirs. Files are not this room's, so
// whoever has them passes the functions. An error in between is a segment that cannot
// be read.
type Archive struct {
	Jobs     func(ctx context.Context, v *fsm.View, job string, segment uint64) iter.Seq2[fsm.ArchivedJob, error]
	Bookings func(ctx context.Context, v *fsm.View, user string, segment uint64) iter.Seq2[fsm.ArchivedBooking, error]
}

// unreadable carries an error of the archive through a walk.
type unreadable struct{ err error }

// onSegment is the lookup by a segment's number, the others those by a name.
const (
	onJob     = "job_id"
	onUser    = "user_id"
	onSegment = "segment"
)

// archived gives the records of the archive that a path asks for: by a name, by a
// segment's number, or all.
func archived[R any](s *session, on, at string, all func(context.Context, *fsm.View, string, uint64) iter.Seq2[R, error]) iter.Seq[R] {
	return func(yield func(R) bool) {
		name, segment := "", uint64(0)
		switch on {
		case onSegment:
			n, err := strconv.ParseUint(at, 10, 64)
			if segment = n; err != nil || n == 0 {
				return // equal to no number that there is
			}
		case onJob, onUser:
			if name = at; name == "" {
				return
			}
		}
		for r, err := range all(s.ctx, s.view, name, segment) {
			if err != nil {
				panic(unreadable{err})
			}
			if !yield(r) {
				return
			}
		}
	}
}

// inArchive is a walk over rows that jobs of the archive have.
func inArchive[R any](rows func(fsm.ArchivedJob) iter.Seq[R]) func(s *session, on, at string) iter.Seq[R] {
	return func(s *session, on, at string) iter.Seq[R] { return flatten(archived(s, on, at, s.archive.Jobs), rows) }
}

// lifted are the columns of another table, whose rows are a part of these, but for those named.
func lifted[R, P any](fields []field[P], part func(R) P, but ...string) (out []field[R]) {
	for _, f := range fields {
		if !slices.Contains(but, f.name) {
			out = append(out, field[R]{f.name, f.kind, f.about, func(s *session, r R) any { return f.of(s, part(r)) }})
		}
	}
	return out
}

// archivedLookups are those of each table of the archive.
func archivedLookups[R any]() []path[R] { return []path[R]{{on: onJob}, {on: onSegment}} }

var archivedJobs = spec[fsm.ArchivedJob]{
	name: "archived_jobs", about: "Jobs that have left the state for the archive, with the columns of jobs_log but for deadline.", key: "job_id", size: many,
	fields: append(lifted(jobs.fields, func(j fsm.ArchivedJob) *jobRow { return &jobRow{j.Job.Line(), &j.Job} }, "error", "deadline"),
		maybe("error", "Why it failed or was canceled, where something is to be said.", func(j fsm.ArchivedJob) string {
			for _, e := range slices.Backward(j.Steps) {
				if e.Item == nil {
					return e.Detail.String()
				}
			}
			return ""
		}),
		number("segment", "That it was read from.", func(j fsm.ArchivedJob) uint64 { return j.Segment.Number }),
	),
	archived: inArchive(func(j fsm.ArchivedJob) iter.Seq[fsm.ArchivedJob] { return one(j, true) }),
	paths:    archivedLookups[fsm.ArchivedJob](),
}

// pastItem is an item of a job of the archive, pastStep a transition.
type (
	pastItem struct {
		itemRow
		of fsm.ArchivedJob
	}
	pastStep struct {
		fsm.Event
		segment uint64
	}
)

var archivedItems = spec[pastItem]{
	name: "archived_items", about: "Their pictures, with the columns of job_items_log but for place, lease_id and ready_at.", key: "job_id,idx", size: 10 * many,
	fields: append(lifted(items.fields, func(r pastItem) itemRow { return r.itemRow }, "input_key", "place", "lease_id", "ready_at"),
		text("input_key", "", func(r pastItem) string { return cmp.Or(r.Input, r.of.Job.InputKey(r.Idx)) }),
		number("segment", "", func(r pastItem) uint64 { return r.of.Segment.Number }),
	),
	archived: inArchive(func(j fsm.ArchivedJob) iter.Seq[pastItem] {
		return each(slices.Values(j.Items), func(it fsm.Item) pastItem { return pastItem{itemRow{j.Job.ID, it}, j} })
	}),
	paths: archivedLookups[pastItem](),
}

var archivedSteps = spec[pastStep]{
	name: "archived_steps", about: "Their transitions and those of their items, with the columns of history.", key: "job_id,log_index,ordinal", size: 50 * many,
	fields: append(lifted(history.fields, func(r pastStep) fsm.Event { return r.Event }),
		number("segment", "", func(r pastStep) uint64 { return r.segment }),
	),
	archived: inArchive(func(j fsm.ArchivedJob) iter.Seq[pastStep] {
		return each(slices.Values(j.Steps), func(e fsm.Event) pastStep { return pastStep{e, j.Segment.Number} })
	}),
	paths: archivedLookups[pastStep](),
}

var archivedBilling = spec[fsm.ArchivedBooking]{
	name: "archived_billing_events", about: "Bookings that have left the state for the archive, with the columns of billing_events, which has a row brought-forward for a user's.", key: "id", size: many,
	fields: append(lifted(billing.fields, func(b fsm.ArchivedBooking) fsm.LedgerEntry { return b.LedgerEntry }),
		number("segment", "", func(b fsm.ArchivedBooking) uint64 { return b.Segment }),
	),
	archived: func(s *session, on, at string) iter.Seq[fsm.ArchivedBooking] {
		return archived(s, on, at, s.archive.Bookings)
	},
	paths: []path[fsm.ArchivedBooking]{{on: onUser}, {on: onSegment}},
}

var segments = spec[fsm.ArchiveSegment]{
	name: "segments", about: "The files of the archive; the object of one is in bucket _archive under its key.", key: "number", size: some,
	fields: []field[fsm.ArchiveSegment]{
		number("number", "From 1, in the order they came.", func(s fsm.ArchiveSegment) uint64 { return s.Number }),
		text("key", "", func(s fsm.ArchiveSegment) string { return s.Key }),
		number("bytes", "", func(s fsm.ArchiveSegment) int64 { return s.Bytes }),
		text("sha256", "", func(s fsm.ArchiveSegment) string { return hex.EncodeToString(s.SHA256) }),
		number("jobs", "That moved into it.", func(s fsm.ArchiveSegment) int { return s.Archived }),
		number("bookings", "Likewise.", func(s fsm.ArchiveSegment) int { return s.Bookings }),
		moment("from_created_at", "When the first of its jobs was created, or of its bookings made.", func(s fsm.ArchiveSegment) int64 { return s.From }),
		moment("to_created_at", "And the last.", func(s fsm.ArchiveSegment) int64 { return s.To }),
		moment("archived_at", "When the first of them left the state.", func(s fsm.ArchiveSegment) int64 { return s.At }),
	},
	all: (*fsm.View).Segments,
}
