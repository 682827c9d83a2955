package blobstore

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// slowPeers returns members that store copies on real disks, each after its delay.
func slowPeers(t *testing.T, delays map[string]time.Duration) (*peers, map[string]*Disk) {
	var ids []string
	disks := map[string]*Disk{}
	for id := range delays {
		ids, disks[id] = append(ids, id), openDisk(t)
	}
	call := func(ctx context.Context, member string, req *http.Request) (*http.Response, error) {
		select {
		case <-time.After(delays[member]):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		response := httptest.NewRecorder()
		serveBlobs(disks[member]).ServeHTTP(response, req)
		return response.Result(), nil
	}
	return &peers{others: func() []string { return ids }, call: call, stream: call}, disks
}

// deliverTwo sends a complete body to two members.
func deliverTwo(t *testing.T, ctx context.Context, p *peers, b Blob, body string) *delivery {
	t.Helper()
	w, err := openDisk(t).Create(int64(len(body)), int64(len(body)))
	if err != nil {
		t.Fatal(err)
	}
	d := p.deliver(ctx, w, b, int64(len(body)), p.order("u1", p.others()), 2)
	if _, err := io.WriteString(w, body); err != nil {
		t.Fatal(err)
	}
	w.Seal()
	return d
}

func TestDelivery_ThirdCopyOutlivesTheUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, disks := slowPeers(t, map[string]time.Duration{"fast": 0, "slow": 5 * time.Second})
		body := strings.Repeat("0123456789", chunkSize/4)
		ctx, endUpload := context.WithCancel(t.Context())
		start := time.Now()
		d := deliverTwo(t, ctx, p, someBlob, body)
		holders, err := d.wait()
		d.close()
		endUpload()
		if err != nil || !slices.Equal(holders, []string{"fast"}) || time.Since(start) != 0 {
			t.Fatalf("acknowledged by %v after %v: %v", holders, time.Since(start), err)
		}
		<-d.done
		synctest.Wait()
		if read(t, disks["slow"], someBlob) != body || len(p.failed) != 0 {
			t.Errorf("the slow member has other bytes, or is blamed: %v", p.failed)
		}
		if d.draft.state != closed || p.late.Load() != 0 {
			t.Errorf("the draft is in state %d, and %d deliveries are late", d.draft.state, p.late.Load())
		}
	})
}

func TestDelivery_SilentThirdMemberIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := slowPeers(t, map[string]time.Duration{"fast": 0, "silent": time.Hour})
		for i, want := range []time.Duration{deliverWithin, 0} {
			start := time.Now()
			d := deliverTwo(t, t.Context(), p, NameBlob("photos", photo, fmt.Sprint("u", i)), "body")
			if _, err := d.wait(); err != nil || time.Since(start) != 0 {
				t.Fatalf("upload %d took %v: %v", i, time.Since(start), err)
			}
			d.close()
			<-d.done
			if took := time.Since(start); took != want {
				t.Errorf("delivery %d ended after %v, want %v", i, took, want)
			}
		}
	})
}

func TestDelivery_LateDeliveriesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := slowPeers(t, map[string]time.Duration{"fast": 0, "slow": time.Second})
		p.late.Store(maxLateDeliveries)
		d := deliverTwo(t, t.Context(), p, someBlob, "body")
		if _, err := d.wait(); err != nil {
			t.Fatal(err)
		}
		d.close()
		<-d.done
		if len(d.holders()) != 1 || p.late.Load() != maxLateDeliveries {
			t.Errorf("%v hold the blob, and %d deliveries are late", d.holders(), p.late.Load())
		}
	})
}

// A rejected upload must learn of the copy that finishes after the acknowledgement, to delete it.
func TestDelivery_AbandonReturnsLateHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := slowPeers(t, map[string]time.Duration{"fast": 0, "slow": time.Second})
		d := deliverTwo(t, t.Context(), p, someBlob, "body")
		defer d.close()
		if _, err := d.wait(); err != nil {
			t.Fatal(err)
		}
		if got := d.abandon(); !slices.Equal(got, []string{"fast", "slow"}) {
			t.Errorf("the holders are %v", got)
		}
	})
}

