package handlers_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers"
	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/handlers/internal/apitest"
)

func TestServer_WhatIsNotThere(t *testing.T) {
	h := apitest.Start(t)
	for _, path := range []string{"/nothing", "/jobs/", "/jobs/a/b", "/other/key", "/Jobs", "//jobs", "/photosynthesis"} {
		h.ExpectError(fsm.NotFound, apitest.Request{Method: "GET", Path: path})
	}
	for path, allow := range map[string]string{"/jobs": "GET, POST", "/rules/x": "DELETE, GET, PUT", "/auth/anon": "POST"} {
		a := h.ExpectError(api.MethodNotAllowed, apitest.Request{Method: "PATCH", Path: path})
		for _, method := range strings.Split(allow, ", ") {
			if !strings.Contains(a.Header.Get("Allow"), method) {
				t.Errorf("%s: Allow is %q", path, a.Header.Get("Allow"))
			}
		}
	}
}

func TestServer_RequestIDs(t *testing.T) {
	h := apitest.Start(t)
	for sent, kept := range map[string]bool{
		"abc-123": true, "trace/1:2.3_4+5=": true, "": false, "with space": false, "quo\"te": false,
		strings.Repeat("x", 129): false, "한글": false,
	} {
		a := h.Expect(200, apitest.Request{Method: "GET", Path: "/health", Header: map[string]string{api.HeaderRequestID: sent}})
		got := a.Header.Get(api.HeaderRequestID)
		if (got == sent) != kept || got == "" || a.Meta.RequestID != got {
			t.Errorf("sent %q, got %q in the header and %q in the body", sent, got, a.Meta.RequestID)
		}
	}
}

// What is no request is told so; a connection on which nothing comes, or half a request, ends with a 408, which
// clients that had opened it ahead take for its end.
func TestServer_WhatIsNoRequest(t *testing.T) {
	servers := map[int]*apitest.Server{
		400: apitest.Start(t), // a short timeout could expire between the dial and the write
		408: apitest.Start(t, func(_ *fsm.Settings, c *handlers.Config) { c.Read = 100 * time.Millisecond }),
	}
	for raw, status := range map[string]int{
		"nonsense\r\n\r\n": 400,
		"GET /health HTTP/1.1\r\nHost: x\r\nX-Long: " + strings.Repeat("x", 20<<10) + "\r\n\r\n": 400,
		"":                                408,
		"GET /health HTTP/1.1\r\nHost: x": 408,
	} {
		name := raw[:min(len(raw), 40)]
		conn, err := net.Dial("tcp", servers[status].Handlers.Addr())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(conn, raw); err != nil {
			t.Fatal(err)
		}
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		text, err := io.ReadAll(res.Body)
		if err != nil || res.StatusCode != status || !strings.Contains(string(text), "VALIDATION_FAILED") {
			t.Errorf("%s: %d %s, %v", name, res.StatusCode, text, err)
		}
		conn.Close()
	}
}

func TestServer_SurvivesAPanic(t *testing.T) {
	h := apitest.Start(t)
	h.Handlers.ServeOnly(api.Route{Path: "/boom", Status: 200, Handle: func(*api.Call) (any, error) { panic("boom") }})
	a := h.Do(apitest.Request{Method: "GET", Path: "/boom"})
	if a.Status != 500 || a.Error.Code != api.InternalError || strings.Contains(string(a.Body), "boom") {
		t.Errorf("%d %s", a.Status, a.Body)
	}
}

// An S3 client gets S3's answers on every path that is no route of the API.
func TestServer_S3ClientsElsewhere(t *testing.T) {
	h := apitest.Start(t)
	for _, path := range []string{"/", "/videos", "/videos/a"} {
		res, err := h.Client.Do(h.NewHTTPRequest(apitest.Request{Method: "GET", Path: path, Header: map[string]string{"Authorization": "AWS4-HMAC-SHA256 x"}}))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || res.StatusCode != 400 || !strings.Contains(string(body), "<Code>AuthorizationHeaderMalformed</Code>") {
			t.Errorf("%s: %d %s %v", path, res.StatusCode, body, err)
		}
	}
}

// TestServer_HeadAndOptions: what load balancers and checks ask, wherever there is something to get (RFC 9110, 9.3.2 and 9.3.7).
func TestServer_HeadAndOptions(t *testing.T) {
	h := apitest.Start(t)
	p := h.SignUp("free")
	id, _ := p.NewJob(1)
	for _, e := range []struct {
		method, path, token string
		status              int
		allow               string
	}{
		{"HEAD", "/health", "", 200, ""}, {"HEAD", "/ready", "", 200, ""}, {"HEAD", "/me", "", 401, ""}, {"HEAD", "/me", p.Token, 200, ""},
		{"HEAD", "/jobs/" + id + "/events", p.Token, 200, ""}, {"HEAD", "/", "", 302, ""}, {"HEAD", "/nothing", "", 404, ""},
		{"OPTIONS", "/", "", 204, "GET"}, {"OPTIONS", "/jobs", "", 204, "GET, HEAD, OPTIONS, POST"}, {"OPTIONS", "/photos/a", "", 204, "PUT"}, {"OPTIONS", "/nothing", "", 404, ""},
	} {
		client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		res, err := client.Do(h.NewHTTPRequest(apitest.Request{Method: e.method, Path: e.path, Token: e.token}))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || res.StatusCode != e.status || e.method == "HEAD" && len(body) > 0 || !strings.Contains(res.Header.Get("Allow"), e.allow) {
			t.Errorf("%s %s: %d %q %v %v, want %d", e.method, e.path, res.StatusCode, body, res.Header, err, e.status)
		}
	}
}

