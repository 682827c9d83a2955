// Package faketime builds a program whose wall clock can be set while it runs, for each process alone.
//
// A program in Go reads the clock without a system call, so nothing outside of it can lie to it, and the machine's own clock is
// not a test's to set. So the same source is built with a package time whose wall clock is off by what stands in a file. The
// monotonic clock stays as it is, as it does when an operator sets a clock.
package faketime

import (
	"context"
	"encoding/binary"
	"os"
	"time"

	"github.com/akfldk1028/stoker/internal/lab/variant"
)

// Variable names the file of a [Clock] to the program. Without it, or without the file, the clock is right.
const Variable = "FAKETIME_CLOCK"

// addition is what package time is given.
const addition = `package time

import (
	"syscall"
	"unsafe"
)

var fakeOffset *int64 // s

func init() {
	path, ok := syscall.Getenv("` + Variable + `")
	if !ok {
		return
	}
	fd, err := syscall.Open(path, syscall.O_RDONLY, 0)
	if err == syscall.ENOENT {
		return
	}
	if err != nil {
		panic("` + Variable + `: " + err.Error())
	}
	b, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic("` + Variable + `: " + err.Error())
	}
	fakeOffset = (*int64)(unsafe.Pointer(&b[0]))
}

func fakeSeconds() int64 {
	if fakeOffset == nil {
		return 0
	}
	return *fakeOffset
}
`

// reading is the line of time.Now after which the seconds are changed.
const reading = "\tsec, nsec, mono := runtimeNow()\n"

var edits = []variant.Edit{
	{Package: "time", File: "faketime.go", With: addition},
	{Package: "time", File: "time.go", Old: reading, With: reading + "\tsec += fakeSeconds()\n"},
}

// Build is [variant.Build] of such a program.
func Build(ctx context.Context, source, out string) error {
	return variant.Build(ctx, source, out, edits)
}

// Clock is how far the wall clock of a program is off.
type Clock struct{ file *os.File }

// NewClock makes the file of a clock that is right.
func NewClock(path string) (*Clock, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	c := &Clock{f}
	return c, c.Set(0)
}

// Set has the clock be ahead by so many whole seconds, at once.
func (c *Clock) Set(ahead time.Duration) error {
	_, err := c.file.WriteAt(binary.NativeEndian.AppendUint64(nil, uint64(int64(ahead/time.Second))), 0)
	return err
}

// Path is what [Variable] is to be.
func (c *Clock) Path() string { return c.file.Name() }
