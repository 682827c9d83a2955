package jobbench

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/akfldk1028/stoker/internal/cli/local"
	"github.com/akfldk1028/stoker/internal/lab/floor"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

// startFloor is the starter of package floor's service.
func startFloor(ctx context.Context, dir string, users int) (_ *system, err error) {
	certificate := filepath.Join(dir, "floor.pem")
	if err := floor.WriteCertificate(certificate); err != nil {
		return nil, err
	}
	nodes, err := local.Anywhere(nodeCount)
	if err != nil {
		return nil, err
	}
	servers := &serverGroup{logDir: dir}
	defer func() {
		if err != nil {
			err = errors.Join(err, servers.stop())
		}
	}()
	sys := &system{userTokens: make([]string, users), stop: servers.stop}
	var hosts []string
	for _, node := range nodes {
		images := filepath.Join(dir, node.ID)
		if err := os.Mkdir(images, 0o700); err != nil {
			return nil, err
		}
		args := []string{
			"bench", "floor-server", "--http", local.Addr(node.HTTP), "--cluster", local.Addr(node.Cluster),
			"--certificate", certificate, "--dir", images,
		}
		for _, other := range nodes {
			if other.ID != node.ID {
				args = append(args, "--peers", local.Addr(other.Cluster))
			}
		}
		process, err := servers.launch("floor-"+node.ID, "", args...)
		if err != nil {
			return nil, err
		}
		if err := awaitServer(ctx, process, listensOn(node.HTTP)); err != nil {
			return nil, err
		}
		hosts = append(hosts, local.Addr(node.HTTP))
		sys.imageDirs = append(sys.imageDirs, images)
	}
	sys.api, sys.pids = rig.NewWire(hosts...), servers.pids()
	return sys, nil
}
