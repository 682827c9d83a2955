package jobbench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/pprof"
)

// profileVariable passes the path prefix of CPU profiles to the nodes. It does not start with
// STOKER_, because package local removes such variables from a child's environment.
const profileVariable = "STOKERBENCH_CPU_PROFILE"

// RunProfiled calls run and returns its exit status. If `stoker bench job --profile` started this
// process, it also writes a CPU profile of the call.
func RunProfiled(run func() int) int {
	prefix := os.Getenv(profileVariable)
	if prefix == "" {
		return run()
	}
	file, err := os.Create(fmt.Sprintf("%s-%d.pprof", prefix, os.Getpid()))
	if err == nil {
		defer file.Close()
		err = pprof.StartCPUProfile(file)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "stoker: CPU profile:", err)
		return 1
	}
	defer pprof.StopCPUProfile()
	return run()
}

// withProfiles returns a starter whose processes write CPU profiles named PREFIX-PID.pprof.
func withProfiles(start starter, prefix string) starter {
	return func(ctx context.Context, dir string, users int) (*system, error) {
		if err := os.Setenv(profileVariable, prefix); err != nil {
			return nil, err
		}
		sys, err := start(ctx, dir, users)
		return sys, errors.Join(err, os.Unsetenv(profileVariable))
	}
}
