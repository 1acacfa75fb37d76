package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// TestReport checks that a failed test is printed with all its output and a package that passes with one line. A test
// that hangs has no result of its own, and counts as failed.
func TestReport(t *testing.T) {
	const events = `go: downloading y
no event
{"Action":"start","Package":"x/a"}
{"Action":"output","Package":"x/a","Test":"TestGood","Output":"=== RUN   TestGood\n"}
{"Action":"output","Package":"x/a","Test":"TestGood","Output":"    a_test.go:1: fine\n"}
{"Action":"pass","Package":"x/a","Test":"TestGood","Elapsed":0}
{"Action":"pass","Package":"x/a","Test":"TestGood/one","Elapsed":0}
{"Action":"output","Package":"x/a","Test":"TestAbsent/one","Output":"    a_test.go:2: no client\n"}
{"Action":"skip","Package":"x/a","Test":"TestAbsent/one","Elapsed":0}
{"Action":"output","Package":"x/a","Output":"PASS\n"}
{"Action":"output","Package":"x/a","Output":"ok  \tx/a\t0.1s\n"}
{"Action":"pass","Package":"x/a","Elapsed":0.1}
{"Time":"2027-01-01T00:00:00Z","Action":"run","Package":"x/b","Test":"TestBad"}
{"Time":"2027-01-01T00:00:01Z","Action":"cont","Package":"x/b","Test":"TestBad"}
{"Action":"output","Package":"x/b","Test":"TestBad","Output":"=== RUN   TestBad\n"}
{"Action":"output","Package":"x/b","Test":"TestBad","Output":"wrong\n"}
{"Time":"2027-01-01T00:00:03Z","Action":"fail","Package":"x/b","Test":"TestBad","Elapsed":0}
{"Action":"run","Package":"x/b","Test":"TestPaused"}
{"Time":"2027-01-01T00:00:04Z","Action":"run","Package":"x/b","Test":"TestHangs"}
{"Action":"output","Package":"x/b","Test":"TestHangs","Output":"panic: test timed out\n"}
{"Action":"output","Package":"x/b","Output":"FAIL\tx/b\t9s\n"}
{"Time":"2027-01-01T00:00:09Z","Action":"fail","Package":"x/b","Elapsed":9}
{"Action":"skip","Package":"x/c","Elapsed":0}
`
	want := report{
		causes:      "\nTestBad has failed, and began with:\nwrong\n\nTestHangs has failed, and began with:\npanic: test timed out\n",
		passed:      []string{"TestGood"},
		passedCases: []string{"TestGood/one"},
		failed:      []failure{{pkg: "./b", test: "TestBad", took: 2 * time.Second}, {pkg: "./b", test: "TestHangs", took: 5 * time.Second}},
		skipped:     []string{"x/a TestAbsent/one"},
		seconds:     map[string]float64{"x/a": 0.1, "x/b": 9},
	}
	var printed strings.Builder
	r := newReader("x", &printed)
	for piece := range slices.Chunk([]byte(events), 50) {
		r.Write(piece)
	}
	if got := printed.String(); got != "no event\nok  \tx/a\t0.1s\nwrong\npanic: test timed out\nFAIL\tx/b\t9s\n" {
		t.Errorf("before the end of the step, it has printed %q", got)
	}
	if diff := cmp.Diff(want, r.end(), cmp.AllowUnexported(report{}, failure{})); diff != "" {
		t.Error(diff)
	}
}

// TestCheck checks that each pattern needs a test that passed, and that a skip is expected only where the list names
// the whole test, with a reason.
func TestCheck(t *testing.T) {
	read := func(text string) (expectedSkips, error) {
		file := filepath.Join(t.TempDir(), "skips")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return readSkips(file)
	}
	if _, err := read("internal/testkit/sim TestSeeds\n"); err == nil {
		t.Error("a skip without a reason passes")
	}
	expected, err := read("# comment\n\ninternal/testkit/sim TestPlantedBugs/.+ # too few seeds\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		patterns, passed, skipped string
		ok                        bool
	}{
		{"", "TestA", "x/internal/testkit/sim TestPlantedBugs/lost", true},
		{"", "TestA", "x/internal/testkit/sim TestPlantedBugs", false},
		{"", "TestA", "x/my-internal/testkit/sim TestPlantedBugs/lost", false},
		{"", "", "", false},
		{"TestA TestB.*", "TestA TestB1", "", true},
		{"TestA TestB.*", "TestA1 TestB1", "", false},
	} {
		r := report{passed: strings.Fields(c.passed), skipped: strings.FieldsFunc(c.skipped, func(rune) bool { return false })}
		if err := r.check(step{tests: strings.Fields(c.patterns)}, expected, true); (err == nil) != c.ok {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
