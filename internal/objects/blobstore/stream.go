package blobstore

import (
	"errors"
	"io"
	"sync"

	"github.com/akfldk1028/stoker/internal/objects/s3err"
)

// chunkSize is how much of a body one stream holds at a time.
const chunkSize = 256 << 10

type buffer [chunkSize]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// copyExactly copies size bytes and reads no further; fewer are IncompleteBody,
// whatever the connection gave as the reason.
func copyExactly(w io.Writer, r io.Reader, size int64) error {
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	for n := int64(0); n < size; {
		// Back in step after a short read: aligned writes get larger folios of the page cache, and MD5's lanes whole blocks.
		m, err := r.Read(buf[:min(int64(len(buf))-n%int64(len(buf)), size-n)])
		n += int64(m)
		if _, err := w.Write(buf[:m]); err != nil {
			return err
		}
		if refused := (*s3err.Error)(nil); errors.As(err, &refused) {
			return refused
		}
		if err != nil && n < size {
			return s3err.New(s3err.IncompleteBody, "the body ended after %d of %d bytes", n, size)
		}
	}
	return nil
}

// fullReader fills the buffer of each Read. TLS returns 16 KiB at a time, and a write to a file of
// that size costs several times as much per byte.
type fullReader struct{ io.Reader }

func (r fullReader) Read(p []byte) (int, error) { return io.ReadFull(r.Reader, p) }

// copyWhole copies a body of size bytes to its end. A body that says at its end
// that it was not the right one, or that has more, is refused.
func copyWhole(w io.Writer, r io.Reader, size int64) error {
	if err := copyExactly(w, r, size); err != nil {
		return err
	}
	switch _, err := io.ReadFull(r, make([]byte, 1)); err {
	case nil:
		return s3err.New(s3err.IncompleteBody, "the body is longer than the declared %d bytes", size)
	case io.EOF:
		return nil
	default:
		return err
	}
}
