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
	draft *Draft
	etag  *pendingETag
	want  [md5.Size]byte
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
		uploads[i] = waitingUpload{draft, batcher.begin(size), md5.Sum(body)}
		if err := uploads[i].etag.copy(draft, bytes.NewReader(body)); err != nil {
			t.Fatal(err)
		}
	}
	return uploads
}

func (u waitingUpload) check(t *testing.T) {
	t.Helper()
	if got, err := u.etag.wait(); err != nil || !bytes.Equal(got, u.want[:]) {
		t.Errorf("%d bytes: %x, %v; want %x", u.etag.size, got, err, u.want)
	}
}

func TestETagBatch_EachUploadGetsItsOwnMD5(t *testing.T) {
	var batcher etagBatcher
	// Two are hashed while they arrive, eight fill a batch, and two are too few for the lanes.
	uploads := waitingUploads(t, &batcher, minBatch-1+maxBatch+2)
	if first, last := uploads[minBatch-1].etag.batch, uploads[len(uploads)-1].etag.batch; len(first.uploads) != maxBatch || len(last.uploads) != 2 {
		t.Fatalf("batches of %d and %d uploads", len(first.uploads), len(last.uploads))
	}
	var all sync.WaitGroup
	for _, u := range uploads {
		all.Go(func() {
			defer u.etag.close()
			u.check(t)
		})
	}
	all.Wait()
	if batcher.begin(laneLeast).batched {
		t.Error("an upload to an idle node is batched")
	}
}

func TestETagBatch_AFailedUploadDoesNotAffectTheOthers(t *testing.T) {
	uploads := waitingUploads(t, new(etagBatcher), 2*minBatch)
	failed := uploads[len(uploads)-1]
	failed.draft.Close()
	for _, u := range uploads[:len(uploads)-1] {
		u.check(t)
	}
	if _, err := failed.etag.wait(); !errors.Is(err, os.ErrClosed) {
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
	// These uploads keep the store busy and a batch open. The first Put to join makes it
	// large enough for the lanes.
	waiting := waitingUploads(t, &store.etags, 2*(minBatch-1))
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
	if store.etags.active != len(waiting) {
		t.Errorf("%d uploads count as active, want %d", store.etags.active, len(waiting))
	}
}
