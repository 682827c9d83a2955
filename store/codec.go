package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"unsafe"

	"github.com/fxamacker/cbor/v2"
)

// The CBOR library defines the format. This file is a fast path for the types that rows and commands are made of: structs with
// numbered fields, integers, strings, slices, maps with string keys, and pointers. It gives the library's bytes and values. It
// leaves every other type, every input that it does not expect, and so every error to the library. Fields are reached by
// their offsets, since reflect.Value.Field costs more than encoding them.

// Encode returns v in the core deterministic encoding of CBOR (RFC 8949, section 4.2.1).
func Encode(v any) ([]byte, error) { return anyLayout.encode(unsafe.Pointer(&v)) }

func (l *layout) encode(p unsafe.Pointer) ([]byte, error) {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	b, ok := l.append((*buf)[:0], p)
	if !ok {
		return encoding.Marshal(l.at(p).Interface())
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
		if v := p.Elem(); v.IsZero() && layoutOf(v.Type()).decode(raw, p.UnsafePointer()) {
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
	maxShared   = 512       // bytes of an input whose strings share one copy of it: each keeps all of that alive
	maxElements = 1 << 17   // of an array or map: the library's default limit
)

var (
	buffers = sync.Pool{New: func() any { return new([]byte) }}
	layouts sync.Map // reflect.Type → *layout

	anyLayout, textLayout = layoutOf(reflect.TypeFor[any]()), layoutOf(reflect.TypeFor[string]())
)

// layout is how values of one type are encoded.
type layout struct {
	kind   reflect.Kind // Int and Uint stand for all sizes; Invalid: the type is left to the library
	bytes  bool         // a slice or array of bytes
	elem   *layout
	fields []field // by ascending key
	size   uintptr
	typ    reflect.Type
}

// at is the value that p points to.
func (l *layout) at(p unsafe.Pointer) reflect.Value { return reflect.NewAt(l.typ, p).Elem() }

// sliceAt returns a slice of any type as one of bytes. Only its length and its address may be used.
func sliceAt(p unsafe.Pointer) []byte { return *(*[]byte)(p) }

func (l *layout) element(slice unsafe.Pointer, i int) unsafe.Pointer {
	return unsafe.Add(unsafe.Pointer(unsafe.SliceData(sliceAt(slice))), uintptr(i)*l.elem.size)
}

// load returns an integer of any size, with its sign extended if it has one.
func (l *layout) load(p unsafe.Pointer) (n uint64) {
	switch l.size {
	case 8:
		return *(*uint64)(p)
	case 4:
		n = uint64(*(*uint32)(p))
	case 2:
		n = uint64(*(*uint16)(p))
	default:
		n = uint64(*(*uint8)(p))
	}
	if shift := 64 - 8*l.size; l.kind == reflect.Int {
		return uint64(int64(n<<shift) >> shift)
	}
	return n
}

// store sets an integer of any size, and reports whether n fits.
func (l *layout) store(p unsafe.Pointer, n uint64) bool {
	switch l.size {
	case 8:
		*(*uint64)(p) = n
	case 4:
		*(*uint32)(p) = uint32(n)
	case 2:
		*(*uint16)(p) = uint16(n)
	default:
		*(*uint8)(p) = uint8(n)
	}
	return l.size == 8 || l.load(p) == n
}

type field struct {
	*layout
	key                 uint64
	offset              uintptr
	omitEmpty, omitZero bool
	word, text          bool // an integer of 64 bits, a string: most fields are one of the two, and take no call of their own
}

func layoutOf(t reflect.Type) *layout {
	l, ok := layouts.Load(t)
	if !ok {
		l, _ = layouts.LoadOrStore(t, newLayout(t, 0))
	}
	return l.(*layout)
}

func newLayout(t reflect.Type, depth int) *layout {
	l := shapeOf(t, depth)
	l.typ, l.size = t, t.Size()
	return l
}

func shapeOf(t reflect.Type, depth int) *layout {
	switch reflect.New(t).Interface().(type) {
	case cbor.Marshaler, cbor.Unmarshaler, interface{ IsZero() bool },
		interface{ MarshalBinary() ([]byte, error) }, interface{ UnmarshalBinary([]byte) error }:
		return &layout{}
	}
	switch k := t.Kind(); {
	case depth > maxDepth:
	case k == reflect.Bool, k == reflect.String, t == reflect.TypeFor[any]():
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
		f := field{key: key, offset: sf.Offset, omitEmpty: options == "keyasint,omitempty", omitZero: options == "keyasint,omitzero"}
		if err != nil || taken[key] || !sf.IsExported() || sf.Anonymous || options != "keyasint" && !f.omitEmpty && !f.omitZero {
			return &layout{}
		}
		f.layout, taken[key] = newLayout(sf.Type, depth+1), true
		if f.omitZero && f.kind != reflect.Struct {
			return &layout{}
		}
		f.word, f.text = (f.kind == reflect.Int || f.kind == reflect.Uint) && f.size == 8, f.kind == reflect.String
		l.fields = append(l.fields, f)
	}
	sort.Slice(l.fields, func(i, j int) bool { return l.fields[i].key < l.fields[j].key })
	return l
}

func appendValue(b []byte, v any) (_ []byte, ok bool) {
	switch v := v.(type) {
	case nil:
		return append(b, cborNull), true
	case string:
		return appendText(b, v), true
	case int:
		return appendInt(b, int64(v)), true
	case int64:
		return appendInt(b, v), true
	}
	if p := reflect.ValueOf(v); p.Kind() == reflect.Pointer && !p.IsNil() {
		if l := layoutOf(p.Type()); l.kind == reflect.Pointer {
			return l.elem.append(b, p.UnsafePointer())
		}
	}
	addressable := reflect.New(reflect.TypeOf(v))
	addressable.Elem().Set(reflect.ValueOf(v))
	return layoutOf(reflect.TypeOf(v)).append(b, addressable.UnsafePointer())
}

func appendHead(b []byte, major byte, n uint64) []byte {
	if n < 24 {
		return append(b, major|byte(n))
	}
	return appendLongHead(b, major, n)
}

func appendLongHead(b []byte, major byte, n uint64) []byte {
	switch {
	case n <= math.MaxUint8:
		return append(b, major|24, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, major|25), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, major|26), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, major|27), n)
}

