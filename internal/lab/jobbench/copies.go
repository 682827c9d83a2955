package jobbench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/akfldk1028/stoker/internal/cli/local"
)

const (
	copyPollInterval = 100 * time.Millisecond
	// stallTimeout is how long copies may be missing although the system reports none as pending.
	stallTimeout = 20 * time.Second
)

// awaitCopies waits until every node's disk has all acknowledged uploads. It returns the counters
// from just before the scan that confirmed it, so that the scan is not measured.
func (l *load) awaitCopies() (counters, error) {
	var at counters
	lastProgress := time.Now()
	err := local.Until(l.ctx, copyPollInterval, func() (bool, error) {
		if l.system.isCopying != nil {
			if copying, err := l.system.isCopying(); copying || err != nil {
				lastProgress = time.Now()
				return false, err
			}
		}
		at = l.readCounters()
		missing, err := missingBytes(l.ctx, l.system.imageDirs, l.uploaded.Load(), at.time)
		if missing > 0 && time.Since(lastProgress) > stallTimeout {
			return false, fmt.Errorf("%d bytes are missing, and the system does not fetch them", missing)
		}
		return missing == 0, err
	})
	if err != nil {
		return at, fmt.Errorf("waiting for all copies: %w", err)
	}
	return at, nil
}

// missingBytes returns how many bytes the directories lacked at a given time, if each should have
// held wanted bytes. It reads the disk, because the nodes' own totals are approximate under load.
func missingBytes(ctx context.Context, dirs []string, wanted int64, at time.Time) (int64, error) {
	var missing int64
	for _, dir := range dirs {
		var stored int64
		err := filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && entry.Name() == "tmp": // unfinished uploads
				return fs.SkipDir
			case entry.IsDir():
				return context.Cause(ctx)
			}
			info, err := entry.Info()
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			if err == nil && !info.ModTime().After(at) {
				stored += info.Size()
			}
			return err
		})
		if err != nil {
			return 0, err
		}
		missing += max(wanted-stored, 0)
	}
	return missing, nil
}
