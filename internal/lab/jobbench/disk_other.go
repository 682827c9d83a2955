//go:build !linux

package jobbench

import "errors"

func freeDiskSpace(string) (int64, error) {
	return 0, errors.New("this benchmark needs Linux, because it reads CPU time and memory from /proc")
}

func setSyncAttribute(string) error { return errors.ErrUnsupported }

func spreadSubdirectories(string) {}

func hasSyncAttribute(string) bool { return false }

func syncFilesystem(string) {}
