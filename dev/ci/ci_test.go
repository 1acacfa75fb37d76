package main

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// sample is a repository with one commit, which has passed a full run.
type sample struct {
	project
	t *testing.T
}

func newSample(t *testing.T, steps ...step) *sample {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	s := &sample{project{root: t.TempDir(), steps: steps}, t}
	s.mustGit("init", "--quiet")
	s.write(".gitignore", "/ran\n/broken\n")
	s.write(skipsFile, "")
	s.commit(seedsFile)
	s.write(baseFile, s.mustGit("rev-parse", "HEAD")[0])
	s.commit()
	return s
}

func (s *sample) mustGit(args ...string) []string {
	s.t.Helper()
	lines, err := s.git(append([]string{"-c", "user.name=test", "-c", "user.email=test", "-c", "commit.gpgSign=false"}, args...)...)
	if err != nil {
		s.t.Fatal(err)
	}
	return lines
}

func (s *sample) write(name, text string) {
	s.t.Helper()
	name = filepath.Join(s.root, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

func (s *sample) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.root, name))
	return strings.TrimSpace(string(text))
}

// commit commits all changes, with new empty files.
func (s *sample) commit(files ...string) {
	for _, name := range files {
		s.write(name, "")
	}
	s.mustGit("add", "--all")
	s.mustGit("commit", "--quiet", "--message", "a change")
}

// ci runs a command line. It returns the steps that ran, each with its seed, and the output with the error.
func (s *sample) ci(line string) (ran, out string, err error) {
	var printed strings.Builder
	s.out = &printed
	s.write("ran", "")
	if err = s.command(s.t.Context(), strings.Fields(line)); err != nil {
		printed.WriteString(err.Error())
	}
	return strings.Join(strings.Fields(s.read("ran")), " "), printed.String(), err
}

// noting completes a step that notes its name and seed in the file ran, and fails if the file broken has its name.
func noting(s step) step {
	s.script = []string{"bash", "-c", `echo "$0=$OKAPI_DRAW" >>ran; ! grep -qsx "$0" broken`, s.name}
	return s
}

// TestGate checks that the gate ignores the caller's seed, goes on after a failed step, and spends its budget on the
// most recent changes.
func TestGate(t *testing.T) {
	t.Setenv("OKAPI_DRAW", "7")
	s := newSample(t,
		noting(step{name: "first", always: true}),
		noting(step{name: "a", seconds: budgetSeconds, paths: []string{"a/"}}),
		noting(step{name: "b", seconds: 1, paths: []string{"b/"}}),
		noting(step{name: "large", module: "large", lintSeconds: 1}),
		noting(step{name: "last", always: true}),
	)
	s.write("broken", "first")
	if ran, out, err := s.ci("gate"); ran != "first=0 last=0" || err == nil || !strings.HasSuffix(out, "FAILED: first") {
		t.Errorf("with a failing step, the gate ran %q:\n%s", ran, out)
	}
	s.write("broken", "")
	s.commit("a/file")
	if ran, out, err := s.ci("gate"); ran != "first=0 a=0 last=0" || err != nil {
		t.Errorf("after a change in a, the gate ran %q:\n%s", ran, out)
	}
	s.commit("b/file")
	if ran, out, err := s.ci("gate"); ran != "first=0 b=0 last=0" || err != nil || !strings.Contains(out, "./dev/ci run a\n") {
		t.Errorf("after a later change in b, the gate ran %q:\n%s", ran, out)
	}
	s.write("a/uncommitted", "")
	if ran, out, _ := s.ci("gate"); ran != "first=0 a=0 last=0" {
		t.Errorf("with a new file in a, the gate ran %q:\n%s", ran, out)
	}
	s.write("large/new.go", "")
	if ran, out, _ := s.ci("gate"); ran != "first=0 b=0 last=0" {
		t.Errorf("with a large module to lint, the gate ran %q:\n%s", ran, out)
	}
}

// TestFull checks that a full run resumes with its seed, and records a commit only when all steps have passed on it.
func TestFull(t *testing.T) {
	s := newSample(t, noting(step{name: "a"}), noting(step{name: "b"}), noting(step{name: "c"}), noting(step{name: "part", gateOnly: true}))
	base := s.read(baseFile)
	want := func(line, steps string, ok bool, wantBase string) {
		t.Helper()
		if ran, out, err := s.ci(line); ran != steps || (err == nil) != ok || s.read(baseFile) != wantBase {
			t.Fatalf("%q ran %q, want %q; the base is %s, want %s:\n%s", line, ran, steps, s.read(baseFile), wantBase, out)
		}
	}
	want("full -seed 5 a", "a=5", true, base)
	s.write("broken", "b")
	want("full", "b=5 c=5", false, base)
	s.write("fix", "")
	want("full", "", false, base)
	s.commit()
	want("full -seed 5", "a=5 b=5 c=5", false, base)
	s.write("broken", "")
	head := s.mustGit("rev-parse", "HEAD")[0]
	want("full", "b=5", true, head)
	if ran, _, _ := s.ci("full -restart a"); ran == "a=0" || !strings.HasPrefix(ran, "a=") {
		t.Errorf("a new full run ran %q, want a with a new seed", ran)
	}
}

