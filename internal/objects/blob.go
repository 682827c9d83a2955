package objects

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/bep/imagemeta"
	"golang.org/x/image/webp"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/store"
)

// ErrFull is returned when the disk has no room: 507, nothing stored.
var ErrFull error = fail(StorageFull, "this node's disk is full")

// Blob names a file: the hash of bucket and key, and the upload's id. Nothing a
// client chose gets into a path, and no two uploads share a name.
type Blob string

// NameBlob gives the blob of one upload of a key. upload has only lower-case
// letters and digits, as newUpload makes it.
func NameBlob(bucket, key, upload string) Blob {
	sum := sha256.Sum256([]byte(bucket + "/" + key))
	return Blob(hex.EncodeToString(sum[:]) + "-" + upload)
}

// BlobOf names the file of a record. A record that is a copy shares the file of
// the key that its bytes were uploaded under.
func BlobOf(o fsm.Object) Blob {
	return NameBlob(o.Bucket, cmp.Or(o.File, o.Key), o.Pieces()[0].Upload)
}

// ParseBlob takes a name from another node; it trusts it no more than a
// client's, since it becomes a path.
func ParseBlob(name string) (Blob, bool) {
	hash, upload, _ := strings.Cut(name, "-")
	if len(hash) != 2*sha256.Size || !only(hash, "0123456789abcdef") {
		return "", false
	}
	return Blob(name), upload != "" && len(upload) <= 64 && only(upload, "abcdefghijklmnopqrstuvwxyz0123456789")
}

func only(s, alphabet string) bool { return strings.Trim(s, alphabet) == "" }

func (b Blob) path() string { return filepath.Join(string(b[:2]), string(b[2:4]), string(b)) }

// Disk keeps blobs as files. A file under a blob's name is whole, was synced
// before it got its name, and never changes again.
type Disk struct {
	dir     string
	reserve int64                           // bytes that uploads leave free
	free    func(dir string) (int64, error) // bytes that are free now
	most    int64                           // bytes that blobs may take; 0: what the disk has
	used    atomic.Int64                    // bytes that they take, since the last count about
	durable sync.Map                        // folders whose own names are synced
	flying  sync.Map                        // blobs that are not to be collected, see hold
}

// drafts is the folder of files that are not blobs yet. It is on the same
// filesystem as the blobs, and no blob folder has a name of this length.
const (
	drafts      = "tmp"
	draftPrefix = "draft-"
)

// OpenDisk opens or makes the folder and removes what uploads of an earlier
// process left unfinished. Uploads are refused with ErrFull when they would
// leave less than reserve bytes free.
func OpenDisk(dir string, reserve int64) (*Disk, error) {
	d := &Disk{dir: dir, reserve: reserve, free: freeBytes}
	if err := os.MkdirAll(filepath.Join(dir, drafts), 0o700); err != nil {
		return nil, fmt.Errorf("objects: %w", err)
	}
	if err := errors.Join(syncDir(dir), syncDir(filepath.Dir(dir))); err != nil {
		return nil, err
	}
	left, err := filepath.Glob(filepath.Join(dir, drafts, draftPrefix+"*"))
	if err != nil {
		return nil, fmt.Errorf("objects: %w", err)
	}
	for _, path := range left {
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("objects: removing an unfinished upload: %w", err)
		}
	}
	return d, nil
}

// Open opens a blob for reading; fs.ErrNotExist when this node has none.
func (d *Disk) Open(b Blob) (*os.File, int64, error) {
	f, err := OpenBlob(d.dir, b)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}

// Remove deletes a blob; one that is not here is no error. Readers that have it
// open keep it.
func (d *Disk) Remove(b Blob) error {
	if err := os.Remove(filepath.Join(d.dir, b.path())); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("objects: %w", err)
	}
	return nil
}

// room refuses an upload of size bytes that would not leave the reserve free.
func (d *Disk) room(size int64) error {
	free, err := d.free(d.dir)
	if errors.Is(err, fs.ErrNotExist) { // somebody has deleted the folder
		if err = os.MkdirAll(filepath.Join(d.dir, drafts), 0o700); err == nil {
			free, err = d.free(d.dir)
		}
	}
	if err != nil {
		return fmt.Errorf("objects: free space of %s: %w", d.dir, err)
	}
	if free-size < d.reserve || d.most > 0 && d.used.Load()+size > d.most {
		return ErrFull
	}
	return nil
}

// folder makes the folder of a blob and syncs the names above it. Who finds
// the folder there cannot know that its maker has synced it already, so only
// durable, which this process fills after the sync, saves the work.
func (d *Disk) folder(b Blob) (string, error) {
	inner := filepath.Dir(filepath.Join(d.dir, b.path()))
	if _, done := d.durable.Load(inner); done {
		return inner, nil
	}
	if err := os.MkdirAll(inner, 0o700); err != nil {
		return "", full(err)
	}
	if err := errors.Join(syncDir(filepath.Dir(inner)), syncDir(d.dir)); err != nil {
		return "", err
	}
	d.durable.Store(inner, true)
	return inner, nil
}

