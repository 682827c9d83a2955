package objects

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/wake"
	"github.com/akfldk1028/stoker/node"
)

// Pace says how fast a node looks after its blobs.
type Pace struct {
	Walk  time.Duration // between two looks at all records; 0 is 10 min
	Grace time.Duration // a file is unreferenced at least as long before it is removed; 0 is 1 h
	Scrub time.Duration // within which every blob is read again; 0 is 7 days
	Pull  int64         // bytes a second that missing copies are pulled with; 0 is 32 MiB
	Tell  time.Duration // between two words to the cluster about copies; 0 is 500 ms
}

func (p Pace) withDefaults() Pace {
	p.Walk = cmp.Or(p.Walk, 10*time.Minute)
	p.Grace = cmp.Or(p.Grace, time.Hour)
	p.Scrub = cmp.Or(p.Scrub, 7*24*time.Hour)
	p.Pull = cmp.Or(p.Pull, 32<<20)
	p.Tell = cmp.Or(p.Tell, 500*time.Millisecond)
	return p
}

const (
	walkStep    = 256     // records of one view
	freshCap    = 1 << 13 // new records that wait for a look; beyond it the walk finds them
	burst       = 1 << 20 // bytes that a paced stream may be ahead
	pullers     = 4       // at once
	fullDefault = 3       // nodes that hold an object when the settings say nothing
)

// tender looks after this node's share of the blobs: it pulls what should be here
// and is not, says what is here, reads everything again now and then, and removes
// what no record refers to. All of it goes on whoever leads.
type tender struct {
	store *Store
	pace  Pace
	pulls *pulls
	pull  *rate.Limiter

	fresh chan fsm.ObjectRef
	again chan struct{} // look at all records now
	scrub chan struct{} // read all blobs now

	words    words
	suspects map[Blob]time.Time // files no record refers to, since when; of the walk alone

	mu     sync.Mutex
	status DiskStatus
	gone   map[fsm.ObjectRef]string // records of which no node has a good copy, by key
	around map[string]DiskStatus    // the other members, as they last said
}

func newTender(s *Store) *tender {
	return &tender{
		store: s, pace: s.cfg.Pace, pulls: newPulls(), pull: rate.NewLimiter(rate.Limit(s.cfg.Pace.Pull), burst),
		fresh: make(chan fsm.ObjectRef, freshCap), again: make(chan struct{}, 1), scrub: make(chan struct{}, 1),
		words: words{said: map[fsm.ObjectRef]bool{}, bell: make(chan struct{}, 1)}, suspects: map[Blob]time.Time{},
		gone: map[fsm.ObjectRef]string{}, around: map[string]DiskStatus{},
	}
}

// start begins all that goes on as long as the node runs.
func (t *tender) start() {
	n := t.store.node
	n.Subscribe(t.hear)
	for _, duty := range []func(context.Context){t.walk, t.look, t.tell, t.rescrub, t.neighbours} {
		n.WhileRunning(duty)
	}
	for range pullers {
		n.WhileRunning(t.puller)
	}
}

// record looks a record up in this node's state, and how many nodes are to hold it.
func (t *tender) record(ref fsm.ObjectRef) (o fsm.Object, replicas int, ok bool) {
	v := t.store.node.View()
	defer v.Close()
	o, ok = v.Record(ref)
	return o, v.Replicas(), ok
}

// hear is told of each applied batch; it must not block.
func (t *tender) hear(c fsm.Changes) {
	if c.Restored || c.Members || c.Settings { // there may have to be more copies
		wake.Signal(t.again)
	}
	for _, ref := range c.Objects {
		select {
		case t.fresh <- ref:
		default:
			wake.Signal(t.again)
			return
		}
	}
}

// look considers records as they are made, so that a copy follows within a moment.
func (t *tender) look(ctx context.Context) {
	for {
		select {
		case ref := <-t.fresh:
			if o, replicas, ok := t.record(ref); ok && !t.consider(o, t.store.seats(), replicas) {
				wake.Signal(t.again) // the queue is full: the walk waits for room
			}
		case <-ctx.Done():
			return
		}
	}
}

