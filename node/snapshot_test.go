package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/akfldk1028/stoker/store"
)

// TestSnapshots_steady: what is written piece by piece, more of it than is sent to the disk at a time, is what is read, and the
// sink may be closed again, as Raft does.
func TestSnapshots_steady(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	snaps, err := openSnapshots(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if newest, _, err := snaps.newest(); newest != nil || err != nil {
		t.Errorf("%+v, %v", newest, err)
	}
	_, at := raft.NewInmemTransport("")
	defer at.Close()
	begin := func(index uint64) raft.SnapshotSink {
		sink, err := snaps.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, at)
		if err != nil {
			t.Fatal(err)
		}
		return sink
	}
	sink, want := begin(7), bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	for range 11 {
		if _, err := sink.Write(want); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
	}
	_, r, err := snaps.Open(sink.ID())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, bytes.Repeat(want, 11)) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	sink = begin(8)
	if err := sink.Cancel(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(snaps.folder, sink.ID()+snapshotPending)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a snapshot that was given up: %v", err)
	}
}

// TestBreathing: it rests as long as it worked, up to a limit, and ends with its context.
func TestBreathing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		pace := breathing(ctx, 1, 2*time.Second)
		began := time.Now()
		for range 10 {
			time.Sleep(time.Second) // the work
			if err := pace(scrubStep); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took != 20*time.Second {
			t.Errorf("ten seconds' work took %s", took)
		}
		time.Sleep(time.Minute)
		if err := pace(scrubStep); err != nil || time.Since(began) != 82*time.Second {
			t.Errorf("it rested until %s after the beginning (%v), want 1m22s", time.Since(began), err)
		}
		cancel()
		time.Sleep(time.Second)
		if err := pace(scrubStep); !errors.Is(err, context.Canceled) {
			t.Errorf("after the end: %v", err)
		}
	})
}

// A node writes its state's file anew beside its work: another file has the name, with the same state in it, also after a restart.
func TestCompact_BesideTheWork(t *testing.T) {
	t.Parallel()
	inCluster(t, func(c *Config) { c.Timing.Compact = 5 * time.Second }, three[:1], func(t *testing.T, c *cluster) {
		n := c.leader()
		path := filepath.Join(n.cfg.Dir, "state", "state.bolt")
		before, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		var looks atomic.Int64
		n.wg.Go(func() { n.compact(n.ctx, func(store.Stats, int64) bool { looks.Add(1); return true }) })
		last := c.mustGrant(n).Answer
		c.eventually("three looks", func() bool {
			last = c.mustGrant(n).Answer
			return looks.Load() > 3
		})
		after, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if os.SameFile(before, after) {
			t.Errorf("after %d looks it is the same file", looks.Load())
		}
		c.crash(n.cfg.ID)
		if err := c.start(n.cfg.ID); err != nil {
			t.Fatal(err)
		}
		c.mustCredits(c.leader(), last.Credits)
	})
}

func TestCompact_WhenItIsWorthIt(t *testing.T) {
	const mb = 1 << 20
	for name, c := range map[string]struct {
		file, gaps, spare int64
		want              bool
	}{
		"half of it is gaps":         {1000 * mb, 500 * mb, 10_000 * mb, true},
		"less than half":             {1000 * mb, 499 * mb, 10_000 * mb, false},
		"all of a small file":        {33 * mb, 31 * mb, 10_000 * mb, false},
		"no room for a second copy":  {1000 * mb, 600 * mb, 655 * mb, false},
		"just room for it":           {1000 * mb, 600 * mb, 656 * mb, true},
		"the disk does not say":      {1000 * mb, 600 * mb, -256 * mb, false},
		"nothing was written so far": {16 * mb, 0, 10_000 * mb, false},
	} {
		if got := worthCompacting(store.Stats{FileBytes: c.file, FreeBytes: c.gaps}, c.spare); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
