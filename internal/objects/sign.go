package objects

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// maxSkew is how far a client's clock may be from ours, as in S3.
const maxSkew = 15 * time.Minute

// Request is what a signature is checked against: plain values, so that the
// check knows no HTTP server and a test can alter any of them.
type Request struct {
	Method string
	Path   string // as received, escaped
	Query  string // as received, escaped, without '?'
	Host   string
	Header func(name string) []string // all values of a header; name in lower case
	Names  []string                   // of all headers; in lower case
	Secure bool                       // the client's connection is encrypted
	Empty  bool                       // there is no body
}

// Claim is what a good signature has proved.
type Claim struct {
	AccessKey string
	Presigned bool
	Payload   string // the body's SHA-256 in hex; "" when it was left unsigned, or comes in chunks
	Scope     Scope  // what the access key may do: see call.may
	query     []field
	chain     *chain // of a body that comes in chunks, else nil
	trailer   bool   // values follow the chunks
}

// Param gives a signed query parameter; ok only if it is there exactly once.
func (c Claim) Param(name string) (value string, ok bool) {
	return single(c.query, name)
}

// Verifier checks AWS Signature Version 4, in headers and presigned.
type Verifier struct {
	Region  string                                    // besides "auto" and "us-east-1"; "" is none
	Keys    func(accessKey string) (Key, bool, error) // the error: nobody could be asked
	Host    func(host string) bool                    // whether a request may come in under this Host; nil: any
	Aliases func() []string                           // this cluster's other hosts; nil: none. See Verify
	Now     func() time.Time                          // nil: time.Now

	ring keyring
}

// Verify gives the request's claim or an *Error.
//
// A presigned URL is good on every node: the URL one node handed out, with only
// the host replaced by another node's, is accepted too. The host stays signed,
// but to the names of the cluster and not to that of one machine: under a name that
// is none of them only what was signed for it is taken.
func (v *Verifier) Verify(r Request) (Claim, error) {
	path, err := url.PathUnescape(r.Path)
	if err != nil {
		return Claim{}, fail(InvalidURI, "the path has a broken escape")
	}
	now := time.Now()
	if v.Now != nil {
		now = v.Now()
	}
	a, err := parse(r, now)
	if err != nil {
		return Claim{}, err
	}
	if !slices.Contains(a.signed, "host") {
		return Claim{}, fail(AccessDenied, "the header host must be signed")
	}
	if v.Host != nil && !v.Host(r.Host) {
		return Claim{}, fail(AccessDenied, "this cluster does not serve the host %q", r.Host)
	}
	key, err := v.keyOf(&a, r.Names)
	if err != nil {
		return Claim{}, err
	}
	hosts := spellings(r.Host)
	if a.Presigned && v.Aliases != nil {
		if all := v.Aliases(); slices.Contains(all, plainHost(r.Host)) {
			hosts = append(hosts, all...)
		}
	}
	for _, host := range hosts {
		c := canonical{
			method: r.Method, path: path, query: a.query, payload: a.payload,
			headers: signedFields(r, a.signed, host),
		}
		if hmac.Equal([]byte(c.sign(key, a.stamp, a.scope)), a.signature) {
			if a.chain != nil && a.payload != streamingUnsigned {
				a.chain.key = key
			}
			return a.Claim, nil
		}
	}
	return Claim{}, errMismatch
}

var errMismatch = fail(SignatureMismatch, "the signature does not match; check the key and the signing method")

// keyOf returns the key that a request with these headers must be signed with, and notes in a what that key may do.
func (v *Verifier) keyOf(a *attempt, headers []string) ([]byte, error) {
	if a.scope.region != defaultRegion && a.scope.region != "us-east-1" && (v.Region == "" || a.scope.region != v.Region) {
		return nil, fail(a.malformed, "the region %q is wrong; expecting %q", a.scope.region, defaultRegion)
	}
	// No header may change what the request does without its signer's knowledge: who was given a URL to upload must not turn it
	// into a copy of something else.
	for _, name := range headers {
		if strings.HasPrefix(name, amz) && !slices.Contains(a.signed, name) && !slices.Contains(harmless, name) {
			return nil, fail(AccessDenied, "the header %s is present and is not signed", name)
		}
	}
	with, ok, err := v.Keys(a.AccessKey)
	if err != nil {
		return nil, fail(ServiceUnavailable, "the cluster does not answer whether there is such an access key; try again, or ask another node")
	}
	if !ok || with.Secret == "" {
		return nil, fail(InvalidAccessKey, "the access key does not exist")
	}
	a.Scope = with.Scope
	return v.ring.key(with.Secret, a.scope), nil
}

