package objects

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/akfldk1028/stoker/fsm"
)

const (
	// hedgeAfter is how long a copy may take once the body is complete before
	// another member gets one too.
	hedgeAfter = 2 * time.Second
	// deliverWithin bounds the wait for a copy once the body is complete.
	deliverWithin = 10 * time.Second
	// distrust is how long a member that failed is asked last.
	distrust = 10 * time.Second
)

// peers are the other members, as places for copies.
type peers struct {
	others func() []string
	call   func(ctx context.Context, member string, req *http.Request) (*http.Response, error)

	mu     sync.Mutex
	failed map[string]time.Time
}

// order lists members, those that failed lately last. Which of the good ones is
// first depends on the blob, so that copies spread evenly.
func (p *peers) order(b Blob, members []string) []string {
	members = slices.Sorted(slices.Values(members))
	if n := len(members); n > 1 {
		turn := int(b[0]) % n
		members = append(members[turn:n:n], members[:turn]...)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	bad := func(i int) bool { return time.Since(p.failed[members[i]]) < distrust }
	sort.SliceStable(members, func(i, j int) bool { return !bad(i) && bad(j) })
	return members
}

// note remembers how a call to a member went.
func (p *peers) note(member string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		delete(p.failed, member)
	case p.failed == nil:
		p.failed = map[string]time.Time{member: time.Now()}
	default:
		p.failed[member] = time.Now()
	}
}

// do sends a member a request and turns all but a 2xx into an error.
func (p *peers) do(ctx context.Context, member, method, path string, body io.Reader, prepare func(*http.Request)) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+member+path, body)
	if err != nil {
		return nil, err
	}
	if prepare != nil {
		prepare(req)
	}
	resp, err := p.call(ctx, member, req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 == 2 {
		return resp, nil
	}
	said, _ := io.ReadAll(io.LimitReader(resp.Body, 200)) // only to be shown
	_ = resp.Body.Close()
	if resp.StatusCode == http.StatusInsufficientStorage {
		return nil, ErrFull
	}
	return nil, &declined{resp.StatusCode, resp.Status + ": " + strings.TrimSpace(string(said))}
}

