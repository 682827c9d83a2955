package blobstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/objects/nodetest"
	"github.com/akfldk1028/stoker/internal/objects/s3err"
)

// A corrupt copy is never taken for a complete one, and the member that served it moves it aside.
func TestCluster_DamagedCopy(t *testing.T) {
	t.Parallel()
	// With two members, the record always names both. The reader's repair is switched off by a
	// full disk, so the test is the only one that reads the corrupt copy.
	nodes := nodetest.Start(t, 2, nil)
	news := make(chan struct{}, 1)
	var readerFull atomic.Bool
	freeSpace := func(dir string) (int64, error) {
		if readerFull.Load() {
			return 0, nil
		}
		return freeBytes(dir)
	}
	holder := startStore(t, nodes[0], Config{Dir: nodes[0].BlobDir, Reserve: 1}, news)
	reader := startStore(t, nodes[1], Config{Dir: nodes[1].BlobDir, Reserve: 1, FreeSpace: freeSpace}, news)
	o := upload(t, holder, "etc/a", "body")
	readerFull.Store(true)
	flip(t, holder, o)
	if err := reader.store.disk.Remove(BlobOf(o)); err != nil {
		t.Fatal(err)
	}

	got, err := reader.get(t.Context(), "etc/a")
	if !errors.Is(err, errDamaged) || len(got) >= len("body") {
		t.Errorf("read %q, %v; want an incomplete body and errDamaged", got, err)
	}
	holder.eventually(t, func() string {
		if holder.store.disk.exists(BlobOf(o)) || holder.store.disk.asides() != 1 {
			return "the holder has not moved its corrupt copy aside"
		}
		return ""
	})
}

// Fetching goes on at another member when one fails in the middle.
func TestFetch_GoesOnElsewhere(t *testing.T) {
	body := strings.Repeat("0123456789", 50_000)
	breaks := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", fmt.Sprint(len(body)))
		w.Header().Set("Content-Range", fmt.Sprintf("bytes 0-%d/%d", len(body)-1, len(body)))
		w.WriteHeader(http.StatusPartialContent)
		io.WriteString(w, body[:200_000])
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	})
	o, p := startOthers(t, map[string]http.Handler{"n2": breaks, "n3": nil})
	sums := write(t, o.disks["n3"], someBlob, body)
	record := fsm.Object{Bucket: "photos", Key: photo, Upload: "u1", Size: int64(len(body)), SHA256: sums[:], Nodes: []string{"n1", "n2"}}
	r, err := (&Store{peers: p}).fetch(record, record, 0, record.Size, p.holders(record))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || string(got) != body {
		t.Errorf("%d bytes of %d, %v", len(got), len(body), err)
	}
	if fmt.Sprint(o.calls) != "[GET n2 GET n3]" {
		t.Errorf("asked %v", o.calls)
	}
}

func TestFetch_NobodyHasIt(t *testing.T) {
	_, p := startOthers(t, map[string]http.Handler{"n2": nil, "n3": nil})
	record := fsm.Object{Upload: "u1", Size: 1}
	_, err := (&Store{peers: p}).fetch(record, record, 0, 1, p.others())
	if err == nil || !strings.Contains(err.Error(), string(s3err.ServiceUnavailable)) {
		t.Errorf("%v", err)
	}
	if len(p.failed) != 0 {
		t.Errorf("members are blamed for having lost a copy: %v", p.failed)
	}
}

func TestSpans(t *testing.T) {
	o := fsm.Object{Size: 30, Segments: []fsm.Segment{{Upload: "a", Size: 10}, {Upload: "b", Size: 0}, {Upload: "c", Size: 20}}}
	for _, e := range []struct {
		off, n int64
		want   string
	}{
		{0, 30, "a0+10 c0+20"}, {0, 10, "a0+10"}, {9, 2, "a9+1 c0+1"}, {10, 1, "c0+1"}, {29, 1, "c19+1"}, {5, 0, ""},
	} {
		var got []string
		for _, s := range spans(o, e.off, e.n) {
			got = append(got, fmt.Sprintf("%s%d+%d", s.piece.Upload, s.off, s.n))
		}
		if strings.Join(got, " ") != e.want {
			t.Errorf("%d+%d: %v, want %s", e.off, e.n, got, e.want)
		}
	}
}

// A reader of an object in parts meets the end where the object ends, and an error
// where a part is nowhere.
func TestSegmented_MissingPart(t *testing.T) {
	m := startCluster(t, 1, nil)[0]
	o, err := m.store.Put(context.Background(), PutRequest{Bucket: "photos", Key: "a", Size: 3, Body: strings.NewReader("abc")})
	if err != nil {
		t.Fatal(err)
	}
	s := fsm.Segment{Upload: o.Upload, Size: 3, SHA256: o.SHA256, Nodes: o.Nodes}
	lost := s
	lost.Upload = "gone"
	two := fsm.Object{Bucket: "photos", Key: "a", Size: 6, Segments: []fsm.Segment{s, s}}
	r, err := m.store.Open(two, 0, 6)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); string(got) != "abcabc" || err != nil {
		t.Errorf("%q %v", got, err)
	}
	two.Segments[1] = lost
	if r, err = m.store.Open(two, 0, 6); err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); string(got) != "abc" || err == nil {
		t.Errorf("%q %v", got, err)
	}
	two.Segments[0] = lost
	if _, err := m.store.Open(two, 0, 6); err == nil {
		t.Error("an object whose first part is nowhere opens")
	}
}
