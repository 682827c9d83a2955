package fsm

import (
	"fmt"
	"slices"

	"github.com/akfldk1028/stoker/store"
)

// Proposal is one command on its way to the log.
//
// Origin and Seq name it: the same pair is applied once, however often it
// arrives. Floor is the origin's lowest sequence that has no answer yet; what is
// below it is forgotten. An empty origin means "not numbered": only commands
// that are harmless twice may travel so.
type Proposal struct {
	Origin    string `cbor:"1,keyasint,omitempty"`
	Seq       uint64 `cbor:"2,keyasint,omitempty"`
	Floor     uint64 `cbor:"3,keyasint,omitempty"`
	Kind      uint16 `cbor:"4,keyasint"`
	Body      []byte `cbor:"5,keyasint"`
	Idem      *Idem  `cbor:"6,keyasint,omitempty"`
	By        string `cbor:"7,keyasint,omitempty"` // who asked: "user u_…", "worker", "admin" with the token's name, "system"
	RequestID string `cbor:"8,keyasint,omitempty"`
	Trace     string `cbor:"9,keyasint,omitempty"` // W3C traceparent of whoever proposes; binaries of level 1 do not see it
}

// Batch is one Raft entry: proposals that were pending together.
type Batch struct {
	Stamp     int64      `cbor:"1,keyasint"` // the machine's clock, nanoseconds
	Wall      int64      `cbor:"2,keyasint"` // the leader's wall clock, nanoseconds since 1970, for people only
	Proposals []Proposal `cbor:"3,keyasint"`
	Seed      uint64     `cbor:"4,keyasint,omitempty"` // chance, for jitter
}

// Encode is what the log holds.
func (b Batch) Encode() []byte { return encode(b) }

// Told says in words what an entry holds: a line for each command, at most limit.
func (e Entry) Told(limit int) []string {
	b, err := decodeBatch(e.Data)
	if err != nil {
		return []string{err.Error()}
	}
	var lines []string
	for i, p := range b.Proposals {
		if i == limit {
			return append(lines, fmt.Sprintf("and %d more", len(b.Proposals)-limit))
		}
		line := CommandName(p.Kind)
		if p.By != "" {
			line += " by " + p.By
		}
		if p.RequestID != "" {
			line += ", request " + p.RequestID
		}
		lines = append(lines, line)
	}
	return lines
}

func decodeBatch(data []byte) (Batch, error) {
	var b Batch
	if err := Decode(data, &b); err != nil {
		return b, fmt.Errorf("decode batch: %w", err)
	}
	return b, nil
}

// Outcome is what became of one proposal.
type Outcome struct {
	Index    uint64   `cbor:"1,keyasint"` // the entry it was applied in
	Refusal  *Refusal `cbor:"2,keyasint,omitempty"`
	Body     []byte   `cbor:"3,keyasint,omitempty"` // the answer, for [Answer]
	Replayed bool     `cbor:"4,keyasint,omitempty"` // from an Idempotency-Key record
}

// Encode is the outcome as the running hash takes it.
func (o Outcome) Encode() []byte { return encode(&o) }

// Decode reads what another node has sent in CBOR: what the machine says may hold a [Text], which no other decoder takes.
func Decode(b []byte, into any) error { return store.Decode(decoder, b, into) }

// How far the fair order bends. Whoever waits may be behind its weight's share, in
// any window, by one batch of its own that it has just had, one that the others
// have had since, and the slack: 6 + 6 + 4 items at the preset's price, which is
// 16, the largest batch that a worker is given unless it asks for more.
const (
	// contestedBatch is how many items one lease takes while somebody else waits
	// for work that the worker takes.
	contestedBatch = 6
	// slack is the virtual time by which somebody may be served before the fair
	// head for the sake of a worker that has its preset warm.
	slack = 4 * tick

	oldContestedBatch = 8         // at level 1, and as much slack
	oldBank           = 64 * tick // at level 1
)

func (tx *Tx) contestedBatch() int {
	if tx.level() >= 2 {
		return contestedBatch
	}
	return oldContestedBatch
}

func (tx *Tx) slack() uint64 {
	if tx.level() >= 2 {
		return slack
	}
	return oldContestedBatch * tick
}

// bank is the most virtual time that anybody has in hand who could not be served
// for a while: paused, at its cap, or with work that no worker takes. It is what
// whoever could be served may be behind: a batch and the slack.
func (tx *Tx) bank(price int64) uint64 {
	if tx.level() >= 2 {
		return contestedBatch*uint64(max(price, 1))*tick + slack
	}
	return oldBank
}

// contested says whether somebody else has ready work that the worker takes; at
// level 1 only work of the head's preset counted.
func (r *round) contested(w Want, h head) bool {
	presets := []string{h.ref.queue}
	if r.tx.level() >= 2 {
		presets = slices.DeleteFunc(offered(r.tx), func(p string) bool { return !w.Takes(p) })
	}
	for _, p := range presets {
		for _, c := range classes.Scan(r.tx, "") {
			for _, s := range fair.Scan(r.tx, store.Str(p).Str(c.Name)) {
				if s.User != h.share.User {
					return true
				}
			}
		}
	}
	return false
}

// beyond is the virtual time of what a grant of n items has beyond a contested
// batch. Who wakes up after it begins that much later: it was not there to be
// passed over, and must not make up for it.
func (tx *Tx) beyond(n int, price int64) uint64 {
	if tx.level() < 2 || n <= contestedBatch {
		return 0
	}
	return uint64(n-contestedBatch) * uint64(max(price, 1)) * tick
}
