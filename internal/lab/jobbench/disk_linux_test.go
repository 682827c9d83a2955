package jobbench

import (
	"math"
	"path/filepath"
	"strings"
	"testing"
)

func TestSustained_boundsDiskUse(t *testing.T) {
	w := workload{photoSize: 300_000, phones: 3, workers: 3}
	// A job stores 3 copies of 4 × 630 kB, so ten intervals of 6 jobs take 0.45 GB.
	if jobs, err := (&Sustained{Dir: DefaultDir, DiskGB: 0.5}).jobsPerInterval(w); jobs != 6 || err != nil {
		t.Errorf("got %d, %v, expected 6", jobs, err)
	}
	for gigabytes, want := range map[float64]string{0.1: "must be at least 0.23", math.MaxInt32: "lower --disk-gb"} {
		if _, err := (&Sustained{Dir: DefaultDir, DiskGB: gigabytes}).jobsPerInterval(w); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%g GB: got %v, expected %q", gigabytes, err, want)
		}
	}
}

func TestJob_rejectsUnfitHost(t *testing.T) {
	t.Setenv("STOKER_WEED", filepath.Join(t.TempDir(), "weed"))
	for want, job := range map[string]Job{
		"conda-forge seaweedfs": {Dir: DefaultDir, Against: []string{postgresName}},
		"is in memory":          {Dir: "/dev/shm"},
	} {
		if err := job.CheckRequirements(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, expected %q", err, want)
		}
	}
}
