//go:build unix

package rig

import (
	"syscall"
)

// MostFiles is how many a process may have open here; 0: nobody knows.
func MostFiles() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int(min(uint64(limit.Max), 1<<30))
}
