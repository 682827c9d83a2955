package client

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"
)

// streaming is an operator of a node that answers with the stream for the request's Last-Event-ID, and refuses any other position.
func streaming(t *testing.T, streams map[string]string) *Operator {
	t.Helper()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, ok := streams[r.Header.Get(headerLastEventID)]
		if !ok {
			w.WriteHeader(http.StatusGone)
			text = `{"error": {"code": "POSITION_GONE"}}`
		}
		fmt.Fprint(w, text)
	}))
	t.Cleanup(node.Close)
	c, err := New(Cluster{Endpoints: []string{node.URL}})
	if err != nil {
		t.Fatal(err)
	}
	return c.Operator()
}

func TestTail_GoesOnBehindTheLastWholeEvent(t *testing.T) {
	change := func(id string) string { return "id: " + id + "\nevent: change\ndata: {\"id\": \"" + id + "\"}\n" }
	o := streaming(t, map[string]string{
		"":  change("1") + "\nid: 2\nevent: position\ndata: {}\n\n" + change("3"), // cut before its empty line
		"2": change("3") + "\n",
	})
	var ids []string
	var last error
	for c, err := range o.Tail(t.Context(), TailQuery{}) {
		ids, last = append(ids, c.ID), err
	}
	if !slices.Equal(ids, []string{"1", "3", ""}) || !Is(last, CodePositionGone) {
		t.Errorf("%q, %v", ids, last)
	}
	for range o.Tail(t.Context(), TailQuery{}) {
		break // the runtime panics if Tail yields again
	}
}

func TestRequests_ShowsLinesAndCounts(t *testing.T) {
	o := streaming(t, map[string]string{"": "event: request\ndata: {\"path\": \"/me\"}\n\nevent: left_out\ndata: {\"node\": \"n1\", \"count\": 7}\n\n"})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var shown []ShownRequest
	err := o.Requests(ctx, 1, func(r ShownRequest) { shown = append(shown, r) }, func(string, error) { cancel() })
	if want := []ShownRequest{{Path: "/me"}, {Node: "n1", LeftOut: 7}}; err != nil || !slices.Equal(shown, want) {
		t.Errorf("%+v, %v", shown, err)
	}
}
