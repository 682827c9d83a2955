package acceptance

import (
	"bytes"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/akfldk1028/stoker/client"
)

// A worker that was written for R2 knows no lease: it writes results with an S3 client of its own, under the keys that it was told, and
// then posts a callback that names them. Large ones come in parts. It has an access key, or its token is both parts of one.
func TestWorker_WithAnS3ClientOfItsOwn(t *testing.T) {
	c := shared(t)
	access, secret := c.key(t, "painters")
	defer c.told(t, "", "key", "revoke", "painters") // the cluster is shared, and key names are unique
	t.Run("an access key", func(t *testing.T) { c.paints(t, access, secret) })
	t.Run("its token", func(t *testing.T) { c.paints(t, c.operator.WorkerToken, c.operator.WorkerToken) })
}

func (c *cluster) paints(t *testing.T, access, secret string) {
	u := c.user(t)
	job := u.queued(t, 0, 2)
	own := s3(t, c.Nodes[1].HTTP, access, secret)
	put := func(key string, body []byte) error {
		_, err := own.PutObject(t.Context(), "photos", key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{PartSize: 5 << 20})
		return err
	}
	early := "outputs/" + u.id + "/" + job + "/0_result.png"
	if err := put(early, []byte("nobody has leased it")); err == nil {
		t.Error("a result was taken for a picture that no worker holds")
	}
	g := c.lease(t, 1, 2, job)
	bodies := [][]byte{[]byte("a small result"), bytes.Repeat([]byte("a large result. "), 6<<20/16)}
	_, path, _ := strings.Cut(g.CallbackURL, "://")
	path = path[strings.Index(path, "/"):]
	for i, item := range g.Items {
		if err := put(item.OutputKey, bodies[i]); err != nil {
			t.Fatalf("item %d: %v", i, err)
		}
		told := request{method: "POST", path: path, token: c.operator.WorkerToken, body: callback{Idx: item.Idx, Status: "done", OutputKey: item.OutputKey}}
		if !c.send(t, 2, told).counted(t) {
			t.Errorf("item %d: its callback did not count", i)
		}
		if err := put(item.OutputKey, []byte("late")); err == nil {
			t.Errorf("item %d: a result that counted was overwritten", i)
		}
	}
	j := u.job(t, 0, job)
	if j.Status != client.Done || len(j.DownloadURLs) != 2 {
		t.Fatalf("%+v", j)
	}
	for i, at := range j.DownloadURLs {
		if got := c.download(t, 0, at.OutputURL); !bytes.Equal(got, bodies[i]) {
			t.Errorf("item %d: %d bytes came back of %d", i, len(got), len(bodies[i]))
		}
	}
}
