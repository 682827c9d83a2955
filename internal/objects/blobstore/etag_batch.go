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
	mu     sync.Mutex
	active int        // uploads in progress whose size allows batching
	open   *etagBatch // the batch that the next upload joins
}

// pendingETag is the ETag of an upload in progress: call copy, then wait, and close in any case.
type pendingETag struct {
	batcher *etagBatcher // nil if the size does not allow batching
	batched bool
	size    int64

	batch *etagBatch
	body  *io.SectionReader
	sum   []byte
	err   error
}

type etagBatch struct {
	uploads []*pendingETag
	once    sync.Once
}

// begin registers an upload. On a node that is not busy, it is hashed while it arrives, which is
// faster.
func (b *etagBatcher) begin(size int64) *pendingETag {
	if size < laneLeast || size > maxBatchedSize {
		return &pendingETag{size: size}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.active++
	return &pendingETag{batcher: b, batched: b.active >= minBatch, size: size}
}

func (e *pendingETag) close() {
	if b := e.batcher; b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.active--
	}
}

// copy writes the whole body to a draft, which must stay open until wait has returned.
func (e *pendingETag) copy(w *Draft, body io.Reader) (err error) {
	if !e.batched {
		e.sum, err = copyWithETag(w, body, e.size)
		return err
	}
	if err := copyWhole(w, body, e.size); err != nil {
		return err
	}
	e.body = io.NewSectionReader(w.file, 0, e.size)
	b := e.batcher
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open == nil || len(b.open.uploads) == maxBatch {
		b.open = new(etagBatch)
	}
	e.batch, b.open.uploads = b.open, append(b.open.uploads, e)
	return nil
}

// wait returns the ETag. It does not wait for more uploads to join the batch.
func (e *pendingETag) wait() ([]byte, error) {
	if e.batched {
		b := e.batcher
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
