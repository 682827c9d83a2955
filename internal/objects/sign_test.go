package objects

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const photo = "inputs/u_1/j_1/0.jpg"

func presigner() *Presigner {
	return &Presigner{AccessKey: awsKey, Secret: awsSecret, ring: new(keyring)}
}

// request makes the Request that an HTTP client sends for a URL.
func request(t testing.TB, method, signed string) Request {
	t.Helper()
	u, err := url.Parse(signed)
	if err != nil {
		t.Fatal(err)
	}
	return Request{Method: method, Path: u.EscapedPath(), Query: u.RawQuery, Host: u.Host, Header: headers()}
}

func presigned(t testing.TB, a Ask) Request {
	t.Helper()
	if a.Base == "" {
		a.Base = "http://10.0.0.1:8080"
	}
	if a.At.IsZero() {
		a.At = awsTime
	}
	if a.Expires == 0 {
		a.Expires = time.Hour
	}
	signed, err := presigner().URL(a)
	if err != nil {
		t.Fatal(err)
	}
	return request(t, a.Method, signed)
}

func put(t testing.TB) Request {
	return presigned(t, Ask{Method: "PUT", Bucket: "photos", Key: photo, Fence: 7})
}

func TestVerify_Presigned(t *testing.T) {
	claim, err := awsVerifier().Verify(put(t))
	if err != nil {
		t.Fatal(err)
	}
	if !claim.Presigned || claim.AccessKey != awsKey || claim.Payload != "" {
		t.Errorf("claim %+v", claim)
	}
	if fence, ok := claim.Param(FenceParam); !ok || fence != "7" {
		t.Errorf("fence %q %v", fence, ok)
	}
}

// What a store alone cannot show; the rest of the table is package refusals.
func TestVerify_Refusals(t *testing.T) {
	query := func(r *Request, old, new string) {
		if !strings.Contains(r.Query, old) {
			t.Fatalf("no %q in %s", old, r.Query)
		}
		r.Query = strings.Replace(r.Query, old, new, 1)
	}
	for _, e := range []struct {
		name  string
		alter func(r *Request, v *Verifier)
		want  Code
	}{
		{"only a fence", func(r *Request, v *Verifier) { r.Query = "x-stoker-fence=7" }, AccessDenied},
		{"another fence", func(r *Request, v *Verifier) { query(r, "x-stoker-fence=7", "x-stoker-fence=8") }, SignatureMismatch},
		{"no fence", func(r *Request, v *Verifier) { query(r, "&x-stoker-fence=7", "") }, SignatureMismatch},
		{"a name of nobody's", func(r *Request, v *Verifier) {
			r.Host, v.Aliases = "elsewhere:8080", func() []string { return []string{"10.0.0.1:8080"} }
		}, SignatureMismatch},
		{"a foreign host", func(r *Request, v *Verifier) { v.Host = func(string) bool { return false } }, AccessDenied},
		{"revoked to an empty secret", func(r *Request, v *Verifier) {
			v.Keys = func(string) (Key, bool, error) { return Key{}, true, nil }
		}, InvalidAccessKey},
		{"another secret", func(r *Request, v *Verifier) {
			v.Keys = func(string) (Key, bool, error) { return Key{Secret: "other"}, true, nil }
		}, SignatureMismatch},
		{"another region", func(r *Request, v *Verifier) { query(r, "auto", "eu-west-1") }, AuthQueryMalformed},
		{"a legal region that was not signed", func(r *Request, v *Verifier) { query(r, "auto", "us-east-1") }, SignatureMismatch},
		{"two expiries", func(r *Request, v *Verifier) { r.Query += "&X-Amz-Expires=604800" }, AuthQueryMalformed},
	} {
		t.Run(e.name, func(t *testing.T) {
			r, v := put(t), awsVerifier()
			e.alter(&r, v)
			_, err := v.Verify(r)
			wantCode(t, err, e.want)
		})
	}
}