func appendInt(b []byte, n int64) []byte {
	if n < 0 {
		return appendHead(b, cborNegative, ^uint64(n))
	}
	return appendHead(b, cborUint, uint64(n))
}

func appendText(b []byte, s string) []byte {
	return append(appendHead(b, cborText, uint64(len(s))), s...)
}

// append encodes what p points to; ok is false if that holds something that is left to the library.
func (l *layout) append(b []byte, p unsafe.Pointer) (_ []byte, ok bool) {
	switch l.kind {
	case reflect.Invalid:
		return b, false
	case reflect.Bool:
		return append(b, cborFalse+byte(l.load(p))), true
	case reflect.Int:
		return appendInt(b, int64(l.load(p))), true
	case reflect.Uint:
		return appendHead(b, cborUint, l.load(p)), true
	case reflect.String:
		return appendText(b, *(*string)(p)), true
	case reflect.Struct:
		return l.appendStruct(b, p)
	case reflect.Array:
		return append(appendHead(b, cborBytes, uint64(l.size)), unsafe.Slice((*byte)(p), l.size)...), true
	case reflect.Interface:
		return appendValue(b, *(*any)(p))
	}
	switch to := *(*unsafe.Pointer)(p); { // a pointer, a map and a slice begin with one
	case to == nil:
		return append(b, cborNull), true
	case l.kind == reflect.Pointer:
		return l.elem.append(b, to)
	case l.kind == reflect.Map:
		return l.appendMap(b, l.at(p))
	}
	n := len(sliceAt(p))
	if l.bytes {
		return append(appendHead(b, cborBytes, uint64(n)), *(*[]byte)(p)...), true
	}
	b, ok = appendHead(b, cborArray, uint64(n)), true
	for i := 0; ok && i < n; i++ {
		b, ok = l.elem.append(b, l.element(p, i))
	}
	return b, ok
}

