package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// linked runs a test with a link from n2 to n1, where h answers.
func linked(t *testing.T, h http.HandlerFunc, test func(*testing.T, *network, *port, *link)) {
	testCA()
	synctest.Test(t, func(t *testing.T) {
		net, both := newNetwork(), newRoster([]Member{{ID: "n1", Addr: "n1"}, {ID: "n2", Addr: "n2"}})
		open := func(id string) *port {
			return newPort(Config{ID: id, TLS: testTLS(id), Dial: net.dialer(id)}.withDefaults(), net.listen(id), both, h)
		}
		n1, n2 := open("n1"), open("n2")
		defer n1.close()
		defer n2.close()
		if n2.linkTo("n1") != nil {
			t.Fatal("the first request waited for the dial")
		}
		time.Sleep(time.Second)
		test(t, net, n2, n2.linkTo("n1"))
	})
}

func TestLink_AnswersInAnyOrder(t *testing.T) {
	linked(t, func(w http.ResponseWriter, r *http.Request) {
		wait, err := time.ParseDuration(r.URL.Query().Get("wait"))
		if err != nil {
			panic(err)
		}
		time.Sleep(wait)
		body, _ := io.ReadAll(r.Body)
		w.WriteHeader(http.StatusGone)
		fmt.Fprintf(w, "%s %s %s %s", Caller(r), r.URL.Path, r.Header.Get(HeaderRequestID), body)
	}, func(t *testing.T, _ *network, _ *port, l *link) {
		if status, _, err := l.post(t.Context(), "/panic", nil); status != http.StatusInternalServerError {
			t.Errorf("a handler that panics: %d, %v", status, err)
		}
		var all sync.WaitGroup
		for i := range 10 {
			all.Go(func() {
				body, wait, began := strings.Repeat("x\n", i*10_000), time.Duration(10-i)*linkSilent, time.Now()
				status, got, err := l.post(WithRequest(t.Context(), "r1"), "/echo?wait="+wait.String(), []byte(body))
				if status != http.StatusGone || string(got) != "n2 /echo r1 "+body || time.Since(began) > wait+time.Second {
					t.Errorf("request %d: %d %.20q, %v after %v", i, status, got, err, time.Since(began))
				}
			})
		}
		all.Wait()
	})
}

func TestLink_HandlersEndWithTheirCallersAndWithSilence(t *testing.T) {
	var ended chan struct{}
	linked(t, func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		ended <- struct{}{}
	}, func(t *testing.T, net *network, n2 *port, l *link) {
		ended = make(chan struct{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, _, err := l.post(ctx, "/park", nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a caller that leaves: %v", err)
		}
		<-ended

		time.AfterFunc(time.Second, func() { net.isolate("n1", "n2") })
		began := time.Now()
		if _, _, err := l.post(t.Context(), "/park", nil); err == nil || time.Since(began) > time.Second+linkSilent {
			t.Errorf("a member that is cut off: %v after %v", err, time.Since(began))
		}
		<-ended

		net.heal()
		synctest.Wait()
		n2.linkTo("n1")
		time.Sleep(time.Second)
		if again := n2.linkTo("n1"); again == nil || again == l {
			t.Error("no new link")
		}
	})
}

func TestLink_EndsAtAFrameThatIsTooLarge(t *testing.T) {
	linked(t, http.NotFound, func(t *testing.T, _ *network, _ *port, l *link) {
		if _, err := l.conn.Write([]byte(strings.Repeat("\xff", frameHead))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if l.ctx.Err() == nil {
			t.Error("the link stands")
		}
	})
}

// A leader of an older version takes no link.
func TestLink_WithoutOneRequestsTakeHTTP2(t *testing.T) {
	t.Parallel()
	inCluster(t, nil, three, func(t *testing.T, c *cluster) {
		leader := c.leader().ID()
		n := c.others(leader)[0]
		before := c.mustGrant(n).Answer.Credits
		time.Sleep(time.Second)
		n.port.mu.Lock()
		n.port.links[leader] = nil
		n.port.mu.Unlock()
		c.mustGrant(n)
		c.mustCredits(n, before+1)
	})
}