// walk looks at all records now and then, and after it for files without one.
func (t *tender) walk(ctx context.Context) {
	for t.walkOnce(ctx) {
		t.collect(ctx)
		if t.store.cfg.walked != nil {
			t.store.cfg.walked()
		}
		rest := min(t.pace.Walk, time.Second) // not hot, however often members come and go
		wake.Within(ctx, t.again, t.pace.Walk-rest)
		wake.After(ctx, rest)
	}
}

// walkOnce reports whether it came to the end.
func (t *tender) walkOnce(ctx context.Context) bool {
	var walk fsm.ObjectWalk
	for ; ctx.Err() == nil; wake.After(ctx, time.Millisecond) {
		v := t.store.node.View()
		step, replicas := walk.Step(v, walkStep), v.Replicas()
		v.Close()
		if len(step) == 0 {
			t.mu.Lock()
			t.status.Walked = time.Now()
			t.mu.Unlock()
			return true
		}
		seats := t.store.seats()
		for _, o := range step {
			for ctx.Err() == nil && !t.consider(o, seats, replicas) {
				wake.After(ctx, time.Second) // until the pullers have made room
			}
		}
	}
	return false
}

// consider holds a record against this node's disk. It gives false when there is
// something to pull and no room to note it.
func (t *tender) consider(o fsm.Object, seats []string, replicas int) bool {
	self, ref := t.store.node.ID(), o.Ref()
	here, recorded := t.store.holds(o), o.Holds(self)
	switch {
	case here && !recorded:
		t.words.say(ref, true)
		fallthrough
	case here:
		t.found(ref)
		return true
	case recorded:
		t.words.say(ref, false)
	case !due(o, self, seats, replicas):
		return true
	}
	return t.pulls.add(ref)
}

// due says whether this node is among those that should get a copy that is
// missing. All nodes agree on who that is, record by record.
func due(o fsm.Object, self string, seats []string, replicas int) bool {
	if replicas <= 0 {
		replicas = min(fullDefault, len(seats))
	}
	rank := func(id string) string {
		sum := sha256.Sum256([]byte(id + "/" + o.Upload))
		return string(sum[:])
	}
	own := rank(self)
	for _, id := range seats {
		if o.Holds(id) || rank(id) < own { // it has a copy, or gets one before this node
			replicas--
		}
	}
	return replicas > 0 && !o.Holds(self)
}

// missing is told of a record whose file a reader did not find here.
func (t *tender) missing(o fsm.Object) {
	select {
	case t.fresh <- o.Ref():
	default:
	}
}

// rotten sets a file aside that is not what its record says, and has it replaced.
func (t *tender) rotten(o fsm.Object, b Blob, why error) {
	t.store.metrics.rotten.Inc()
	t.store.cfg.Log.Error("this node's copy of a blob is damaged; it is set aside and pulled from another node", "key", o.Key, "blob", string(b), "err", why)
	if err := t.store.disk.SetAside(b); err != nil {
		t.store.cfg.Log.Error("a damaged blob cannot be set aside", "blob", string(b), "err", err)
		return
	}
	t.missing(o)
}

// words are what this node has to say of copies, the last word on each record.
type words struct {
	mu   sync.Mutex
	said map[fsm.ObjectRef]bool // held, else lost
	bell chan struct{}
}

func (w *words) say(ref fsm.ObjectRef, held bool) {
	w.mu.Lock()
	w.said[ref] = held
	w.mu.Unlock()
	wake.Signal(w.bell)
}

// wordsOnce is how many records one command speaks of.
const wordsOnce = 256

