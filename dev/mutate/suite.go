package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// suite is the changed source and its compiled tests.
type suite struct {
	dir     string
	workers int
	out     io.Writer
	// Source is a text that changes with the source. The exported fields are kept in a file for the next run.
	Source  string
	Defects []defect
	Tests   []test
}

// test is a test of a package, and the switches that it passes.
type test struct {
	Package, Name string
	Took          time.Duration
	Passes        []int
}

const (
	// defectTime limits the time for one defect. Tests of its own package come first, and short ones before long ones.
	defectTime = 45 * time.Second
	// processTime is the time of tests that one process runs, so that few processes are started.
	processTime = 8 * time.Second
)

func (s *suite) tree() string { return filepath.Join(s.dir, "tree") }

func (s *suite) binary(pkg string) string {
	return filepath.Join(s.dir, "tests", strings.ReplaceAll(pkg, "/", "_"))
}

// prepare changes a copy of the source and compiles its tests, unless an earlier run has done so for the same source.
func (s *suite) prepare() error {
	source, err := sourceState()
	if err != nil {
		return err
	}
	file := filepath.Join(s.dir, "suite.json")
	if data, err := os.ReadFile(file); err == nil && json.Unmarshal(data, s) == nil && s.Source == source {
		return nil
	}
	if err := os.RemoveAll(s.dir); err != nil {
		return err
	}
	s.Source, s.Defects, s.Tests = source, nil, nil
	fmt.Fprintln(s.out, "changing the source in", s.tree())
	if err := copySource(s.tree()); err != nil {
		return err
	}
	if s.Defects, err = rewriteTree(s.tree()); err != nil {
		return err
	}
	fmt.Fprintln(s.out, "compiling the tests, with", len(s.Defects), "defects")
	packages, err := s.packages()
	if err != nil {
		return err
	}
	if err := s.compile(packages); err != nil {
		return err
	}
	fmt.Fprintln(s.out, "running each test once")
	if err := s.trace(packages); err != nil {
		return err
	}
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o644)
}

// packages returns the packages with tests. Those that test the source itself are left out, for it is changed.
func (s *suite) packages() (all []string, err error) {
	list := exec.Command("go", "list", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}", "./internal/...")
	list.Dir = s.tree()
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for dir := range strings.FieldsSeq(string(out)) {
		pkg, err := filepath.Rel(s.tree(), dir)
		if err != nil {
			return nil, err
		}
		if !slices.Contains([]string{
			"internal/testkit/tidy", "internal/testkit/mutants", "internal/testkit/effort", "internal/testkit/sim", "internal/testkit/model",
		}, pkg) {
			all = append(all, pkg)
		}
	}
	return all, nil
}

func (s *suite) compile(packages []string) error {
	for _, pkg := range packages {
		build := exec.Command("go", "test", "-c", "-o", s.binary(pkg), "./"+pkg)
		build.Dir = s.tree()
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("compile the tests of %s: %w\n%s", pkg, err, out)
		}
	}
	return nil
}

// trace runs each test by itself. Tests that fail here are left out, since the changed source can be too slow for them.
func (s *suite) trace(packages []string) error {
	for _, pkg := range packages {
		list := exec.Command(s.binary(pkg), "-test.list", "^(Test|Example|Fuzz)")
		list.Dir = filepath.Join(s.tree(), pkg)
		out, err := list.Output()
		if err != nil {
			return fmt.Errorf("list the tests of %s: %w", pkg, err)
		}
		for name := range strings.FieldsSeq(string(out)) {
			s.Tests = append(s.Tests, test{Package: pkg, Name: name})
		}
	}
	fails := make([]error, len(s.Tests))
	runParallel(s.workers, len(s.Tests), func(i int) { fails[i] = s.traceOne(&s.Tests[i]) })
	if err := errors.Join(fails...); err != nil {
		fmt.Fprintln(s.out, "left out:", err)
	}
	s.Tests = slices.DeleteFunc(s.Tests, func(t test) bool { return t.Passes == nil })
	return nil
}

func (s *suite) traceOne(t *test) error {
	file := filepath.Join(s.dir, strings.ReplaceAll(t.Package, "/", "_")+"."+t.Name)
	defer os.Remove(file)
	began := time.Now()
	if _, err := s.start(t.Package, []string{t.Name}, time.Minute, "OKAPI_MUTANT_TRACE="+file); err != nil {
		return fmt.Errorf("%s %s: %w", t.Package, t.Name, err)
	}
	t.Took = time.Since(began)
	passed, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it passes none
	}
	for n, yes := range passed {
		if yes != 0 {
			t.Passes = append(t.Passes, n)
		}
	}
	return err
}

// start runs tests of a package in one process, and ends all processes that these have started.
func (s *suite) start(pkg string, names []string, limit time.Duration, env string) (out []byte, err error) {
	run := exec.Command(s.binary(pkg), "-test.failfast", "-test.timeout", limit.String(), "-test.run", "^("+strings.Join(names, "|")+")$")
	run.Dir = filepath.Join(s.tree(), pkg)
	run.Env = append(os.Environ(), env)
	run.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	run.WaitDelay = time.Second
	var text bytes.Buffer
	run.Stdout, run.Stderr = &text, &text
	if err := run.Start(); err != nil {
		return nil, err
	}
	stop := time.AfterFunc(limit+5*time.Second, func() { _ = syscall.Kill(-run.Process.Pid, syscall.SIGKILL) })
	defer stop.Stop()
	err = run.Wait()
	_ = syscall.Kill(-run.Process.Pid, syscall.SIGKILL) // Usually nothing is left.
	return text.Bytes(), err
}

var failedTest = regexp.MustCompile(`--- FAIL: (\S+)`)

// try turns a defect on, and returns the test that notices it; "" if none does.
func (s *suite) try(d *defect) (by string) {
	var own, others []*test
	for i := range s.Tests {
		t := &s.Tests[i]
		if _, passes := slices.BinarySearch(t.Passes, d.Number); !passes {
			continue
		}
		if t.Package == filepath.Dir(d.File) {
			own = append(own, t)
		} else {
			others = append(others, t)
		}
	}
	byTime := func(a, b *test) int { return cmp.Compare(a.Took, b.Took) }
	slices.SortFunc(own, byTime)
	slices.SortFunc(others, byTime)
	all := append(own, others...)
	for began := time.Now(); len(all) > 0 && time.Since(began) < defectTime; {
		var names []string
		var long time.Duration
		pkg := all[0].Package
		for len(all) > 0 && all[0].Package == pkg && (len(names) == 0 || long+all[0].Took < processTime) {
			names, long, all = append(names, all[0].Name), long+all[0].Took, all[1:]
		}
		if out, err := s.start(pkg, names, 20*time.Second+5*long, fmt.Sprint("OKAPI_MUTANT=", d.Number)); err != nil {
			if m := failedTest.FindSubmatch(out); m != nil {
				return pkg + " " + string(m[1])
			}
			return pkg + ", which crashed or took too long"
		}
	}
	return ""
}
