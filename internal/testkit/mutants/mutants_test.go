package mutants

import (
	"flag"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/sim"
)

var (
	runFlag    = flag.Bool("mutants.run", false, "build every mutant and see it caught")
	onlyFlag   = flag.String("mutants.only", "", "a pattern of the names of the mutants to run, of those planted in the simulator too")
	seedsFlag  = flag.Int("mutants.seeds", 400, "how many seeds the simulator may take to catch a mutant")
	drawFlag   = flag.Int("mutants.draw", 0, "run only so many mutants, which OKAPI_DRAW draws; 0: all that -mutants.only names")
	repeatFlag = flag.Int("mutants.repeat", 1, "from how many first seeds each is looked for")
)

// TestApply checks that every mutant still fits the current source.
func TestApply(t *testing.T) {
	all, err := readAll()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 20 {
		t.Errorf("only %d mutants in test/mutants", len(all))
	}
	for _, m := range all {
		if _, err := m.apply(); err != nil {
			t.Errorf("test/mutants/%s.mutant: %v\nThe source has changed under this mutant. Write the same defect into the new source, "+
				"or, if the defect is not possible any more, remove the file. Then: make mutants ONLY=%s", m.name, err, m.name)
		}
	}
}

// TestCatchersExist checks that a rename has not left a mutant without its test.
func TestCatchersExist(t *testing.T) {
	all, err := readAll()
	if err != nil {
		t.Fatal(err)
	}
	tests := map[string][]string{} // by package
	for _, m := range all {
		if m.tests == "" {
			continue
		}
		if tests[m.pkg] == nil {
			tests[m.pkg] = testsIn(t, filepath.Join("../../..", m.pkg))
		}
		top, _, _ := strings.Cut(m.tests, "/")
		if !slices.ContainsFunc(tests[m.pkg], regexp.MustCompile("^("+top+")$").MatchString) {
			t.Errorf("test/mutants/%s.mutant: %s has no test %s", m.name, m.pkg, m.tests)
		}
	}
}

func testsIn(t *testing.T, dir string) (names []string) {
	files, _ := filepath.Glob(filepath.Join(dir, "*_test.go"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if rest, is := strings.CutPrefix(line, "func "); is {
				name, _, _ := strings.Cut(rest, "(")
				names = append(names, name)
			}
		}
	}
	return names
}

// TestParse checks which texts are mutants.
func TestParse(t *testing.T) {
	const head = "breaks: it\npromise: that\narea: durability\n"
	m, err := parse("m", head+"caught by: ./internal/disk/wal TestModel|TestEvery.*\n\n--- a.go\n\told()\n+++\n\tnew()\n\n--- b.go\nx\ny\n+++\n")
	if err != nil {
		t.Fatal(err)
	}
	want := &mutant{
		name: "m", breaks: "it", promise: "that", area: "durability", pkg: "./internal/disk/wal", tests: "TestModel|TestEvery.*",
		changes: []change{{"a.go", "\told()\n", "\tnew()\n"}, {"b.go", "x\ny\n", ""}},
	}
	if diff := cmp.Diff(want, m, cmp.AllowUnexported(mutant{}, change{})); diff != "" {
		t.Error(diff)
	}
	for _, bad := range []string{
		"", head, head + "caught by: sim\n", head + "caught by: sim\n\n--- a.go\nold\n", head + "caught by: luck\n\n--- a.go\nold\n+++\n",
		"promise: that\nbreaks: it\narea: other\ncaught by: sim\n\n--- a.go\nold\n+++\n", head + "caught by: sim\nmore: x\n\n--- a.go\nold\n+++\n",
		"breaks: it\npromise: that\ncaught by: sim\n\n--- a.go\nold\n+++\n",
		"breaks: it\npromise: that\narea: speed\ncaught by: sim\n\n--- a.go\nold\n+++\n",
	} {
		if _, err := parse("m", bad); err == nil {
			t.Errorf("this passes for a mutant:\n%s", bad)
		}
	}
}

