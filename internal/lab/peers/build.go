package peers

import (
	"context"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/akfldk1028/stoker/internal/lab/drive"
)

// sources are programs that are a peer's server and its client, each a module of its own. go.mod and go.sum have other
// names here, so that they are part of this one.
//
//go:embed _peers/etcd/main.go _peers/etcd/mod.txt _peers/etcd/sum.txt _peers/nats/main.go _peers/nats/mod.txt _peers/nats/sum.txt
//go:embed _peers/postgres/*.go _peers/postgres/*.txt
var sources embed.FS

// Build returns the path of a peer's program. It builds the program once, and keeps it in the
// user's cache directory under the hash of its source.
func Build(ctx context.Context, name string) (string, error) {
	files := map[string][]byte{}
	sum := sha256.New()
	for _, from := range []struct {
		tree fs.FS
		dir  string
		to   string
	}{{sources, "_peers/" + name, ""}, {drive.Source, ".", "drive"}} {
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
	return Install(ctx, fmt.Sprintf("%s-%x", name, sum.Sum(nil)[:6]), "peer", files, "-mod=mod", ".")
}

// Install returns the path of a program in a directory of the user's cache. If the program is
// missing, Install writes files to the directory and runs `go install` in it.
func Install(ctx context.Context, folder, name string, files map[string][]byte, install ...string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "stoker-bench", folder)
	if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
		return path, nil
	}
	err = os.MkdirAll(dir, 0o755)
	for path, text := range files {
		path = filepath.Join(dir, path)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, text, 0o644))
	}
	if err != nil {
		return "", err
	}
	fmt.Fprintf(os.Stderr, "building %s once, and caching it in %s\n", folder, dir)
	build := exec.CommandContext(ctx, "go", append([]string{"install"}, install...)...)
	build.Dir = dir
	build.Env = append(build.Environ(), "GOBIN="+dir, "GOFLAGS=", "GOWORK=off")
	if text, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go install of %s: %w: %s. It requires Go and network access. To skip it, remove it from --against", folder, err, text)
	}
	return exec.LookPath(filepath.Join(dir, name))
}
