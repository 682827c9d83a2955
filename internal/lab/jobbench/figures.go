package jobbench

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/akfldk1028/stoker/internal/lab/report"
)

// Figures is the output of `stoker bench job`.
type Figures struct {
	Machine      string        `json:"machine"`
	Phones       int           `json:"phones"`
	Workers      int           `json:"workers"`
	Rounds       int           `json:"rounds"`
	Measurements []Measurement `json:"measurements"`
	Ratios       []Ratio       `json:"ratios"`
}

// Ratio is Stoker's figures divided by another system's, round by round.
type Ratio struct {
	Size       string        `json:"size"`
	Against    string        `json:"against"`
	Throughput report.Spread `json:"images_per_s"`
	CPU        report.Spread `json:"cpu_per_image"`

	Target    string `json:"target,omitempty"` // empty if this comparison has none
	TargetMet *bool  `json:"target_met,omitempty"`
}

// Targets for the median ratios, by photo size.
var (
	maxCPUOverFloor           = map[string]float64{"300kB": 1.6, "3MB": 1.25}
	minThroughputOverPostgres = map[string]float64{"300kB": 1.5, "3MB": 1.5}
)

// withTarget returns the ratio with its target, if it has one.
func (r Ratio) withTarget() Ratio {
	if limit, ok := maxCPUOverFloor[r.Size]; ok && r.Against == floorName {
		r.Target, r.TargetMet = fmt.Sprintf("CPU at most %g", limit), new(r.CPU.Median <= limit)
	}
	if limit, ok := minThroughputOverPostgres[r.Size]; ok && r.Against == postgresName {
		r.Target, r.TargetMet = fmt.Sprintf("images/s at least %g", limit), new(r.Throughput.Median >= limit)
	}
	return r
}

// Print writes the tables.
func (f *Figures) Print(out io.Writer) {
	title := fmt.Sprintf("Whole jobs, %d phones, %d workers, median round of %d\n%s", f.Phones, f.Workers, f.Rounds, f.Machine)
	t := report.NewTable(out, title, "photo", "system", "jobs/s", "images/s", "CPU ms/image", "client CPU", "disk MB/image", "copy wait s")
	for _, first := range f.firstRound() {
		rounds := f.rounds(first.System, first.Size)
		slices.SortFunc(rounds, func(a, b Measurement) int { return cmp.Compare(a.ImagesPerSecond, b.ImagesPerSecond) })
		m := rounds[(len(rounds)-1)/2]
		row := []any{m.Size, m.System}
		for _, value := range []float64{m.JobsPerSecond, m.ImagesPerSecond, m.ServerCPU, m.ClientCPU, m.WrittenMB, m.CopyWait} {
			row = append(row, fmt.Sprintf("%.1f", value))
		}
		t.AppendRow(row)
	}
	t.Render()
	if len(f.Ratios) == 0 {
		return
	}
	t = report.NewTable(out, "Stoker relative to the other system: median (min to max)", "photo", "against", "images/s", "CPU/image", "target")
	for _, r := range f.Ratios {
		target := r.Target
		switch {
		case r.TargetMet == nil:
		case *r.TargetMet:
			target += ": met"
		default:
			target += ": MISSED"
		}
		t.AppendRow([]any{r.Size, r.Against, r.Throughput, r.CPU, target})
	}
	t.Render()
}

func (f *Figures) computeRatios() {
	for _, other := range f.firstRound() {
		if other.System == stokerName {
			continue
		}
		ours, theirs := f.rounds(stokerName, other.Size), f.rounds(other.System, other.Size)
		f.Ratios = append(f.Ratios, Ratio{
			Size:       other.Size,
			Against:    other.System,
			Throughput: report.Ratios(ours, theirs, func(m Measurement) float64 { return m.ImagesPerSecond }),
			CPU:        report.Ratios(ours, theirs, func(m Measurement) float64 { return m.ServerCPU }),
		}.withTarget())
	}
}

// firstRound returns one measurement of each size and system, in the order of the tables.
func (f *Figures) firstRound() []Measurement {
	return slices.DeleteFunc(slices.Clone(f.Measurements), func(m Measurement) bool { return m.Round != 1 })
}

// rounds returns a system's measurements at one size, by round.
func (f *Figures) rounds(system, size string) []Measurement {
	return slices.DeleteFunc(slices.Clone(f.Measurements), func(m Measurement) bool { return m.System != system || m.Size != size })
}