// plainHost is a Host as clients send it: without the port that its scheme has anyway. Proxies add that.
func plainHost(host string) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(host), ":443"), ":80")
}

// spellings are the ways in which a client may have signed the Host that came in.
func spellings(host string) []string {
	if plain := plainHost(host); len(plain) < len(host) {
		return []string{host, host[:len(plain)]}
	}
	if _, _, err := net.SplitHostPort(host); err == nil {
		return []string{host}
	}
	return []string{host, host + ":443", host + ":80"}
}

// harmless headers mean nothing beside a signature that does not cover them:
// what they would say is in the signed text otherwise, or is about the sender.
var harmless = []string{"x-amz-content-sha256", "x-amz-date", "x-amz-user-agent", "x-amz-cf-id"}

// signedFields are the signed headers in canonical form. host may differ from
// the request's: see Verify.
func signedFields(r Request, names []string, host string) []field {
	fields := make([]field, 0, len(names))
	for _, name := range names {
		if name == "host" {
			fields = append(fields, field{name, strings.TrimSpace(host)})
			continue
		}
		values := slices.Clone(r.Header(name))
		for i, value := range values {
			values[i] = strings.Join(strings.Fields(value), " ")
		}
		fields = append(fields, field{name, strings.Join(values, ",")})
	}
	return fields
}

// attempt is a signature taken apart and not believed yet.
type attempt struct {
	Claim          // what it proves if it is right
	malformed Code // for what is wrong with the signature's own fields
	stamp     string
	at        time.Time
	scope     scope
	signed    []string // names of signed headers
	signature []byte
	payload   string // as the canonical request has it
}

// parse finds which of the two forms the request has. Neither is a refusal:
// nothing here is public.
func parse(r Request, now time.Time) (attempt, error) {
	query, err := parseQuery(r.Query)
	if err != nil {
		return attempt{}, err
	}
	presigned := slices.ContainsFunc(query, func(f field) bool {
		return strings.HasPrefix(f.name, "X-Amz-") && f.name != "X-Amz-Content-Sha256"
	})
	auth := r.Header("authorization")
	if _, given := single(query, "X-Amz-Security-Token"); given || len(r.Header("x-amz-security-token")) > 0 {
		return attempt{}, fail(InvalidToken, "there are no session tokens: an access key has two parts")
	}
	switch {
	case !presigned && slices.ContainsFunc(query, func(f field) bool { return f.name == "AWSAccessKeyId" }):
		return attempt{}, fail(InvalidRequest, "the URL is signed with Signature Version 2, which is not taken: sign with AWS4-HMAC-SHA256 (boto3: Config(signature_version='s3v4'))")
	case presigned && len(auth) > 0:
		return attempt{}, fail(InvalidArgument, "a request is signed in its headers or in its query, not in both")
	case presigned:
		return parsePresigned(r, query, now)
	case len(auth) == 1:
		return parseHeader(r, auth[0], query, now)
	}
	return attempt{}, fail(AccessDenied, "the request is not signed")
}

// parsePresigned takes the query form apart and checks its window of time.
func parsePresigned(r Request, query []field, now time.Time) (attempt, error) {
	values := make(map[string]string)
	for _, name := range []string{"Algorithm", "Credential", "Date", "Expires", "SignedHeaders", "Signature"} {
		value, ok := single(query, "X-Amz-"+name)
		if !ok {
			return attempt{}, fail(AuthQueryMalformed, "X-Amz-%s must be given once", name)
		}
		values[name] = value
	}
	if values["Algorithm"] != algorithm {
		return attempt{}, fail(AuthQueryMalformed, "X-Amz-Algorithm must be %s", algorithm)
	}
	a := attempt{Claim: Claim{Presigned: true}, malformed: AuthQueryMalformed, payload: unsignedPayload, signature: []byte(values["Signature"])}
	if err := cmp.Or(a.setScope(values["Credential"], values["Date"]), a.setSigned(values["SignedHeaders"])); err != nil {
		return attempt{}, err
	}
	expires, err := strconv.ParseUint(values["Expires"], 10, 32)
	if err != nil || expires < 1 || time.Duration(expires)*time.Second > maxExpires {
		return attempt{}, fail(AuthQueryMalformed, "X-Amz-Expires must be between 1 and 604800 seconds")
	}
	switch {
	case a.at.After(now.Add(maxSkew)):
		return attempt{}, fail(AccessDenied, "the request is not valid yet")
	case now.After(a.at.Add(time.Duration(expires) * time.Second)):
		return attempt{}, fail(AccessDenied, "the request has expired")
	}
	if hash := payloadOf(r, query, a.signed); hash != "" {
		if err := a.setPayload(hash, true); err != nil {
			return attempt{}, err
		}
	}
	a.query = slices.DeleteFunc(slices.Clone(query), func(f field) bool { return f.name == "X-Amz-Signature" })
	return a, nil
}

