package blobstore

import "hash/maphash"

const (
	// With these two, a full filter wrongly contains one blob in 24,000.
	filterBitsPerBlob = 24
	filterProbes      = 8

	// minFilterBlobs keeps errors negligible in a small store.
	minFilterBlobs = 1 << 16
)

// blobFilter is a Bloom filter: it contains every blob that was added, and rarely another one. Each
// filter has its own seed, so two of them are wrong about different blobs.
type blobFilter struct {
	seed maphash.Seed
	bits []uint64
}

// newBlobFilter sizes a filter for the expected number of blobs. More only raise the error rate.
func newBlobFilter(expected int) blobFilter {
	return blobFilter{maphash.MakeSeed(), make([]uint64, max(expected, minFilterBlobs)*filterBitsPerBlob/64)}
}

// add reports whether the filter did not contain b before.
func (f blobFilter) add(b Blob) (isNew bool) {
	for _, bit := range f.positions(b) {
		isNew = isNew || !f.isSet(bit)
		f.bits[bit/64] |= 1 << (bit % 64)
	}
	return isNew
}

func (f blobFilter) contains(b Blob) bool {
	for _, bit := range f.positions(b) {
		if !f.isSet(bit) {
			return false
		}
	}
	return true
}

func (f blobFilter) isSet(bit uint64) bool { return f.bits[bit/64]&(1<<(bit%64)) != 0 }

func (f blobFilter) positions(b Blob) (positions [filterProbes]uint64) {
	hash := maphash.String(f.seed, string(b))
	for i := range positions {
		positions[i] = hash % uint64(64*len(f.bits))
		hash = maphash.Comparable(f.seed, hash)
	}
	return positions
}
