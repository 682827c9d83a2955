package objects

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

func openDisk(t testing.TB) *Disk {
	t.Helper()
	d, err := OpenDisk(filepath.Join(t.TempDir(), "blobs"), 0)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// write stores a whole body and gives its SHA-256.
func write(t testing.TB, d *Disk, b Blob, body string) [32]byte {
	t.Helper()
	w, err := d.Create(int64(len(body)), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	if _, err := io.WriteString(w, body); err != nil {
		t.Fatal(err)
	}
	sums := [32]byte(w.Sum())
	if err := w.Commit(b); err != nil {
		t.Fatal(err)
	}
	return sums
}

func read(t testing.TB, d *Disk, b Blob) string {
	t.Helper()
	f, size, err := d.Open(b)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	body, err := io.ReadAll(f)
	if err != nil || int64(len(body)) != size {
		t.Fatalf("%d bytes of %d, %v", len(body), size, err)
	}
	return string(body)
}

// files lists all that is in a disk's folder, but folders.
func files(t testing.TB, d *Disk) []string {
	t.Helper()
	var found []string
	err := filepath.WalkDir(d.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && !strings.HasPrefix(e.Name(), scrubFile) {
			rel, _ := filepath.Rel(d.dir, path)
			found = append(found, rel)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestDisk_WriteReadRemove(t *testing.T) {
	d := openDisk(t)
	b := NameBlob("photos", "../../etc/passwd", "u1")
	sums := write(t, d, b, "hello")
	sha := sha256.Sum256([]byte("hello"))
	if sums != sha {
		t.Errorf("SHA-256 %x, want %x", sums, sha)
	}
	if got := read(t, d, b); got != "hello" {
		t.Errorf("read %q", got)
	}
	name := string(b)
	if got := files(t, d); len(got) != 1 || got[0] != filepath.Join(name[:2], name[2:4], name) {
		t.Errorf("files %v", got)
	}
	for range 2 { // removing what is not there is no error
		if err := d.Remove(b); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := d.Open(b); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("open after remove: %v", err)
	}
}

// A second upload of a key is another file; the same name is never written twice.
func TestDisk_NeverOverwrites(t *testing.T) {
	d := openDisk(t)
	first, second := NameBlob("photos", "k", "u1"), NameBlob("photos", "k", "u2")
	write(t, d, first, "one")
	write(t, d, second, "two")
	w, err := d.Create(5, 100)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, "three"); err != nil {
		t.Fatal(err)
	}
	if err := w.Commit(first); !errors.Is(err, errExists) {
		t.Errorf("commit over a blob: %v", err)
	}
	w.Close()
	if got := read(t, d, first) + read(t, d, second); got != "onetwo" {
		t.Errorf("blobs are %q", got)
	}
	if got := files(t, d); len(got) != 2 {
		t.Errorf("files %v", got)
	}
}

func TestDisk_Limit(t *testing.T) {
	d := openDisk(t)
	_, err := d.Create(11, 10)
	wantCode(t, err, EntityTooLarge)
	w, err := d.Create(-1, 10) // the size was not announced
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, "0123456789"); err != nil {
		t.Error(err)
	}
	_, err = io.WriteString(w, "x")
	wantCode(t, err, EntityTooLarge)
	w.Close()
	if got := files(t, d); len(got) != 0 {
		t.Errorf("files %v", got)
	}
}

func TestDisk_Full(t *testing.T) {
	d := openDisk(t)
	d.reserve = 100
	d.free = func(string) (int64, error) { return 150, nil }
	if _, err := d.Create(51, 1000); !errors.Is(err, ErrFull) {
		t.Errorf("51 of 50 bytes: %v", err)
	}
	w, err := d.Create(50, 1000)
	if err != nil {
		t.Fatal(err)
	}
	w.Close()
	for _, no := range []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT} {
		if err := full(&fs.PathError{Op: "write", Path: "p", Err: no}); !errors.Is(err, ErrFull) {
			t.Errorf("%v became %v", no, err)
		}
	}
}

// A crash leaves drafts, and files that were never recorded. Only drafts are
// certain to be nobody's.
func TestDisk_CrashLeftovers(t *testing.T) {
	d := openDisk(t)
	kept := NameBlob("photos", "k", "u1")
	write(t, d, kept, "kept")
	w, err := d.Create(4, 100)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, "lost"); err != nil {
		t.Fatal(err)
	}
	foreign := filepath.Join(d.dir, drafts, "README")
	if err := os.WriteFile(foreign, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	again, err := OpenDisk(d.dir, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := files(t, again); len(got) != 2 || !strings.HasSuffix(got[0], string(kept)) && !strings.HasSuffix(got[1], string(kept)) {
		t.Errorf("files after the restart: %v", got)
	}
	if got := read(t, again, kept); got != "kept" {
		t.Errorf("read %q", got)
	}
}

func TestParseBlob(t *testing.T) {
	good := NameBlob("photos", "k", "abc234")
	if b, ok := ParseBlob(string(good)); !ok || b != good {
		t.Errorf("%q %v", b, ok)
	}
	hash := string(good[:64])
	for _, bad := range []string{
		"", "-", hash, hash + "-", "-abc", hash[:63] + "-abc", hash + "-ABC", hash + "-a-b", hash + "-../x",
		hash + "-a/b", strings.ToUpper(hash) + "-abc", "../" + hash[3:] + "-abc", hash + "-" + strings.Repeat("a", 65),
	} {
		if _, ok := ParseBlob(bad); ok {
			t.Errorf("%q was taken for a blob's name", bad)
		}
	}
}

// Memory is flat whatever the size: 64 MB go through, and the heap does not
// notice.
func TestDisk_FlatMemory(t *testing.T) {
	d := openDisk(t)
	const size = 64 << 20
	w, err := d.Create(size, size)
	if err != nil {
		t.Fatal(err)
	}
	before := allocated()
	source := io.LimitReader(rand.NewChaCha8([32]byte{}), size)
	if _, err := io.CopyBuffer(struct{ io.Writer }{w}, source, make([]byte, 64<<10)); err != nil {
		t.Fatal(err)
	}
	sums := [32]byte(w.Sum())
	b := NameBlob("photos", "big", "u1")
	if err := w.Commit(b); err != nil {
		t.Fatal(err)
	}
	if grown := allocated() - before; grown > 1<<20 {
		t.Errorf("writing %d MB allocated %d KB", size>>20, grown>>10)
	}
	f, n, err := d.Open(b)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil || n != size || [32]byte(h.Sum(nil)) != sums {
		t.Errorf("read back %d bytes, %v", n, err)
	}
}

// allocated is all that was ever allocated, freed or not: garbage counts too.
func allocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

func TestError_XML(t *testing.T) {
	e := fail(NoSuchKey, "there is no <%s>", "k")
	want := `<?xml version="1.0" encoding="UTF-8"?>` + "\n" +
		`<Error><Code>NoSuchKey</Code><Message>there is no &lt;k&gt;</Message><Resource>/photos/k</Resource><RequestId>req1</RequestId></Error>`
	if got := e.XML("/photos/k", "req1"); !bytes.Equal(got, []byte(want)) {
		t.Errorf("%s", got)
	}
}

// A code without a status would be answered as HTTP 0.
func TestError_EveryCodeHasAStatus(t *testing.T) {
	source, err := os.ReadFile("s3_server.go")
	if err != nil {
		t.Fatal(err)
	}
	codes := regexp.MustCompile(`(?:Code += |newCode\()"(\w+)"`).FindAllSubmatch(source, -1)
	if len(codes) != len(status) {
		t.Errorf("%d codes, %d statuses", len(codes), len(status))
	}
	for _, c := range codes {
		if status[Code(c[1])] < 400 {
			t.Errorf("%s has no status", c[1])
		}
	}
}

// TestDisk_FolderDeleted: a folder that somebody deletes is made again with the next draft, whoever comes first.
func TestDisk_FolderDeleted(t *testing.T) {
	d, err := OpenDisk(filepath.Join(t.TempDir(), "blobs"), 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(d.dir); err != nil {
		t.Fatal(err)
	}
	w, err := d.Create(3, 10)
	if err != nil {
		t.Fatal(err)
	}
	w.Close()
}

// pngOf is a PNG's header of that size.
func pngOf(width, height uint32) []byte {
	chunk := []byte("IHDR")
	chunk = binary.BigEndian.AppendUint32(chunk, width)
	chunk = append(binary.BigEndian.AppendUint32(chunk, height), 8, 2, 0, 0, 0)
	out := append([]byte("\x89PNG\r\n\x1a\n\x00\x00\x00\r"), chunk...)
	return binary.BigEndian.AppendUint32(out, crc32.ChecksumIEEE(chunk))
}

// A picture is what its bytes are, found within a bounded number of them.
func TestSniff(t *testing.T) {
	var photo, drawing bytes.Buffer
	if err := jpeg.Encode(&photo, image.NewGray(image.Rect(0, 0, 40, 30)), nil); err != nil {
		t.Fatal(err)
	}
	if err := png.Encode(&drawing, image.NewGray(image.Rect(0, 0, 40, 30))); err != nil {
		t.Fatal(err)
	}
	// As phones do: 300 kB of thumbnail and profile before the picture's size.
	app := append([]byte{0xff, 0xe2, 0xff, 0xff}, make([]byte, 65533)...)
	thumb := append([]byte{0xff, 0xd8}, bytes.Repeat(app, 5)...)
	thumb = append(thumb, photo.Bytes()[2:]...)
	portrait := append([]byte{0xff, 0xd8}, bytes.Repeat(app, 20)...) // 1.3 MB, in which the depth is
	portrait = append(portrait, photo.Bytes()[2:]...)
	ftyp := func(brands string) string { return "\x00\x00\x00" + string(rune(8+len(brands))) + "ftyp" + brands }
	for _, c := range []struct{ name, body, kind, flaw string }{
		{"a JPEG", photo.String(), "image/jpeg", ""},
		{"a JPEG that is cut after its header", photo.String()[:300] + "", "image/jpeg", "its header is broken"},
		{"a JPEG behind much else", string(thumb), "image/jpeg", ""},
		{"a JPEG behind the map of its depth", string(portrait), "image/jpeg", ""},
		{"a TIFF", "II*\x00\x08\x00\x00\x00", "image/tiff", ""},
		{"a JPEG whose size is nowhere", "\xff\xd8" + strings.Repeat(string(app), 9), "image/jpeg", "its header is broken"},
		{"three bytes of a JPEG", "\xff\xd8\xff", "image/jpeg", "its header is broken"},
		{"a PNG", drawing.String(), "image/png", ""},
		{"a PNG that would fill the memory", string(pngOf(60000, 60000)), "image/png", "it has 60000 × 60000 pixels (3600 megapixels); a picture has 268 megapixels at most, and 65535 pixels a side"},
		{"a PNG that is too long", string(pngOf(70000, 1)), "image/png", "it has 70000 × 1 pixels (0 megapixels); a picture has 268 megapixels at most, and 65535 pixels a side"},
		{"a PNG of nothing", string(pngOf(0, 9)), "image/png", "its header is broken"},
		{"a PNG with a wrong checksum", string(pngOf(9, 9)[:30]) + "abc", "image/png", "its header is broken"},
		{"a WebP", "RIFF\x24\x00\x00\x00WEBPVP8 " + "....", "image/webp", ""},
		{"an iPhone's picture", ftyp("heic\x00\x00\x00\x00mif1heic"), "image/heic", ""},
		{"a HEIC that says so second", ftyp("mif1\x00\x00\x00\x00mif1heic"), "image/heic", ""},
		{"a HEIF of something else", ftyp("mif1\x00\x00\x00\x00mif1"), "image/heif", ""},
		{"an AVIF", ftyp("avif\x00\x00\x00\x00avifmif1"), "image/avif", ""},
		{"a brand beyond its box", ftyp("isom\x00\x00\x00\x00")[:16] + "heic", "application/octet-stream", ""},
		{"a film", ftyp("mp42\x00\x00\x00\x00mp42"), "video/mp4", ""},
		{"a page", "<!DOCTYPE html><title>hi", "text/html", ""},
		{"a program", "\x7fELF\x02\x01\x01\x00", "application/octet-stream", ""},
		{"nothing", "", "application/octet-stream", "it is empty"},
	} {
		read := &counted{r: iotest.OneByteReader(strings.NewReader(c.body))}
		seen, err := Sniff(read)
		if seen.Kind != c.kind || seen.Flaw != c.flaw || err != nil {
			t.Errorf("%s: %+v %v, want %q %q", c.name, seen, err, c.kind, c.flaw)
		}
		if read.n > HeadSize {
			t.Errorf("%s: %d bytes were read", c.name, read.n)
		}
	}
	if _, err := Sniff(iotest.ErrReader(io.ErrClosedPipe)); err == nil {
		t.Error("a body that cannot be read is something")
	}
}

// FuzzSniff: whatever is uploaded, looking at it ends.
func FuzzSniff(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x18ftypheic\x00\x00\x00\x00mif1heic"))
	f.Add(pngOf(3, 4))
	f.Add([]byte("\xff\xd8\xff\xe0\x00\x10JFIF"))
	f.Fuzz(func(t *testing.T, body []byte) {
		if seen, err := Sniff(bytes.NewReader(body)); seen.Kind == "" || err != nil {
			t.Errorf("%+v %v", seen, err)
		}
	})
}

type counted struct {
	r io.Reader
	n int
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += n
	return n, err
}
