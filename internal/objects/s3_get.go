package objects

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/fsm"
)

// fetchStall is how long another member may keep a reader waiting before the
// next one is asked.
const fetchStall = 5 * time.Second

// Head finds a published object.
func (s *Store) Head(ctx context.Context, bucket, key string) (fsm.Object, error) {
	v, err := s.read(ctx)
	if err != nil {
		return fsm.Object{}, err
	}
	defer v.Close()
	o, ok := v.Object(bucket, key)
	if !ok {
		return o, fail(NoSuchKey, "there is no such object")
	}
	return o, nil
}

// Open reads n bytes of an object from off on; close it. A copy on this node is
// read from its files, which are sent without passing through memory (io.WriterTo);
// else the bytes stream through from a member that has one.
func (s *Store) Open(o fsm.Object, off, n int64) (io.ReadCloser, error) {
	if len(o.Segments) > 0 {
		return s.openSegments(o, off, n)
	}
	return s.openPiece(o, o, off, n)
}

// openPiece opens one file of a record. What is found wrong with it is told of the
// record, which is what nodes hold or do not.
func (s *Store) openPiece(record, o fsm.Object, off, n int64) (io.ReadCloser, error) {
	b := BlobOf(o)
	f, size, err := s.disk.Open(b)
	if err == nil {
		if size != o.Size {
			s.cfg.Log.Error("a blob's file has the wrong size", "blob", string(b), "size", size, "want", o.Size)
		} else if _, err = f.Seek(off, io.SeekStart); err == nil {
			return &section{io.LimitedReader{R: f, N: n}, f}, nil
		}
		_ = f.Close()
	}
	s.tender.missing(record)
	s.metrics.elsewhere.Inc()
	return s.fetch(record, o, off, n, s.peers.holders(b, o))
}

// section is a part of a file that closes the file. The file stands where it begins.
type section struct {
	io.LimitedReader
	io.Closer
}