// full turns "no space" into ErrFull and wraps the rest.
func full(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return ErrFull
	}
	return fmt.Errorf("objects: %w", err)
}

func freeBytes(dir string) (int64, error) {
	free, _, err := store.Room(dir)
	return int64(free), err
}

func syncDir(dir string) error { return full(store.SyncDir(dir)) }

// errExists is returned by Draft.Commit when the name is taken.
var errExists = errors.New("objects: a blob of this name exists")

// Draft is an upload being written: Write…, Seal, Commit, and Close in any
// case. One goroutine writes; any number of followers read behind it.
type Draft struct {
	disk   *Disk
	file   *os.File
	limit  int64
	sha256 hash.Hash

	mu    sync.Mutex
	moved sync.Cond // size grew, or the draft was sealed or closed
	size  int64
	state draftState
	sum   []byte // once it is sealed
}

type draftState int

const (
	writing draftState = iota
	sealed             // all bytes are there, and they are the right ones
	closed
)

// Create begins a draft. Writing more than limit bytes fails with EntityTooLarge.
// size is what the client announced, to refuse early what the disk cannot take.
func (d *Disk) Create(size, limit int64) (*Draft, error) {
	if size > limit {
		return nil, tooLarge(limit)
	}
	if err := d.room(size); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(filepath.Join(d.dir, drafts), draftPrefix)
	if errors.Is(err, fs.ErrNotExist) { // somebody has deleted the folder
		if err = os.MkdirAll(filepath.Join(d.dir, drafts), 0o700); err == nil {
			f, err = os.CreateTemp(filepath.Join(d.dir, drafts), draftPrefix)
		}
	}
	if err != nil {
		return nil, full(err)
	}
	w := &Draft{disk: d, file: f, limit: limit, sha256: sha256.New()}
	w.moved.L = &w.mu
	return w, nil
}

func tooLarge(limit int64) error {
	return fail(EntityTooLarge, "an upload has at most %d bytes", limit)
}

func (w *Draft) Write(p []byte) (int, error) {
	if w.size+int64(len(p)) > w.limit {
		return 0, tooLarge(w.limit)
	}
	n, err := w.file.Write(p)
	const step = 1 << 20 // the disk works while the rest arrives, and the sync at the end is short
	if from, to := w.size/step*step, (w.size+int64(n))/step*step; from < to {
		store.StartWriteback(w.file, from, to)
	}
	w.sha256.Write(p[:n])
	w.mu.Lock()
	w.size += int64(n)
	w.mu.Unlock()
	w.moved.Broadcast()
	return n, full(err)
}

// Sum is the SHA-256 of what was written until now.
func (w *Draft) Sum() []byte { return w.sha256.Sum(nil) }

// Seal says that all is written and that it is what the client meant: only now
// can a follower reach its end, and so a copy on another node become a blob.
func (w *Draft) Seal() {
	w.mu.Lock()
	w.state, w.sum = sealed, w.Sum()
	w.mu.Unlock()
	w.moved.Broadcast()
}

// Commit makes the draft the blob b: the file is synced, gets its name, and the
// folder with the name is synced. When it returns nil the blob survives a power
// cut. errExists means that b is there already; it was not touched.
//
// The name is made with link, not rename: rename would silently replace a blob.
func (w *Draft) Commit(b Blob) error {
	if err := w.file.Sync(); err != nil {
		return full(err)
	}
	dir, err := w.disk.folder(b)
	if err != nil {
		return err
	}
	err = os.Link(w.file.Name(), filepath.Join(dir, string(b)))
	if errors.Is(err, fs.ErrNotExist) { // somebody has deleted the folder
		w.disk.durable.Delete(dir)
		if dir, err = w.disk.folder(b); err == nil {
			err = os.Link(w.file.Name(), filepath.Join(dir, string(b)))
		}
	}
	switch {
	case errors.Is(err, fs.ErrExist):
		return fmt.Errorf("%w: %s", errExists, b)
	case errors.Is(err, fs.ErrNotExist):
		return fail(ServiceUnavailable, "the folder of the blobs was deleted meanwhile; nothing was stored, try again")
	case err != nil:
		return full(err)
	}
	w.disk.used.Add(w.size)
	return syncDir(dir)
}

