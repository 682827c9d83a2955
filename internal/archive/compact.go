package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// compact rewrites the segments that have records to which no row leads, so that nothing of a deleted user stays in a file. One that
// cannot be read keeps nobody from the others.
func (k *Keeper) compact(ctx context.Context) (err error) {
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
	return err
}

func (k *Keeper) rewrite(ctx context.Context, s fsm.ArchiveSegment) error {
	stem, _, _ := strings.Cut(s.Key, "-")
	next := fsm.ArchiveSegment{Key: stem + "-" + strings.ToLower(rand.Text())}
	c := fsm.CompactSegment{Old: s.Key, New: next.Key}
	var w *writer
	v := k.Node.View()
	_, err := read(ctx, New(k.Objects), v, s, func(d directory) (stay []record, _ error) {
		w, c.Dropped = newWriter(), nil // a damaged copy is read again
		for _, r := range d.Jobs {
			if r.moved(v, s) {
				stay = append(stay, r)
			} else {
				c.Dropped = append(c.Dropped, r.Job)
			}
		}
		return stay, nil
	}, func(r record, raw []byte) (struct{}, error) {
		w.add(r.Job, raw)
		return struct{}{}, nil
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
