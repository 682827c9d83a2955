package fsm

import (
	"cmp"

	"github.com/akfldk1028/stoker/store"
)

// pauses are the presets, or everything ("*"), that nobody is granted for now.
var pauses = store.NewTable[pause]("pauses")

type pause struct {
	By string `cbor:"1,keyasint,omitempty"`
	At int64  `cbor:"2,keyasint"` // wall clock, ns
}

// everything stands for all presets.
const everything = "*"

func paused(r store.Reader, preset string) bool {
	return pauses.Has(r, store.Str(everything)) || pauses.Has(r, store.Str(preset))
}

// PauseQueue stops granting work of a preset (none: of all), or goes on with it.
// What is leased already is not touched, and what waits keeps its deadline.
type PauseQueue struct {
	Preset string `cbor:"1,keyasint,omitempty"`
	Paused bool   `cbor:"2,keyasint"`
}

// QueuePaused answers PauseQueue.
type QueuePaused struct {
	Paused []string `cbor:"1,keyasint"` // presets; "*": all
}

func (c PauseQueue) deed() deed {
	d := deed{Subject: cmp.Or(c.Preset, everything)}
	if !c.Paused {
		d.Action = "ResumeQueue"
	}
	return d
}

func (c PauseQueue) apply(tx *Tx) (QueuePaused, error) {
	if c.Preset != "" {
		_, ok := tx.current().Presets[c.Preset]
		if !ok && byPreset(tx.m.Waiting)[c.Preset] == 0 && !pauses.Has(tx, store.Str(c.Preset)) { // work of a preset outlives its removal
			return QueuePaused{}, Refuse(InvalidPreset, "no preset %q", c.Preset)
		}
	}
	key := store.Str(cmp.Or(c.Preset, everything))
	if c.Paused {
		pauses.Put(tx.Tx, key, pause{By: tx.by, At: tx.wall()})
	} else {
		if c.Preset != "" && pauses.Has(tx, key) {
			resumed(tx, c.Preset)
		}
		pauses.Delete(tx.Tx, key)
	}
	tx.changes.Ready = true
	return QueuePaused{pausedNow(tx)}, nil
}

func pausedNow(r store.Reader) []string { return keyNames(pauses.Scan(r, "")) }

// PurgeQueue cancels jobs with waiting work, and refunds what was not done. One
// entry ends at most Limit jobs, and since level 4 no more of them than make
// stepRows, but one: whoever wants all gone asks until there is no more.
type PurgeQueue struct {
	Preset string `cbor:"1,keyasint,omitempty"` // none: any
	User   string `cbor:"2,keyasint,omitempty"` // none: any
	Limit  int    `cbor:"3,keyasint"`           // jobs in one entry
}

// Purged answers PurgeQueue; More: there are more.
type Purged struct {
	Jobs  int  `cbor:"1,keyasint"`
	More  bool `cbor:"2,keyasint,omitempty"`
	Items int  `cbor:"3,keyasint,omitempty"` // of these jobs, that were not final; since level 4
}

func (c PurgeQueue) deed() deed {
	return deed{Subject: cmp.Or(c.User, everything), Detail: Text(cmp.Or(c.Preset, everything))}
}

func (c PurgeQueue) apply(tx *Tx) (Purged, error) {
	var a Purged
	ids := c.jobs(tx, tx.m, c.Limit+1)
	if len(ids) > c.Limit {
		ids, a.More = ids[:max(c.Limit, 0)], true
	}
	rows := 0
	for _, id := range ids {
		j, _ := jobs.Get(tx, store.Str(id))
		if tx.level() >= 4 {
			open := j.Total - j.Final
			if rows += rowsClosed * open; a.Jobs > 0 && rows > stepRows {
				a.More = true
				break
			}
			a.Items += open
		}
		abort(tx, &j, Canceled, "", "purged")
		a.Jobs++
	}
	return a, nil
}

// jobs finds the first jobs with ready work that are meant, in the queue's order. It
// looks at one key of each, and at those of its user alone if there is one.
func (c PurgeQueue) jobs(r store.Reader, m *meta, most int) (ids []string) {
	queues := sorted(m.Waiting)
	if c.Preset != "" {
		queues = queuesOf(c.Preset, queues)
	}
	known := map[string]bool{} // a job's pictures may stand in several
	for _, queue := range queues {
		prefix := store.Str(queue)
		if c.User != "" {
			prefix = prefix.Str(c.User)
		}
		for after := store.Key(""); len(ids) < most; {
			ref, found := firstReady(r, prefix, after)
			if !found {
				break
			}
			if !known[ref.job] {
				known[ref.job] = true
				ids = append(ids, ref.job)
			}
			after = lastReady(ref)
		}
	}
	return ids
}

// Waits counts the ready items that a purge of a preset and a user would cancel; ""
// is any.
func (v *View) Waits(preset, user string) int {
	waiting := v.meta.Waiting
	if user != "" {
		s, _ := shares.Get(v, store.Str(user))
		waiting = s.Waiting
	}
	if preset == "" {
		return sumOf(waiting)
	}
	return byPreset(waiting)[preset]
}