// Close ends the draft. What was not committed is gone, and followers that have
// not reached the end fail. A second Close does nothing.
func (w *Draft) Close() {
	w.mu.Lock()
	again := w.state == closed
	w.state = closed
	w.mu.Unlock()
	w.moved.Broadcast()
	if !again {
		// What cannot be removed now is removed at the next start.
		_ = os.Remove(w.file.Name())
		_ = w.file.Close()
	}
}

// Follow reads the draft from its beginning while it is still being written,
// and behind its last byte the 32 bytes of its SHA-256. That trailer is what
// makes a cut stream and a finished one different to the receiver, also where
// the length was announced wrongly.
func (w *Draft) Follow() io.ReadCloser { return &follower{draft: w} }

// errDraftClosed is what a follower sees of an upload that came to nothing.
var errDraftClosed = errors.New("objects: the upload ended before its last byte")

type follower struct {
	draft  *Draft
	at     int64
	closed bool // under draft.mu
}

func (f *follower) Read(p []byte) (int, error) {
	w := f.draft
	w.mu.Lock()
	for f.at >= w.size && w.state == writing && !f.closed {
		w.moved.Wait()
	}
	size, state, gone := w.size, w.state, f.closed
	w.mu.Unlock()
	switch {
	case gone || state == closed:
		return 0, errDraftClosed
	case f.at < size:
		n, err := w.file.ReadAt(p[:min(int64(len(p)), size-f.at)], f.at)
		f.at += int64(n)
		return n, err
	}
	n := copy(p, w.sum[f.at-size:])
	f.at += int64(n)
	if n == 0 && len(p) > 0 {
		return 0, io.EOF
	}
	return n, nil
}

// Close wakes a Read that waits for the writer.
func (f *follower) Close() error {
	f.draft.mu.Lock()
	f.closed = true
	f.draft.mu.Unlock()
	f.draft.moved.Broadcast()
	return nil
}

// Whole opens an object's blob of which every byte was found right, from this
// node or another. It reads all of it before it gives out the first byte: whoever
// has begun to write an archive cannot take anything back. The object is one blob: of
// what came in parts it is one of Pieces.
func (s *Store) Whole(o fsm.Object) (*os.File, error) {
	b := BlobOf(o)
	f, _, err := OpenIntact(s.disk.dir, b, o.SHA256)
	if err == nil {
		return f, nil
	}
	if errors.Is(err, errDamaged) {
		s.tender.rotten(o, b, err)
	}
	r, err := s.fetch(o, o, 0, o.Size, s.peers.holders(b, o))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	// Without a name it is gone with the last who has it open, whatever happens.
	spool, err := os.CreateTemp(filepath.Join(s.disk.dir, drafts), draftPrefix)
	if err != nil {
		return nil, full(err)
	}
	if err = os.Remove(spool.Name()); err == nil {
		_, err = io.Copy(io.NewOffsetWriter(spool, 0), r) // the file stays at its beginning
	}
	if err != nil {
		_ = spool.Close()
		return nil, fmt.Errorf("objects: read %s: %w", b, err)
	}
	return spool, nil
}

// OpenBlob opens a blob in the folder of a node that need not run.
func OpenBlob(dir string, b Blob) (*os.File, error) { return os.Open(filepath.Join(dir, b.path())) }

// OpenIntact is OpenBlob for a blob that has this SHA-256. It returns the size, too.
func OpenIntact(dir string, b Blob, sum []byte) (*os.File, int64, error) {
	f, err := OpenBlob(dir, b)
	if err != nil {
		return nil, 0, err
	}
	size, err := verify(io.NewSectionReader(f, 0, math.MaxInt64), sum)
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}

// verify reads a copy to its end. One that cannot be read, or has another SHA-256, is errDamaged.
func verify(r io.Reader, sum []byte) (int64, error) {
	h := sha256.New()
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	n, err := io.CopyBuffer(h, r, buf[:])
	if err != nil || !bytes.Equal(h.Sum(nil), sum) {
		return n, errors.Join(errDamaged, err)
	}
	return n, nil
}

// What a picture's kind is found by.
const (
	// HeadSize is how many of a body's first bytes are looked at, at most. A phone's JPEG says its size behind thumbnails, a colour profile and,
	// of a portrait, the map of its depth, which takes some megabytes.
	HeadSize = 32 << 20
	// maxPixels and maxSide bound what a worker would have to hold in memory: the
	// largest phone cameras make 200 million pixels, a JPEG has no longer side.
	maxPixels = 256 << 20
	maxSide   = 65535
)

// PictureKinds are the media types of pictures that [Sniff] finds. No upload is ever of another one.
func PictureKinds() []string {
	return strings.Fields("image/jpeg image/png image/webp image/heic image/heif image/avif image/gif image/bmp image/tiff image/jxl image/x-icon image/vnd.adobe.photoshop")
}

// Sight is what a body's first bytes say of it.
type Sight struct {
	Kind   string // media type
	Flaw   string // why nobody can use this picture; "": it has none that is seen here
	Pixels int64  // 0: nobody knows
}

