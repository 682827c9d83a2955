package store

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"sort"
	"strings"
	"sync"
)

// Table is an ordered map from Key to V. Declare it as a package variable:
//
//	var users = store.NewTable[User]("users")
//
// V is stored as CBOR; give struct fields `cbor:"1,keyasint,omitempty"` tags and
// never use a number again. A field that a record does not have is left zero,
// one that V does not know is ignored.
type Table[V any] struct {
	records
	indexes []*Index[V]
	scratch sync.Pool // of *V, zero: what is passed to the codec cannot be on the stack
}

// records is what a table is whatever its values are. The compiler makes all methods of Table anew for each type of value.
type records struct {
	name  string
	space string // what all its full keys begin with
	apart bool   // see Apart
}

// NewTable declares a table. It panics if the name is taken or is not of
// letters, digits, '_' and '-'. Call it before the first Open.
func NewTable[V any](name string) *Table[V] {
	return &Table[V]{records: records{name: name, space: register(name, "")}}
}

// Get returns the value at k, which is the caller's own, as is what the walks give; false and the zero value if there is none.
func (t *Table[V]) Get(r Reader, k Key) (V, bool) {
	raw, ok := r.get(&t.records, k)
	if !ok {
		var none V
		return none, false
	}
	return t.decode(k, raw), true
}

// Has says whether there is a value at k, without decoding it.
func (t *records) Has(r Reader, k Key) bool {
	_, ok := r.get(t, k)
	return ok
}

// Put stores v at k, over what was there. It keeps nothing of v itself. It
// panics if the key is longer than MaxKey, or v longer than MaxValue or not to be
// encoded: that is the caller's to prevent, and the Update then leaves no trace.
func (t *Table[V]) Put(tx *Tx, k Key, v V) {
	raw := t.encode(k, &v)
	row := tx.row(&t.records, k)
	if len(t.indexes) > 0 {
		var old V
		had := row.val != nil
		if had {
			old = t.decode(k, row.val)
		}
		for _, x := range t.indexes {
			x.move(tx, k, old, had, v, true)
		}
	}
	tx.write(&t.records, row, raw)
}

// Add is Put where the caller knows that there is nothing at k, as when k names
// what only this transaction can have made: to look would cost more than to
// write. Whoever is wrong leaves a digest and indexes that are wrong, so
// Options.Watch, which tests set, has it looked at, and it panics.
func (t *Table[V]) Add(tx *Tx, k Key, v V) {
	raw := t.encode(k, &v)
	if tx.watch != nil && t.Has(tx, k) {
		panic(fmt.Sprintf("store: a row was added to table %q where there is one, at %x", t.name, k))
	}
	var none V
	for _, x := range t.indexes {
		x.move(tx, k, none, false, v, true)
	}
	tx.add(&t.records, k, raw)
}

func (t *records) marshal(k Key, v any) []byte {
	checkKey(k)
	raw, err := Encode(v)
	if err != nil {
		panic(fmt.Errorf("store: encode a record of table %q: %w", t.name, err))
	}
	if len(raw) > MaxValue {
		panic(fmt.Sprintf("store: a record of %d bytes in table %q, at most %d are allowed", len(raw), t.name, MaxValue))
	}
	return raw
}

// Delete removes the value at k if there is one.
func (t *Table[V]) Delete(tx *Tx, k Key) {
	checkKey(k)
	row := tx.row(&t.records, k)
	if row.val == nil {
		return
	}
	if len(t.indexes) > 0 {
		old := t.decode(k, row.val)
		var none V
		for _, x := range t.indexes {
			x.move(tx, k, old, true, none, false)
		}
	}
	tx.write(&t.records, row, nil)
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
	lo, hi := rangeAfter(t.space, prefix, after)
	return t.walk(r, lo, hi, false)
}

// Backward is Scan in descending order from the last key strictly before the
// given one, which need not exist; "" means from the end.
func (t *Table[V]) Backward(r Reader, prefix, before Key) iter.Seq2[Key, V] {
	lo, hi := rangeBefore(t.space, prefix, before)
	return t.walk(r, lo, hi, true)
}

