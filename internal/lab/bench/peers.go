package bench

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/internal/lab/drive"
	"github.com/akfldk1028/stoker/internal/lab/rig"
	"github.com/akfldk1028/stoker/internal/local"
)

// peerSources are programs that are a peer's server and its client, each a module of its own. go.mod and go.sum have other
// names here, so that they are part of this one.
//
//go:embed _peers/etcd/main.go _peers/etcd/mod.txt _peers/etcd/sum.txt _peers/nats/main.go _peers/nats/mod.txt _peers/nats/sum.txt
//go:embed _peers/postgres/*.go _peers/postgres/*.txt
var peerSources embed.FS

// peerKind is a way to drive a peer.
type peerKind struct {
	program string   // folder in _peers
	serve   []string // further arguments of its servers
	load    []string // and of its clients
	fills   bool     // its clients first make the work that they then do, so that what they cost cannot be told from that
	ordered bool     // each server starts when the one before serves, and is asked to stop, since it cleans up
}

// peerKinds are what may be named with --against.
var peerKinds = map[string]peerKind{
	"etcd":         {program: "etcd", load: []string{"--kind", "txn"}},
	"etcd-put":     {program: "etcd", load: []string{"--kind", "put"}},
	"nats":         {program: "nats", serve: []string{"--kind", "always"}, fills: true},
	"nats-default": {program: "nats", serve: []string{"--kind", "default"}, fills: true},
}

// peerProgram builds a peer's program, once: it is kept in the user's cache folder, under the sum of its source.
func peerProgram(ctx context.Context, name string) (string, error) {
	files := map[string][]byte{}
	sum := sha256.New()
	for _, from := range []struct {
		tree fs.FS
		dir  string
		to   string
	}{{peerSources, "_peers/" + name, ""}, {drive.Source, ".", "drive"}} {
		entries, err := fs.ReadDir(from.tree, from.dir)
		if err != nil {
			return "", err
		}
		for _, e := range entries {
			text, err := fs.ReadFile(from.tree, filepath.ToSlash(filepath.Join(from.dir, e.Name())))
			if err != nil {
				return "", err
			}
			to := strings.NewReplacer("mod.txt", "go.mod", "sum.txt", "go.sum").Replace(e.Name())
			files[filepath.Join(from.to, to)] = text
			fmt.Fprintf(sum, "%s %d\n%s", to, len(text), text)
		}
	}
	return cached(fmt.Sprintf("%s-%x", name, sum.Sum(nil)[:6]), "peer", func(dir string) error {
		for path, text := range files {
			path = filepath.Join(dir, path)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, text, 0o644)); err != nil {
				return err
			}
		}
		fmt.Fprintf(os.Stderr, "building %s, once; it is kept in %s\n", name, dir)
		build := exec.CommandContext(ctx, "go", "build", "-o", filepath.Join(dir, executable("peer")), ".")
		build.Dir = dir
		build.Env = append(build.Environ(), "GOFLAGS=-mod=mod", "GOWORK=off")
		if text, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("go build of %s: %w: %s; it takes Go and the network, or leave it out of --against", name, err, text)
		}
		return nil
	})
}

// cached gives the path of a program that is made once, and kept in a folder of the user's cache.
func cached(folder, name string, make func(dir string) error) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "stoker-bench", folder)
	path := filepath.Join(dir, executable(name))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return path, make(dir)
}

// executable is the name of its file.
func executable(name string) string {
	if runtime.GOOS == "windows" {
		return name + ".exe"
	}
	return name
}

// peer is servers of another system, and the clients that come with them.
type peer struct {
	called  string
	kind    peerKind
	program string
	hosts   []string
	servers []*local.Process
}

func (s *Speed) startPeer(ctx context.Context, r *rig.Rig, name string, kind peerKind) (_ *peer, err error) {
	p := &peer{called: name, kind: kind}
	if p.program, err = peerProgram(ctx, p.kind.program); err != nil {
		return nil, err
	}
	free, err := local.Anywhere(s.Nodes)
	if err != nil {
		return nil, err
	}
	at := func(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
	var members []string
	for _, n := range free {
		p.hosts = append(p.hosts, at(n.HTTP))
		members = append(members, n.ID+"="+at(n.Cluster))
	}
	for _, n := range free {
		server, err := local.Launch(local.Command{
			Name: name + " " + n.ID, Path: p.program, Log: r.File(name + "-" + n.ID + ".log"),
			Args: append([]string{
				"serve", "--name", n.ID, "--dir", r.File(filepath.Join(name, n.ID)), "--client", at(n.HTTP), "--peer", at(n.Cluster),
				"--cluster", strings.Join(members, ","),
			}, p.kind.serve...),
		})
		if err != nil {
			p.stop()
			return nil, err
		}
		p.servers = append(p.servers, server)
		if !kind.ordered && len(p.servers) < len(free) {
			continue
		}
		if err := p.ready(ctx); err != nil {
			p.stop()
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return p, nil
}

// ready waits until all servers take connections. Their clients wait for the rest.
func (p *peer) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("it did not start in a minute"))
	defer cancel()
	for i, server := range p.servers {
		if err := listens(ctx, p.hosts[i], server); err != nil {
			return err
		}
	}
	return nil
}

// listens waits until a process takes connections.
func listens(ctx context.Context, host string, p *local.Process) error {
	for {
		if conn, err := net.Dial("tcp", host); err == nil {
			return conn.Close()
		}
		if err := p.Failure(); err != nil {
			return err
		}
		if err := rig.Pause(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

func (p *peer) name() string { return p.called }

func (p *peer) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, s := range p.servers {
		if p.kind.ordered {
			_ = s.Stop(ctx) // it fails by killing the server
		}
		s.Kill()
	}
}

func (p *peer) pids() (pids []int) {
	for _, server := range p.servers {
		pids = append(pids, server.Pid())
	}
	return pids
}

func (p *peer) drive(ctx context.Context, clients int, s *Speed) (SpeedRun, error) {
	var took time.Duration // CPU of the clients' process
	row, err := watch(p.pids(), func() (row drive.Row, err error) {
		var out, wrong bytes.Buffer
		cmd := exec.CommandContext(ctx, p.program, append([]string{
			"load", "--nodes", strings.Join(p.hosts, ","), "--clients", strconv.Itoa(clients), "--warm", s.Warm.String(), "--for", s.For.String(),
			"--rate", strconv.FormatFloat(s.Rate, 'g', -1, 64), "--items", strconv.Itoa(max(s.stocked, 1)),
		}, p.kind.load...)...)
		cmd.Stdout, cmd.Stderr = &out, &wrong
		if err := cmd.Run(); err != nil {
			return row, fmt.Errorf("%w: %s", err, wrong.String())
		}
		took = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		return row, json.Unmarshal(out.Bytes(), &row)
	})
	switch {
	case err != nil:
		return row, err
	case p.kind.fills:
		row.Bytes, row.CPU, row.ClientCPU = 0, 0, 0
	default:
		row.ClientCPU = float64(took.Microseconds()) / float64(row.All)
	}
	return row, nil
}
