package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/akfldk1028/stoker/store"
)

// Member is a node as the machine knows it: one that has said who it is, or was
// let in by a join token. Whether it has a vote is Raft's to say.
type Member struct {
	ID          string `cbor:"1,keyasint"`
	HTTP        string `cbor:"2,keyasint"`           // advertised host:port of the public port
	Version     string `cbor:"3,keyasint"`           // of its binary
	Addr        string `cbor:"4,keyasint,omitempty"` // host:port of the cluster port
	Level       uint64 `cbor:"5,keyasint,omitempty"` // the newest feature level its binary understands
	Incarnation string `cbor:"6,keyasint,omitempty"` // of its data folder
	Since       int64  `cbor:"7,keyasint,omitempty"` // wall clock, ns: when it was first heard of
	Draining    bool   `cbor:"8,keyasint,omitempty"` // it is to be left alone: no leadership, no polls
}

var members = store.NewTable[Member]("nodes")

// tombstone is what stays of a member that was removed: its id is never used again.
type tombstone struct {
	By string `cbor:"1,keyasint,omitempty"`
	At int64  `cbor:"2,keyasint"` // wall clock, ns
}

var graves = store.NewTable[tombstone]("removed")

// Greeting is what a node said of itself before feature level 2.
type Greeting struct {
	ID      string `cbor:"1,keyasint"`
	HTTP    string `cbor:"2,keyasint"`
	Version string `cbor:"3,keyasint"`
}

// SetNode records what a node says of itself when it starts. Harmless twice.
// Since feature level 2 nodes say more, by SetMember.
type SetNode struct {
	Member Greeting `cbor:"1,keyasint"`
}

// NodeSet answers SetNode.
type NodeSet struct{}

func (c SetNode) apply(tx *Tx) (NodeSet, error) {
	if r := memberID(c.Member.ID); r != nil {
		return NodeSet{}, r
	}
	m := Member{}
	if tx.level() >= 2 {
		if r := tx.alive(c.Member.ID); r != nil {
			return NodeSet{}, r
		}
		m, _ = members.Get(tx, store.Str(c.Member.ID))
	}
	m.ID, m.HTTP, m.Version = c.Member.ID, c.Member.HTTP, c.Member.Version
	tx.seat(m)
	return NodeSet{}, nil
}

// SetMember records what a node says of itself, when it starts and when that changes.
// Harmless twice.
type SetMember struct {
	ID          string `cbor:"1,keyasint"`
	HTTP        string `cbor:"2,keyasint"`
	Addr        string `cbor:"3,keyasint"`
	Version     string `cbor:"4,keyasint"`
	Level       uint64 `cbor:"5,keyasint"`
	Incarnation string `cbor:"6,keyasint"`
}

func (c SetMember) apply(tx *Tx) (Member, error) {
	if r := tx.admit(c); r != nil {
		return Member{}, r
	}
	m, known := members.Get(tx, store.Str(c.ID))
	if known && m.Incarnation != "" && m.Incarnation != c.Incarnation {
		return Member{}, Refuse(MemberExists, "%s took part with another data folder: a node that lost its data has no vote; remove %s and join again under a new id", c.ID, c.ID)
	}
	return tx.seat(c.over(m)), nil
}

// over lays what a node says of itself over what is known of it.
func (c SetMember) over(m Member) Member {
	m.ID, m.HTTP, m.Addr, m.Version, m.Level, m.Incarnation = c.ID, c.HTTP, c.Addr, c.Version, c.Level, c.Incarnation
	return m
}

// RemoveMember takes a member's seat for good. Raft's configuration follows.
// Harmless twice. That a quorum stays is for the leader to see to.
type RemoveMember struct {
	ID string `cbor:"1,keyasint"`
}

func (c RemoveMember) deed() deed { return deed{Subject: c.ID} }

func (c RemoveMember) apply(tx *Tx) (Ack, error) {
	if r := memberID(c.ID); r != nil {
		return Ack{}, r
	}
	key := store.Str(c.ID)
	if graves.Has(tx, key) {
		return Ack{}, nil
	}
	others := members.Len(tx, "")
	if members.Has(tx, key) {
		others--
	}
	if others == 0 {
		return Ack{}, Refuse(QuorumAtRisk, "%s is the last member: without it there is no cluster", c.ID)
	}
	members.Delete(tx.Tx, key)
	graves.Put(tx.Tx, key, tombstone{By: tx.by, At: tx.wall()})
	tx.changes.Members = true
	return Ack{}, nil
}

// DrainNode says whether a member is to be left alone, before maintenance.
type DrainNode struct {
	ID       string `cbor:"1,keyasint"`
	Draining bool   `cbor:"2,keyasint"`
}

func (c DrainNode) deed() deed {
	if c.Draining {
		return deed{Subject: c.ID, Detail: say("leave it alone")}
	}
	return deed{Subject: c.ID, Detail: say("back to work")}
}

