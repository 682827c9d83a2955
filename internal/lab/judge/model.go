package judge

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// rules of the sequential machine, written from the wire contract and not from the program. step says whether an operation may
// have come to what it came to in this state, and what the state is then. It sees only what [History.telling] leaves.
func (m *model) step(s state, o *Op) (bool, state) {
	switch o.Kind {
	case ReadMe, ReadJob, ReadJobs, ReadRules:
		return m.read(s, o)
	case MakeRule, DropRule:
		return m.rule(s, o)
	case Grant:
		return m.grant(s, o)
	case Create:
		return m.create(s, o)
	}
	j, known := s.find(o.Job)
	if !known {
		return o.Code == Unknown, s
	}
	switch o.Kind {
	case Upload:
		j.inputs |= 1 << o.Idx
		return true, s.with(j)
	case Lease:
		if !j.working() || slices.ContainsFunc(o.Results, func(r Result) bool { return !j.has(r.Idx) || j.items[r.Idx] != 'p' }) {
			return false, s
		}
		j.status = 'r'
		return true, s.with(j)
	case Die:
		if !j.working() || j.items[o.Idx] != 'p' {
			return false, s
		}
		return true, s.conclude(j, o.Idx, 'f')
	case Report, Callback:
		return m.result(s, j, o)
	}
	return m.command(s, j, o)
}

// model is the machine for one account.
type model struct{ Account }

// told maps a state's answer to what was said: an operation that succeeds here may be acknowledged or unknown; one that is
// refused here may have been refused with that code, or be unknown.
func told(o *Op, want string) bool { return o.Code == Unknown || o.Code == want }

// silent says whether a refusal tells nothing of the state.
func silent(code string) bool {
	switch code {
	case "UNAVAILABLE", "STORAGE_FULL", "QUEUE_FULL", "RATE_LIMITED", "DIVERGED", "LEASE_LOST":
		return true
	}
	return false
}

func (m *model) grant(s state, o *Op) (bool, state) {
	if s.credits+o.Amount < 0 {
		return told(o, "VALIDATION_FAILED"), s
	}
	s.credits += o.Amount
	return told(o, "") && (o.Code == Unknown || o.Credits == s.credits), s.seal()
}

func (m *model) create(s state, o *Op) (bool, state) {
	switch {
	case o.Amount > m.MaxItems:
		return told(o, "ITEM_LIMIT"), s
	case s.active() >= m.MaxJobs:
		return told(o, "CONCURRENCY_LIMIT"), s
	case s.credits < o.Amount:
		return told(o, "INSUFFICIENT_CREDITS"), s
	}
	s.credits -= o.Amount
	id := o.Job
	if id == "" { // nobody knows its name
		id = "?" + strconv.FormatInt(o.Call, 10)
	}
	return told(o, ""), s.with(jobState{id: id, status: 'c', items: strings.Repeat("p", int(o.Amount))})
}

func (m *model) rule(s state, o *Op) (bool, state) {
	has := slices.Contains(s.rules, o.Rule)
	switch {
	case o.Kind == DropRule && !has:
		return told(o, "RULE_NOT_FOUND"), s
	case o.Kind == DropRule:
		return told(o, ""), s.withoutRule(o.Rule)
	case len(s.rules) >= m.MaxRules:
		return told(o, "RULE_SLOT_LIMIT"), s
	}
	return told(o, ""), s.withRule(cmp.Or(o.Rule, "?"+strconv.FormatInt(o.Call, 10)))
}

// command is what a user does to a job.
func (m *model) command(s state, j jobState, o *Op) (bool, state) {
	const wrong = "JOB_INVALID_TRANSITION"
	switch {
	case o.Kind == Confirm && j.status != 'c', o.Kind == Execute && j.status != 'u', o.Kind == Cancel && !j.open():
		return told(o, wrong), s
	case o.Kind == Confirm && !j.whole():
		return told(o, "UPLOAD_INCOMPLETE"), s
	case o.Kind == Cancel:
		return told(o, ""), s.end(j, 'C', 'c')
	case o.Kind == Confirm:
		j.status = 'u'
	case o.Kind == Execute:
		j.status = 'q'
	}
	return told(o, ""), s.with(j)
}

