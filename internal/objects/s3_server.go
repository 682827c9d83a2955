package objects

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// HeaderRequestID, when the response has it already, is the id that S3's own
// header and error documents repeat.
const (
	HeaderRequestID   = "X-Request-Id"
	headerS3RequestID = "x-amz-request-id"
)

// Serve answers one request of the S3 protocol, for /{bucket}/{key}. The
// server must stream request bodies (StreamRequestBody) and not parse
// multipart forms ahead (DisablePreParseMultipartForm).
//
// ctx is what the request is followed by (see node.WithRequest).
func (s *Store) Serve(ctx context.Context, http *fasthttp.RequestCtx) {
	c := &call{Context: ctx, store: s, http: http, id: string(http.Response.Header.Peek(HeaderRequestID))}
	if c.id == "" {
		c.id = random(20)
	}
	http.Response.Header.Set(headerS3RequestID, c.id)
	if err := c.serve(); err != nil {
		c.drain()
		c.refuse(err)
	}
}

// Speaks says whether a request is an S3 client's, whatever its path: it is signed
// as S3 has it.
func Speaks(http *fasthttp.RequestCtx) bool {
	return strings.HasPrefix(string(http.Request.Header.Peek(fasthttp.HeaderAuthorization)), algorithm) ||
		http.QueryArgs().Has("X-Amz-Signature")
}

// call is one request on its way through the store.
type call struct {
	context.Context
	store       *Store
	http        *fasthttp.RequestCtx
	id          string
	claim       Claim
	bucket, key string

	sumsOfObject bool // the checksums in the headers are of the object, not of the body
}

// serve checks the signature before everything else: without a good one nobody
// learns what there is, or gets more time than any other request has.
func (c *call) serve() error {
	var err error
	if c.isForm() {
		return c.form()
	}
	if c.claim, err = c.verify(); err != nil {
		return err
	}
	if err := c.giveTime(); err != nil {
		return err
	}
	if c.elsewhere() {
		return c.passOn()
	}
	if err := c.hoisted(); err != nil {
		return err
	}
	if c.bucket, c.key, err = splitPath(string(c.http.URI().PathOriginal())); err != nil {
		return err
	}
	op, err := c.operation()
	if err != nil {
		return err
	}
	if op.on == onObject {
		if err := c.may(op.needs(), c.key); err != nil {
			return err
		}
	}
	return op.do(c)
}

// giveTime lets a body take long, once its sender has shown a right to send it.
func (c *call) giveTime() error {
	if err := c.http.SetReadDeadline(time.Now().Add(c.store.cfg.Transfer)); err != nil {
		return fmt.Errorf("give a body its time: %w", err)
	}
	return nil
}

func (c *call) verify() (Claim, error) {
	h := &c.http.Request.Header
	host := string(h.Host())
	claim, err := c.store.verifier.Verify(Request{
		Method: string(c.http.Method()),
		Path:   string(c.http.URI().PathOriginal()),
		Query:  string(c.http.URI().QueryString()),
		Host:   host,
		Header: func(name string) []string {
			var values []string
			for _, v := range h.PeekAll(name) {
				values = append(values, string(v))
			}
			return values
		},
		Names:  c.headers(),
		Secure: c.secure(),
		Empty:  h.ContentLength() == 0 || h.ContentLength() == -2, // without a length there is no body (RFC 9112, 6.3)
	})
	if refused, ok := errors.AsType[*Error](err); ok && refused.Code == InvalidAccessKey && !c.store.begun() {
		return claim, fail(ServiceUnavailable, "this node has not heard of its cluster yet; try again")
	}
	return claim, err
}

// header is the value of one of the request's; "" if there is none.
func (c *call) header(name string) string { return string(c.http.Request.Header.Peek(name)) }

// headers are the names of all there are.
func (c *call) headers() []string {
	var names []string
	for name := range c.http.Request.Header.All() {
		names = append(names, strings.ToLower(string(name)))
	}
	return names
}

