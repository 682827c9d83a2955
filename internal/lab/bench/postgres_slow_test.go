//go:build slow

package bench

import "testing"

// TestPostgres: the peer builds, forms its quorum, and answers Stoker's client in each of its scenarios.
func TestPostgres(t *testing.T) {
	if _, err := findPostgres("create"); err != nil {
		t.Fatal(err)
	}
	s := brief()
	r, err := s.open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	s.Nodes, s.Warm, s.For, s.stocked = 3, 0, s.Limit, 2*jobSize
	sys, p := &system{name: postgresName}, &postgres{scenario: "create"}
	defer sys.stop()
	if err := p.start(t.Context(), r, sys, &s); err != nil {
		t.Fatal(err)
	}
	for _, p.scenario = range []string{"grants", "create", "read"} {
		if run, err := sys.drive(t.Context(), 8); err != nil || run.All != s.stocked {
			t.Errorf("%s: %+v, %v", p.scenario, run, err)
		}
	}
	if err := p.rig.Work(0, []byte(`{"worker_id":"late"}`)); err == nil {
		t.Error("an item is left after as many grants as items")
	}
}