func (l *layout) appendStruct(b []byte, p unsafe.Pointer) (_ []byte, ok bool) {
	start, n := len(b), uint64(0)
	b = append(b, 0) // the head, once the fields are counted
	for i := range l.fields {
		f := &l.fields[i]
		fv := unsafe.Add(p, f.offset)
		switch {
		case f.word && *(*int64)(fv) >= 0:
			if f.omitEmpty && *(*uint64)(fv) == 0 {
				continue
			}
			b = appendHead(appendHead(b, cborUint, f.key), cborUint, *(*uint64)(fv))
		case f.text:
			if f.omitEmpty && *(*string)(fv) == "" {
				continue
			}
			b = appendText(appendHead(b, cborUint, f.key), *(*string)(fv))
		case f.omitEmpty && f.empty(fv) || f.omitZero && f.at(fv).IsZero():
			continue
		default:
			if b, ok = f.append(appendHead(b, cborUint, f.key), fv); !ok {
				return b, false
			}
		}
		n++
	}
	if n < 24 {
		b[start] = cborMap | byte(n)
		return b, true
	}
	head := appendHead(make([]byte, 0, 9), cborMap, n)
	b = append(b, head[1:]...)
	copy(b[start+len(head):], b[start+1:])
	copy(b[start:], head)
	return b, true
}

// empty reports whether omitempty leaves the value out.
func (l *layout) empty(p unsafe.Pointer) bool {
	switch l.kind {
	case reflect.Invalid:
		return false // append refuses it
	case reflect.String:
		return *(*string)(p) == ""
	case reflect.Slice:
		return len(sliceAt(p)) == 0
	case reflect.Array:
		return l.size == 0
	case reflect.Interface:
		return *(*any)(p) == nil
	case reflect.Pointer, reflect.Map:
		return *(*unsafe.Pointer)(p) == nil || l.kind == reflect.Map && l.at(p).Len() == 0
	case reflect.Struct:
		for _, f := range l.fields {
			if !f.omitEmpty || !f.empty(unsafe.Add(p, f.offset)) {
				return false
			}
		}
		return true
	}
	return l.load(p) == 0
}

