package objects

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// PutRequest is an upload.
type PutRequest struct {
	Bucket, Key string
	Body        io.Reader // read to its io.EOF: any other error refuses the upload
	Size        int64     // bytes Body has to give; others are IncompleteBody
	ContentType string
	Meta        map[string]string // see fsm.Object
	Headers     map[string]string // the same
	Fence       uint64            // not 0: stage the object under this grant
	If          *fsm.Condition    // of the object that it replaces; nil: whichever, or none
	By          string            // who, for the log
	KeyName     string            // of the access key that it comes by; "" for a URL that was signed here
	RequestID   string
	Checksum    func() string // that the bytes have, asked behind their end (see fsm.Object); nil: none is known
}

// Put stores an object and returns when it is recorded and its bytes are durable
// on this node and, where there are others, on one of them. With an error
// nothing is stored, but when the error is node.ErrOutcomeUnknown.
func (s *Store) Put(ctx context.Context, in PutRequest) (fsm.Object, error) {
	o := fsm.Object{
		Bucket: in.Bucket, Key: in.Key, Upload: random(20), Size: in.Size,
		ContentType: in.ContentType, Meta: in.Meta, Headers: in.Headers, Fence: in.Fence,
	}
	if refused := s.admit(ctx, o, in.If); refused != nil {
		there, ok := s.arrived(ctx, o, refused)
		sum := sha256.New()
		if !ok || there.Size != in.Size || copyWhole(sum, in.Body, in.Size) != nil || !bytes.Equal(sum.Sum(nil), there.SHA256) {
			return o, refused
		}
		return there, nil
	}
	done, err := receive(ctx, s, &o, in.Body, func() (fsm.Object, error) {
		if in.Checksum != nil {
			o.Checksum = in.Checksum()
		}
		done, err := node.Apply(ctx, s.node, fsm.PutObject{Object: o, If: in.If, KeyName: in.KeyName}, node.By(in.By), node.RequestID(in.RequestID))
		return done.Answer, err
	})
	if there, ok := s.arrived(ctx, o, err); ok && len(o.SHA256) > 0 && bytes.Equal(o.SHA256, there.SHA256) {
		return there, nil // the job went on while the bytes came
	}
	return done, err
}

// arrived finds what is under a key to which the machine takes nothing any more, since its job has gone on. HTTP's libraries
// repeat an upload whose answer was lost; who repeats the same bytes is told that they are there.
func (s *Store) arrived(ctx context.Context, o fsm.Object, err error) (there fsm.Object, ok bool) {
	if refused, ok := errors.AsType[*fsm.Refusal](err); !ok || refused.Code != fsm.Forbidden && refused.Code != fsm.LeaseLost {
		return there, false
	}
	there, err = s.Head(ctx, o.Bucket, o.Key)
	return there, err == nil && len(there.SHA256) > 0
}

// PutPart stores a part of an upload as Put stores an object: with its answer the
// part is durable on two nodes.
func (s *Store) PutPart(ctx context.Context, u fsm.Upload, number int, in PutRequest) (none fsm.Part, err error) {
	p := fsm.Part{Number: number, Segment: fsm.Segment{Upload: random(20), Size: in.Size}}
	v, err := s.read(ctx)
	if err != nil {
		return none, err
	}
	err = v.MayPutPart(u, p)
	v.Close()
	if err != nil {
		return none, err
	}
	o := fsm.Object{Bucket: u.Bucket, Key: u.Key, Upload: p.Segment.Upload, Size: in.Size}
	return receive(ctx, s, &o, in.Body, func() (fsm.Part, error) {
		p.Segment.SHA256, p.Segment.MD5, p.Segment.Nodes = o.SHA256, o.MD5, o.Nodes
		p.Kind, p.Flaw, p.Pixels, p.Checksum = o.Kind, o.Flaw, o.Pixels, in.Checksum()
		done, err := node.Apply(ctx, s.node, fsm.PutPart{Bucket: u.Bucket, Key: u.Key, ID: u.ID, Part: p}, node.By(in.By), node.RequestID(in.RequestID))
		return done.Answer, err
	})
}