// take gives some of what is to be said.
func (w *words) take() (held, lost []fsm.ObjectRef) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for ref, is := range w.said {
		if len(held)+len(lost) == wordsOnce {
			wake.Signal(w.bell)
			break
		}
		delete(w.said, ref)
		if is {
			held = append(held, ref)
		} else {
			lost = append(lost, ref)
		}
	}
	return held, lost
}

// tell says it, many records in a command and a few commands a second at most.
// What cannot be said now, the next walk finds again.
func (t *tender) tell(ctx context.Context) {
	for wake.On(ctx, t.words.bell) && wake.After(ctx, t.pace.Tell) {
		v := t.store.node.View()
		able := v.Level() >= fsm.HoldersLevel
		v.Close()
		held, lost := t.words.take()
		if !able || len(held)+len(lost) == 0 {
			continue
		}
		c := fsm.SetHolder{Node: t.store.node.ID(), Held: held, Lost: lost}
		if _, err := node.Apply(ctx, t.store.node, c, node.By("system")); err != nil && ctx.Err() == nil {
			t.store.cfg.Log.Warn("what this node holds could not be recorded; it is tried again", "held", len(held), "lost", len(lost), "err", err)
			wake.Signal(t.again)
			wake.After(ctx, 5*time.Second)
		}
	}
}

// DiskStatus is how a node's share of the blobs is.
type DiskStatus struct {
	ID           string    `json:"id"`
	Error        string    `json:"error,omitempty"` // why nothing else is known
	Blobs        int64     `json:"blobs"`           // files here, at the last look
	Bytes        int64     `json:"bytes"`           // of these
	Unreferenced int       `json:"unreferenced"`    // of these, files that no record refers to and that will be removed
	Missing      int       `json:"missing"`         // objects that should be here and are being pulled
	Rotten       int       `json:"rotten"`          // damaged files that were set aside and have no good copy here yet
	Lost         int       `json:"lost"`            // objects of which no node has a good copy
	LostKeys     []string  `json:"lost_keys"`       // some of them
	Free         int64     `json:"disk_free"`       // bytes on the folder's disk
	Limit        int64     `json:"limit"`           // bytes that blobs may take; 0: the disk's size
	Room         int64     `json:"room"`            // bytes that uploads may still take
	Walked       time.Time `json:"walked,omitzero"` // when all records were last compared with the disk
	Scrub        Scrubbing `json:"scrub"`
}

// lostShown bounds LostKeys.
const lostShown = 20

// Status says how this node's blobs are.
func (s *Store) Status() DiskStatus {
	t := s.tender
	t.mu.Lock()
	out := t.status
	out.Lost = len(t.gone)
	out.LostKeys = slices.Sorted(maps.Values(t.gone))
	t.mu.Unlock()
	out.LostKeys = append([]string{}, out.LostKeys[:min(out.Lost, lostShown)]...) // never null
	out.ID, out.Missing, out.Rotten, out.Limit = s.node.ID(), t.pulls.pending(), s.disk.asides(), s.cfg.MaxBytes
	out.Free, out.Room = s.disk.space()
	return out
}

// space gives the bytes that are free on the disk, and those that uploads may take.
func (d *Disk) space() (free, room int64) {
	free, err := d.free(d.dir)
	if err != nil {
		return 0, 0
	}
	room = free - d.reserve
	if d.most > 0 {
		room = min(room, d.most-d.used.Load())
	}
	return free, max(0, room)
}

// Where members tell and ask each other about their blobs as a whole.
const (
	statusPath  = "/blobs/status"
	scrubPath   = "/blobs/scrub"
	suspectPath = "/blobs/suspect"
)

func (s *Store) serveStatus(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(s.Status())
}

func (s *Store) serveScrub(w http.ResponseWriter, _ *http.Request) {
	wake.Signal(s.tender.scrub)
	w.WriteHeader(http.StatusNoContent)
}

func (s *Store) serveSuspect(w http.ResponseWriter, r *http.Request) {
	var ref fsm.ObjectRef
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<14)).Decode(&ref); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	s.tender.doubt(r.Context(), ref)
	w.WriteHeader(http.StatusNoContent)
}

