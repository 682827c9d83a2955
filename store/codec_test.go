package store

import (
	"bytes"
	"reflect"
	"testing"
	"time"
	"unsafe"

	"github.com/fxamacker/cbor/v2"
	"pgregory.net/rapid"
)

type sparse struct {
	N int8   `cbor:"1,keyasint,omitempty"`
	S string `cbor:"300,keyasint,omitempty"`
}

// motley has everything that the fast path takes.
type motley struct {
	Last   bool              `cbor:"70000,keyasint"`
	Int    int64             `cbor:"0,keyasint"`
	Small  uint16            `cbor:"2,keyasint,omitempty"`
	Big    uint64            `cbor:"3,keyasint"`
	Bytes  []byte            `cbor:"4,keyasint"`
	Array  [3]byte           `cbor:"5,keyasint,omitempty"`
	List   []*sparse         `cbor:"6,keyasint"`
	Ints   []int             `cbor:"7,keyasint,omitempty"`
	Map    map[string]sparse `cbor:"24,keyasint"`
	Lists  map[Key][]string  `cbor:"25,keyasint,omitempty"`
	Empty  sparse            `cbor:"26,keyasint,omitempty"`
	Zero   sparse            `cbor:"27,keyasint,omitzero"`
	Word   int32             `cbor:"29,keyasint,omitempty"`
	Counts map[string]int    `cbor:"8,keyasint"`
	Times  map[string]uint64 `cbor:"9,keyasint,omitempty"`
	Plain  int               `cbor:"10,keyasint,omitempty"`
	Flag   bool              `cbor:"30,keyasint,omitempty"`
	Number *int              `cbor:"28,keyasint,omitempty"`
}

// decodesAlike fails unless Decode does what the library does, errors and what they leave behind included.
func decodesAlike(t interface{ Fatalf(string, ...any) }, raw []byte) {
	strict, _ := cbor.DecOptions{DupMapKey: cbor.DupMapKeyEnforcedAPF, UTF8: cbor.UTF8DecodeInvalid}.DecMode()
	for _, mode := range []cbor.DecMode{decoding, strict} {
		var got, want motley
		scratch := bytes.Clone(raw)
		err, wantErr := Decode(mode, scratch, &got), mode.Unmarshal(raw, &want)
		clear(scratch)
		if (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Fatalf("%x is %#v, %v; the library says %#v, %v", raw, got, err, want, wantErr)
		}
	}
}

func TestCodec_IsTheLibrarys(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := rapid.Make[motley]().Draw(t, "value")
		want, err := encoding.Marshal(v)
		must(t, err)
		raw, fast := appendValue(nil, v)
		if !fast || !bytes.Equal(raw, want) {
			t.Fatalf("encoded %x (%v), the library %x", raw, fast, want)
		}
		if !layoutOf(reflect.TypeOf(v)).decode(raw, unsafe.Pointer(new(motley))) {
			t.Fatalf("%x was left to the library", raw)
		}
		decodesAlike(t, raw)
		for range 10 {
			damaged, at := bytes.Clone(raw), rapid.IntRange(0, len(raw)-1).Draw(t, "at")
			damaged[at] = rapid.Byte().Draw(t, "byte")
			decodesAlike(t, damaged)
			decodesAlike(t, raw[:at])
		}
	})
}

func TestCodec_LeavesOtherTypesToTheLibrary(t *testing.T) {
	type chain struct {
		Next  *chain  `cbor:"1,keyasint,omitempty"`
		Float float64 `cbor:"2,keyasint,omitempty"`
	}
	for _, v := range []any{
		nil, 1.5, time.Unix(7, 0), cbor.RawMessage{1}, map[int]int{2: 1, 1: 2}, [2]int{1, 2}, struct{ A int }{1}, chain{Next: &chain{}},
		map[string]any{"bb": []string{"x"}, "c": nil, "a": -1, "d": []byte{}}, []any{0.5}, motley{},
		&motley{}, (*motley)(nil), new(time.Unix(7, 0)), new(new(1)), new(any("x")), int64(-300), map[string]any{"a": 0.5, "b": 1},
	} {
		got, err := Encode(v)
		must(t, err)
		if want, _ := encoding.Marshal(v); !bytes.Equal(got, want) {
			t.Errorf("%#v is %x, the library says %x", v, got, want)
		}
	}
}

func FuzzCodec(f *testing.F) {
	full, _ := Encode(motley{Int: -300, Counts: map[string]int{"a": -1}, Times: map[string]uint64{"a": 1 << 63}, Bytes: []byte{}, List: []*sparse{nil, {N: 1}}, Map: map[string]sparse{"a": {S: "\xff"}, "b": {}}, Number: new(0)})
	f.Add(full)
	f.Add([]byte("\xa2\x00\x01\x00\x02"))                 // a field twice
	f.Add([]byte("\xa1\x18\x18\xa2\x61a\xa0\x61a\xa0"))   // a key twice
	f.Add([]byte("\xa1\x02\x1a\x00\x01\x00\x00"))         // too large for its field
	f.Add([]byte("\xa1\x06\x9a\xff\xff\xff\xff\x00\x00")) // a list longer than the input
	f.Fuzz(func(t *testing.T, raw []byte) { decodesAlike(t, raw) })
}