// receive makes o's bytes durable, here and on another node, and then has them
// recorded; what is not recorded is taken back. It fills in o's sums and nodes
// before it calls record.
func receive[A any](ctx context.Context, s *Store, o *fsm.Object, body io.Reader, record func() (A, error)) (none A, err error) {
	if s.tender.crowded(o.Size) {
		return none, fail(StorageFull, "no other node has room for a second copy; nothing was stored")
	}
	w, err := s.disk.Create(o.Size, o.Size)
	if err != nil {
		return none, err
	}
	defer w.Close()
	b := BlobOf(*o)
	o.Nodes = []string{s.node.ID()}
	defer s.disk.hold(b)() // from before the file is there until its record's fate is known
	var second *delivery
	if len(s.others()) > 0 {
		second = s.peers.deliver(ctx, w, b, o.Size)
		defer second.stop() // before w.Close: an upload that breaks off is not the member's failure
	}
	etag, err := copyWithETag(w, body, o.Size)
	if err != nil {
		return none, err
	}
	// The bytes come back from the page cache, so that an upload under way holds no more memory for this.
	seen, err := Sniff(io.NewSectionReader(w.file, 0, w.size))
	if err != nil {
		return none, fmt.Errorf("objects: read an upload back: %w", err)
	}
	o.Kind, o.Flaw, o.Pixels = seen.Kind, seen.Flaw, seen.Pixels
	w.Seal()
	if err := s.settle(w, b, o, second); err != nil {
		s.withdraw(*o, b)
		return none, err
	}
	o.SHA256, o.MD5 = w.sum, etag
	answer, err := record()
	if errors.Is(err, node.ErrUnavailable) || errors.Is(err, node.ErrStorageFull) || errors.As(err, new(*fsm.Refusal)) {
		s.withdraw(*o, b)
	}
	if err == nil {
		s.metrics.received.Add(float64(o.Size))
	}
	return answer, err
}

// admit refuses early what the machine would refuse in the end, before its bytes
// are received.
func (s *Store) admit(ctx context.Context, o fsm.Object, demand *fsm.Condition) error {
	v, err := s.read(ctx)
	if err != nil {
		return err
	}
	defer v.Close()
	if limit := v.MaxUpload(o.Key); o.Size > limit {
		return tooLarge(limit)
	}
	return cmp.Or(v.MayPut(o), v.MayReplace(demand, o.Bucket, o.Key))
}

// settle makes both copies durable; they are synced at the same time.
func (s *Store) settle(w *Draft, b Blob, o *fsm.Object, second *delivery) error {
	if err := w.Commit(b); err != nil || second == nil {
		return err
	}
	member, err := second.wait()
	if err != nil {
		if errors.Is(err, ErrFull) {
			return ErrFull
		}
		s.metrics.lonely.Inc()
		s.cfg.Log.Warn("no second copy of an upload", "key", o.Key, "err", err)
		return fail(ServiceUnavailable, "no other node could take a copy; nothing was stored, try again")
	}
	o.Nodes = append(o.Nodes, member)
	return nil
}

// withdraw removes the copies of an upload that is certainly not recorded.
func (s *Store) withdraw(o fsm.Object, b Blob) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	err := s.disk.Remove(b)
	for _, member := range o.Nodes {
		if member != s.node.ID() {
			err = errors.Join(err, s.peers.tell(ctx, member, http.MethodDelete, blobPath+string(b), nil, nil))
		}
	}
	if err != nil {
		s.cfg.Log.Warn("a copy of a refused upload stays until it is collected", "blob", string(b), "err", err)
	}
}

// Delete forgets an object. Its files stay until they are collected: a reader
// may be on its way to them.
func (s *Store) Delete(ctx context.Context, bucket, key string, opts ...node.Option) error {
	_, err := node.Apply(ctx, s.node, fsm.DeleteObject{Bucket: bucket, Key: key}, opts...)
	return err
}

const awsChunked = "aws-chunked"

// body is what a client uploads, out of its wrapping: exactly size bytes, and
// io.EOF only if they are the ones that were signed and whose sums were given.
// Whatever was read before is worth nothing without that io.EOF.
type body struct {
	size int64

	from   io.Reader
	left   int64
	checks []*check
	err    error

	good    func() bool // whether the access key still is, at the end
	chunked *chunks     // nil: the body is as it was sent
	summed  string      // name of the checksum header, or trailer; "": none
	sum     *check      // that one of the checks
}

