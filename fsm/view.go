package fsm

import (
	"iter"
	"slices"

	"github.com/akfldk1028/stoker/store"
)

// View is the state at one index, frozen. Close it. What its methods return is the caller's own: they read the tables, which give
// copies, or copy what they give of a cache.
type View struct {
	*store.View
	meta *meta // the cache's
}

// View opens a view of what has been applied.
func (m *Machine) View() *View { return viewOf(m.store.View()) }

func viewOf(v *store.View) *View {
	mt := metaCache.Find(v, metaKey)
	if mt == nil {
		mt = new(meta)
	}
	return &View{View: v, meta: mt}
}

// Index is the last entry the view has seen.
func (v *View) Index() uint64 { return v.meta.Index }

// Epoch is the life of the cluster the view is of; 0 before Genesis.
func (v *View) Epoch() uint64 { return v.meta.Epoch }

// ClusterID is the name Genesis gave.
func (v *View) ClusterID() string { return v.meta.ClusterID }

// Clock is the machine's clock, Wall the wall clock of the leader at that entry;
// both in ns. Their difference turns a deadline into a time for people.
func (v *View) Clock() int64 { return v.meta.Clock }

// Wall is the leader's wall clock at the last entry, ns since 1970.
func (v *View) Wall() int64 { return v.meta.Wall }

// Hash is the running hash over entries and outcomes at the view's index.
func (v *View) Hash() [32]byte { return v.meta.Hash }

// Fence is the last one handed out.
func (v *View) Fence() uint64 { return v.meta.Fence }

// Waiting is the number of ready items by preset.
func (v *View) Waiting() map[string]int { return byPreset(v.meta.Waiting) }

// current is what Settings returns, from the cache: it does not leave the package.
func (v *View) current() Settings {
	s, _ := settingsCache.Get(v, store.Uint(v.meta.SettingsVersion))
	return s
}

// Settings are those in force. To read them takes some microseconds; the values that requests need have methods of their own.
func (v *View) Settings() Settings {
	s, _ := settings.Get(v, store.Uint(v.meta.SettingsVersion))
	return s
}

// SettingsVersion is the number of those in force.
func (v *View) SettingsVersion() uint64 { return v.meta.SettingsVersion }

// Plan finds one of the settings in force.
func (v *View) Plan(name string) (Plan, bool) {
	p, ok := v.current().Plans[name]
	return p, ok
}

// Preset finds one of the settings in force.
func (v *View) Preset(id string) (Preset, bool) {
	p, ok := v.current().Presets[id]
	p.Concepts, p.Protect, p.Templates = slices.Clone(p.Concepts), slices.Clone(p.Protect), slices.Clone(p.Templates)
	return p, ok
}

// Bucket is where the app's pictures are.
func (v *View) Bucket() string { return v.current().Bucket }

// LeaseTTL and FirstContact are Settings.LeaseTTL and Settings.FirstContact, in ns.
func (v *View) LeaseTTL() int64 { return v.current().LeaseTTL }

// FirstContact see LeaseTTL.
func (v *View) FirstContact() int64 { return v.current().FirstContact }

// TokenLife is how long a token of the app lives, in ns.
func (v *View) TokenLife() int64 { return v.current().TokenLife }

// Replicas is on how many nodes each object is in the end; 0: on all, three at most.
func (v *View) Replicas() int { return v.current().Replicas }

// Members are the nodes that have said who they are, by id.
func (v *View) Members() []Member { return values(members.Scan(v, "")) }

// Removed are the node ids that were removed and may never come back.
func (v *View) Removed() []string { return keyNames(graves.Scan(v, "")) }

// JoinTokens are those that have not expired, used ones included.
func (v *View) JoinTokens() []JoinToken { return values(joinTokens.Scan(v, "")) }

// Autopilot is what the leader may do about members by itself.
func (v *View) Autopilot() Autopilot {
	a, _ := autopilots.Get(v, autopilotKey)
	return a
}

// User finds a user.
func (v *View) User(id string) (User, bool) { return users.Get(v, store.Str(id)) }

