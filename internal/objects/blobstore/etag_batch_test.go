package blobstore

import (
	"bytes"
	"crypto/md5"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
)

type waitingUpload struct {
	batcher *etagBatcher
	draft   *Draft
	etag    *pendingETag
	want    [md5.Size]byte
}

// waitingUploads returns n complete uploads of different sizes that have not asked for their ETags.
func waitingUploads(t *testing.T, batcher *etagBatcher, n int) []waitingUpload {
	t.Helper()
	disk, err := OpenDisk(t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}
	noise := make([]byte, 2*laneLeast)
	rand.NewChaCha8([32]byte{}).Read(noise)
	uploads := make([]waitingUpload, n)
	for i := range uploads {
		body := noise[i:][:laneLeast+i*20_011]
		size := int64(len(body))
		draft, err := disk.Create(size, size)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(draft.Close)
		etag, err := batcher.copy(draft, bytes.NewReader(body), size)
		if err != nil {
			t.Fatal(err)
		}
		uploads[i] = waitingUpload{batcher, draft, etag, md5.Sum(body)}
	}
	return uploads
}

func (u waitingUpload) check(t *testing.T) {
	t.Helper()
	if got, err := u.batcher.wait(u.etag); err != nil || !bytes.Equal(got, u.want[:]) {
		t.Errorf("%d bytes: %x, %v; want %x", u.etag.body.Size(), got, err, u.want)
	}
}

func TestETagBatch_EachUploadGetsItsOwnMD5(t *testing.T) {
	var batcher etagBatcher
	// Eight fill a batch, and two are too few for the lanes.
	uploads := waitingUploads(t, &batcher, maxBatch+2)
	if first, last := uploads[0].etag.batch, uploads[len(uploads)-1].etag.batch; len(first.uploads) != maxBatch || len(last.uploads) != 2 {
		t.Fatalf("batches of %d and %d uploads", len(first.uploads), len(last.uploads))
	}
	var all sync.WaitGroup
	for _, u := range uploads {
		all.Go(func() { u.check(t) })
	}
	all.Wait()
}

func TestETagBatch_AFailedUploadDoesNotAffectTheOthers(t *testing.T) {
	uploads := waitingUploads(t, new(etagBatcher), 2*minBatch)
	failed := uploads[len(uploads)-1]
	failed.draft.Close()
	for _, u := range uploads[:len(uploads)-1] {
		u.check(t)
	}
	if _, err := failed.batcher.wait(failed.etag); !errors.Is(err, os.ErrClosed) {
		t.Errorf("the ETag of a closed draft: %v", err)
	}
}

func TestETagBatch_ALateUploadStartsANewBatch(t *testing.T) {
	var batcher etagBatcher
	waitingUploads(t, &batcher, minBatch)[minBatch-1].check(t)
	waitingUploads(t, &batcher, 1)[0].check(t)
}

func TestETagBatch_PutRecordsTheMD5OfEachUpload(t *testing.T) {
	t.Parallel()
	store := startPaced(t, 1, Pace{}, nil)[0].store
	// These uploads keep a batch open. The first Put to join makes it large enough for the lanes.
	waiting := waitingUploads(t, &store.etags, minBatch-1)
	noise := make([]byte, 2*laneLeast)
	rand.NewChaCha8([32]byte{1}).Read(noise)
	var puts sync.WaitGroup
	for i := range minBatch {
		puts.Go(func() {
			key, body := fmt.Sprint("photo-", i), noise[i:][:laneLeast+i*20_011]
			in := PutRequest{Bucket: "photos", Key: key, Body: bytes.NewReader(body), Size: int64(len(body))}
			if _, err := store.Put(t.Context(), in); err != nil {
				t.Error(err)
				return
			}
			recorded, err := store.Head(t.Context(), "photos", key)
			if want := md5.Sum(body); err != nil || !bytes.Equal(recorded.MD5, want[:]) {
				t.Errorf("%s: MD5 %x, %v; want %x", key, recorded.MD5, err, want)
			}
		})
	}
	puts.Wait()
	if batch := waiting[len(waiting)-1].etag.batch; len(batch.uploads) < minBatch {
		t.Errorf("the batch has %d uploads, want at least %d", len(batch.uploads), minBatch)
	}
}
