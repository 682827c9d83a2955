package thumbnail

import (
	"bytes"
	"image"
	"math"

	"github.com/bep/imagemeta"
	"golang.org/x/image/draw"
)

// expandVideoRange corrects the colors of a lossy WebP in place. Its samples have the range of
// BT.601 video, but image.YCbCr assumes the full range of JPEG, so black would be gray.
func expandVideoRange(img image.Image) {
	var planes *image.YCbCr
	switch img := img.(type) {
	case *image.YCbCr:
		planes = img
	case *image.NYCbCrA:
		planes = &img.YCbCr
	default: // lossless
		return
	}
	stretch(planes.Y, 16, 0, 255.0/219)
	stretch(planes.Cb, 128, 128, 255.0/224)
	stretch(planes.Cr, 128, 128, 255.0/224)
}

// stretch replaces each sample with (sample - from) * gain + to.
func stretch(samples []byte, from, to, gain float64) {
	var table [256]byte
	for i := range table {
		table[i] = byte(min(max(math.Round((float64(i)-from)*gain+to), 0), 255))
	}
	for i, sample := range samples {
		samples[i] = table[sample]
	}
}

// shrink scales an image down to fit a square, on a white background. It samples the image at up to
// four times the target size and then halves it, which averages the samples.
func shrink(img image.Image, side int) *image.RGBA {
	size := img.Bounds().Size()
	longer := max(size.X, size.Y)
	if longer > side {
		size = image.Pt(max(1, (size.X*side+longer/2)/longer), max(1, (size.Y*side+longer/2)/longer))
	}
	factor := 1
	for factor < 4 && 2*factor*side <= longer {
		factor *= 2
	}
	for {
		scaled := image.NewRGBA(image.Rectangle{Max: size.Mul(factor)})
		draw.Draw(scaled, scaled.Rect, image.White, image.Point{}, draw.Src)
		draw.ApproxBiLinear.Scale(scaled, scaled.Rect, img, img.Bounds(), draw.Over, nil)
		if factor == 1 {
			return scaled
		}
		img, factor = scaled, factor/2
	}
}

var metadataFormats = map[string]imagemeta.ImageFormat{"jpeg": imagemeta.JPEG, "png": imagemeta.PNG, "webp": imagemeta.WebP}

// orientationOf returns the EXIF orientation, from 1 to 8. It is 1 if the file has no readable one.
func orientationOf(file []byte, format string) int {
	orientation := 1
	_, _ = imagemeta.Decode(imagemeta.Options{ // broken metadata does not prevent a thumbnail
		R: bytes.NewReader(file), ImageFormat: metadataFormats[format], Sources: imagemeta.EXIF,
		ShouldHandleTag: func(tag imagemeta.TagInfo) bool { return tag.Tag == "Orientation" && tag.Namespace == "IFD0" },
		HandleTag: func(tag imagemeta.TagInfo) error {
			if value, ok := tag.Value.(uint16); ok && value >= 1 && value <= 8 {
				orientation = int(value)
			}
			return imagemeta.ErrStopWalking
		},
	})
	return orientation
}

// upright applies an EXIF orientation.
func upright(img *image.RGBA, orientation int) *image.RGBA {
	if orientation == 1 {
		return img
	}
	width, height := img.Rect.Dx(), img.Rect.Dy()
	mirror := orientation == 2 || orientation == 3 || orientation == 7 || orientation == 8
	flip := orientation == 3 || orientation == 4 || orientation == 6 || orientation == 7
	transpose := orientation >= 5
	bounds := img.Rect
	if transpose {
		bounds = image.Rect(0, 0, height, width)
	}
	out := image.NewRGBA(bounds)
	for y := range height {
		for x := range width {
			to := image.Pt(x, y)
			if mirror {
				to.X = width - 1 - x
			}
			if flip {
				to.Y = height - 1 - y
			}
			if transpose {
				to.X, to.Y = to.Y, to.X
			}
			out.SetRGBA(to.X, to.Y, img.RGBAAt(x, y))
		}
	}
	return out
}
