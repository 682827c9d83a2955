//go:build slow

package blobstore

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/akfldk1028/stoker/fsm"
)

// A part on a member that does not hold the object would stay there for as long as the object exists.
func TestSlowCluster_PartsGoOnlyToTheHolders(t *testing.T) {
	t.Parallel()
	const parts = 12
	for _, replicas := range []int{3, 2} {
		members := startCluster(t, 5, func(s *fsm.Settings) { s.Replicas = replicas })
		first, key := members[0], "parts"
		u := apply(t, first, fsm.CreateUpload{Upload: fsm.Upload{Bucket: "photos", Key: key, ID: random(20)}})
		var blobs []Blob
		var last fsm.Chosen
		for number := 1; number <= parts; number++ {
			request := PutRequest{Body: strings.NewReader("part"), Size: 4, Checksum: func() string { return "" }}
			p, err := first.store.PutPart(t.Context(), u, number, request)
			if err != nil {
				t.Fatal(err)
			}
			blobs = append(blobs, NameBlob("photos", key, p.Segment.Upload))
			last = fsm.Chosen{Number: number, MD5: p.Segment.MD5}
		}
		var holders []string
		first.eventually(t, func() string {
			holders = nil
			for _, m := range members {
				stored := 0
				for _, b := range blobs {
					if m.store.disk.exists(b) {
						stored++
					}
				}
				if stored == parts {
					holders = append(holders, m.id)
				} else if stored > 0 {
					return fmt.Sprintf("with %d replicas, %s has %d of %d parts", replicas, m.id, stored, parts)
				}
			}
			if len(holders) != replicas {
				return fmt.Sprintf("with %d replicas, %v have all parts", replicas, holders)
			}
			return ""
		})

		// Only the last part may be small, so the object consists of that one.
		o := apply(t, first, fsm.CompleteUpload{Bucket: "photos", Key: key, ID: u.ID, Parts: []fsm.Chosen{last}})
		o.Nodes = []string{first.id}
		for _, m := range members[1:] {
			if slices.Contains(holders, m.id) != due(o, m.id, first.store.seats(), replicas) {
				t.Errorf("with %d replicas, the upload chose %v, and repair disagrees about %s", replicas, holders, m.id)
			}
		}
	}
}
