package handlers

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fasthttp/websocket"
	"github.com/getkin/kin-openapi/openapi3"
	"github.com/go-json-experiment/json"

	"github.com/akfldk1028/stoker/fsm"
)

// stream is an open event stream.
type stream struct {
	t     testing.TB
	body  io.ReadCloser
	lines *bufio.Scanner
	beats int
}

// told is one event that came.
type told struct {
	id, name string
	body     map[string]any
}

func (h *house) openStream(p *person, job, last string) *stream {
	h.t.Helper()
	a := p.ask("GET", "/jobs/"+job+"/events", nil)
	a.header = map[string]string{"User-Agent": ownClient}
	if last != "" {
		a.header["Last-Event-ID"] = last
	}
	res, err := (&http.Client{}).Do(h.request(a))
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { res.Body.Close() })
	if res.StatusCode != 200 || res.Header.Get("Content-Type") != "text/event-stream" || res.Header.Get(headerIndex) == "" {
		h.t.Fatalf("stream: %d %v", res.StatusCode, res.Header)
	}
	return &stream{t: h.t, body: res.Body, lines: bufio.NewScanner(res.Body)}
}

// read gives the next event, or false at the end.
func (s *stream) read() (told, bool) {
	var e told
	for s.lines.Scan() {
		name, value, _ := strings.Cut(s.lines.Text(), ": ")
		switch name {
		case "id":
			e.id = value
		case "event":
			e.name = value
		case "data":
			if err := json.Unmarshal([]byte(value), &e.body); err != nil {
				s.t.Fatalf("%v in %s", err, value)
			}
		case "":
			if value == "keep-alive" {
				s.beats++
			} else if e.name != "" {
				return e, true
			}
		}
	}
	return told{}, false
}

func (s *stream) next() told {
	s.t.Helper()
	e, ok := s.read()
	if !ok {
		s.t.Fatalf("the stream ended: %v", s.lines.Err())
	}
	return e
}

// rest reads to the end.
func (s *stream) rest() []told {
	var out []told
	for e, ok := s.read(); ok; e, ok = s.read() {
		out = append(out, e)
	}
	return out
}

// String is what a transcript of the event looks like.
func (e told) String() string {
	switch e.name {
	case "snapshot":
		return "snapshot " + e.body["job"].(map[string]any)["status"].(string)
	case "item":
		return "item " + string(rune('0'+number(e.body["idx"]))) + " " + e.body["status"].(string)
	}
	if e.name == "progress" {
		return fmt.Sprint("progress ", e.body["items"])
	}
	return "status " + e.body["status"].(string)
}

func transcript(events []told) []string {
	out := make([]string, len(events))
	for i, e := range events {
		out[i] = e.String()
	}
	return out
}

// lived takes a job of two items through its life and gives its stream's events.
func lived(h *house, p *person) (job string, events []told) {
	h.t.Helper()
	id, a := p.newJob(2)
	s := h.openStream(p, id, "")
	events = append(events, s.next())
	for _, u := range a.Data["presigned_urls"].([]any) {
		h.put(u.(map[string]any)["url"].(string), aPicture)
	}
	h.good(200, p.ask("POST", "/jobs/"+id+"/confirm-upload", nil))
	h.good(202, p.ask("POST", "/jobs/"+id+"/execute", m{"concepts": walls}))
	lease := h.leased("w", 2)
	h.finish(lease, 0)
	h.good(200, h.work("/jobs/"+id+"/callback", m{"idx": 1, "status": "failed", "error": "no wall"}))
	return id, append(events, s.rest()...)
}

var life = []string{
	"snapshot created", "status uploaded", "status queued", "item 0 running", "item 1 running",
	"status running", "item 0 done", "item 1 failed", "status done",
}

func TestEvents_TellAWholeLife(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	_, events := lived(h, p)
	if got := transcript(events); !slices.Equal(got, life) {
		t.Fatalf("got  %v\nwant %v", got, life)
	}
	done, failed, end := events[6].body, events[7].body, events[8].body
	if status, text := h.raw("GET", done["output_url"].(string), ""); status != 200 || text != "a result" {
		t.Errorf("output: %d %s", status, text)
	}
	if failed["error"] != "no wall" || number(end["progress"].(map[string]any)["done"]) != 1 {
		t.Errorf("failed %v, end %v", failed, end)
	}
}

