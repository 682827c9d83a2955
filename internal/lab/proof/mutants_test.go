package proof

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/akfldk1028/stoker/internal/lab/report"
)

// patience is how long a check may take with a mutant: one that makes the program hang is found as well.
func patience(without time.Duration) time.Duration { return 30*time.Second + 4*without }

// fate is what became of a mutant.
type fate struct {
	mutant
	found   []string // tests that failed
	broken  string   // why it could not be made
	took    time.Duration
	without time.Duration // of the check without it
}

// all makes the mutants, having seen that their checks pass without them.
func (c *mutantsCommand) all(ctx context.Context, out io.Writer) error {
	chosen, err := c.chosen()
	if err != nil {
		return err
	}
	if c.List {
		for _, m := range chosen {
			fmt.Fprintf(out, "%-26s %s\n%-26s %s\n", m.Name, m.Breaks, "", m.By)
		}
		return nil
	}
	began := time.Now()
	sound, err := c.sound(ctx, chosen)
	if err != nil {
		return err
	}
	fates := make([]fate, len(chosen))
	err = each(ctx, len(chosen), c.Jobs, func(ctx context.Context, i int, dir string) (err error) {
		if fates[i], err = chosen[i].live(ctx, dir, sound[chosen[i].By.String()]); err == nil {
			fmt.Fprintf(out, "%-26s %8s  %s\n", chosen[i].Name, fates[i].took.Round(10*time.Millisecond), fates[i].verdict())
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := tellMutants(fates, c.Jobs, began).Publish(out, c.Out, "mutants-report.md"); err != nil {
		return err
	}
	if n := unnoticed(fates); len(n) > 0 {
		return fmt.Errorf("no test detected %s: a test is missing, or the mutant is out of date", strings.Join(n, ", "))
	}
	return nil
}

// sound runs each check without a mutant, and gives the time it takes.
func (c *mutantsCommand) sound(ctx context.Context, chosen []mutant) (map[string]time.Duration, error) {
	var checks []check
	for _, m := range chosen {
		if !slices.ContainsFunc(checks, func(known check) bool { return known.String() == m.By.String() }) {
			checks = append(checks, m.By)
		}
	}
	took := make([]time.Duration, len(checks))
	err := each(ctx, len(checks), c.Jobs, func(ctx context.Context, i int, dir string) (err error) {
		var said bytes.Buffer
		t := checks[i].in(dir)
		if err = t.build(ctx, &said); err == nil {
			took[i], _, err = t.run(ctx, &said)
		}
		if err != nil {
			return fmt.Errorf("the check already fails without a mutant: %s: %w\n%s", checks[i], err, &said)
		}
		return nil
	})
	out := map[string]time.Duration{}
	for i, c := range checks {
		out[c.String()] = took[i]
	}
	return out, err
}

// each does n things, so many at a time, each with a folder to itself, until one fails.
func each(ctx context.Context, n, atOnce int, do func(ctx context.Context, i int, dir string) error) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(atOnce)
	for i := range n {
		all.Go(func() error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			dir, err := workshop()
			if err != nil {
				return err
			}
			return errors.Join(do(ctx, i, dir), os.RemoveAll(dir))
		})
	}
	return all.Wait()
}

func unnoticed(fates []fate) (names []string) {
	for _, f := range fates {
		if len(f.found) == 0 {
			names = append(names, f.Name)
		}
	}
	return names
}

// chosen are the mutants that were asked for.
func (c *mutantsCommand) chosen() ([]mutant, error) {
	all := slices.Concat(fsmMutants, nodeMutants, otherMutants)
	if len(c.Only) == 0 {
		return all, nil
	}
	var out []mutant
	for _, name := range c.Only {
		i := slices.IndexFunc(all, func(m mutant) bool { return m.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown mutant %q: use --list to see all mutants", name)
		}
		out = append(out, all[i])
	}
	return out, nil
}

// failed finds the tests in the output of a test binary that did not pass.
var failed = regexp.MustCompile(`(?m)^--- FAIL: (\S+)`)

// in is the check with a folder to work in.
func (c check) in(dir string) tested {
	return tested{Package: "./" + c.Package, Run: c.Run, Dir: dir, Args: append([]string{"-test.failfast"}, c.Args...)}
}

// live makes a mutant and has its check look for it; without is what the check takes without it.
func (m mutant) live(ctx context.Context, dir string, without time.Duration) (f fate, err error) {
	f = fate{mutant: m, without: without}
	t := m.By.in(dir)
	if t.Overlay, err = m.overlay(dir); err != nil {
		f.broken = err.Error()
		return f, nil
	}
	var said bytes.Buffer
	if err := t.build(ctx, &said); err != nil {
		f.broken = fmt.Sprintf("%v: %s", err, &said)
		return f, ctx.Err()
	}
	t.Timeout = patience(f.without)
	f.took, _, err = t.run(ctx, &said)
	if ctx.Err() != nil {
		return f, errors.Join(ctx.Err(), err)
	}
	for _, test := range failed.FindAllSubmatch(said.Bytes(), -1) {
		f.found = append(f.found, string(test[1]))
	}
	if err != nil && len(f.found) == 0 {
		end := firstPanic(said.String())
		if end == "" { // killed for its memory, or not started: that is nobody's merit
			f.broken = fmt.Sprintf("its check ended without a verdict: %v: %s", err, &said)
			return f, nil
		}
		f.found = []string{"the process ended: " + end}
	}
	return f, nil
}

// firstPanic is the line that a process ended with; "" if it is none of Go's.
func firstPanic(said string) string {
	for line := range strings.Lines(said) {
		if strings.HasPrefix(line, "panic:") || strings.HasPrefix(line, "fatal error:") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

func (f fate) verdict() string {
	switch {
	case f.broken != "":
		return "COULD NOT BE BUILT: " + f.broken
	case len(f.found) == 0:
		return "SURVIVED: " + f.Breaks
	}
	return "found by " + strings.Join(f.found, ", ")
}

// tellMutants is the table as Markdown. The mistakes themselves stand in mutants_table_test.go.
func tellMutants(fates []fate, jobs int, began time.Time) *report.Report {
	line := "go run ./proof mutants --out DIR"
	if jobs > 1 {
		line = fmt.Sprintf("go run ./proof mutants --jobs %d --out DIR", jobs)
	}
	r := report.New("Mutants", fmt.Sprintf("%d of %d found", len(fates)-len(unnoticed(fates)), len(fates)), line, began, time.Since(began))
	r.Linef("A mutant's time is how long the tests ran until they failed, excluding compilation.")
	r.Table("mutant", "injected bug", "in", "found by", "#after", "#without the mutant")
	for _, f := range fates {
		by := "**not detected**"
		if len(f.found) > 0 {
			by = strings.Join(f.found, ", ")
		}
		r.Row(f.Name, f.Breaks, f.File, by, fmt.Sprintf("%.2f s", f.took.Seconds()), fmt.Sprintf("%.2f s", f.without.Seconds()))
	}
	return r
}

// mutant is a mistake that somebody might make, and the check that has to find it. The table of all is in mutants_table_test.go.
type mutant struct {
	Name   string
	Breaks string // in words, what does not hold any more
	File   string // from the module's root
	Old    string // text that is there once
	New    string
	By     check
}

// check is some tests of a package.
type check struct {
	Package string   // fsm
	Run     string   // as go test -run
	Args    []string // "{overlay}" in one is the mutant's overlay, for tests that build the program themselves
}

// cuts is a short run of the power cuts.
var cuts = check{"internal/lab/powercut", "^TestProof_powercut$", []string{"-proof.options", `{"Points":120,"Overlay":"{overlay}"}`}}

// cutSegments is one of a node whose log is in segments.
var cutSegments = check{cuts.Package, cuts.Run, []string{"-proof.options", `{"Points":120,"Overlay":"{overlay}","LogStore":"wal"}`}}

// cutCopies has almost only the power cuts of the node that receives copies.
var cutCopies = check{cuts.Package, cuts.Run, []string{"-proof.options", `{"Requests":1,"Points":1,"Overlay":"{overlay}"}`}}

// worlds is the machine simulation, as `proof machine --commands 40000` plays it.
var worlds = check{"fsm", "^TestProof_machine$", []string{"-machine.commands", "40000"}}

// String is how one makes the check oneself.
func (c check) String() string {
	line := "go test -tags slow ./" + c.Package + " -run '" + c.Run + "'"
	if len(c.Args) > 0 {
		line += " -args '" + strings.ReplaceAll(strings.Join(c.Args, "' '"), overlayHere, "") + "'"
	}
	return line
}

// mutated gives the file's text with the mistake in it.
func (m mutant) mutated(source string) (string, error) {
	if n := strings.Count(source, m.Old); n != 1 {
		return "", fmt.Errorf("mutant %s: its text occurs %d times in %s, expected once: bring the mutant up to date. The text is\n%s", m.Name, n, m.File, m.Old)
	}
	return strings.Replace(source, m.Old, m.New, 1), nil
}

// overlay writes what the compiler is to read in place of the mutant's file, and gives the file of the flag -overlay.
func (m mutant) overlay(dir string) (string, error) {
	source, err := os.ReadFile(m.File)
	if err != nil {
		return "", fmt.Errorf("mutant %s: %w", m.Name, err)
	}
	text, err := m.mutated(string(source))
	if err != nil {
		return "", err
	}
	original, err := filepath.Abs(m.File)
	if err != nil {
		return "", err
	}
	instead := filepath.Join(dir, "mutated.go")
	if err := os.WriteFile(instead, []byte(text), 0o600); err != nil {
		return "", err
	}
	list, err := json.Marshal(map[string]map[string]string{"Replace": {original: instead}})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, list, 0o600)
}

// TestMutants_report: the table says who noticed each mistake and how soon, and of which one nobody did.
func TestMutants_report(t *testing.T) {
	fates := []fate{
		{mutant: mutant{Name: "refund-twice", Breaks: "a job's end is refunded twice", File: "fsm/job.go", Old: "once", New: "twice"}, found: []string{"TestProof_machine"},
			took: 190 * time.Millisecond, without: 3 * time.Second},
		{mutant: mutant{Name: "lease-read", Breaks: "a leader believes in itself", File: "node/read.go", Old: "ask", New: "believe"}, took: 2 * time.Second},
	}
	report := tellMutants(fates, 2, time.Now()).String()
	for _, want := range []string{
		"# Mutants: 1 of 2 found", "--jobs 2", "| refund-twice | a job's end is refunded twice | fsm/job.go | TestProof_machine | 0.19 s | 3.00 s |",
		"| lease-read | a leader believes in itself | node/read.go | **not detected** | 2.00 s |",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("the table says nothing of %q:\n%s", want, report)
		}
	}
}

// TestMutants_upToDate: each mutant's text stands in its file, once; its check names tests that there are. That keeps the table true
// while the program is changed. Whether they are found, `proof mutants` says.
func TestMutants_upToDate(t *testing.T) {
	all, err := (&mutantsCommand{}).chosen()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 25 {
		t.Errorf("there are only %d mutants", len(all))
	}
	names := map[string]bool{}
	for _, m := range all {
		if names[m.Name] || m.Name == "" || m.Breaks == "" || m.Old == m.New {
			t.Errorf("mutant %+v: it needs a name of its own, what it breaks, and a change", m)
		}
		names[m.Name] = true
		source, err := os.ReadFile(filepath.Join("../../..", m.File))
		if err != nil {
			t.Errorf("mutant %s: %v", m.Name, err)
			continue
		}
		if _, err := m.mutated(string(source)); err != nil {
			t.Error(err)
		}
		tests := testsOf(t, m.By.Package)
		for part := range strings.SplitSeq(m.By.Run, "|") {
			if !regexp.MustCompile("(?m)" + part).MatchString(tests) {
				t.Errorf("mutant %s: no test of %s is called %s", m.Name, m.By.Package, part)
			}
		}
	}
}

// testsOf are the names of a package's tests, each on a line of its own, for patterns that know of lines.
func testsOf(t *testing.T, room string) string {
	files, err := filepath.Glob(filepath.Join("../../..", room, "*_test.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no tests in %s: %v", room, err)
	}
	var names strings.Builder
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range regexp.MustCompile(`(?m)^func (Test\w+)\(`).FindAllStringSubmatch(string(source), -1) {
			names.WriteString(name[1] + "\n")
		}
	}
	return names.String()
}

// TestMutant_stale: a mutant whose text is gone, or stands twice, is told and not taken for one that was found.
func TestMutant_stale(t *testing.T) {
	m := mutant{Name: "x", File: "a.go", Old: "one", New: "two"}
	if text, err := m.mutated("a one b"); err != nil || text != "a two b" {
		t.Errorf("%q, %v", text, err)
	}
	for _, source := range []string{"nothing", "one and one"} {
		if _, err := m.mutated(source); err == nil || !strings.Contains(err.Error(), "bring the mutant up to date") {
			t.Errorf("in %q: %v", source, err)
		}
	}
}
