package store

import (
	"os"

	"golang.org/x/sys/unix"
)

// StartWriteback has the disk begin with a part of a file, so that a later sync has less to wait for. It makes nothing durable.
func StartWriteback(f *os.File, from, to int64) {
	_ = unix.SyncFileRange(int(f.Fd()), from, to-from, unix.SYNC_FILE_RANGE_WRITE) // not every file system can
}

// writeBehind has the disk begin with what was written to a file between two offsets, and waits for what was before, as long
// again: then that much at most is on its way. What has arrived leaves the page cache, where the state's own pages are of more
// use. Nothing is durable by that: the file is still to be synced, and whoever syncs it is told what a disk could not write.
func writeBehind(f *os.File, from, to int64) {
	fd, n := int(f.Fd()), to-from
	StartWriteback(f, from, to)
	if before := max(0, from-n); before < from {
		_ = unix.SyncFileRange(fd, before, from-before, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER)
		_ = unix.Fadvise(fd, before, from-before, unix.FADV_DONTNEED)
	}
}

// giveBack gives the disk back what a commit that broke off has written behind a file's pages: terms and votes need room, too.
func giveBack(path string, end int64) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > end {
		_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, end, info.Size()-end) // not every file system can
	}
}