func TestEvents_ResumeWithoutAGap(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	job, events := lived(h, p)
	for i, e := range events {
		got := h.openStream(p, job, e.id).rest()
		if !slices.Equal(transcript(got), life[i+1:]) {
			t.Errorf("behind %v: %v, want %v", e, transcript(got), life[i+1:])
		}
		for k, again := range got {
			first := events[i+1+k]
			if again.id != first.id || number(again.body["progress"].(map[string]any)["done"]) != number(first.body["progress"].(map[string]any)["done"]) {
				t.Errorf("behind %v: %v, was %v", e, again, first)
			}
		}
	}
}

func TestEvents_AfterTheEndAndOfAnotherEpoch(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	id, _ := p.newJob(1)
	h.good(200, p.ask("POST", "/jobs/"+id+"/cancel", nil))
	for _, last := range []string{"", "9-1-1"} {
		if got := transcript(h.openStream(p, id, last).rest()); !slices.Equal(got, []string{"snapshot canceled", "status canceled"}) {
			t.Errorf("behind %q: %v", last, got)
		}
	}
	a := p.ask("GET", "/jobs/"+id+"/events", nil)
	for _, last := range []string{"x", "1-2", "1-2-z", "1-2-3-4"} {
		a.header = map[string]string{"Last-Event-ID": last}
		h.bad(fsm.ValidationFailed, a)
	}
}

func TestEvents_KeepSilentStreamsAlive(t *testing.T) {
	h := newHouse(t, func(_ *fsm.Settings, c *Config) { c.KeepAlive = time.Millisecond })
	p := h.signUp("free")
	id, _ := p.newJob(1)
	s := h.openStream(p, id, "")
	for s.beats < 3 && s.lines.Scan() {
		if s.lines.Text() == ": keep-alive" {
			s.beats++
		}
	}
	if s.beats < 3 {
		t.Fatal(s.lines.Err())
	}
	h.good(200, p.ask("POST", "/jobs/"+id+"/cancel", nil))
	if got := s.rest(); len(got) == 0 || got[len(got)-1].String() != "status canceled" {
		t.Errorf("the end: %v", got)
	}
}

func TestEvents_OnlyOnesOwn(t *testing.T) {
	h := newHouse(t)
	p, other := h.signUp("free"), h.signUp("free")
	id, _ := p.newJob(1)
	for _, path := range []string{"/jobs/" + id + "/events", "/jobs/none/events"} {
		h.bad(fsm.JobNotFound, other.ask("GET", path, nil))
	}
}

func (h *house) dial(p *person, path string) *websocket.Conn {
	h.t.Helper()
	conn, res, err := websocket.DefaultDialer.DialContext(h.t.Context(), "ws"+strings.TrimPrefix(h.base, "http")+path,
		http.Header{"Authorization": {"Bearer " + p.token}})
	if err != nil {
		h.t.Fatalf("dial: %v, %v", err, res)
	}
	h.t.Cleanup(func() { conn.Close() })
	return conn
}

// hear reads messages to the close frame and holds each against the description.
func hear(t *testing.T, conn *websocket.Conn) (events []told, code int) {
	t.Helper()
	doc, err := described()
	if err != nil {
		t.Fatal(err)
	}
	for {
		_, text, err := conn.ReadMessage()
		if closed, ok := err.(*websocket.CloseError); ok {
			return events, closed.Code
		}
		if err != nil {
			t.Fatal(err)
		}
		var value map[string]any
		if err := json.Unmarshal(text, &value); err != nil {
			t.Fatal(err)
		}
		if err := doc.Components.Schemas["StreamMessage"].Value.VisitJSON(value, openapi3.EnableJSONSchema2020()); err != nil {
			t.Errorf("%v\n%s", err, text)
		}
		id, _ := value["id"].(string) // progress has none
		events = append(events, told{id, value["event"].(string), value["data"].(map[string]any)})
	}
}

