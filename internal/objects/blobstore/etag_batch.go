package blobstore

import (
	"errors"
	"io"
	"sync"
)

const (
	minBatch = 3 // vector lanes save no CPU time for fewer uploads
	maxBatch = 8 // the lanes of AVX2
	// maxBatchedSize bounds how long a batch delays its uploads.
	maxBatchedSize = 16 << 20
)

// etagBatcher computes the MD5 of concurrent uploads together.
//
// Vector lanes save CPU time only while several uploads are hashed at the same moment, and bodies
// rarely arrive that way. But on a busy node, several complete uploads wait for their copies. The
// first of them that needs its ETag computes those of all, from the page cache.
type etagBatcher struct {
	mu   sync.Mutex
	open *etagBatch // the batch that the next upload joins
}

type etagBatch struct {
	uploads []*pendingETag
	once    sync.Once
}

// pendingETag is the ETag of a complete body.
type pendingETag struct {
	batch *etagBatch // nil if the body was hashed while it arrived
	body  *io.SectionReader
	sum   []byte
	err   error
}

// copy writes a whole body to a draft, which must stay open until wait has returned.
func (b *etagBatcher) copy(w *Draft, body io.Reader, size int64) (*pendingETag, error) {
	if size < laneLeast || size > maxBatchedSize {
		sum, err := copyWithETag(w, body, size)
		return &pendingETag{sum: sum}, err
	}
	if err := copyWhole(w, body, size); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open == nil || len(b.open.uploads) == maxBatch {
		b.open = new(etagBatch)
	}
	e := &pendingETag{batch: b.open, body: io.NewSectionReader(w.file, 0, size)}
	b.open.uploads = append(b.open.uploads, e)
	return e, nil
}

// wait returns the ETag. It does not wait for more uploads to join the batch.
func (b *etagBatcher) wait(e *pendingETag) ([]byte, error) {
	if e.batch != nil {
		b.mu.Lock()
		if b.open == e.batch {
			b.open = nil
		}
		b.mu.Unlock()
		e.batch.once.Do(e.batch.compute)
	}
	return e.sum, e.err
}

// compute hashes the bodies in turns, so that each lane has a block in every round. A body that
// cannot be read, because its upload has failed meanwhile, does not affect the others.
func (b *etagBatch) compute() {
	hashes := make([]md5Hasher, len(b.uploads))
	for i := range hashes {
		hashes[i] = newMD5Hasher(len(b.uploads) >= minBatch)
	}
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	for remaining := len(b.uploads); remaining > 0; {
		for i, e := range b.uploads {
			if e.sum != nil {
				continue
			}
			n, err := e.body.Read(buf[:2*laneBlock])
			hashes[i].Write(buf[:n])
			if err == nil {
				continue
			}
			if !errors.Is(err, io.EOF) {
				e.err = err
			}
			e.sum = hashes[i].finish()
			remaining--
		}
	}
}
