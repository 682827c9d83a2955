package blobstore

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/akfldk1028/stoker/internal/objects/nodetest"
	"github.com/akfldk1028/stoker/internal/objects/s3err"
)

// block puts a regular file where a directory belongs. Writes below it fail even for root.
func block(t *testing.T, dir string) (unblock func()) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
	}
}

// failFsync makes the next fsync of a directory fail with EIO. Later ones succeed, as on Linux.
func failFsync(d *Disk, dir string) {
	failed := false
	d.fsyncDir = func(synced string) error {
		if synced == dir && !failed {
			failed = true
			return &fs.PathError{Op: "sync", Path: dir, Err: syscall.EIO}
		}
		return nil
	}
}

// tryWrite stores a small blob and returns the error of the step that fails.
func tryWrite(d *Disk, b Blob) error {
	w, err := d.Create(4, 4)
	if err != nil {
		return err
	}
	defer w.Close()
	if _, err := io.WriteString(w, "body"); err != nil {
		return err
	}
	return w.Commit(b)
}

func TestWriteError_Classes(t *testing.T) {
	for errno, unwritable := range map[syscall.Errno]bool{
		syscall.EROFS: true, syscall.EACCES: true, syscall.EPERM: true, syscall.EIO: true,
		syscall.ENOSPC: false, syscall.EMFILE: false, syscall.ENOENT: false,
	} {
		d := openDisk(t)
		err := d.writeError("", &fs.PathError{Op: "write", Path: "p", Err: errno})
		if err == nil || errors.Is(err, ErrUnwritable) != unwritable {
			t.Errorf("%v became %v", errno, err)
		}
		if err := d.room(1); errors.Is(err, ErrUnwritable) != unwritable {
			t.Errorf("after %v, the next upload gets %v", errno, err)
		}
	}
}

// A fault lasts as long as the directory that caused it rejects writes.
func TestDisk_UnwritableUntilRepaired(t *testing.T) {
	for _, broken := range []string{drafts, string(someBlob[:2])} {
		d := openDisk(t)
		unblock := block(t, filepath.Join(d.dir, broken))
		if err := tryWrite(d, someBlob); !errors.Is(err, ErrUnwritable) || !s3err.Is(err, s3err.StorageFull) {
			t.Fatalf("%s is blocked, and a write returns %v", broken, err)
		}
		d.checkWritable()
		if _, room := d.space(); room != 0 || d.fault.Load() == nil {
			t.Errorf("%s is still blocked, and the disk offers %d bytes", broken, room)
		}
		unblock()
		d.checkWritable()
		if err := tryWrite(d, someBlob); err != nil {
			t.Errorf("%s is repaired, and a write returns %v", broken, err)
		}
		if got := files(t, d); len(got) != 1 || d.used.Load() != 4 {
			t.Errorf("the probes left %v, and %d bytes are counted", got, d.used.Load())
		}
	}
}

// After a failed fsync of a directory, nothing that the fsync covered is left to be trusted.
func TestCommit_FailedDirectorySync(t *testing.T) {
	inner := filepath.Dir(someBlob.nestedPath())
	for failing, lost := range map[string]string{inner: someBlob.nestedPath(), filepath.Dir(inner): inner, ".": filepath.Dir(inner)} {
		d := openDisk(t)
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

// A draft whose fsync has failed stays failed, although a second fsync would succeed.
func TestCommit_FailedFileSyncIsFinal(t *testing.T) {
	d := openDisk(t)
	w, err := d.Create(0, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	file := w.file
	w.file = nil // its Sync fails
	first := w.Commit(someBlob)
	w.file = file
	second := w.Commit(someBlob)
	if first == nil || second == nil || d.exists(someBlob) {
		t.Errorf("the first commit returns %v, the second %v", first, second)
	}
}

// A blob that exists already is acknowledged only after an fsync. If that fails, it is replaced.
func TestCommit_ExistingBlobIsSynced(t *testing.T) {
	d := openDisk(t)
	write(t, d, someBlob, "body")
	failFsync(d, filepath.Join(d.dir, filepath.Dir(someBlob.nestedPath())))
	if err := tryWrite(d, someBlob); !errors.Is(err, ErrUnwritable) || errors.Is(err, errExists) {
		t.Fatalf("the repeated write returns %v", err)
	}
	d.checkWritable()
	if d.Has(someBlob, 4) {
		t.Error("the blob counts as a copy after its fsync failed")
	}
	if err := tryWrite(d, someBlob); err != nil || !d.Has(someBlob, 4) {
		t.Errorf("the blob is not written again: %v", err)
	}
}

// A corrupt blob that cannot be moved aside is not served.
func TestSetAside_Fails(t *testing.T) {
	d := openDisk(t)
	write(t, d, someBlob, "body")
	block(t, filepath.Join(d.dir, asideDir))
	if err := d.SetAside(someBlob); err == nil {
		t.Fatal("the blob was moved into a file")
	}
	if _, _, err := d.Open(someBlob); !errors.Is(err, fs.ErrNotExist) || d.Has(someBlob, 4) {
		t.Errorf("the corrupt blob is still available: %v", err)
	}
}

// A node starts with a directory that is not writable, reports it, and recovers without a restart.
func TestStore_StartsUnwritable(t *testing.T) {
	t.Parallel()
	first := nodetest.Start(t, 1, nil)[0]
	unblock := block(t, first.BlobDir)
	m := startStore(t, first, Config{Dir: first.BlobDir, Reserve: 1}, make(chan struct{}, 1))
	const want = "not a directory"
	if status := m.store.Status(); status.WriteError != want || m.store.WriteErrors()["n1"] != want {
		t.Errorf("the status is %+v", status)
	}
	unblock()
	m.eventually(t, m.store.WriteError)
	upload(t, m, "a", "body")
}
