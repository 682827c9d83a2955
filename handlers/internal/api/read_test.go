package api_test

import (
	"context"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers"
	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/handlers/internal/apitest"
)

func TestReads_TokensAreOfTheStateRead(t *testing.T) {
	h := apitest.Start(t)
	p := h.SignUp("free")
	made := h.Expect(201, p.Request("POST", "/rules", apitest.SampleRule))
	token := made.Header.Get(api.HeaderIndex)
	if token == "" {
		t.Fatal("a write without its token")
	}
	read := p.Request("GET", "/rules", nil)
	read.Header = map[string]string{api.HeaderIndex: token}
	if a := h.Expect(200, read); len(a.Data["rules"].([]any)) != 1 || a.Header.Get(api.HeaderIndex) == "" {
		t.Errorf("read: %s, %v", a.Body, a.Header)
	}
	if a := p.Get("/rules?consistency=stale"); a.Header.Get(api.HeaderIndex) == "" {
		t.Error("a stale read without its token")
	}
	p.Get("/rules?consistency=linearizable")
	refused := h.ExpectError(fsm.RuleNotFound, p.Request("DELETE", "/rules/r_none", nil))
	if refused.Header.Get(api.HeaderIndex) == "" {
		t.Error("a refusal by the machine without its token")
	}
}

func TestReads_TokensThatAreNone(t *testing.T) {
	h := apitest.Start(t)
	p := h.SignUp("free")
	read := p.Request("GET", "/me", nil)
	for _, token := range []string{"x", "1", "1-", "-1", "1-zz", "1-2-3", "9-1", "0-1"} {
		read.Header = map[string]string{api.HeaderIndex: token}
		h.ExpectError(fsm.ValidationFailed, read)
	}
}

func TestReads_WaitForWhatIsNotThereYet(t *testing.T) {
	t.Parallel()
	h := apitest.Start(t, func(_ *fsm.Settings, c *handlers.Config) { c.Timeout = time.Second })
	p := h.SignUp("free")
	read := p.Request("GET", "/me", nil)
	read.Header = map[string]string{api.HeaderIndex: "1-ffffffff"}
	a := h.ExpectError(fsm.Unavailable, read)
	if a.Header.Get("Retry-After") == "" {
		t.Error("503 without Retry-After")
	}
}

func TestReady_OnlyWithALeader(t *testing.T) {
	h := apitest.Start(t, func(_ *fsm.Settings, c *handlers.Config) { c.Timeout = time.Second })
	h.Expect(200, apitest.Request{Method: "GET", Path: "/ready"})
	if err := h.Node.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	h.ExpectError(fsm.Unavailable, apitest.Request{Method: "GET", Path: "/ready"})
	if a := h.Expect(200, apitest.Request{Method: "GET", Path: "/health"}); a.Data["status"] != "healthy" || a.Data["node"] != "n1" || a.Data["version"] != "test" {
		t.Errorf("health: %v", a.Data)
	}
}
