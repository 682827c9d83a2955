package node

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// What is acknowledged stands on a majority's disks: the log's file is opened so that each write is synced. That bbolt then
// does so is its business, and shown by faults on real disks.
func TestLog_IsOpenedToSync(t *testing.T) {
	t.Parallel()
	logs, err := openLog(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer logs.Close()
	db := reflect.ValueOf(logs.votes).Elem().FieldByName("conn").Elem()
	if db.FieldByName("NoSync").Bool() || db.FieldByName("NoGrowSync").Bool() {
		t.Error("the log is not synced")
	}
}

// A node that has just started is given again what its state has: until it has caught up with itself, a snapshot would bear an
// index below what is in it.
func TestAdapter_NoSnapshotBelowTheState(t *testing.T) {
	t.Parallel()
	inCluster(t, nil, three[:1], func(t *testing.T, c *cluster) {
		n := c.leader()
		c.mustGrant(n)
		a := &adapter{machine: n.machine, applied: n.applied, seats: func(raft.Configuration, uint64) {}, metrics: n.metrics, breath: func() func(int) error { return nil }}
		if _, err := a.Snapshot(); err == nil || !strings.Contains(err.Error(), "still being read") {
			t.Errorf("a snapshot at %d of a state at %d: %v", a.seen, n.machine.Index(), err)
		}
		a.ApplyBatch([]*raft.Log{{Index: n.machine.Index(), Term: 1, Type: raft.LogNoop}})
		s, err := a.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		s.Release()
	})
}

// A start that the power cut short while it made raft.db leaves pages that nobody can open. They are under another name, and the next
// start makes the file; what is there already is not made again.
func TestOpenVotes_AfterHalfABeginning(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	whole := filepath.Join(t.TempDir(), "whole")
	b, err := openBolt(whole)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(whole)
	if err != nil {
		t.Fatal(err)
	}
	page := os.Getpagesize()
	clear(text[2*page : 4*page]) // what the first two pages point to
	half := filepath.Join(dir, votesPending+"1")
	if err := os.WriteFile(half, text, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"", "vote"} {
		b, err := openVotes(dir)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := b.Get([]byte("key")); string(got) != want {
			t.Errorf("it holds %q, not %q", got, want)
		}
		if err := b.Set([]byte("key"), []byte("vote")); err != nil {
			t.Fatal(err)
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if left, err := filepath.Glob(filepath.Join(dir, votesPending+"*")); err != nil || len(left) > 0 {
		t.Errorf("left over: %v %v", left, err)
	}
}
