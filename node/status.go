package node

import (
	"context"
	"encoding/hex"
	"io"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Status is what an operator asks a node first.
type Status struct {
	ID       string         `json:"id"`
	Version  string         `json:"version"`
	Role     string         `json:"role"`   // leader, follower, candidate, shutdown
	Leader   string         `json:"leader"` // "" while none is known
	Term     uint64         `json:"term"`
	Index    uint64         `json:"index"` // of the machine
	Commit   uint64         `json:"commit"`
	LastLog  uint64         `json:"last_log"`
	Epoch    uint64         `json:"epoch"`
	Level    uint64         `json:"level"`   // the cluster's feature level
	Hash     string         `json:"hash"`    // of the machine, at HashAt
	HashAt   uint64         `json:"hash_at"` // equal indexes must show equal hashes on all nodes
	LogBytes int64          `json:"log_bytes"`
	Bytes    int64          `json:"state_bytes"`
	Members  []MemberStatus `json:"members"`
}

// MemberStatus is a member as this node sees it.
type MemberStatus struct {
	ID      string        `json:"id"`
	Addr    string        `json:"addr"`
	HTTP    string        `json:"http"`
	Voter   bool          `json:"voter"`
	Drain   bool          `json:"draining"`
	Since   int64         `json:"since"` // when it was first heard of, wall clock, ns; 0: not known
	Alive   bool          `json:"alive"` // it answered lately
	Role    string        `json:"role"`
	Version string        `json:"version"`
	Level   uint64        `json:"level"` // the feature level its binary understands; 0: never heard
	Index   uint64        `json:"index"`
	Lag     uint64        `json:"lag"`          // entries behind the furthest member known
	Contact time.Duration `json:"last_contact"` // since it was last heard of, ns; -1: never
	Offset  time.Duration `json:"clock_offset"` // its wall clock against the cluster's, ns
	Clock   string        `json:"clock"`        // what is wrong with it, in words; "": nothing
	Hash    string        `json:"hash"`
	HashAt  uint64        `json:"hash_at"`
	Free    int64         `json:"disk_free"` // bytes on its data folder's disk
	Room    string        `json:"room"`      // ample, low, full: what that means there
}

// Leader is whom this node takes for the leader.
func (n *Node) Leader() (id string, ok bool) {
	id, _ = n.leader.get()
	return id, id != ""
}

// Status gathers. It asks nobody: of the others it says what they last said.
func (n *Node) Status() Status {
	own := n.report()
	v := n.machine.View()
	epoch, level := v.Epoch(), v.Level()
	v.Close()
	leader, _ := n.Leader()
	s := Status{
		ID: own.ID, Version: own.Version, Role: own.Role, Leader: leader, Term: own.Term,
		Index: own.Index, Commit: n.raft.CommitIndex(), LastLog: n.raft.LastIndex(), Epoch: epoch, Level: level,
		Hash: hex.EncodeToString(own.Hash), HashAt: own.HashAt,
		LogBytes: folderBytes(filepath.Join(n.cfg.Dir, raftDir)), Bytes: folderBytes(filepath.Join(n.cfg.Dir, stateDir)),
	}
	top := own.Index
	for _, m := range n.roster.all() {
		h, alive := n.peers.get(m.ID)
		if m.ID == n.cfg.ID {
			h, alive = heard{report: own, at: time.Now()}, true
		}
		contact := time.Duration(-1)
		if !h.at.IsZero() {
			contact = time.Since(h.at)
		}
		offset, _ := n.ClockOff(m.ID)
		top = max(top, h.Index)
		s.Members = append(s.Members, MemberStatus{
			ID: m.ID, Addr: m.Addr, HTTP: m.HTTP, Voter: m.Voter, Drain: m.Draining, Since: m.Since, Alive: alive,
			Role: h.Role, Version: h.Version, Level: h.level(), Index: h.Index,
			Contact: contact, Offset: offset, Clock: n.ClockTrouble(m.ID),
			Hash: hex.EncodeToString(h.Hash), HashAt: h.HashAt,
			Free: h.Free, Room: h.Room.String(),
		})
	}
	for i := range s.Members {
		s.Members[i].Lag = top - s.Members[i].Index
	}
	return s
}

func (n *Node) report() report {
	at, sum := n.machine.Hash()
	has, free := n.space.last()
	r := report{
		ID: n.cfg.ID, Role: roleOf(n.raft.State()), Term: n.raft.CurrentTerm(), Index: n.machine.Index(),
		Hash: sum[:], HashAt: at, Version: n.cfg.Version, Wall: n.cfg.Wall().UnixNano(), Level: n.cfg.level,
		Free: free, Room: has, Closed: n.closed.Load(), Heard: n.roster.news(),
	}
	r.Cert, r.Issuer, r.Trusts = n.cfg.TLS.now.Load().certified()
	return r
}

// maxAddr is the longest host:port: a DNS name has 253 bytes at most.
const maxAddr = 260

func (n *Node) serveStatus(w http.ResponseWriter, r *http.Request) {
	if addr, err := io.ReadAll(io.LimitReader(r.Body, maxAddr)); err == nil {
		n.roster.hear(Caller(r), string(addr))
	}
	writeCBOR(w, n.report())
}

// roleOf is leader, follower, candidate or shutdown.
func roleOf(s raft.RaftState) string { return strings.ToLower(s.String()) }

// folderBytes is what a folder's files hold. Files that vanish meanwhile do not count.
func folderBytes(dir string) int64 {
	total := int64(0)
	filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if fi, err := d.Info(); err == nil {
				total += fi.Size()
			}
		}
		return nil
	})
	return total
}

// progress is how far the machine has come, and who waits for it to come further.
type progress struct {
	mu      sync.Mutex
	index   uint64
	waiting map[chan struct{}]uint64
}

func newProgress(index uint64) *progress {
	return &progress{index: index, waiting: map[chan struct{}]uint64{}}
}

// reach wakes those whose index has been reached.
func (p *progress) reach(index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.index = index
	for ch, want := range p.waiting {
		if want <= index {
			close(ch)
			delete(p.waiting, ch)
		}
	}
}

// wait returns once the machine has applied index, or ctx's error.
func (p *progress) wait(ctx context.Context, index uint64) error {
	p.mu.Lock()
	if p.index >= index {
		p.mu.Unlock()
		return nil
	}
	ch := make(chan struct{})
	p.waiting[ch] = index
	p.mu.Unlock()
	select {
	case <-ch:
		return nil
	case <-ctx.Done():
		p.mu.Lock()
		delete(p.waiting, ch)
		p.mu.Unlock()
		return ctx.Err()
	}
}
