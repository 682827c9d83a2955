package fsm

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/akfldk1028/stoker/store"
)

// LevelJobFilters is the feature level from which every node accepts a [JobPosition] as a cursor.
// The index and the counts are derived by each node, so they work at any level.
const LevelJobFilters = 12

// Jobs are counted per minute of creation, and in three coarser tiers whose buckets each cover 32
// of the tier below: 32 minutes, 17 hours and 23 days. Any period is the sum of a few buckets.
const (
	countTiers    = 4
	countTierBits = 5
)

var (
	// jobsByGroup orders the jobs of each preset and status by their time of creation. Unlike in
	// jobsByTime, an imported job is placed at its original time.
	jobsByGroup = store.NewIndex(jobs, "jobs_by_group", func(_ store.Key, j Job) []store.Key {
		if j.Deleted != 0 {
			return nil
		}
		return []store.Key{j.Position().key(JobGroup{j.Preset, j.Status})}
	})

	// jobCounts has the keys (tier, bucket, preset, status).
	jobCounts = store.NewAggregate(jobs, "counts", func(j Job) (store.Key, store.Sums) {
		if j.Deleted != 0 {
			return "", store.Sums{}
		}
		minute := uint64(max(j.CreatedAt, 0) / int64(time.Minute))
		return JobGroup{j.Preset, j.Status}.key(minute), store.Sums{}
	}).RollUp(countKeys)
)

// JobGroup is the set of jobs that share a preset and a status.
type JobGroup struct {
	Preset string
	Status Status
}

// JobFilter selects jobs. A zero field selects all.
type JobFilter struct {
	Preset string
	Status Status
	Since  int64 // wall clock, ns: created at or after this time
	Until  int64 // created before this time
}

// Matches reports whether the filter selects a job. It never selects a deleted one.
func (f JobFilter) Matches(j Job) bool {
	inPeriod := j.CreatedAt >= f.Since && (f.Until == 0 || j.CreatedAt < f.Until)
	return j.Deleted == 0 && inPeriod && f.includes(JobGroup{j.Preset, j.Status})
}

func (f JobFilter) includes(g JobGroup) bool {
	return (f.Preset == "" || f.Preset == g.Preset) && (f.Status == "" || f.Status == g.Status)
}

// JobPosition is a job's place in the order of creation times.
type JobPosition struct {
	CreatedAt int64
	Mark      Mark // orders the jobs that were created at the same time
}

// Position returns the job's place in [View.FilterJobs].
func (j Job) Position() JobPosition { return JobPosition{j.CreatedAt, j.Mark()} }

func (p JobPosition) compare(other JobPosition) int {
	return cmp.Or(
		cmp.Compare(p.CreatedAt, other.CreatedAt),
		cmp.Compare(p.Mark.Index, other.Mark.Index),
		cmp.Compare(p.Mark.Ordinal, other.Mark.Ordinal),
	)
}

// key returns the index key (preset, status, time of creation, index, ordinal).
func (p JobPosition) key(g JobGroup) store.Key {
	return g.key(uint64(max(p.CreatedAt, 0)), p.Mark.Index, uint64(p.Mark.Ordinal))
}

const uintKeyBytes = 8

// key returns (preset, status, numbers…). It runs for every write of a job, so it encodes the
// numbers at once instead of allocating a key for each.
func (g JobGroup) key(numbers ...uint64) store.Key {
	encoded := make([]byte, 0, 3*uintKeyBytes)
	for _, n := range numbers {
		encoded = binary.BigEndian.AppendUint64(encoded, n)
	}
	return store.Str(g.Preset) + store.Str(string(g.Status)) + store.Key(encoded)
}

// countKeys returns the bucket of each tier that includes (preset, status, minute). The empty key
// is the group of deleted jobs, which are not counted.
func countKeys(k store.Key) []store.Key {
	if k == "" {
		return nil
	}
	group := k[:len(k)-uintKeyBytes]
	minute, _ := k[len(group):].PopUint()
	keys := make([]store.Key, countTiers)
	for tier := range uint64(countTiers) {
		keys[tier] = store.Uint(tier).Uint(minute>>(tier*countTierBits)) + group
	}
	return keys
}

// CountJobs returns the number of jobs that a filter selects, by group. It widens the period to
// whole minutes. Archived and deleted jobs are not counted.
func (v *View) CountJobs(f JobFilter) map[JobGroup]int64 {
	counts := map[JobGroup]int64{}
	addBuckets := func(tier, from, to uint64) {
		for k, total := range jobCounts.Between(v, store.Uint(tier).Uint(from), store.Uint(tier).Uint(to)) {
			preset, rest := k[2*uintKeyBytes:].PopStr()
			status, _ := rest.PopStr()
			if g := (JobGroup{preset, Status(status)}); f.includes(g) {
				counts[g] += total.Count
			}
		}
	}
	from := uint64(max(f.Since, 0)) / uint64(time.Minute)
	to := (uint64(max(cmp.Or(f.Until, math.MaxInt64), 0)) + uint64(time.Minute) - 1) / uint64(time.Minute)
	for tier := uint64(0); from < to; tier++ {
		// The next tier covers the middle of the period, and this one the two ends.
		nextFrom, nextTo := (from+1<<countTierBits-1)>>countTierBits, to>>countTierBits
		if tier == countTiers-1 || nextFrom >= nextTo {
			addBuckets(tier, from, to)
			break
		}
		addBuckets(tier, from, nextFrom<<countTierBits)
		addBuckets(tier, nextTo<<countTierBits, to)
		from, to = nextFrom, nextTo
	}
	return counts
}

// FilterJobs yields the jobs that a filter selects, newest first, from before a position (zero: from
// the newest). Besides those that it yields, it reads at most one job per group.
func (v *View) FilterJobs(f JobFilter, before JobPosition) iter.Seq[Job] {
	end := JobPosition{CreatedAt: cmp.Or(f.Until, math.MaxInt64)}
	if before != (JobPosition{}) && before.compare(end) < 0 {
		end = before
	}
	return func(yield func(Job) bool) {
		type walk struct {
			head Job
			next func() (Job, bool)
		}
		var walks []walk // ordered by head, the newest last
		advance := func(next func() (Job, bool)) {
			j, ok := next()
			if !ok || j.CreatedAt < f.Since {
				return
			}
			at, _ := slices.BinarySearchFunc(walks, j.Position(), func(w walk, p JobPosition) int {
				return w.head.Position().compare(p)
			})
			walks = slices.Insert(walks, at, walk{j, next})
		}
		for g := range v.CountJobs(f) {
			next, stop := iter.Pull(only(jobsByGroup.Backward(v, g.key(), end.key(g))))
			defer stop()
			advance(next)
		}
		for len(walks) > 0 {
			newest := walks[len(walks)-1]
			walks = walks[:len(walks)-1]
			if !yield(newest.head) {
				return
			}
			advance(newest.next)
		}
	}
}
