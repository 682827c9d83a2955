package bench

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/akfldk1028/stoker/internal/lab/jobbench"
	"github.com/akfldk1028/stoker/internal/lab/report"
)

func TestCheck_judgeJobs(t *testing.T) {
	ratios, recorded := guardedJobRatios(), map[string]float64{}
	for _, r := range ratios {
		recorded[r.name()] = 2
	}
	// The best attempt counts: the lowest CPU ratio, and the highest throughput ratio.
	for i, attempts := range [][]float64{{3, 2.5, 4}, {1, 1.4, 0.5}, {3, 2.6}, {1.3, 1}} {
		for _, value := range attempts {
			ratios[i].observe(jobbench.Ratio{CPU: report.Spread{Median: value}, Throughput: report.Spread{Median: value}})
		}
	}
	c := Check{Least: 0.67, MostCPU: 1.25}
	if err := c.judgeJobs(&strings.Builder{}, ratios[:2], recorded); err != nil {
		t.Errorf("within the limits: %v", err)
	}
	err := c.judgeJobs(&strings.Builder{}, ratios[2:], recorded)
	for _, want := range []string{"3MB, CPU vs floor is 2.60, and the limit is 2.50", "vs postgres is 1.30, and the limit is 1.34"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, expected %q", err, want)
		}
	}

	var out strings.Builder
	ratios[3].notRun = errors.New("no SeaweedFS")
	if err := c.judgeJobs(&out, ratios[3:], recorded); err != nil || !strings.Contains(out.String(), "no SeaweedFS") {
		t.Errorf("without a program: %v\n%s", err, &out)
	}
}

func TestCheck_strictRequiresJobBaseline(t *testing.T) {
	if _, err := (&Check{Strict: true}).measureJobs(t.Context(), nil); !errors.Is(err, errNotRecorded) {
		t.Errorf("got %v", err)
	}
	recorded, err := (&Check{}).recorded()
	for _, r := range guardedJobRatios() {
		if recorded[r.name()] <= 0 {
			t.Errorf("the built-in baseline lacks %q (%v)", r.name(), err)
		}
	}
}

func TestCheck_noteKeepsHighestCPURatio(t *testing.T) {
	path, name := filepath.Join(t.TempDir(), "baseline.json"), guardedJobRatios()[0].name()
	for _, value := range []float64{1.5, 1.7, 1.6} {
		if err := note(path, map[string]float64{name: value}); err != nil {
			t.Fatal(err)
		}
	}
	if recorded, err := (&Check{Baseline: path}).recorded(); recorded[name] != 1.7 {
		t.Errorf("got %v, %v", recorded, err)
	}
}