// payloadOf is the body's hash in a presigned request, which few clients give.
func payloadOf(r Request, query []field, signed []string) string {
	if hash, ok := single(query, "X-Amz-Content-Sha256"); ok {
		return hash
	}
	if slices.Contains(signed, "x-amz-content-sha256") {
		return strings.Join(r.Header("x-amz-content-sha256"), ",")
	}
	return ""
}

// parseHeader takes the Authorization form apart and checks the clock.
func parseHeader(r Request, auth string, query []field, now time.Time) (attempt, error) {
	rest, ok := strings.CutPrefix(auth, algorithm+" ")
	if !ok {
		return attempt{}, fail(AuthHeaderMalformed, "the Authorization header must begin with %s", algorithm)
	}
	values := make(map[string]string)
	for part := range strings.SplitSeq(rest, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		if _, twice := values[name]; twice {
			return attempt{}, fail(AuthHeaderMalformed, "%q is given twice", name)
		}
		values[name] = value
	}
	if len(values) != 3 || values["Credential"] == "" || values["SignedHeaders"] == "" || values["Signature"] == "" {
		return attempt{}, fail(AuthHeaderMalformed, "the Authorization header has Credential, SignedHeaders and Signature")
	}
	a := attempt{Claim: Claim{query: query}, malformed: AuthHeaderMalformed, signature: []byte(values["Signature"])}
	stamp := r.Header("x-amz-date")
	if len(stamp) != 1 {
		return attempt{}, fail(AccessDenied, "x-amz-date must be given once")
	}
	if err := cmp.Or(a.setScope(values["Credential"], stamp[0]), a.setSigned(values["SignedHeaders"])); err != nil {
		return attempt{}, err
	}
	if a.at.Sub(now).Abs() > maxSkew {
		return attempt{}, fail(RequestTimeTooSkewed, "the request's time is more than %v from the server's", maxSkew)
	}
	hash := r.Header("x-amz-content-sha256")
	if len(hash) != 1 {
		return attempt{}, fail(InvalidArgument, "x-amz-content-sha256 must be given once")
	}
	err := a.setPayload(hash[0], r.Secure || r.Empty)
	return a, err
}

// setScope reads AKID/day/region/s3/aws4_request and the request's time.
func (a *attempt) setScope(credential, stamp string) error {
	at, err := time.Parse(stampFormat, stamp)
	if err != nil {
		return fail(a.malformed, "the date must look like %s", stampFormat)
	}
	parts := strings.Split(credential, "/")
	if n := len(parts) - 4; n > 1 { // a worker's secret may have slashes
		parts = append([]string{strings.Join(parts[:n], "/")}, parts[n:]...)
	}
	switch {
	case len(parts) != 5 || parts[0] == "":
		return fail(a.malformed, "the credential must be <access key>/<date>/<region>/s3/aws4_request")
	case parts[1] != stamp[:8]:
		return fail(a.malformed, "the credential's date is not the request's")
	case parts[3] != service || parts[4] != terminator:
		return fail(a.malformed, "the credential must end in /s3/aws4_request: sign for the service s3 (aws4fetch: service: 's3')")
	}
	a.AccessKey, a.stamp, a.at = parts[0], stamp, at
	a.scope = scope{day: parts[1], region: parts[2]}
	return nil
}

// setSigned reads the list of signed headers: lower case, ascending, once each,
// so that one request has one canonical form.
func (a *attempt) setSigned(list string) error {
	a.signed = strings.Split(list, ";")
	for i, name := range a.signed {
		if name == "" || name != strings.ToLower(name) || i > 0 && name <= a.signed[i-1] {
			return fail(a.malformed, "signed headers are in lower case, sorted, and named once")
		}
	}
	return nil
}

