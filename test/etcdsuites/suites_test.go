package etcdsuites

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	_ "go.etcd.io/etcd/tests/v3/common" // for go.mod, which has their version
	_ "go.etcd.io/etcd/tests/v3/e2e"
)

var (
	chosen   = flag.String("suites.tests", "", "pattern of the tests to run; all if empty")
	markdown = flag.String("suites.markdown", "", "file for the results")
	logs     = flag.String("suites.logs", "", "folder that keeps what failed tests print")
	inPlace  = flag.String("suites.okapi", "", "an okapi that is built")
)

// slice has a test of each kind. It runs by default; -suites.tests chooses other tests, and OKAPI_LONG all.
const slice = "^Test(CtlV3Lock|CtlV3Elect|ServerJsonLogging|KVPut|LeaseGrantTimeToLive|TxnSucc)$"

// patience is the time limit for one test.
const patience = 5 * time.Minute

// TestSuites runs each test of etcd's suites with okapi under the name etcd. Failed tests run with the real etcd too. A
// test may fail only if it fails there as well.
func TestSuites(t *testing.T) {
	pattern := *chosen
	if pattern == "" && os.Getenv("OKAPI_LONG") == "" {
		pattern = slice
	}
	wanted := regexp.MustCompile(pattern)
	dir := t.TempDir()
	okapi, etcd := filepath.Join(dir, "okapi"), filepath.Join(dir, "etcd")
	prepare(t, okapi, etcd)
	var r report
	for _, name := range []string{"common", "e2e"} {
		s := compile(t, dir, name)
		for _, test := range s.list(t) {
			if wanted.MatchString(test) {
				r = append(r, &line{suite: s, test: test})
			}
		}
	}
	r.fill(t, okapi, etcd)
	r.show(t)
}

// prepare fills two folders with the programs that the tests start: okapi or etcd under the name etcd, etcdctl and
// etcdutl.
func prepare(t *testing.T, okapi, etcd string) {
	t.Helper()
	provide(t, "OKAPI_ETCD", ".", etcd+"/etcd", "go.etcd.io/etcd/server/v3")
	provide(t, "OKAPI_ETCDCTL", ".", etcd+"/etcdctl", "go.etcd.io/etcd/etcdctl/v3")
	provide(t, "OKAPI_ETCDUTL", ".", etcd+"/etcdutl", "go.etcd.io/etcd/etcdutl/v3")
	if *inPlace == "" {
		provide(t, "OKAPI_BINARY", "../..", okapi+"/etcd", "./cmd/okapi")
	} else {
		link(t, *inPlace, okapi+"/etcd")
	}
	link(t, etcd+"/etcdctl", okapi+"/etcdctl")
	link(t, etcd+"/etcdutl", okapi+"/etcdutl")
}

// provide makes a program available as the file to. It takes the program that the environment variable names. Without
// one, it builds the package what in the folder in.
func provide(t *testing.T, variable, in, to, what string) {
	t.Helper()
	name := os.Getenv(variable)
	if name == "" {
		run(t, in, "go", "build", "-o", to, what)
		return
	}
	built, err := exec.LookPath(name)
	if err == nil {
		built, err = filepath.Abs(built)
	}
	if err != nil {
		t.Fatalf("use %s: %v", variable, err)
	}
	link(t, built, to)
}

func link(t *testing.T, from, to string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(from, to); err != nil {
		t.Fatal(err)
	}
}

// run runs a command in a folder, and returns its output.
func run(t *testing.T, in, name string, args ...string) string {
	t.Helper()
	var failed bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = in, &failed
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out, failed.Bytes())
	}
	return string(out)
}

// suite is a compiled package of etcd's tests.
type suite struct{ name, program, folder string }

func compile(t *testing.T, dir, name string) *suite {
	t.Helper()
	path := "go.etcd.io/etcd/tests/v3/" + name
	s := &suite{name: name, program: filepath.Join(dir, name+".test")}
	run(t, ".", "go", "test", "-c", "-tags", "e2e", "-o", s.program, path)
	s.folder = strings.TrimSpace(run(t, ".", "go", "list", "-f", "{{.Dir}}", path))
	return s
}

func (s *suite) list(t *testing.T) (tests []string) {
	t.Helper()
	for name := range strings.FieldsSeq(run(t, s.folder, s.program, "-test.list", "^Test")) {
		tests = append(tests, name)
	}
	return tests
}

// outcome is how a test ended.
type outcome string

const (
	passed  outcome = "passes"
	failed  outcome = "fails"
	skipped outcome = "skips itself"
	absent  outcome = "does not apply"
)

