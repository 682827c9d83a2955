package faketime

import "testing"

// TestBuild_upToDate: package time of this version of Go reads the clock where that is changed.
func TestBuild_upToDate(t *testing.T) {
	for _, e := range edits {
		if _, _, err := e.Apply(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