func (l *layout) appendMap(b []byte, v reflect.Value) (_ []byte, ok bool) {
	n := v.Len()
	if b = appendHead(b, cborMap, uint64(n)); n == 0 {
		return b, true
	}
	switch m := v.Interface().(type) {
	case map[string]any:
		return appendPairs(b, m, appendValue)
	case map[string]int:
		return appendPairs(b, m, func(b []byte, n int) ([]byte, bool) { return appendInt(b, int64(n)), true })
	case map[string]uint64:
		return appendPairs(b, m, func(b []byte, n uint64) ([]byte, bool) { return appendHead(b, cborUint, n), true })
	}
	key, val := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	start, pairs := len(b), make([]string, 0, 8)
	for it := v.MapRange(); it.Next(); {
		key.SetIterKey(it)
		val.SetIterValue(it)
		if b, ok = l.elem.append(appendText(b, key.String()), unsafe.Pointer(val.UnsafeAddr())); !ok || n == 1 {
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

// appendPairs encodes the maps of the busiest rows without reflection.
func appendPairs[V any](b []byte, m map[string]V, value func([]byte, V) ([]byte, bool)) (_ []byte, ok bool) {
	keys := make([]string, 0, 8)
	for k := range m {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) }) // as their encodings sort
	for _, k := range keys {
		if b, ok = value(appendText(b, k), m[k]); !ok {
			break
		}
	}
	return b, ok
}

// decode fills the zero value at p. If it reports false, that is zero again and the library must decide.
func (l *layout) decode(raw []byte, p unsafe.Pointer) bool {
	d := decoder{raw: raw}
	if d.value(l, p) && d.at == len(raw) {
		return true
	}
	l.at(p).SetZero()
	return false
}

// decoder reads what layout.append writes. Its methods report false for anything else.
type decoder struct {
	raw    []byte
	at     int
	shared string // raw, once a string was cut from it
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
	if n == 27 {
		return major, binary.BigEndian.Uint64(b), true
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

func (d *decoder) text(n uint64) (string, bool) {
	b, ok := d.take(n)
	if len(b) == 0 || len(d.raw) > maxShared {
		return string(b), ok
	}
	if d.shared == "" {
		d.shared = string(d.raw)
	}
	return d.shared[d.at-len(b) : d.at], true
}

func (d *decoder) value(l *layout, p unsafe.Pointer) bool {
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
		return l.store(p, n)
	case l.kind == reflect.String && major == cborText:
		*(*string)(p), ok = d.text(n)
		return ok
	case l.kind == reflect.Uint && major == cborUint:
		return l.store(p, n)
	case l.kind == reflect.Struct && major == cborMap:
		return d.fields(l.fields, p, n)
	case l.kind == reflect.Bool:
		*(*bool)(p) = first == cborTrue
		return first == cborTrue || first == cborFalse
	case first == cborNull:
		return l.kind == reflect.Pointer || l.kind == reflect.Slice || l.kind == reflect.Map
	case l.kind == reflect.Pointer:
		d.at = start
		*(*unsafe.Pointer)(p) = reflect.New(l.elem.typ).UnsafePointer()
		return d.value(l.elem, *(*unsafe.Pointer)(p))
	case l.bytes:
		b, ok := d.take(n)
		if l.kind == reflect.Slice {
			*(*[]byte)(p) = bytes.Clone(b)
		} else {
			copy(unsafe.Slice((*byte)(p), l.size), b)
		}
		return ok && major == cborBytes && (l.kind == reflect.Slice || len(b) == int(l.size))
	case n > uint64(min(len(d.raw)-d.at, maxElements)): // before anything of that size is allocated
	case l.kind == reflect.Slice && major == cborArray:
		return d.elements(l, p, int(n))
	case l.kind == reflect.Map && major == cborMap:
		return d.pairs(l.elem, l.at(p), int(n))
	}
	return false
}

// fields takes known keys in ascending order, and so none twice.
func (d *decoder) fields(fields []field, p unsafe.Pointer, n uint64) bool {
	for range n {
		key := uint64(0)
		if d.at < len(d.raw) && d.raw[d.at] < 24 {
			key = uint64(d.raw[d.at])
			d.at++
		} else if major, long, ok := d.head(); ok && major == cborUint {
			key = long
		} else {
			return false
		}
		for len(fields) > 0 && fields[0].key != key {
			fields = fields[1:]
		}
		if len(fields) == 0 || d.at >= len(d.raw) {
			return false
		}
		f, rest := &fields[0], d.raw[d.at:]
		switch fv := unsafe.Add(p, f.offset); {
		case f.word && rest[0] < 24:
			*(*uint64)(fv) = uint64(rest[0])
			d.at++
		case f.word && rest[0] == 27 && len(rest) > 8 && rest[1] < 0x80:
			*(*uint64)(fv) = binary.BigEndian.Uint64(rest[1:])
			d.at += 9
		case !d.value(f.layout, fv):
			return false
		}
		fields = fields[1:]
	}
	return true
}

func (d *decoder) elements(l *layout, p unsafe.Pointer, n int) bool {
	v := l.at(p)
	v.Grow(max(n, 1)) // empty is not nil
	v.SetLen(n)
	v.SetCap(n) // two appends to copies of it must not share memory
	for i := range n {
		if !d.value(l.elem, l.element(p, i)) {
			return false
		}
	}
	return true
}

// decodeCounts is pairs for the maps of the busiest rows, without reflection.
func decodeCounts[N int | uint64](d *decoder, into *map[string]N, n int) bool {
	*into = make(map[string]N, n)
	for range n {
		major, size, ok := d.head()
		key, whole := d.text(size)
		sign, count, counted := d.head()
		if !ok || !whole || !counted || major != cborText || sign > cborNegative {
			return false
		}
		v := N(count)
		if v < 0 || uint64(v) != count || sign == cborNegative && ^v >= 0 {
			return false
		}
		if sign == cborNegative {
			v = ^v
		}
		(*into)[key] = v
	}
	return len(*into) == n
}

func (d *decoder) pairs(elem *layout, v reflect.Value, n int) bool {
	switch v.Type() {
	case reflect.TypeFor[map[string]int]():
		return decodeCounts(d, (*map[string]int)(unsafe.Pointer(v.UnsafeAddr())), n)
	case reflect.TypeFor[map[string]uint64]():
		return decodeCounts(d, (*map[string]uint64)(unsafe.Pointer(v.UnsafeAddr())), n)
	}
	v.Set(reflect.MakeMapWithSize(v.Type(), n))
	key, val := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	for range n {
		val.SetZero()
		if !d.value(textLayout, unsafe.Pointer(key.UnsafeAddr())) || !d.value(elem, unsafe.Pointer(val.UnsafeAddr())) {
			return false
		}
		v.SetMapIndex(key, val)
	}
	return v.Len() == n // or a key came twice
}
