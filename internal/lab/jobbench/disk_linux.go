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
	if err := setAttribute(dir, syncAttribute); err != nil {
		return fmt.Errorf("chattr +S %s: %w: specify a directory on ext4 or XFS with --dir", dir, err)
	}
	return nil
}

// topDirAttribute is FS_TOPDIR_FL, which chattr shows as T.
const topDirAttribute = 0x20000

// spreadSubdirectories makes ext4 place each new subdirectory of dir in an unused part of the disk.
// Without a journal, ext4 steps over all recently deleted inodes whenever it creates a file near
// them, so a system would otherwise pay for the files of the previous measurement.
func spreadSubdirectories(dir string) {
	_ = setAttribute(dir, topDirAttribute) // other file systems neither have nor need it
}

func setAttribute(dir string, attribute uint32) error {
	file, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	flags, err := unix.IoctlGetUint32(int(file.Fd()), unix.FS_IOC_GETFLAGS)
	if err != nil {
		return err
	}
	return unix.IoctlSetPointerInt(int(file.Fd()), unix.FS_IOC_SETFLAGS, int(flags|attribute))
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
