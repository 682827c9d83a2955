package node

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestOverlap_NothingCommitsBeforeTheLeaderHasSynced(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"pipeline", "single messages"} {
		t.Run(way, func(t *testing.T) {
			disk := &gates{of: map[string]gate{}}
			inCluster(t, func(c *Config) { c.appending = func() { disk.pass("") } }, three, func(t *testing.T, c *cluster) {
				leader := c.leader()
				before := c.mustGrant(leader)
				synctest.Wait()
				disk.set("", gate{shut: true})
				defer disk.set("", gate{})
				followers := c.others(leader.cfg.ID)
				if way != "pipeline" { // Raft leaves a pipeline that has broken
					for _, n := range followers {
						c.net.sever(leader.cfg.ID, n.cfg.ID)
					}
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if _, err := grant(ctx, leader); !errors.Is(err, ErrOutcomeUnknown) {
					t.Fatalf("answered %v", err)
				}
				for _, n := range c.others("") {
					if has, committed := n.raft.LastIndex(), n.raft.CommitIndex(); has != before.Index+1 || committed > before.Index {
						t.Errorf("%s has %d and takes %d as committed; the leader has synced %d", n.cfg.ID, has, committed, before.Index)
					}
				}
				disk.set("", gate{})
				c.mustGrant(leader)
				c.mustCredits(followers[0], before.Answer.Credits+2)
			})
		})
	}
}

func TestOverlap_NotOnTheOnlyVoterNorOnFollowers(t *testing.T) {
	t.Parallel()
	inCluster(t, func(c *Config) { c.appending = func() { t.Error("the only voter went on before its sync") } }, three[:1], func(_ *testing.T, c *cluster) {
		c.mustGrant(c.leader())
	})
	inCluster(t, nil, three, func(t *testing.T, c *cluster) {
		index := c.mustGrant(c.leader()).Index
		synctest.Wait()
		for _, n := range c.others(c.leader().cfg.ID) {
			if a := n.appends.last.Load(); a != nil && a.first == index {
				t.Errorf("%s confirmed before its sync", n.cfg.ID)
			}
		}
	})
}

// heldLog ends each append with what it is sent.
type heldLog struct {
	raft.LogStore
	ends chan error
}

func (l heldLog) StoreLogs(logs []*raft.Log) error {
	return errors.Join(<-l.ends, l.LogStore.StoreLogs(logs))
}

func TestOverlap_AllElseWaitsForTheAppendAndSharesItsFailure(t *testing.T) {
	entry := &raft.Log{Index: 1}
	for name, use := range map[string]func(*overlappedLog) error{
		"append":       func(l *overlappedLog) error { return l.StoreLog(&raft.Log{Index: 2}) },
		"read":         func(l *overlappedLog) error { return l.GetLog(1, new(raft.Log)) },
		"last index":   func(l *overlappedLog) error { _, err := l.LastIndex(); return err },
		"truncation":   func(l *overlappedLog) error { return l.DeleteRange(1, 1) },
		"term":         func(l *overlappedLog) error { return votesBehind{raft.NewInmemStore(), l}.SetUint64(nil, 2) },
		"vote":         func(l *overlappedLog) error { return votesBehind{raft.NewInmemStore(), l}.Set(nil, nil) },
		"confirmation": func(l *overlappedLog) error { return l.holds(&raft.AppendEntriesRequest{Entries: []*raft.Log{entry}}) },
	} {
		for _, end := range []error{nil, io.ErrShortWrite} {
			synctest.Test(t, func(t *testing.T) {
				disk, done := heldLog{raft.NewInmemStore(), make(chan error)}, make(chan error, 1)
				defer close(disk.ends)
				l := &overlappedLog{LogStore: disk, replicates: func() bool { return true }}
				must(l.StoreLog(entry))
				go func() { done <- use(l) }()
				if synctest.Wait(); len(done) > 0 {
					t.Errorf("%s did not wait", name)
				}
				disk.ends <- end
				if err := <-done; !errors.Is(err, end) {
					t.Errorf("%s: %v after an append that ended with %v", name, err, end)
				}
			})
		}
	}
}

func TestOverlap_AChangeOfMembersIsSyncedFirst(t *testing.T) {
	disk := heldLog{raft.NewInmemStore(), make(chan error, 1)}
	disk.ends <- io.ErrShortWrite
	l := &overlappedLog{LogStore: disk, replicates: func() bool { return true }}
	if err := l.StoreLog(&raft.Log{Index: 1, Type: raft.LogConfiguration}); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("it returned %v, before the disk had answered", err)
	}
}
