package handlers

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"sync"
	"time"

	"github.com/fasthttp/websocket"
	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"
)

// streamWrite is how long a client may take to receive one event before it
// counts as gone.
const streamWrite = 30 * time.Second

// streamOf asks for a job's stream.
type streamOf struct {
	ID   jobID  `path:"id"`
	Last string `header:"Last-Event-ID" doc:"go on behind this event, without a gap, on any node"`
	Sign string `query:"signature" doc:"in place of a token: see POST /jobs/{id}/stream-urls"`
}

// ownClient is what the Go client calls itself. It takes the end of a stream for the end, and a released one would take a 204 for a failure;
// EventSource, and what is made after it, comes back until it gets one.
const ownClient = "stoker-go"

// events streams a job as Server-Sent Events (HTML standard, section 9.2).
func (s *Server) events(c *call, in streamOf) (none sent, err error) {
	f, first, err := s.newFeed(c, in.ID, in.Last)
	if err != nil {
		return none, err
	}
	if f.over && len(first) == 0 && c.header("User-Agent") != ownClient {
		c.http.SetStatusCode(fasthttp.StatusNoContent)
		return none, nil
	}
	return c.stream(func(o outlet) error { return f.run(s.parked, first, o.send, o.beat) })
}

// streams sets the headers of an answer that is no envelope.
func (c *call) streams(media string) {
	c.http.SetContentType(media)
	c.http.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
}

// stream answers with Server-Sent Events, those that run sends. Of the call only
// what is copied here may be touched while it runs: the request is over.
func (c *call) stream(run func(outlet) error) (sent, error) {
	conn, log, id := c.http.Conn(), c.s.log, c.id
	c.streams("text/event-stream")
	c.http.Response.Header.Set("X-Accel-Buffering", "no") // nginx would hold events back
	if c.http.IsHead() {
		c.http.Response.SkipBody = true
		return sent{}, nil
	}
	c.http.SetBodyStreamWriter(func(w *bufio.Writer) {
		o := outlet{conn, w}
		if err := o.beat(); err != nil { // headers go out now, not with the first event
			return
		}
		if err := run(o); err != nil && !errors.Is(err, errGone) && !errors.Is(err, errRevoked) {
			log.Warn("stream ended early", keyRequest, id, keyError, err)
		}
	})
	return sent{}, nil
}

// outlet is where a stream goes out.
type outlet struct {
	conn net.Conn
	w    *bufio.Writer
}

// send sends one event. Without an id the client keeps the last one.
func (o outlet) send(e event) error {
	body, err := json.Marshal(e.Body, wire)
	if err != nil {
		return fmt.Errorf("stream: render %s: %w", e.Name, err)
	}
	if e.ID != "" {
		fmt.Fprintf(o.w, "id: %s\n", e.ID)
	}
	fmt.Fprintf(o.w, "event: %s\ndata: %s\n\n", e.Name, body)
	return o.flush()
}

// beat shows that the stream is alive.
func (o outlet) beat() error {
	fmt.Fprint(o.w, ": keep-alive\n\n")
	return o.flush()
}

func (o outlet) flush() error {
	if o.conn.SetWriteDeadline(time.Now().Add(streamWrite)) != nil || o.w.Flush() != nil {
		return errGone
	}
	return nil
}

// errGone says that the client is not there any more.
var errGone = errors.New("the client has gone")

// socketOf asks for a job's stream where a client may be unable to set headers.
type socketOf struct {
	streamOf
	LastID string `query:"last_event_id" doc:"the same as Last-Event-ID, for clients that cannot set headers"`
}

// websocket sends the stream of events over a WebSocket (RFC 6455). Where a
// client cannot set Last-Event-ID it may use the query last_event_id.
func (s *Server) websocket(c *call, in socketOf) (none sent, err error) {
	if !websocket.FastHTTPIsWebSocketUpgrade(c.http) {
		return none, invalid("Upgrade", "this path speaks WebSocket; use /events for Server-Sent Events")
	}
	f, first, err := s.newFeed(c, in.ID, cmp.Or(in.Last, in.LastID))
	if err != nil {
		return none, err
	}
	var refused error
	up := websocket.FastHTTPUpgrader{
		CheckOrigin: s.sameOrigin,
		Error: func(_ *fasthttp.RequestCtx, _ int, reason error) {
			refused = invalid("Upgrade", "%s", reason)
		},
	}
	id := c.id
	err = up.Upgrade(c.http, func(conn *websocket.Conn) {
		if !s.sockets.TryAcquire(1) {
			return
		}
		defer s.sockets.Release(1)
		if err := f.socket(conn, first); err != nil && !errors.Is(err, errGone) && !errors.Is(err, errRevoked) {
			s.log.Warn("stream ended early", keyRequest, id, keyError, err)
		}
	})
	if refused != nil {
		return none, refused
	}
	return none, err
}

// sameOrigin lets in what is no browser, our own pages and the configured origins.
func (s *Server) sameOrigin(http *fasthttp.RequestCtx) bool {
	origin := string(http.Request.Header.Peek(fasthttp.HeaderOrigin))
	host := string(http.Host())
	return origin == "" || origin == "http://"+host || origin == "https://"+host || mayCall(s.live.Load().origins, origin)
}

// socket runs the feed over a connection until either ends.
func (f *feed) socket(conn *websocket.Conn, first []event) error {
	defer conn.Close()
	ctx, cancel := context.WithCancel(f.s.parked)
	defer cancel()
	patience := 3 * f.s.cfg.KeepAlive
	conn.SetReadLimit(4096)
	alive := func(string) error { return conn.SetReadDeadline(time.Now().Add(patience)) }
	conn.SetPongHandler(alive)
	if err := alive(""); err != nil {
		return errGone
	}
	var reader sync.WaitGroup
	reader.Go(func() { // whatever comes is dropped; what matters is that it ends
		defer cancel()
		for {
			if _, _, err := conn.ReadMessage(); err != nil {
				return
			}
		}
	})
	defer reader.Wait()
	defer conn.Close()

	send := func(e event) error {
		text, err := json.Marshal(e, wire)
		if err != nil {
			return err
		}
		if conn.SetWriteDeadline(time.Now().Add(streamWrite)) != nil || conn.WriteMessage(websocket.TextMessage, text) != nil {
			return errGone
		}
		return nil
	}
	beat := func() error {
		if conn.WriteControl(websocket.PingMessage, nil, time.Now().Add(streamWrite)) != nil {
			return errGone
		}
		return nil
	}
	err := f.run(ctx, first, send, beat)
	code, why := websocket.CloseNormalClosure, "the job has ended"
	switch {
	case errors.Is(err, errRevoked):
		code, why = websocket.ClosePolicyViolation, "this user has been revoked"
	case err != nil:
		code, why = websocket.CloseTryAgainLater, "come back with last_event_id"
	case f.s.parked.Err() != nil:
		code, why = websocket.CloseGoingAway, "the node is leaving; come back to another with last_event_id"
	}
	goodbye := websocket.FormatCloseMessage(code, why)
	if conn.WriteControl(websocket.CloseMessage, goodbye, time.Now().Add(time.Second)) != nil && err == nil {
		err = errGone
	}
	return err
}

// allSockets is the size of the semaphore that counts WebSockets, which fasthttp forgets once they are upgraded. A shutdown acquires
// all of it: so it waits for those that are open, and no other gets in.
const allSockets = math.MaxInt64