func TestServer_CORS(t *testing.T) {
	h := apitest.Start(t, func(_ *fsm.Settings, c *handlers.Config) { c.CORSOrigins = []string{"https://app.example"} })
	preflight := func(origin string) *http.Response {
		req := h.NewHTTPRequest(apitest.Request{Method: "OPTIONS", Path: "/jobs", Header: map[string]string{
			"Origin": origin, "Access-Control-Request-Method": "POST",
		}})
		res, err := h.Client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		return res
	}
	in := preflight("https://app.example")
	if in.StatusCode != 204 || in.Header.Get("Access-Control-Allow-Origin") != "https://app.example" ||
		!strings.Contains(in.Header.Get("Access-Control-Allow-Headers"), "Idempotency-Key") {
		t.Errorf("preflight: %d %v", in.StatusCode, in.Header)
	}
	upload := h.NewHTTPRequest(apitest.Request{Method: "OPTIONS", Path: "/photos/a/b", Header: map[string]string{
		"Origin": "https://app.example", "Access-Control-Request-Method": "PUT",
		"Access-Control-Request-Headers": "content-type, x-amz-meta-camera, x-amz-date\"evil, x-other",
	}})
	res, err := h.Client.Do(upload)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	allowed := res.Header.Get("Access-Control-Allow-Headers")
	if res.StatusCode != 204 || !strings.Contains(allowed, "x-amz-meta-camera") || strings.Contains(allowed, "evil") || strings.Contains(allowed, "x-other") ||
		!strings.Contains(res.Header.Get("Access-Control-Expose-Headers"), "ETag") {
		t.Errorf("preflight of an upload: %d %v", res.StatusCode, res.Header)
	}
	if out := preflight("https://evil.example"); out.StatusCode != 204 || out.Header.Get("Access-Control-Allow-Origin") != "" {
		t.Errorf("preflight of a stranger: %d %v", out.StatusCode, out.Header)
	}
	a := h.Expect(200, apitest.Request{Method: "GET", Path: "/health", Header: map[string]string{"Origin": "https://app.example"}})
	if !strings.Contains(a.Header.Get("Access-Control-Expose-Headers"), api.HeaderIndex) {
		t.Errorf("headers: %v", a.Header)
	}
}

func TestServer_URLsGoWhereTheClientDialled(t *testing.T) {
	h := apitest.Start(t)
	p := h.SignUp("pro")
	for host, want := range map[string]string{
		"stoker.example:8080": "stoker.example:8080", "[::1]:80": "[::1]:80",
		"a_b": h.Handlers.Addr(),
	} {
		req := h.NewHTTPRequest(p.Request("POST", "/jobs", m{"preset": "interior", "item_count": 1}))
		req.Host = host
		res, err := h.Client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || !strings.Contains(string(text), `"confirm_url":"http://`+want+"/jobs/") {
			t.Errorf("%q: %d %s, %v", host, res.StatusCode, text, err)
		}
		cancelAll(h, p)
	}
	public := apitest.Start(t, func(_ *fsm.Settings, c *handlers.Config) { c.PublicURL = "https://stoker.example/" })
	_, a := public.SignUp("free").NewJob(1)
	url := a.Data["presigned_urls"].([]any)[0].(map[string]any)["url"].(string)
	if !strings.HasPrefix(url, "https://stoker.example/photos/inputs/") {
		t.Errorf("upload: %s", url)
	}
}

// cancelAll frees the user's slots.
func cancelAll(h *apitest.Server, p *apitest.User) {
	h.T.Helper()
	for _, line := range p.Get("/jobs?status=created").List {
		h.Expect(200, p.Request("POST", "/jobs/"+line.(map[string]any)["job_id"].(string)+"/cancel", nil))
	}
}

func TestServer_ObjectsAnswerAsS3(t *testing.T) {
	h := apitest.Start(t)
	status, text := h.DoRaw("GET", h.URL+"/photos/inputs/x/y/0.jpg", "")
	if status != 403 || !strings.Contains(text, "<Error>") {
		t.Errorf("%d %s", status, text)
	}
}

func TestShutdown_AnswersParkedPollsAndEndsStreams(t *testing.T) {
	h := apitest.Start(t)
	p := h.SignUp("free")
	id, _ := p.NewJob(1)
	stream := h.OpenStream(p, id, "")
	stream.Next() // the snapshot: it is open now

	polled := make(chan apitest.Response, 1)
	go func() {
		polled <- h.Do(h.WorkerRequest("/queue/lease", m{"worker_id": "w", "wait_s": 60}))
	}()
	h.AwaitWaiters(1)
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := h.Handlers.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	if a := <-polled; a.Status != 204 {
		t.Errorf("the parked poll: %d %s", a.Status, a.Body)
	}
	if e, ok := stream.Read(); ok {
		t.Errorf("the stream goes on: %v", e)
	}
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("the shutdown took %v", took)
	}
	if _, err := net.Dial("tcp", h.Handlers.Addr()); err == nil {
		t.Error("the port still accepts")
	}
}

func TestLeave_ServesOnAndSendsClientsAway(t *testing.T) {
	h := apitest.Start(t)
	h.SignUp("free")
	if a := h.Do(apitest.Request{Method: "GET", Path: "/ready"}); a.Status != 200 {
		t.Fatalf("before: %d %s", a.Status, a.Body)
	}
	h.Handlers.Leave()
	h.ExpectError(fsm.Unavailable, apitest.Request{Method: "GET", Path: "/ready"})
	a := h.Do(apitest.Request{Method: "GET", Path: "/health"})
	if a.Status != 200 || !a.ClosesConnection {
		t.Errorf("served with %d, closes %v", a.Status, a.ClosesConnection)
	}
}
