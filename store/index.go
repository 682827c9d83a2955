package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"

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
	name  string
	space string
	keys  func(k Key, v V) []Key
}

// NewIndex declares an index of t. keys gives the index keys of a row, none to
// leave it out; it must be pure, and give keys of one shape. The rules for names
// are those of NewTable.
func NewIndex[V any](t *Table[V], name string, keys func(k Key, v V) []Key) *Index[V] {
	if name == "" {
		panic("store: an index of table " + t.name + " without a name")
	}
	x := &Index[V]{table: t, name: t.name + "/" + name, keys: keys}
	x.space = register(t.name, name)
	t.indexes = append(t.indexes, x)
	declareIndex(indexDeclaration{name: x.name, table: t.space, derive: x.derive})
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
	lo, hi := rangeAfter(x.space, prefix, after)
	return x.walk(r, lo, hi, false)
}

// Backward is Scan in descending order from the last position strictly before
// the given one, which need not exist; "" means from the end.
func (x *Index[V]) Backward(r Reader, prefix, before Key) iter.Seq2[Key, V] {
	lo, hi := rangeBefore(x.space, prefix, before)
	return x.walk(r, lo, hi, true)
}

// Len counts the positions that begin with prefix, by walking them.
func (x *Index[V]) Len(r Reader, prefix Key) int {
	lo, hi := rangeAfter(x.space, prefix, "")
	return count(r, lo, hi)
}

func (x *Index[V]) walk(r Reader, lo, hi string, backward bool) iter.Seq2[Key, V] {
	return func(yield func(Key, V) bool) {
		l, release := r.hold(x.table.space)
		defer release()
		for full, size := range l.scan(lo, hi, backward) {
			k := x.primary(full, size)
			raw, ok := l.find(x.table.space + string(k))
			if !ok {
				panic(&Corrupt{Table: x.name, Key: full, Err: errOrphan})
			}
			if !yield(k, x.table.decode(k, raw)) {
				return
			}
		}
	}
}

var errOrphan = errors.New("an index position without its record")

// primary cuts the primary key off a position. Its length is the row's value:
// index keys have a shape that only the caller knows.
func (x *Index[V]) primary(full string, size []byte) Key {
	n, read := binary.Uvarint(size)
	if read <= 0 || n > uint64(len(full)-len(x.space)) {
		panic(&Corrupt{Table: x.name, Key: full, Err: fmt.Errorf("primary key of %x bytes", size)})
	}
	return Key(full[len(full)-int(n):])
}

// move takes a row from its old positions to its new ones; what it keeps is not
// written again.
func (x *Index[V]) move(tx *Tx, k Key, old V, had bool, v V, has bool) {
	var from, to []Key
	if had {
		from = x.keys(k, old)
	}
	if has {
		to = x.keys(k, v)
	}
	tx.moved(x.space, k, from, to)
}

func (tx *Tx) moved(space string, k Key, from, to []Key) {
	for _, p := range from {
		if !slices.Contains(to, p) {
			tx.set(position(space, p, k), nil)
		}
	}
	for _, p := range to {
		if !slices.Contains(from, p) {
			tx.set(position(space, p, k), primarySize(k))
		}
	}
}

// position is the full key of a row's place in an index.
func position(space string, indexKey, primary Key) string {
	full := space + string(indexKey) + string(primary)
	checkKey(Key(full[len(space):]))
	return full
}

func (x *Index[V]) positions(k Key, v V) []string {
	keys := x.keys(k, v)
	full := make([]string, 0, len(keys))
	for _, ik := range keys {
		full = append(full, position(x.space, ik, k))
	}
	return full
}

// derive is positions for a stored record.
func (x *Index[V]) derive(k Key, raw []byte) []string {
	return x.positions(k, x.table.decode(k, raw))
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
	defer recoverCorrupt(&err)
	var missing []indexDeclaration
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
func auditIndexes(b *bolt.Bucket) (missing []indexDeclaration, stale []string) {
	built := map[string]bool{}
	eachIn(b, builtSpace, func(k, _ []byte) { built[string(k[len(builtSpace):])] = true })
	for _, d := range declaredIndexes() {
		if !built[d.name] {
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

func buildIndex(b *bolt.Bucket, d indexDeclaration) error {
	type row struct {
		position string
		primary  Key
	}
	var rows []row // a bucket must not change while a cursor walks it
	eachIn(b, d.table, func(k, v []byte) {
		primary := Key(k[len(d.table):])
		for _, p := range d.derive(primary, unseal(k, v)) {
			rows = append(rows, row{p, primary})
		}
	})
	for _, r := range rows {
		k := []byte(r.position)
		if err := b.Put(k, seal(k, primarySize(r.primary))); err != nil {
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

// recoverCorrupt returns a *Corrupt panic as an error, where there is no machine
// above to recover it.
func recoverCorrupt(err *error) {
	if p := recover(); p != nil {
		c, ok := p.(*Corrupt)
		if !ok {
			panic(p)
		}
		*err = errors.Join(*err, c)
	}
}