func (c *call) put() error {
	in, err := c.description()
	if err != nil {
		return err
	}
	if in.If, err = c.demand(); err != nil {
		return err
	}
	if in.Fence, err = c.fence(); err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	if _, err = c.putBody(in, b); err == nil {
		b.echo(&c.http.Response.Header)
	}
	return err
}

// putBody stores an upload and answers with its ETag.
func (c *call) putBody(in PutRequest, b *body) (o fsm.Object, err error) {
	if err := checkMarker(c.key, b.size); err != nil {
		return o, err
	}
	in.Body, in.Size, in.Checksum = b, b.size, b.checksum
	if o, err = c.store.Put(c, in); err == nil {
		c.http.Response.Header.Set(fasthttp.HeaderETag, etag(o))
	}
	return o, err
}

// fence reads the grant that an upload belongs to.
func (c *call) fence() (uint64, error) {
	if !c.asks(FenceParam) {
		return 0, nil
	}
	if !c.claim.Scope.ours && c.claim.Scope.worker == "" {
		return 0, fail(AccessDenied, "%s is for URLs that this cluster has signed, and for workers' tokens", FenceParam)
	}
	text, once := c.claim.Param(FenceParam)
	fence, err := strconv.ParseUint(text, 10, 64)
	if !once || err != nil || fence == 0 {
		return 0, fail(InvalidArgument, "%s must be one positive number", FenceParam)
	}
	return fence, nil
}

// drainLimit is how much of a refused upload is taken in.
const drainLimit = 64 << 20

// drain takes in what a client is still sending: many read the answer only
// after their last byte, and closing the connection under them would lose it.
func (c *call) drain() {
	if n := c.http.Request.Header.ContentLength(); n <= drainLimit { // or unknown
		// A broken connection has nobody to answer to.
		_, _ = io.CopyN(io.Discard, c.stream(), drainLimit)
	}
}

func (c *call) get() error {
	o, err := c.store.Head(c, c.bucket, c.key)
	if err != nil {
		return err
	}
	h := &c.http.Response.Header
	h.Set(fasthttp.HeaderETag, etag(o))
	h.Set(fasthttp.HeaderLastModified, lastModified(o))
	h.Set(fasthttp.HeaderAcceptRanges, "bytes")
	status, off, n, err := c.conditions(o)
	if err != nil {
		return err
	}
	c.http.SetStatusCode(status)
	if status == fasthttp.StatusNotModified {
		return nil
	}
	if err := c.describe(o); err != nil {
		return err
	}
	if status == fasthttp.StatusOK && strings.EqualFold(c.header("x-amz-checksum-mode"), "ENABLED") {
		if sum := checksumOf(o); sum.Value != "" {
			h.Set(checksumPrefix+sum.algorithm, sum.Value)
			h.Set(checksumType, sum.Type)
		}
	}
	// The uploader chose the type, and the admin page has the same origin: what
	// is opened in a browser must neither be guessed to be a page nor act as one.
	h.Set(fasthttp.HeaderXContentTypeOptions, "nosniff")
	h.Set(fasthttp.HeaderContentSecurityPolicy, "default-src 'none'; sandbox")
	if status == fasthttp.StatusPartialContent {
		h.SetContentRange(int(off), int(off+n-1), int(o.Size))
	}
	if c.http.IsHead() {
		c.http.Response.SkipBody = true
		h.SetContentLength(int(n))
		return nil
	}
	body, err := c.store.Open(o, off, n)
	if err != nil {
		return err
	}
	c.http.Response.SetBodyStream(body, int(n)) // closes it
	c.store.metrics.sent.Add(float64(n))
	return nil
}

// refuse answers an error as S3 does.
func (c *call) refuse(err error) {
	e := c.asS3(err)
	resp := &c.http.Response
	resp.ResetBody()
	for _, name := range []string{fasthttp.HeaderETag, fasthttp.HeaderLastModified, fasthttp.HeaderAcceptRanges} {
		resp.Header.Del(name)
	}
	resp.SetStatusCode(e.Status())
	resp.Header.SetContentType("application/xml")
	if e.Code == ServiceUnavailable {
		resp.Header.Set(fasthttp.HeaderRetryAfter, "1")
	}
	resp.SetBody(e.XML(string(c.http.URI().PathOriginal()), c.id))
}

