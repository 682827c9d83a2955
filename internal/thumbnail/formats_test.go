package thumbnail

import (
	"errors"
	"image/color"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// variants are files that Go cannot encode. Pillow wrote them. Each has three squares of 32 pixels:
// black, white and red.
var variants = []string{"lossy.webp", "lossless.webp", "alpha.webp", "progressive.jpg", "cmyk.jpg", "animated.png"}

func readVariant(t *testing.T, name string) []byte {
	t.Helper()
	file, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestRender_KeepsColors(t *testing.T) {
	near := func(a, b uint8) bool { return max(a, b)-min(a, b) <= 5 }
	for _, name := range variants {
		img := decodeThumbnail(t, readVariant(t, name), 96)
		for i, want := range []color.RGBA{{0, 0, 0, 255}, {255, 255, 255, 255}, {200, 40, 40, 255}} {
			got := color.RGBAModel.Convert(img.At(32*i+16, 16)).(color.RGBA)
			if !near(got.R, want.R) || !near(got.G, want.G) || !near(got.B, want.B) {
				t.Errorf("%s: square %d is %v, want %v", name, i, got, want)
			}
		}
	}
}

func TestRender_SurvivesDamage(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, name := range variants {
		file := readVariant(t, name)
		for range 25 {
			at := random.IntN(len(file))
			changed := slices.Clone(file)
			changed[at] ^= 1 << random.IntN(8)
			for _, damaged := range [][]byte{file[:at], changed} {
				_, err := renderFile(t.Context(), damaged, 32)
				if err != nil && !errors.Is(err, ErrUnsupported) && !errors.Is(err, ErrTooLarge) {
					t.Errorf("%s, damaged at byte %d: %v", name, at, err)
				}
			}
		}
	}
}
