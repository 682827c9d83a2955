package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sort"

	bolt "go.etcd.io/bbolt"
)

// Index is a second order over a table, kept by the table's Put and Delete in
// the same transaction. A position in it is an index key followed by the
// primary key, so rows with equal index keys stand in the order of their
// primary keys.
//
//	var byUser = store.NewIndex(jobs, "user", func(k store.Key, j Job) []store.Key {
//		return []store.Key{store.Str(j.User).Uint(j.Created)}
//	})
//
// Its rows are derived: Open and Restore build what is declared and missing and
// drop what is no longer declared. Who changes what keys returns must change the
// name, or old rows stay where the old function put them.
type Index[V any] struct {
	table *Table[V]
	space *space
	keys  func(k Key, v V) []Key
}

// NewIndex declares an index of t. keys gives the index keys of a row, none to
// leave it out; it must be pure, and give keys of one shape. The rules for names
// are those of NewTable.
func NewIndex[V any](t *Table[V], name string, keys func(k Key, v V) []Key) *Index[V] {
	if name == "" {
		panic("store: an index of table " + t.name + " has no name")
	}
	x := &Index[V]{table: t, space: register(t.name, name), keys: keys}
	x.space.table, x.space.derive = t.space, func(k Key, raw []byte) []Key { return keys(k, t.decode(k, raw)) }
	t.indexes = append(t.indexes, x)
	return x
}

// WriteMostly tunes the index for rows that move often and are seldom read. A move is only logged,
// and the log is sorted by the next flush or read. Call it before the first Open. It returns x.
func (x *Index[V]) WriteMostly() *Index[V] {
	x.space.writeMostly = true
	return x
}

// Pos is the position of a row: what ScanAfter and Backward take.
func (x *Index[V]) Pos(indexKey, primary Key) Key { return indexKey + primary }

// Scan walks the positions that begin with prefix in ascending order and yields
// primary keys and values, both as they were when the loop began (see
// Table.Scan): a body that changed a later row reads it anew before it acts.
func (x *Index[V]) Scan(r Reader, prefix Key) iter.Seq2[Key, V] {
	return x.ScanAfter(r, prefix, "")
}

// ScanAfter is Scan from the first position strictly after the given one, which
// need not exist; "" means from the start.
func (x *Index[V]) ScanAfter(r Reader, prefix, after Key) iter.Seq2[Key, V] {
	return x.walk(r, intervalOf(prefix, after, ""), false)
}

// Backward is Scan in descending order from the last position strictly before
// the given one, which need not exist; "" means from the end.
func (x *Index[V]) Backward(r Reader, prefix, before Key) iter.Seq2[Key, V] {
	return x.walk(r, intervalOf(prefix, "", before), true)
}

// Len counts the positions that begin with prefix, by walking them.
func (x *Index[V]) Len(r Reader, prefix Key) int { return x.space.Len(r, prefix) }

func (x *Index[V]) walk(r Reader, in interval, backward bool) iter.Seq2[Key, V] {
	return func(yield func(Key, V) bool) {
		scanIndex(r, x.space, in, backward, func(k Key, raw []byte) bool { return yield(k, x.table.decode(k, raw)) })
	}
}

var errOrphan = errors.New("index entry refers to a missing record")

// scanIndex yields the records at an index's positions. A position's value is the length of its primary key:
// index keys have a shape that only the caller knows.
func scanIndex(r Reader, x *space, in interval, backward bool, yield func(Key, []byte) bool) {
	table := hold(r, x.table)
	defer table.release()
	x.scan(r, in, backward, func(pos Key, size []byte) bool {
		n, read := binary.Uvarint(size)
		if read <= 0 || n > uint64(len(pos)) {
			panic(&Corrupt{Table: x.name, Key: x.prefix + string(pos), Err: fmt.Errorf("primary key of %x bytes", size)})
		}
		k := pos[len(pos)-int(n):]
		raw := table.find(k)
		if raw == nil {
			panic(&Corrupt{Table: x.name, Key: x.prefix + string(pos), Err: errOrphan})
		}
		return yield(k, raw)
	})
}

