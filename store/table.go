package store

import (
	"fmt"
	"iter"
	"reflect"
	"slices"
	"sync"
	"unsafe"
)

// Table is an ordered map from Key to V. Declare it as a package variable:
//
//	var users = store.NewTable[User]("users")
//
// V is stored as CBOR; give struct fields `cbor:"1,keyasint,omitempty"` tags and
// never use a number again. A field that a record does not have is left zero,
// one that V does not know is ignored.
type Table[V any] struct {
	*space
	layout  *layout
	indexes []*Index[V]
	scratch sync.Pool // of *V, zero: what is passed to the codec cannot be on the stack
}

// NewTable declares a table. It panics if the name is taken or is not of
// letters, digits, '_' and '-'. Call it before the first Open.
func NewTable[V any](name string) *Table[V] {
	return &Table[V]{space: register(name, ""), layout: layoutOf(reflect.TypeFor[V]())}
}

// Get returns the value at k, which is the caller's own, as is what the walks give; false and the zero value if there is none.
func (t *Table[V]) Get(r Reader, k Key) (V, bool) {
	raw := r.get(t.space, k)
	if raw == nil {
		var none V
		return none, false
	}
	return t.decode(k, raw), true
}

// Has says whether there is a value at k, without decoding it.
func (t *space) Has(r Reader, k Key) bool { return r.get(t, k) != nil }

// Bytes is Get without decoding; nil if there is no value. See Raw.
func (t *space) Bytes(r Reader, k Key) []byte { return r.get(t, k) }

// Put stores v at k, over what was there. It keeps nothing of v itself. It
// panics if the key is longer than MaxKey, or v longer than MaxValue or not to be
// encoded: that is the caller's to prevent, and the Update then leaves no trace.
func (t *Table[V]) Put(tx *Tx, k Key, v V) {
	raw := t.encode(k, &v)
	row := tx.row(t.space, k)
	if row.val == nil {
		t.enter(tx, k, &v)
	} else {
		for i, from := range t.indexKeys(row) {
			to := t.indexes[i].keysOf(tx, k, &v)
			tx.moved(t.indexes[i].space, k, from, to)
			row.indexKeys[i] = append(from[:0], to...)
		}
	}
	tx.write(row, raw)
}

// enter puts a new row into the indexes.
func (t *Table[V]) enter(tx *Tx, k Key, v *V) {
	for _, x := range t.indexes {
		tx.moved(x.space, k, nil, x.keysOf(tx, k, v))
	}
}

// indexKeys returns those of a row that exists, by index.
func (t *Table[V]) indexKeys(row *bufferedRow) [][]Key {
	if row.indexKeys == nil && len(t.indexes) > 0 {
		v := t.decode(row.key, row.val)
		row.indexKeys = make([][]Key, len(t.indexes))
		all := make([]Key, 0, len(t.indexes))
		for i, x := range t.indexes {
			first := len(all)
			all = x.appendKeys(all, row.key, v)
			row.indexKeys[i] = slices.Clip(all[first:])
		}
	}
	return row.indexKeys
}

// Add is Put where the caller knows that there is nothing at k, as when k names
// what only this transaction can have made: to look would cost more than to
// write. Whoever is wrong leaves a digest and indexes that are wrong, so
// Options.Watch, which tests set, has it looked at, and it panics. It returns the row's size.
func (t *Table[V]) Add(tx *Tx, k Key, v V) int {
	raw := t.encode(k, &v)
	if tx.watch != nil && t.Has(tx, k) {
		panic(fmt.Sprintf("store: table %q already has a row with key %x", t.name, k))
	}
	t.enter(tx, k, &v)
	tx.add(t.space, k, raw)
	return len(raw)
}

func (t *space) marshal(k Key, l *layout, v unsafe.Pointer) []byte {
	checkKey(k)
	raw, err := l.encode(v)
	if err != nil {
		panic(fmt.Errorf("store: encode a record of table %q: %w", t.name, err))
	}
	if len(raw) > MaxValue {
		panic(fmt.Sprintf("store: a record of %d bytes in table %q exceeds the limit of %d", len(raw), t.name, MaxValue))
	}
	return raw
}