func (c DrainNode) apply(tx *Tx) (Member, error) {
	if r := tooLong("id", c.ID); r != nil {
		return Member{}, r
	}
	m, known := members.Get(tx, store.Str(c.ID))
	if !known {
		return Member{}, Refuse(NotFound, "no member %q", c.ID)
	}
	m.Draining = c.Draining
	return tx.seat(m), nil
}

// seat writes a member's row.
func (tx *Tx) seat(m Member) Member {
	if m.Since == 0 && tx.level() >= 2 {
		m.Since = tx.wall()
		tx.say(note{Kind: noteMember, Of: m.ID})
	}
	members.Put(tx.Tx, store.Str(m.ID), m)
	tx.changes.Members = true
	return m
}

// admit refuses what may not be, or stay, a member.
func (tx *Tx) admit(c SetMember) *Refusal {
	if r := cmp.Or(tx.begun(), memberID(c.ID), tooLong("member", c.HTTP, c.Addr, c.Version, c.Incarnation)); r != nil {
		return r
	}
	if c.Addr == "" || c.Incarnation == "" {
		return invalid("member", "needs the address of a cluster port and an incarnation")
	}
	if c.Level < tx.level() {
		return Refuse(FeatureLevel, "%s understands feature level %d and the cluster is at %d: start it with a newer binary", c.ID, c.Level, tx.level())
	}
	return tx.alive(c.ID)
}

// alive refuses an id that was removed.
func (tx *Tx) alive(id string) *Refusal {
	if graves.Has(tx, store.Str(id)) {
		return Refuse(MemberRemoved, "%s was removed from the cluster, and an id is never used again: choose another", id)
	}
	return nil
}

func memberID(id string) *Refusal {
	return cmp.Or(required("id", id), tooLong("id", id))
}

// forgetJoinTokens forgets who was to come: the tokens name the old epoch's nodes.
func forgetJoinTokens(tx *Tx) {
	for k, t := range joinTokens.Scan(tx, "") {
		clearTimer(tx, t.Due, joinTokenOld, k)
		joinTokens.Delete(tx.Tx, k)
	}
}

// OnlyOn counts the objects that no other member is recorded to hold.
func (v *View) OnlyOn(node string) (n int) {
	stays := map[string]bool{}
	for _, m := range v.Members() {
		stays[m.ID] = m.ID != node
	}
	for _, t := range []*store.Table[Object]{objects, staged} {
		for _, o := range t.Scan(v, "") {
			if slices.Contains(o.Nodes, node) && !slices.ContainsFunc(o.Nodes, func(id string) bool { return stays[id] }) {
				n++
			}
		}
	}
	return n
}

// JoinToken lets one node in, once, until it expires. Only the hash of its secret
// is kept.
type JoinToken struct {
	ID        string `cbor:"1,keyasint"`
	Hash      []byte `cbor:"2,keyasint"`           // SHA-256 of the secret
	For       string `cbor:"3,keyasint,omitempty"` // the only node id it is good for; "": any
	Note      string `cbor:"4,keyasint,omitempty"`
	By        string `cbor:"5,keyasint,omitempty"`
	CreatedAt int64  `cbor:"6,keyasint"` // wall clock, ns
	Due       int64  `cbor:"7,keyasint"` // machine clock, ns: when it is forgotten

	UsedBy      string `cbor:"8,keyasint,omitempty"` // the node that it let in
	Incarnation string `cbor:"9,keyasint,omitempty"` // that node's
}

var joinTokens = store.NewTable[JoinToken]("joins")

// The life of a join token.
const (
	minJoinLife = int64(60e9)
	maxJoinLife = 30 * 24 * 3600 * int64(1e9)
)

// CreateJoinToken makes a join token known.
type CreateJoinToken struct {
	ID   string `cbor:"1,keyasint"`
	Hash []byte `cbor:"2,keyasint"`
	TTL  int64  `cbor:"3,keyasint"` // ns
	For  string `cbor:"4,keyasint,omitempty"`
	Note string `cbor:"5,keyasint,omitempty"`
}

func (c CreateJoinToken) deed() deed {
	if c.For == "" {
		return deed{Subject: c.ID, Detail: say("for any node")}
	}
	return deed{Subject: c.ID, Detail: say("for %s", c.For)}
}

func (c CreateJoinToken) apply(tx *Tx) (JoinToken, error) {
	if r := cmp.Or(tx.begun(), tooLong("id", c.ID, c.For, c.Note)); r != nil {
		return JoinToken{}, r
	}
	switch {
	case c.ID == "" || len(c.Hash) != 32:
		return JoinToken{}, invalid("id", "needs an id and the SHA-256 of a secret")
	case c.TTL < minJoinLife || c.TTL > maxJoinLife:
		return JoinToken{}, invalid("ttl", "must be between one minute and 30 days")
	case joinTokens.Has(tx, store.Str(c.ID)):
		return JoinToken{}, invalid("id", "there is a join token %s", c.ID)
	}
	if c.For != "" {
		if r := tx.vacant(c.For); r != nil {
			return JoinToken{}, r
		}
	}
	t := JoinToken{ID: c.ID, Hash: c.Hash, For: c.For, Note: c.Note, By: tx.by, CreatedAt: tx.wall(), Due: tx.now() + c.TTL}
	joinTokens.Put(tx.Tx, store.Str(c.ID), t)
	setTimer(tx, t.Due, joinTokenOld, store.Str(c.ID))
	return t, nil
}

