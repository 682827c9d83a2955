package node

import (
	"testing"
	"time"

	"github.com/akfldk1028/stoker/fsm"
)

func TestCommit_FollowersHearOfItSoonAndAtOnceWhereItIsNeeded(t *testing.T) {
	t.Parallel()
	inCluster(t, nil, three, func(t *testing.T, c *cluster) {
		leader := c.leader()
		follower := c.others(leader.cfg.ID)[0]
		unasked := func(index uint64) error { return follower.applied.wait(t.Context(), index) }
		read := func(how Consistency) error { _, err := credits(t.Context(), follower, how); return err }
		for _, one := range []struct {
			name, by string
			wait     func(index uint64) error
			most     time.Duration
		}{
			{"nobody asks", "system", unasked, 2 * commitDelay},
			{"an operator's change", "admin ada", unasked, 0},
			{"a linearizable read", "system", func(uint64) error { return read(Linearizable) }, 0},
			{"a read of its index", "system", func(index uint64) error { return read(AtLeast(index, 1)) }, 0},
		} {
			r, err := Apply(t.Context(), leader, fsm.RegisterOrigin{Origin: "o"}, By(one.by))
			must(err)
			began := time.Now()
			if err := one.wait(r.Index); err != nil || time.Since(began) > one.most {
				t.Errorf("%s: %v after %v, want at most %v", one.name, err, time.Since(began), one.most)
			}
		}
	})
}
