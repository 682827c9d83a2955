//go:build slow && linux

package acceptance

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/cli/local"
)

// uploadInput uploads one input image of a job through a node, in a single attempt.
func (c *cluster) uploadInput(t *testing.T, node int, ticket client.Ticket, idx int) reply {
	t.Helper()
	put := request{method: "PUT", path: ticket.PresignedURLs[idx].URL, body: pictureOf(ticket.JobID, idx)}
	return c.send(t, node, c.moved(t, put))
}

// reportsProblemOn reports whether the status of one node lists a problem of another.
func (c *cluster) reportsProblemOn(t *testing.T, asked int, code string, affected int) bool {
	t.Helper()
	var status client.ClusterStatus
	c.send(t, asked, request{method: "GET", path: "/admin/status", token: c.operator.AdminToken}).into(t, &status)
	return slices.ContainsFunc(status.Problems, func(p client.Problem) bool {
		return p.Code == code && p.Values["node"] == c.Nodes[affected].ID
	})
}

// freezeNode stops a node's process without closing its connections, like a VM that has died.
func (c *cluster) freezeNode(t *testing.T, node int) (thaw func()) {
	t.Helper()
	process := c.Nodes[node].Process()
	if err := process.Suspend(); err != nil {
		t.Fatal(err)
	}
	thaw = func() {
		if err := process.Resume(); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(thaw)
	return thaw
}

// An upload whose last bytes arrive while there is no leader waits for one, and then gets 503.
func TestSlowUpload_EndsWithoutLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, binary)
	c.begin(t)
	ticket := c.user(t).created(t, 0, 2)
	target, err := url.Parse(ticket.PresignedURLs[0].URL)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", c.Nodes[0].HTTP)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const size = 100_000
	fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", target.RequestURI(), target.Host, size)
	if _, err := conn.Write(make([]byte, size-1)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the node receives the upload", func() bool {
		drafts, _ := filepath.Glob(filepath.Join(c.blobDir(0), "tmp", "*"))
		return len(drafts) > 0
	})

	thaw1, thaw2 := c.freezeNode(t, 1), c.freezeNode(t, 2)
	if got := c.uploadInput(t, 0, ticket, 1); got.status != 503 {
		t.Fatalf("a new upload without a quorum: HTTP %d: %.300s", got.status, got.body)
	}
	lastByte := time.Now()
	if _, err := conn.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != 503 {
		t.Errorf("HTTP %d: %.300s, %v; want 503", response.StatusCode, body, err)
	}
	if waited := time.Since(lastByte); waited < 5*time.Second {
		t.Errorf("the node waited only %v for a leader", waited)
	}

	thaw1()
	thaw2()
	eventually(t, "the retry succeeds", func() bool { return c.uploadInput(t, 0, ticket, 0).status == 200 })
}

// Uploads do not wait for a member that has died without closing its connections.
func TestSlowUpload_SkipsSilentMember(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, binary)
	c.begin(t)
	leader := c.leader(t)
	silent := (leader + 1) % 3
	access, secret := c.key(t, "uploads")
	bucket := s3(t, c.Nodes[leader].HTTP, access, secret)
	c.freezeNode(t, silent)
	eventually(t, "the leader knows that the member is down", func() bool { return c.reportsProblemOn(t, leader, "node_down", silent) })

	const uploads, hedgeDelay = 30, 2 * time.Second
	delayed := 0
	for i := range uploads {
		target, err := bucket.PresignedPutObject(t.Context(), "photos", fmt.Sprint("site/", i), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		got := c.send(t, leader, c.moved(t, request{method: "PUT", path: target.String(), body: []byte("image")}))
		if got.status != 200 {
			t.Fatalf("upload %d: HTTP %d: %.300s", i, got.status, got.body)
		}
		if time.Since(start) >= hedgeDelay {
			delayed++
		}
	}
	if delayed > 1 { // a busy machine may stall one
		t.Errorf("%d of %d uploads took %v or longer", delayed, uploads, hedgeDelay)
	}
}

