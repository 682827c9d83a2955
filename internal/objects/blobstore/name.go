package blobstore

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/akfldk1028/stoker/fsm"
)

// Blob names a file: the hash of bucket and key, and the upload's id. Nothing a
// client chose gets into a path, and no two uploads share a name.
type Blob string

// NameBlob gives the blob of one upload of a key. upload has only lower-case
// letters and digits, as newUpload makes it.
func NameBlob(bucket, key, upload string) Blob {
	sum := sha256.Sum256([]byte(bucket + "/" + key))
	return Blob(hex.EncodeToString(sum[:]) + "-" + upload)
}

// BlobOf names the file of a record. A record that is a copy shares the file of
// the key that its bytes were uploaded under.
func BlobOf(o fsm.Object) Blob {
	return NameBlob(o.Bucket, cmp.Or(o.File, o.Key), o.Pieces()[0].Upload)
}

// ParseBlob takes a name from another node; it trusts it no more than a
// client's, since it becomes a path.
func ParseBlob(name string) (Blob, bool) {
	hash, upload, _ := strings.Cut(name, "-")
	if len(hash) != 2*sha256.Size || !only(hash, "0123456789abcdef") {
		return "", false
	}
	return Blob(name), upload != "" && len(upload) <= 64 && only(upload, "abcdefghijklmnopqrstuvwxyz0123456789")
}

func only(s, alphabet string) bool { return strings.Trim(s, alphabet) == "" }
