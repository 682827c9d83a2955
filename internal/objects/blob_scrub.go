package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"hash/maphash"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/time/rate"

	"github.com/akfldk1028/stoker/fsm"
)

const (
	scrubFile  = "scrub.json"
	scrubLeast = 1 << 20   // bytes a second, however few there are
	scrubMost  = 256 << 20 // when an operator has asked for it
	scrubStep  = 16        // records between two notes of how far it is
)

// Scrubbing is how far the reading of all blobs is; it outlives the process.
type Scrubbing struct {
	Began time.Time `json:"began,omitzero"` // of the pass that goes on, or was the last
	Ended time.Time `json:"ended,omitzero"` // of the last pass; before Began while one goes on
	Read  int64     `json:"read"`           // bytes, in this pass
	Bad   int       `json:"bad"`            // blobs that were damaged, in this pass
	At    []byte    `json:"at,omitempty"`
}

func (s Scrubbing) going() bool { return !s.Began.IsZero() && s.Ended.Before(s.Began) }

// rescrub reads every blob again within Pace.Scrub, slowly, and at once when it
// is asked to.
func (t *tender) rescrub(ctx context.Context) {
	path := filepath.Join(t.store.disk.dir, scrubFile)
	s := loadScrub(path)
	t.note(s)
	for hurry := false; ; {
		if !s.going() {
			hurry = false
			select {
			case <-t.scrub:
				hurry = true
			case <-time.After(time.Until(s.Began.Add(t.pace.Scrub))):
			case <-ctx.Done():
				return
			}
			s = Scrubbing{Began: time.Now(), Ended: s.Ended}
		}
		limit := rate.NewLimiter(t.gait(hurry), burst)
		hurried, err := t.scrubStep(ctx, &s, limit)
		if err != nil {
			return
		}
		hurry = hurry || hurried
		t.note(s)
		if err := saveScrub(path, s); err != nil {
			t.store.cfg.Log.Warn("how far the scrub is could not be written down", "err", err)
		}
	}
}