// tell is do for a request whose answer has no body.
func (p *peers) tell(ctx context.Context, member, method, path string, body io.Reader, prepare func(*http.Request)) error {
	resp, err := p.do(ctx, member, method, path, body, prepare)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// declined is an answer that is not the wanted one: the member is well.
type declined struct {
	status int
	said   string
}

func (d *declined) Error() string { return d.said }

// delivery is a blob on its way to another member while it still comes in, so
// that two copies take the time of one.
type delivery struct {
	stop   context.CancelFunc
	sealed chan struct{} // closed when the body is complete
	done   chan struct{} // closed when member or err is set
	member string
	err    error
}

// deliver starts a copy of a draft of size bytes. The first member that has it
// durably wins; a member that fails, or takes too long after the body is
// complete, is joined by the next.
func (p *peers) deliver(ctx context.Context, w *Draft, b Blob, size int64) *delivery {
	ctx, cancel := context.WithCancel(ctx)
	d := &delivery{stop: cancel, sealed: make(chan struct{}), done: make(chan struct{})}
	go func() {
		defer close(d.done)
		d.member, d.err = p.race(ctx, d.sealed, p.order(b, p.others()), func(ctx context.Context, member string) error {
			body := w.Follow()
			defer body.Close()
			return p.tell(ctx, member, http.MethodPut, blobPath+string(b), body, func(req *http.Request) { req.ContentLength = size + trailerSize })
		})
	}()
	return d
}

// wait says that the body is complete and gives the member that has the copy.
func (d *delivery) wait() (string, error) {
	close(d.sealed)
	<-d.done
	return d.member, d.err
}

// race asks members in order until one succeeds. Before sealed is closed only a
// failure brings in the next member: a slow client is not the member's fault.
func (p *peers) race(ctx context.Context, sealed <-chan struct{}, members []string, ask func(context.Context, string) error) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // the losers
	type answer struct {
		member string
		err    error
	}
	answers := make(chan answer, len(members))
	errs := []error{errors.New("objects: no other member took a copy")}
	asked, failed := 0, 0
	next := func() {
		if asked < len(members) {
			member := members[asked]
			asked++
			go func() { answers <- answer{member, ask(ctx, member)} }()
		}
	}
	var hedge, deadline <-chan time.Time
	next()
	for failed < len(members) {
		select {
		case a := <-answers:
			if ctx.Err() == nil {
				p.note(a.member, a.err)
			}
			if a.err == nil {
				return a.member, nil
			}
			failed++
			errs = append(errs, fmt.Errorf("copy to %s: %w", a.member, a.err))
			next()
		case <-sealed:
			sealed = nil
			hedge, deadline = time.After(hedgeAfter), time.After(deliverWithin)
		case <-hedge:
			next()
			hedge = time.After(hedgeAfter)
		case <-deadline:
			return "", errors.Join(append(errs, errors.New("the others took too long"))...)
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	return "", errors.Join(errs...)
}

// blobPath is where members exchange blobs on the cluster port.
const blobPath = "/blob/"

// trailerSize is the length of the SHA-256 behind a blob's bytes: see Draft.Follow.
const trailerSize = sha256.Size

// blobServer takes and gives copies over the cluster port, where mutual TLS has
// let only members in.
type blobServer struct{ disk *Disk }

func (s blobServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b, ok := ParseBlob(strings.TrimPrefix(r.URL.Path, blobPath))
	if !ok {
		http.Error(w, "no blob has such a name", http.StatusBadRequest)
		return
	}
	switch r.Method {
	case http.MethodPut:
		s.answer(w, s.take(b, r))
	case http.MethodGet, http.MethodHead:
		s.give(w, r, b)
	case http.MethodDelete:
		s.answer(w, s.disk.Remove(b))
	default:
		http.Error(w, "PUT, GET, HEAD or DELETE", http.StatusMethodNotAllowed)
	}
}

func (s blobServer) answer(w http.ResponseWriter, err error) {
	var refused *Error
	switch {
	case err == nil:
		w.WriteHeader(http.StatusNoContent)
	case errors.As(err, &refused):
		http.Error(w, err.Error(), refused.Status())
	default:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (s blobServer) give(w http.ResponseWriter, r *http.Request, b Blob) {
	f, _, err := s.disk.Open(b)
	if err != nil {
		http.Error(w, "no such blob here", http.StatusNotFound)
		return
	}
	defer f.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, f)
}

// take stores a copy and returns when it is durable. The sender is believed
// nothing: the bytes are hashed here and compared with the hash behind them.
func (s blobServer) take(b Blob, r *http.Request) error {
	size := r.ContentLength - trailerSize
	if size < 0 {
		return fail(MissingContentLength, "a copy comes with its length")
	}
	w, err := s.disk.Create(size, size)
	if err != nil {
		return err
	}
	defer w.Close()
	if err := copyExactly(w, r.Body, size); err != nil {
		return err
	}
	var trailer [trailerSize]byte
	if _, err := io.ReadFull(r.Body, trailer[:]); err != nil {
		return fail(IncompleteBody, "the copy has no hash behind it: %v", err)
	}
	if !bytes.Equal(w.Sum(), trailer[:]) {
		return fail(BadDigest, "the copy is not what was sent")
	}
	w.Seal()
	if err := w.Commit(b); !errors.Is(err, errExists) {
		return err
	}
	// The same copy may be here already: an answer was lost and the sender tries again.
	f, _, err := OpenIntact(s.disk.dir, b, trailer[:])
	if err != nil {
		return fail(BadDigest, "another blob has this name: %v", err)
	}
	return f.Close()
}

const (
	pullsCap  = 1 << 15         // records that wait
	pullsRest = 2 * time.Minute // the longest a failed pull waits for its next try
)

// errNoCopy: every member has answered and none has a good copy.
var errNoCopy = errors.New("objects: no node has a good copy")

// pulls are the records of which this node has to get a copy, each once.
type pulls struct {
	mu    sync.Mutex
	known map[fsm.ObjectRef]int // tries
	queue chan *fsm.ObjectRef   // has room for all that are known, so no send blocks
}

func newPulls() *pulls {
	return &pulls{known: map[fsm.ObjectRef]int{}, queue: make(chan *fsm.ObjectRef, pullsCap)}
}

// add notes a record; false when there is no room.
func (p *pulls) add(ref fsm.ObjectRef) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, noted := p.known[ref]; noted {
		return true
	}
	if len(p.known) >= pullsCap {
		return false
	}
	p.known[ref] = 0
	p.queue <- &ref
	return true
}

// end is done with a record, or has it tried again after a while.
func (p *pulls) end(ref fsm.ObjectRef, again bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !again {
		delete(p.known, ref)
		return
	}
	tries := p.known[ref]
	p.known[ref] = tries + 1
	rest := min(time.Second<<min(tries, 10), pullsRest)
	time.AfterFunc(rest+rand.N(rest/4), func() { p.queue <- &ref })
}

func (p *pulls) pending() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.known)
}