// TestFullResumesInClone checks that committed progress counts in another clone, but not for another program.
func TestFullResumesInClone(t *testing.T) {
	s := newSample(t, noting(step{name: "a"}), noting(step{name: "b"}))
	if _, out, err := s.ci("full -seed 5 a"); err != nil {
		t.Fatal(out)
	}
	s.commit()
	clone := &sample{project{root: t.TempDir(), steps: s.steps}, t}
	s.mustGit("clone", "--quiet", ".", clone.root)
	ran, out, _ := clone.ci("full")
	if ran != "b=5" || clone.read(baseFile) != clone.mustGit("rev-parse", "HEAD")[0] || clone.read(progressFile) != "{}" {
		t.Errorf("the clone ran %q, and keeps the progress %q:\n%s", ran, clone.read(progressFile), out)
	}
	s.commit("main.go")
	if ran, out, _ := s.ci("full -seed 5"); ran != "a=5 b=5" {
		t.Errorf("after a change of the program, the full run ran %q:\n%s", ran, out)
	}
}

// TestFullAfterFixOfTest checks that a commit which changes only tests repeats only the steps that depend on them. It
// does not give another step's failed test a second try.
func TestFullAfterFixOfTest(t *testing.T) {
	effort.OnlyLong(t)
	const source = `package %[1]s
		import ("os"; "testing")
		func TestIt(t *testing.T) {
			ran, _ := os.ReadFile("../ran")
			os.WriteFile("../ran", append(ran, "%[1]s="+os.Getenv("OKAPI_DRAW")+" "...), 0o600)
			if %[2]v { t.Fail() }
		}`
	s := newSample(t, step{name: "a", packages: []string{"./a"}}, step{name: "b", packages: []string{"./b/..."}}, noting(step{name: "lint"}))
	want := func(line, steps string, ok bool) {
		t.Helper()
		s.commit()
		ran, out, err := s.ci(line)
		if isBase := s.read(baseFile) == s.mustGit("rev-parse", "HEAD")[0]; ran != steps || (err == nil) != ok || isBase != ok {
			t.Fatalf("%q ran %q, want %q:\n%s", line, ran, steps, out)
		}
	}
	s.write("go.mod", "module example.com/m\n")
	s.write("a/it_test.go", fmt.Sprintf(source, "a", false))
	s.write("b/it_test.go", fmt.Sprintf(source, "b", true))
	want("full -seed 5", "a=5 b=5 lint=5", false)
	s.write("a/more_test.go", "package a")
	want("full a b lint", "a=5 lint=5", false)
	s.write("b/it_test.go", fmt.Sprintf(source, "b", false))
	want("full", "b=5 lint=5 b=5", true) // The second one is the line of seedsFile.
	s.mustGit("checkout", baseFile)
	s.write("b/b.go", "package b")
	want("full -seed 5", "a=5 b=5 lint=5 b=5", true)
}

// TestFilesChangeDuringFullRun checks that a step does not count for a commit whose files were edited while it ran.
func TestFilesChangeDuringFullRun(t *testing.T) {
	s := newSample(t, step{name: "edits", script: []string{"touch", "fix"}})
	base := s.read(baseFile)
	for range 2 {
		if _, out, err := s.ci("full"); err == nil || s.read(baseFile) != base {
			t.Fatalf("the full run has passed:\n%s", out)
		}
		s.mustGit("clean", "--force")
	}
}

