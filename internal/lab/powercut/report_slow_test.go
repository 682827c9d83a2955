//go:build slow

package powercut

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/akfldk1028/stoker/internal/lab/proof"
	"github.com/akfldk1028/stoker/internal/lab/report"
)

// report is what was done and found, as Markdown.
func (r *run) report() *report.Report {
	verdict := "every node restarted with exactly the acknowledged writes"
	if len(r.wrong) > 0 {
		verdict = fmt.Sprintf("%d DISK IMAGES FAILED", len(r.wrong))
	}
	out := report.New(fmt.Sprintf("Power loss at %d points", r.cuts), verdict, commandLine(r.Powercut), time.Now().Add(-r.took), r.took)
	for _, w := range r.wrong {
		out.Linef("- %s", w)
	}
	out.Table("measure", "#")
	out.Row("sequential requests", len(r.trip.steps))
	out.Row("system calls that changed files", r.disk.Calls)
	out.Row("bytes written", int(r.disk.Bytes))
	out.Row("syncs", r.disk.Syncs)
	out.Row("simulated power losses, each at the end of a sync", r.cuts)
	for _, f := range slices.Sorted(maps.Keys(r.fates)) {
		out.Row("… unsynced data that reached the disk: "+f, r.fates[f])
	}
	out.Row("the in-flight request was applied", r.present)
	out.Row("the in-flight request was not applied", r.absent)
	out.Row("requests retried with their key after the restart, and applied once", r.resent)
	out.Row("images read and compared", r.pictures)
	out.Row("uploads whose copy on a second node survived a power loss at the acknowledgment", r.copies)
	if backs := r.backs(); len(backs) > 0 {
		out.Row("restart time, median and maximum", fmt.Sprintf("%s, %s", middle(backs).Round(time.Millisecond), slices.Max(backs).Round(time.Millisecond)))
	}
	return out
}

// commandLine does it again.
func commandLine(c proof.Powercut) string {
	return fmt.Sprintf("go run ./proof powercut --requests %d --points %d --seed %d --log-store %s", c.Requests, c.Points, c.Seed, c.LogStore)
}