// askWithin bounds a question to a member.
const askWithin = 3 * time.Second

// everywhere asks all members at once, this one too; who does not answer has an error.
func (s *Store) everywhere(ctx context.Context, ask func(ctx context.Context, member string) (DiskStatus, error)) []DiskStatus {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	seats := s.seats()
	out := make([]DiskStatus, len(seats))
	var wg sync.WaitGroup
	for i, id := range seats {
		wg.Go(func() {
			st, err := ask(ctx, id)
			if err != nil {
				st = DiskStatus{ID: id, Error: err.Error(), LostKeys: []string{}}
			}
			out[i] = st
		})
	}
	wg.Wait()
	return out
}

func (s *Store) statusOf(ctx context.Context, member string) (st DiskStatus, err error) {
	if member == s.node.ID() {
		return s.Status(), nil
	}
	resp, err := s.peers.do(ctx, member, http.MethodGet, statusPath, nil, nil)
	if err == nil {
		defer resp.Body.Close()
		err = json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&st)
	}
	return st, err
}

// Disks says how the blobs of all members are.
func (s *Store) Disks(ctx context.Context) []DiskStatus { return s.everywhere(ctx, s.statusOf) }

// Scrub has all members read all their blobs now; it says who has heard of it.
func (s *Store) Scrub(ctx context.Context) []DiskStatus {
	return s.everywhere(ctx, func(ctx context.Context, member string) (DiskStatus, error) {
		if member == s.node.ID() {
			wake.Signal(s.tender.scrub)
		} else if err := s.peers.tell(ctx, member, http.MethodPost, scrubPath, nil, nil); err != nil {
			return DiskStatus{}, err
		}
		return s.statusOf(ctx, member)
	})
}

// neighbours keeps in mind how much room the others have.
func (t *tender) neighbours(ctx context.Context) {
	for ctx.Err() == nil {
		around := map[string]DiskStatus{}
		for _, st := range t.store.Disks(ctx) {
			if st.Error == "" && st.ID != t.store.node.ID() {
				around[st.ID] = st
			}
		}
		t.mu.Lock()
		t.around = around
		t.mu.Unlock()
		wake.After(ctx, 5*time.Second)
	}
}

// crowded says that no other member has room for size bytes, as far as is known:
// where one has not answered, it may have.
func (t *tender) crowded(size int64) bool {
	others := t.store.others()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range others {
		if st, known := t.around[id]; !known || st.Room >= size {
			return false
		}
	}
	return len(others) > 0
}

// roomiest is the member that has most room, if that is enough for size bytes, or else one that has not been heard of yet; "" if there is none.
func (t *tender) roomiest(size int64) (id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	unheard := ""
	for _, other := range t.store.others() {
		st, known := t.around[other]
		switch {
		case !known:
			unheard = other
		case st.Room > 0 && st.Room >= size && (id == "" || st.Room > t.around[id].Room):
			id = other
		}
	}
	return cmp.Or(id, unheard)
}

// suspect tells a member that its copy of an object was found damaged.
func (t *tender) suspect(member string, o fsm.Object) {
	ctx, cancel := context.WithTimeout(context.Background(), askWithin)
	defer cancel()
	body, err := json.Marshal(o.Ref())
	if err == nil {
		err = t.store.peers.tell(ctx, member, http.MethodPost, suspectPath, bytes.NewReader(body), nil)
	}
	if err != nil {
		t.store.cfg.Log.Warn("a member could not be told that its copy is damaged", "member", member, "key", o.Key, "err", err)
	}
}

// doubt reads this node's copy of an object again, since another found it damaged.
func (t *tender) doubt(ctx context.Context, ref fsm.ObjectRef) {
	if o, _, ok := t.record(ref); ok && t.store.holds(o) {
		t.reread(ctx, o, t.pull, new(Scrubbing))
	}
}
