//go:build slow

package acceptance

import (
	"fmt"
	"os/exec"
	"testing"
)

// TestSlowMove_LeaderAndMoverKilled: people are moved out of a cluster of three whose leader is killed meanwhile, by commands that are
// killed, too. Run again until they succeed, they have moved everybody once and with everything.
func TestSlowMove_LeaderAndMoverKilled(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, 3, binary), newCluster(t, 1, binary)
	east.begin(t)
	west.begin(t)
	const people = 7
	ids := make([]string, people)
	for i := range ids {
		u := east.known(t, fmt.Sprintf("phone-no-%d", i))
		ids[i] = u.id
		if err := east.any.Operator().GrantCredits(t.Context(), u.id, int64(i+1), "order"); err != nil {
			t.Fatal(err)
		}
	}
	lead := east.leader(t)
	for i, id := range ids {
		if i%3 == 1 { // one that ends anywhere
			cmd := exec.CommandContext(t.Context(), binary, "user", "move", id, "--operator", east.operatorFile(), "--to", west.operatorFile())
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the move has begun", func() bool {
				u, err := east.any.Operator().User(t.Context(), id)
				return err == nil && u.Move != nil
			})
			if err := cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Wait(); err == nil {
				t.Log("the move was over before it could be killed")
			}
		}
		if i == people/2 {
			done := make(chan error, 1)
			go func() {
				_, said, err := east.moves(t, id, west)
				if err != nil {
					err = fmt.Errorf("%w: %s", err, said)
				}
				done <- err
			}()
			eventually(t, "the move has begun", func() bool {
				u, err := east.any.Operator().User(t.Context(), id)
				return err == nil && u.Move != nil
			})
			east.Nodes[lead].Kill()
			if err := <-done; err != nil {
				t.Errorf("a leader was killed meanwhile: %v", err)
			}
		}
		if out, said, err := east.moves(t, id, west); err != nil {
			t.Fatalf("%v %s%s", err, out, said)
		}
	}
	for i, id := range ids {
		u := west.known(t, fmt.Sprintf("phone-no-%d", i))
		rows := u.ledger(t, 0)
		if u.id != id || u.me(t, 0).Credits != int64(10+i+1) || len(rows) != 4 || count(rows, "grant", "order") != 1 {
			t.Errorf("%s arrived as %s with %+v", id, u.id, rows)
		}
	}
	if err := east.Nodes[lead].Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	east.agree(t)
}
