package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// compact rewrites the segments that have records to which no row leads, so that nothing of a deleted user stays in a file. One that
// cannot be read keeps nobody from the others.
func (k *Keeper) compact(ctx context.Context) (wait time.Duration, err error) {
	var sparse []fsm.ArchiveSegment
	v := k.Node.View()
	for s := range v.Segments() {
		if s.Archived < s.Jobs && s.Stretches == 0 && v.Level() >= fsm.AccountsLevel {
			sparse = append(sparse, s)
		}
	}
	v.Close()
	for _, s := range sparse {
		if failed := k.rewrite(ctx, s); failed != nil {
			err = errors.Join(err, fmt.Errorf("archive: compact segment %d: %w", s.Number, failed))
		}
	}
	return lookEvery, err
}

func (k *Keeper) rewrite(ctx context.Context, s fsm.ArchiveSegment) error {
	stem, _, _ := strings.Cut(s.Key, "-")
	next := fsm.ArchiveSegment{Key: stem + "-" + strings.ToLower(rand.Text())}
	c := fsm.CompactSegment{Old: s.Key, New: next.Key}
	var w *writer
	v := k.Node.View()
	err := New(k.Objects).with(v, s, func(f file) (err error) {
		if w, err = newWriter(); err != nil {
			return err
		}
		c.Dropped = nil
		return each(ctx, f, func(d directory) []record { return d.Jobs }, record.where, func(r record) bool {
			in, _, _ := v.Archived(r.Job)
			if in.Number != s.Number {
				c.Dropped = append(c.Dropped, r.Job)
			}
			return in.Number == s.Number
		}, func(r record, block []byte) error {
			raw, err := r.cut(block)
			w.add(r.Job, raw)
			return err
		})
	})
	v.Close()
	if err != nil {
		return err
	}
	file, err := w.finish()
	if err == nil {
		err = k.write(ctx, &next, file)
	}
	if err == nil {
		c.Bytes, c.SHA256 = next.Bytes, next.SHA256
		_, err = node.Apply(ctx, k.Node, c, node.By("system"))
	}
	return err
}