// asS3 says an error in S3's terms. What nobody foresaw is logged, and the
// client learns only where to ask.
func (c *call) asS3(err error) *Error {
	var e *Error
	var refused *fsm.Refusal
	switch {
	case errors.As(err, &e):
		return e
	case errors.As(err, &refused) && refused.Code == fsm.PreconditionFailed && fieldOf(refused) == fsm.FieldMissing:
		return fail(NoSuchKey, "%s", refused.Message)
	case refused != nil:
		return fail(cmp.Or(refusalCodes[refused.Code], AccessDenied), "%s", refused.Message)
	case errors.Is(err, node.ErrStorageFull):
		return fail(StorageFull, "the cluster's disks are full; nothing was stored")
	case errors.Is(err, node.ErrBehind):
		return fail(c.behind(), "this node's disk is full and it is behind; ask another node")
	case errors.Is(err, node.ErrUnavailable):
		return fail(ServiceUnavailable, "the cluster has no leader at the moment; nothing was changed, try again")
	case errors.Is(err, node.ErrOutcomeUnknown):
		return fail(ServiceUnavailable, "whether it was recorded is unknown; doing it again is safe")
	}
	c.store.cfg.Log.Error("object request failed", "request", c.id, "err", err)
	return fail(InternalError, "something went wrong here; quote the request id to the operator")
}

// refusalCodes are S3's for the machine's; all others are AccessDenied.
var refusalCodes = map[fsm.Code]Code{
	fsm.ValidationFailed: InvalidArgument, fsm.FeatureLevel: NotImplemented, fsm.PreconditionFailed: PreconditionFailed, fsm.Unavailable: ServiceUnavailable,
}

// fieldOf is the first field that a refusal names, or "".
func fieldOf(r *fsm.Refusal) string {
	if len(r.Fields) == 0 {
		return ""
	}
	return r.Fields[0].Field
}

// behind is the code for a node that is behind for want of room: an upload would not be taken a second later, a read might be.
func (c *call) behind() Code {
	if h := &c.http.Request.Header; h.IsPut() || h.IsPost() {
		return StorageFull
	}
	return ServiceUnavailable
}

// lastModified is an object's as headers have it.
func lastModified(o fsm.Object) string {
	return string(fasthttp.AppendHTTPDate(nil, time.Unix(0, o.At)))
}

// etag is an object's as headers and documents have it.
func etag(o fsm.Object) string { return `"` + o.ETag() + `"` }

// place is what the path of a request names.
type place string

const (
	onService place = "the service"
	onBucket  place = "the bucket"
	onObject  place = "an object"
)

// operation is one thing that can be asked for. The first line that fits is
// taken; a parameter or header that the line does not take is refused, since what is not
// understood may change the meaning of all: PUT ?tagging must not be an upload.
type operation struct {
	method string
	on     place
	when   string   // the parameters and headers that choose it, "" for none
	takes  []string // further ones: see s3_words.go
	do     func(*call) error
}

func (op operation) read() bool {
	return op.method == fasthttp.MethodGet || op.method == fasthttp.MethodHead
}

// needs is the right to its key that an operation on an object needs.
func (op operation) needs() right {
	if op.read() && op.when != "uploadId" {
		return toRead
	}
	return toWrite
}

