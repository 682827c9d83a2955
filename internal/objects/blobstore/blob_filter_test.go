package blobstore

import (
	"strconv"
	"testing"
)

// Collection deletes what the filter does not contain, so it must never lose a blob, however full.
func TestBlobFilter_HasNoFalseNegativesAndFewFalsePositives(t *testing.T) {
	const expected = minFilterBlobs + 1
	f := newBlobFilter(expected)
	if size := 8 * len(f.bits); size > 3*expected {
		t.Errorf("%d blobs take %d bytes", expected, size)
	}
	falsePositives := 0
	for i := range 3 * expected {
		// Until it is full, the filter is wrong less than once on average.
		if !f.add(Blob(strconv.Itoa(i))) && i < expected {
			falsePositives++
		}
	}
	if falsePositives > 20 {
		t.Errorf("%d of %d new blobs were taken for known ones", falsePositives, expected)
	}
	for i := range 3 * expected {
		if b := Blob(strconv.Itoa(i)); !f.contains(b) || f.add(b) {
			t.Fatalf("blob %s is missing", b)
		}
	}
	if newBlobFilter(0).contains(someBlob) {
		t.Error("an empty filter contains a blob")
	}
}