// TestChange checks that a change needs exactly one place with its text, in whole lines.
func TestChange(t *testing.T) {
	for _, c := range []struct{ text, before, after, want string }{
		{"a\nb\nc\n", "b\n", "x\ny\n", "a\nx\ny\nc\n"},
		{"a\nb\nc\n", "a\nb\n", "", "c\n"},
		{"a\nb\nb\n", "b\n", "x\n", ""},
		{"a\nxb\n", "b\n", "x\n", ""},
		{"a\nbx\n", "b\n", "x\n", ""},
		{"a\nb\n", "b\n", "b\n", ""},
	} {
		got, err := (&change{before: c.before, after: c.after}).apply(c.text)
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%q with %q for %q: %q, %v; want %q", c.text, c.after, c.before, got, err, c.want)
		}
	}
}

// TestMutants builds every mutant and checks that its checker notices it.
func TestMutants(t *testing.T) {
	if !*runFlag {
		t.Skip("make mutants")
	}
	all, err := readAll()
	if err != nil {
		t.Fatal(err)
	}
	pattern := *onlyFlag
	if *drawFlag > 0 {
		names := slices.Sorted(maps.Keys(sim.Bugs))
		for _, m := range all {
			names = append(names, m.name)
		}
		pattern = strings.Join(draw(names, *drawFlag), "|")
		t.Logf("to run these again: make mutants ONLY='%s'", pattern)
	}
	only, err := regexp.Compile("^(" + pattern + ")$")
	if err != nil {
		t.Fatal(err)
	}
	found := findAll(t, newBench(t), all, func(name string) bool { return pattern == "" || only.MatchString(name) })
	if len(found) == 0 {
		t.Fatalf("there is no mutant %q", pattern)
	}
	caught := len(slices.DeleteFunc(slices.Clone(found), func(v verdict) bool { return !v.caught }))
	t.Logf("caught %d of %d", caught, len(found))
	if seeds := mediansOf(found); len(seeds) > 0 {
		t.Logf("the simulator caught %d of them: in the median by seed %d, the rarest by seed %d (medians of %d searches each, from different first seeds)",
			len(seeds), seeds[len(seeds)/2], seeds[len(seeds)-1], *repeatFlag)
	}
}

// draw returns n of the names, at random by OKAPI_DRAW.
func draw(names []string, n int) []string {
	names = slices.Clone(names)
	rand.New(rand.NewPCG(effort.Seed(), 0)).Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:min(n, len(names))]
}

// findAll runs the wanted mutants, as many at a time as there are processors.
func findAll(t *testing.T, b *bench, all []*mutant, wanted func(name string) bool) (found []verdict) {
	var mu sync.Mutex
	t.Run("all", func(t *testing.T) {
		find := func(name string, run func() verdict) {
			if !wanted(name) {
				return
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				v := report(t, name, run())
				mu.Lock()
				defer mu.Unlock()
				found = append(found, v)
			})
		}
		for _, name := range slices.Sorted(maps.Keys(sim.Bugs)) {
			find(name, func() verdict { return b.planted(name) })
		}
		for _, m := range all {
			find(m.name, func() verdict { return b.run(m) })
		}
	})
	return found
}

// report prints the result for one mutant. It fails the test unless the mutant was caught.
func report(t *testing.T, name string, v verdict) verdict {
	t.Helper()
	switch {
	case v.err != nil:
		t.Errorf("BROKEN  %s: %v", name, v.err)
	case !v.caught:
		t.Errorf("MISSED  %s after %s: %s", name, v.took, v.how)
	default:
		t.Logf("caught  %-36s %s (%s): %s", name, v.by(), v.took, v.how)
	}
	return v
}

// mediansOf returns the medians of the searches by the simulator, sorted.
func mediansOf(all []verdict) (seeds []int) {
	for _, v := range all {
		if v.caught && len(v.seeds) > 0 {
			seeds = append(seeds, v.median())
		}
	}
	slices.Sort(seeds)
	return seeds
}
