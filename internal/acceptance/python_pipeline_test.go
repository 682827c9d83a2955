//go:build python && unix

package acceptance

import (
	"slices"
	"testing"
)

// The leader dies while a pipelined worker has items in progress. Each item is
// done once, at its first attempt.
func TestPythonPipeline_LeaderFailover(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, binary)
	c.begin(t)
	f := newFarm(t, c)
	u, job := f.job(t, "ok", "ok", "ok", "gate:failover", "ok", "ok", "ok")
	leader := c.leader(t)
	a := f.hand(t, "a", "--pipeline")
	f.up(t, a)
	a.says(t, "began gate")
	c.Nodes[leader].Kill()
	f.open(t, "failover")
	survivor := (leader + 1) % 3
	c.leader(t)
	eventually(t, "the job ends", func() bool { return u.job(t, survivor, job).Status.Terminal() })
	var made []string
	for _, to := range u.job(t, survivor, job).DownloadURLs {
		made = append(made, string(c.download(t, survivor, to.OutputURL)))
	}
	says(t, made, slices.Repeat([]string{"made by a, attempt 1 of 1"}, 7)...)
}

// An item that kills the GPU process costs the items before and after it no attempt.
func TestPythonPipeline_OutOfMemory(t *testing.T) {
	t.Parallel()
	f := farm(t)
	u, job := f.job(t, "ok", "ok", "ok", "huge", "ok", "ok")
	// Each step has its own timeout. The first and the last start Python, which is slow on a busy host.
	a := f.hand(t, "a", "--pipeline")
	f.up(t, a)
	a.says(t, "item 3 oom")
	a.says(t, "item 3 done")
	want := slices.Repeat([]string{"made by a, attempt 1 of 1"}, 6)
	want[3] = "made by a, attempt 2 of 1"
	says(t, f.made(t, u, job), want...)
	if w := f.listed(t, "a"); w.Done != 6 || w.Failed != 1 || w.Lost != 0 {
		t.Errorf("the worker is listed as %+v", w)
	}
}
