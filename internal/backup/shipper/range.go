package shipper

import (
	"context"
	"time"

	"github.com/akfldk1028/stoker/internal/wake"
)

// trackRestorableRange finds where the restorable range starts. That changes only after a snapshot
// or after pruning, so an idle cluster sends no requests for it.
func (s *session) trackRestorableRange(ctx context.Context) {
	var checked progress
	for range wake.Every(ctx, s.Interval) {
		now := s.state()
		if now.snapshot.Index == checked.snapshot.Index && now.prunedTo == checked.prunedTo {
			continue
		}
		checked = now
		s.retry(ctx, taskRange, 3600, func(ctx context.Context) error {
			start, err := s.timeline.RangeStart(ctx, now.needSnapshotAt)
			if err == nil {
				s.update(func(p *progress) { p.rangeStart = start })
			}
			return err
		})
	}
}

// restorableRange returns the latest period in which every moment can be restored, given the last
// applied index. Both times are nil while that period is unknown or has not started.
func (p progress) restorableRange(applied uint64, now time.Time) (from, until *time.Time) {
	if p.rangeStart.Index == 0 || p.rangeStart.Index < max(p.needSnapshotAt, p.prunedTo) {
		return nil, nil
	}
	end := p.shippedUntil
	if p.shipped >= applied {
		end = now
	}
	if end.Before(p.snapshot.Time) {
		end = p.snapshot.Time
	}
	return new(p.rangeStart.Time.UTC()), new(end.UTC())
}
