package jobbench

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// freeDiskSpace returns the free bytes of a directory's filesystem. It rejects a filesystem in
// memory, where a sync costs nothing.
func freeDiskSpace(dir string) (int64, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return 0, fmt.Errorf("--dir %s: %w", dir, err)
	}
	if kind := uint32(stat.Type); kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC {
		return 0, fmt.Errorf("%s is in memory: specify a directory on a disk with --dir", dir)
	}
	return int64(stat.Bavail) * int64(stat.Bsize), nil
}

// syncFilesystem flushes pending writes. A failure only adds noise to the next measurement.
func syncFilesystem(dir string) {
	if file, err := os.Open(dir); err == nil {
		_ = unix.Syncfs(int(file.Fd()))
		file.Close()
	}
}
