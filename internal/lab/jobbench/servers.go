package jobbench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/akfldk1028/stoker/internal/cli/local"
)

const startTimeout = 90 * time.Second

// serverGroup is the processes of a system that Stoker is compared with.
type serverGroup struct {
	logDir    string
	processes []*local.Process
	// disposable are the processes that leave nothing to clean up, and are slow to stop.
	disposable []*local.Process
}

// launch starts a server. An empty program means this binary.
func (g *serverGroup) launch(name, program string, args ...string) (*local.Process, error) {
	process, err := local.Launch(local.Command{Name: name, Path: program, Args: args, Log: filepath.Join(g.logDir, name+".log")})
	if err == nil {
		g.processes = append(g.processes, process)
	}
	return process, err
}

func (g *serverGroup) pids() []int {
	var pids []int
	for _, process := range g.processes {
		pids = append(pids, process.Pid())
	}
	return pids
}

// stop stops the servers, and returns an error if one had exited before.
func (g *serverGroup) stop() error {
	var errs []error
	for _, process := range g.processes {
		errs = append(errs, process.Failure())
	}
	for _, process := range g.processes {
		if slices.Contains(g.disposable, process) {
			process.Kill()
		}
		errs = append(errs, process.StopWithin(time.Minute))
	}
	return errors.Join(errs...)
}

// awaitServer waits until probe succeeds, the process exits, or startTimeout has passed.
func awaitServer(ctx context.Context, process *local.Process, probe func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("timed out after %s", startTimeout))
	defer cancel()
	var probeErr error
	err := process.Await(ctx, "ready", func() bool {
		probeErr = probe(ctx)
		return probeErr == nil
	})
	return errors.Join(err, probeErr)
}

// listensOn returns a probe for a loopback port.
func listensOn(port int) func(context.Context) error {
	return func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", local.Addr(port))
		if err != nil {
			return err
		}
		return conn.Close()
	}
}
