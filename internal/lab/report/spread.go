package report

import (
	"fmt"
	"slices"
)

// Spread is a median with the minimum and the maximum.
type Spread struct {
	Median float64 `json:"median"`
	Least  float64 `json:"least"`
	Most   float64 `json:"most"`
}

// Ratios divides a figure of each run by that of the other run in the same round. There must be at
// least one round.
func Ratios[R any](of, by []R, figure func(R) float64) Spread {
	n, values := len(of), make([]float64, len(of))
	for i := range of {
		values[i] = figure(of[i]) / figure(by[i])
	}
	slices.Sort(values)
	return Spread{Median: (values[(n-1)/2] + values[n/2]) / 2, Least: values[0], Most: values[n-1]}
}

// String returns the median, followed by the range.
func (s Spread) String() string { return fmt.Sprintf("%.2f (%.2f to %.2f)", s.Median, s.Least, s.Most) }
