package blobstore

import (
	"crypto/fips140"
	"crypto/md5"
	"hash"
	"io"
	"sync"

	md5simd "github.com/minio/md5-simd"
)

// One MD5 cannot be computed in parallel, but AVX2 computes those of eight uploads at once. md5simd does that on a goroutine of its own,
// so a single upload gains, too: it writes and computes SHA-256 meanwhile. Without AVX2 it is crypto/md5.
const (
	laneBlock = 32 << 10 // what md5simd hashes of each upload in one round
	laneLeast = 1 << 20  // a smaller upload is hashed in place
	mostLanes = 128      // and so is one that finds all in use
)

var (
	md5Server = sync.OnceValue(md5simd.NewServer)

	// idleLanes keeps them for good: md5simd 1.1.2 never frees a hasher that is closed.
	idleLanes = sync.OnceValue(func() chan *lane {
		idle := make(chan *lane, mostLanes)
		for range mostLanes {
			idle <- new(lane)
		}
		return idle
	})
)

// lane is the MD5 of one upload. It passes on whole blocks only. Uneven ones leave vector lanes idle, and md5simd takes two of its 48
// buffers for each, one after the other, which many uploads at once could turn into a deadlock.
type lane struct {
	hash NonFIPSHash
	rest []byte // less than a block
}

func (l *lane) Write(p []byte) (int, error) {
	size := len(p)
	for len(p) > 0 {
		n := min(len(p), laneBlock-len(l.rest))
		if n == laneBlock {
			l.hash.Write(p[:n])
		} else if l.rest = append(l.rest, p[:n]...); len(l.rest) == laneBlock {
			l.flush()
		}
		p = p[n:]
	}
	return size, nil
}

func (l *lane) flush() {
	l.hash.Write(l.rest)
	l.rest = l.rest[:0]
}

func (l *lane) finish() []byte {
	defer func() { idleLanes() <- l }()
	l.flush()
	return l.hash.Sum(nil)
}

// md5Hasher computes one MD5. Call finish exactly once: it returns the sum and frees the lane.
type md5Hasher interface {
	io.Writer
	finish() []byte
}

// newMD5Hasher uses a vector lane if one is wanted and idle.
func newMD5Hasher(wantLane bool) md5Hasher {
	if wantLane {
		select {
		case l := <-idleLanes():
			if l.rest == nil {
				l.hash, l.rest = NonFIPSHash{md5Server().NewHash()}, make([]byte, 0, laneBlock)
			}
			l.hash.Reset()
			return l
		default:
		}
	}
	return scalarMD5{NonFIPSHash{md5.New()}}
}

type scalarMD5 struct{ NonFIPSHash }

func (h scalarMD5) finish() []byte { return h.Sum(nil) }

// copyWithETag is copyWhole, and returns the body's MD5: S3's ETag of what is uploaded in one piece.
func copyWithETag(w io.Writer, body io.Reader, size int64) ([]byte, error) {
	h := newMD5Hasher(size >= laneLeast)
	err := copyWhole(io.MultiWriter(h, w), body, size)
	return h.finish(), err
}

// NonFIPSHash is a hash that S3's clients compare, and that nobody here trusts: it is made also where GODEBUG has fips140=only.
type NonFIPSHash struct{ hash.Hash }

func (l NonFIPSHash) Write(p []byte) (n int, err error) {
	fips140.WithoutEnforcement(func() { n, err = l.Hash.Write(p) })
	return n, err
}

func (l NonFIPSHash) Sum(b []byte) (sum []byte) {
	fips140.WithoutEnforcement(func() { sum = l.Hash.Sum(b) })
	return sum
}
