package blobstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func setLevel(d *Disk, level uint64) { d.level = func() uint64 { return level } }

func TestLayout_FollowsTheLevelAndKeepsOldBlobs(t *testing.T) {
	d := openDisk(t)
	old, fresh := NameBlob("photos", photo, "old"), NameBlob("photos", photo, "new")
	setLevel(d, levelFlatLayout-1)
	write(t, d, old, "body")
	setLevel(d, levelFlatLayout)
	write(t, d, fresh, "body")
	want := []string{filepath.Join(string(old[:2]), string(old[2:4]), string(old)), filepath.Join(string(fresh[:2]), string(fresh))}

	// A restarted node is at the old level until it has replayed its log.
	for _, level := range []uint64{levelFlatLayout - 1, levelFlatLayout} {
		setLevel(d, level)
		for _, b := range []Blob{old, fresh} {
			if err := tryWrite(d, b); !errors.Is(err, errExists) || !d.Has(b, 4) || read(t, d, b) != "body" {
				t.Errorf("level %d: %s is not found, or is written twice: %v", level, b, err)
			}
			f, err := OpenBlob(d.dir, b)
			if err != nil {
				t.Fatal(err)
			}
			f.Close()
		}
	}
	if got := files(t, d); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("the files are %v, want %v", got, want)
	}

	visited := 0
	if err := d.each(t.Context(), func(Blob, int64, bool) { visited++ }); err != nil || visited != 2 {
		t.Errorf("the scan found %d blobs: %v", visited, err)
	}
	for _, remove := range []func(Blob) error{d.Remove, d.SetAside} {
		for _, level := range []uint64{levelFlatLayout - 1, levelFlatLayout} {
			if err := errors.Join(d.Remove(old), d.Remove(fresh)); err != nil {
				t.Fatal(err)
			}
			setLevel(d, level)
			write(t, d, old, "body")
			setLevel(d, levelFlatLayout)
			if err := remove(old); err != nil || d.exists(old) || d.exists(fresh) {
				t.Errorf("a blob of level %d is still there: %v", level, err)
			}
		}
	}
}

func TestLayout_FailedSyncOfAFlatDirectory(t *testing.T) {
	bucket := filepath.Dir(someBlob.flatPath())
	for failing, lost := range map[string]string{bucket: someBlob.flatPath(), ".": bucket} {
		d := openDisk(t)
		setLevel(d, levelFlatLayout)
		failFsync(d, filepath.Join(d.dir, failing))
		if err := tryWrite(d, someBlob); !errors.Is(err, ErrUnwritable) {
			t.Fatalf("the fsync of %s failed, and the write returns %v", failing, err)
		}
		if _, err := os.Stat(filepath.Join(d.dir, lost)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the fsync of %s failed, and %s is still there: %v", failing, lost, err)
		}
		d.checkWritable()
		if err := tryWrite(d, someBlob); err != nil {
			t.Errorf("the next write returns %v", err)
		}
	}
}
