//go:build slow && seaweedfs

package jobbench_test

import "testing"

// Run this with .ci/bench.
func TestSlowSeaweedFS_Job(t *testing.T) { compare(t, "postgres", "") }