// keep has a checksum computed that the object is to have, if the client gives none.
func (b *body) keep(algorithm string) error {
	name := checksumPrefix + algorithm
	if b.summed != "" && b.summed != name {
		return fail(InvalidRequest, "the upload was begun with the checksum %s, and this part has %s", algorithm, strings.TrimPrefix(b.summed, checksumPrefix))
	}
	if b.summed == "" {
		b.summed, b.sum = name, &check{Hash: checksums[name]()}
		b.checks = append(b.checks, b.sum)
	}
	return nil
}

// checksum is what is kept of it, once all was read.
func (b *body) checksum() string {
	if b.sum == nil {
		return ""
	}
	return strings.TrimPrefix(b.summed, checksumPrefix) + " " + base64.StdEncoding.EncodeToString(b.sum.Sum(nil))
}

// body prepares to read the request's body. It is asked once.
func (c *call) body() (*body, error) {
	h := &c.http.Request.Header
	b := &body{from: c.stream(), size: int64(h.ContentLength()), good: c.standing}
	trailer, err := c.trailer()
	if err != nil {
		return nil, err
	}
	if c.claim.chain != nil {
		text := c.header("x-amz-decoded-content-length")
		if b.size, err = strconv.ParseInt(text, 10, 64); err != nil || !digits(text) {
			return nil, fail(MissingContentLength, "a body in chunks needs x-amz-decoded-content-length")
		}
		b.chunked = newChunks(b.from, c.claim.chain, trailer)
		b.from = b.chunked
	}
	if b.size < 0 {
		return nil, fail(MissingContentLength, "an upload needs Content-Length")
	}
	b.left = b.size
	if c.claim.Payload != "" {
		sum, _ := hex.DecodeString(c.claim.Payload) // setPayload took only hex
		b.checks = append(b.checks, &check{sha256.New(), sum, fail(ContentSHA256Differs, "the body's SHA-256 is not the one in x-amz-content-sha256")})
	}
	if given := c.header("Content-MD5"); given != "" {
		k := &check{Hash: lax{md5.New()}, wrong: fail(BadDigest, "the body's MD5 is not the one in Content-MD5")}
		if k.expect("Content-MD5", given) != nil {
			return nil, fail(InvalidDigest, "Content-MD5 must be an MD5 in base64")
		}
		b.checks = append(b.checks, k)
	}
	return b, c.checksum(b, trailer)
}

// trailer reads which values are to follow the body.
func (c *call) trailer() ([]string, error) {
	given := c.http.Request.Header.PeekAll("x-amz-trailer")
	switch {
	case !c.claim.trailer && len(given) == 0:
		return nil, nil
	case !c.claim.trailer:
		return nil, fail(InvalidRequest, "x-amz-trailer needs an x-amz-content-sha256 that ends in -TRAILER")
	case len(given) != 1 || strings.Contains(string(given[0]), ","):
		return nil, fail(InvalidRequest, "x-amz-trailer names one checksum")
	}
	return []string{strings.ToLower(strings.TrimSpace(string(given[0])))}, nil
}

// checksum finds the one checksum that a client may give, in a header or, later,
// in the trailer.
func (c *call) checksum(b *body, trailer []string) error {
	names := slices.Clone(trailer)
	for name := range checksums {
		if c.header(name) != "" && !c.sumsOfObject {
			names = append(names, name)
		}
	}
	announced := strings.ToLower(c.header(checksumAlgorithm))
	switch {
	case len(names) > 1:
		return fail(InvalidRequest, "expecting a single %s header", checksumPrefix)
	case len(names) == 0 && announced != "":
		return fail(InvalidRequest, "%s specified, but no corresponding %s* or x-amz-trailer headers were found", checksumAlgorithm, checksumPrefix)
	case len(names) == 0:
		return nil
	case announced != "" && names[0] != checksumPrefix+announced:
		return fail(InvalidRequest, "the value of %s is not the checksum's own algorithm", checksumAlgorithm)
	case checksums[names[0]] == nil:
		return fail(InvalidRequest, "%s is none of the checksums crc32, crc32c, crc64nvme, sha1 and sha256", names[0])
	}
	b.summed = names[0]
	short := strings.ToUpper(strings.TrimPrefix(b.summed, checksumPrefix))
	b.sum = &check{Hash: checksums[b.summed](), wrong: fail(BadDigest, "the %s you specified did not match the calculated checksum", short)}
	b.checks = append(b.checks, b.sum)
	if len(trailer) == 0 {
		return b.sum.expect(b.summed, c.header(b.summed))
	}
	return nil
}

