package handlers

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/objects"
)

// How long presigned URLs are good. They are signed anew whenever they are
// rendered, and what an upload may still change is decided when it arrives.
const (
	downloadLife = time.Hour
	workLife     = 12 * time.Hour // a worker may hold a lease long past its message

	// S3 takes no others.
	leastLife = time.Second
	mostLife  = 7 * 24 * time.Hour
)

// links makes the URLs of an answer. It outlives its request, for streams.
type links struct {
	objects *objects.Store
	clock   func() int64 // the machine's
	base    string       // scheme://host[:port] by which this cluster is reached
	signing *signing
}

// signing is signers that are used for a moment, by how the cluster is reached: finding its key costs as much as signing.
type signing struct {
	mu      sync.Mutex
	signers map[string]momentary
	host    atomic.Pointer[string] // the last sane one
}

type momentary struct {
	signer *objects.Signer
	since  time.Time
}

const (
	signerLife = time.Second // how old a URL may be when it is rendered
	maxBases   = 16          // clients name the host: what they make up must not gather
)

func newSigning() *signing { return &signing{signers: map[string]momentary{}} }

func (l links) signer() (*objects.Signer, error) {
	s := l.signing
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if m, ok := s.signers[l.base]; ok && now.Sub(m.since) <= signerLife {
		return m.signer, nil
	}
	signer, err := l.objects.Signer(l.base)
	if err != nil {
		return nil, err
	}
	if len(s.signers) >= maxBases {
		clear(s.signers)
	}
	s.signers[l.base] = momentary{signer, now}
	return signer, nil
}

// saneHost is a Host that a URL can be made of.
var saneHost = regexp.MustCompile(`^([A-Za-z0-9.-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?$`)

// sane matches saneHost. Most requests name the same host as the one before.
func (s *signing) sane(host string) bool {
	if last := s.host.Load(); last != nil && *last == host {
		return true
	}
	ok := saneHost.MatchString(host)
	if ok {
		s.host.Store(new(host))
	}
	return ok
}

// links go where the configuration says, else to the host that the client
// dialled, else to where this node listens.
func (c *call) links() links {
	base := c.s.cfg.PublicURL
	if base == "" {
		host := string(c.http.Host())
		if !c.s.signing.sane(host) {
			host = c.s.Addr()
		}
		scheme := "http"
		if c.http.IsTLS() {
			scheme = "https"
		}
		base = scheme + "://" + host
	}
	return links{c.s.cfg.Objects, c.s.node.Clock, base, c.s.signing}
}

// to is the URL of one of our own paths.
func (l links) to(path string) string { return l.base + path }

// sign makes a presigned URL for an object of the bucket.
func (l links) sign(method, key string, life time.Duration, fence uint64) (string, error) {
	life = min(max(life, leastLife), mostLife).Truncate(time.Second)
	if outside := l.objects.Outside(); outside != nil {
		return outside.URL(method, key, life, fence)
	}
	signer, err := l.signer()
	if err == nil {
		var url string
		if url, err = signer.URL(method, key, life, fence); err == nil {
			return url, nil
		}
	}
	return "", fmt.Errorf("presign %s %s: %w", method, key, err)
}

// ready says whether uploads can be signed. It is asked before a job is paid for: what is
// signed after that differs in the key alone.
func (l links) ready() error {
	if l.objects.Outside() == nil {
		_, err := l.signer()
		return err
	}
	_, err := l.sign("PUT", "input", leastLife, 0)
	return err
}

// uploads signs a PUT for every input, good for what is left of the upload window
// by the machine's clock, which closes it: wall clocks on record may be wrong.
func (l links) uploads(j fsm.Job) ([]client.PresignedURL, error) {
	left := time.Duration(min(j.Deadline-l.clock(), j.Budgets.Upload))
	out := make([]client.PresignedURL, j.Total)
	for i := range out {
		key := j.InputKey(i)
		url, err := l.sign("PUT", key, left, 0)
		if err != nil {
			return nil, err
		}
		out[i] = client.PresignedURL{Idx: i, URL: url, Key: key}
	}
	return out, nil
}

// uploadsUntil is when the upload window closes, on the wall clock, for people:
// the machine closes it on its own clock, which outages stop.
func uploadsUntil(j fsm.Job) int64 { return j.CreatedAt + j.Budgets.Upload }

// download signs a done item's URLs. One is empty when the worker named no such object, and when what it named cannot be signed or is
// somebody else's: one bad key must not make a whole job unreadable.
func (l links) download(user string, it fsm.Item) (d client.DownloadURL, err error) {
	d.Idx = it.Idx
	for _, one := range []struct {
		url *string
		key string
	}{{&d.OutputURL, it.Output}, {&d.PreviewURL, it.Preview}} {
		if one.key == "" || missesPicture(user, one.key) != "" {
			continue
		}
		if *one.url, err = l.sign("GET", one.key, downloadLife, 0); err != nil {
			return d, err
		}
	}
	return d, nil
}

// missesKey says why no URL can be signed for a key; "" for nothing.
func missesKey(key string) string {
	var flaw *objects.Error
	if strings.HasSuffix(key, "/") {
		return "names a folder, not an object"
	}
	if err := objects.CheckKey(key); errors.As(err, &flaw) {
		return "names no object: " + flaw.Message
	}
	return ""
}

// missesPicture says why a key cannot be that of a picture of the user; "" for nothing. What has the form of
// inputs/{user}/{job}/… is that user's. Other keys are of another stack, whose jobs may have kept their pictures anywhere.
func missesPicture(user, key string) string {
	if why := missesKey(key); why != "" {
		return why
	}
	if owner := fsm.PictureOwner(key); owner != "" && owner != user {
		return "is a picture of another user"
	}
	return ""
}
