// Package effort sets how much tests do, which cases they choose, and whether their speed counts. Without variables in
// the environment, each run of a test has the same cases and no limit on real time.
//
//   - OKAPI_SLOW=1 also runs the tests that call Slow. The gate and the full run set it.
//   - OKAPI_LONG=1 runs all cases of a long test, and not a slice. The full run, dev/run-tests and "make long" set it.
//   - OKAPI_DRAW=n selects other seeds and another slice of the same size. The full run picks a new n each time.
//   - OKAPI_TIMED=1 makes limits on real time count. dev/show sets it, and needs an idle machine.
//
// Call these functions inside a test. The cache of "go test" does not see which variables a package reads while it is
// initialised.
package effort

import (
	"flag"
	"hash/crc32"
	"iter"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Environment returns the variables for tests in another process: a size, a draw, the slow tests, and no limits on real
// time.
func Environment(long bool, draw uint64) []string {
	size := "OKAPI_LONG="
	if long {
		size += "1"
	}
	return []string{size, "OKAPI_DRAW=" + strconv.FormatUint(draw, 10), "OKAPI_SLOW=1", "OKAPI_TIMED="}
}

// Long reports whether tests run all their cases.
func Long() bool { return os.Getenv("OKAPI_LONG") == "1" }

// Slow skips a test in a plain "go test", so that a newcomer need not wait for it. The gate runs it. So does a command
// with -run, or with a flag of the package, such as a number of seeds. It is for a test whose smallest slice takes more
// than about half a second of CPU time.
func Slow(t testing.TB) {
	t.Helper()
	isAsked := runPattern() != ""
	flag.Visit(func(f *flag.Flag) { isAsked = isAsked || !strings.HasPrefix(f.Name, "test.") })
	if !isAsked && !Long() && os.Getenv("OKAPI_SLOW") != "1" {
		t.Skip("it is slow: select it with -run, or set OKAPI_SLOW=1")
	}
}

func runPattern() string { return flag.Lookup("test.run").Value.String() }

// OnlyLong skips a slow test that has no useful slice, unless tests run all their cases. Name the test in .ci/skips.
func OnlyLong(t testing.TB) {
	t.Helper()
	if !Long() {
		t.Skip("it runs only with OKAPI_LONG=1")
	}
}

// Pick returns whole if tests run all their cases, and otherwise slice.
func Pick[T any](slice, whole T) T {
	if Long() {
		return whole
	}
	return slice
}

// OneOf returns all cases if tests run all their cases, and otherwise one of them. The name of the test and OKAPI_DRAW
// select it, so that tests with the same cases cover them together. If -run names subtests, it selects among all cases.
func OneOf[T any](t testing.TB, cases []T) []T {
	if strings.Contains(runPattern(), "/") {
		return cases
	}
	i := (uint64(crc32.ChecksumIEEE([]byte(t.Name()))) + Draw()) % uint64(len(cases))
	return Pick(cases[i:i+1], cases)
}

// Seeds returns the seeds of a test: all from 1 to whole, or a slice of them. The slice has the first seeds, or those
// that OKAPI_DRAW selects.
func Seeds(slice, whole uint64) iter.Seq[uint64] {
	first := Draw() * slice
	return func(yield func(uint64) bool) {
		for i := range Pick(slice, whole) {
			if !yield((first+i)%whole + 1) {
				return
			}
		}
	}
}

// Seed returns the seed of a test that needs only one: 1, or what OKAPI_DRAW selects.
func Seed() uint64 { return Draw() + 1 }

// Offset returns the first case of a test that takes every stride-th case: 0, or what OKAPI_DRAW selects.
func Offset(stride int) int { return int(Draw() % uint64(stride)) }

// Draw returns the number of the slice; 0 is the one that "go test ./..." runs.
func Draw() uint64 {
	n, err := strconv.ParseUint(os.Getenv("OKAPI_DRAW"), 10, 32)
	if err != nil {
		return 0
	}
	return n
}

// Timed reports whether limits on real time count.
func Timed() bool { return os.Getenv("OKAPI_TIMED") == "1" }

// AtMost logs how much real time something took. More than limit fails the test only if Timed, because a busy machine
// can delay anything.
func AtMost(t testing.TB, what string, took, limit time.Duration) {
	t.Helper()
	if Timed() && took > limit {
		t.Errorf("%s took %v, want at most %v", what, took, limit)
		return
	}
	t.Logf("%s took %v (limit on an idle machine: %v)", what, took, limit)
}

// Parallel lets n parallel tests of a package run at once, whatever the number of cores. It is for tests that mostly
// wait for timers and disks. Call it in TestMain. The flag -parallel overrides it.
func Parallel(n int) {
	flag.Parse()
	isSet := false
	flag.Visit(func(f *flag.Flag) { isSet = isSet || f.Name == "test.parallel" })
	if !isSet {
		_ = flag.Set("test.parallel", strconv.Itoa(n)) // Outside of tests there is no such flag.
	}
}
