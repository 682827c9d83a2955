//go:build slow

package powercut

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/akfldk1028/stoker/internal/lab/proof"
	"github.com/akfldk1028/stoker/internal/lab/report"
)

// TestProof_powercut traces, cuts and compares. It is short by itself; `go run ./proof powercut` makes it long. It needs strace.
func TestProof_powercut(t *testing.T) {
	r := &run{Powercut: proof.Powercut{Requests: 12, Points: 24, Jobs: 4, Seed: 1, LogStore: "boltdb"}}
	ctx, out := proof.Begin(t, &r.Powercut)
	dir, err := os.MkdirTemp("", "stoker-powercut-")
	if err != nil {
		t.Fatal(err)
	}
	r.dir, r.out = dir, out
	if err = r.all(ctx); err == nil {
		err = r.report().Publish(out, r.Out, "powercut-report.md")
	}
	if len(r.wrong) > 0 {
		err = errors.Join(err, fmt.Errorf("%d disk images failed. To reproduce: %s", len(r.wrong), commandLine(r.Powercut)))
	}
	if err := report.Tidy(out, "powercut", dir, r.Keep, err); err != nil {
		t.Error(err)
	}
}