// Users gives the users by id, from after one (empty: from the first); with a
// plan only those on it.
func (v *View) Users(plan, after string) iter.Seq[User] {
	from := keyOrAll(after)
	if plan == "" {
		return only(users.ScanAfter(v, "", from))
	}
	p := store.Str(plan)
	if after != "" {
		from = usersByPlan.Pos(p, from)
	}
	return only(usersByPlan.ScanAfter(v, p, from))
}

// Mark is a position in a ledger or history: (index of the entry, ordinal in it).
type Mark struct {
	Index   uint64 `cbor:"1,keyasint"`
	Ordinal uint32 `cbor:"2,keyasint,omitempty"`
}

func (p Mark) key(of store.Key) store.Key {
	if p == (Mark{}) {
		return ""
	}
	return of.Uint(p.Index).Uint(uint64(p.Ordinal))
}

// Ledger gives a user's entries, newest first, from before a mark (zero: the newest).
func (v *View) Ledger(user string, before Mark) iter.Seq[LedgerEntry] {
	p := store.Str(user)
	return only(ledger.Backward(v, p, before.key(p)))
}

// Rule finds a user's rule.
func (v *View) Rule(user, id string) (Rule, bool) { return rules.Get(v, ruleKey(user, id)) }

// Rules gives all rules of a user.
func (v *View) Rules(user string) []Rule { return values(rules.Scan(v, store.Str(user))) }

// Job finds a job, whoever's it is.
func (v *View) Job(id string) (Job, bool) { return jobs.Get(v, store.Str(id)) }

// Jobs gives a user's jobs, newest first, from before a mark (zero: the newest).
func (v *View) Jobs(user string, before Mark) iter.Seq[Job] {
	p := store.Str(user)
	return only(jobsByUser.Backward(v, p, jobsByUser.Pos(before.key(p), "")))
}

// Items gives a job's items in order.
func (v *View) Items(job string) []Item {
	j, _ := v.Job(job)
	return slices.AppendSeq(make([]Item, 0, j.Total), j.items(v))
}

// Item finds one item of a job.
func (v *View) Item(job string, idx int) (Item, bool) {
	j, _ := v.Job(job)
	return j.item(v, idx)
}

// Object finds a published object.
func (v *View) Object(bucket, key string) (Object, bool) {
	return objects.Get(v, objectKey(bucket, key))
}

// Staged finds an object uploaded under a grant and not published yet.
func (v *View) Staged(bucket, key string, fence uint64) (Object, bool) {
	return staged.Get(v, objectKey(bucket, key).Uint(fence))
}

// Objects gives all that refers to a blob: what is published or staged, and the
// parts of uploads that are not completed. What came in several parts is given
// as that many objects, each with the blob, size and hash of its part. A blob that it leaves out is collected.
func (v *View) Objects() iter.Seq[Object] {
	return func(yield func(Object) bool) {
		for _, t := range []*store.Table[Object]{objects, staged} {
			for _, o := range t.Scan(v, "") {
				for _, p := range o.Pieces() {
					if !yield(p) {
						return
					}
				}
			}
		}
		for _, u := range uploads.Scan(v, "") {
			for _, p := range uploadParts.Scan(v, store.Str(u.ID)) {
				if !yield(u.piece(p.Segment)) {
					return
				}
			}
		}
	}
}

// Lease finds a lease by its fence, ended ones for an hour.
func (v *View) Lease(fence uint64) (LeaseRow, bool) { return leases.Get(v, store.Uint(fence)) }

// Granted finds the live grant that a worker's poll was answered with, nil if there is none.
func (v *View) Granted(worker, poll string) *Grant {
	g := regrant(v, Want{Worker: worker, Poll: poll})
	g.describe(v, v.Level())
	return g
}

// LiveLeases gives the leases that have not ended.
func (v *View) LiveLeases() []LeaseRow { return liveLeases(v) }