// Sniff says what a body is by its first bytes, HeadSize of them at most. What
// the client called it is not asked. A header that is further behind is no flaw: nobody has seen it.
func Sniff(head io.Reader) (Sight, error) {
	seen := &io.LimitedReader{R: head, N: HeadSize}
	r := bufio.NewReaderSize(seen, 4<<10)
	magic, err := r.Peek(512)
	if err != nil && !errors.Is(err, io.EOF) {
		return Sight{}, err
	}
	if len(magic) == 0 {
		return Sight{Kind: "application/octet-stream", Flaw: "it is empty"}, nil
	}
	kind := cmp.Or(heif(magic), rare(magic))
	if kind == "" {
		kind, _, _ = strings.Cut(http.DetectContentType(magic), ";")
	}
	var shape image.Config
	strict := kind == "image/jpeg" || kind == "image/png" // whether a header that cannot be read is a flaw; workers read more than is known here
	switch kind {
	case "image/jpeg":
		shape, err = jpeg.DecodeConfig(r)
	case "image/png":
		shape, err = png.DecodeConfig(r)
	case "image/webp":
		shape, err = webp.DecodeConfig(r)
	case "image/heic", "image/heif", "image/avif":
		shape, err = sizeOfHEIF(r)
	default:
		return Sight{Kind: kind}, nil
	}
	if err != nil && (seen.N == 0 || !strict) {
		return Sight{Kind: kind}, nil
	}
	return Sight{Kind: kind, Flaw: flawOf(shape, err), Pixels: int64(shape.Width) * int64(shape.Height)}, nil
}

// sizeOfHEIF reads the size of a HEIC or AVIF, which says it near its beginning.
func sizeOfHEIF(r io.Reader) (shape image.Config, err error) {
	head, err := io.ReadAll(io.LimitReader(r, 256<<10))
	if err != nil {
		return shape, err
	}
	// Its errors are of what is behind the size.
	found, _ := imagemeta.Decode(imagemeta.Options{R: bytes.NewReader(head), ImageFormat: imagemeta.HEIF, Sources: imagemeta.CONFIG})
	if shape.Width, shape.Height = found.ImageConfig.Width, found.ImageConfig.Height; shape.Width < 1 || shape.Height < 1 {
		return shape, errors.New("it says no size")
	}
	return shape, nil
}

// rare knows pictures that net/http has no name for, so that who sends one is told what it is.
func rare(head []byte) string {
	for _, known := range []struct{ magic, kind string }{
		{"II*\x00", "image/tiff"}, {"MM\x00*", "image/tiff"}, {"8BPS", "image/vnd.adobe.photoshop"},
		{"\xff\x0a", "image/jxl"}, {"\x00\x00\x00\x0cJXL \r\n\x87\n", "image/jxl"},
	} {
		if bytes.HasPrefix(head, []byte(known.magic)) {
			return known.kind
		}
	}
	return ""
}

// flawOf judges a decoded header. A variant that this decoder does not know is
// no flaw: the worker's may.
func flawOf(c image.Config, err error) string {
	switch {
	case errors.As(err, new(jpeg.UnsupportedError)), errors.As(err, new(png.UnsupportedError)):
		return ""
	case err != nil:
		return "its header is broken"
	case c.Width < 1 || c.Height < 1:
		return "it has no pixels"
	case c.Width > maxSide || c.Height > maxSide || c.Width*c.Height > maxPixels:
		return fmt.Sprintf("it has %d × %d pixels (%d megapixels); a picture has %d megapixels at most, and %d pixels a side",
			c.Width, c.Height, (c.Width*c.Height+500_000)/1_000_000, maxPixels/1_000_000, maxSide)
	}
	return ""
}

// heif reads the brands of an ISO base media file (ISO/IEC 23008-12, annex B;
// AV1 Image File Format, 6): what phones write as .heic and .avif. "" is none.
func heif(head []byte) string {
	if len(head) < 16 || !bytes.Equal(head[4:8], []byte("ftyp")) {
		return ""
	}
	size := int(min(binary.BigEndian.Uint32(head), uint32(len(head))))
	var brands []string
	for at := 8; at+4 <= size; at += 4 {
		if at != 12 { // the minor version
			brands = append(brands, string(head[at:at+4]))
		}
	}
	for _, known := range []struct{ kind, brands string }{
		{"image/heic", "heic heix heim heis hevc hevx"},
		{"image/avif", "avif avis"},
		{"image/heif", "mif1 msf1"},
	} {
		if slices.ContainsFunc(brands, func(b string) bool { return slices.Contains(strings.Fields(known.brands), b) }) {
			return known.kind
		}
	}
	return ""
}
