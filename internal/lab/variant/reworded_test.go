package variant

import "testing"

// TestReworded_upToDate: what is changed for the program that words all otherwise stands where it is looked for, in the source and in this
// version of Go.
func TestReworded_upToDate(t *testing.T) {
	for _, e := range reworded {
		if _, _, err := e.Apply(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
