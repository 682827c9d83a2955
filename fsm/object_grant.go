package fsm

import "github.com/akfldk1028/stoker/store"

// A worker that uploads with an S3 client of its own, by an access key, names no
// lease. What it puts for an item belongs to the grant that holds the item, and its
// callback publishes it. Who holds an item at another worker cannot be told by that;
// only a key that has the worker's own name can.

// grantLevel is the feature level from which on an upload may leave its grant out.
// Below it such an upload is refused.
const grantLevel = 4

// grantOf is the grant that an upload is staged under: the one that it names, or
// that of whoever holds the item whose output it is. 0: it is no output, or nobody
// holds the item.
func grantOf(r store.Reader, level uint64, o Object) uint64 {
	kind, job, idx, ok := parseKey(o.Key)
	if o.Fence != 0 || level < grantLevel || !ok || kind == "inputs" {
		return o.Fence
	}
	it, _ := items.Get(r, itemKey(job, idx))
	return it.Fence
}

// heldByOther refuses an upload by the key of one worker for an item that another
// one holds. A key belongs to the worker that has its name, if there is one.
func heldByOther(r store.Reader, level, fence uint64, keyName string) *Refusal {
	if level < grantLevel || fence == 0 || keyName == "" || !workers.Has(r, store.Str(keyName)) {
		return nil
	}
	if l, _ := leases.Get(r, store.Uint(fence)); l.Worker != keyName {
		return Refuse(LeaseLost, "worker %s holds this picture by now, and the access key is that of worker %s", l.Worker, keyName)
	}
	return nil
}

// record writes an object down: staged, where it is uploaded under a grant, else for
// everybody to see.
func (o Object) record(tx *Tx) {
	tx.changes.Objects = append(tx.changes.Objects, o.Ref())
	k := objectKey(o.Bucket, o.Key)
	if o.Fence != 0 {
		staged.Put(tx.Tx, k.Uint(o.Fence), o)
		return
	}
	objects.Put(tx.Tx, k, o)
	keepFor(tx, o)
	arrived(tx, o)
}

// publishNamed makes the objects that a callback without a lease names the item's,
// where nothing was staged under the item's grant: the lease ended between the upload
// and the callback. The latest upload counts.
func publishNamed(tx *Tx, res ItemResult) {
	bucket := tx.current().Bucket
	for _, key := range []string{res.Output, res.Preview} {
		k := objectKey(bucket, key)
		if key == "" || objects.Has(tx, k) {
			continue
		}
		if last, ok := firstRow(staged.Backward(tx, k, "")); ok {
			last.unstage(tx)
		}
	}
}

// uploadedAt finds what was put for an item that is still in work, under the grant
// that holds it.
func uploadedAt(r store.Reader, level uint64, bucket, key string) (Object, bool) {
	return staged.Get(r, objectKey(bucket, key).Uint(grantOf(r, level, Object{Key: key})))
}