// setPayload takes what the client says of the body. A body may stay unsigned
// only where nobody on the way can exchange it, or where there is none.
func (a *attempt) setPayload(hash string, mayOmit bool) error {
	switch {
	case hash == unsignedPayload && mayOmit:
	case a.Presigned && strings.HasPrefix(hash, streamingPrefix):
		return fail(NotImplemented, "a presigned upload comes in one piece: %s… needs the Authorization header", streamingPrefix)
	case hash == streamingSigned, hash == streamingTrailer, hash == streamingUnsigned && mayOmit:
		a.chain = &chain{stamp: a.stamp, scope: a.scope, last: string(a.signature)}
		a.trailer = hash != streamingSigned
	case hash == unsignedPayload, hash == streamingUnsigned:
		return fail(AccessDenied, "an unsigned payload needs an encrypted connection: dial https, or sign the SHA-256 of the body in x-amz-content-sha256")
	case strings.HasPrefix(hash, streamingPrefix):
		return fail(NotImplemented, "%.80q is not supported", hash)
	default:
		if sum, err := hex.DecodeString(hash); err != nil || len(sum) != sha256.Size || hash != strings.ToLower(hash) {
			return fail(InvalidArgument, "x-amz-content-sha256 must be UNSIGNED-PAYLOAD or a SHA-256 in lower-case hex")
		}
		a.Payload = hash
	}
	a.payload = hash
	return nil
}

func single(fields []field, name string) (value string, ok bool) {
	for _, f := range fields {
		if f.name != name {
			continue
		}
		if ok {
			return "", false
		}
		value, ok = f.value, true
	}
	return value, ok
}

// Signature Version 4 as S3 speaks it:
// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
// S3 differs from the other services in two ways that matter here: the path is
// escaped once and not normalized, and the body's hash may be left out.
const (
	algorithm       = "AWS4-HMAC-SHA256"
	service         = "s3"
	terminator      = "aws4_request"
	stampFormat     = "20060102T150405Z"
	unsignedPayload = "UNSIGNED-PAYLOAD"
)

// scope is what a signing key is good for: one UTC day in one region.
type scope struct{ day, region string }

func (s scope) String() string {
	return s.day + "/" + s.region + "/" + service + "/" + terminator
}

// field is a query parameter or a header, decoded.
type field struct{ name, value string }

// canonical is all of a request that the signature covers.
type canonical struct {
	method  string
	path    string  // decoded
	query   []field // decoded, X-Amz-Signature left out
	headers []field // lower-case names, sorted, values joined
	payload string
}

func (c canonical) signedHeaders() string {
	names := make([]string, len(c.headers))
	for i, h := range c.headers {
		names[i] = h.name
	}
	return strings.Join(names, ";")
}

// sign gives the signature in hex. stamp is the request's time in stampFormat.
func (c canonical) sign(key []byte, stamp string, s scope) string {
	request := append(make([]byte, 0, 512), c.method+"\n"+escape(c.path, true)+"\n"...)
	request = append(append(request, canonicalQuery(c.query)...), '\n')
	for _, h := range c.headers {
		request = append(append(append(append(request, h.name...), ':'), h.value...), '\n')
	}
	sum := sha256.Sum256(append(request, "\n"+c.signedHeaders()+"\n"+c.payload...))
	return hex.EncodeToString(mac(key, algorithm+"\n"+stamp+"\n"+s.String()+"\n"+hex.EncodeToString(sum[:])))
}

// canonicalQuery escapes and sorts by escaped name, then by escaped value.
func canonicalQuery(fields []field) string {
	escaped := make([]field, len(fields))
	for i, f := range fields {
		escaped[i] = field{escape(f.name, false), escape(f.value, false)}
	}
	slices.SortFunc(escaped, func(a, b field) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.value, b.value))
	})
	b := make([]byte, 0, 256)
	for i, f := range escaped {
		if i > 0 {
			b = append(b, '&')
		}
		b = append(append(append(b, f.name...), '='), f.value...)
	}
	return string(b)
}

// parseQuery is url.ParseQuery that keeps order and duplicates apart and takes
// no parameter as gone because it is broken.
func parseQuery(raw string) ([]field, error) {
	var fields []field
	for part := range strings.SplitSeq(raw, "&") {
		if part == "" {
			continue
		}
		name, value, _ := strings.Cut(part, "=")
		n, badName := url.QueryUnescape(name)
		v, badValue := url.QueryUnescape(value)
		if badName != nil || badValue != nil {
			return nil, fail(InvalidURI, "the query has a broken escape")
		}
		fields = append(fields, field{n, v})
	}
	return fields, nil
}

