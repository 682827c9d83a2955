package jobbench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/akfldk1028/stoker/internal/cli/local"
	"github.com/akfldk1028/stoker/internal/lab/drive"
	"github.com/akfldk1028/stoker/internal/lab/peers"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

// postgresPrograms are the programs of the job service on PostgreSQL and SeaweedFS.
type postgresPrograms struct {
	service     string
	postgresDir string
	weed        string
}

// findPostgresPrograms finds the installed programs, and builds the service on first use.
func findPostgresPrograms(ctx context.Context) (postgresPrograms, error) {
	postgresDir, postgresErr := peers.FindPostgres()
	weed, weedErr := peers.FindSeaweedFS()
	if err := errors.Join(postgresErr, weedErr); err != nil {
		return postgresPrograms{}, err
	}
	service, err := peers.Build(ctx, postgresName)
	return postgresPrograms{service, postgresDir, weed}, err
}

// start is the service's starter.
func (p postgresPrograms) start(ctx context.Context, dir string, users int) (_ *system, err error) {
	servers := &serverGroup{logDir: dir}
	defer func() {
		if err != nil {
			err = errors.Join(err, servers.stop())
		}
	}()
	store, err := newSeaweedFS(p.weed, dir, servers)
	if err != nil {
		return nil, err
	}
	if err := store.launchVolumeServers(ctx); err != nil {
		return nil, err
	}
	hosts, err := p.startNodes(ctx, dir, servers, store.s3Address())
	if err != nil {
		return nil, err
	}
	// The first node generates one secret for the workers, the user tokens and S3.
	secret, err := os.ReadFile(filepath.Join(dir, "secret"))
	if err != nil {
		return nil, err
	}
	if err := store.startGateway(ctx, string(secret)); err != nil {
		return nil, err
	}
	sys := &system{api: rig.NewWire(hosts...), workerToken: string(secret), pids: servers.pids(), imageDirs: store.volumeDirs, stop: servers.stop}
	var created struct{ Tokens []string }
	if err := sys.api.Call(0, "POST", "/bench/users", sys.workerToken, fmt.Appendf(nil, `{"users":%d}`, users), &created); err != nil {
		return nil, err
	}
	sys.userTokens = created.Tokens
	return sys, nil
}

// startNodes starts the primary and then the standbys, and returns their HTTP addresses.
func (p postgresPrograms) startNodes(ctx context.Context, dir string, servers *serverGroup, s3Address string) ([]string, error) {
	nodes, err := local.Anywhere(nodeCount)
	if err != nil {
		return nil, err
	}
	var members, hosts []string
	for _, node := range nodes {
		members = append(members, node.ID+"="+local.Addr(node.Cluster))
		hosts = append(hosts, local.Addr(node.HTTP))
	}
	for i, node := range nodes {
		task := drive.Task{Server: &drive.Server{
			Name: node.ID, Dir: filepath.Join(dir, node.ID), TempDir: filepath.Dir(dir), Kind: p.postgresDir,
			Client: hosts[i], Peer: local.Addr(node.Cluster), Cluster: members, S3: s3Address,
		}}
		process, err := servers.launch("postgres-"+node.ID, p.service, task.String())
		if err != nil {
			return nil, err
		}
		if err := awaitServer(ctx, process, listensOn(node.HTTP)); err != nil {
			return nil, err
		}
	}
	return hosts, nil
}
