package store

import "sync/atomic"

var (
	readCounters atomic.Int32 // calls of CountReads in progress
	readCount    atomic.Int64
)

// CountReads returns the number of rows and index entries that all stores of this process read
// while fn runs. Tests use it to show that a cost does not grow, whatever the load on the host.
func CountReads(fn func()) int64 {
	readCounters.Add(1)
	defer readCounters.Add(-1)
	before := readCount.Load()
	fn()
	return readCount.Load() - before
}

func countRead() {
	if readCounters.Load() > 0 {
		readCount.Add(1)
	}
}