// result is what a worker says of items: each is final once.
func (m *model) result(s state, j jobState, o *Op) (bool, state) {
	if o.Kind == Callback && !j.working() && j.has(o.Results[0].Idx) && j.items[o.Results[0].Idx] == 'p' {
		return told(o, "JOB_INVALID_TRANSITION"), s
	}
	processed := 0
	for _, r := range o.Results {
		if !j.has(r.Idx) || j.items[r.Idx] != 'p' || !j.working() {
			continue
		}
		what := byte('f')
		if r.Done {
			what = 'd'
		}
		processed++
		s = s.conclude(j, r.Idx, what)
		j, _ = s.find(j.id)
	}
	if o.Code == Unknown {
		return true, s
	}
	return o.Code == "" && processed == o.Processed && (o.Status == "" || o.Status == statusOf[j.status]), s
}

func (j jobState) has(idx int) bool { return idx >= 0 && idx < len(j.items) }

// read compares what was seen with the state. A job that a worker has taken is running for all who look later, though the
// worker's own word of it may come late: who looks is the first to know.
func (m *model) read(s state, o *Op) (bool, state) {
	if o.Code != "" {
		return false, s
	}
	switch o.Kind {
	case ReadMe:
		return o.Credits == s.credits && o.Active == s.active() && o.Slots == len(s.rules), s
	case ReadRules:
		return slices.EqualFunc(o.Rules, s.rules, func(seen, is string) bool { return seen == is || is[0] == '?' }), s
	case ReadJobs:
		if len(o.Jobs) != len(s.jobs) {
			return false, s
		}
	}
	for _, seen := range o.Jobs {
		j, known := s.find(seen.ID)
		if !known {
			return false, s
		}
		if j.status == 'q' && seen.Status == "running" {
			j.status = 'r'
			s = s.with(j)
		}
		if statusOf[j.status] != seen.Status || j.count('d') != seen.Done || j.count('f') != seen.Failed || seen.Items != "" && seen.Items != j.items {
			return false, s
		}
	}
	return true, s
}

// state is a user with its jobs and rules. It is never changed, only replaced.
type state struct {
	credits int64
	jobs    []jobState // sorted by id
	rules   []string   // sorted
	key     string     // says the same as all of the above
}

// jobState is a job. Its status is one of the letters c u q r, and D F C at the end.
type jobState struct {
	id     string
	status byte
	inputs uint64 // a bit for each input that is there
	items  string // p d f c
}

const ended = "DFC"

func (j jobState) open() bool { return !strings.ContainsRune(ended, rune(j.status)) }

// working says whether the job takes results.
func (j jobState) working() bool { return j.status == 'q' || j.status == 'r' }

func (j jobState) count(what byte) int { return strings.Count(j.items, string(what)) }

func (j jobState) whole() bool { return j.inputs == 1<<len(j.items)-1 }

// statusOf is a letter's word in the API.
var statusOf = map[byte]string{'c': "created", 'u': "uploaded", 'q': "queued", 'r': "running", 'D': "done", 'F': "failed", 'C': "canceled"}

// seal gives the state its key.
func (s state) seal() state {
	var b strings.Builder
	fmt.Fprintf(&b, "%d", s.credits)
	for _, j := range s.jobs {
		fmt.Fprintf(&b, "|%s%c%x%s", j.id, j.status, j.inputs, j.items)
	}
	for _, r := range s.rules {
		b.WriteString("/" + r)
	}
	s.key = b.String()
	return s
}

func (s state) active() (n int) {
	for _, j := range s.jobs {
		if j.open() {
			n++
		}
	}
	return n
}

func (s state) find(id string) (jobState, bool) {
	for _, j := range s.jobs {
		if j.id == id {
			return j, true
		}
	}
	return jobState{}, false
}

// with replaces a job, or adds it.
func (s state) with(j jobState) state {
	s.jobs = slices.Clone(s.jobs)
	if at := slices.IndexFunc(s.jobs, func(o jobState) bool { return o.id == j.id }); at >= 0 {
		s.jobs[at] = j
	} else {
		s.jobs = append(s.jobs, j)
		sort.Slice(s.jobs, func(i, j int) bool { return s.jobs[i].id < s.jobs[j].id })
	}
	return s.seal()
}