func (b *body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.from.Read(p)
	if b.left -= int64(n); b.left < 0 {
		n, err = 0, fail(IncompleteBody, "the body has more than the %d bytes that were announced", b.size)
	}
	for _, k := range b.checks {
		k.Write(p[:n])
	}
	var refused *Error
	switch {
	case err == nil:
		return n, nil
	case errors.As(err, &refused):
		b.err = refused
	case err == io.EOF && b.left == 0:
		b.err = b.finish()
	default:
		b.err = fail(IncompleteBody, "the body ended after %d of %d bytes", b.size-b.left, b.size)
	}
	return n, b.err
}

// finish compares every sum that was given.
func (b *body) finish() error {
	if b.chunked != nil && len(b.chunked.trailer) > 0 {
		if err := b.sum.expect(b.summed, b.chunked.values[b.summed]); err != nil {
			return err
		}
	}
	for _, k := range b.checks {
		if k.wrong != nil && !bytes.Equal(k.Sum(nil), k.want) {
			return k.wrong
		}
	}
	if !b.good() {
		return fail(InvalidAccessKey, "the access key was revoked meanwhile")
	}
	return io.EOF
}

// echo tells the client which checksum its upload was compared with.
func (b *body) echo(h *fasthttp.ResponseHeader) {
	if b.sum != nil && b.sum.want != nil {
		h.Set(b.summed, base64.StdEncoding.EncodeToString(b.sum.want))
		h.Set(checksumType, "FULL_OBJECT")
	}
}

// stream is what the client sends, wrapped as it may be.
func (c *call) stream() io.Reader {
	if stream := c.http.RequestBodyStream(); stream != nil {
		return stream
	}
	return bytes.NewReader(c.http.PostBody())
}

// encoding is how the client itself has encoded the object: aws-chunked is only
// how it was sent.
func (c *call) encoding() (string, error) {
	var own []string
	wrapped := false
	all := c.header(fasthttp.HeaderContentEncoding)
	for coding := range strings.SplitSeq(all, ",") {
		switch coding = strings.TrimSpace(coding); {
		case strings.EqualFold(coding, awsChunked):
			wrapped = true
		case coding != "":
			own = append(own, coding)
		}
	}
	if wrapped && c.claim.chain == nil {
		return "", fail(InvalidRequest, "a body in %s has an x-amz-content-sha256 that begins with %s", awsChunked, streamingPrefix)
	}
	if !wrapped {
		return all, nil // in the client's own spelling
	}
	return strings.Join(own, ","), nil
}

const copySource = "x-amz-copy-source"

