package main

import (
	"bytes"
	"testing"
	"time"
)

// A tar archive ends with two blocks of zeros.
func TestRootOf_ends(t *testing.T) {
	layer, err := rootOf([]byte("program"), nil, time.Unix(0, 0))
	if err != nil || !bytes.HasSuffix(layer, make([]byte, 1024)) {
		t.Errorf("%d bytes without an end, %v", len(layer), err)
	}
}
