package fsm

import (
	"fmt"
	"slices"

	"github.com/akfldk1028/stoker/store"
)

// Backup is one backup that the schedule made, or tried to make.
type Backup struct {
	Index   uint64 `cbor:"1,keyasint"` // of the entry that recorded it; with Ordinal its name
	Ordinal uint32 `cbor:"2,keyasint"`

	At    int64  `cbor:"3,keyasint"`           // wall clock when it began, ns
	Took  int64  `cbor:"4,keyasint"`           // ns
	Node  string `cbor:"5,keyasint"`           // that made it
	Place string `cbor:"6,keyasint"`           // folder or s3://bucket/prefix
	File  string `cbor:"7,keyasint,omitempty"` // its name there

	State  uint64 `cbor:"8,keyasint,omitempty"`  // the entry that its state is of
	Epoch  uint64 `cbor:"9,keyasint,omitempty"`  // of that state
	Bytes  int64  `cbor:"10,keyasint,omitempty"` // of the file
	SHA256 []byte `cbor:"11,keyasint,omitempty"` // of the file
	Blobs  int    `cbor:"12,keyasint,omitempty"` // in the file

	Missing int    `cbor:"13,keyasint,omitempty"` // blobs that no node had
	Error   string `cbor:"14,keyasint,omitempty"` // why there is no file
}

// ID is the backup's name on the wire.
func (b Backup) ID() string {
	return fmt.Sprintf("bk_%d_%d", b.Index, b.Ordinal)
}

var backups = store.NewTable[Backup]("backups") // (index, ordinal)

func backupKey(b Backup) store.Key { return store.Uint(b.Index).Uint(uint64(b.Ordinal)) }

// failuresKept is how many failed attempts stay listed.
const failuresKept = 16

// RecordBackup notes what came of an attempt, so that whoever leads next neither
// repeats nor skips it.
type RecordBackup struct {
	Backup Backup `cbor:"1,keyasint"`
}

func (c RecordBackup) apply(tx *Tx) (Backup, error) {
	b := c.Backup
	if (b.File == "") == (b.Error == "") {
		return b, invalid("backup", "has a file or an error")
	}
	if r := tooLong("backup", b.Node, b.Place, b.File, b.Error); r != nil {
		return b, r
	}
	b.Index, b.Ordinal = tx.position()
	backups.Put(tx.Tx, backupKey(b), b)
	kept := 0
	for k, old := range backups.Backward(tx, "", "") {
		if old.Error == "" {
			continue
		}
		if kept++; kept > failuresKept {
			backups.Delete(tx.Tx, k)
		}
	}
	return b, nil
}

// ForgetBackup takes a backup off the list once its file is deleted.
type ForgetBackup struct {
	Index   uint64 `cbor:"1,keyasint"`
	Ordinal uint32 `cbor:"2,keyasint"`
}

func (c ForgetBackup) apply(tx *Tx) (Ack, error) {
	backups.Delete(tx.Tx, backupKey(Backup{Index: c.Index, Ordinal: c.Ordinal}))
	return Ack{}, nil
}

// Backups lists what the schedule made and tried, newest first.
func (v *View) Backups() []Backup { return values(backups.Backward(v, "", "")) }

// LastBackup is the newest one that came to a file.
func (v *View) LastBackup() (Backup, bool) {
	for _, b := range backups.Backward(v, "", "") {
		if b.Error == "" {
			return b, true
		}
	}
	return Backup{}, false
}

// Restored begins another epoch: the state came out of a backup, or out of the
// one node that was left. It is never in a log. The offline commands apply it to
// the state that they found, and the nodes of the new epoch start from the
// snapshot behind it, so that no node of it has ever been without it.
type Restored struct {
	Why  Rebirth  `cbor:"1,keyasint"`
	From uint64   `cbor:"2,keyasint"`           // the entry that the state was found at
	Hold []string `cbor:"3,keyasint,omitempty"` // nodes that hold every blob now; none: the records say it already

	SealedCA     []byte     `cbor:"4,keyasint,omitempty"` // the new cluster's; none: the old one stays
	AdminTokens  [][32]byte `cbor:"5,keyasint,omitempty"` // SHA-256; beside those that were there
	WorkerTokens [][32]byte `cbor:"6,keyasint,omitempty"`

	// Gone are members that stay behind. They count as removed: should one start
	// again with its old folder, nobody here listens to it.
	Gone []string `cbor:"7,keyasint,omitempty"`

	// OnlyNewTokens ends the tokens that were there: one that was revoked after the
	// backup was made would open the new cluster again.
	OnlyNewTokens bool `cbor:"8,keyasint,omitempty"`
}