// TestBackgroundStep checks that a background step runs beside one that takes all slots, at the lowest priority, and
// that its failure counts. Each step waits for the other at a named pipe.
func TestBackgroundStep(t *testing.T) {
	s := newSample(t,
		step{name: "idle", background: true, script: []string{"bash", "-c", "echo met >pipe; false"}},
		step{name: "busy", script: []string{"bash", "-c", "cat pipe >ran"}},
	)
	if err := syscall.Mkfifo(filepath.Join(s.root, "pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	if ran, out, _ := s.ci("run idle busy"); ran != "met" || !strings.HasSuffix(out, "FAILED: idle") || !strings.Contains(out, ": nice -n 19 bash") {
		t.Errorf("the pipe had %q:\n%s", ran, out)
	}
}

// TestUnknownBase checks that the gate runs its fixed steps, and fails, if the base is not in the history.
func TestUnknownBase(t *testing.T) {
	s := newSample(t, noting(step{name: "a", always: true}))
	s.write(baseFile, strings.Repeat("1", 40))
	if ran, out, err := s.ci("gate"); ran != "a=0" || err == nil || !strings.Contains(out, "not in the history") {
		t.Errorf("the gate ran %q:\n%s", ran, out)
	}
}

// TestUnavailable checks that a step which the machine cannot run is named by the gate, and fails a full run.
// Nothing is built for it.
func TestUnavailable(t *testing.T) {
	needs := []need{{name: "a program", build: "echo built >>ran"}, {name: "luck", possible: "false"}}
	s := newSample(t, noting(step{name: "a", always: true, needs: needs}))
	if ran, out, err := s.ci("gate"); ran != "" || err != nil || !strings.Contains(out, "SKIPPED") {
		t.Errorf("the gate ran %q:\n%s", ran, out)
	}
	base := s.read(baseFile)
	if _, out, err := s.ci("full"); err == nil || s.read(baseFile) != base {
		t.Errorf("the full run has passed:\n%s", out)
	}
	s.steps[0].needs = []need{{name: "a program", build: "false"}}
	if ran, out, err := s.ci("gate"); ran != "" || err == nil {
		t.Errorf("without its program, the gate ran %q:\n%s", ran, out)
	}
}

// TestFailedSeedJoinsGate checks that the gate repeats a test with the seed that has failed in a full run.
func TestFailedSeedJoinsGate(t *testing.T) {
	// The script stands for "go test", with a test that fails for seed 13.
	const test = `[ "$OKAPI_DRAW" = 13 ] || exit 0
		echo '{"Action":"output","Package":"example.com/m/p","Test":"TestLuck/case","Output":"bad luck\n"}'
		echo '{"Action":"fail","Package":"example.com/m/p","Test":"TestLuck/case"}'; exit 1`
	s := newSample(t, step{name: "seeded", always: true, seedsJoinGate: true, script: []string{"bash", "-c", test}})
	s.write("go.mod", "module example.com/m\n")
	s.commit()
	if _, out, err := s.ci("gate"); err != nil {
		t.Fatalf("the first gate has failed:\n%s", out)
	}
	for range 2 {
		if _, out, err := s.ci("full -seed 13"); err == nil || s.read(seedsFile) != "seeded 13 ./p TestLuck 3" {
			t.Fatalf("the seeds are %q:\n%s", s.read(seedsFile), out)
		}
	}
	if _, out, err := s.ci("full seeded"); err == nil || strings.Contains(out, "==> seeded (") {
		t.Errorf("the full run has tried a failed test again:\n%s", out)
	}
	if _, out, err := s.ci("gate"); err == nil || !strings.Contains(out, "TestLuck/case has failed, and began with:\nbad luck") {
		t.Errorf("the gate has not repeated the seed:\n%s", out)
	}
}

// TestGateRepeatsOnlyTheCase checks that the gate runs the first seed that has failed and no other, and that it notices
// when a subtest is gone. A full run records no other subtests, but a line can name one.
func TestGateRepeatsOnlyTheCase(t *testing.T) {
	effort.OnlyLong(t)
	const source = `package m
		import ("os"; "testing")
		func TestSeeds(t *testing.T) { run(t, "1", "2", "23") }
		func TestNames(t *testing.T) { run(t, "1", "a/b(1+1)", "a/ab(1+1)") }
		func run(t *testing.T, names ...string) {
			for _, name := range names {
				t.Run(name, func(t *testing.T) {
					ran, _ := os.ReadFile("ran")
					os.WriteFile("ran", append(ran, " "+name...), 0o600)
					if _, err := os.Stat("broken"); err == nil && name != "1" {
						t.Run("inner", func(t *testing.T) { t.Fail() })
					}
				})
			}
		}`
	s := newSample(t, step{name: "a", seconds: 600, seedsJoinGate: true, packages: everyPackage})
	s.write("go.mod", "module example.com/m\n")
	s.write("m_test.go", source)
	s.commit("broken")
	_, out, err := s.ci("full -seed 13")
	if err == nil || !regexp.MustCompile(`^a 13 \. TestSeeds/2 \d+\na 13 \. TestNames \d+$`).MatchString(s.read(seedsFile)) {
		t.Fatalf("the seeds are %q:\n%s", s.read(seedsFile), out)
	}
	s.mustGit("clean", "--force", "-X")
	s.write(seedsFile, "a 13 . TestNames/a/b(1+1) 1\na 13 . TestSeeds/2 1\n")
	if ran, out, err := s.ci("gate"); ran != "2 a/b(1+1)" || err != nil {
		t.Errorf("the gate ran the cases %q:\n%s", ran, out)
	}
	s.write(seedsFile, "a 13 . TestSeeds/4 1\n")
	if _, out, err := s.ci("gate"); err == nil || !strings.Contains(out, "no test TestSeeds/4 has passed") {
		t.Errorf("the gate has not missed the case:\n%s", out)
	}
}

// TestSeedsHaveABudget checks that the gate repeats the newest cases that fit, and names the others. A line without
// seconds counts as its whole step. The full run repeats all.
func TestSeedsHaveABudget(t *testing.T) {
	s := newSample(t, noting(step{name: "a", seconds: 600, seedsJoinGate: true}), noting(step{name: "b"}))
	s.write(seedsFile, fmt.Sprintf("a 1 . TestA 1\na 2 . TestA 2\na 3 . TestA %d\na 4 . TestA\nb 5 . TestB\n", seedsBudgetSeconds-1))
	if ran, out, err := s.ci("gate"); ran != "a=3 a=1" || err != nil || !strings.Contains(out, ":\n    a 4 . TestA\n    a 2 . TestA\n") {
		t.Errorf("the gate ran %q:\n%s", ran, out)
	}
	if ran, out, err := s.ci("full -seed 9"); ran != "a=9 b=9 a=1 a=2 a=3 a=4 b=5" || err != nil {
		t.Errorf("the full run ran %q:\n%s", ran, out)
	}
}

// TestSkippedTest checks that an unexpected skip fails the gate for root. Other users cannot run all tests: their gate
// names the test, and their full run does not pass.
func TestSkippedTest(t *testing.T) {
	effort.OnlyLong(t)
	s := newSample(t, step{name: "a", always: true, packages: everyPackage})
	s.write("go.mod", "module example.com/m\n")
	s.write("m_test.go", `package m; import "testing"; func TestA(*testing.T) {}; func TestB(t *testing.T) { t.Skip() }`)
	s.commit()
	for _, want := range []outcome{partial, failed} {
		s.superuser = want == failed
		_, out, err := s.ci("gate")
		if (err != nil) != s.superuser || !strings.Contains(out, "<== "+string(want)) || !strings.Contains(out, "m TestB") {
			t.Errorf("the step has not ended as %q:\n%s", want, out)
		}
	}
	s.superuser = false
	for _, line := range []string{"run a", "full"} {
		if _, out, err := s.ci(line); err == nil || !strings.HasSuffix(out, "partial: a") {
			t.Errorf("%q has not failed for the skipped test:\n%s", line, out)
		}
	}
}

// TestFullRunHasEveryTest checks that the full run has each package with tests, and leaves none of its tests out.
func TestFullRunHasEveryTest(t *testing.T) {
	p := project{root: "../.."}
	files, err := p.git("ls-files", "*_test.go", "*go.mod", ":!*/testdata/*")
	if err != nil {
		t.Skipf("this is no clone: %v", err)
	}
	for _, file := range files {
		dir := path.Dir(file)
		if path.Base(file) == "go.mod" || dir == "test/scenarios" { // test/conformance runs the scenarios.
			continue
		}
		module := dir
		for !slices.Contains(files, path.Join(module, "go.mod")) {
			module = path.Dir(module)
		}
		having := slices.DeleteFunc(allSteps(), func(s step) bool {
			return s.gateOnly || path.Clean(s.module) != module || !s.hasPackage(dir)
		})
		var named []string
		for _, s := range having {
			named = append(named, s.tests...)
		}
		if !slices.ContainsFunc(having, func(s step) bool {
			return s.tests == nil && !slices.ContainsFunc(s.except, func(left string) bool { return !slices.Contains(named, left) })
		}) {
			t.Errorf("no step of the full run has all tests of %s: add one to steps.go", file)
		}
		if module == "." && !slices.ContainsFunc(having, func(s step) bool { return s.long && s.tests == nil && s.except == nil }) {
			t.Errorf("no step of the full run has the long form of %s: add its package to long-tests", file)
		}
	}
}

// TestSteps checks that names are unique, that each path exists, and that the gate can reach each of its own steps.
func TestSteps(t *testing.T) {
	steps := allSteps()
	for i, s := range steps {
		if hasStep(steps[:i], s.name) {
			t.Errorf("two steps are called %s", s.name)
		}
		if s.gateOnly && !s.always && (s.paths == nil || s.seconds > budgetSeconds) {
			t.Errorf("neither the gate nor the full run can run %s", s.name)
		}
		if s.background && (s.needs != nil || s.always || s.paths != nil) {
			t.Errorf("the background step %s has needs, or is in the gate", s.name)
		}
		for _, name := range s.paths {
			if _, err := os.Stat(filepath.Join("../..", name)); err != nil {
				t.Errorf("step %s: %v", s.name, err)
			}
		}
	}
}
