package jobbench

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"strconv"
	"strings"
)

const (
	previewSize = 30_000
	minSize     = 10_000
	maxSize     = 20_000_000

	// An image has a stamp every stampSpacing bytes, so that a block of another image is detected.
	firstStamp   = 2 << 10 // after the JPEG header
	stampSpacing = 32 << 10
	stampSize    = 2 * sha256.Size
)

// parseSize parses a photo size such as 300kB or 3MB.
func parseSize(text string) (int, error) {
	for suffix, unit := range map[string]float64{"kb": 1e3, "mb": 1e6} {
		number, found := strings.CutSuffix(strings.ToLower(text), suffix)
		value, err := strconv.ParseFloat(number, 64)
		if size := value * unit; found && err == nil && size >= minSize && size <= maxSize {
			return int(size), nil
		}
	}
	return 0, fmt.Errorf("invalid size %q: expected 10kB to 20MB, such as 300kB or 3MB", text)
}

// formatSize is the inverse of parseSize.
func formatSize(size int) string {
	if size >= 1e6 {
		return fmt.Sprintf("%gMB", float64(size)/1e6)
	}
	return fmt.Sprintf("%gkB", float64(size)/1e3)
}

// imageBuffer is a JPEG header followed by incompressible scan data. Stamping turns it into any
// image of its size, which is much cheaper than generating or hashing one.
type imageBuffer []byte

func newImageBuffer(size int) (imageBuffer, error) {
	var small bytes.Buffer
	if err := jpeg.Encode(&small, image.NewGray(image.Rect(0, 0, 64, 64)), nil); err != nil {
		return nil, err
	}
	const endOfImage = "\xff\xd9"
	data := make([]byte, size)
	headerSize := copy(data, bytes.TrimSuffix(small.Bytes(), []byte(endOfImage)))
	scan := data[headerSize : size-len(endOfImage)]
	_, _ = rand.NewChaCha8([32]byte{}).Read(scan) // never fails
	for i := 1; i < len(scan); i++ {
		if scan[i-1] == 0xff {
			scan[i] = 0 // as an encoder escapes it, so that it starts no marker
		}
	}
	copy(data[size-len(endOfImage):], endOfImage)
	return data, nil
}

// stamp returns the image with the given name. The result is valid until the next call.
func (b imageBuffer) stamp(name string) []byte {
	sum := sha256.Sum256([]byte(name))
	for at := firstStamp; at+stampSize+2 <= len(b); at += stampSpacing {
		b[at-1] = 0 // not 0xff, which would turn the stamp into a marker
		hex.Encode(b[at:], sum[:])
	}
	return b
}
