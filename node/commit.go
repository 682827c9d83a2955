package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/wake"
)

// commitDelay is how long the news of a commit waits for an entry to carry it.
const commitDelay = 2 * time.Millisecond

// commitNotice tells the followers what is committed. While entries flow, each carries the commit index of those before it. After the
// last one nothing would until Timing.Commit, so heartbeats are sent, which carry it too (see transport.commitFor). They cost a fifth of
// a lone command, so they wait for commitDelay, unless a follower's reader needs the index.
type commitNotice struct {
	wanted  atomic.Uint64 // the highest index that followers are to hear of at once
	applied chan struct{} // of capacity 1: wakes delayCommits
	due     chan struct{} // of capacity 1: wakes spreadCommits
}

func newCommitNotice() *commitNotice {
	return &commitNotice{applied: make(chan struct{}, 1), due: make(chan struct{}, 1)}
}

// announceCommit has the followers told that index is committed, as soon as they hold it.
func (n *Node) announceCommit(index uint64) {
	for was := n.notice.wanted.Load(); was < index && !n.notice.wanted.CompareAndSwap(was, index); {
		was = n.notice.wanted.Load()
	}
	if n.owesCommit() {
		wake.Signal(n.notice.due)
	}
}

// committed is told of each entry that this leader has applied. What operators change, nodes take from their own state without a
// read, so it does not wait.
func (n *Node) committed(b fsm.Batch) {
	if slices.ContainsFunc(b.Proposals, fsm.Proposal.ByOperator) {
		n.announceCommit(n.machine.Index())
	}
	n.committing()
}

// committing is called when an entry was applied and when a peer has confirmed one: whichever comes last finds the peer untold.
func (n *Node) committing() {
	wake.Signal(n.notice.applied)
	n.announceCommit(0)
}

// owesCommit reports whether a peer holds announced entries and has not been told.
func (n *Node) owesCommit() bool {
	r := n.transport.raft.Load()
	return r != nil && n.acks.untold(r.CurrentTerm(), n.notice.wanted.Load())
}

// delayCommits announces each commit after commitDelay.
func (n *Node) delayCommits(ctx context.Context) {
	for wake.On(ctx, n.notice.applied) {
		index := n.raft.CommitIndex()
		wake.After(ctx, commitDelay)
		n.announceCommit(index)
	}
}

// spreadCommits sends the heartbeats.
func (n *Node) spreadCommits(ctx context.Context) {
	for wake.On(ctx, n.notice.due) {
		if n.owesCommit() {
			n.raft.VerifyLeader()
		}
	}
}
