package main

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// step is one command of CI. Most steps run "go test".
type step struct {
	name string
	// seconds is how long the step takes alone on two cores, with the packages that only it has to compile. The gate
	// plans by it, and the step's timeout follows from it. Each run prints the actual time beside it.
	seconds int
	// lintSeconds is about how long the linters compile the libraries of a module that only this step has. The gate
	// lints each changed Go file, so it takes this time from its budget first.
	lintSeconds int

	// always puts the step into each gate. Otherwise the gate runs it if a changed path begins with one of paths.
	always bool
	paths  []string
	// gateOnly leaves the step out of the full run, because a larger step has the same tests.
	gateOnly bool
	// seedsJoinGate makes the gate repeat the cases that have failed in this step. Other steps compile too much or
	// take too long for that: only the full run repeats their seeds.
	seedsJoinGate bool

	// needs is what must be installed or built first.
	needs []need
	// shares lets the step run beside others that share the machine.
	shares bool
	// background runs the step beside all others, at the lowest CPU priority. It can stall for minutes, so it must not
	// depend on real time. It cannot have needs.
	background bool

	// module is the directory of the Go module; "" is the root.
	module string
	// packages are the arguments of "go test".
	packages []string
	// indirect are the packages whose tests its tests run.
	indirect []string
	// tests are patterns of the tests to run; none means all. For each pattern a test must pass.
	tests []string
	// subtest, if set, is the name of the only subtest to run. tests then has the name of its test.
	subtest string
	// except are patterns of tests that another step runs.
	except []string
	// flags are for "go test" and the tests.
	flags []string
	// long sets OKAPI_LONG, and seed sets OKAPI_DRAW: see internal/testkit/effort.
	long bool
	seed uint64

	// script is a command line that runs instead of "go test".
	script []string
}

// timeout is when a step counts as hanging. It leaves room for a slow machine that is busy with other work.
func (s step) timeout() time.Duration {
	limit := 10*time.Minute + 6*time.Duration(s.seconds)*time.Second
	if s.background { // It may have to wait for all other steps.
		limit += 2 * time.Hour
	}
	return limit
}

// commandLine returns the program and its arguments.
func (s step) commandLine() []string {
	line := s.script
	if line == nil {
		line = s.goTest()
	}
	if s.background {
		return append([]string{"nice", "-n", "19"}, line...)
	}
	return line
}

// goTest returns the command line of a step without a script.
func (s step) goTest() []string {
	// A test that hangs prints its goroutines at this timeout, which comes before that of the step.
	limit := fmt.Sprint("-timeout=", s.timeout()*3/4)
	run := anyOf(s.tests)
	if s.subtest != "" {
		run += "/^" + strings.ReplaceAll(regexp.QuoteMeta(s.subtest), "/", "$/^") + "$"
	}
	// Empty patterns are given too, because they override GOFLAGS.
	flags := []string{"-json", "-count=1", limit, "-run=" + run, "-skip=" + anyOf(s.except)}
	return slices.Concat([]string{"go", "test"}, s.packages, flags, s.flags)
}

// hasPackage reports whether a directory of the repository matches one of the step's packages, direct or indirect.
// Unlike in "go test", "..." matches other modules too.
func (s step) hasPackage(dir string) bool {
	return slices.ContainsFunc(slices.Concat(s.packages, s.indirect), func(pkg string) bool {
		parent, below := strings.CutSuffix(pkg, "/...")
		parent = path.Join(s.module, parent)
		return dir == parent || below && (parent == "." || strings.HasPrefix(dir, parent+"/"))
	})
}

// dependsOn reports whether the step's result can change with a test file. Scripts and the tests of the whole root
// module read all source.
func (s step) dependsOn(testFile string) bool {
	return s.script != nil || s.hasPackage(path.Dir(testFile))
}

// variables returns the step's own variables.
func (s step) variables() []string { return append(effort.Environment(s.long, s.seed), "CI=true") }

// anyOf returns a pattern for the names that match one of the patterns in full, or "" if there are none.
func anyOf(patterns []string) string {
	if len(patterns) == 0 {
		return ""
	}
	return "^(" + strings.Join(patterns, "|") + ")$"
}

// withSeed returns copies of the steps with a seed.
func withSeed(all []step, seed uint64) []step {
	all = slices.Clone(all)
	for i := range all {
		all[i].seed = seed
	}
	return all
}

// namesOf returns the names of the steps.
func namesOf(all []step) (names []string) {
	for _, s := range all {
		names = append(names, s.name)
	}
	return names
}

// hasStep reports whether one of the steps has this name.
func hasStep(all []step, name string) bool {
	return slices.ContainsFunc(all, func(s step) bool { return s.name == name })
}
