package blobstore

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/objects/s3err"
)

// fetchStall is how long another member may keep a reader waiting before the
// next one is asked.
const fetchStall = 5 * time.Second

// fetched is a blob's bytes from other members. When one fails in the middle the
// next continues where it stopped.
type fetched struct {
	peers   *peers
	blob    Blob
	at, end int64
	from    []string // members not asked yet
	errs    []error

	member string
	body   io.ReadCloser // of member, nil before and between
	watch  *time.Timer   // cancels the member's request when it stalls
	cancel context.CancelFunc

	hash    hash.Hash // of a whole read; nil for a part
	want    []byte
	damaged func(member string)
}

// errDamaged: a copy's bytes are not those of the record.
var errDamaged = errors.New("objects: the copy is corrupt")

// fetch opens a remote read of n bytes of o, which is one of a record's pieces, from the members
// given, in their order. It returns once one has answered that it has the blob, so that
// an error can still become a status. A member whose copy turns out to be damaged is told.
func (s *Store) fetch(record, o fsm.Object, off, n int64, members []string) (*fetched, error) {
	f := &fetched{peers: s.peers, blob: BlobOf(o), at: off, end: off + n, from: members}
	f.damaged = func(member string) { go s.tender.suspect(member, record) }
	if off == 0 && n == o.Size {
		f.hash, f.want = sha256.New(), o.SHA256
	}
	if n == 0 {
		return f, nil
	}
	return f, f.next()
}

// next asks members until one has the blob.
func (f *fetched) next() error {
	for len(f.from) > 0 {
		f.member, f.from = f.from[0], f.from[1:]
		ctx, cancel := context.WithCancel(context.Background())
		f.cancel, f.watch = cancel, time.AfterFunc(fetchStall, cancel)
		resp, err := f.peers.get(ctx, f.member, f.blob, f.at, f.end)
		if err == nil && resp.StatusCode != http.StatusPartialContent {
			err = fmt.Errorf("%s responded to a range request with %s", f.member, resp.Status)
			_ = resp.Body.Close()
		}
		if err == nil {
			f.watch.Stop()
			f.peers.note(f.member, nil)
			f.body = resp.Body
			return nil
		}
		if !errors.As(err, new(*declined)) {
			f.peers.note(f.member, err)
		}
		f.drop(err)
	}
	return errors.Join(append(f.errs, s3err.New(s3err.ServiceUnavailable, "no reachable node has the object; retry the request"))...)
}

// drop is done with the current member.
func (f *fetched) drop(err error) {
	f.watch.Stop()
	f.cancel()
	if f.body != nil {
		_ = f.body.Close()
		f.body = nil
	}
	if err != nil {
		f.errs = append(f.errs, fmt.Errorf("read from %s: %w", f.member, err))
	}
}

// Read gives the last byte of a whole object only once the hash of all was found
// right: a reader that counts bytes never takes damaged ones for complete.
func (f *fetched) Read(p []byte) (int, error) {
	for f.at < f.end {
		if f.body == nil {
			if err := f.next(); err != nil {
				return 0, err
			}
		}
		f.watch.Reset(fetchStall)
		n, err := f.body.Read(p[:min(int64(len(p)), f.end-f.at)])
		f.watch.Stop()
		if f.hash != nil {
			f.hash.Write(p[:n])
		}
		f.at += int64(n)
		switch {
		case f.at == f.end && f.hash != nil && string(f.hash.Sum(nil)) != string(f.want):
			err := fmt.Errorf("%w: %s on %s", errDamaged, f.blob, f.member)
			f.errs = append(f.errs, err)
			f.damaged(f.member)
			return 0, err
		case n > 0:
			return n, nil // an error, if there was one, comes back from the next Read
		case err != nil:
			f.drop(err)
		}
	}
	return 0, io.EOF
}

// Close ends the read, wherever it is.
func (f *fetched) Close() error {
	if f.cancel != nil {
		f.drop(nil)
	}
	return nil
}