// Dropped lists the items of a lease that its holder should stop working on:
// they were taken from it, and not by its own word.
func (v *View) Dropped(l LeaseRow) []int {
	var out []int
	for _, idx := range l.Granted {
		if !slices.Contains(l.Held, idx) && !slices.Contains(l.Answered, idx) {
			out = append(out, idx)
		}
	}
	return out
}

// Lost says whether a lease's holder may send nothing more under it.
func (l LeaseRow) Lost() bool { return l.Ended == endedLost || l.Ended == endedReleased }

// MayPut says whether an upload of the object would be taken: asked before its
// bytes are received, decided when they are recorded.
func (v *View) MayPut(o Object) error { return v.MayPutFrom(o, "") }

// MayPutFrom is MayPut for an upload by [PutObject.Uploader].
func (v *View) MayPutFrom(o Object, uploader string) error {
	o.Fence = grantOf(v, v.Level(), o)
	return mayPutFrom(v, v.current(), v.Level(), o, uploader).err()
}

// MaxUpload is how many bytes an upload to a key may have.
func (v *View) MaxUpload(key string) int64 { return maxUpload(v, v.current(), v.Level(), key) }

// Counts are sizes for the operator's eyes.
type Counts struct {
	Live  int            // leases
	Ready map[string]int // by preset
	Dead  int
}

// Counts counts.
func (v *View) Counts() Counts {
	return Counts{Live: v.Live(), Ready: v.Waiting(), Dead: dead.Len(v, "")}
}

// Live is the number of leases that have not ended.
func (v *View) Live() int { return leasesByWorker.Len(v, "") }

// NextTimer is the machine clock of the earliest deadline, 0 if there is none.
func (v *View) NextTimer() int64 { return nextTimer(v) }

func values[V any](rows iter.Seq2[store.Key, V]) []V {
	out := []V{}
	for _, v := range rows {
		out = append(out, v)
	}
	return out
}

func only[V any](rows iter.Seq2[store.Key, V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		rows(func(_ store.Key, v V) bool { return yield(v) })
	}
}

// mapped yields what f makes of each row.
func mapped[V, W any](rows iter.Seq2[store.Key, V], f func(store.Key, V) W) iter.Seq[W] {
	return func(yield func(W) bool) {
		rows(func(k store.Key, v V) bool { return yield(f(k, v)) })
	}
}

// firstRow returns the first of the rows, and reads no other.
func firstRow[V any](rows iter.Seq2[store.Key, V]) (none V, ok bool) {
	for _, v := range rows {
		return v, true
	}
	return none, false
}

// keyNames returns the string that each row's key begins with.
func keyNames[V any](rows iter.Seq2[store.Key, V]) []string {
	out := []string{}
	for k := range rows {
		name, _ := k.PopStr()
		out = append(out, name)
	}
	return out
}

// keyOrAll returns the key of a name. For "" it is the empty key: the prefix of all rows, and the place before the first.
func keyOrAll(name string) store.Key {
	if name == "" {
		return ""
	}
	return store.Str(name)
}

// indexBy declares an index in which every row has one key.
func indexBy[V any](t *store.Table[V], name string, key func(V) store.Key) *store.Index[V] {
	return store.NewIndexBy(t, name, key)
}

// anyTable is a table, whatever its rows are.
type anyTable interface {
	Name() string
	Raw(r store.Reader, prefix store.Key) iter.Seq2[store.Key, []byte]
	Delete(tx *store.Tx, k store.Key)
}

// deleteAll deletes the rows under a prefix.
func deleteAll(tx *Tx, t anyTable, prefix store.Key) {
	for k := range t.Raw(tx, prefix) {
		t.Delete(tx.Tx, k)
	}
}

// What follows walks whole tables, for whoever looks for what nobody foresaw.
// Each walk sees the view's state and may end at any row.

// AllUsers gives every user, by id.
func (v *View) AllUsers() iter.Seq[User] { return only(users.Scan(v, "")) }

// AllRules gives every rule, by user and id.
func (v *View) AllRules() iter.Seq[Rule] { return only(rules.Scan(v, "")) }

// RuleByID finds a rule, whoever's it is.
func (v *View) RuleByID(id string) iter.Seq[Rule] { return only(rulesByID.Scan(v, store.Str(id))) }