// moved takes a row from its old positions to its new ones; what it keeps is not written again.
func (tx *Tx) moved(x *space, k Key, from, to []Key) {
	tx.check()
	if x.aggregate {
		tx.regroup(x, from, to)
		return
	}
	for _, p := range from {
		if slices.Contains(to, p) {
			continue
		}
		if old := position(p, k); !x.writeMostly || !tx.live.appendToLog(x, old, nil) {
			tx.set(x, old, nil)
		}
	}
	for i, p := range to {
		if !slices.Contains(from, p) && !slices.Contains(to[:i], p) {
			tx.live.add(x, position(p, k), primarySize(k))
		}
	}
}

// position is a row's place in an index.
func position(indexKey, primary Key) Key {
	pos := indexKey + primary
	checkKey(pos)
	return pos
}

func primarySize(k Key) []byte { return binary.AppendUvarint(nil, uint64(len(k))) }

// builtSpace holds a row for each index whose positions are complete in this
// file. It is in the store's own space, the one without a name.
const builtSpace = "\x00index/"

// reindex makes the file's indexes the declared ones, in one transaction: those
// that a new version of the program brings are built from the records, those it
// no longer has are dropped. A dropped index must not stay, since nobody keeps
// it up to date until a later version may declare it again.
func reindex(db *bolt.DB) (err error) {
	defer RecoverCorrupt(&err)
	var missing []*space
	var stale []string
	err = db.View(func(tx *bolt.Tx) error {
		missing, stale = auditIndexes(tx.Bucket(rowsBucket))
		return nil
	})
	if err == nil && len(missing)+len(stale) > 0 {
		err = db.Update(func(tx *bolt.Tx) error {
			b := tx.Bucket(rowsBucket)
			for _, name := range stale {
				if err := dropIndex(b, name); err != nil {
					return err
				}
			}
			for _, d := range missing {
				if err := buildIndex(b, d); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("store: rebuild indexes: %w", err)
	}
	return nil
}

// auditIndexes returns the declared indexes that the file lacks and the names of
// those in the file that are not declared.
func auditIndexes(b *bolt.Bucket) (missing []*space, stale []string) {
	built := map[string]bool{}
	eachIn(b, builtSpace, func(k, _ []byte) { built[string(k[len(builtSpace):])] = true })
	for _, d := range declaredSpaces() {
		if d.table != nil && !built[d.name] {
			missing = append(missing, d)
		}
		delete(built, d.name)
	}
	for name := range built {
		stale = append(stale, name)
	}
	return missing, stale
}

func dropIndex(b *bolt.Bucket, name string) error {
	doomed := [][]byte{[]byte(builtSpace + name)}
	eachIn(b, name+"\x00", func(k, _ []byte) { doomed = append(doomed, bytes.Clone(k)) })
	for _, k := range doomed {
		if err := b.Delete(k); err != nil {
			return err
		}
	}
	return nil
}

func buildIndex(b *bolt.Bucket, d *space) error {
	type row struct {
		position string
		value    []byte
	}
	var rows []row // a bucket must not change while a cursor walks it
	totals := map[Key]Total{}
	eachIn(b, d.table.prefix, func(k, v []byte) {
		primary := Key(k[len(d.table.prefix):])
		for _, p := range d.derive(primary, unseal(k, v)) {
			if d.aggregate {
				for _, group := range d.rowsOf(groupOf(p)) {
					totals[group] = totals[group].plus(p, 1)
				}
			} else {
				rows = append(rows, row{d.prefix + string(position(p, primary)), primarySize(primary)})
			}
		}
	})
	for group, total := range totals {
		rows = append(rows, row{d.prefix + string(group), total.encode()})
	}
	// bbolt splits a node only at the commit: out of order, each row would move half of those before it.
	sort.Slice(rows, func(i, j int) bool { return rows[i].position < rows[j].position })
	for _, r := range rows {
		k := []byte(r.position)
		if err := b.Put(k, seal(k, r.value)); err != nil {
			return err
		}
	}
	k := []byte(builtSpace + d.name)
	return b.Put(k, seal(k, nil))
}

func eachIn(b *bolt.Bucket, space string, fn func(k, v []byte)) {
	c := b.Cursor()
	for k, v := c.Seek([]byte(space)); bytes.HasPrefix(k, []byte(space)); k, v = c.Next() {
		fn(k, v)
	}
}

// RecoverCorrupt is deferred, and returns a *Corrupt panic as an error, where there is no machine
// above to recover it.
func RecoverCorrupt(err *error) {
	if p := recover(); p != nil {
		c, ok := p.(*Corrupt)
		if !ok {
			panic(p)
		}
		*err = errors.Join(*err, c)
	}
}
