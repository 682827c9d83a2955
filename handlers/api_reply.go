package handlers

import (
	"errors"
	"strconv"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

// envelope is the text around a JSON answer's data, or its error. It is written by hand, since the encoder would parse rendered data again.
type envelope struct{ before, after string }

var (
	success = envelope{`{"success":true,"data":`, `,"error":null`}
	failure = envelope{before: `{"success":false,"data":null,"error":`}
)

// sent is returned by a handler that has written its answer itself.
type sent struct{}

// noContent answers 204.
type noContent struct{}

// reply writes the answer of a handler.
func (c *call) reply(status int, answer any, err error) {
	c.stamp()
	if err != nil {
		c.refuse(err)
		return
	}
	switch answer.(type) {
	case sent:
	case noContent:
		c.http.Response.ResetBody()
		c.http.SetStatusCode(fasthttp.StatusNoContent)
		c.http.Response.Header.SetContentType("")
	default:
		c.write(status, success, answer)
	}
}

// refuse writes an error. One that nobody foresaw is logged here and nowhere else.
func (c *call) refuse(err error) {
	r, foreseen := refusalOf(err)
	if !foreseen {
		c.s.log.Error("request failed", keyRequest, c.id, keyRoute, c.path(), keyError, err)
	}
	c.reject(statusOf[r.Code], r)
}

func (c *call) reject(status int, r *fsm.Refusal) {
	switch status {
	case fasthttp.StatusTooManyRequests, fasthttp.StatusServiceUnavailable, fasthttp.StatusInsufficientStorage:
		c.http.Response.Header.Set(fasthttp.HeaderRetryAfter, strconv.Itoa(max(r.RetryAfter, retryAfter)))
	}
	if r.Cell != "" {
		c.http.Response.Header.Set(headerCell, r.Cell)
	}
	if status == fasthttp.StatusUnauthorized {
		c.http.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, "Bearer")
	}
	c.rendered = nil
	c.write(status, failure, errorOf(r))
}

// errorOf is a refusal as clients see it.
func errorOf(r *fsm.Refusal) *client.Error {
	e := &client.Error{Code: string(r.Code), Message: r.Message.String(), JobStatus: string(r.Status), Missing: r.Missing, Version: r.Version, Cell: r.Cell, Sentence: sentenceOf(r.Message)}
	for _, f := range r.Fields {
		e.Fields = append(e.Fields, client.Field{Field: f.Field, Reason: f.Reason.String(), Sentence: sentenceOf(f.Reason)})
	}
	for _, u := range r.Invalid {
		e.Invalid = append(e.Invalid, client.Unusable{Idx: u.Idx, Reason: u.Reason.String(), Sentence: sentenceOf(u.Reason)})
	}
	return e
}

func sentenceOf(t fsm.Text) *client.Sentence { return (*client.Sentence)(t.Sentence()) }

// stamp sets the headers that every answer has.
func (c *call) stamp() {
	h := &c.http.Response.Header
	h.Set(headerRequestID, c.id)
	if c.token != "" {
		h.Set(headerIndex, c.token)
	}
	if c.replayed {
		h.Set(headerReplayed, "true")
	}
}

func (c *call) write(status int, e envelope, content any) {
	c.http.SetBodyString(e.before)
	if c.rendered != nil {
		c.http.Response.AppendBody(c.rendered)
	} else if err := json.MarshalWrite(c.http, content, wire); err != nil {
		c.s.log.Error("answer not rendered", keyRequest, c.id, keyRoute, c.path(), keyError, err)
		e.finish(c.http, fasthttp.StatusInternalServerError, c.id)
		c.http.SetBodyString(failure.before + `{"code":"INTERNAL_ERROR","message":"the answer could not be rendered"},"meta":{"request_id":"","timestamp":""}}`)
		return
	}
	e.finish(c.http, status, c.id)
}

// finish ends the body, and sets the status and the headers of an answer in JSON.
func (e envelope) finish(http *fasthttp.RequestCtx, status int, requestID string) {
	b := append(append(make([]byte, 0, 256), e.after...), `,"meta":{"request_id":"`...)
	b = append(append(b, requestID...), `","timestamp":"`...) // saneID allows nothing that JSON escapes
	http.Response.AppendBody(append(time.Now().UTC().AppendFormat(b, stampLayout), `"}}`...))
	http.SetStatusCode(status)
	http.SetContentType("application/json; charset=utf-8")
	http.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
}

// wire is how the types of package client are written: times with their milliseconds, as all answers have them, and positions that
// are numbers as such. The same answer is the same text each time.
var wire = json.JoinOptions(json.Deterministic(true), json.WithMarshalers(json.JoinMarshalers(
	json.MarshalToFunc(func(e *jsontext.Encoder, t time.Time) error {
		if t.IsZero() || t.Nanosecond()%int(time.Millisecond) != 0 {
			return errors.ErrUnsupported // it is none of stamp's, and is not to lose anything
		}
		b := append(e.AvailableBuffer(), '"')
		return e.WriteValue(append(t.UTC().AppendFormat(b, stampLayout), '"'))
	}),
	json.MarshalToFunc(marshalRetention),
	json.MarshalToFunc(func(e *jsontext.Encoder, p client.Position) error {
		if _, err := strconv.ParseUint(string(p), 10, 64); err != nil {
			return errors.ErrUnsupported
		}
		return e.WriteValue(jsontext.Value(p))
	}),
)))

const stampLayout = "2006-01-02T15:04:05.000Z07:00"

// positionOf is an entry of the log as a place in history.
func positionOf(index uint64) client.Position { return client.Position(strconv.FormatUint(index, 10)) }

// stamp is a wall clock reading in nanoseconds as answers have it.
func stamp(ns int64) time.Time { return time.UnixMilli(ns / int64(time.Millisecond)).UTC() }

// stampOrNone is nil for 0.
func stampOrNone(ns int64) *time.Time {
	if ns == 0 {
		return nil
	}
	return new(stamp(ns))
}
