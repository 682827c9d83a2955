package peers

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// FindPostgres returns the directory of PostgreSQL's server programs.
func FindPostgres() (string, error) {
	path, err := exec.LookPath("initdb")
	if err != nil {
		versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // Debian keeps them out of PATH
		if len(versions) == 0 {
			return "", errors.New("--against postgres needs PostgreSQL 13 or later: install it (on Debian: apt-get install postgresql), or add the directory of its initdb to PATH")
		}
		path = versions[len(versions)-1]
	}
	path, err = filepath.EvalSymlinks(path)
	return filepath.Dir(path), err
}

// FindSeaweedFS returns the path of SeaweedFS's program: $STOKER_WEED, or weed in PATH.
func FindSeaweedFS() (string, error) {
	path, err := exec.LookPath(cmp.Or(os.Getenv("STOKER_WEED"), "weed"))
	if err != nil {
		return "", fmt.Errorf("--against postgres needs SeaweedFS: install it with "+
			"`micromamba create -p DIR -c conda-forge seaweedfs`, and add DIR/bin to PATH (%w)", err)
	}
	return filepath.Abs(path)
}
