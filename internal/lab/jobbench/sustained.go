package jobbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/akfldk1028/stoker/internal/cli/local"
	"github.com/akfldk1028/stoker/internal/lab/report"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

const (
	intervalCount        = 10
	memorySampleInterval = 100 * time.Millisecond
	// diskReserve is the free space that a run leaves for the state, the log and other programs.
	diskReserve = 3e9
)

// Sustained is `stoker bench sustained`.
type Sustained struct {
	Size      string        `default:"300kB" help:"Size of a photo and of its result."`
	DiskGB    float64       `name:"disk-gb" default:"20" help:"Stop when the images on all nodes take this many GB."`
	Phones    int           `default:"16" help:"Number of phones. Each runs one job at a time."`
	Workers   int           `default:"16" help:"Number of workers."`
	MaxLag    time.Duration `default:"3s" help:"Fail if the missing copies amount to more than this much time of uploads."`
	MaxGrowth float64       `default:"1.5" help:"Fail if a node's memory grows by more than this factor."`
	Binary    string        `type:"existingfile" metavar:"FILE" help:"Binary that the nodes run (default: this one)."`
	Dir       string        `default:"/var/tmp" type:"path" metavar:"DIR" help:"Directory for the nodes' temporary data. It must be on a disk."`
	JSON      bool          `name:"json" help:"Print the output as JSON."`
	Limit     time.Duration `default:"30m" help:"Time limit for the whole run."`
}

// Help describes the run and when it fails.
func (*Sustained) Help() string {
	return `Runs the workload of bench job on three nodes without a pause, until the images fill --disk-gb. After each tenth,
it prints the stored images, the copies that are still missing on the disks, and the memory of the largest node.
Memory is the mean anonymous resident memory in the interval. It excludes the mapped state file and page cache.

Exits with status 1 if the copies lag by more than --max-lag after any interval, or if memory in the last
interval exceeds --max-growth times that in the second, which starts with a tenth of the images stored.
The data is removed afterwards.

  stoker bench sustained
  stoker bench sustained --size 3MB --disk-gb 40`
}

// Run measures, prints and checks.
func (s *Sustained) Run(ctx context.Context, out io.Writer) error {
	return report.Measure(ctx, out, "sustained", s.JSON, s.Limit, s.measure)
}

func (s *Sustained) measure(ctx context.Context) (*SustainedFigures, error) {
	w, err := newWorkload(s.Size, s.Phones, s.Workers)
	if err != nil {
		return nil, err
	}
	jobsPerInterval, err := s.jobsPerInterval(w)
	if err != nil {
		return nil, err
	}
	figures := &SustainedFigures{Machine: rig.Machine(), Size: formatSize(w.photoSize), MaxLag: s.MaxLag.Seconds(), MaxGrowth: s.MaxGrowth}
	err = withLoad(ctx, s.Dir, stokerStarter(s.Binary), w, func(l *load) (err error) {
		figures.Intervals, err = l.sustain(jobsPerInterval)
		return err
	})
	return figures, err
}

// jobsPerInterval divides the disk budget, after checking that the disk has it.
func (s *Sustained) jobsPerInterval(w workload) (int64, error) {
	free, err := freeDiskSpace(s.Dir)
	if err != nil {
		return 0, err
	}
	budget := s.DiskGB * 1e9
	if !(budget+diskReserve <= float64(free)) { // also rejects NaN
		return 0, fmt.Errorf("%s has %.1f GB free, and the run needs %.1f GB: lower --disk-gb, or choose another --dir",
			s.Dir, float64(free)/1e9, (budget+diskReserve)/1e9)
	}
	bytesPerJob := float64(nodeCount * photosPerJob * (2*w.photoSize + previewSize))
	jobs := int64(budget / bytesPerJob / intervalCount)
	if jobs < int64(w.phones) { // phones finish their first jobs together
		return 0, fmt.Errorf("--disk-gb must be at least %.2f for %d phones at this size",
			bytesPerJob*intervalCount*float64(w.phones)/1e9+0.005, w.phones)
	}
	return jobs, nil
}

