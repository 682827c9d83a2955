package blobstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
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

// caller sends a request to a member's cluster port.
type caller func(ctx context.Context, member string, req *http.Request) (*http.Response, error)

// peers are the other members, as places for copies.
type peers struct {
	others func() []string
	call   caller
	stream caller                   // for the bytes of blobs; after node.ErrNoStream, call is used
	down   func(member string) bool // nil: no member is known to be down

	mu     sync.Mutex
	failed map[string]time.Time
}

func (p *peers) isDown(member string) bool { return p.down != nil && p.down(member) }

// downLast moves the members that are down to the end. They stay in the list as a last resort,
// because a member that has just restarted counts as down until the next probe.
func (p *peers) downLast(members []string) []string {
	var up, down []string
	for _, member := range members {
		if p.isDown(member) {
			down = append(down, member)
		} else {
			up = append(up, member)
		}
	}
	return append(up, down...)
}

// order lists members, those that failed lately or are down last. Which of the good ones is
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
	return p.downLast(members)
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
	return p.call.do(ctx, member, method, path, body, prepare)
}

// get requests a range of a blob from a member.
func (p *peers) get(ctx context.Context, member string, b Blob, from, to int64) (*http.Response, error) {
	setRange := func(req *http.Request) { req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", from, to-1)) }
	resp, err := p.stream.do(ctx, member, http.MethodGet, blobPath+string(b), nil, setRange)
	if errors.Is(err, node.ErrNoStream) {
		return p.do(ctx, member, http.MethodGet, blobPath+string(b), nil, setRange)
	}
	return resp, err
}

// put sends a draft of size bytes to a member while it is being written, and returns when the
// member's copy is durable. Every version that accepts streams also serves copyPath.
func (p *peers) put(ctx context.Context, member string, w *Draft, b Blob, size int64) error {
	err := p.stream.put(ctx, member, copyPath+string(b), w, size, crcTrailerSize)
	if errors.Is(err, node.ErrNoStream) {
		return p.call.put(ctx, member, blobPath+string(b), w, size, trailerSize)
	}
	return err
}

func (call caller) put(ctx context.Context, member, path string, w *Draft, size, trailer int64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	open := func() (io.ReadCloser, error) {
		body := &follower{draft: w, trailerSize: trailer}
		// net/http does not return from a canceled request while it waits for the body.
		context.AfterFunc(ctx, func() { _ = body.Close() })
		return body, nil
	}
	body, _ := open()
	resp, err := call.do(ctx, member, http.MethodPut, path, body, func(req *http.Request) {
		req.ContentLength = size + trailer
		// With these two, net/http repeats the request if the member has closed an idle connection.
		req.GetBody = open
		req.Header["Idempotency-Key"] = nil
	})
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func (call caller) do(ctx context.Context, member, method, path string, body io.Reader, prepare func(*http.Request)) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+member+path, body)
	if err != nil {
		return nil, err
	}
	if prepare != nil {
		prepare(req)
	}
	resp, err := call(ctx, member, req)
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
			return p.put(ctx, member, w, b, size)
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

// errOvertaken is noted for a member that had not stored a copy when a later one had.
var errOvertaken = errors.New("objects: another member stored the copy first")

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
	errs := []error{errors.New("objects: no other member stored a copy")}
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
				// Members that were asked earlier have failed or were too slow. Without this, every
				// upload would wait for a silent member until the probes declare it down.
				for _, overtaken := range members[:slices.Index(members, a.member)] {
					p.note(overtaken, errOvertaken)
				}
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
			return "", errors.Join(append(errs, errors.New("timed out waiting for the other members"))...)
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	return "", errors.Join(errs...)
}

// holders lists the other members, those first that are recorded to hold the blob; who
// is not in the record may have a copy by now.
func (p *peers) holders(b Blob, o fsm.Object) []string {
	others := p.others()
	recorded := slices.DeleteFunc(slices.Clone(others), func(m string) bool { return !o.Holds(m) })
	unrecorded := slices.DeleteFunc(slices.Clone(others), o.Holds)
	return p.downLast(append(p.order(b, recorded), p.order(b, unrecorded)...))
}