// JobLine is the part of a Job that a walk over all of them reads quickly.
type JobLine struct {
	ID        string `cbor:"1,keyasint"`
	User      string `cbor:"2,keyasint"`
	Status    Status `cbor:"3,keyasint"`
	Preset    string `cbor:"4,keyasint"`
	CreatedAt int64  `cbor:"16,keyasint"`
	UpdatedAt int64  `cbor:"17,keyasint"`
	Index     uint64 `cbor:"19,keyasint"`
	Ordinal   uint32 `cbor:"20,keyasint"`
}

// Line is the job's line.
func (j Job) Line() JobLine {
	return JobLine{
		ID: j.ID, User: j.User, Status: j.Status, Preset: j.Preset,
		CreatedAt: j.CreatedAt, UpdatedAt: j.UpdatedAt, Index: j.Index, Ordinal: j.Ordinal,
	}
}

// JobLines gives every job, by id.
func (v *View) JobLines() iter.Seq[JobLine] { return only(store.Project[JobLine](jobs, v, "")) }

// JobStatuses gives every job's status, and reads nothing else of it.
func (v *View) JobStatuses() iter.Seq[Status] {
	return mapped(store.Project[jobStatus](jobs, v, ""), func(_ store.Key, j jobStatus) Status { return j.Status })
}

type jobStatus struct {
	Status Status `cbor:"3,keyasint"`
}

// AllItems gives every item with its job's id, by job and number.
func (v *View) AllItems() iter.Seq2[string, Item] {
	return func(yield func(string, Item) bool) {
		for _, j := range jobs.Scan(v, "") {
			for it := range j.items(v) {
				if !yield(j.ID, it) {
					return
				}
			}
		}
	}
}

// AllLedger gives every ledger row, by user and in order.
func (v *View) AllLedger() iter.Seq[LedgerEntry] { return only(ledger.Scan(v, "")) }

// ReadyRow is an item in the ready queue.
type ReadyRow struct {
	Preset, User, Job, Class string
	Idx                      int
	Turn                     uint64 // the entry that queued the job
	Since                    int64  // machine clock
	Alone                    bool   // no other item shares its lease
}

// AllReady gives what a worker could be given now, by preset, user and turn.
func (v *View) AllReady() iter.Seq[ReadyRow] {
	return mapped(ready.Scan(v, ""), func(k store.Key, r readyItem) ReadyRow {
		ref := parseReady(k)
		return ReadyRow{Preset: presetIn(ref.queue), User: ref.user, Job: ref.job, Class: r.Class, Idx: ref.idx, Turn: ref.turn, Since: r.Since, Alone: r.Alone}
	})
}

// AllLeases gives every lease that is still known, ended ones too, by fence.
func (v *View) AllLeases() iter.Seq[LeaseRow] { return only(leases.Scan(v, "")) }

// AllWorkers gives the workers that have been here in the last day.
func (v *View) AllWorkers() iter.Seq[Worker] { return only(workers.Scan(v, "")) }

// AllDead gives every dead letter, by job and item.
func (v *View) AllDead() iter.Seq[DeadLetter] { return only(dead.Scan(v, "")) }

// AllSettings gives every version of the settings, the oldest first.
func (v *View) AllSettings() iter.Seq[Settings] { return only(settings.Scan(v, "")) }

// ObjectsIn gives the records of published objects of a bucket, by key; with no
// bucket those of all.
func (v *View) ObjectsIn(bucket string) iter.Seq[Object] {
	return only(objects.Scan(v, keyOrAll(bucket)))
}

// DeadOf gives the dead letters of a job.
func (v *View) DeadOf(job string) iter.Seq[DeadLetter] { return only(dead.Scan(v, store.Str(job))) }

// WallAt turns a reading of the machine's clock into one of the wall clock, as
// far apart as the two are now; 0 stays 0.
func (v *View) WallAt(clock int64) int64 {
	if clock == 0 {
		return 0
	}
	return clock + v.Wall() - v.Clock()
}