// Delete removes the value at k if there is one.
func (t *Table[V]) Delete(tx *Tx, k Key) {
	checkKey(k)
	row := tx.row(t.space, k)
	if row.val == nil {
		return
	}
	for i, from := range t.indexKeys(row) {
		tx.moved(t.indexes[i].space, k, from, nil)
	}
	row.indexKeys = nil
	tx.write(row, nil)
}

// Scan walks the keys that begin with prefix in ascending order.
//
// The walk sees the table as it was when the loop began. The loop's body may
// put and delete whatever it likes, in this table too: none of it changes
// which rows come next.
func (t *Table[V]) Scan(r Reader, prefix Key) iter.Seq2[Key, V] {
	return t.ScanAfter(r, prefix, "")
}

// ScanAfter is Scan from the first key strictly after the given one, which need
// not exist; "" means from the start.
func (t *Table[V]) ScanAfter(r Reader, prefix, after Key) iter.Seq2[Key, V] {
	return t.walk(r, intervalOf(prefix, after, ""), false)
}

// Backward is Scan in descending order from the last key strictly before the
// given one, which need not exist; "" means from the end.
func (t *Table[V]) Backward(r Reader, prefix, before Key) iter.Seq2[Key, V] {
	return t.walk(r, intervalOf(prefix, "", before), true)
}

// Raw is Scan without decoding: the bytes as they are stored, for whoever takes a
// row along as it is. They are the reader's, and not to be changed or kept.
func (t *space) Raw(r Reader, prefix Key) iter.Seq2[Key, []byte] {
	return func(yield func(Key, []byte) bool) { t.scan(r, intervalOf(prefix, "", ""), false, yield) }
}

// scan walks an interval of r as it is when the walk begins.
func (t *space) scan(r Reader, in interval, backward bool, yield func(Key, []byte) bool) {
	c := hold(r, t)
	defer c.release()
	c.scan(in, backward, yield)
}

// Name is what the table was declared with.
func (t *space) Name() string { return t.name }

// Len counts the keys that begin with prefix, by walking them.
func (t *space) Len(r Reader, prefix Key) (n int) {
	for range t.Raw(r, prefix) {
		n++
	}
	return n
}

func (t *Table[V]) walk(r Reader, in interval, backward bool) iter.Seq2[Key, V] {
	return func(yield func(Key, V) bool) {
		t.scan(r, in, backward, func(k Key, raw []byte) bool { return yield(k, t.decode(k, raw)) })
	}
}

func (t *Table[V]) decode(k Key, raw []byte) V {
	p := t.borrow()
	if !t.layout.decode(raw, unsafe.Pointer(p)) {
		t.read(k, raw, p)
	}
	v := *p
	t.giveBack(p)
	return v
}

func (t *Table[V]) encode(k Key, v *V) []byte {
	p := t.borrow()
	*p = *v
	raw := t.marshal(k, t.layout, unsafe.Pointer(p))
	t.giveBack(p)
	return raw
}

func (t *Table[V]) borrow() *V {
	if p, ok := t.scratch.Get().(*V); ok {
		return p
	}
	return new(V)
}

func (t *Table[V]) giveBack(p *V) {
	var zero V
	*p = zero
	t.scratch.Put(p)
}

func (t *space) read(k Key, raw []byte, v any) {
	if err := decoding.Unmarshal(raw, v); err != nil {
		panic(&Corrupt{Table: t.name, Key: string(k), Err: err})
	}
}

// Project walks a table as Table.Scan does and decodes of each record only what P
// has: a struct with some of the numbers of the table's type. Decoding is most of
// what a long walk costs.
func Project[P, V any](t *Table[V], r Reader, prefix Key) iter.Seq2[Key, P] {
	narrow := &Table[P]{space: t.space, layout: layoutOf(reflect.TypeFor[P]())}
	return narrow.Scan(r, prefix)
}
