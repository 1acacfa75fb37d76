package effort

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestSeeds checks that each slice has the seeds after those of the slice before, and that the whole has all of them.
func TestSeeds(t *testing.T) {
	for _, c := range []struct {
		long, draw string
		want       []uint64
	}{
		{"", "", []uint64{1, 2, 3}},
		{"", "1", []uint64{4, 5, 6}},
		{"", "2", []uint64{7, 1, 2}},
		{"1", "", []uint64{1, 2, 3, 4, 5, 6, 7}},
	} {
		t.Setenv("OKAPI_LONG", c.long)
		t.Setenv("OKAPI_DRAW", c.draw)
		if got := slices.Collect(Seeds(3, 7)); !slices.Equal(got, c.want) {
			t.Errorf("OKAPI_LONG=%s OKAPI_DRAW=%s: seeds %d, want %d", c.long, c.draw, got, c.want)
		}
	}
}

// TestOneOf checks that successive draws select each case, and that the whole and -run have all of them.
func TestOneOf(t *testing.T) {
	useFlags(t)
	cases := []string{"a", "b", "c"}
	var drawn []string
	t.Setenv("OKAPI_LONG", "")
	for _, draw := range []string{"", "1", "2"} {
		t.Setenv("OKAPI_DRAW", draw)
		drawn = append(drawn, OneOf(t, cases)...)
	}
	if slices.Sort(drawn); !slices.Equal(drawn, cases) {
		t.Errorf("three draws select %q, want %q", drawn, cases)
	}
	t.Setenv("OKAPI_LONG", "1")
	if got := OneOf(t, cases); !slices.Equal(got, cases) {
		t.Errorf("the whole has %q, want %q", got, cases)
	}
	t.Setenv("OKAPI_LONG", "")
	useFlags(t, "-test.run=TestOneOf/b")
	if got := OneOf(t, cases); !slices.Equal(got, cases) {
		t.Errorf("-run selects among %q, want %q", got, cases)
	}
}

// recorder is a test that notes a failure or a skip, and goes on.
type recorder struct {
	testing.TB
	failed, skipped bool
}

func (r *recorder) Errorf(string, ...any) { r.failed = true }
func (r *recorder) Skip(...any)           { r.skipped = true }

// useFlags replaces the flags of the test binary until the test ends.
func useFlags(t *testing.T, args ...string) {
	given := flag.CommandLine
	t.Cleanup(func() { flag.CommandLine = given })
	flag.CommandLine = flag.NewFlagSet("", flag.ContinueOnError)
	for _, name := range []string{"test.run", "test.count", "sim.seeds"} {
		flag.String(name, "", "")
	}
	if err := flag.CommandLine.Parse(args); err != nil {
		t.Fatal(err)
	}
}

// TestSlow checks that only a plain "go test" skips a slow test, and that CI's variables do not.
func TestSlow(t *testing.T) {
	for _, c := range []struct {
		variables []string
		flag      string
		skips     bool
	}{
		{nil, "-test.count=1", true},
		{nil, "-test.run=TestSlow", false},
		{nil, "-sim.seeds=5", false},
		{[]string{"OKAPI_LONG=1"}, "-test.count=1", false},
		{Environment(false, 0), "-test.count=1", false},
	} {
		for _, variable := range append([]string{"OKAPI_LONG=", "OKAPI_SLOW="}, c.variables...) {
			name, value, _ := strings.Cut(variable, "=")
			t.Setenv(name, value)
		}
		useFlags(t, c.flag)
		r := &recorder{TB: t}
		if Slow(r); r.skipped != c.skips {
			t.Errorf("%q, %s: skipped is %v, want %v", c.variables, c.flag, r.skipped, c.skips)
		}
	}
}

// TestAtMost checks that a limit on real time fails a test only with OKAPI_TIMED=1.
func TestAtMost(t *testing.T) {
	for _, c := range []struct {
		timed string
		took  time.Duration
		fails bool
	}{{"", time.Hour, false}, {"1", time.Second, false}, {"1", time.Second + 1, true}} {
		t.Setenv("OKAPI_TIMED", c.timed)
		r := &recorder{TB: t}
		if AtMost(r, "a write", c.took, time.Second); r.failed != c.fails {
			t.Errorf("OKAPI_TIMED=%s, %v: failed is %v, want %v", c.timed, c.took, r.failed, c.fails)
		}
	}
}