// checkUnwritableBlobs breaks the blob directory of the first node. The node must forward uploads
// and report the fault, and must recover without a restart.
func checkUnwritableBlobs(t *testing.T, breakDir func(dir string) (repair func())) {
	c := newCluster(t, 3, binary)
	c.begin(t)
	ticket := c.user(t).created(t, 0, 2)
	writable := func() float64 {
		return c.families(t, 0)["stoker_blob_dir_writable"].GetMetric()[0].GetGauge().GetValue()
	}
	ready := func() (r client.Ready) {
		c.send(t, 0, request{method: "GET", path: "/ready"}).into(t, &r)
		return r
	}

	repair := breakDir(c.blobDir(0))
	for idx := range ticket.PresignedURLs {
		if got := c.uploadInput(t, 0, ticket, idx); got.status != 200 {
			t.Fatalf("upload %d: HTTP %d: %.300s", idx, got.status, got.body)
		}
	}
	for asked := range c.Nodes {
		eventually(t, "every node reports the fault", func() bool { return c.reportsProblemOn(t, asked, "blobs_unwritable", 0) })
	}
	if got := ready(); !got.Ready || !strings.Contains(got.Objects, "not writable") {
		t.Errorf("/ready returns %+v", got)
	}
	if writable() != 0 {
		t.Error("the metric reports a writable directory")
	}

	repair()
	eventually(t, "the problem clears", func() bool { return !c.reportsProblemOn(t, 0, "blobs_unwritable", 0) })
	if got := ready(); got.Objects != "" || writable() != 1 {
		t.Errorf("after the repair, /ready returns %+v and the metric is %v", got, writable())
	}
	c.heals(t, 0, 2, "its directory is writable again")
}

// blockDrafts replaces the drafts directory with a regular file. That fails writes for any user.
func blockDrafts(t *testing.T, blobDir string) (repair func()) {
	t.Helper()
	drafts := filepath.Join(blobDir, "tmp")
	if err := errors.Join(os.Remove(drafts), os.WriteFile(drafts, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(drafts); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSlowUnwritableBlobs_Forwarded(t *testing.T) {
	t.Parallel()
	checkUnwritableBlobs(t, func(dir string) func() { return blockDrafts(t, dir) })
}

// A node that can neither store nor forward uploads is not ready.
func TestSlowUnwritableBlobs_SingleNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, binary)
	c.begin(t)
	ticket := c.user(t).created(t, 0, 1)
	readyStatus := func() int { return c.send(t, 0, request{method: "GET", path: "/ready"}).status }

	repair := blockDrafts(t, c.blobDir(0))
	eventually(t, "the node notices the fault without an upload", func() bool { return readyStatus() == 503 })
	if got := c.uploadInput(t, 0, ticket, 0); got.status != 507 {
		t.Errorf("HTTP %d: %.300s; want 507", got.status, got.body)
	}

	repair()
	eventually(t, "the node is ready again", func() bool { return readyStatus() == 200 })
	if got := c.uploadInput(t, 0, ticket, 0); got.status != 200 {
		t.Errorf("after the repair: HTTP %d: %.300s", got.status, got.body)
	}
}

// A node does not keep a copy whose directory entry it could not sync.
func TestSlowBlobSync_Fails(t *testing.T) {
	t.Parallel()
	if why := local.CannotInject(); why != "" {
		t.Fatal(why)
	}
	c := newCluster(t, 3, binary)
	c.begin(t)
	ticket := c.user(t).created(t, 0, 1)
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte("photos/"+ticket.PresignedURLs[0].Key)))
	dir := filepath.Join(c.blobDir(1), hash[:2])
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	repair, err := c.Nodes[1].Process().Inject("error=EIO", dir)
	if err != nil {
		t.Fatal(err)
	}
	defer repair()
	eventually(t, "strace is attached to every thread", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", c.Nodes[1].Pid()))
		return len(threads) > 0 && !slices.ContainsFunc(threads, func(path string) bool {
			status, err := os.ReadFile(path)
			return err != nil || strings.Contains(string(status), "TracerPid:\t0\n")
		})
	})

	if got := c.uploadInput(t, 0, ticket, 0); got.status != 200 {
		t.Fatalf("HTTP %d: %.300s", got.status, got.body)
	}
	eventually(t, "the node reports the failed fsync and has removed the copy", func() bool {
		return c.reportsProblemOn(t, 1, "blobs_unwritable", 1) && len(c.blobs(1)) == 0
	})
	repair()
	eventually(t, "the problem clears", func() bool { return !c.reportsProblemOn(t, 1, "blobs_unwritable", 1) })
	c.heals(t, 1, 1, "its disk works again")
}