// Rebirth is why an epoch began.
type Rebirth string

// The two ways into another epoch.
const (
	FromBackup   Rebirth = "restore" // all nodes are new
	FromSurvivor Rebirth = "recover" // one node is left
)

// Epoch is the beginning of an epoch after the first.
type Epoch struct {
	Epoch uint64   `cbor:"1,keyasint"`
	Index uint64   `cbor:"2,keyasint"` // of the entry that began it
	From  uint64   `cbor:"3,keyasint"` // the entry that the state was found at
	Hash  [32]byte `cbor:"4,keyasint"` // the running hash there
	Why   Rebirth  `cbor:"5,keyasint"`
	At    int64    `cbor:"6,keyasint"` // wall clock, ns
}

var epochs = store.NewTable[Epoch]("epochs") // by epoch

// fenceJump is far more than the grants that the old epoch may have made behind
// the backup: none of their fences is ever handed out again.
const fenceJump = 1 << 32

func (c Restored) apply(tx *Tx) (Epoch, error) {
	if r := tx.begun(); r != nil {
		return Epoch{}, r
	}
	if c.Why != FromBackup && c.Why != FromSurvivor {
		return Epoch{}, invalid("why", "no epoch begins by %q", c.Why)
	}
	if r := tooLong("node", slices.Concat(c.Hold, c.Gone)...); r != nil {
		return Epoch{}, r
	}
	// from here on nothing may refuse
	tx.m.Epoch++
	tx.m.Fence += fenceJump
	e := Epoch{Epoch: tx.m.Epoch, Index: tx.m.Index, From: c.From, Hash: tx.m.Hash, Why: c.Why, At: tx.wall()}
	epochs.Put(tx.Tx, store.Uint(e.Epoch), e)
	tx.say(note{Kind: noteEpoch, Text: Text(c.Why)})
	endLeases(tx)
	endSessions(tx)
	endOrigins(tx)
	deleteAll(tx, members, "") // who starts says so
	forgetJoinTokens(tx)
	if c.Why == FromBackup {
		deleteAll(tx, graves, "") // all nodes are new, whatever they are called
	}
	for _, id := range c.Gone {
		graves.Put(tx.Tx, store.Str(id), tombstone{By: tx.by, At: tx.wall()})
	}
	if len(c.Hold) > 0 {
		hold(tx, objects, c.Hold)
		hold(tx, staged, c.Hold)
	}
	if c.SealedCA != nil {
		deleteAll(tx, secrets, store.Str(UseCA))
		putSecret(tx, UseCA, Secret{ID: "ca", Sealed: c.SealedCA})
		trusts.Delete(tx.Tx, trustKey) // a CA that was taking over belongs to the old cluster
	}
	if c.OnlyNewTokens {
		for k, t := range tokens.Scan(tx, "") {
			endToken(tx, k, t)
		}
	}
	putTokens(tx, AdminToken, fmt.Sprintf("admin of epoch %d", e.Epoch), c.AdminTokens)
	putTokens(tx, WorkerToken, fmt.Sprintf("worker of epoch %d", e.Epoch), c.WorkerTokens)
	tx.changes.Ready = true
	return e, nil
}

// endLeases gives back what workers of the old epoch held. No attempt is burned:
// it is not their fault, and nothing that they did since the backup counts.
func endLeases(tx *Tx) {
	for _, l := range liveLeases(tx) {
		revokeLease(tx, l, failure{cause: Drain, worker: l.Worker})
	}
}

// endSessions makes workers say anew who they are. What the operator said of
// them stays.
func endSessions(tx *Tx) {
	for _, w := range workers.Scan(tx, "") {
		w.Session, w.Boot, w.Loaded = "", "", nil
		putWorker(tx, w)
	}
}

// endOrigins forgets who has numbered proposals: no process of the old epoch may
// have one applied, and none of the new one was there.
func endOrigins(tx *Tx) {
	deleteAll(tx, origins, "")
	deleteAll(tx, answers, "")
	for k, t := range timers.Scan(tx, "") {
		if t.Kind == originSilent {
			timers.Delete(tx.Tx, k)
		}
	}
}

// hold makes every record name the nodes that hold its blob now.
func hold(tx *Tx, t *store.Table[Object], nodes []string) {
	for k, o := range t.Scan(tx, "") {
		if !slices.Equal(o.Nodes, nodes) {
			o.Nodes = nodes
			t.Put(tx.Tx, k, o)
		}
	}
}

// Epochs lists the epochs after the first, oldest first.
func (v *View) Epochs() []Epoch { return values(epochs.Scan(v, "")) }
