package store

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
)

// builtSpace holds a row for each index whose positions are complete in this
// file. It is in the store's own space, the one without a name.
const builtSpace = "\x00index/"

// indexBatchRows is the number of rows that one transaction of a build reads. It bounds the memory
// of the build, because bbolt holds every changed page until the commit.
const indexBatchRows = 50_000

// reindex builds the declared indexes that the file lacks, and drops those that are no longer
// declared. A dropped index must not stay, because it would be stale if a later version declared
// it again.
func reindex(db *bolt.DB, log *slog.Logger) (err error) {
	defer RecoverCorrupt(&err)
	var build indexBuild
	var withRows []string // a new state has nothing to report
	err = db.View(func(tx *bolt.Tx) error {
		b := tx.Bucket(rowsBucket)
		build.missing, build.stale = auditIndexes(b)
		for _, index := range build.missing {
			if first, _ := b.Cursor().Seek([]byte(index.table.prefix)); bytes.HasPrefix(first, []byte(index.table.prefix)) {
				withRows = append(withRows, index.name)
			}
		}
		return nil
	})
	began := time.Now()
	if len(withRows) > 0 {
		log.Info("building new indexes; this can take minutes on a large state", "indexes", strings.Join(withRows, " "))
	}
	for err == nil && len(build.missing)+len(build.stale) > 0 {
		err = db.Update(func(tx *bolt.Tx) error { return build.step(tx.Bucket(rowsBucket), indexBatchRows) })
	}
	if err != nil {
		return fmt.Errorf("store: rebuild indexes: %w", err)
	}
	if len(withRows) > 0 {
		log.Info("built new indexes", "took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

// indexBuild is the work that reindex has left. An index is marked as built with its last rows.
// After a crash, the next build deletes the rows of an unmarked index and starts it again.
type indexBuild struct {
	stale   []string
	missing []*space
	next    []byte // the table's next row for missing[0]; nil until that index is empty
}

// step does the work of one transaction, which reads or deletes at most budget rows of the missing
// indexes. It drops stale indexes whole, because an older version would build on their remains.
func (x *indexBuild) step(b *bolt.Bucket, budget int) error {
	b.FillPercent = flushFill
	for _, name := range x.stale {
		if err := dropIndex(b, name); err != nil {
			return err
		}
	}
	x.stale = nil
	for len(x.missing) > 0 && budget > 0 {
		work := x.addRows
		if x.next == nil {
			work = x.deleteRemains
		}
		rows, err := work(b, x.missing[0], budget)
		if err != nil {
			return err
		}
		budget -= rows
	}
	return nil
}

// deleteRemains deletes up to limit rows that an interrupted build has left, and returns their number.
func (x *indexBuild) deleteRemains(b *bolt.Bucket, index *space, limit int) (int, error) {
	var remains [][]byte
	c, prefix := b.Cursor(), []byte(index.prefix)
	for k, _ := c.Seek(prefix); bytes.HasPrefix(k, prefix) && len(remains) < limit; k, _ = c.Next() {
		remains = append(remains, bytes.Clone(k))
	}
	if len(remains) < limit {
		x.next = []byte(index.table.prefix)
	}
	return len(remains), deleteKeys(b, remains)
}

// addRows indexes up to limit rows of the table, and returns their number.
func (x *indexBuild) addRows(b *bolt.Bucket, index *space, limit int) (read int, err error) {
	var entries []loggedRow // a bucket must not change while a cursor walks it
	totals := map[Key]Total{}
	c, prefix := b.Cursor(), []byte(index.table.prefix)
	k, v := c.Seek(x.next)
	for ; bytes.HasPrefix(k, prefix) && read < limit; k, v = c.Next() {
		read++
		primary := Key(k[len(prefix):])
		for _, indexKey := range index.derive(primary, unseal(k, v)) {
			if !index.aggregate {
				entries = append(entries, loggedRow{position(indexKey, primary), primarySize(primary)})
				continue
			}
			for _, group := range index.rowsOf(groupOf(indexKey)) {
				total, seen := totals[group]
				if !seen {
					total = storedTotal(b, index, group)
				}
				totals[group] = total.plus(indexKey, 1)
			}
		}
	}
	x.next = bytes.Clone(k)
	for group, total := range totals {
		entries = append(entries, loggedRow{group, total.encode()})
	}
	// bbolt splits a node only at the commit: out of order, each row would move half of those before it.
	slices.SortFunc(entries, func(a, b loggedRow) int { return strings.Compare(string(a.key), string(b.key)) })
	for _, entry := range entries {
		key := []byte(index.prefix + string(entry.key))
		if err := b.Put(key, seal(key, entry.val)); err != nil {
			return 0, err
		}
	}
	if bytes.HasPrefix(x.next, prefix) {
		return read, nil
	}
	x.missing, x.next = x.missing[1:], nil
	mark := []byte(builtSpace + index.name)
	return read, b.Put(mark, seal(mark, nil))
}

// storedTotal returns what earlier transactions of the build have counted for a group.
func storedTotal(b *bolt.Bucket, aggregate *space, group Key) Total {
	key := []byte(aggregate.prefix + string(group))
	sealed := b.Get(key)
	if sealed == nil {
		return Total{}
	}
	return decodeTotal(aggregate, group, unseal(key, sealed))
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
	return deleteKeys(b, doomed)
}

func deleteKeys(b *bolt.Bucket, keys [][]byte) error {
	for _, k := range keys {
		if err := b.Delete(k); err != nil {
			return err
		}
	}
	return nil
}