// operations is all that is spoken.
var operations = func() []operation {
	const get, head, put, post, del = fasthttp.MethodGet, fasthttp.MethodHead, fasthttp.MethodPut, fasthttp.MethodPost, fasthttp.MethodDelete
	kept := []string{metaPrefix}
	operations := []operation{
		{get, onService, "", []string{"max-buckets", "prefix", "continuation-token", "bucket-region"}, (*call).listBuckets},

		{get, onBucket, "list-type", slices.Concat(listWords, []string{"max-keys", "fetch-owner", "start-after", "continuation-token"}), (*call).list},
		{get, onBucket, "uploads", slices.Concat(listWords, []string{"key-marker", "upload-id-marker", "max-uploads"}), (*call).listUploads},
		{get, onBucket, "location", nil, (*call).location},
		{head, onBucket, "", nil, (*call).headBucket},
		{put, onBucket, "", bodyWords, (*call).createBucket},
		{del, onBucket, "", nil, (*call).deleteBucket},
		{post, onBucket, "delete", bodyWords, (*call).deleteMany},

		{get, onObject, "uploadId", []string{"max-parts", "part-number-marker", "encoding-type"}, (*call).listParts},
		{put, onObject, "uploadId " + copySource, slices.Concat(sourceWords, []string{"partNumber", copySource + "-range"}), (*call).copyPart},
		{put, onObject, "uploadId", slices.Concat(bodyWords, []string{"partNumber"}), (*call).putPart},
		{post, onObject, "uploadId", slices.Concat(bodyWords, conditionWords, []string{checksumType, "x-amz-mp-object-size"}), (*call).completeUpload},
		{del, onObject, "uploadId", nil, (*call).abortUpload},
		{post, onObject, "uploads", slices.Concat(kept, []string{checksumType, "x-amz-checksum-algorithm"}), (*call).createUpload},
		{get, onObject, "attributes", []string{"x-amz-object-attributes", "x-amz-max-parts", "x-amz-part-number-marker"}, (*call).attributes},
	}
	for _, s := range subresources {
		operations = append(operations, operation{get, s.on, s.name, nil, s.answer})
	}
	return append(operations,
		operation{get, onBucket, "", slices.Concat(listWords, []string{"max-keys", "marker"}), (*call).list},
		operation{get, onObject, "", readWords, (*call).get},
		operation{head, onObject, "", readWords, (*call).get},
		operation{put, onObject, copySource, slices.Concat(kept, sourceWords, conditionWords, []string{FenceParam, "x-amz-metadata-directive", "x-amz-tagging-directive"}), (*call).copy},
		operation{put, onObject, "", slices.Concat(kept, bodyWords, conditionWords, []string{FenceParam}), (*call).put},
		operation{del, onObject, "", []string{"if-match", ifMatchTime, ifMatchSize}, (*call).delete},
	)
}()

// operation finds what the request asks for.
func (c *call) operation() (operation, error) {
	on := onObject
	switch {
	case c.bucket == "":
		on = onService
	case c.key == "":
		on = onBucket
	}
	method := string(c.http.Method())
	if c.bucket != "" && c.bucket != c.store.cfg.Bucket && (on != onBucket || method != fasthttp.MethodPut) {
		return operation{}, fail(NoSuchBucket, "there is no bucket %q", c.bucket)
	}
	i := slices.IndexFunc(operations, func(op operation) bool {
		return op.method == method && op.on == on && !slices.ContainsFunc(strings.Fields(op.when), func(word string) bool { return !c.asks(word) })
	})
	if i < 0 {
		if !slices.ContainsFunc(operations, func(op operation) bool { return op.method == method && op.on == on }) {
			return operation{}, fail(MethodNotAllowed, "%s does not take %.20q", on, method)
		}
		return operation{}, fail(NotImplemented, "this is not a %.20q of %s that is understood here", method, on)
	}
	return operations[i], c.understood(operations[i])
}

// param gives a parameter of the query that may be left out.
func (c *call) param(name string) string {
	value, _ := c.claim.Param(name)
	return value
}

// standard is the storage class of everything.
const standard = "STANDARD"

// by says for the log who asks.
func (c *call) by() string { return cmp.Or(c.claim.Scope.worker, "key "+c.claim.AccessKey) }

// from is what a command is told about its request.
func (c *call) from() []node.Option { return []node.Option{node.By(c.by()), node.RequestID(c.id)} }

// subresource is a setting of S3 that there is none of here. It is answered as S3
// answers where nothing was set, so that clients that look at it go on.
type subresource struct {
	on   place
	name string
	none Code   // the error where nothing was set, or
	root string // the document,
	doc  any    // and what stands in it
}

func (s subresource) answer(c *call) error {
	if s.on == onObject {
		if _, err := c.store.Head(c, c.bucket, c.key); err != nil {
			return err
		}
	}
	if s.root == "" {
		return fail(s.none, "nothing of this kind is set, and nothing can be")
	}
	return c.answer(s.root, s.doc)
}

