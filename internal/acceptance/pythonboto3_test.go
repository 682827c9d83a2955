//go:build python

package acceptance

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A worker that was written for R2 runs unchanged, with the endpoint and the keys of R2: its boto3 client is led to the nodes. The leader
// dies in the middle, and with it the callbacks that go there; one picture of ten is bad.
func TestPython_WorkerWrittenForR2(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, binary)
	c.begin(t)
	u := c.user(t)
	ticket := u.created(t, 0, 10)
	bodies := make([][]byte, 10)
	for i := range bodies {
		bodies[i] = []byte("picture " + string(rune('0'+i)))
		if i > 5 {
			bodies[i] = append([]byte("late "), bodies[i]...)
		}
	}
	bodies[1], bodies[2] = []byte("bad"), append([]byte("large"), bytes.Repeat([]byte("0123456789abcdef"), 9<<20/16)...)
	for i, to := range ticket.PresignedURLs {
		if err := u.any.Upload(t.Context(), to.URL, bytes.NewReader(append([]byte(aPicture), bodies[i]...))); err != nil {
			t.Fatal(err)
		}
	}
	if err := u.any.ConfirmUpload(t.Context(), ticket.JobID); err != nil {
		t.Fatal(err)
	}
	if err := u.any.Execute(t.Context(), ticket.JobID, wall); err != nil {
		t.Fatal(err)
	}
	gate := filepath.Join(t.TempDir(), "gate")
	c.python(t, "/usr/bin/python3", []string{"--bridge", "--handler", "r2worker:process_job"}, "GATE="+gate)
	eventually(t, "six pictures are through", func() bool {
		j := u.job(t, 0, ticket.JobID)
		return j.DoneItems+j.FailedItems == 6
	})
	// The last download starts after the sixth callback. If the kill cut its body, boto3 would not retry it.
	eventually(t, "the other four are downloaded", func() bool {
		waiting, err := filepath.Glob(gate + ".waiting.*")
		return err == nil && len(waiting) == 4
	})
	lead := c.leader(t)
	c.Nodes[lead].Kill()
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	other := (lead + 1) % 3
	eventually(t, "the job ends", func() bool {
		j, err := u.at[other].Job(t.Context(), ticket.JobID)
		return err == nil && j.Status.Terminal()
	})
	j := u.job(t, other, ticket.JobID)
	if j.DoneItems != 9 || j.FailedItems != 1 || !strings.Contains(j.Items[1].Error, "cannot identify image file") {
		t.Errorf("%d done, %d failed, of the bad one it says %q", j.DoneItems, j.FailedItems, j.Items[1].Error)
	}
	for _, to := range j.DownloadURLs {
		slices.Reverse(bodies[to.Idx])
		if got := c.download(t, other, to.OutputURL); !bytes.Equal(got, bodies[to.Idx]) {
			t.Errorf("picture %d: %d bytes, want %d", to.Idx, len(got), len(bodies[to.Idx]))
		}
		if got := c.download(t, other, to.PreviewURL); string(got) != "small" {
			t.Errorf("the preview of picture %d: %q", to.Idx, got)
		}
	}
	if me := u.me(t, other); me.Credits != 1 {
		t.Errorf("%d credits are left, want 1", me.Credits)
	}
}
