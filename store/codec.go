package store

import (
	"bytes"
	"encoding/binary"
	"math"
	"reflect"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/fxamacker/cbor/v2"
)

// The CBOR library defines the format. This file is a fast path for the types that rows and commands are made of: structs with
// numbered fields, integers, strings, slices, maps with string keys, and pointers. It gives the library's bytes and values. It
// leaves every other type, every input that it does not expect, and so every error to the library.

// Encode returns v in the core deterministic encoding of CBOR (RFC 8949, section 4.2.1).
func Encode(v any) ([]byte, error) {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	b, ok := appendValue((*buf)[:0], reflect.ValueOf(v))
	if !ok {
		return encoding.Marshal(v)
	}
	if cap(b) <= maxBuffer {
		*buf = b
	}
	return bytes.Clone(b), nil
}

// Decode does what mode.Unmarshal does. The mode must accept text that is not UTF-8. The value shares no memory with raw.
func Decode(mode cbor.DecMode, raw []byte, into any) error {
	if p := reflect.ValueOf(into); p.Kind() == reflect.Pointer && !p.IsNil() {
		// The library merges into a value that is not zero.
		if v := p.Elem(); v.IsZero() && layoutOf(v.Type()).decode(raw, v) {
			return nil
		}
	}
	return mode.Unmarshal(raw, into)
}

// The major types and simple values of CBOR.
const (
	cborUint, cborNegative, cborBytes, cborText, cborArray, cborMap = 0x00, 0x20, 0x40, 0x60, 0x80, 0xa0
	cborFalse, cborTrue, cborNull                                   = 0xf4, 0xf5, 0xf6
)

const (
	maxBuffer   = 256 << 10 // bytes of a buffer that is used again
	maxDepth    = 12        // of a type; it ends recursive types, and is below the library's default limit
	maxElements = 1 << 17   // of an array or map: the library's default limit
)

var (
	buffers = sync.Pool{New: func() any { return new([]byte) }}
	layouts sync.Map // reflect.Type → *layout
)

// layout is how values of one type are encoded.
type layout struct {
	kind   reflect.Kind // Int and Uint stand for all sizes; Invalid: the type is left to the library
	bytes  bool         // a slice or array of bytes
	elem   *layout
	fields []field // by ascending key
}

type field struct {
	*layout
	key                 uint64
	index               int
	omitEmpty, omitZero bool
}

func layoutOf(t reflect.Type) *layout {
	l, ok := layouts.Load(t)
	if !ok {
		l, _ = layouts.LoadOrStore(t, newLayout(t, 0))
	}
	return l.(*layout)
}

func newLayout(t reflect.Type, depth int) *layout {
	switch reflect.New(t).Interface().(type) {
	case cbor.Marshaler, cbor.Unmarshaler, interface{ IsZero() bool },
		interface{ MarshalBinary() ([]byte, error) }, interface{ UnmarshalBinary([]byte) error }:
		return &layout{}
	}
	switch k := t.Kind(); {
	case depth > maxDepth:
	case k == reflect.Bool, k == reflect.String, k == reflect.Interface:
		return &layout{kind: k}
	case k >= reflect.Int && k <= reflect.Int64:
		return &layout{kind: reflect.Int}
	case k >= reflect.Uint && k <= reflect.Uint64:
		return &layout{kind: reflect.Uint}
	case (k == reflect.Slice || k == reflect.Array) && t.Elem().Kind() == reflect.Uint8:
		if t.Elem() == reflect.TypeFor[byte]() {
			return &layout{kind: k, bytes: true}
		}
	case k == reflect.Pointer && (t.Elem().Kind() == reflect.Pointer || t.Elem().Kind() == reflect.Interface):
	case k == reflect.Slice, k == reflect.Pointer, k == reflect.Map && newLayout(t.Key(), depth).kind == reflect.String:
		return &layout{kind: k, elem: newLayout(t.Elem(), depth+1)}
	case k == reflect.Struct:
		return structLayout(t, depth)
	}
	return &layout{}
}