// Raw is Scan without decoding: the bytes as they are stored, for whoever takes a
// row along as it is. They are the reader's, and not to be changed or kept.
func (t *records) Raw(r Reader, prefix Key) iter.Seq2[Key, []byte] {
	lo, hi := rangeAfter(t.space, prefix, "")
	return func(yield func(Key, []byte) bool) {
		for full, raw := range rows(r, lo, hi, false) {
			if !yield(Key(full[len(t.space):]), raw) {
				return
			}
		}
	}
}

// Name is what the table was declared with.
func (t *records) Name() string { return t.name }

// Len counts the keys that begin with prefix, by walking them.
func (t *records) Len(r Reader, prefix Key) int {
	lo, hi := rangeAfter(t.space, prefix, "")
	return count(r, lo, hi)
}

func (t *Table[V]) walk(r Reader, lo, hi string, backward bool) iter.Seq2[Key, V] {
	return func(yield func(Key, V) bool) {
		for full, raw := range rows(r, lo, hi, backward) {
			k := Key(full[len(t.space):])
			if !yield(k, t.decode(k, raw)) {
				return
			}
		}
	}
}

func (t *Table[V]) decode(k Key, raw []byte) V {
	p := t.borrow()
	t.read(k, raw, p)
	v := *p
	t.giveBack(p)
	return v
}

func (t *Table[V]) encode(k Key, v *V) []byte {
	p := t.borrow()
	*p = *v
	raw := t.marshal(k, p)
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

func (t *records) read(k Key, raw []byte, v any) {
	if err := Decode(decoding, raw, v); err != nil {
		panic(&Corrupt{Table: t.name, Key: string(k), Err: err})
	}
}

// rows walks [lo, hi) of r as it is when the walk begins. The range lies within one space, or lo is empty.
func rows(r Reader, lo, hi string, backward bool) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		l, release := r.hold(lo[:strings.IndexByte(lo, 0)+1])
		defer release()
		l.scan(lo, hi, backward)(yield)
	}
}

func count(r Reader, lo, hi string) int {
	n := 0
	for range rows(r, lo, hi, false) {
		n++
	}
	return n
}

func rangeAfter(space string, prefix, after Key) (lo, hi string) {
	lo, hi = space+string(prefix), above(space+string(prefix))
	if after != "" {
		// The smallest string after x is x and a zero byte.
		lo = max(lo, space+string(after)+"\x00")
	}
	return lo, hi
}

func rangeBefore(space string, prefix, before Key) (lo, hi string) {
	lo, hi = space+string(prefix), above(space+string(prefix))
	if before != "" {
		hi = min(hi, space+string(before))
	}
	return lo, hi
}

// Key is a tuple of strings and numbers, encoded so that the order of the
// bytes is the order of the tuples: compare the first parts, then the second,
// and so on. Keys of one table must have the same shape, part by part.
//
// The empty Key stands before every other and is the prefix of all of them.
type Key string

// A string part ends with 0x00 0x01 and a 0x00 inside it becomes 0x00 0xFF
// (the encoding of CockroachDB). FoundationDB's shorter form, one 0x00 as the
// end, would not do: it needs a type code after it, and we have none, so a
// Uint part that begins with 0xFF would read as an escaped zero.
const (
	strEnd    = "\x00\x01"
	strEscape = "\x00\xff"
)

// Str is the key of one string part.
func Str(s string) Key { return Key("").Str(s) }

// Uint is the key of one number part.
func Uint(n uint64) Key { return Key("").Uint(n) }

// Str appends a string part. Any bytes are allowed, 0x00 too.
func (k Key) Str(s string) Key {
	return k + Key("").StrPrefix(s) + strEnd // one concatenation
}

// StrPrefix appends the open beginning of a string part: as a prefix of Scan it
// matches every key whose next part begins with s. It is no key by itself.
func (k Key) StrPrefix(s string) Key {
	if strings.IndexByte(s, 0) < 0 {
		return k + Key(s)
	}
	return k + Key(strings.ReplaceAll(s, "\x00", strEscape))
}

// Uint appends a number part, 8 bytes big-endian.
func (k Key) Uint(n uint64) Key {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], n)
	return k + Key(b[:])
}

