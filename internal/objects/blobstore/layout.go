package blobstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// levelFlatLayout is the feature level from which new blobs are stored at their flatPath. Older
// versions would not find them there, and cannot run at this level.
const levelFlatLayout = 12

// flatPath places a blob in one of 256 directories.
func (b Blob) flatPath() string { return filepath.Join(string(b[:2]), string(b)) }

// nestedPath places a blob in one of 65,536 directories. Blobs that are there stay there.
func (b Blob) nestedPath() string { return filepath.Join(string(b[:2]), string(b[2:4]), string(b)) }

// paths returns where a new file of a blob goes, and the other place where one may be.
func (d *Disk) paths(b Blob) (current, other string) {
	flat, nested := filepath.Join(d.dir, b.flatPath()), filepath.Join(d.dir, b.nestedPath())
	if d.level() >= levelFlatLayout {
		return flat, nested
	}
	return nested, flat
}

// stat finds the file of a blob in either layout.
func (d *Disk) stat(b Blob) (path string, info fs.FileInfo, err error) {
	path, other := d.paths(b)
	info, err = os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		path = other
		info, err = os.Stat(path)
	}
	return path, info, err
}

// OpenBlob opens a blob in the blob directory of a node, which need not be running.
func OpenBlob(dir string, b Blob) (*os.File, error) {
	return openEither(filepath.Join(dir, b.flatPath()), filepath.Join(dir, b.nestedPath()))
}

func openEither(path, other string) (*os.File, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return os.Open(other)
	}
	return f, err
}

// makeBlobDir creates the directory for the file of b, and syncs the directories above it. An
// existing directory may not have been synced by its creator, so only d.durable saves the work.
func (d *Disk) makeBlobDir(b Blob, dir string) error {
	if _, done := d.durable.Load(dir); done {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return d.writeError(b, err)
	}
	created := []string{dir}
	if parent := filepath.Dir(dir); parent != filepath.Clean(d.dir) {
		created = append(created, parent)
	}
	var err error
	for _, name := range created {
		err = errors.Join(err, d.fsyncDir(filepath.Dir(name)))
	}
	if err != nil {
		// A second fsync can succeed without writing what the first one lost. Remove the new
		// directories, so that the next attempt creates their names again. Directories that hold
		// blobs stay.
		for _, name := range created {
			_ = os.Remove(name)
		}
		return d.writeError(b, err)
	}
	d.durable.Store(dir, true)
	return nil
}