var subresources = []subresource{
	{onBucket, "acl", "", "AccessControlPolicy", private},
	{onObject, "acl", "", "AccessControlPolicy", private},
	{onBucket, "versioning", "", "VersioningConfiguration", none{}},
	{onBucket, "logging", "", "BucketLoggingStatus", none{}},
	{onBucket, "notification", "", "NotificationConfiguration", none{}},
	{onBucket, "accelerate", "", "AccelerateConfiguration", none{}},
	{onBucket, "requestPayment", "", "RequestPaymentConfiguration", struct{ Payer string }{"BucketOwner"}},
	{onObject, "tagging", "", "Tagging", struct{ TagSet none }{}},
	{onBucket, "cors", newCode("NoSuchCORSConfiguration", 404), "", nil},
	{onBucket, "encryption", newCode("ServerSideEncryptionConfigurationNotFoundError", 404), "", nil},
	{onBucket, "lifecycle", newCode("NoSuchLifecycleConfiguration", 404), "", nil},
	{onBucket, "object-lock", newCode("ObjectLockConfigurationNotFoundError", 404), "", nil},
	{onBucket, "ownershipControls", newCode("OwnershipControlsNotFoundError", 404), "", nil},
	{onBucket, "policy", newCode("NoSuchBucketPolicy", 404), "", nil},
	{onBucket, "publicAccessBlock", newCode("NoSuchPublicAccessBlockConfiguration", 404), "", nil},
	{onBucket, "replication", newCode("ReplicationConfigurationNotFoundError", 404), "", nil},
	{onBucket, "tagging", newCode("NoSuchTagSet", 404), "", nil},
	{onBucket, "website", newCode("NoSuchWebsiteConfiguration", 404), "", nil},
}

// none is a document with nothing in it.
type none struct{}

type grantee struct {
	XSI  string `xml:"xmlns:xsi,attr"`
	Type string `xml:"xsi:type,attr"`
	owner
}

// private says what is true of everything: it is its owner's.
var private = struct {
	Owner      owner
	Grantee    grantee `xml:"AccessControlList>Grant>Grantee"`
	Permission string  `xml:"AccessControlList>Grant>Permission"`
}{ours, grantee{"http://www.w3.org/2001/XMLSchema-instance", "CanonicalUser", ours}, "FULL_CONTROL"}

// xmlns is the name space of S3's documents. Some clients look for it.
const xmlns = "http://s3.amazonaws.com/doc/2006-03-01/"

// answer sends an XML document; doc is what stands in its root.
func (c *call) answer(name string, doc any) error {
	body := bytes.NewBufferString(xml.Header)
	start := xml.StartElement{Name: xml.Name{Space: xmlns, Local: name}}
	if err := xml.NewEncoder(body).EncodeElement(doc, start); err != nil {
		return fmt.Errorf("objects: answer %s: %w", name, err)
	}
	c.http.SetStatusCode(fasthttp.StatusOK)
	c.http.Response.Header.SetContentType("application/xml")
	c.http.Response.SetBody(body.Bytes())
	return nil
}

// document reads an XML document of at most limit bytes from the body.
func (c *call) document(limit int64, doc any) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	if b.size > limit {
		return fail(MalformedXML, "the document has %d bytes, at most %d are read", b.size, limit)
	}
	raw, err := io.ReadAll(b)
	if err != nil {
		return err
	}
	if err := xml.Unmarshal(raw, doc); err != nil {
		return fail(MalformedXML, "the document is not the XML that this request has: %v", err)
	}
	return nil
}

// count reads a parameter, or a header of S3, that is a number.
func (c *call) count(name string, otherwise int) (int, error) {
	text, bits := c.param(name), 32
	if strings.HasPrefix(name, amz) {
		text, bits = c.header(name), strconv.IntSize
	}
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(text, 10, bits)
	if err != nil || n < 0 {
		return 0, fail(InvalidArgument, "%s must be a number that is not negative", name)
	}
	return int(n), nil
}

// timestamp is how S3 writes times in documents.
func timestamp(ns int64) string { return time.Unix(0, ns).UTC().Format("2006-01-02T15:04:05.000Z") }

