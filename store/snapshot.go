package store

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	bolt "go.etcd.io/bbolt"
)

// A snapshot stream, all numbers big-endian:
//
//	magic      8 bytes, the last is the version
//	header     uint32 length, bytes, uint32 CRC-32C of all so far
//	records    uint32 key length (never 0), uint32 value length, key, value;
//	           in strictly ascending order of the keys
//	end        uint32 0, uint64 number of records
//	trailer    SHA-256 of all so far; then the stream ends
//
// Nothing in it depends on time, on the file's pages or on when flushes came.
const snapshotMagic = "stoksnp\x01"

// maxHeader bounds what ReadHeader allocates for a header, in bytes.
const maxHeader = 1 << 20

// MaxValue is the largest record that Put takes, encoded, in bytes.
const MaxValue = 64 << 20

// Snapshot is a View of what is in the file, with everything that was applied
// before it was made. Read from it the index that goes into its header.
type Snapshot struct {
	*View
}

// Snapshot flushes and pins the state of the moment. Updates go on meanwhile.
func (s *Store) Snapshot() (*Snapshot, error) {
	if err := s.Flush(); err != nil {
		return nil, err
	}
	v, err := s.view()
	if err != nil {
		return nil, err
	}
	v.live, v.frozen = newOverlay(), nil // what came since is not synced
	return &Snapshot{v}, nil
}

// Write writes the snapshot to w, with a header of at most 1 MiB that ReadHeader
// and Restore give back. Equal states and headers give equal bytes. A corrupt
// record is returned as a *Corrupt.
func (sn *Snapshot) Write(w io.Writer, header []byte) error {
	digest := sha256.New()
	return sn.stream(io.MultiWriter(w, digest), header, func() []byte { return digest.Sum(nil) })
}

// Measured is a snapshot of whose stream the length and the hash are known before it is written.
type Measured struct {
	Bytes  int64
	SHA256 [sha256.Size]byte

	of      *Snapshot
	header  []byte
	trailer []byte
}

// Measure reads what Write would write, piece by piece. Pace is told the bytes of each and may rest: an error ends Measure. It may be nil.
func (sn *Snapshot) Measure(header []byte, pace func(bytes int) error) (*Measured, error) {
	m := &Measured{of: sn, header: header}
	digest := sha256.New()
	err := sn.stream(measuring{digest, m, pace}, header, func() []byte {
		m.trailer = digest.Sum(nil)
		return m.trailer
	})
	if err != nil {
		return nil, err
	}
	digest.Sum(m.SHA256[:0])
	return m, nil
}

// measuring hashes and counts what would be written.
type measuring struct {
	digest hash.Hash
	m      *Measured
	pace   func(bytes int) error
}

func (w measuring) Write(b []byte) (int, error) {
	w.digest.Write(b)
	w.m.Bytes += int64(len(b))
	if w.pace == nil {
		return len(b), nil
	}
	return len(b), w.pace(len(b))
}

// Write writes what was measured, without hashing it again: whoever reads holds it against SHA256.
func (m *Measured) Write(w io.Writer) error {
	return m.of.stream(w, m.header, func() []byte { return m.trailer })
}

// stream writes the body to w, and then what trailer returns.
func (sn *Snapshot) stream(w io.Writer, header []byte, trailer func() []byte) (err error) {
	defer RecoverCorrupt(&err)
	if len(header) > maxHeader {
		return fmt.Errorf("store: the snapshot header has %d bytes, but the limit is %d", len(header), maxHeader)
	}
	if err = sn.body(bufio.NewWriterSize(w, 64<<10), header); err == nil {
		_, err = w.Write(trailer())
	}
	if err != nil {
		return fmt.Errorf("store: write snapshot: %w", err)
	}
	return nil
}

