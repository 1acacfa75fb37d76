package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// report is what the output of a step says.
type report struct {
	// causes has the first lines of each failed test. In the whole output, the logs of servers follow them.
	causes string
	// passed has the names of top-level tests, and passedCases those of their subtests: "TestSeeds/7".
	passed, passedCases []string
	// failed has one entry for each top-level test that has failed.
	failed []failure
	// skipped has tests and subtests, each after its import path.
	skipped []string
	// seconds has the time of each package, by import path.
	seconds map[string]float64
}

// failure is a top-level test that has failed.
type failure struct {
	// pkg is relative to the module: "./internal/disk/wal".
	pkg, test string
	// seed is the first of its subtests that has failed, if that is named by a number. Such a subtest can run alone.
	// Others may depend on their siblings, or run in another process.
	seed string
	// took is how long that subtest ran, or else the test.
	took time.Duration
}

// event is a line of "go test -json".
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
	Time                          time.Time
}

// causeLines is how many lines of a failed test are repeated in the summary.
const causeLines = 25

// reader makes a report from the output of a step. While the step runs, it prints what "go test" prints without -v:
// failed tests in full, and a line for each package. Other lines than events stay as they are, except for the list of
// downloads.
type reader struct {
	report
	// module is the path of the step's Go module.
	module string
	out    io.Writer
	// rest is the beginning of the next line.
	rest []byte
	// running has the output so far, by package and test.
	running map[[2]string][]string
	// began has when each test began, and now is the time of the last event. Elapsed would leave out parallel
	// subtests, and is missing after a crash.
	began map[[2]string]time.Time
	now   time.Time
}

func newReader(module string, out io.Writer) *reader {
	return &reader{
		report: report{seconds: make(map[string]float64)}, module: module, out: out, running: make(map[[2]string][]string),
		began: make(map[[2]string]time.Time),
	}
}

// Write implements io.Writer.
func (r *reader) Write(output []byte) (int, error) {
	r.rest = append(r.rest, output...)
	whole := bytes.LastIndexByte(r.rest, '\n') + 1
	for line := range bytes.Lines(r.rest[:whole]) {
		r.read(line)
	}
	r.rest = r.rest[whole:]
	return len(output), nil
}

// end returns the report, after the last output.
func (r *reader) end() report {
	r.read(r.rest)
	r.failRunning(func(string) bool { return true })
	return r.report
}

func (r *reader) read(line []byte) {
	var e event
	switch {
	case json.Unmarshal(line, &e) == nil && e.Action != "":
		r.add(e)
	case !bytes.HasPrefix(line, []byte("go: downloading ")):
		r.print(string(line))
	}
}

// print prints lines in one piece, because other steps may print at the same time.
func (r *reader) print(lines ...string) { fmt.Fprint(r.out, strings.Join(lines, "")) }

func (r *reader) add(e event) {
	name := [2]string{e.Package, e.Test}
	lines := r.running[name]
	r.now = e.Time
	switch {
	case e.Action == "build-output":
		r.print(e.Output)
	case e.Action == "run":
		r.running[name], r.began[name] = nil, e.Time
	case e.Action == "cont":
		r.began[name] = e.Time
	case e.Action == "output" && !strings.HasPrefix(e.Output, "=== "):
		r.running[name] = append(lines, e.Output)
	case e.Action == "fail" && e.Test == "":
		r.seconds[e.Package] = e.Elapsed
		r.failRunning(func(pkg string) bool { return pkg == e.Package })
	case e.Action == "fail":
		r.fail(name)
	case e.Action == "pass" && e.Test == "":
		r.seconds[e.Package] = e.Elapsed
		r.print(lines[max(0, len(lines)-1):]...) // The last line has the time.
	case e.Action == "pass" && !strings.Contains(e.Test, "/"):
		r.passed = append(r.passed, e.Test)
	case e.Action == "pass":
		r.passedCases = append(r.passedCases, e.Test)
	case e.Action == "skip" && e.Test != "":
		r.skipped = append(r.skipped, e.Package+" "+e.Test)
	}
	if e.Action == "pass" || e.Action == "skip" {
		delete(r.running, name)
	}
}