// A member of an older version accepts no stream, and serves only blobPath.
func TestPeers_OlderMember(t *testing.T) {
	disk := openDisk(t)
	_, p := startOthers(t, map[string]http.Handler{"n2": blobServer{disk}})
	p.stream = func(_ context.Context, _ string, req *http.Request) (*http.Response, error) {
		return nil, node.ErrNoStream
	}
	if _, err := send(t, p, someBlob, "one ", "two"); err != nil {
		t.Fatal(err)
	}
	resp, err := p.get(t.Context(), "n2", someBlob, 2, 6)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); err != nil || string(got) != "e tw" {
		t.Errorf("read %q, %v", got, err)
	}
}

func TestBlobServer_VerifiesCRC(t *testing.T) {
	sum := sha256.Sum256([]byte("body"))
	trailer := string(binary.BigEndian.AppendUint32(sum[:], crc32.Checksum([]byte("body"), castagnoli)))
	for sent, want := range map[string]int{"body" + trailer: 204, "bodz" + trailer: 400, "body" + trailer[:35]: 400, "x": 411} {
		disk := openDisk(t)
		w := httptest.NewRecorder()
		serveBlobs(disk).ServeHTTP(w, httptest.NewRequest("PUT", copyPath+string(someBlob), strings.NewReader(sent)))
		if stored := len(files(t, disk)) == 1; w.Code != want || stored != (want == 204) {
			t.Errorf("%q: status %d, files %v", sent, w.Code, files(t, disk))
		}
	}
}

// Uploads make the copies that repair would make, so no member pulls one or holds a surplus one.
func TestPeers_OrderAgreesWithRepair(t *testing.T) {
	seats := []string{"n1", "n2", "n3", "n4", "n5"}
	for i := range 100 {
		o := fsm.Object{Bucket: "photos", Key: photo, Upload: fmt.Sprint("u", i)}
		chosen := new(peers).order(o.Upload, seats[1:])[:2]
		o.Nodes = []string{"n1", chosen[i%2]}
		for _, id := range seats {
			if want := id == chosen[1-i%2]; due(o, id, seats, 3) != want {
				t.Fatalf("the upload chose %v, %v are recorded, and %s disagrees", chosen, o.Nodes, id)
			}
		}
	}
}

func TestArrivals_CallBackOnceAtTheEndOrTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a arrivals
		calls := make(chan time.Time, 4)
		then := func() { calls <- time.Now() }
		if a.await(someBlob, then) {
			t.Fatal("nothing is arriving")
		}
		for _, frozen := range []bool{false, true} {
			start, want := time.Now(), deliverWithin
			end := a.begin(someBlob)
			first, repeated := a.await(someBlob, then), a.await(someBlob, then)
			if !first || !repeated || a.pending() != 1 {
				t.Fatalf("%d arrivals are awaited", a.pending())
			}
			if !frozen {
				end()
				want = 0
			}
			waited := (<-calls).Sub(start)
			end()
			if waited != want || len(calls) != 0 || a.pending() != 0 || a.await(someBlob, then) {
				t.Errorf("frozen=%v: called after %v, and %d more times", frozen, waited, len(calls))
			}
		}
	})
}

func TestRecentCommits_AreBoundedInNumberAndAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recentCommits
		const count = 10 * recentGeneration
		for i := range count {
			r.add(Blob(fmt.Sprint(i)))
		}
		recent := Blob(fmt.Sprint(count - recentGeneration - 1))
		if held := len(r.newer) + len(r.older); held > 2*recentGeneration || !r.has(recent) {
			t.Errorf("%d blobs are remembered", held)
		}
		<-time.After(deliverWithin)
		if r.has(recent) {
			t.Error("an old commit is still trusted")
		}
	})
}

// Repair is limited to one byte a second here, so the third copies must come from the uploads.
// If a record arrives before the first byte of its third copy, the next walk reports that copy.
func TestCluster_ThirdCopyNeedsNoPull(t *testing.T) {
	t.Parallel()
	members := startPaced(t, 3, Pace{Pull: 1, Tell: 10 * time.Millisecond, Walk: 100 * time.Millisecond}, all)
	for _, m := range members {
		upload(t, m, m.id, strings.Repeat("x", 2*burst))
	}
	for _, m := range members {
		everywhere(t, members, m.id)
	}
}