func TestVerify_HeaderRefusals(t *testing.T) {
	const credential = "Credential=" + awsKey + "/20130524/us-east-1/s3/aws4_request"
	const rest = ",SignedHeaders=host;x-amz-content-sha256;x-amz-date,Signature=00"
	for _, e := range []struct {
		name, auth, stamp, hash string
		now                     time.Duration
		want                    Code
	}{
		{"no date", credential + rest, "", emptyHash, 0, AccessDenied},
		{"headers out of order", credential + ",SignedHeaders=x-amz-date;host,Signature=00", "20130524T000000Z", emptyHash, 0, AuthHeaderMalformed},
		{"a part twice", credential + rest + ",Signature=01", "20130524T000000Z", emptyHash, 0, AuthHeaderMalformed},
		{"a part missing", credential, "20130524T000000Z", emptyHash, 0, AuthHeaderMalformed},
	} {
		t.Run(e.name, func(t *testing.T) {
			pairs := []string{"Authorization", algorithm + " " + e.auth}
			if e.stamp != "" {
				pairs = append(pairs, "X-Amz-Date", e.stamp)
			}
			if e.hash != "" {
				pairs = append(pairs, "X-Amz-Content-Sha256", e.hash)
			}
			v := awsVerifier()
			v.Now = func() time.Time { return awsTime.Add(e.now) }
			_, err := v.Verify(Request{Method: "GET", Path: "/photos/a", Host: awsHost, Header: headers(pairs...)})
			wantCode(t, err, e.want)
		})
	}
}