// puller gets one record's files after the other.
func (t *tender) puller(ctx context.Context) {
	for {
		var ref fsm.ObjectRef
		select {
		case next := <-t.pulls.queue:
			ref = *next
		case <-ctx.Done():
			return
		}
		o, _, ok := t.record(ref)
		if !ok {
			t.found(ref)
			t.pulls.end(ref, false)
			continue
		}
		err := t.get(ctx, o)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			t.found(ref)
			t.words.say(ref, true)
		case errors.Is(err, errNoCopy):
			t.lament(ctx, o)
		default:
			t.store.cfg.Log.Debug("a copy could not be pulled; it is tried again", "key", o.Key, "err", err)
		}
		t.pulls.end(ref, err != nil)
		if err == nil && !t.store.holds(o) {
			t.missing(o) // lost again, before end: add took the pull for one that is under way
		}
	}
}

// get pulls what this node lacks of a record.
func (t *tender) get(ctx context.Context, o fsm.Object) error {
	for _, f := range o.Pieces() {
		b := BlobOf(f)
		if t.store.disk.Has(b, f.Size) {
			continue
		}
		if err := t.fetch(ctx, o, f, b); err != nil {
			return err
		}
		t.store.disk.DropAside(b) // the good one is here
	}
	return nil
}

// fetch asks members for a file until one has given the right bytes.
func (t *tender) fetch(ctx context.Context, o, f fsm.Object, b Blob) error {
	others := t.store.peers.holders(b, o)
	without := 0
	errs := []error{}
	for _, m := range others {
		err := t.copyFrom(ctx, m, o, f, b)
		answer, _ := errors.AsType[*declined](err)
		switch {
		case err == nil:
			t.store.metrics.pulled.Inc()
			t.store.metrics.pulledBytes.Add(float64(f.Size))
			return nil
		case ctx.Err() != nil, errors.Is(err, ErrFull):
			return err
		case errors.Is(err, errDamaged), answer != nil && answer.status == http.StatusNotFound:
			without++
		}
		errs = append(errs, err)
	}
	if without == len(others) {
		errs = append(errs, errNoCopy)
	}
	return errors.Join(errs...)
}

// copyFrom pulls a file from one member. It becomes a blob only when its bytes
// are those of the record.
func (t *tender) copyFrom(ctx context.Context, member string, o, f fsm.Object, b Blob) error {
	w, err := t.store.disk.Create(f.Size, f.Size)
	if err != nil {
		return err
	}
	defer w.Close()
	r, err := t.store.fetch(o, f, 0, f.Size, []string{member})
	if err != nil {
		return err
	}
	defer r.Close()
	if err := copyExactly(w, paced{ctx, r, t.pull}, f.Size); err != nil {
		return cmp.Or(ctx.Err(), errors.Join(append(r.errs, err)...))
	}
	if !bytes.Equal(w.Sum(), f.SHA256) {
		return fmt.Errorf("%w: %s on %s", errDamaged, b, member)
	}
	if err := w.Commit(b); err != nil && !errors.Is(err, errExists) {
		return err
	}
	return nil
}

// paced reads no faster than its limiter allows.
type paced struct {
	ctx   context.Context
	r     io.Reader
	limit *rate.Limiter
}

func (p paced) Read(b []byte) (int, error) {
	n, err := p.r.Read(b[:min(len(b), burst)])
	if n > 0 {
		if slow := p.limit.WaitN(p.ctx, n); slow != nil {
			return 0, slow
		}
	}
	return n, err
}

// lament says, once, that a record's picture is lost: every member has answered,
// and none has a good copy. It is looked for again; nothing is deleted.
func (t *tender) lament(ctx context.Context, o fsm.Object) {
	v, err := t.store.read(ctx)
	if err != nil {
		return
	}
	_, ok := v.Record(o.Ref())
	v.Close()
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, said := t.gone[o.Ref()]; ok && !said {
		t.gone[o.Ref()] = o.Key
		t.store.cfg.Log.Error("no node has a good copy of an object; what is left of it is in the folder `rotten` beside the blobs, or in a backup", "key", o.Key, "blob", string(BlobOf(o)))
	}
}

// found takes a lament back.
func (t *tender) found(ref fsm.ObjectRef) {
	t.mu.Lock()
	delete(t.gone, ref)
	t.mu.Unlock()
}

// holders lists the other members, those first that are recorded to hold the blob; who
// is not in the record may have a copy by now.
func (p *peers) holders(b Blob, o fsm.Object) []string {
	others := p.others()
	recorded := slices.DeleteFunc(slices.Clone(others), func(m string) bool { return !o.Holds(m) })
	return append(p.order(b, recorded), p.order(b, slices.DeleteFunc(slices.Clone(others), o.Holds))...)
}