// Code is one of S3's error codes. Clients switch on it, so it never changes.
type Code string

var (
	AccessDenied         = newCode("AccessDenied", 403)
	AuthHeaderMalformed  = newCode("AuthorizationHeaderMalformed", 400)
	AuthQueryMalformed   = newCode("AuthorizationQueryParametersError", 400)
	BadDigest            = newCode("BadDigest", 400)
	EntityTooLarge       = newCode("EntityTooLarge", 400)
	IncompleteBody       = newCode("IncompleteBody", 400)
	InternalError        = newCode("InternalError", 500)
	InvalidAccessKey     = newCode("InvalidAccessKeyId", 403)
	InvalidArgument      = newCode("InvalidArgument", 400)
	InvalidBucketName    = newCode("InvalidBucketName", 400)
	InvalidDigest        = newCode("InvalidDigest", 400)
	InvalidRange         = newCode("InvalidRange", 416)
	InvalidRequest       = newCode("InvalidRequest", 400)
	InvalidToken         = newCode("InvalidToken", 400)
	InvalidURI           = newCode("InvalidURI", 400)
	KeyTooLong           = newCode("KeyTooLongError", 400)
	MalformedTrailer     = newCode("MalformedTrailerError", 400)
	MethodNotAllowed     = newCode("MethodNotAllowed", 405)
	MissingContentLength = newCode("MissingContentLength", 411)
	NoSuchBucket         = newCode("NoSuchBucket", 404)
	NoSuchKey            = newCode("NoSuchKey", 404)
	NotImplemented       = newCode("NotImplemented", 501)
	PreconditionFailed   = newCode("PreconditionFailed", 412)
	RequestTimeTooSkewed = newCode("RequestTimeTooSkewed", 403)
	ServiceUnavailable   = newCode("ServiceUnavailable", 503)
	SignatureMismatch    = newCode("SignatureDoesNotMatch", 403)
	StorageFull          = newCode("StorageFull", 507)
	ContentSHA256Differs = newCode("XAmzContentSHA256Mismatch", 400)

	BucketNotEmpty      = newCode("BucketNotEmpty", 409)
	EntityTooSmall      = newCode("EntityTooSmall", 400)
	InvalidPart         = newCode("InvalidPart", 400)
	InvalidPartNumber   = newCode("InvalidPartNumber", 416)
	InvalidPartOrder    = newCode("InvalidPartOrder", 400)
	InvalidStorageClass = newCode("InvalidStorageClass", 400)
	MalformedXML        = newCode("MalformedXML", 400)
	MetadataTooLarge    = newCode("MetadataTooLarge", 400)
	NoACLs              = newCode("AccessControlListNotSupported", 400)
	NoSuchUpload        = newCode("NoSuchUpload", 404)
	TooManyBuckets      = newCode("TooManyBuckets", 400)
	TooManyUploads      = newCode("TooManyUploads", 400) // ours: S3 has no such bound
)

// status gives every code its HTTP status.
var status = map[Code]int{}

func newCode(name Code, httpStatus int) Code {
	status[name] = httpStatus
	return name
}

// Error is a refusal in S3's terms. The same value travels from the room's
// depth to the client; nothing is translated on the way.
type Error struct {
	Code    Code
	Message string
}

func (e *Error) Error() string { return string(e.Code) + ": " + e.Message }

// Status is the HTTP status that goes with the code.
func (e *Error) Status() int { return status[e.Code] }

// XML is the document S3 clients expect as an error's body.
func (e *Error) XML(resource, requestID string) []byte {
	doc := struct {
		XMLName xml.Name `xml:"Error"`
		*Error
		Resource  string
		RequestID string `xml:"RequestId"`
	}{Error: e, Resource: resource, RequestID: requestID}
	body, err := xml.Marshal(doc)
	if err != nil {
		panic(fmt.Sprintf("objects: a struct of strings did not marshal: %v", err))
	}
	return append([]byte(xml.Header), body...)
}

// fail makes an Error.
func fail(c Code, format string, args ...any) *Error {
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}