// failRunning fails the tests of some packages that have no result, as after a timeout or a crash.
func (r *reader) failRunning(of func(pkg string) bool) {
	// In reverse order, a package's own last lines come after those of its tests.
	for _, name := range slices.SortedFunc(maps.Keys(r.running), func(a, b [2]string) int { return slices.Compare(b[:], a[:]) }) {
		if of(name[0]) {
			r.fail(name)
		}
	}
}

// fail prints the output of a test or a package. A test without output was only waiting for its turn.
func (r *reader) fail(name [2]string) {
	pkg, test, lines := name[0], name[1], r.running[name]
	delete(r.running, name)
	r.print(lines...)
	if test == "" || len(lines) == 0 {
		return
	}
	r.causes += fmt.Sprintf("\n%s has failed, and began with:\n%s", test, strings.Join(lines[:min(len(lines), causeLines)], ""))
	r.addFailure(pkg, strings.Split(test, "/"))
}

// addFailure keeps the first failure of each top-level test. names has that test and its subtests. A test fails after
// its subtests, which only completes the time.
func (r *reader) addFailure(pkg string, names []string) {
	f := failure{pkg: "." + strings.TrimPrefix(pkg, r.module), test: names[0]}
	if len(names) > 1 && strings.Trim(names[1], "0123456789") == "" {
		f.seed = names[1]
	}
	f.took = r.now.Sub(r.began[[2]string{pkg, path.Join(f.test, f.seed)}])
	switch i := slices.IndexFunc(r.failed, func(known failure) bool { return known.pkg == f.pkg && known.test == f.test }); {
	case i < 0:
		r.failed = append(r.failed, f)
	case r.failed[i].seed == f.seed:
		r.failed[i] = f
	}
}

// errSkippedWithoutRoot means that a step has run only in part.
var errSkippedWithoutRoot = errors.New("no test has failed, but without root these were skipped")

// check finds what "go test" accepts and CI does not: a pattern or a subtest for which nothing has passed, and an
// unexpected skip.
func (r report) check(s step, expected expectedSkips, superuser bool) error {
	patterns := s.tests
	if len(patterns) == 0 {
		patterns = []string{".*"}
	}
	if name := patterns[0] + "/" + s.subtest; s.subtest != "" && !slices.Contains(r.passedCases, name) {
		return fmt.Errorf("no test %s has passed: correct its line in %s", name, seedsFile)
	}
	for _, pattern := range patterns {
		if !slices.ContainsFunc(r.passed, regexp.MustCompile(anyOf([]string{pattern})).MatchString) {
			return fmt.Errorf("no test %s has passed", pattern)
		}
	}
	skips := strings.Join(slices.DeleteFunc(slices.Clone(r.skipped), expected.has), "\n")
	switch {
	case skips == "":
		return nil
	case !superuser:
		return fmt.Errorf("%w:\n%s", errSkippedWithoutRoot, skips)
	}
	return fmt.Errorf("these tests were skipped. Let them run, or add them to %s with the reason:\n%s", skipsFile, skips)
}

// skipsFile lists the tests that may be skipped. Each line has a pattern for package and test, " # ", and the reason.
const skipsFile = ".ci/skips"

// expectedSkips are the patterns of skipsFile.
type expectedSkips []*regexp.Regexp

func readSkips(file string) (all expectedSkips, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read the expected skips: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		pattern, reason, _ := strings.Cut(line, " # ")
		e, err := regexp.Compile("(^|/)" + strings.TrimSpace(pattern) + "$")
		if err != nil || reason == "" {
			return nil, fmt.Errorf("%s: %q: %w", file, line, cmp.Or(err, errors.New("it has no reason")))
		}
		all = append(all, e)
	}
	return all, nil
}

func (all expectedSkips) has(test string) bool {
	return slices.ContainsFunc(all, func(e *regexp.Regexp) bool { return e.MatchString(test) })
}
