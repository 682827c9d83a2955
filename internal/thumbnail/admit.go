package thumbnail

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	_ "image/png" // registers the decoder

	_ "golang.org/x/image/webp" // registers the decoder

	"github.com/akfldk1028/stoker/internal/objects/imageinfo"
)

// admit checks a file without decoding any pixels, and returns how much memory decoding needs.
func admit(file []byte) (decodeBytes int64, err error) {
	config, format, err := image.DecodeConfig(bytes.NewReader(file))
	if err != nil {
		return 0, ErrUnsupported
	}
	var bitsPerPixel int64
	switch format {
	case "jpeg":
		bitsPerPixel = jpegBits(file)
	case "png":
		bitsPerPixel = pngBits(file)
	case "webp":
		bitsPerPixel = webpBits(file)
	default: // another package has registered its decoder
		return 0, ErrUnsupported
	}
	const padding = 32 // decoders round each side up to whole blocks
	width, height := int64(config.Width)+padding, int64(config.Height)+padding
	if width > MaxDecodeBytes*8/bitsPerPixel/height {
		return 0, fmt.Errorf("%w: it has %d × %d pixels", ErrTooLarge, config.Width, config.Height)
	}
	// A small JPEG with thousands of scans would take minutes.
	sight, err := imageinfo.Sniff(bytes.NewReader(file))
	if err != nil || sight.Flaw != "" {
		return 0, fmt.Errorf("%w: %s", ErrUnsupported, sight.Flaw)
	}
	return width * height * bitsPerPixel / 8, nil
}

// pngBits returns the bits per pixel that image/png allocates at most. Transparency makes even a
// gray image RGBA, and the passes of an interlaced image are separate images.
func pngBits(file []byte) int64 {
	const depthAt, interlaceAt = 24, 28 // in IHDR, which is the first chunk of a valid file
	if len(file) <= interlaceAt || string(file[12:16]) != "IHDR" {
		return 128
	}
	bits := int64(32)
	if file[depthAt] == 16 {
		bits *= 2
	}
	if file[interlaceAt] != 0 {
		bits *= 2
	}
	return bits
}

// webpBits returns the bits per pixel that x/image/webp allocates at most. A lossless image or
// alpha channel needs up to two RGBA buffers and its transforms.
func webpBits(file []byte) int64 {
	if string(file[12:16]) == "VP8 " {
		return 16
	}
	return 80
}

// jpegBits returns the bits per pixel that image/jpeg allocates at most.
func jpegBits(file []byte) int64 {
	const (
		rgbaBits        = 32
		progressiveCost = 5 // an int32 coefficient for each sample, and the sample
	)
	components, progressive := jpegFrame(file)
	bits, converted := int64(32), true // four components at full resolution
	switch len(components) {
	case 3:
		bits, converted = 8, false
	case 9:
		bits, converted = 24, components[0] == 'R' || declaresRGB(file)
		if luma := components[1]; components[4] == 0x11 && components[7] == 0x11 {
			switch luma { // the horizontal and the vertical sampling factor
			case 0x22:
				bits = 12
			case 0x21, 0x12:
				bits = 16
			}
		}
	}
	if progressive {
		bits *= progressiveCost
	}
	if converted {
		bits += rgbaBits
	}
	return bits
}

// jpegFrame returns the three bytes for each component in the frame header (ITU-T T.81, B.2.2). If
// the segments before it are irregular, a decoder may find another header, so it reports the most
// expensive case: unknown components, progressive.
func jpegFrame(file []byte) (components []byte, progressive bool) {
	const (
		sof0, sof2, dht = 0xc0, 0xc2, 0xc4
		dqt, dri        = 0xdb, 0xdd
		app0, comment   = 0xe0, 0xfe
		componentsAt    = 10
	)
	for rest := file[2:]; len(rest) > componentsAt && rest[0] == 0xff; {
		marker, size := rest[1], 2+int(binary.BigEndian.Uint16(rest[2:]))
		skippable := marker == dht || marker == dqt || marker == dri || marker >= app0 && marker <= comment
		switch {
		case size <= len(rest) && size > componentsAt && marker >= sof0 && marker <= sof2:
			return rest[componentsAt:size], marker == sof2
		case size > len(rest) || !skippable:
			return nil, true
		}
		rest = rest[size:]
	}
	return nil, true
}

// declaresRGB reports whether the file may have an Adobe segment without a color transform.
func declaresRGB(file []byte) bool {
	const transformAt = 6 // after the signature
	for {
		_, after, found := bytes.Cut(file, []byte("Adobe"))
		if !found || len(after) <= transformAt {
			return false
		}
		at := len(file) - len(after) - len("Adobe")
		if at >= 4 && file[at-3] == 0xee && after[transformAt] == 0 {
			return true
		}
		// Keep the end of the signature, which could be part of the next segment's marker and length.
		file = file[at+1:]
	}
}
