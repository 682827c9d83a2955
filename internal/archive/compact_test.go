package archive

import (
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
)

// TestCompact: the records of a deleted user go from a segment's file, and the others stay.
func TestCompact(t *testing.T) {
	t.Parallel()
	m := newCluster(t, 1)[0]
	for i, user := range []string{"u1", "u2"} {
		apply(m, fsm.SignIn{NewID: user})
		m.canceled(user, 3*i, 3*i+3)
	}
	k := m.keeper(2 * time.Hour)
	k.mustRound(t)
	for i, user := range []string{"u1", "u2"} {
		old, _ := m.view().Segment(1)
		apply(m, fsm.DeleteUser{User: user, Now: true})
		apply(m, fsm.EraseUser{User: user})
		k.mustRound(t)

		v, left := m.view(), 3-3*i
		s, _ := v.Segment(1)
		var d directory
		err := m.archive.with(v, s, func(f file) (err error) { d, err = f.directory(); return err })
		if _, kept := v.Object(fsm.ArchiveBucket, old.Key); err != nil || kept || len(d.Jobs) != left {
			t.Errorf("without %s the file has %d jobs, and the old one is kept: %v; %v", user, len(d.Jobs), kept, err)
		}
		m.whole(left)
	}
}