// WriteTo shows the writer the file itself: the kernel sends it to a connection
// (sendfile), where there is no TLS between.
func (s *section) WriteTo(w io.Writer) (int64, error) { return io.Copy(w, &s.LimitedReader) }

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
var errDamaged = errors.New("objects: the copy is damaged")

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
		resp, err := f.peers.do(ctx, f.member, http.MethodGet, blobPath+string(f.blob), nil, func(req *http.Request) {
			req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", f.at, f.end-1))
		})
		if err == nil && resp.StatusCode != http.StatusPartialContent {
			err = fmt.Errorf("%s: %s instead of a range", f.member, resp.Status)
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
	return errors.Join(append(f.errs, fail(ServiceUnavailable, "no node that is reachable has the object; try again"))...)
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

// conditions decides what of an object is sent: all (200), a part (206) or, as
// the client has it already, nothing (304).
func (c *call) conditions(o fsm.Object) (code int, off, n int64, err error) {
	tag := etag(o)
	if !holds(o, c.header(fasthttp.HeaderIfMatch), c.header(fasthttp.HeaderIfUnmodifiedSince)) {
		return 0, 0, 0, fail(PreconditionFailed, "the object is another one by now")
	}
	if known(o, c.header(fasthttp.HeaderIfNoneMatch), c.header(fasthttp.HeaderIfModifiedSince)) {
		return fasthttp.StatusNotModified, 0, 0, nil
	}
	asked := c.header(fasthttp.HeaderRange)
	if c.asks(partParam) {
		return c.partOf(o, asked != "")
	}
	if still := c.header(fasthttp.HeaderIfRange); still != "" && still != tag {
		asked = "" // the part the client has is of another object: it needs all
	}
	off, n, part, err := parseRange(asked, o.Size)
	switch {
	case err != nil:
		c.http.Response.Header.Set(fasthttp.HeaderContentRange, "bytes */"+strconv.FormatInt(o.Size, 10))
		return 0, 0, 0, err
	case part:
		return fasthttp.StatusPartialContent, off, n, nil
	}
	return fasthttp.StatusOK, 0, o.Size, nil
}

// partParam chooses one of the parts that an object came in: how some SDKs download.
const partParam = "partNumber"

// partOf finds where the part is that a reader asks for, and says how many there are. What
// came in one piece is its own first part.
func (c *call) partOf(o fsm.Object, ranged bool) (code int, off, n int64, err error) {
	number, err := c.count(partParam, 0)
	pieces := o.Pieces()
	switch {
	case err != nil:
		return 0, 0, 0, err
	case ranged:
		return 0, 0, 0, fail(InvalidRequest, "a range or a part number, not both")
	case number < 1 || number > fsm.MaxPart:
		return 0, 0, 0, fail(InvalidArgument, "%s is between 1 and %d", partParam, fsm.MaxPart)
	case number > len(pieces):
		return 0, 0, 0, fail(InvalidPartNumber, "the object has %d parts", len(pieces))
	}
	if len(o.Segments) > 0 {
		c.http.Response.Header.Set("x-amz-mp-parts-count", strconv.Itoa(len(pieces)))
	}
	for _, p := range pieces[:number-1] {
		off += p.Size
	}
	if n = pieces[number-1].Size; n == 0 {
		return fasthttp.StatusOK, 0, 0, nil // no range has no bytes
	}
	return fasthttp.StatusPartialContent, off, n, nil
}

// demand reads what an upload demands of the object that it is to replace. The machine
// decides; what S3 does not know is refused rather than understood in some way.
func (c *call) demand() (*fsm.Condition, error) {
	match := c.header(fasthttp.HeaderIfMatch)
	none := c.header(fasthttp.HeaderIfNoneMatch)
	switch {
	case match == "" && none == "":
		return nil, nil
	case match != "" && none != "":
		return nil, fail(InvalidArgument, "an upload has If-Match or If-None-Match, not both")
	case none == "*":
		return &fsm.Condition{Absent: true}, nil
	case none != "":
		return nil, fail(NotImplemented, "If-None-Match of an upload is *")
	}
	return conditionOn(match)
}

// conditionOn demands an object with an ETag, or * for whichever.
func conditionOn(match string) (*fsm.Condition, error) {
	if strings.HasPrefix(match, "W/") || strings.Contains(match, ",") {
		return nil, fail(NotImplemented, "If-Match of what changes an object is one strong ETag")
	}
	tag := strings.Trim(match, `"`)
	if tag == "" {
		return nil, fail(InvalidArgument, "If-Match is an ETag")
	}
	return &fsm.Condition{ETag: tag}, nil
}

// holds says whether an object is still what a client means by If-Match or, where
// there is none, by If-Unmodified-Since (RFC 9110, 13.2.2).
func holds(o fsm.Object, match, unmodifiedSince string) bool {
	if match != "" {
		return matches(match, etag(o))
	}
	since, ok := httpDate(unmodifiedSince)
	return !ok || o.At/int64(time.Second) <= since
}

// known says whether a client has the object already, by If-None-Match or, where
// there is none, by If-Modified-Since.
func known(o fsm.Object, none, modifiedSince string) bool {
	if none != "" {
		return matches(none, etag(o))
	}
	since, ok := httpDate(modifiedSince)
	return ok && o.At/int64(time.Second) <= since
}

// httpDate reads a date in seconds; what is none is ignored, as the RFC has it.
func httpDate(text string) (seconds int64, ok bool) {
	at, err := http.ParseTime(text)
	return at.Unix(), err == nil
}

// matches looks a tag up in the list of an If-Match or If-None-Match.
func matches(list, tag string) bool {
	for candidate := range strings.SplitSeq(list, ",") {
		candidate = strings.TrimPrefix(strings.TrimSpace(candidate), "W/")
		// S3 takes tags without quotes too.
		if candidate == "*" || candidate == tag || `"`+candidate+`"` == tag {
			return true
		}
	}
	return false
}

// parseRange reads the Range header (RFC 9110, 14.1.2) for a body of size bytes.
// One that is no range of bytes is ignored, as the RFC has it; several ranges at
// once are refused, as in S3.
func parseRange(header string, size int64) (off, n int64, part bool, err error) {
	spec, ok := strings.CutPrefix(header, "bytes=")
	if !ok {
		return 0, size, false, nil
	}
	if strings.Contains(spec, ",") {
		return 0, 0, false, fail(InvalidRange, "one range at a time")
	}
	first, last, ok := strings.Cut(strings.TrimSpace(spec), "-")
	if !ok || !digits(first) || !digits(last) || first == "" && last == "" {
		return 0, size, false, nil
	}
	// Digits fail only by being too many, and are then read as the largest number, which is beyond any object.
	from, _ := strconv.ParseInt(first, 10, 64)
	to, _ := strconv.ParseInt(last, 10, 64)
	switch {
	case first == "": // the last bytes
		n = min(to, size)
		off = size - n
	case last == "" || to >= size || from == math.MaxInt64:
		off, n = from, size-from
	case to < from:
		return 0, size, false, nil // not a range
	default:
		off, n = from, to-from+1
	}
	if n <= 0 || off >= size {
		return 0, 0, false, fail(InvalidRange, "the range has nothing of the object's %d bytes", size)
	}
	return off, n, true, nil
}

func digits(s string) bool { return only(s, "0123456789") }
