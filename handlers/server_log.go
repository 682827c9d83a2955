package handlers

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/valyala/fasthttp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// The keys of this package's log lines.
const (
	keyRequest = "request_id"
	keyRoute   = "route"
	keyError   = "error"
	keyStack   = "stack"
)

// access writes one line a request and counts it. The query is not in the line:
// it may hold a presigned signature. A stream's line is written when it begins.
func (c *call) access(method string, began time.Time) {
	status, took := c.http.Response.StatusCode(), time.Since(began)
	c.s.count.inFlight.Dec()
	c.s.count.answered(method, c.route, status, took)
	c.traced(status)
	level := slog.LevelInfo
	if status >= fasthttp.StatusInternalServerError {
		level = slog.LevelWarn
	}
	c.s.onlookers.show(func() client.ShownRequest { return c.line(began, took) })
	if !c.s.log.Enabled(c, level) {
		return
	}
	line := slog.NewRecord(began.Add(took), level, "request", 0) // a Logger would walk the stack for the caller, which nobody prints
	line.AddAttrs(
		slog.String("method", c.method()),
		slog.String("path", c.path()),
		slog.String(keyRoute, c.route),
		slog.Int("status", status),
		slog.Duration("took", took),
		slog.Int("bytes", c.answerBytes()),
		slog.String("by", cmp.Or(c.holder, c.by)),
		slog.String("from", c.address().String()),
		slog.String(keyRequest, c.id),
	)
	_ = c.s.log.Handler().Handle(c, line) // as a Logger does: a log that fails has nobody to tell
}

// line is a request as an onlooker sees it.
func (c *call) line(began time.Time, took time.Duration) client.ShownRequest {
	return client.ShownRequest{
		At: stamp(began.UnixNano()), Node: c.s.node.ID(), Method: c.method(), Path: c.path(), Route: c.route, Status: c.http.Response.StatusCode(),
		TookMS: float64(took.Microseconds()) / 1000, Bytes: c.answerBytes(), By: cmp.Or(c.holder, c.by), From: c.address().String(), Request: c.id,
	}
}

// answerBytes is the length of the answer's body; -1 for a stream that has none.
func (c *call) answerBytes() int {
	if r := &c.http.Response; !r.IsBodyStream() {
		return len(r.Body())
	}
	return c.http.Response.Header.ContentLength()
}

// printer is fasthttp's own log: broken connections and the like.
type printer struct{ log *slog.Logger }

func (p printer) Printf(format string, args ...any) {
	p.log.Debug("connection", keyError, fmt.Sprintf(format, args...))
}

// headerTraceparent is where W3C Trace Context says which trace a request is of.
const headerTraceparent = "traceparent"

// trace takes the call into the trace that its client names, or begins one. A
// quiet route begins none: workers ask all the time and mostly for nothing.
func (c *call) trace(method string, quiet bool) {
	c.traced = func(int) {}
	if !c.s.node.Traces() {
		return
	}
	ctx, start := node.WithTraceparent(c.Context, c.header(headerTraceparent)), c.s.node.RootSpan
	if quiet {
		start = c.s.node.Span
	}
	ctx, done := start(ctx, method+" "+c.route, trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(
		attribute.String("http.request.method", method), attribute.String("http.route", c.route), attribute.String("stoker.request_id", c.id)))
	c.Context = ctx
	c.traced = func(status int) {
		trace.SpanFromContext(ctx).SetAttributes(attribute.Int("http.response.status_code", status), attribute.String("stoker.by", c.by))
		var err error
		if status >= http.StatusInternalServerError {
			err = errors.New(http.StatusText(status))
		}
		done(err)
	}
}

// handOver is the place in the job's trace where a worker gets its items: what
// the worker does with them goes on from there. Its own poll is another story.
func (c *call) handOver(g *fsm.Grant) (traceparent string) {
	ctx := node.WithTraceparent(c.s.work, g.Job.Trace)
	ctx, done := c.s.node.Span(ctx, "lease", trace.WithSpanKind(trace.SpanKindProducer), trace.WithAttributes(
		attribute.String("stoker.job", g.Job.ID), attribute.String("stoker.lease", g.Lease.ID()), attribute.String("stoker.worker", g.Lease.Worker),
		attribute.Int("stoker.items", len(g.Lease.Held)), attribute.Int("stoker.attempt", g.Lease.Attempt)))
	done(nil)
	return node.Traceparent(ctx)
}