// body writes all but the trailer, and flushes it.
func (sn *Snapshot) body(w *bufio.Writer, header []byte) error {
	w.Write(sealHeader(header)) // bufio keeps the first error for Flush
	count := uint64(0)
	var b [12]byte
	for key, val := range sn.read(nil).base.all { // the layers above it are empty
		binary.BigEndian.PutUint32(b[:], uint32(len(key)))
		binary.BigEndian.PutUint32(b[4:], uint32(len(val)))
		w.Write(b[:8])
		w.Write(key)
		if _, err := w.Write(val); err != nil {
			return err
		}
		count++
	}
	binary.BigEndian.PutUint32(b[:], 0)
	binary.BigEndian.PutUint64(b[4:], count)
	w.Write(b[:])
	return w.Flush()
}

func sealHeader(header []byte) []byte {
	b := append([]byte(snapshotMagic), 0, 0, 0, 0)
	binary.BigEndian.PutUint32(b[len(snapshotMagic):], uint32(len(header)))
	b = append(b, header...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// ReadHeader reads the header of a snapshot stream and checks it, not what
// follows. It reads no byte beyond it.
func ReadHeader(r io.Reader) ([]byte, error) {
	start := make([]byte, len(snapshotMagic)+4)
	if _, err := io.ReadFull(r, start); err != nil {
		return nil, fmt.Errorf("store: read snapshot header: %w", err)
	}
	if string(start[:len(snapshotMagic)]) != snapshotMagic {
		return nil, fmt.Errorf("store: unsupported snapshot format %q", start[:len(snapshotMagic)])
	}
	n := binary.BigEndian.Uint32(start[len(snapshotMagic):])
	if n > maxHeader {
		return nil, errors.New("store: the snapshot header is corrupt")
	}
	rest := make([]byte, n+4)
	if _, err := io.ReadFull(r, rest); err != nil {
		return nil, fmt.Errorf("store: read snapshot header: %w", err)
	}
	header := rest[:n:n]
	if sealed := sealHeader(header); string(sealed[len(sealed)-4:]) != string(rest[n:]) {
		return nil, errors.New("store: the snapshot header is corrupt")
	}
	return header, nil
}

// Restore replaces the state by that of a snapshot stream and returns the
// stream's header. Views opened before keep the state they had. When it returns
// nil the new state is durable; when it returns an error, or the process dies
// in it, the old state is untouched. Updates that run meanwhile are lost with
// the state they changed.
func (s *Store) Restore(r io.Reader) (header []byte, err error) {
	s.endCompaction()
	s.restore.Lock()
	s.restoresNow()
	defer s.restore.Unlock()
	if err := s.failed(); err != nil {
		return nil, err
	}
	pending := filepath.Join(s.dir, pendingName)
	if err := removeStale(pending); err != nil {
		return nil, err
	}
	f, err := openFile(pending, true, s.closeFailed)
	if err != nil {
		return nil, err
	}
	if header, err = load(f.db, r, s.options.Logger); err == nil {
		err = s.swap(f, pending)
	}
	if err != nil {
		f.release()
		return nil, errors.Join(err, removeStale(pending))
	}
	if err := SyncDir(s.dir); err != nil {
		s.fail(err) // which of the two files has the name after a crash is open
		return nil, err
	}
	return header, nil
}

// swap makes the file the store's; it takes the caller's reference if it
// returns nil.
func (s *Store) swap(f *file, pending string) error {
	s.commit.Lock() // a commit to the old file that runs settles first
	defer s.commit.Unlock()
	s.write.Lock()
	defer s.write.Unlock()
	if err := s.failed(); err != nil {
		return err
	}
	s.buffer.reset() // it points into the old file
	return s.take(f, pending, func(b *base) {
		s.now = layers{live: newOverlay(), base: b}
		s.applied++
		s.durable = s.applied
		s.settled.Broadcast()
	})
}

// take gives a file at a path the state's name and makes it the current one; set says what readers get from here on, with s.mu held,
// as s.commit is all the time. If it fails nothing has changed.
func (s *Store) take(f *file, path string, set func(*base)) error {
	b, err := newBase(f)
	if err != nil {
		return err
	}
	named := filepath.Join(s.dir, stateName)
	if err := os.Rename(path, named); err != nil {
		b.release()
		return fmt.Errorf("store: %w", err)
	}
	f.path = named
	s.mu.Lock()
	oldBase, oldFile := s.now.base, s.file
	set(b)
	s.file = f
	s.mu.Unlock()
	s.trusted.Store(true)
	s.mustSpeak()
	oldBase.release()
	oldFile.release()
	return nil
}

func removeStale(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("store: %w", err)
	}
	return nil
}

// loadBytes go into one bbolt transaction of a load.
const loadBytes = 4 << 20

// load fills an empty file, opened without syncs, from a stream and syncs it. It
// does so once, at the end: until the file has its name, a crash only leaves
// rubbish behind.
func load(db *bolt.DB, r io.Reader, log *slog.Logger) ([]byte, error) {
	in := &stream{r: bufio.NewReaderSize(r, 64<<10), digest: sha256.New()}
	header, err := ReadHeader(in)
	if err != nil {
		return nil, err
	}
	for more := true; more; {
		err := db.Update(func(tx *bolt.Tx) error {
			b := tx.Bucket(rowsBucket)
			b.FillPercent = 0.9 // rows come in order
			var err error
			more, err = in.fill(b, loadBytes)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("store: restore: %w", err)
		}
	}
	if err := in.finish(); err != nil {
		return nil, fmt.Errorf("store: restore: %w", err)
	}
	if err := reindex(db, log); err != nil {
		return nil, err
	}
	if err := db.Sync(); err != nil {
		return nil, fmt.Errorf("store: restore: %w", err)
	}
	db.NoSync = false
	return header, nil
}

// stream reads a snapshot and sums what it reads.
type stream struct {
	r      *bufio.Reader
	digest hash.Hash
	last   []byte // the key before
	count  uint64
}

func (in *stream) Read(p []byte) (int, error) {
	n, err := in.r.Read(p)
	in.digest.Write(p[:n])
	return n, err
}

// fill puts about n bytes of records into b; false after the last one.
func (in *stream) fill(b *bolt.Bucket, n int) (more bool, err error) {
	for n > 0 {
		key, val, err := in.record()
		if err != nil || key == nil {
			return false, err
		}
		if err := b.Put(key, seal(key, val)); err != nil {
			return false, err
		}
		n -= len(key) + len(val) + rowCost
	}
	return true, nil
}

var errDamaged = errors.New("the snapshot is corrupt")

// record reads the next record; a nil key after the last one.
func (in *stream) record() (key, val []byte, err error) {
	var n [4]byte
	if _, err := io.ReadFull(in, n[:]); err != nil {
		return nil, nil, cutShort(err)
	}
	ksize := binary.BigEndian.Uint32(n[:])
	if ksize == 0 {
		return nil, nil, nil
	}
	if _, err := io.ReadFull(in, n[:]); err != nil {
		return nil, nil, cutShort(err)
	}
	vsize := binary.BigEndian.Uint32(n[:])
	if ksize > maxFullKey || vsize > MaxValue {
		return nil, nil, fmt.Errorf("%w: record %d has %d+%d bytes", errDamaged, in.count, ksize, vsize)
	}
	kv := make([]byte, ksize+vsize)
	if _, err := io.ReadFull(in, kv); err != nil {
		return nil, nil, cutShort(err)
	}
	key, val = kv[:ksize], kv[ksize:]
	if bytes.Compare(in.last, key) >= 0 {
		return nil, nil, fmt.Errorf("%w: record %d is out of order", errDamaged, in.count)
	}
	in.last = key
	in.count++
	return key, val, nil
}

// finish reads what follows the last record and requires the stream's end.
func (in *stream) finish() error {
	var n [8]byte
	if _, err := io.ReadFull(in, n[:]); err != nil {
		return cutShort(err)
	}
	want := in.digest.Sum(nil)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(in.r, got); err != nil {
		return cutShort(err)
	}
	if binary.BigEndian.Uint64(n[:]) != in.count || !bytes.Equal(got, want) {
		return fmt.Errorf("%w: checksum mismatch", errDamaged)
	}
	if _, err := in.r.ReadByte(); err != io.EOF {
		return fmt.Errorf("%w: unexpected data after the trailer", errDamaged)
	}
	return nil
}

func cutShort(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return fmt.Errorf("%w: it is truncated", errDamaged)
	}
	return err
}