// UseJoinToken lets a node in: from then on it is a member, without a vote until
// it has caught up. The same node may say it twice, since it may have missed the answer.
type UseJoinToken struct {
	Token  string    `cbor:"1,keyasint"`
	Hash   []byte    `cbor:"2,keyasint"`
	Member SetMember `cbor:"3,keyasint"`
}

func (c UseJoinToken) apply(tx *Tx) (Member, error) {
	t, known := joinTokens.Get(tx, store.Str(c.Token))
	if r := cmp.Or(tooLong("token", c.Token), t.opens(known, c.Hash, c.Member.ID), tx.admit(c.Member)); r != nil {
		return Member{}, r
	}
	if t.UsedBy != "" {
		m, seated := members.Get(tx, store.Str(c.Member.ID))
		if seated && t.UsedBy == c.Member.ID && t.Incarnation == c.Member.Incarnation {
			return m, nil
		}
		return Member{}, Refuse(JoinRefused, "the join token %s has let %s in and is good for one node: `stoker token create` makes another", t.ID, t.UsedBy)
	}
	if r := tx.vacant(c.Member.ID); r != nil {
		return Member{}, r
	}
	t.UsedBy, t.Incarnation = c.Member.ID, c.Member.Incarnation
	joinTokens.Put(tx.Tx, store.Str(t.ID), t)
	return tx.seat(c.Member.over(Member{})), nil
}

// opens refuses who may not come in by this token.
func (t JoinToken) opens(known bool, hash []byte, id string) *Refusal {
	switch {
	case !known:
		return Refuse(JoinRefused, "the join token is unknown: it has expired or was revoked; `stoker token create` makes another")
	case !bytes.Equal(t.Hash, hash):
		return Refuse(JoinRefused, "the join token's secret is wrong: copy the whole token")
	case t.For != "" && t.For != id:
		return Refuse(JoinRefused, "the join token is for node %s, not for %s", t.For, id)
	}
	return nil
}

// MayJoin says why a token does not let a node in, nil if it does, as far as can
// be known before it is used.
func (v *View) MayJoin(token string, hash []byte, node string) error {
	t, known := joinTokens.Get(v, store.Str(token))
	return cmp.Or(tooLong("token", token, node), t.opens(known, hash, node)).err()
}

// vacant refuses an id that is taken, or was.
func (tx *Tx) vacant(id string) *Refusal {
	if members.Has(tx, store.Str(id)) {
		return Refuse(MemberExists, "there is a member %s: choose another id, or remove it first and then choose another id", id)
	}
	return tx.alive(id)
}

// RevokeJoinToken makes a join token worthless. Who came in by it stays.
type RevokeJoinToken struct {
	ID string `cbor:"1,keyasint"`
}

func (c RevokeJoinToken) deed() deed { return deed{Subject: c.ID} }

func (c RevokeJoinToken) apply(tx *Tx) (Ack, error) {
	if r := tooLong("id", c.ID); r != nil {
		return Ack{}, r
	}
	t, known := joinTokens.Get(tx, store.Str(c.ID))
	if !known {
		return Ack{}, Refuse(NotFound, "no join token %q: it has expired or was revoked", c.ID)
	}
	clearTimer(tx, t.Due, joinTokenOld, store.Str(c.ID))
	joinTokens.Delete(tx.Tx, store.Str(c.ID))
	return Ack{}, nil
}

// Autopilot is what the leader may do about members by itself.
type Autopilot struct {
	// RemoveDeadAfter is how long a voter may be silent, in ns, before the leader
	// removes it; 0: for ever. Three voters stay at any rate.
	RemoveDeadAfter int64 `cbor:"1,keyasint,omitempty"`
}

var (
	autopilots   = store.NewTable[Autopilot]("autopilot")
	autopilotKey = store.Str("")
)

// minDeadAfter is the least that RemoveDeadAfter may be: a VM that is restarted
// is not a dead one.
const minDeadAfter = int64(60e9)

// SetAutopilot replaces what the leader may do by itself.
type SetAutopilot struct {
	Autopilot Autopilot `cbor:"1,keyasint"`
}

func (c SetAutopilot) deed() deed {
	return deed{Detail: say("remove dead voters after %s", time.Duration(c.Autopilot.RemoveDeadAfter).String())}
}

func (c SetAutopilot) apply(tx *Tx) (Autopilot, error) {
	if r := tx.begun(); r != nil {
		return Autopilot{}, r
	}
	if d := c.Autopilot.RemoveDeadAfter; d != 0 && d < minDeadAfter {
		return Autopilot{}, invalid("remove_dead_after_s", "must be 0, which is never, or a minute at least")
	}
	autopilots.Put(tx.Tx, autopilotKey, c.Autopilot)
	return c.Autopilot, nil
}
