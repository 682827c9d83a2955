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

// syncAttribute is FS_SYNC_FL, which chattr shows as S. A write to such a file returns only when
// the data is on the disk, as with O_DSYNC. New files inherit it from their directory.
const syncAttribute = 0x8

// setSyncAttribute sets the attribute on a directory.
func setSyncAttribute(dir string) error {
	file, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	flags, err := unix.IoctlGetUint32(int(file.Fd()), unix.FS_IOC_GETFLAGS)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(file.Fd()), unix.FS_IOC_SETFLAGS, int(flags|syncAttribute))
	}
	if err != nil {
		return fmt.Errorf("chattr +S %s: %w: specify a directory on ext4 or XFS with --dir", dir, err)
	}
	return nil
}

// hasSyncAttribute reports whether writes to a file are synchronous.
func hasSyncAttribute(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	flags, err := unix.IoctlGetUint32(int(file.Fd()), unix.FS_IOC_GETFLAGS)
	return err == nil && flags&syncAttribute != 0
}

// syncFilesystem flushes pending writes. A failure only adds noise to the next measurement.
func syncFilesystem(dir string) {
	if file, err := os.Open(dir); err == nil {
		_ = unix.Syncfs(int(file.Fd()))
		file.Close()
	}
}
