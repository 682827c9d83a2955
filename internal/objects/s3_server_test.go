package objects

import (
	"bufio"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

func TestServe_PutGetHeadDelete(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	const key, body = "etc/살롱 a+b~c.jpg", "0123456789"
	put := do(t, "PUT", m.presign(t, "PUT", key, 0), body, "Content-Type", "image/jpeg")
	put.want(t, 200, "")
	sum := md5.Sum([]byte(body))
	tag := `"` + hex.EncodeToString(sum[:]) + `"`
	if got := put.header.Get("ETag"); got != tag {
		t.Errorf("ETag %s, want %s", got, tag)
	}
	get := m.presign(t, "GET", key, 0)
	for _, e := range []struct {
		name    string
		headers []string
		status  int
		body    string
		rng     string
	}{
		{"all", nil, 200, body, ""},
		{"a range", []string{"Range", "bytes=2-4"}, 206, "234", "bytes 2-4/10"},
		{"from", []string{"Range", "bytes=8-"}, 206, "89", "bytes 8-9/10"},
		{"the end", []string{"Range", "bytes=-3"}, 206, "789", "bytes 7-9/10"},
		{"all as a range", []string{"Range", "bytes=0-"}, 206, body, "bytes 0-9/10"},
		{"the same still", []string{"Range", "bytes=0-0", "If-Range", tag}, 206, "0", "bytes 0-0/10"},
		{"another by now", []string{"Range", "bytes=0-0", "If-Range", `"x"`}, 200, body, ""},
		{"the client has it", []string{"If-None-Match", tag}, 304, "", ""},
		{"the client has another", []string{"If-None-Match", `"x"`}, 200, body, ""},
		{"only this one", []string{"If-Match", tag}, 200, body, ""},
	} {
		got := do(t, "GET", get, "", e.headers...)
		if got.status != e.status || got.body != e.body || got.header.Get("Content-Range") != e.rng || got.header.Get("ETag") != tag {
			t.Errorf("%s: %d %q %v", e.name, got.status, got.body, got.header)
		}
		if e.status != 304 && got.header.Get("Content-Type") != "image/jpeg" {
			t.Errorf("%s: content type %q", e.name, got.header.Get("Content-Type"))
		}
	}
	do(t, "GET", get, "", "If-Match", `"x"`).want(t, 412, PreconditionFailed)
	do(t, "GET", get, "", "Range", "bytes=0-1,4-5").want(t, 416, InvalidRange)
	beyond := do(t, "GET", get, "", "Range", "bytes=10-")
	beyond.want(t, 416, InvalidRange)
	if got := beyond.header.Get("Content-Range"); got != "bytes */10" {
		t.Errorf("Content-Range %q", got)
	}
	head := do(t, "HEAD", m.presign(t, "HEAD", key, 0), "")
	if head.status != 200 || head.header.Get("Content-Length") != "10" || head.header.Get("Content-Type") != "image/jpeg" || head.header.Get("Last-Modified") == "" {
		t.Errorf("HEAD: %d %v", head.status, head.header)
	}
	for range 2 { // deleting what is not there is no error
		if status := signed(t, m, "DELETE", key, ""); status != 204 {
			t.Errorf("DELETE: %d", status)
		}
	}
	do(t, "GET", get, "").want(t, 404, NoSuchKey)
}

// signed sends a request signed in its headers, as SDKs do.
func signed(t *testing.T, m *member, method, key, body string) int {
	t.Helper()
	r, err := http.NewRequest(method, m.base, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.URL.Path = "/photos/" + key
	r.URL.RawPath = escape(r.URL.Path, true)
	sum := sha256.Sum256([]byte(body))
	stamp := time.Now().UTC().Format(stampFormat)
	access, secret := m.credentials(t)
	s := scope{stamp[:8], "us-east-1"}
	c := canonical{
		method: method, path: r.URL.Path, payload: hex.EncodeToString(sum[:]),
		headers: []field{{"host", r.URL.Host}, {"x-amz-content-sha256", hex.EncodeToString(sum[:])}, {"x-amz-date", stamp}},
	}
	r.Header.Set("X-Amz-Date", stamp)
	r.Header.Set("X-Amz-Content-Sha256", c.payload)
	r.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%s",
		algorithm, access, s, c.signedHeaders(), c.sign(signingKey(secret, s), stamp, s)))
	if body == "lie" { // sends other bytes than it signed
		r.Body = readCloser{strings.NewReader("LIE")}
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

type readCloser struct{ *strings.Reader }

func (readCloser) Close() error { return nil }

// credentials are an operator's, made for everything at the first call.
func (m *member) credentials(t testing.TB) (access, secret string) {
	t.Helper()
	return m.operator(t, "STOKERTESTALL", fsm.KeyReadWrite, "")
}

// operator makes an access key, or finds it again.
func (m *member) operator(t testing.TB, id string, access fsm.KeyAccess, prefix string) (key, secret string) {
	t.Helper()
	secret = "secret of " + id
	sealed, by, err := m.node.SealFor(node.KeyPurpose(id), []byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	apply(t, m, fsm.CreateKey{ID: id, Name: id, Access: access, Prefix: prefix, Sealed: sealed, SealKey: by})
	return id, secret
}

func TestServe_SignedBody(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	if status := signed(t, m, "PUT", "etc/a", "truth"); status != 200 {
		t.Errorf("an honest upload: %d", status)
	}
	if status := signed(t, m, "PUT", "etc/b", "lie"); status != 400 {
		t.Errorf("other bytes than were signed: %d", status)
	}
	if got := m.blobs(t); len(got) != 1 {
		t.Errorf("files %v", got)
	}
}

// What package refusals has not: whatever is refused has stored nothing, no record,
// no file, no draft, and its answer names the request.
func TestServe_Refusals(t *testing.T) {
	m := startCluster(t, 1, func(s *fsm.Settings) { s.MaxUpload = 100 })[0]
	good := m.presign(t, "PUT", "etc/a", 0)
	own := func() (string, string) { return m.own(t) }
	for _, e := range []struct {
		name, method, url, body string
		headers                 []string
		status                  int
		code                    Code
	}{
		{"not signed, no such bucket", "GET", m.base + "/nothing/etc/a", "", nil, 403, AccessDenied},
		{"over the limit of pictures", "PUT", m.presign(t, "PUT", "inputs/u_1/j_1/0.jpg", 0), strings.Repeat("x", 101), nil, 400, EntityTooLarge},
		{"a subresource", "PUT", sign(t, m, "PUT", "/photos/etc/a", field{"tagging", ""}), "x", nil, 501, NotImplemented},
		{"an endless type", "PUT", good, "x", []string{"Content-Type", strings.Repeat("t", 256)}, 400, InvalidArgument},
		{"two fences", "PUT", signAs(t, m, own, "PUT", "/photos/a", field{FenceParam, "1"}, field{FenceParam, "2"}), "x", nil, 400, InvalidArgument},
		{"fence is no number", "PUT", signAs(t, m, own, "PUT", "/photos/a", field{FenceParam, "-1"}), "x", nil, 400, InvalidArgument},
		{"post", "POST", sign(t, m, "POST", "/photos/a"), "x", nil, 501, NotImplemented},
		{"patch", "PATCH", sign(t, m, "PATCH", "/photos/a"), "x", nil, 405, MethodNotAllowed},
		{"nobody's job", "PUT", m.presign(t, "PUT", "inputs/u_1/j_1/0.jpg", 0), "x", nil, 403, AccessDenied},
	} {
		t.Run(e.name, func(t *testing.T) {
			got := do(t, e.method, e.url, e.body, e.headers...)
			got.want(t, e.status, e.code)
			id := got.header.Get("x-amz-request-id")
			if id == "" || !strings.Contains(got.body, "<RequestId>"+id+"</RequestId>") {
				t.Errorf("request id %q is not in %s", id, got.body)
			}
		})
	}
	if got := m.blobs(t); len(got) != 0 {
		t.Errorf("files %v", got)
	}
	do(t, "GET", m.presign(t, "GET", "etc/a", 0), "").want(t, 404, NoSuchKey)
}

// sign presigns what Presign refuses to.
func sign(t *testing.T, m *member, method, path string, extra ...field) string {
	t.Helper()
	return signAs(t, m, func() (string, string) { return m.credentials(t) }, method, path, extra...)
}

// signAs is sign with somebody's credentials.
func signAs(t *testing.T, m *member, who func() (access, secret string), method, path string, extra ...field) string {
	t.Helper()
	access, secret := who()
	stamp := time.Now().UTC().Format(stampFormat)
	s := scope{stamp[:8], defaultRegion}
	c := canonical{
		method: method, path: path, payload: unsignedPayload, headers: []field{{"host", strings.TrimPrefix(m.base, "http://")}},
		query: append(extra, field{"X-Amz-Algorithm", algorithm}, field{"X-Amz-Credential", access + "/" + s.String()},
			field{"X-Amz-Date", stamp}, field{"X-Amz-Expires", "60"}, field{"X-Amz-SignedHeaders", "host"}),
	}
	return m.base + escape(path, true) + "?" + canonicalQuery(c.query) + "&X-Amz-Signature=" + c.sign(signingKey(secret, s), stamp, s)
}

// A connection that breaks in the middle of the body stores nothing, and so does
// a body without a length.
func TestServe_BrokenUploads(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	u, err := url.Parse(m.presign(t, "PUT", "etc/a", 0))
	if err != nil {
		t.Fatal(err)
	}
	for name, e := range map[string]struct {
		rest   string
		status int
	}{
		"short":   {"Content-Length: 50000\r\n\r\n" + strings.Repeat("x", 40000), 400},
		"chunked": {"Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n", 411},
	} {
		conn, err := net.Dial("tcp", u.Host)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: %s\r\n%s", u.RequestURI(), u.Host, e.rest)
		if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if resp.StatusCode != e.status {
			t.Errorf("%s: %s", name, resp.Status)
		}
		resp.Body.Close()
		conn.Close()
	}
	if got := m.blobs(t); len(got) != 0 {
		t.Errorf("files %v", got)
	}
	do(t, "GET", m.presign(t, "GET", "etc/a", 0), "").want(t, 404, NoSuchKey)
}

// An input is taken while its job waits for it, and dies with the job.
func TestServe_InputsOfAJob(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	j := newJob(t, m, "1")
	put := m.presign(t, "PUT", j.InputKey(0), 0)
	do(t, "PUT", put, "one").want(t, 200, "")
	do(t, "PUT", put, "two").want(t, 200, "") // the client changed its mind
	if got := do(t, "GET", m.presign(t, "GET", j.InputKey(0), 0), ""); got.body != "two" {
		t.Errorf("read %q", got.body)
	}
	before := len(m.blobs(t))
	do(t, "PUT", m.presign(t, "PUT", j.InputKey(2), 0), "x").want(t, 403, AccessDenied) // an item it has not
	apply(t, m, fsm.CancelJob{User: j.User, Job: j.ID})
	do(t, "PUT", put, "late").want(t, 403, AccessDenied)
	do(t, "PUT", put, "TWO").want(t, 403, AccessDenied)
	if again := do(t, "PUT", put, "two"); again.status != 200 || again.header.Get("ETag") == "" { // its answer was lost: HTTP's libraries repeat it
		t.Errorf("the same again: %d %s", again.status, again.body)
	}
	if got := len(m.blobs(t)); got != before {
		t.Errorf("%d files, had %d", got, before)
	}
}

// An output is staged under its grant and seen once its result is in; another
// grant's upload is refused.
func TestServe_OutputsOfAGrant(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	j := newJob(t, m, "1")
	for i := range j.Total {
		do(t, "PUT", m.presign(t, "PUT", j.InputKey(i), 0), string(pngOf(1, 1))).want(t, 200, "")
	}
	apply(t, m, fsm.ConfirmUpload{User: j.User, Job: j.ID})
	apply(t, m, fsm.ExecuteJob{User: j.User, Job: j.ID, Concepts: map[string]fsm.Concept{"Wall": {Action: "recolor", Value: "red"}}})
	grant := apply(t, m, fsm.Lease{Wants: []fsm.Want{{Worker: "w1", Poll: "p1", Max: 2}}}).Grants[0]
	fence := grant.Lease.Fence
	do(t, "PUT", m.presign(t, "PUT", j.OutputKey(0), fence+1), "stale").want(t, 403, AccessDenied)
	do(t, "PUT", m.presign(t, "PUT", j.OutputKey(0), 0), "no fence").want(t, 200, "") // it belongs to whoever holds the item
	do(t, "PUT", m.presign(t, "PUT", j.OutputKey(0), fence), "out").want(t, 200, "")
	get := m.presign(t, "GET", j.OutputKey(0), 0)
	do(t, "GET", get, "").want(t, 404, NoSuchKey)
	apply(t, m, fsm.Report{Fence: fence, Results: []fsm.ItemResult{{Idx: 0, Done: true, Output: j.OutputKey(0)}}})
	if got := do(t, "GET", get, ""); got.status != 200 || got.body != "out" {
		t.Errorf("%d %q", got.status, got.body)
	}
	do(t, "PUT", m.presign(t, "PUT", j.OutputKey(0), fence), "out").want(t, 200, "") // the worker lost the answer
	do(t, "PUT", m.presign(t, "PUT", j.OutputKey(0), fence), "OUT").want(t, 403, AccessDenied)
}

func TestServe_DiskFull(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	m.store.disk.free = func(string) (int64, error) { return 3, nil }
	do(t, "PUT", m.presign(t, "PUT", "etc/a", 0), "four").want(t, 507, StorageFull)
	do(t, "PUT", m.presign(t, "PUT", "etc/a", 0), "tw").want(t, 200, "")
}

func TestParseRange(t *testing.T) {
	for header, want := range map[string]string{
		"": "all", "bytes=": "all", "bytes=-": "all", "bytes=a-b": "all", "bytes=5-3": "all", "items=0-1": "all",
		"bytes=0-0": "0+1", "bytes=0-": "0+10", "bytes=9-": "9+1", "bytes=3-99": "3+7", "bytes=-1": "9+1", "bytes=-99": "0+10",
		"bytes=3-99999999999999999999": "3+7", "bytes=-99999999999999999999": "0+10",
		"bytes=10-": "416", "bytes=-0": "416", "bytes=99999999999999999999-": "416", "bytes=0-1,2-3": "416",
	} {
		off, n, part, err := parseRange(header, 10)
		got := fmt.Sprintf("%d+%d", off, n)
		switch {
		case err != nil:
			got = fmt.Sprint(err.(*Error).Status())
		case !part:
			got = "all"
		}
		if got != want {
			t.Errorf("%q: %s, want %s", header, got, want)
		}
	}
	if _, _, _, err := parseRange("bytes=0-", 0); err == nil {
		t.Error("a range of nothing")
	}
}

// A page that somebody uploaded is not one of ours.
func TestServe_UploadedPage(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	do(t, "PUT", m.presign(t, "PUT", "etc/a", 0), "<script>", "Content-Type", "text/html").want(t, 200, "")
	got := do(t, "GET", m.presign(t, "GET", "etc/a", 0), "")
	if got.header.Get("Content-Security-Policy") != "default-src 'none'; sandbox" || got.header.Get("X-Content-Type-Options") != "nosniff" {
		t.Errorf("headers %v", got.header)
	}
}

func TestStore_PublicURL(t *testing.T) {
	for url, want := range map[string]bool{"https://photos.example.com": true, "photos.example.com": false, "http://a/b": false} {
		_, err := Config{Dir: "d", PublicURL: url}.withDefaults()
		if (err == nil) != want {
			t.Errorf("%s: %v", url, err)
		}
	}
}

// client speaks S3 to a member, one call at a time.
func (m *member) client(t *testing.T) *minio.Core {
	t.Helper()
	access, secret := m.credentials(t)
	c, err := minio.NewCore(strings.TrimPrefix(m.base, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(access, secret, ""), Region: "us-east-1", BucketLookup: minio.BucketLookupPath,
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func must[A any](t *testing.T) func(A, error) A {
	return func(a A, err error) A {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
}

func refusedWith(t *testing.T, what string, err error, code Code) {
	t.Helper()
	if got := minio.ToErrorResponse(err).Code; got != string(code) {
		t.Errorf("%s: %q (%v), want %s", what, got, err, code)
	}
}

// bodyOf makes n bytes that are nowhere the same.
func bodyOf(n int, seed byte) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(i) ^ byte(i>>8)*31 ^ byte(i>>16)*7 ^ seed
	}
	return b
}

func TestServe_Listing(t *testing.T) {
	t.Parallel()
	m := startCluster(t, 1, nil)[0]
	ctx, c := t.Context(), m.client(t)
	var want []string
	for i := range 250 { // recorded as uploads are; their bytes are nobody's business here
		key := fmt.Sprintf("list/%d/%03d 사진+&<.jpg", i%3, i)
		want = append(want, key)
		apply(t, m, fsm.PutObject{Object: fsm.Object{Bucket: "photos", Key: key, Upload: fmt.Sprint("u", i), MD5: make([]byte, 16), Nodes: []string{m.id}}})
	}
	slices.Sort(want)
	var got []string
	token := ""
	for {
		page := must[minio.ListBucketV2Result](t)(c.ListObjectsV2("photos", "list/", "", token, "", 100))
		for _, o := range page.Contents {
			got = append(got, o.Key)
		}
		if token = page.NextContinuationToken; !page.IsTruncated {
			break
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("version 2 lists %d keys: %.3q", len(got), got)
	}
	got = nil
	for o := range c.Client.ListObjects(ctx, "photos", minio.ListObjectsOptions{Prefix: "list/", Recursive: true, UseV1: true, MaxKeys: 99}) {
		got = append(got, o.Key)
	}
	if !slices.Equal(got, want) {
		t.Errorf("version 1 lists %d keys", len(got))
	}
	got = nil
	for o := range c.Client.ListObjects(ctx, "photos", minio.ListObjectsOptions{Prefix: "list/", MaxKeys: 1}) {
		got = append(got, o.Key)
	}
	if !slices.Equal(got, []string{"list/0/", "list/1/", "list/2/"}) {
		t.Errorf("folders %q", got)
	}
	got = nil
	for o := range c.Client.ListObjects(ctx, "photos", minio.ListObjectsOptions{Prefix: "list/", MaxKeys: 1, UseV1: true}) {
		got = append(got, o.Key)
	}
	if !slices.Equal(got, []string{"list/0/", "list/1/", "list/2/"}) {
		t.Errorf("folders in version 1 %q", got)
	}
	page := must[minio.ListBucketV2Result](t)(c.ListObjectsV2("photos", "", want[248], "", "/", 0))
	if len(page.Contents) != 0 || len(page.CommonPrefixes) != 1 {
		t.Errorf("behind the last but one: %+v", page)
	}
	for query, code := range map[string]Code{"continuation-token=!": InvalidArgument, "max-keys=x": InvalidArgument, "max-keys=-1": InvalidArgument, "encoding-type=x": InvalidArgument, "list-type=3": InvalidArgument, "policy-of=x": NotImplemented} {
		name, value, _ := strings.Cut(query, "=")
		fields := []field{{"list-type", "2"}, {name, value}}
		if name == "list-type" {
			fields = fields[1:]
		}
		do(t, "GET", sign(t, m, "GET", "/photos", fields...), "").want(t, code.status(), code)
	}
	// Deleting many is one entry, with an answer for each key.
	before := m.index(t)
	failed := 0
	keys := make(chan minio.ObjectInfo, len(want)+2)
	for _, key := range append(want, "list/never", "a//b") {
		keys <- minio.ObjectInfo{Key: key}
	}
	close(keys)
	for e := range c.RemoveObjects(ctx, "photos", keys, minio.RemoveObjectsOptions{}) {
		failed++
		if e.ObjectName != "a//b" || minio.ToErrorResponse(e.Err).Code != string(InvalidURI) {
			t.Errorf("%s: %v", e.ObjectName, e.Err)
		}
	}
	if failed != 1 {
		t.Errorf("%d keys failed", failed)
	}
	if n := m.index(t) - before; n == 0 || n > 5 { // the node's own housekeeping may fall among them
		t.Errorf("%d entries for %d keys", n, len(want)+2)
	}
	left := must[minio.ListBucketV2Result](t)(c.ListObjectsV2("photos", "", "", "", "", 1000))
	if len(left.Contents) != 0 {
		t.Errorf("left %v", left.Contents)
	}
}

// index is the last entry that a member has applied.
func (m *member) index(t *testing.T) uint64 {
	t.Helper()
	v, err := m.store.read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	return v.Index()
}

func (c Code) status() int { return status[c] }

func TestServe_Copies(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	ctx, c := t.Context(), m.client(t)
	put := must[minio.UploadInfo](t)(c.PutObject(ctx, "photos", "a/1", strings.NewReader("one"), 3, "", "", minio.PutObjectOptions{
		ContentType: "text/plain", UserMetadata: map[string]string{"k": "v"},
	}))
	copied := func(to string, src minio.CopySrcOptions, meta map[string]string) error {
		_, err := c.CopyObject(ctx, "photos", "a/1", "photos", to, meta, src, minio.PutObjectOptions{})
		return err
	}
	if err := copied("b/1", minio.CopySrcOptions{}, nil); err != nil {
		t.Fatal(err)
	}
	if err := copied("b/2", minio.CopySrcOptions{}, map[string]string{"x-amz-metadata-directive": "REPLACE", "content-type": "image/png", "x-amz-meta-new": "w"}); err != nil {
		t.Fatal(err)
	}
	if n := len(m.blobs(t)); n != 1 {
		t.Errorf("%d files of one upload and two copies", n)
	}
	one, two := do(t, "GET", m.presign(t, "GET", "b/1", 0), ""), do(t, "GET", m.presign(t, "GET", "b/2", 0), "")
	if one.body != "one" || one.header.Get("Content-Type") != "text/plain" || one.header.Get("x-amz-meta-k") != "v" {
		t.Errorf("copy %q %v", one.body, one.header)
	}
	if two.body != "one" || two.header.Get("Content-Type") != "image/png" || two.header.Get("x-amz-meta-k") != "" || two.header.Get("x-amz-meta-new") != "w" {
		t.Errorf("copy with other words %q %v", two.body, two.header)
	}
	past, future := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	for name, e := range map[string]struct {
		headers map[string]string
		code    Code
	}{
		"the tag":          {map[string]string{"x-amz-copy-source-if-match": put.ETag}, ""},
		"another tag":      {map[string]string{"x-amz-copy-source-if-match": "x"}, PreconditionFailed},
		"not the tag":      {map[string]string{"x-amz-copy-source-if-none-match": put.ETag}, PreconditionFailed},
		"not another":      {map[string]string{"x-amz-copy-source-if-none-match": "x"}, ""},
		"newer than past":  {map[string]string{"x-amz-copy-source-if-modified-since": past.UTC().Format(http.TimeFormat)}, ""},
		"newer than later": {map[string]string{"x-amz-copy-source-if-modified-since": future.UTC().Format(http.TimeFormat)}, PreconditionFailed},
		"older than past":  {map[string]string{"x-amz-copy-source-if-unmodified-since": past.UTC().Format(http.TimeFormat)}, PreconditionFailed},
		"older than later": {map[string]string{"x-amz-copy-source-if-unmodified-since": future.UTC().Format(http.TimeFormat)}, ""},
		"no directive":     {map[string]string{"x-amz-metadata-directive": "KEEP"}, InvalidArgument},
	} {
		refusedWith(t, name, copied("b/3", minio.CopySrcOptions{}, e.headers), e.code)
	}
	refusedWith(t, "onto itself", copied("a/1", minio.CopySrcOptions{}, nil), InvalidRequest)
	_, err := c.CopyObject(ctx, "photos", "a/2", "photos", "b/4", nil, minio.CopySrcOptions{}, minio.PutObjectOptions{})
	refusedWith(t, "of nothing", err, NoSuchKey)
	_, err = c.CopyObject(ctx, "videos", "a/1", "photos", "b/4", nil, minio.CopySrcOptions{}, minio.PutObjectOptions{})
	refusedWith(t, "of another bucket", err, NoSuchBucket)
	_, err = c.CopyObject(ctx, "photos", "../x", "photos", "b/4", nil, minio.CopySrcOptions{}, minio.PutObjectOptions{})
	refusedWith(t, "of no key", err, InvalidArgument)
	// The source may go; what was uploaded stays for its copies.
	if err := c.RemoveObject(ctx, "photos", "a/1", minio.RemoveObjectOptions{}); err != nil {
		t.Fatal(err)
	}
	if got := do(t, "GET", m.presign(t, "GET", "b/1", 0), ""); got.body != "one" {
		t.Errorf("%d %q", got.status, got.body)
	}
}

func TestServe_Buckets(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	ctx, c := t.Context(), m.client(t)
	list := must[[]minio.BucketInfo](t)(c.ListBuckets(ctx))
	if len(list) != 1 || list[0].Name != "photos" {
		t.Errorf("buckets %+v", list)
	}
	if there := must[bool](t)(c.BucketExists(ctx, "photos")); !there {
		t.Error("the bucket is not there")
	}
	if there := must[bool](t)(c.BucketExists(ctx, "videos")); there {
		t.Error("another bucket is there")
	}
	if err := c.MakeBucket(ctx, "photos", minio.MakeBucketOptions{}); err != nil {
		t.Errorf("the bucket that is there: %v", err)
	}
	refusedWith(t, "another bucket", c.MakeBucket(ctx, "videos", minio.MakeBucketOptions{}), TooManyBuckets)
	refusedWith(t, "deleting it", c.RemoveBucket(ctx, "photos"), BucketNotEmpty)
	do(t, "PUT", m.presign(t, "PUT", "a", 0), "x").want(t, 200, "")
	for _, e := range []struct {
		method, path, query string
		code                Code
		says                string
	}{
		{"GET", "/photos", "location", "", ">auto</LocationConstraint>"},
		{"GET", "/photos/", "versioning", "", "<VersioningConfiguration "},
		{"GET", "/photos", "acl", "", "FULL_CONTROL"},
		{"GET", "/photos/a", "acl", "", "FULL_CONTROL"},
		{"GET", "/photos/a", "tagging", "", "<TagSet></TagSet>"},
		{"GET", "/photos/b", "tagging", NoSuchKey, ""},
		{"GET", "/photos", "lifecycle", "NoSuchLifecycleConfiguration", ""},
		{"GET", "/photos", "policy", "NoSuchBucketPolicy", ""},
		{"GET", "/photos", "inventory", NotImplemented, ""},
		{"PUT", "/photos", "versioning", NotImplemented, ""},
		{"PUT", "/photos/a", "tagging", NotImplemented, ""},
		{"PUT", "/photos/a", "acl", NotImplemented, ""},
		{"DELETE", "/photos/a", "tagging", NotImplemented, ""},
		{"POST", "/photos", "x", NotImplemented, ""},
		{"POST", "/", "x", MethodNotAllowed, ""},
		{"GET", "/videos/a", "tagging", NoSuchBucket, ""},
	} {
		status := 200
		if e.code != "" {
			status = e.code.status()
		}
		got := do(t, e.method, sign(t, m, e.method, e.path, field{e.query, ""}), "")
		if got.want(t, status, e.code); !strings.Contains(got.body, e.says) {
			t.Errorf("%s %s?%s says %s", e.method, e.path, e.query, got.body)
		}
	}
	if got := do(t, "GET", m.presign(t, "GET", "a", 0), ""); got.body != "x" {
		t.Errorf("what was not understood has changed the object: %q", got.body)
	}
}

func TestServe_Documents(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	c := m.client(t)
	id := must[string](t)(c.NewMultipartUpload(t.Context(), "photos", "a", minio.PutObjectOptions{}))
	for _, e := range []struct {
		path, query, value, body string
		code                     Code
	}{
		{"/photos", "delete", "", "", MalformedXML},
		{"/photos", "delete", "", "<Delete></Delete>", MalformedXML},
		{"/photos", "delete", "", "<Delete><Object>", MalformedXML},
		{"/photos", "delete", "", "<Other/>", MalformedXML},
		{"/photos", "delete", "", "<Delete>" + strings.Repeat("<Object><Key>a</Key></Object>", 1001) + "</Delete>", MalformedXML},
		{"/photos/a", "uploadId", id, "", MalformedXML},
		{"/photos/a", "uploadId", id, "<CompleteMultipartUpload/>", MalformedXML},
		{"/photos/a", "uploadId", id, "<CompleteMultipartUpload><Part><PartNumber>x</PartNumber></Part></CompleteMultipartUpload>", MalformedXML},
		{"/photos/a", "uploadId", id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>x</ETag></Part></CompleteMultipartUpload>", InvalidPart},
		{"/photos/a", "uploadId", "x", "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>00</ETag></Part></CompleteMultipartUpload>", NoSuchUpload},
	} {
		got := do(t, "POST", sign(t, m, "POST", e.path, field{e.query, e.value}), e.body)
		got.want(t, e.code.status(), e.code)
	}
	for number, code := range map[string]Code{"0": InvalidArgument, "10001": InvalidArgument, "x": InvalidArgument, "": InvalidArgument} {
		do(t, "PUT", sign(t, m, "PUT", "/photos/a", field{"partNumber", number}, field{"uploadId", id}), "x").want(t, code.status(), code)
	}
	if got := m.blobs(t); len(got) != 0 {
		t.Errorf("files %v", got)
	}
}

// A signed URL may say how its object is to be shown; conditions by date hold.
func TestServe_Shown(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	do(t, "PUT", m.presign(t, "PUT", "a", 0), "x", "Content-Type", "text/plain", "Cache-Control", "max-age=9", "Content-Encoding", "br").want(t, 200, "")
	got := do(t, "GET", sign(t, m, "GET", "/photos/a", field{"response-content-type", "image/png"}, field{"response-content-disposition", `attachment; filename="b"`}), "")
	h := got.header
	if h.Get("Content-Type") != "image/png" || h.Get("Content-Disposition") != `attachment; filename="b"` || h.Get("Cache-Control") != "max-age=9" || h.Get("Content-Encoding") != "br" {
		t.Errorf("headers %v", h)
	}
	do(t, "GET", sign(t, m, "GET", "/photos/a", field{"response-content-type", "a\r\nX: b"}), "").want(t, 400, InvalidArgument)
	url := m.presign(t, "GET", "a", 0)
	do(t, "GET", url+"&response-content-type=text/html", "").want(t, 403, SignatureMismatch)
	at := h.Get("Last-Modified")
	do(t, "GET", url, "", "If-Modified-Since", at).want(t, 304, "")
	do(t, "GET", url, "", "If-Modified-Since", "Sat, 01 Jan 2000 00:00:00 GMT").want(t, 200, "")
	do(t, "GET", url, "", "If-Modified-Since", "yesterday").want(t, 200, "")
	do(t, "GET", url, "", "If-Unmodified-Since", at).want(t, 200, "")
	do(t, "GET", url, "", "If-Unmodified-Since", "Sat, 01 Jan 2000 00:00:00 GMT").want(t, 412, PreconditionFailed)
	do(t, "GET", url, "", "If-None-Match", `"x"`, "If-Modified-Since", at).want(t, 200, "")
}