func TestWebSocket_IsTheSameStream(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	job, events := lived(h, p)
	got, code := hear(t, h.dial(p, "/jobs/"+job+"/ws?last_event_id="+events[0].id))
	if !slices.Equal(transcript(got), life[1:]) || code != websocket.CloseNormalClosure {
		t.Errorf("%d after %v", code, transcript(got))
	}
	id, _ := p.newJob(1)
	live := h.dial(p, "/jobs/"+id+"/ws")
	if _, _, err := live.ReadMessage(); err != nil { // the snapshot: it is open
		t.Fatal(err)
	}
	h.good(200, p.ask("POST", "/jobs/"+id+"/cancel", nil))
	got, code = hear(t, live)
	if want := []string{"item 0 canceled", "status canceled"}; !slices.Equal(transcript(got), want) || code != websocket.CloseNormalClosure {
		t.Errorf("%d after %v", code, transcript(got))
	}
}

func TestWebSocket_WhatIsRefused(t *testing.T) {
	h := newHouse(t)
	p, other := h.signUp("free"), h.signUp("free")
	id, _ := p.newJob(1)
	path := "/jobs/" + id + "/ws"
	upgrade := map[string]string{"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="}
	h.bad(fsm.ValidationFailed, p.ask("GET", path, nil))
	with := func(p *person, more ...string) ask {
		a := p.ask("GET", path, nil)
		a.header = map[string]string{more[0]: more[1]}
		for name, value := range upgrade {
			if _, said := a.header[name]; !said {
				a.header[name] = value
			}
		}
		return a
	}
	h.bad(fsm.JobNotFound, with(other, "X", "y"))
	h.bad(fsm.ValidationFailed, with(p, "Sec-WebSocket-Version", "12"))
	h.bad(fsm.ValidationFailed, with(p, "Origin", "https://evil.example"))
	h.bad(fsm.ValidationFailed, with(p, "Last-Event-ID", "x"))
}

func TestWebSocket_EndsWithTheServer(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	id, _ := p.newJob(1)
	conn := h.dial(p, "/jobs/"+id+"/ws")
	if _, _, err := conn.ReadMessage(); err != nil {
		t.Fatal(err)
	}
	closed := make(chan int, 1)
	go func() {
		_, _, err := conn.ReadMessage()
		if e, ok := err.(*websocket.CloseError); ok {
			closed <- e.Code
		}
		close(closed)
	}()
	if err := h.server.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if code := <-closed; code != websocket.CloseGoingAway {
		t.Errorf("closed with %d", code)
	}
}

// TestStream_forBrowsers: a URL opens one job's stream without a header, for a while; and EventSource, which comes back for ever, is
// told when there is nothing more.
func TestStream_forBrowsers(t *testing.T) {
	h := newHouse(t)
	p := h.signUp("free")
	id, _ := p.newJob(1)
	other, _ := h.signUp("free").newJob(1)
	urls := h.good(200, p.ask("POST", "/jobs/"+id+"/stream-urls", nil)).Data
	events := strings.TrimPrefix(urls["events_url"].(string), h.base)
	get := func(path, last string) (int, string) {
		t.Helper()
		res, err := http.DefaultClient.Do(h.request(ask{method: "GET", path: path, header: map[string]string{"Last-Event-ID": last}}))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		text, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		return res.StatusCode, string(text)
	}
	h.good(200, p.ask("POST", "/jobs/"+id+"/cancel", nil))
	status, text := get(events, "")
	if status != 200 || !strings.Contains(text, "event: snapshot") {
		t.Fatalf("%d %s", status, text)
	}
	last, _, _ := strings.Cut(text[strings.LastIndex(text, "id: ")+4:], "\n")
	if status, text := get(events, last); status != 204 || text != "" {
		t.Errorf("after the end: %d %q", status, text)
	}
	ws, res, err := websocket.DefaultDialer.DialContext(t.Context(), urls["ws_url"].(string), nil)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	ws.Close()
	for what, path := range map[string]string{
		"another job": strings.Replace(events, id, other, 1), "a longer life": strings.Replace(events, ".1", ".2", 1), "nothing": "/jobs/" + id + "/events?signature=a",
		"the job itself": strings.Replace(events, "/events", "", 1),
	} {
		if status, text := get(path, ""); status != 401 {
			t.Errorf("%s: %d %s", what, status, text)
		}
	}
	kid, secret, err := h.server.jwt.newest(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	old := fmt.Sprintf("%d.%s.%s", time.Now().Add(-time.Second).Unix(), kid, p.id)
	if status, text := get("/jobs/"+id+"/events?signature="+signStream(secret, id, old)+"."+old, ""); status != 401 || !strings.Contains(text, "EXPIRED") {
		t.Errorf("a URL of the past: %d %s", status, text)
	}
}
