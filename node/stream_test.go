package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"testing"
	"time"
)

// streamEcho sends a body from n to the /echo handler of n2, and checks the response.
func streamEcho(t *testing.T, n *Node, body []byte) error {
	t.Helper()
	req, _ := http.NewRequest("POST", "/echo", bytes.NewReader(body))
	resp, err := n.Stream(t.Context(), "n2", req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err != nil || !bytes.Equal(got, body) || resp.Header.Get("Caller") != n.ID() || resp.ProtoMajor != 1 {
		return fmt.Errorf("%d of %d bytes over %s for the caller %q: %v", len(got), len(body), resp.Proto, resp.Header.Get("Caller"), err)
	}
	return nil
}

func openStreams(pool *streamPool) int {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	return pool.open
}

func TestStream_ReusesOneConnectionAndRecoversFromACut(t *testing.T) {
	t.Parallel()
	inCluster(t, nil, three, func(t *testing.T, c *cluster) {
		c.node("n2").Handle("POST /echo", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			w.Header().Set("Caller", Caller(r))
			w.Header().Set("Content-Length", strconv.Itoa(len(body)))
			io.Copy(w, io.LimitReader(bytes.NewReader(body), int64(len(body))))
		}))
		n := c.node("n1")
		pool := n.port.streamsTo("n2")
		for _, size := range []int{0, 1, streamChunk, 3*streamChunk + 7} {
			body := make([]byte, size)
			rand.NewChaCha8([32]byte{}).Read(body)
			if err := streamEcho(t, n, body); err != nil || openStreams(pool) != 1 {
				t.Fatalf("%d bytes: %v, with %d connections", size, err, openStreams(pool))
			}
		}

		c.net.cut("n1", "n2")
		if err := streamEcho(t, n, nil); err == nil || errors.Is(err, ErrNoStream) {
			t.Errorf("a request on a connection that was cut returns %v", err)
		}
		if open := openStreams(pool); open != 0 {
			t.Errorf("%d connections are kept to a member that fails its probes", open)
		}
		if err := streamEcho(t, n, nil); !errors.Is(err, ErrNoStream) {
			t.Errorf("during the cut: %v", err)
		}
		c.net.heal()
		if err := streamEcho(t, n, nil); !errors.Is(err, ErrNoStream) {
			t.Errorf("right after a failed dial: %v", err)
		}
		time.Sleep(linkRedial)
		if err := streamEcho(t, n, []byte("again")); err != nil {
			t.Errorf("after the cut: %v", err)
		}
	})
}

func TestStream_ConnectionsAreBounded(t *testing.T) {
	pool := &streamPool{member: "n2", open: maxStreams - 1}
	if !pool.reserve() {
		t.Fatal("the last connection is rejected")
	}
	if _, err := pool.dial(t.Context(), "", ""); !errors.Is(err, ErrNoStream) {
		t.Errorf("a dial beyond the limit returns %v", err)
	}
	conn := new(streamConn)
	pool.conns = map[*streamConn]struct{}{conn: {}}
	pool.release(conn)
	pool.release(conn)
	if !pool.reserve() || pool.reserve() {
		t.Error("closing a connection twice does not free exactly one")
	}
}

// streamUnfinished starts a request from n1 to n2 whose body does not end. The channel is closed
// when the handler on n2 has stopped waiting for it.
func streamUnfinished(t *testing.T, c *cluster) <-chan struct{} {
	started, ended := make(chan struct{}), make(chan struct{})
	c.node("n2").Handle("POST /unfinished", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		close(started)
		io.Copy(io.Discard, r.Body)
		close(ended)
	}))
	body, writer := io.Pipe()
	context.AfterFunc(t.Context(), func() { writer.Close() })
	req, _ := http.NewRequest("POST", "/unfinished", body)
	req.ContentLength = 1
	go c.node("n1").Stream(t.Context(), "n2", req)
	<-started
	return ended
}

func endsWithin(ended <-chan struct{}, limit time.Duration) bool {
	select {
	case <-ended:
		return true
	case <-time.After(limit):
		return false
	}
}

func TestStream_ReceiverWaitsOnlyForASenderThatIsAlive(t *testing.T) {
	t.Parallel()
	inCluster(t, nil, three, func(t *testing.T, c *cluster) {
		// n2 cannot dial n1, but n1 reaches n2.
		c.net.set(func() { delete(c.net.listeners, "n1") })
		c.net.sever("n1", "n2")
		ended := streamUnfinished(t, c)
		if endsWithin(ended, 15*time.Second) || !c.node("n2").MemberDown("n1") {
			t.Fatal("the stream of a live sender was closed, or n2 can still probe it")
		}
		c.net.isolate("n1", three...)
		if !endsWithin(ended, 10*time.Second) {
			t.Error("the receiver still waits for a silent sender")
		}
	})
}

func TestStream_RemovedMemberIsDisconnectedAndRejected(t *testing.T) {
	t.Parallel()
	inCluster(t, nil, three, func(t *testing.T, c *cluster) {
		ended := streamUnfinished(t, c)
		if _, err := c.node("n2").RemoveMember(t.Context(), "n1", true, false); err != nil {
			t.Fatal(err)
		}
		if !endsWithin(ended, 5*time.Second) {
			t.Error("the stream of a removed member stays open")
		}
		c.eventually("n2 knows that the removal is committed", func() bool { return c.node("n2").roster.barred("n1") })
		req, _ := http.NewRequest("POST", pathStatus, nil)
		resp, err := c.node("n1").Stream(t.Context(), "n2", req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusGone {
			t.Errorf("a removed member gets %s", resp.Status)
		}
	})
}