// sustain runs the phones without a pause, and observes the system after each interval.
func (l *load) sustain(jobsPerInterval int64) ([]Interval, error) {
	var started atomic.Int64
	started.Store(int64(len(l.phones)))
	phonesDone := make(chan error, 1)
	go func() {
		err := l.runPhones(len(l.phones), func() bool { return started.Add(1) <= intervalCount*jobsPerInterval })
		if err != nil {
			l.cancel(err)
		}
		phonesDone <- err
	}()

	var intervals []Interval
	start := time.Now()
	for i := range int64(intervalCount) {
		interval, err := l.observeUntil((i+1)*jobsPerInterval, start)
		if err != nil {
			l.cancel(err)
			<-phonesDone // fails for the same cause
			return nil, err
		}
		fmt.Fprintf(os.Stderr, "interval %d of %d: %d images, copies lag by %.1f s, %.0f MB\n",
			i+1, intervalCount, interval.Images, interval.Lag, interval.MemoryMB)
		intervals = append(intervals, interval)
	}
	if err := <-phonesDone; err != nil {
		return nil, err
	}
	_, err := l.awaitCopies()
	return intervals, err
}

// observeUntil samples memory until a number of jobs has finished, and then measures the backlog.
func (l *load) observeUntil(jobs int64, start time.Time) (Interval, error) {
	var memorySum, samples float64
	err := local.Until(l.ctx, memorySampleInterval, func() (bool, error) {
		memorySum += rig.Memory(rig.Own, l.system.pids...)
		samples++
		return l.jobs.Load() >= jobs, nil
	})
	if err != nil {
		return Interval{}, err
	}
	images, uploaded, now := l.jobs.Load()*photosPerJob, l.uploaded.Load(), time.Now()
	missing, err := missingBytes(l.ctx, l.system.imageDirs, uploaded, now)
	elapsed := now.Sub(start).Seconds()
	return Interval{
		Elapsed:   elapsed,
		Images:    images,
		MissingMB: float64(missing) / 1e6,
		Lag:       float64(missing) / (float64(uploaded) / elapsed),
		MemoryMB:  memorySum / samples,
	}, err
}

// SustainedFigures is the output of `stoker bench sustained`.
type SustainedFigures struct {
	Machine   string     `json:"machine"`
	Size      string     `json:"size"`
	MaxLag    float64    `json:"max_lag_s"`
	MaxGrowth float64    `json:"max_growth"`
	Intervals []Interval `json:"intervals"`
}

// Interval is the state of the cluster after a tenth of the run.
type Interval struct {
	Elapsed   float64 `json:"elapsed_s"`
	Images    int64   `json:"images"`
	MissingMB float64 `json:"missing_mb"` // copies of acknowledged uploads that are not on a disk yet
	Lag       float64 `json:"lag_s"`      // MissingMB divided by the mean upload rate
	MemoryMB  float64 `json:"memory_mb"`  // mean anonymous resident memory of the largest node
}

// Print writes the table.
func (f *SustainedFigures) Print(out io.Writer) {
	t := report.NewTable(out, fmt.Sprintf("Sustained load with photos of %s\n%s", f.Size, f.Machine),
		"seconds", "images stored", "images/s", "missing copies MB", "lag s", "memory MB")
	var previous Interval
	for _, i := range f.Intervals {
		rate := float64(i.Images-previous.Images) / (i.Elapsed - previous.Elapsed)
		t.AppendRow([]any{
			fmt.Sprintf("%.0f", i.Elapsed), i.Images, fmt.Sprintf("%.1f", rate),
			fmt.Sprintf("%.1f", i.MissingMB), fmt.Sprintf("%.1f", i.Lag), fmt.Sprintf("%.0f", i.MemoryMB),
		})
		previous = i
	}
	t.Render()
}

// Verdict returns an error if the copies fell behind or memory grew.
func (f *SustainedFigures) Verdict() error {
	var errs []error
	for _, i := range f.Intervals {
		if i.Lag > f.MaxLag {
			errs = append(errs, fmt.Errorf("copies fell behind: at %d images they lag by %.1f s, and the limit is %g s", i.Images, i.Lag, f.MaxLag))
			break
		}
	}
	first, second, last := f.Intervals[0], f.Intervals[1], f.Intervals[len(f.Intervals)-1]
	if last.MemoryMB > f.MaxGrowth*second.MemoryMB { // the first interval includes the nodes' warm-up
		errs = append(errs, fmt.Errorf("memory grew from %.0f MB at %d images to %.0f MB at %d, and the limit is %g times",
			second.MemoryMB, first.Images, last.MemoryMB, last.Images, f.MaxGrowth))
	}
	return errors.Join(errs...)
}
