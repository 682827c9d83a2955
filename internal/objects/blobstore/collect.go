package blobstore

import (
	"cmp"
	"context"
	"time"
)

// suspectsCap bounds what is remembered of files without a record; the rest has
// its turn when these are gone.
const suspectsCap = 1 << 18

// collect removes files that no record refers to: of deleted and replaced
// objects, of uploads that were refused or broke off between file and record. It
// counts what is here, too.
//
// A file goes only when two looks, Grace or more apart by this process's own
// clock, have found it without a record, each in a state that has seen all that
// was acknowledged. See doc.go for why no record can come to name it afterwards.
func (t *tender) collect(ctx context.Context) {
	d := t.store.disk
	began := time.Now()
	v, err := t.store.read(ctx)
	if err != nil {
		return // no quorum: nothing is known
	}
	if v.Epoch() == 0 {
		v.Close()
		return
	}
	// An error of the filter only keeps a file until a later pass, or leaves it out of stored.
	referred := newBlobFilter(t.recordedFiles)
	var stored int64
	for f := range v.Objects() {
		if referred.add(BlobOf(f)) { // copies of an object share their files
			stored += f.Size
		}
	}
	v.Close()
	if err := t.store.growth.add(time.Now(), stored); err != nil {
		t.store.cfg.Log.Debug("cannot save the growth history of image storage", "err", err)
	}
	var blobs, bytes int64
	removed, suspects := 0, map[Blob]time.Time{}
	err = d.each(ctx, func(b Blob, size int64, aside bool) {
		if !aside {
			blobs, bytes = blobs+1, bytes+size
		}
		_, held := d.flying.Load(b)
		if held || referred.contains(b) {
			return
		}
		if since, known := t.suspects[b]; !known || began.Sub(since) < t.pace.Grace {
			if len(suspects) < suspectsCap {
				suspects[b] = cmp.Or(since, began)
			}
			return
		}
		remove := d.Remove
		if aside {
			remove = d.DropAside
		}
		if err := remove(b); err != nil {
			t.store.cfg.Log.Warn("cannot delete an unreferenced blob", "blob", string(b), "err", err)
			return
		}
		if !aside {
			blobs, bytes = blobs-1, bytes-size
		}
		removed++
	})
	if err != nil {
		if ctx.Err() == nil {
			t.store.cfg.Log.Warn("cannot scan the blob directory", "err", err)
		}
		return
	}
	t.suspects = suspects
	d.used.Store(bytes)
	d.files.Store(blobs)
	t.mu.Lock()
	t.status.Unreferenced = len(suspects)
	t.mu.Unlock()
	if removed > 0 {
		t.store.metrics.collected.Add(float64(removed))
		t.store.cfg.Log.Info("deleted unreferenced blobs", "files", removed)
	}
}

// count measures the blobs that an earlier process left. It runs before the first walk and needs no
// quorum, so that a restarted node does not report space that blobs_max_gb does not leave it.
func (t *tender) count(ctx context.Context) {
	d := t.store.disk
	var blobs, bytes int64
	err := d.each(ctx, func(_ Blob, size int64, aside bool) {
		if !aside {
			blobs, bytes = blobs+1, bytes+size
		}
	})
	if err != nil && ctx.Err() == nil {
		t.store.cfg.Log.Warn("cannot scan the blob directory", "err", err)
	}
	d.used.Store(bytes)
	d.files.Store(blobs)
	t.mu.Lock()
	t.status.Counting = false
	t.mu.Unlock()
}