// source finds the object that a copy is to be made of, once the client's
// conditions were held against it.
func (c *call) source() (o fsm.Object, err error) {
	raw, version, versioned := strings.Cut(c.header(copySource), "?")
	if versioned && version != "versionId=null" {
		return o, fail(NotImplemented, "there are no versions of objects")
	}
	path, err := url.PathUnescape(raw)
	if err != nil {
		return o, fail(InvalidArgument, "%s has a broken escape", copySource)
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if err := CheckKey(key); err != nil {
		return o, fail(InvalidArgument, "%s must be /bucket/key: %v", copySource, err)
	}
	if err := c.may(toRead, key); err != nil {
		return o, err
	}
	if bucket != c.bucket {
		return o, fail(NoSuchBucket, "there is no bucket %.100q", bucket)
	}
	if o, err = c.store.Head(c, bucket, key); err != nil {
		return o, err
	}
	if err := checkMarker(c.key, o.Size); err != nil {
		return o, err
	}
	only := func(name string) string { return c.header(copySource + "-" + name) }
	if !holds(o, only("if-match"), only("if-unmodified-since")) || known(o, only("if-none-match"), only("if-modified-since")) {
		return o, fail(PreconditionFailed, "the source is not the one that was asked for")
	}
	return o, nil
}

// copied answers a copy of an object or of a part.
type copied struct {
	LastModified string
	ETag         string
	sums
}

// copy makes an object of another without moving a byte: both share the files.
func (c *call) copy() error {
	if c.header(fasthttp.HeaderContentLength) != "" && c.http.Request.Header.ContentLength() > 0 {
		return fail(InvalidRequest, "a copy has no body")
	}
	if _, fenced := c.claim.Param(FenceParam); fenced {
		return fail(InvalidArgument, "a copy cannot be staged under a grant")
	}
	o, err := c.source()
	if err != nil {
		return err
	}
	cmd := fsm.CopyObject{Bucket: c.bucket, From: o.Key, Version: o.Version(), To: c.key, KeyName: c.claim.Scope.name}
	if cmd.If, err = c.demand(); err != nil {
		return err
	}
	switch directive := c.header("x-amz-metadata-directive"); directive {
	case "", "COPY":
		if o.Key == c.key {
			return fail(InvalidRequest, "a copy onto itself changes nothing: say x-amz-metadata-directive: REPLACE")
		}
	case "REPLACE":
		w, err := c.description()
		if err != nil {
			return err
		}
		cmd.Replace, cmd.ContentType, cmd.Meta, cmd.Headers = true, w.ContentType, w.Meta, w.Headers
	default:
		return fail(InvalidArgument, "x-amz-metadata-directive is COPY or REPLACE")
	}
	done, err := node.Apply(c, c.store.node, cmd, c.from()...)
	if err != nil {
		return err
	}
	answer := copied{LastModified: timestamp(done.Answer.At), ETag: etag(done.Answer)}
	answer.set(done.Answer.Checksum)
	return c.answer("CopyObjectResult", answer)
}

// sourceRange opens what a part is to be copied of.
func (c *call) sourceRange() (body io.ReadCloser, size int64, err error) {
	o, err := c.source()
	if err != nil {
		return nil, 0, err
	}
	off, n := int64(0), o.Size
	if asked := c.header(copySource + "-range"); asked != "" {
		first, last, _ := strings.Cut(strings.TrimPrefix(asked, "bytes="), "-")
		from, err1 := strconv.ParseInt(first, 10, 64)
		to, err2 := strconv.ParseInt(last, 10, 64)
		if err1 != nil || err2 != nil || !digits(first+last) || from > to || to >= o.Size {
			return nil, 0, fail(InvalidArgument, "%s-range must be bytes=first-last within the source's %d bytes", copySource, o.Size)
		}
		off, n = from, to-from+1
	}
	body, err = c.store.Open(o, off, n)
	return body, n, err
}

// buffer is what one stream holds of a body at a time.
type buffer [256 << 10]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// copyExactly copies size bytes and reads no further; fewer are IncompleteBody,
// whatever the connection gave as the reason.
func copyExactly(w io.Writer, r io.Reader, size int64) error {
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	for n := int64(0); n < size; {
		// Back in step after a short read: aligned writes get larger folios of the page cache, and MD5's lanes whole blocks.
		m, err := r.Read(buf[:min(int64(len(buf))-n%int64(len(buf)), size-n)])
		n += int64(m)
		if _, err := w.Write(buf[:m]); err != nil {
			return err
		}
		if refused := (*Error)(nil); errors.As(err, &refused) {
			return refused
		}
		if err != nil && n < size {
			return fail(IncompleteBody, "the body ended after %d of %d bytes", n, size)
		}
	}
	return nil
}

// copyWhole copies a body of size bytes to its end. A body that says at its end
// that it was not the right one, or that has more, is refused.
func copyWhole(w io.Writer, r io.Reader, size int64) error {
	if err := copyExactly(w, r, size); err != nil {
		return err
	}
	switch _, err := io.ReadFull(r, make([]byte, 1)); err {
	case nil:
		return fail(IncompleteBody, "the body has more than %d bytes", size)
	case io.EOF:
		return nil
	default:
		return err
	}
}