// end takes a job to its end, whose open items become what; the price of all that is not done comes back.
func (s state) end(j jobState, status, what byte) state {
	j.status, j.items = status, strings.ReplaceAll(j.items, "p", string(what))
	s.credits += int64(len(j.items) - j.count('d'))
	return s.with(j)
}

// conclude makes an item final, and ends the job with the last one.
func (s state) conclude(j jobState, idx int, what byte) state {
	j.items = j.items[:idx] + string(what) + j.items[idx+1:]
	if j.status == 'q' {
		j.status = 'r'
	}
	switch {
	case j.count('p') > 0:
		return s.with(j)
	case j.count('d') > 0:
		return s.end(j, 'D', 'f')
	}
	return s.end(j, 'F', 'f')
}

func (s state) withRule(id string) state {
	s.rules = append(slices.Clone(s.rules), id)
	slices.Sort(s.rules)
	return s.seal()
}

func (s state) withoutRule(id string) state {
	s.rules = slices.DeleteFunc(slices.Clone(s.rules), func(r string) bool { return r == id })
	return s.seal()
}

// Kind is what an operation does.
type Kind string

// The operations.
const (
	Grant    Kind = "grant"     // credits, or takes them
	Create   Kind = "create"    // a job
	Upload   Kind = "upload"    // an input
	Confirm  Kind = "confirm"   // that all are there
	Execute  Kind = "execute"   // a job
	Cancel   Kind = "cancel"    // a job
	Lease    Kind = "lease"     // items, by a worker
	Report   Kind = "report"    // results under a lease
	Callback Kind = "callback"  // one result, the old way
	MakeRule Kind = "make-rule" //
	DropRule Kind = "drop-rule" //
	Die      Kind = "die"       // an item that failed by itself, in the auditor's words

	ReadMe    Kind = "read-me"
	ReadJob   Kind = "read-job"
	ReadJobs  Kind = "read-jobs"
	ReadRules Kind = "read-rules"
)

// Unknown is the code of an operation whose outcome is not known. An empty code is an acknowledgement, any other a refusal's.
const Unknown = "?"

// Never is when an operation returns whose outcome is not known.
const Never = math.MaxInt64

// Result is what a worker says of an item.
type Result struct {
	Idx  int  `json:"idx"`
	Done bool `json:"done"` // else it failed
}

// JobSeen is a job as a read shows it.
type JobSeen struct {
	ID     string `json:"id"`
	Status string `json:"status"`
	Done   int    `json:"done"`
	Failed int    `json:"failed"`
	Items  string `json:"items,omitempty"` // a letter for each: p open, d done, f failed, c canceled
}

// Op is one operation: what was asked, when, and what came of it.
type Op struct {
	Kind   Kind   `json:"kind"`
	Client int    `json:"client"`
	Node   string `json:"node"` // that was asked last
	Call   int64  `json:"call"` // ns since the campaign began
	Return int64  `json:"return"`
	Code   string `json:"code"` // "": acknowledged

	Job     string   `json:"job,omitempty"` // of an acknowledged Create: its answer
	Rule    string   `json:"rule,omitempty"`
	Amount  int64    `json:"amount,omitempty"` // Grant: credits; Create: items
	Idx     int      `json:"idx,omitempty"`    // Upload, Die
	Results []Result `json:"results,omitempty"`

	Processed int       `json:"processed,omitempty"`
	Status    string    `json:"status,omitempty"` // Report: of the job
	Credits   int64     `json:"credits,omitempty"`
	Active    int       `json:"active,omitempty"`
	Slots     int       `json:"slots,omitempty"`
	Jobs      []JobSeen `json:"jobs,omitempty"`
	Rules     []string  `json:"rules,omitempty"`
}

// Reads says whether the operation can have no effect.
func (o *Op) Reads() bool {
	switch o.Kind {
	case ReadMe, ReadJob, ReadJobs, ReadRules:
		return true
	}
	return false
}

// Account is a user as it was before the history's first operation.
type Account struct {
	User     string `json:"user"`
	Credits  int64  `json:"credits"`
	MaxJobs  int    `json:"max_jobs"` // open at once
	MaxRules int    `json:"max_rules"`
	MaxItems int64  `json:"max_items"`
}

// History is what one user's clients and workers saw.
type History struct {
	Account Account `json:"account"`
	Ops     []Op    `json:"ops"`
}
