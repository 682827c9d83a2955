package blobstore

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/internal/objects/s3err"
)

const (
	// blobPath is where members exchange blobs on the cluster port. A PUT ends with the blob's
	// SHA-256, which the receiver verifies: see Draft.Follow.
	blobPath    = "/blob/"
	trailerSize = sha256.Size

	// copyPath accepts a PUT that ends with the SHA-256 and the CRC-32C. The receiver verifies the CRC.
	copyPath       = "/blob-copy/"
	crcTrailerSize = sha256.Size + crc32.Size
)

// blobServer takes and gives copies over the cluster port, where mutual TLS has
// let only members in.
type blobServer struct{ disk *Disk }

func (s blobServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b, ok := ParseBlob(strings.TrimPrefix(r.URL.Path, blobPath))
	if !ok {
		http.Error(w, "invalid blob name", http.StatusBadRequest)
		return
	}
	switch r.Method {
	case http.MethodPut:
		s.answer(w, s.take(b, r, trailerSize))
	case http.MethodGet, http.MethodHead:
		s.give(w, r, b)
	case http.MethodDelete:
		s.answer(w, s.disk.Remove(b))
	default:
		http.Error(w, "the method must be PUT, GET, HEAD or DELETE", http.StatusMethodNotAllowed)
	}
}

func (s blobServer) serveCopy(w http.ResponseWriter, r *http.Request) {
	b, ok := ParseBlob(strings.TrimPrefix(r.URL.Path, copyPath))
	if !ok {
		http.Error(w, "invalid blob name", http.StatusBadRequest)
		return
	}
	s.answer(w, s.take(b, r, crcTrailerSize))
}

func (s blobServer) answer(w http.ResponseWriter, err error) {
	var refused *s3err.Error
	switch {
	case err == nil:
		w.WriteHeader(http.StatusNoContent)
	case errors.As(err, &refused):
		http.Error(w, err.Error(), refused.Status())
	default:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (s blobServer) give(w http.ResponseWriter, r *http.Request, b Blob) {
	f, _, err := s.disk.Open(b)
	if errors.Is(err, fs.ErrNotExist) {
		http.Error(w, "blob not found", http.StatusNotFound)
		return
	}
	if err != nil { // 404 would count as evidence that the blob is lost
		s.answer(w, err)
		return
	}
	defer f.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, f)
}

// take stores a copy and returns when it is durable. It verifies the bytes against the trailer of
// trailerLength bytes that follows them.
func (s blobServer) take(b Blob, r *http.Request, trailerLength int64) error {
	size := r.ContentLength - trailerLength
	if size < 0 {
		return s3err.New(s3err.MissingContentLength, "a blob copy requires a Content-Length that includes its checksum")
	}
	defer s.disk.arriving.begin(b)()
	w, err := s.disk.Create(size, size)
	if err != nil {
		return err
	}
	defer w.Close()
	if trailerLength == crcTrailerSize {
		w.sha256 = nil
	}
	if err := copyExactly(w, fullReader{r.Body}, size); err != nil {
		return err
	}
	trailer := make([]byte, trailerLength)
	if _, err := io.ReadFull(r.Body, trailer); err != nil {
		return s3err.New(s3err.IncompleteBody, "the blob copy is missing its checksum trailer: %v", err)
	}
	if !w.matches(trailer) {
		return s3err.New(s3err.BadDigest, "the blob copy does not match its checksum trailer")
	}
	if err := w.Commit(b); !errors.Is(err, errExists) {
		return err
	}
	// The same copy may be here already: an answer was lost and the sender tries again.
	f, _, err := OpenIntact(s.disk.dir, b, trailer[:sha256.Size])
	if err != nil {
		return s3err.New(s3err.BadDigest, "a different blob with this name exists: %v", err)
	}
	return f.Close()
}

// matches reports whether the draft has the checksum in a copy's trailer.
func (w *Draft) matches(trailer []byte) bool {
	if w.sha256 == nil {
		return w.crc == binary.BigEndian.Uint32(trailer[sha256.Size:])
	}
	return bytes.Equal(w.Sum(), trailer)
}
