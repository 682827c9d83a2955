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
	"sync/atomic"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// distrust is how long a member that failed is asked last.
const distrust = 10 * time.Second

// caller sends a request to a member's cluster port.
type caller func(ctx context.Context, member string, req *http.Request) (*http.Response, error)

// peers are the other members, as places for copies.
type peers struct {
	others func() []string
	call   caller
	stream caller                   // for the bytes of blobs; after node.ErrNoStream, call is used
	down   func(member string) bool // nil: no member is known to be down

	late atomic.Int32 // deliveries that have outlived their uploads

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

// order lists members, with those that failed lately or are down last. The others are in the order
// in which repair assigns the copies of the object with this upload ID (see due), so an upload and
// repair choose the same members.
func (p *peers) order(uploadID string, members []string) []string {
	members = slices.SortedFunc(slices.Values(members), byRank(fsm.Object{Upload: uploadID}))
	p.mu.Lock()
	defer p.mu.Unlock()
	bad := func(i int) bool { return time.Since(p.failed[members[i]]) < distrust }
	sort.SliceStable(members, func(i, j int) bool { return !bad(i) && bad(j) })
	return p.downLast(members)
}

// countTrusted returns how many of the members are up and have not failed lately.
func (p *peers) countTrusted(members []string) int {
	up := slices.DeleteFunc(slices.Clone(members), p.isDown)
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(slices.DeleteFunc(up, func(member string) bool { return time.Since(p.failed[member]) < distrust }))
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

// holders lists the other members, those first that are recorded to hold the object; who
// is not in the record may have a copy by now.
func (p *peers) holders(o fsm.Object) []string {
	others := p.others()
	recorded := slices.DeleteFunc(slices.Clone(others), func(m string) bool { return !o.Holds(m) })
	unrecorded := slices.DeleteFunc(slices.Clone(others), o.Holds)
	return p.downLast(append(p.order(o.Upload, recorded), p.order(o.Upload, unrecorded)...))
}
