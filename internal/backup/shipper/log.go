package shipper

import (
	"context"
	"errors"
	"time"

	"github.com/akfldk1028/stoker/internal/backup/repo"
	"github.com/akfldk1028/stoker/internal/wake"
	"github.com/akfldk1028/stoker/node"
)

const (
	// maxSegmentBytes limits the entries in one segment, before compression.
	maxSegmentBytes = 8 << 20
	// finalFlushTimeout limits how long the last segment can delay a shutdown.
	finalFlushTimeout = 2 * time.Second
)

// shipLog ships the new entries once per interval, and once more when ctx ends.
func (s *session) shipLog(ctx context.Context) {
	for range wake.Every(ctx, s.Interval) {
		s.record(ctx, taskLog, s.shipApplied(ctx))
	}
	flushCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalFlushTimeout)
	defer cancel()
	_ = s.shipApplied(flushCtx) // the next leader ships what is left
}

// shipApplied ships all entries that this node has applied.
func (s *session) shipApplied(ctx context.Context) error {
	started := time.Now()
	v := s.Node.View()
	to, _ := s.destinationOf(v)
	applied, hash := v.Index(), v.Hash()
	v.Close()
	if to != s.to {
		return nil // these entries belong to the next session, which may use another key
	}
	for s.state().shipped < applied {
		if err := s.shipSegment(ctx, applied, hash[:]); err != nil {
			return err
		}
	}
	s.update(func(p *progress) {
		if !p.hasOpenGap() {
			p.currentAt = started
		}
	})
	return nil
}

// shipSegment ships the next entries up to the index applied, at which the state has the given hash.
func (s *session) shipSegment(ctx context.Context, applied uint64, hash []byte) error {
	shipped := s.state().shipped
	entries, err := s.Node.AppliedEntries(shipped, min(applied, shipped+repo.MaxSegmentEntries), maxSegmentBytes)
	if errors.Is(err, node.ErrCompacted) || err == nil && len(entries) == 0 {
		return s.skipTo(ctx, applied)
	}
	if err != nil {
		return err
	}
	if entries[len(entries)-1].Index != applied {
		hash = nil
	}
	segment, err := s.timeline.WriteSegment(ctx, shipped, entries, hash)
	if err != nil {
		return err
	}
	s.update(func(p *progress) {
		p.shipped, p.shippedUntil = segment.End.Index, segment.End.Time
		p.segments++
		p.logBytes += segment.Bytes
	})
	return nil
}

// skipTo records a gap up to index. The log continues from there while a snapshot is taken, because
// waiting for the snapshot could let the log be compacted again.
func (s *session) skipTo(ctx context.Context, index uint64) error {
	shipped := s.state().shipped
	if err := s.timeline.WriteGap(ctx, shipped, index); err != nil {
		return err
	}
	s.Log.Warn("the Raft log was compacted before it was backed up; continuing from a new snapshot", "after", shipped, "last", index)
	s.update(func(p *progress) { p.shipped, p.needSnapshotAt = index, index })
	return nil
}