func structLayout(t reflect.Type, depth int) *layout {
	l := &layout{kind: reflect.Struct}
	taken := map[uint64]bool{}
	for i := range t.NumField() {
		sf := t.Field(i)
		number, options, _ := strings.Cut(sf.Tag.Get("cbor"), ",")
		key, err := strconv.ParseUint(number, 10, 31)
		f := field{key: key, index: i, omitEmpty: options == "keyasint,omitempty", omitZero: options == "keyasint,omitzero"}
		if err != nil || taken[key] || !sf.IsExported() || sf.Anonymous || options != "keyasint" && !f.omitEmpty && !f.omitZero {
			return &layout{}
		}
		f.layout, taken[key] = newLayout(sf.Type, depth+1), true
		if f.omitZero && f.kind != reflect.Struct {
			return &layout{}
		}
		l.fields = append(l.fields, f)
	}
	sort.Slice(l.fields, func(i, j int) bool { return l.fields[i].key < l.fields[j].key })
	return l
}

func appendValue(b []byte, v reflect.Value) (_ []byte, ok bool) {
	if !v.IsValid() {
		return append(b, cborNull), true
	}
	return layoutOf(v.Type()).append(b, v)
}

func appendHead(b []byte, major byte, n uint64) []byte {
	switch {
	case n < 24:
		return append(b, major|byte(n))
	case n <= math.MaxUint8:
		return append(b, major|24, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, major|25), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, major|26), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, major|27), n)
}

func appendText(b []byte, s string) []byte {
	return append(appendHead(b, cborText, uint64(len(s))), s...)
}

// append encodes v; ok is false if v holds something that is left to the library.
func (l *layout) append(b []byte, v reflect.Value) (_ []byte, ok bool) {
	switch l.kind {
	case reflect.Invalid:
		return b, false
	case reflect.Bool:
		if v.Bool() {
			return append(b, cborTrue), true
		}
		return append(b, cborFalse), true
	case reflect.Int:
		n := v.Int()
		if n < 0 {
			return appendHead(b, cborNegative, uint64(^n)), true
		}
		return appendHead(b, cborUint, uint64(n)), true
	case reflect.Uint:
		return appendHead(b, cborUint, v.Uint()), true
	case reflect.String:
		return appendText(b, v.String()), true
	case reflect.Struct:
		return l.appendStruct(b, v)
	case reflect.Array:
		b = appendHead(b, cborBytes, uint64(v.Len()))
		for i := range v.Len() {
			b = append(b, byte(v.Index(i).Uint()))
		}
		return b, true
	}
	switch {
	case v.IsNil():
		return append(b, cborNull), true
	case l.kind == reflect.Interface:
		return appendValue(b, v.Elem())
	case l.kind == reflect.Pointer:
		return l.elem.append(b, v.Elem())
	case l.kind == reflect.Map:
		return l.appendMap(b, v)
	case l.bytes:
		return append(appendHead(b, cborBytes, uint64(v.Len())), v.Bytes()...), true
	}
	b, ok = appendHead(b, cborArray, uint64(v.Len())), true
	for i := 0; ok && i < v.Len(); i++ {
		b, ok = l.elem.append(b, v.Index(i))
	}
	return b, ok
}

func (l *layout) appendStruct(b []byte, v reflect.Value) (_ []byte, ok bool) {
	start, n := len(b), uint64(0)
	b = append(b, 0) // the head, once the fields are counted
	for i := range l.fields {
		f := &l.fields[i]
		fv := v.Field(f.index)
		if f.omitEmpty && f.empty(fv) || f.omitZero && fv.IsZero() {
			continue
		}
		if b, ok = f.append(appendHead(b, cborUint, f.key), fv); !ok {
			return b, false
		}
		n++
	}
	head := appendHead(make([]byte, 0, 9), cborMap, n)
	if len(head) > 1 {
		b = append(b, head[1:]...)
		copy(b[start+len(head):], b[start+1:])
	}
	copy(b[start:], head)
	return b, true
}