// passesWithEtcd runs a test with the real etcd, and once more if it fails. Some tests fail there by themselves, when a
// server ends a little later than they expect.
func (s *suite) passesWithEtcd(t *testing.T, test, etcd string) bool {
	o := s.run(t, test, etcd)
	if o == failed {
		o = s.run(t, test, etcd)
	}
	return o == passed
}

func (s *suite) run(t *testing.T, test, bin string) outcome {
	ctx, cancel := context.WithTimeout(t.Context(), patience+10*time.Second)
	defer cancel()
	args := append(alone(), s.program, "-bin-dir", bin, "-test.run", "^"+test+"$", "-test.v", "-test.timeout", patience.String())
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = s.folder
	out, err := cmd.CombinedOutput()
	switch {
	case bytes.Contains(out, []byte("--- SKIP: "+test+" ")):
		return skipped
	case err == nil && bytes.Contains(out, []byte("--- PASS: "+test+" ")):
		return passed
	}
	if *logs != "" {
		file := filepath.Join(*logs, filepath.Base(bin)+"-"+test+".log")
		if err := os.WriteFile(file, out, 0o644); err != nil {
			t.Error(err)
		}
	}
	return failed
}

// alone returns the beginning of a command line that gives a command its own network, because all tests use the same
// ports. It is empty if this user cannot do that.
var alone = sync.OnceValue(func() []string {
	begin := []string{"unshare", "--net", "sh", "-c", `ip link set lo up && exec "$0" "$@"`}
	if exec.Command(begin[0], append(begin[1:], "true")...).Run() != nil {
		return nil
	}
	return slices.Clip(begin)
})

// report has the result of each test.
type report []*line

type line struct {
	suite *suite
	test  string
	outcome
	why string
}

// together is how many tests run at the same time, if each has its own network. Most of the time they wait.
const together = 4

// fill runs each test once with okapi, and the failed ones with etcd.
func (r report) fill(t *testing.T, okapi, etcd string) {
	t.Helper()
	r.run(t, okapi)
	for _, l := range r {
		l.judge(t, etcd)
		t.Logf("%s: %s %s %s", l.suite.name, l.test, l.outcome, l.why)
	}
}

// run runs each test once.
func (r report) run(t *testing.T, okapi string) {
	lines, running := make(chan *line), sync.WaitGroup{}
	workers := 1
	if len(alone()) > 0 {
		workers = together
	}
	for range workers {
		running.Go(func() {
			for l := range lines {
				if l.why = apart[l.test]; l.why != "" {
					l.outcome = absent
				} else {
					l.outcome = l.suite.run(t, l.test, okapi)
				}
			}
		})
	}
	for _, l := range r {
		lines <- l
	}
	close(lines)
	running.Wait()
}

// judge decides what the result of a test means.
func (l *line) judge(t *testing.T, etcd string) {
	t.Helper()
	reason, expected := known[l.test]
	switch {
	case l.outcome == passed && expected:
		t.Errorf("%s: %s passes: take it off the list of known differences", l.suite.name, l.test)
	case l.outcome != failed:
	case expected:
		l.why = reason
	case !l.suite.passesWithEtcd(t, l.test, etcd):
		l.why = "so it does with etcd"
	default:
		t.Errorf("%s: %s fails, and passes with etcd", l.suite.name, l.test)
	}
}

// show prints the number of tests for each result. It writes a page with these, and with the tests that do not pass.
func (r report) show(t *testing.T) {
	t.Helper()
	page := "# etcd's own tests\n\n`dev/show etcd-suites` runs the tests with which etcd's developers judge etcd, unchanged, with okapi in etcd's place. A test may fail only if it fails with\n" +
		"etcd too, or if the difference is meant.\n"
	for _, part := range []string{"common", "e2e"} {
		count := map[outcome]int{}
		var table strings.Builder
		for _, l := range r {
			if l.suite.name == part {
				count[l.outcome]++
				if l.outcome != passed {
					fmt.Fprintf(&table, "| `%s` | %s | %s |\n", l.test, l.outcome, l.why)
				}
			}
		}
		sum := fmt.Sprintf("`tests/%s`: %d pass, %d fail, %d skip themselves, %d do not apply", part, count[passed], count[failed], count[skipped], count[absent])
		t.Log(sum)
		page += fmt.Sprintf("\n## %s\n\nThe others:\n\n| test | with okapi | |\n|---|---|---|\n%s", sum, &table)
	}
	if *markdown != "" {
		if err := os.WriteFile(*markdown, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
