package fsm

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/fxamacker/cbor/v2"
)

// Released versions encode everything with the CBOR library: store's fast path must agree with it on every replicated type.
func TestEncode_isTheLibrarys(t *testing.T) {
	library, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		t.Fatal(err)
	}
	for name, typ := range shapes() {
		full, n := reflect.New(typ).Elem(), 0
		fill(full, &n)
		for _, v := range []any{reflect.Zero(typ).Interface(), full.Interface()} {
			raw, err := library.Marshal(v)
			if got := encode(v); err != nil || !bytes.Equal(got, raw) {
				t.Errorf("%s is %x; the library says %x, %v", name, got, raw, err)
			}
			got, want := reflect.New(typ).Interface(), reflect.New(typ).Interface()
			if Decode(raw, got) != nil || decoder.Unmarshal(raw, want) != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s is read as %#v; the library says %#v", name, got, want)
			}
		}
	}
}