// empty reports whether omitempty leaves v out.
func (l *layout) empty(v reflect.Value) bool {
	switch l.kind {
	case reflect.Invalid:
		return false // append refuses it
	case reflect.String, reflect.Slice, reflect.Array, reflect.Map:
		return v.Len() == 0
	case reflect.Struct:
		for _, f := range l.fields {
			if !f.omitEmpty || !f.empty(v.Field(f.index)) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}

func (l *layout) appendMap(b []byte, v reflect.Value) (_ []byte, ok bool) {
	n := v.Len()
	if b = appendHead(b, cborMap, uint64(n)); n == 0 {
		return b, true
	}
	key, val := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	start, pairs := len(b), make([]string, 0, 8)
	for it := v.MapRange(); it.Next(); {
		key.SetIterKey(it)
		val.SetIterValue(it)
		if b, ok = l.elem.append(appendText(b, key.String()), val); !ok || n == 1 {
			return b, ok
		}
		pairs, b = append(pairs, string(b[start:])), b[:start]
	}
	sort.Strings(pairs) // no encoded key is the prefix of another, so the keys decide
	for _, p := range pairs {
		b = append(b, p...)
	}
	return b, true
}

// decode fills the zero value v. If it reports false, v is zero again and the library must decide.
func (l *layout) decode(raw []byte, v reflect.Value) bool {
	d := decoder{raw: raw}
	if d.value(l, v) && d.at == len(raw) {
		return true
	}
	v.SetZero()
	return false
}

// decoder reads what layout.append writes. Its methods report false for anything else.
type decoder struct {
	raw []byte
	at  int
}

func (d *decoder) head() (major byte, n uint64, ok bool) {
	if d.at >= len(d.raw) {
		return 0, 0, false
	}
	first := d.raw[d.at]
	d.at++
	major, n = first&0xe0, uint64(first&0x1f)
	if n < 24 {
		return major, n, true
	}
	b, ok := d.take(1 << (n - 24))
	if !ok || n > 27 || major > cborMap {
		return 0, 0, false
	}
	n = 0
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	return major, n, true
}

func (d *decoder) take(n uint64) ([]byte, bool) {
	if n > uint64(len(d.raw)-d.at) {
		return nil, false
	}
	d.at += int(n)
	return d.raw[d.at-int(n) : d.at], true
}

func (d *decoder) value(l *layout, v reflect.Value) bool {
	start := d.at
	major, n, ok := d.head()
	if !ok {
		return false
	}
	switch first := d.raw[start]; {
	case l.kind == reflect.Int && major <= cborNegative && n <= math.MaxInt64:
		if major == cborNegative {
			n = ^n
		}
		v.SetInt(int64(n))
		return v.Int() == int64(n)
	case l.kind == reflect.String && major == cborText:
		b, ok := d.take(n)
		v.SetString(string(b))
		return ok
	case l.kind == reflect.Uint && major == cborUint:
		v.SetUint(n)
		return v.Uint() == n
	case l.kind == reflect.Struct && major == cborMap:
		return d.fields(l.fields, v, n)
	case l.kind == reflect.Bool:
		v.SetBool(first == cborTrue)
		return first == cborTrue || first == cborFalse
	case first == cborNull:
		return l.kind == reflect.Pointer || l.kind == reflect.Slice || l.kind == reflect.Map
	case l.kind == reflect.Pointer:
		d.at = start
		v.Set(reflect.New(v.Type().Elem()))
		return d.value(l.elem, v.Elem())
	case l.bytes:
		b, ok := d.take(n)
		if l.kind == reflect.Slice {
			v.SetBytes(bytes.Clone(b))
		} else {
			copy(v.Bytes(), b)
		}
		return ok && major == cborBytes && len(b) == v.Len()
	case n > uint64(min(len(d.raw)-d.at, maxElements)): // before anything of that size is allocated
	case l.kind == reflect.Slice && major == cborArray:
		return d.elements(l.elem, v, int(n))
	case l.kind == reflect.Map && major == cborMap:
		return d.pairs(l.elem, v, int(n))
	}
	return false
}

// fields takes known keys in ascending order, and so none twice.
func (d *decoder) fields(fields []field, v reflect.Value, n uint64) bool {
	for range n {
		major, key, ok := d.head()
		for len(fields) > 0 && fields[0].key != key {
			fields = fields[1:]
		}
		if !ok || major != cborUint || len(fields) == 0 || !d.value(fields[0].layout, v.Field(fields[0].index)) {
			return false
		}
		fields = fields[1:]
	}
	return true
}

func (d *decoder) elements(elem *layout, v reflect.Value, n int) bool {
	v.Grow(max(n, 1)) // empty is not nil
	v.SetLen(n)
	v.SetCap(n) // two appends to copies of it must not share memory
	for i := range n {
		if !d.value(elem, v.Index(i)) {
			return false
		}
	}
	return true
}

func (d *decoder) pairs(elem *layout, v reflect.Value, n int) bool {
	v.Set(reflect.MakeMapWithSize(v.Type(), n))
	key, val := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	for range n {
		val.SetZero()
		if !d.value(&layout{kind: reflect.String}, key) || !d.value(elem, val) {
			return false
		}
		v.SetMapIndex(key, val)
	}
	return v.Len() == n // or a key came twice
}
