package repo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ErrEmpty reports that a repository has no snapshot.
var ErrEmpty = errors.New("no backup found: check the location, and that `stoker status` showed a snapshot")

// Range is a period in which every moment can be restored.
type Range struct {
	From Moment `json:"from"`
	To   Moment `json:"to"`
}

// Summary describes a timeline by the names of its objects. It needs no key, and does not detect
// altered objects.
type Summary struct {
	Timeline  string
	Ranges    []Range
	Snapshots int
	Segments  int
	Images    int
	Bytes     int64
}

// Summarize lists a timeline.
func (t *Timeline) Summarize(ctx context.Context) (Summary, error) {
	s := Summary{Timeline: t.ID}
	snapshots, err := t.Snapshots(ctx)
	if err != nil {
		return s, err
	}
	s.Snapshots = len(snapshots)
	// startRanges adds a range for each snapshot up to index that the last range does not reach.
	startRanges := func(index uint64) {
		for ; len(snapshots) > 0 && snapshots[0].Index <= index; snapshots = snapshots[1:] {
			if len(s.Ranges) == 0 || s.Ranges[len(s.Ranges)-1].To.Index < snapshots[0].Index {
				s.Ranges = append(s.Ranges, Range{From: snapshots[0], To: snapshots[0]})
			}
		}
	}
	extend := func(segment Segment) bool {
		last := len(s.Ranges) - 1
		if last < 0 || segment.After > s.Ranges[last].To.Index {
			return false
		}
		s.Ranges[last].To = segment.End
		return true
	}
	for segment, err := range t.segments(ctx, 0) {
		if err != nil {
			return s, err
		}
		s.Segments++
		s.Bytes += segment.Bytes
		if !extend(segment) {
			startRanges(segment.End.Index)
			extend(segment)
		}
	}
	startRanges(^uint64(0))
	for _, dir := range []string{partsDir, imagesDir} {
		for object, err := range t.repo.storage.List(ctx, t.name(dir), "") {
			if err != nil {
				return s, err
			}
			s.Bytes += object.Size
			if dir == imagesDir {
				s.Images++
			}
		}
	}
	return s, nil
}

// RangeStart returns the oldest snapshot that follows every recorded gap and has at least the given
// index, or zero if there is none. Unlike Summarize, it does not list the log segments, so it is
// cheap but does not notice if some were deleted.
func (t *Timeline) RangeStart(ctx context.Context, minIndex uint64) (Moment, error) {
	gaps, err := t.listNumbered(ctx, gapsDir, 2)
	if err != nil {
		return Moment{}, err
	}
	for _, gap := range gaps {
		minIndex = max(minIndex, gap[0])
	}
	snapshots, err := t.Snapshots(ctx)
	for _, snapshot := range snapshots {
		if snapshot.Index >= minIndex {
			return snapshot, nil
		}
	}
	return Moment{}, err
}

// lifetime is the period in which a timeline's cluster is known to have run.
type lifetime struct {
	timeline    *Timeline
	started     int64 // as in Origin
	first, last time.Time
}

// Choose returns the timeline with the given ID. If id is empty, it returns the one whose cluster
// ran at the given time, or most recently if that is zero. It returns an error rather than guess
// between two clusters that ran at once. The notes name timelines that it could not consider.
func (r *Repository) Choose(ctx context.Context, id string, at time.Time) (chosen *Timeline, notes []string, err error) {
	timelines, err := r.Timelines(ctx)
	if err != nil {
		return nil, nil, err
	}
	if id != "" {
		i := slices.IndexFunc(timelines, func(t *Timeline) bool { return t.ID == id })
		if i < 0 {
			return nil, nil, fmt.Errorf("there is no timeline %q: `stoker backup list --from` shows the timelines", id)
		}
		return timelines[i], nil, nil
	}
	var candidates []lifetime
	for _, t := range timelines {
		life, err := t.lifetime(ctx)
		switch {
		case errors.Is(err, ErrEmpty):
		case errors.Is(err, ErrUnknownKey):
			notes = append(notes, fmt.Sprintf("the seal key does not open timeline %s", t.ID))
		case err != nil:
			return nil, nil, err
		default:
			candidates = append(candidates, life)
		}
	}
	if len(candidates) == 0 && len(notes) > 0 {
		return nil, nil, fmt.Errorf("%s: use the cluster's newest seal.key", strings.Join(notes, ", and "))
	}
	if len(candidates) == 0 {
		return nil, nil, ErrEmpty
	}
	chosen, err = chooseAmong(candidates, at)
	return chosen, notes, err
}

func chooseAmong(candidates []lifetime, at time.Time) (*Timeline, error) {
	if !at.IsZero() {
		oldest := slices.MinFunc(candidates, func(a, b lifetime) int { return a.first.Compare(b.first) })
		candidates = slices.DeleteFunc(candidates, func(l lifetime) bool { return l.first.After(at) })
		if len(candidates) == 0 {
			return oldest.timeline, nil // Replay reports its oldest moment
		}
		running := slices.DeleteFunc(slices.Clone(candidates), func(l lifetime) bool { return l.last.Before(at) })
		if len(running) > 1 {
			return nil, ambiguous(running[0], running[1])
		}
		if len(running) == 1 {
			return running[0].timeline, nil
		}
	}
	latest := slices.MaxFunc(candidates, func(a, b lifetime) int { return a.last.Compare(b.last) })
	for _, other := range candidates {
		// If two clusters ran at once, the one that was seen last may be a copy for a test, or an
		// old cluster that nobody stopped.
		if other.timeline != latest.timeline && other.last.UnixNano() > latest.started {
			return nil, ambiguous(other, latest)
		}
	}
	return latest.timeline, nil
}

func ambiguous(a, b lifetime) error {
	return fmt.Errorf("two clusters wrote to this repository at the same time: select timeline %s (last seen %s) or %s (last seen %s) with --timeline",
		a.timeline.ID, a.last.UTC().Format(time.RFC3339), b.timeline.ID, b.last.UTC().Format(time.RFC3339))
}

func (t *Timeline) lifetime(ctx context.Context) (lifetime, error) {
	life := lifetime{timeline: t}
	snapshots, err := t.Snapshots(ctx)
	if err != nil {
		return life, err
	}
	if len(snapshots) == 0 {
		return life, ErrEmpty
	}
	ids, err := t.keyIDs(ctx)
	if err != nil {
		return life, err
	}
	if len(ids) > 0 && !slices.ContainsFunc(ids, func(id string) bool { return t.repo.keys.find(id) != nil }) {
		return life, ErrUnknownKey
	}
	tail, err := t.TailAfter(ctx, snapshots[len(snapshots)-1])
	if err != nil {
		return life, err
	}
	life.first, life.last = snapshots[0].Time, tail.End.Time
	head, err := t.ReadHead(ctx)
	if errors.As(err, new(*Damage)) {
		life.started = life.first.UnixNano()
		return life, nil
	}
	life.started = head.Started
	if head.Time.After(life.last) {
		life.last = head.Time
	}
	return life, err
}
