package serve

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// writes passes each write on.
type writes chan string

func (w writes) Write(b []byte) (int, error) {
	w <- string(b)
	return len(b), nil
}

func TestLog_OnlyRequestsOfABusyNodeWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := make(writes, 10)
		lines := &lineBuffer{out: out}
		log := slog.New(batchedLog{slog.NewTextHandler(lines, nil), lines}).With("node", "n1")
		want := func(what string, n int, after time.Duration) {
			t.Helper()
			began := time.Now()
			if got := strings.Count(<-out, "\n"); got != n || time.Since(began) != after {
				t.Fatalf("%s: a write of %d lines after %v, want %d after %v", what, got, time.Since(began), n, after)
			}
		}
		log.Info("request")
		want("a quiet node", 1, 0)
		log.Info("request")
		log.Info("job")
		want("a busy node", 2, logDelay)
		log.Info("request")
		log.Warn("request")
		want("a warning", 2, 0)
		log.Info("request")
		log.Info("node stopped")
		want("another line", 2, 0)
		log.Info("request", "path", strings.Repeat("x", logBuffer))
		want("a full buffer", 1, 0)
	})
}
