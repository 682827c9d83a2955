package presign

import (
	"context"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/fsm"
)

// place is where a file of a job is.
type place struct {
	key      string // in that store
	external bool
}

// locate returns where the file is that a job knows under a key. With an external S3, a file
// without a record is in the bucket under that key.
func (l Links) locate(v *fsm.View, key string) place {
	if l.objects.Outside() == nil {
		return place{key: key}
	}
	file, recorded := v.StoredFile(key)
	switch {
	case !recorded:
		return place{key: key, external: true}
	case file.Location != "":
		return place{key: file.Location, external: true}
	}
	return place{key: key} // not moved yet
}

// Open reads a file of a job from the store that has it. It returns fs.ErrNotExist if there is none.
func (l Links) Open(ctx context.Context, v *fsm.View, key string) (io.ReadCloser, error) {
	if at := l.locate(v, key); at.external {
		return l.objects.Outside().Open(ctx, at.key)
	}
	o, ok := v.Object(l.objects.Bucket(), key)
	if !ok {
		return nil, fs.ErrNotExist
	}
	return l.objects.Open(o, 0, o.Size)
}

// Input signs a download of an input. It also returns the input's key in the store that has it,
// for a worker with its own S3 client.
func (l Links) Input(v *fsm.View, key string, life time.Duration) (storedKey, url string, err error) {
	at := l.locate(v, key)
	if at.external {
		url, err = l.Sign("GET", at.key, life, 0)
	} else {
		url, err = l.signOnNodes("GET", at.key, life, 0)
	}
	return at.key, url, err
}

// Downloadable reports whether a key names a file of the job that still exists. A file without a
// record is assumed to be in the external S3, because checking would cost a request. The exception
// is an input of a job whose external inputs are recorded.
func (l Links) Downloadable(v *fsm.View, j fsm.Job, key string) bool {
	if key == "" || ImageKeyProblem(j.User, key) != "" {
		return false
	}
	if l.objects.Outside() == nil {
		_, exists := v.Object(l.objects.Bucket(), key)
		return exists
	}
	if _, recorded := v.StoredFile(key); recorded {
		return true
	}
	return !j.External || !strings.HasPrefix(key, "inputs/")
}
