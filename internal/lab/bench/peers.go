package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/akfldk1028/stoker/internal/cli/local"
	"github.com/akfldk1028/stoker/internal/lab/drive"
	"github.com/akfldk1028/stoker/internal/lab/peers"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

// peerKind is a way to drive a peer.
type peerKind struct {
	program string // directory in package peers
	variant string // of its servers or clients
	fills   bool   // its clients first make the work that they then do, so that what they cost cannot be told from that
	ordered bool   // each server starts when the one before serves, and is asked to stop, since it cleans up
}

// peerKinds are what may be named with --against.
var peerKinds = map[string]peerKind{
	"etcd":         {program: "etcd", variant: "txn"},
	"etcd-put":     {program: "etcd", variant: "put"},
	"nats":         {program: "nats", variant: "always", fills: true},
	"nats-default": {program: "nats", variant: "default", fills: true},
}

// startPeer starts the servers of another system, to be driven by the clients that come with them.
func (s *Speed) startPeer(ctx context.Context, r *rig.Rig, sys *system, kind peerKind) error {
	program, err := peers.Build(ctx, kind.program)
	if err != nil {
		return err
	}
	free, err := local.Anywhere(s.Nodes)
	if err != nil {
		return err
	}
	var members []string
	for _, n := range free {
		members = append(members, n.ID+"="+local.Addr(n.Cluster))
	}
	for _, n := range free {
		task := drive.Task{Server: &drive.Server{
			Name: n.ID, Dir: r.File(filepath.Join(sys.name, n.ID)), Client: local.Addr(n.HTTP), Peer: local.Addr(n.Cluster), Cluster: members, Kind: kind.variant,
		}}
		if err = sys.launch(r, n.HTTP, program, task.String()); err == nil && kind.ordered {
			sys.patience, err = time.Minute, sys.ready(ctx)
		}
		if err != nil {
			return err
		}
	}
	sys.drive = func(ctx context.Context, clients int) (SpeedRun, error) {
		task := drive.Task{Load: &drive.Load{
			Nodes: sys.hosts, Clients: clients, Rate: s.Rate, Span: drive.Span{Warm: s.Warm, For: s.For}, Items: max(s.stocked, 1), Kind: kind.variant,
		}}
		return kind.drive(sys.pids(), exec.CommandContext(ctx, program, task.String()))
	}
	return sys.ready(ctx)
}

// drive runs the process of a peer's clients.
func (k peerKind) drive(servers []int, clients *exec.Cmd) (SpeedRun, error) {
	run, err := watch(servers, func() (row drive.Row, err error) {
		clients.Stderr = &bytes.Buffer{}
		out, err := clients.Output()
		if err != nil {
			return row, fmt.Errorf("%w: %s", err, clients.Stderr)
		}
		return row, json.Unmarshal(out, &row)
	})
	if err != nil || k.fills {
		return SpeedRun{Row: run.Row, PeakMB: run.PeakMB}, err
	}
	run.ClientCPU = float64((clients.ProcessState.UserTime() + clients.ProcessState.SystemTime()).Microseconds()) / float64(run.All)
	return run, nil
}