// gait is how many bytes a second are read: all within half the time there is.
func (t *tender) gait(hurry bool) rate.Limit {
	if hurry {
		return scrubMost
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return rate.Limit(max(scrubLeast, float64(t.status.Bytes)/(t.pace.Scrub.Seconds()/2)))
}

// scrubStep reads some blobs. hurried says that an operator wants it now: then
// the pass begins again.
func (t *tender) scrubStep(ctx context.Context, s *Scrubbing, limit *rate.Limiter) (hurried bool, err error) {
	walk := fsm.WalkFrom(s.At)
	v := t.store.node.View()
	step, replicas := walk.Step(v, scrubStep), v.Replicas()
	v.Close()
	if len(step) == 0 {
		s.Ended, s.At = time.Now(), nil
		if s.Bad > 0 {
			t.store.cfg.Log.Warn("all blobs were read again", "bytes", s.Read, "damaged", s.Bad)
		}
		return false, nil
	}
	for _, o := range step {
		select {
		case <-t.scrub:
			*s = Scrubbing{Began: time.Now(), Ended: s.Ended}
			return true, nil
		default:
		}
		if t.reread(ctx, o, limit, s); ctx.Err() != nil {
			return false, ctx.Err()
		}
		t.consider(o, t.store.seats(), replicas)
	}
	s.At = walk.At()
	return false, nil
}

// reread verifies the files of a record that are here, has damaged ones replaced, and counts both in s.
func (t *tender) reread(ctx context.Context, o fsm.Object, limit *rate.Limiter, s *Scrubbing) {
	for _, f := range o.Pieces() {
		b := BlobOf(f)
		file, n, err := t.store.disk.Open(b)
		if err == nil {
			n, err = verify(paced{ctx, file, limit}, f.SHA256)
			_ = file.Close()
		}
		s.Read += n
		if ctx.Err() != nil {
			return
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.Bad++
			t.rotten(o, b, err)
		}
	}
}

func (t *tender) note(s Scrubbing) {
	s.At = nil
	t.mu.Lock()
	t.status.Scrub = s
	t.mu.Unlock()
}

// loadScrub reads how far the last process was. What cannot be read begins anew.
func loadScrub(path string) (s Scrubbing) {
	raw, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(raw, &s) != nil {
		return Scrubbing{}
	}
	return s
}

func saveScrub(path string, s Scrubbing) error {
	raw, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", raw, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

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
	seed := maphash.MakeSeed()
	// Sixteen bytes a file instead of a name's hundred; two that are taken for one
	// only spare a file.
	referred := map[uint64]struct{}{}
	for f := range v.Objects() {
		referred[maphash.String(seed, string(BlobOf(f)))] = struct{}{}
	}
	v.Close()
	var blobs, bytes int64
	removed, suspects := 0, map[Blob]time.Time{}
	err = d.each(ctx, func(b Blob, size int64, aside bool) {
		if !aside {
			blobs, bytes = blobs+1, bytes+size
		}
		_, held := d.flying.Load(b)
		if _, ok := referred[maphash.String(seed, string(b))]; ok || held {
			return
		}
		if since, known := t.suspects[b]; !known || began.Sub(since) < t.pace.Grace {
			if len(suspects) < suspectsCap {
				suspects[b] = cmp.Or(since, began)
			}
			return
		}
		if aside {
			d.DropAside(b)
		} else if err := d.Remove(b); err != nil {
			t.store.cfg.Log.Warn("a file without a record cannot be removed", "blob", string(b), "err", err)
			return
		} else {
			blobs, bytes = blobs-1, bytes-size
		}
		removed++
	})
	if err != nil {
		if ctx.Err() == nil {
			t.store.cfg.Log.Warn("look through the blobs' folder", "err", err)
		}
		return
	}
	t.suspects = suspects
	d.used.Store(bytes)
	t.mu.Lock()
	t.status.Blobs, t.status.Bytes, t.status.Unreferenced = blobs, bytes, len(suspects)
	t.mu.Unlock()
	if removed > 0 {
		t.store.metrics.collected.Add(float64(removed))
		t.store.cfg.Log.Info("files without a record were removed", "files", removed)
	}
}

// each visits the files of all blobs, those set aside too, a folder at a time.
func (d *Disk) each(ctx context.Context, visit func(b Blob, size int64, aside bool)) error {
	return filepath.WalkDir(d.dir, func(path string, e fs.DirEntry, err error) error {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, fs.ErrNotExist):
			return nil // removed meanwhile
		case err != nil:
			return err
		case e.IsDir() && path == filepath.Join(d.dir, drafts):
			return fs.SkipDir
		case e.IsDir():
			return nil
		}
		b, ok := ParseBlob(e.Name())
		if info, err := e.Info(); ok && err == nil { // else no blob, or removed meanwhile
			visit(b, info.Size(), filepath.Base(filepath.Dir(path)) == asideDir)
		}
		return nil
	})
}

// hold keeps a blob from being collected until release, whatever the records say:
// an upload that is under way, or one whose outcome nobody knows yet.
func (d *Disk) hold(b Blob) (release func()) {
	d.flying.Store(b, true) // no two uploads share a blob
	return func() { d.flying.Delete(b) }
}

// asideDir has what was found damaged. No blob folder has a name of this length.
const asideDir = "rotten"

// SetAside takes a blob out of its place without deleting it: when no node has a
// better one, what is left of it is here.
func (d *Disk) SetAside(b Blob) error {
	if err := os.MkdirAll(filepath.Join(d.dir, asideDir), 0o700); err != nil {
		return full(err)
	}
	path := filepath.Join(d.dir, b.path())
	if err := os.Rename(path, filepath.Join(d.dir, asideDir, string(b))); err != nil {
		return full(err)
	}
	return errors.Join(syncDir(filepath.Dir(path)), syncDir(filepath.Join(d.dir, asideDir)))
}

// DropAside deletes what was set aside of a blob.
func (d *Disk) DropAside(b Blob) { _ = os.Remove(filepath.Join(d.dir, asideDir, string(b))) }

// asides counts what is set aside.
func (d *Disk) asides() int {
	list, err := os.ReadDir(filepath.Join(d.dir, asideDir))
	if err != nil {
		return 0 // there is none
	}
	return len(list)
}

func (d *Disk) exists(b Blob) bool {
	_, err := os.Stat(filepath.Join(d.dir, b.path()))
	return err == nil
}

// Has says whether a blob is here in its full size.
func (d *Disk) Has(b Blob, size int64) bool {
	info, err := os.Stat(filepath.Join(d.dir, b.path()))
	return err == nil && info.Size() == size
}
