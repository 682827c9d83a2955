//go:build slow

package powercut

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/akfldk1028/stoker/internal/cli/local"
)

// copyPaddings are the bytes appended to each uploaded image. The larger uploads span several chunks
// of a stream.
var copyPaddings = []int{0, 0, 300 << 10, 0, 1200 << 10, 0}

// cutCopies uploads images to one node of two, and cuts the power of the other, which receives the
// copies. With two nodes, every acknowledged upload must be durable on the receiver.
func (r *run) cutCopies(ctx context.Context) error {
	receiver := &run{Powercut: r.Powercut, dir: filepath.Join(r.dir, "copies"), out: r.out, dice: rand.New(rand.NewPCG(r.Seed, 3))}
	check, root, err := receiver.driveCopies(ctx)
	if err != nil {
		return err
	}
	if err := receiver.understand(check); err != nil {
		return err
	}
	uploads := receiver.trip.steps
	disk := &replay{base: receiver.config, root: root, at: map[int]int64{}}
	effects := moments(receiver.trace)
	for i, upload := range uploads {
		for ; len(effects) > 0 && effects[0].at <= upload.told; effects = effects[1:] {
			if err := disk.play(effects[0]); err != nil {
				return err
			}
		}
		image := filepath.Join(receiver.dir, fmt.Sprint("image-", i))
		if err := root.image(image, nothing, receiver.dice, nil); err != nil {
			return err
		}
		if err := checkCopies(image, uploads[:i+1]); err != nil {
			wrong := fmt.Sprintf("power loss on the receiver when upload %d was acknowledged: %v; image in %s", i, err, image)
			r.wrong = append(r.wrong, wrong)
			fmt.Fprintf(r.out, "WRONG   %s\n", wrong)
			return nil
		}
		r.copies++
		if err := os.RemoveAll(image); err != nil {
			return err
		}
	}
	return nil
}

// driveCopies founds two nodes, traces the second while the first accepts uploads, and stops both.
// Like drive, it returns the traced node's directory as it was before, twice.
func (r *run) driveCopies(ctx context.Context) (check, disk *node, err error) {
	cluster, err := local.Found(filepath.Join(r.dir, "traced"), r.Binary, r.LogStore, 2)
	if err != nil {
		return nil, nil, err
	}
	sender, receiver := cluster.Nodes[0], cluster.Nodes[1]
	if check, disk, err = r.prepare(receiver.Config, filepath.Join(cluster.Dir, "operator.toml")); err != nil {
		return nil, nil, err
	}
	defer r.trip.leave()
	if err := sender.Start(); err != nil {
		return nil, nil, err
	}
	defer sender.Kill()
	return check, disk, r.leg(ctx, receiver.Config, func(traced *local.Process) error {
		if err := r.trip.uploadJob(ctx); err != nil {
			return err
		}
		// A follower is still writing after the last response, and a kill could leave a write in the
		// trace that never happened.
		return traced.Stop(ctx)
	})
}

// uploadJob creates a job and uploads one image for each of copyPaddings. The SDK retries each
// request, so the first election, or a later one on a busy host, does not fail the run.
func (t *trip) uploadJob(ctx context.Context) error {
	app := t.api.App("")
	if _, err := app.SignIn(ctx, ""); err != nil {
		return fmt.Errorf("sign in: %w", err)
	}
	job, err := app.CreateJob(ctx, "interior", len(copyPaddings))
	if err != nil {
		return fmt.Errorf("create a job: %w", err)
	}
	for i, padding := range copyPaddings {
		body := append(t.picture(), bytes.Repeat([]byte{0xaa}, padding)...)
		if err := t.api.Upload(ctx, job.PresignedURLs[i].URL, bytes.NewReader(body)); err != nil {
			return fmt.Errorf("upload %d: %w", i, err)
		}
		t.steps = append(t.steps, &step{body: body, told: time.Now().UnixNano()})
	}
	return nil
}

// checkCopies returns an error unless a disk image has an intact blob for each of the uploads.
func checkCopies(image string, uploads []*step) error {
	paths, err := filepath.Glob(filepath.Join(image, "data", blobFolder, "??", "*-*"))
	if err != nil {
		return err
	}
	stored := map[[sha256.Size]byte]bool{}
	for _, path := range paths {
		sum, err := sumOf(path)
		if err != nil {
			return err
		}
		stored[sum] = true
	}
	var errs []error
	for i, upload := range uploads {
		if !stored[sha256.Sum256(upload.body)] {
			errs = append(errs, fmt.Errorf("none of its %d blobs has the bytes of upload %d", len(paths), i))
		}
	}
	return errors.Join(errs...)
}