// escape is AWS's UriEncode: all but the unreserved characters, in upper-case
// hex, byte by byte; the slash of a path stays.
func escape(s string, path bool) string {
	const hexDigits = "0123456789ABCDEF"
	odd := 0
	for i := range len(s) {
		if !plain(s[i], path) {
			odd++
		}
	}
	if odd == 0 {
		return s
	}
	b := make([]byte, 0, len(s)+2*odd)
	for i := range len(s) {
		if c := s[i]; plain(c, path) {
			b = append(b, c)
		} else {
			b = append(b, '%', hexDigits[c>>4], hexDigits[c&15])
		}
	}
	return string(b)
}

// plain says whether a byte stands for itself.
func plain(c byte, path bool) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '.' || c == '_' || c == '~' || path && c == '/'
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// signingKey derives a scope's key from the secret.
func signingKey(secret string, s scope) []byte {
	k := mac([]byte("AWS4"+secret), s.day)
	k = mac(k, s.region)
	k = mac(k, service)
	return mac(k, terminator)
}

// keyring remembers signing keys: deriving one costs as much as a whole
// verification. The zero value is ready. Only scopes that passed the date and
// region checks, of secrets that exist, get here, so a stranger cannot fill it.
type keyring struct {
	mu   sync.Mutex
	keys map[ringKey][]byte
}

type ringKey struct {
	secret string
	scope  scope
}

// ringLimit bounds the ring: eight days of valid presigned URLs for 32 keys.
const ringLimit = 256

func (r *keyring) key(secret string, s scope) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k, ok := r.keys[ringKey{secret, s}]; ok {
		return k
	}
	if r.keys == nil || len(r.keys) >= ringLimit {
		r.keys = make(map[ringKey][]byte)
	}
	k := signingKey(secret, s)
	r.keys[ringKey{secret, s}] = k
	return k
}

// Key is an access key as the verifier needs it.
type Key struct {
	Secret string
	Scope  Scope
}

// Scope is what an access key may do. The zero value may do nothing.
type Scope struct {
	Read, Write bool
	Prefix      string // of all keys that are read, written or listed; "": any

	// ours is the cluster's own key: it may do what a Signer makes URLs for, and
	// nothing else, whoever came by its secret.
	ours bool

	name string // of an operator's key

	// worker is whose token this is, if it is one that a GPU worker shows as its access
	// key: it is for the pictures of jobs.
	worker string
}

// right is one of the two things that can be done with an object.
type right string

const (
	toRead  right = "read"  // get, head, list, and be the source of a copy
	toWrite right = "write" // put, delete, and everything about an upload in parts
)

// allows says whether the scope covers a key, or the prefix of a listing: who
// lists asks for every key that begins with it.
func (s Scope) allows(r right, key string) bool {
	return (r == toRead && s.Read || r == toWrite && s.Write) && strings.HasPrefix(key, s.Prefix)
}

// may refuses what the request's access key is not for. It is asked with every
// key that a request names, and with the prefix of a listing, before anything is
// looked up: a refusal tells nothing of what there is. An empty key asks for the
// bucket as a whole.
func (c *call) may(r right, key string) error {
	if s := c.claim.Scope; s.allows(r, key) && (!s.ours || c.presigned(r, key)) && (s.worker == "" || c.works(r, key)) {
		return nil
	}
	return fail(AccessDenied, "this access key may not %s here", r)
}

// works says whether the request is part of a GPU worker's work: it reads pictures of jobs, and puts results. A URL that it has
// signed opens nothing, since the token itself stands in it.
func (c *call) works(r right, key string) bool {
	folder, _, _ := strings.Cut(key, "/")
	result := folder == "outputs" || folder == "previews"
	deletes := c.http.IsDelete() && !c.asks("uploadId")
	return !c.claim.Presigned && key == c.key && (result && !deletes || r == toRead && folder == "inputs")
}

// standing says whether the access key opens anything still: an upload may take
// long, and a key dies at once.
func (c *call) standing() bool {
	_, ok, _ := c.store.key(c.claim.AccessKey) // what nobody can say is no yes
	return ok
}

// presigned says whether the request is one that a URL of [Store.Signer] makes:
// the object that the URL names is fetched or uploaded.
func (c *call) presigned(r right, key string) bool {
	fits := r == toWrite && c.http.IsPut() || r == toRead && (c.http.IsGet() || c.http.IsHead())
	return c.claim.Presigned && fits && key != "" && key == c.key
}