// PopStr reads the first part, which must be a string, and returns the rest.
// It panics with *Corrupt if there is no such part.
func (k Key) PopStr() (string, Key) {
	escaped := false
	for i := 0; i+1 < len(k); i++ {
		if k[i] != 0 {
			continue
		}
		switch k[i+1] {
		case strEnd[1]:
			s := string(k[:i])
			if escaped {
				s = strings.ReplaceAll(s, strEscape, "\x00")
			}
			return s, k[i+2:]
		case strEscape[1]:
			escaped = true
			i++
		default:
			panic(&Corrupt{Key: string(k), Err: fmt.Errorf("byte %#02x after 0x00 in a string part", k[i+1])})
		}
	}
	panic(&Corrupt{Key: string(k), Err: fmt.Errorf("no end of a string part in %d bytes", len(k))})
}

// PopUint reads the first part, which must be a number, and returns the rest.
// It panics with *Corrupt if there is no such part.
func (k Key) PopUint() (uint64, Key) {
	if len(k) < 8 {
		panic(&Corrupt{Key: string(k), Err: fmt.Errorf("%d bytes are no number part", len(k))})
	}
	return binary.BigEndian.Uint64([]byte(k[:8])), k[8:]
}

// above is the smallest string greater than all that begin with prefix.
// Every full key begins with a table's name, so there always is one.
func above(prefix string) string {
	b := []byte(prefix)
	for i := len(b) - 1; i >= 0; i-- {
		if b[i] < 0xff {
			b[i]++
			return string(b[:i+1])
		}
	}
	panic("store: nothing is above " + fmt.Sprintf("%q", prefix))
}

// All tables and indexes share one bbolt bucket. Each has a space: the keys
// that begin with its name and a zero byte. Names hold no zero byte, so no space
// is within another; the space of the empty name is the store's own.

// MaxKey is the longest key that Put takes, in bytes: bbolt's 32768 less a
// name's share. An index position, index key and primary key, counts as one key.
const MaxKey = maxFullKey - 512

const maxFullKey = 32768 // bolt.MaxKeySize

// declared is what package variables declared; Open and Restore read it.
var declared struct {
	sync.Mutex
	names   map[string]bool
	indexes []indexDeclaration // sorted by name
	apart   map[string]bool    // tables that are in no Digest
}

// indexDeclaration is what it takes to build an index without its type.
type indexDeclaration struct {
	name   string
	table  string                                  // the space of its table
	derive func(k Key, raw []byte) (full []string) // the positions of one record
}

// register takes a name and returns its space. An index is named after its
// table, a '/' between. It panics if the name is taken, since two tables in one
// space would read each other's rows, or holds anything but letters, digits,
// '_' and '-'.
func register(table, index string) string {
	name := table
	if index != "" {
		name += "/" + index
	}
	odd := func(r rune) bool {
		return r != '_' && r != '-' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}
	if table == "" || len(name) > 256 || strings.ContainsFunc(table+index, odd) {
		panic(fmt.Sprintf("store: %q cannot be the name of a table or index", name))
	}
	declared.Lock()
	defer declared.Unlock()
	if declared.names[name] {
		panic(fmt.Sprintf("store: there are two tables or indexes %q", name))
	}
	if declared.names == nil {
		declared.names = map[string]bool{}
	}
	declared.names[name] = true
	return name + "\x00"
}

func declareIndex(d indexDeclaration) {
	declared.Lock()
	defer declared.Unlock()
	declared.indexes = append(declared.indexes, d)
	sort.Slice(declared.indexes, func(i, j int) bool { return declared.indexes[i].name < declared.indexes[j].name })
}

func declaredIndexes() []indexDeclaration {
	declared.Lock()
	defer declared.Unlock()
	return slices.Clone(declared.indexes)
}

func checkKey(k Key) {
	if len(k) > MaxKey {
		panic(fmt.Sprintf("store: a key of %d bytes, at most %d are allowed: %.64q…", len(k), MaxKey, string(k)))
	}
}

// spaceOf is the name in front of a full key.
func spaceOf(full string) string {
	name, _, _ := strings.Cut(full, "\x00")
	return name
}

// Project walks a table as Table.Scan does and decodes of each record only what P
// has: a struct with some of the numbers of the table's type. Decoding is most of
// what a long walk costs.
func Project[P, V any](t *Table[V], r Reader, prefix Key) iter.Seq2[Key, P] {
	narrow := &Table[P]{records: t.records}
	return narrow.Scan(r, prefix)
}