// A URL that one node signed is good under another node's name, and under no
// other.
func TestVerify_EveryNode(t *testing.T) {
	members := []string{"10.0.0.1:8080", "10.0.0.2:8080", "10.0.0.3:8080"}
	v := awsVerifier()
	v.Aliases = func() []string { return members }
	for _, host := range members {
		r := put(t)
		r.Host = host
		if _, err := v.Verify(r); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
	stranger := presigned(t, Ask{Method: "PUT", Base: "http://elsewhere:8080", Bucket: "photos", Key: photo})
	stranger.Host = members[1]
	_, err := v.Verify(stranger)
	wantCode(t, err, SignatureMismatch)
}

func TestPresign_Refusals(t *testing.T) {
	good := Ask{Method: "GET", Base: "http://a", Bucket: "photos", Key: "k", Expires: time.Hour, At: awsTime}
	for name, alter := range map[string]func(*Ask){
		"base with a path":   func(a *Ask) { a.Base = "http://a/b" },
		"base without http":  func(a *Ask) { a.Base = "a:8080" },
		"bad bucket":         func(a *Ask) { a.Bucket = "A" },
		"bad key":            func(a *Ask) { a.Key = "../a" },
		"too short":          func(a *Ask) { a.Expires = time.Millisecond },
		"longer than a week": func(a *Ask) { a.Expires = maxExpires + time.Second },
	} {
		a := good
		alter(&a)
		if got, err := presigner().URL(a); err == nil {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// A client leaves out a scheme's own port, and so does the signature.
func TestPresign_DefaultPort(t *testing.T) {
	r := presigned(t, Ask{Method: "GET", Base: "https://Photos.Example.com:443/", Bucket: "photos", Key: "k"})
	if r.Host != "photos.example.com" {
		t.Errorf("host %q", r.Host)
	}
	if _, err := awsVerifier().Verify(r); err != nil {
		t.Error(err)
	}
}

// Whatever key is legal survives the way through a URL.
func TestPresign_RoundTrip(t *testing.T) {
	segment := rapid.StringOfN(rapid.OneOf(
		rapid.RuneFrom([]rune(" +~%&=?#;:@!$'()*,[]\\\"<>^`{|}-_.aZ0")),
		rapid.RuneFrom([]rune("사진é😀ß\u00a0\u3000")),
	), 1, 20, -1)
	rapid.Check(t, func(rt *rapid.T) {
		key := strings.Join(rapid.SliceOfN(segment, 1, 4).Draw(rt, "segments"), "/")
		if CheckKey(key) != nil {
			return
		}
		ask := Ask{
			Method: rapid.SampledFrom([]string{"GET", "PUT", "HEAD"}).Draw(rt, "method"),
			Bucket: "photos", Key: key, Fence: rapid.Uint64().Draw(rt, "fence"),
			Expires: time.Duration(rapid.IntRange(61, 604800).Draw(rt, "seconds")) * time.Second,
		}
		r := presigned(t, ask)
		if _, err := awsVerifier().Verify(r); err != nil {
			rt.Fatalf("%q: %v", key, err)
		}
		bucket, back, err := splitPath(r.Path)
		if err != nil || bucket != "photos" || back != key {
			rt.Fatalf("%q came back as %q: %v", key, back, err)
		}
	})
}

// The examples of AWS's own documentation, so that we are compared with
// somebody else's arithmetic and not with ours:
// https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-query-string-auth.html
// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
const (
	awsKey    = "AKIAIOSFODNN7EXAMPLE"
	awsSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	awsHost   = "examplebucket.s3.amazonaws.com"
	emptyHash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

var awsTime = time.Date(2013, 5, 24, 0, 0, 0, 0, time.UTC)

func awsVerifier() *Verifier {
	return &Verifier{
		Keys: func(k string) (Key, bool, error) { return Key{Secret: awsSecret}, k == awsKey, nil },
		Now:  func() time.Time { return awsTime.Add(time.Minute) },
	}
}

// headers makes a Request.Header of name, value, name, value, …
func headers(pairs ...string) func(string) []string {
	h := http.Header{}
	for i := 0; i < len(pairs); i += 2 {
		h.Add(pairs[i], pairs[i+1])
	}
	return h.Values
}

func TestSign_PresignedExampleOfAWS(t *testing.T) {
	s := scope{day: "20130524", region: "us-east-1"}
	c := canonical{
		method: "GET", path: "/test.txt", payload: unsignedPayload,
		headers: []field{{"host", awsHost}},
		query: []field{
			{"X-Amz-Algorithm", algorithm},
			{"X-Amz-Credential", awsKey + "/20130524/us-east-1/s3/aws4_request"},
			{"X-Amz-Date", "20130524T000000Z"},
			{"X-Amz-Expires", "86400"},
			{"X-Amz-SignedHeaders", "host"},
		},
	}
	const want = "aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"
	if got := c.sign(signingKey(awsSecret, s), "20130524T000000Z", s); got != want {
		t.Errorf("signature %s, AWS says %s", got, want)
	}
	_, err := awsVerifier().Verify(Request{
		Method: "GET", Path: "/test.txt", Host: awsHost, Header: headers(),
		Query: canonicalQuery(c.query) + "&X-Amz-Signature=" + want,
	})
	if err != nil {
		t.Error(err)
	}
}

func TestVerify_HeaderExamplesOfAWS(t *testing.T) {
	for _, e := range []struct {
		name, method, path, query string
		signed, signature         string
		headers                   []string
	}{
		{
			name: "get a range", method: "GET", path: "/test.txt",
			signed:    "host;range;x-amz-content-sha256;x-amz-date",
			signature: "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
			headers:   []string{"Range", "bytes=0-9", "X-Amz-Content-Sha256", emptyHash},
		},
		{
			name: "put", method: "PUT", path: "/test%24file.text",
			signed:    "date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class",
			signature: "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
			headers: []string{
				"Date", "Fri, 24 May 2013 00:00:00 GMT", "X-Amz-Storage-Class", "REDUCED_REDUNDANCY",
				"X-Amz-Content-Sha256", "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
			},
		},
		{
			name: "lifecycle", method: "GET", path: "/", query: "lifecycle",
			signed:    "host;x-amz-content-sha256;x-amz-date",
			signature: "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
			headers:   []string{"X-Amz-Content-Sha256", emptyHash},
		},
		{
			name: "list", method: "GET", path: "/", query: "max-keys=2&prefix=J",
			signed:    "host;x-amz-content-sha256;x-amz-date",
			signature: "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
			headers:   []string{"X-Amz-Content-Sha256", emptyHash},
		},
	} {
		t.Run(e.name, func(t *testing.T) {
			auth := algorithm + " Credential=" + awsKey + "/20130524/us-east-1/s3/aws4_request,SignedHeaders=" +
				e.signed + ",Signature=" + e.signature
			r := Request{
				Method: e.method, Path: e.path, Query: e.query, Host: awsHost,
				Header: headers(append(e.headers, "X-Amz-Date", "20130524T000000Z", "Authorization", auth)...),
			}
			claim, err := awsVerifier().Verify(r)
			if err != nil {
				t.Fatal(err)
			}
			if claim.Presigned || claim.AccessKey != awsKey || claim.Payload != r.Header("x-amz-content-sha256")[0] {
				t.Errorf("claim %+v", claim)
			}
		})
	}
}

func TestEscape(t *testing.T) {
	for in, want := range map[string]string{
		"a b+c~d":  "a%20b%2Bc~d",
		"사진/é.jpg": "%EC%82%AC%EC%A7%84/%C3%A9.jpg",
		"-._~AZaz": "-._~AZaz",
		"%=&?#":    "%25%3D%26%3F%23",
	} {
		if got := escape(in, true); got != want {
			t.Errorf("escape(%q) = %q, want %q", in, got, want)
		}
	}
	if got := escape("a/b", false); got != "a%2Fb" {
		t.Errorf("a slash in a query is %q", got)
	}
}

func TestKeyring_StaysSmall(t *testing.T) {
	var r keyring
	for i := range 3 * ringLimit {
		s := scope{day: awsTime.AddDate(0, 0, i).Format("20060102"), region: "auto"}
		want := signingKey("s", s)
		for range 2 { // once derived, once remembered
			if got := r.key("s", s); string(got) != string(want) {
				t.Fatalf("the key of %v is wrong", s)
			}
		}
	}
	if len(r.keys) > ringLimit {
		t.Errorf("%d keys", len(r.keys))
	}
}

// replaceOne changes the character at i into another that is legal there.
func replaceOne(s string, i int) string {
	c := byte('0')
	if s[i] == c {
		c = '1'
	}
	return s[:i] + string(c) + s[i+1:]
}

// mutants are all strings that differ from s in one character.
func mutants(s string) []string {
	all := make([]string, len(s))
	for i := range s {
		all[i] = replaceOne(s, i)
	}
	return all
}

func wantCode(t *testing.T, err error, codes ...Code) {
	t.Helper()
	var names []string
	for _, c := range codes {
		if strings.HasPrefix(errorText(err), string(c)+":") {
			return
		}
		names = append(names, string(c))
	}
	t.Errorf("got %s, want %s", errorText(err), strings.Join(names, " or "))
}

func errorText(err error) string {
	if err == nil {
		return "no error"
	}
	return err.Error()
}

// Ask is what a presigned URL is to be good for.
type Ask struct {
	Method  string // GET, PUT or HEAD
	Base    string // http://host[:port] or https://…, no path
	Bucket  string
	Key     string
	Expires time.Duration // whole seconds, 1 s to 7 days
	Fence   uint64        // 0: none
	At      time.Time
}

// URL signs. The URL is path style: {base}/{bucket}/{key}?X-Amz-….
func (p *Presigner) URL(a Ask) (string, error) {
	s, err := p.signer(a.Base, a.Bucket, a.At)
	if err != nil {
		return "", err
	}
	return s.URL(a.Method, a.Key, a.Expires, a.Fence)
}
