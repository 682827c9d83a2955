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
	verdict := "every node came back with all that was acknowledged, and with nothing else"
	if len(r.wrong) > 0 {
		verdict = fmt.Sprintf("%d IMAGES WERE NOT AS THEY MUST BE", len(r.wrong))
	}
	out := report.New(fmt.Sprintf("Power cuts at %d moments", r.cuts), verdict, commandLine(r.Powercut), time.Now().Add(-r.took), r.took)
	for _, w := range r.wrong {
		out.Linef("- %s", w)
	}
	out.Table("what", "#")
	out.Row("requests, one after the other", len(r.trip.steps))
	out.Row("system calls that changed files", r.disk.Calls)
	out.Row("bytes they wrote", int(r.disk.Bytes))
	out.Row("syncs", r.disk.Syncs)
	out.Row("power cuts, each at the end of one", r.cuts)
	for _, f := range slices.Sorted(maps.Keys(r.fates)) {
		out.Row("… of what was not durable, reached the disk: "+f, r.fates[f])
	}
	out.Row("the request on its way was there", r.present)
	out.Row("the request on its way was not there", r.absent)
	out.Row("requests sent again under their key after the start, and done once", r.resent)
	out.Row("pictures read and compared", r.pictures)
	if backs := r.backs(); len(backs) > 0 {
		out.Row("a node was back after, in the middle and at most", fmt.Sprintf("%s, %s", middle(backs).Round(time.Millisecond), slices.Max(backs).Round(time.Millisecond)))
	}
	return out
}

// commandLine does it again.
func commandLine(c proof.Powercut) string {
	return fmt.Sprintf("go run ./proof powercut --requests %d --points %d --seed %d --log-store %s", c.Requests, c.Points, c.Seed, c.LogStore)
}
