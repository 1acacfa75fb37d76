package mutants

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// bench builds tests with mutants in them and runs them, several at a time.
type bench struct {
	dir string
	// gate limits the checkers to what the gate runs: the short form of tests, and the default seeds of the simulator.
	gate bool
	// sim returns the simulator without a mutant. It is built once.
	sim func() (binary string, err error)

	mu sync.Mutex
	// clean has a function for each checker, which runs it once without a mutant. It returns the duration, and an error
	// if the tests fail: then they cannot catch anything.
	clean map[string]func() (time.Duration, error)
}

// verdict is the result for one mutant.
type verdict struct {
	caught bool
	// how is the message of the checker, or why it has none.
	how  string
	took time.Duration
	// seeds has, for the simulator, how many seeds each search took; one more than permitted if it found nothing.
	seeds []int
	// first is the seed that ended the first search.
	first uint64
	// err means that the mutant proves nothing: it does not build, or its checker fails without it.
	err error
}

// median returns the median of the searches.
func (v *verdict) median() int {
	sorted := slices.Sorted(slices.Values(v.seeds))
	return sorted[len(sorted)/2]
}

// by returns what has caught the mutant.
func (v *verdict) by() string {
	switch len(v.seeds) {
	case 0:
		return "by its test"
	case 1:
		return fmt.Sprintf("by seed %d", v.first)
	}
	return fmt.Sprintf("by seed %d, median of %v seeds %d", v.first, v.seeds, v.median())
}

func newBench(t *testing.T) *bench {
	b := &bench{dir: t.TempDir(), clean: make(map[string]func() (time.Duration, error))}
	b.sim = sync.OnceValues(func() (string, error) { return b.build(nil, simPackage) })
	return b
}

// simPackage is the package of the simulator.
const simPackage = "./internal/testkit/sim"

// build builds the tests of a package with a mutant, or without one if m is nil. The program and all other files that
// build writes are in a new directory.
func (b *bench) build(m *mutant, pkg string) (binary string, err error) {
	dir, err := os.MkdirTemp(b.dir, "")
	if err != nil {
		return "", fmt.Errorf("make room for a program: %w", err)
	}
	binary = filepath.Join(dir, "tests")
	args := []string{"test", "-c", "-vet=off"}
	if m != nil {
		overlay, err := m.overlay(dir)
		if err != nil {
			return "", err
		}
		args = append(args, "-overlay", overlay)
	}
	cmd := exec.Command("go", append(args, "-o", binary, pkg)...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", pkg, err, out)
	}
	return binary, nil
}

// overlay writes the changed files to a directory, with a list of the source files that they replace.
func (m *mutant) overlay(dir string) (name string, err error) {
	files, err := m.apply()
	if err != nil {
		return "", err
	}
	replace := make(map[string]string)
	for file, text := range files {
		source, err := filepath.Abs(filepath.Join(root, file))
		if err != nil {
			return "", fmt.Errorf("place %s: %w", file, err)
		}
		changed := filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		if err := os.WriteFile(changed, []byte(text), 0o600); err != nil {
			return "", fmt.Errorf("write mutant: %w", err)
		}
		replace[source] = changed
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", fmt.Errorf("write overlay: %w", err)
	}
	name = filepath.Join(dir, "overlay.json")
	return name, os.WriteFile(name, list, 0o600)
}

// run builds a mutant and runs its checker.
func (b *bench) run(m *mutant) verdict {
	if m.pkg == "" {
		binary, err := b.build(m, simPackage)
		if err != nil {
			return verdict{err: err}
		}
		defer discard(binary)
		if b.gate {
			return b.search(func(uint64) (search, error) { return b.seeds(binary) })
		}
		return b.search(func(first uint64) (search, error) { return b.seeds(binary, seedRange(first, *seedsFlag)...) })
	}
	usual, err := b.passesClean(m)
	if err != nil {
		return verdict{err: err}
	}
	binary, err := b.build(m, m.pkg)
	if err != nil {
		return verdict{err: err}
	}
	defer discard(binary)
	start := time.Now()
	out, err := b.test(binary, m, 3*usual+time.Minute)
	v := verdict{took: since(start)}
	var exit *exec.ExitError
	switch {
	case err == nil:
		v.how = "all passes: " + m.checker()
	case errors.As(err, &exit):
		v.caught, v.how = true, failureIn(out)
	default:
		v.err = err
	}
	return v
}

// discard deletes a program, which is large, and the other files in its directory.
func discard(binary string) { _ = os.RemoveAll(filepath.Dir(binary)) }

// passesClean checks that the tests pass without the mutant, and returns how long they take.
func (b *bench) passesClean(m *mutant) (took time.Duration, err error) {
	b.mu.Lock()
	once := b.clean[m.checker()]
	if once == nil {
		once = sync.OnceValues(func() (time.Duration, error) { return b.runClean(m) })
		b.clean[m.checker()] = once
	}
	b.mu.Unlock()
	return once()
}

func (b *bench) runClean(m *mutant) (took time.Duration, err error) {
	binary, err := b.build(nil, m.pkg)
	if err != nil {
		return 0, err
	}
	defer discard(binary)
	start := time.Now()
	out, err := b.test(binary, m, 20*time.Minute)
	switch {
	case err != nil:
		err = fmt.Errorf("%s fails without the mutant: %w: %s", m.checker(), err, failureIn(out))
	case !strings.Contains(out, "--- PASS: "):
		err = fmt.Errorf("%s: %w", m.checker(), errNoTest)
	}
	return time.Since(start), err
}

var errNoTest = errors.New("no such test")

// test runs the tests that must notice a mutant. timeout is their time limit.
func (b *bench) test(binary string, m *mutant, timeout time.Duration) (out string, err error) {
	args := []string{"-test.v", "-test.failfast", "-test.run=^(" + m.tests + ")$", fmt.Sprintf("-test.timeout=%v", timeout)}
	if usesRapid(m.pkg) {
		args = append(args, "-rapid.nofailfile", "-rapid.shrinktime=1s") // the found example is neither kept nor read
	}
	cmd := exec.Command(binary, args...)
	cmd.Dir, cmd.Env = filepath.Join(root, m.pkg), environment(!b.gate)
	all, err := cmd.CombinedOutput()
	return string(all), err
}

// environment returns the variables for a checker. Its cases do not depend on the draw that selected the mutant.
func environment(long bool) []string { return append(os.Environ(), effort.Environment(long, 0)...) }

// usesRapid returns whether tests of a package use rapid, and so know its flags.
func usesRapid(pkg string) bool {
	files, _ := filepath.Glob(filepath.Join(root, pkg, "*_test.go")) // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		text, err := os.ReadFile(file)
		return err == nil && bytes.Contains(text, []byte(`"pgregory.net/rapid"`))
	})
}

// firstStep is the distance between the first seeds of two searches for one mutant.
const firstStep = 10_000

// search is the result of running seeds.
type search struct {
	seed uint64 // the seed that noticed it; 0 for none
	how  string
}

// search searches for a mutant as often as the flag says. The mutant is caught if the median of the searches is within
// the permitted number of seeds, so more than half of them must find it.
func (b *bench) search(look func(first uint64) (search, error)) (v verdict) {
	start := time.Now()
	for i := range *repeatFlag {
		first := uint64(i*firstStep + 1)
		s, err := look(first)
		if err == nil && s.seed != 0 {
			err = b.passes(s.seed)
		}
		if err != nil {
			return verdict{err: err}
		}
		took := *seedsFlag + 1
		if s.seed != 0 {
			took = int(s.seed-first) + 1
		}
		if v.seeds = append(v.seeds, took); v.how == "" {
			v.how, v.first = s.how, s.seed
		}
	}
	v.took = since(start)
	if v.caught = v.median() <= *seedsFlag; !v.caught {
		v.how = fmt.Sprintf("too few searches found it (seeds of each: %v; %d means none)", v.seeds, *seedsFlag+1)
	}
	return v
}

// passes checks that a seed that noticed a mutant finds nothing without it.
func (b *bench) passes(seed uint64) error {
	binary, err := b.sim()
	if err != nil {
		return err
	}
	s, err := b.seeds(binary, seedRange(seed, 1)...)
	if err == nil && s.seed != 0 {
		err = fmt.Errorf("seed %d: %w: %s", seed, errFailsAnyway, s.how)
	}
	return err
}

var errFailsAnyway = errors.New("it fails without the mutant too")

var (
	seedBegins = regexp.MustCompile(`^=== RUN +TestSeeds/(\d+)`)
	seedFails  = regexp.MustCompile(`seed (\d+): (.*)$`)
	bugCaught  = regexp.MustCompile(`caught by seed (\d+): (.*)$`)
)

// seedRange returns the simulator's flags for n seeds.
func seedRange(first uint64, n int) []string {
	return []string{fmt.Sprintf("-sim.first=%d", first), fmt.Sprintf("-sim.seeds=%d", n)}
}

// seeds runs the seeds that the flags select, until one breaks a promise or ends the process.
func (b *bench) seeds(binary string, flags ...string) (s search, err error) {
	under := uint64(0)
	seed := func(text string) uint64 {
		n, _ := strconv.ParseUint(text, 10, 64) // digits
		return n
	}
	err = b.watch(binary, append(flags, "-test.run=^TestSeeds$"), func(line string) (done bool) {
		if begins := seedBegins.FindStringSubmatch(line); begins != nil {
			under = seed(begins[1])
		}
		if fails := seedFails.FindStringSubmatch(line); fails != nil {
			s = search{seed(fails[1]), fails[2]}
		} else if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			s = search{under, line}
		}
		return s.seed != 0
	})
	return s, err
}

// planted runs the simulator with one of its own planted bugs.
func (b *bench) planted(name string) verdict {
	binary, err := b.sim()
	if err != nil {
		return verdict{err: err}
	}
	return b.search(func(first uint64) (s search, err error) {
		err = b.watch(binary, []string{
			"-test.run=^TestPlantedBugs$/^" + name + "$", fmt.Sprintf("-sim.first=%d", first),
		}, func(line string) bool {
			if caught := bugCaught.FindStringSubmatch(line); caught != nil {
				s.seed, _ = strconv.ParseUint(caught[1], 10, 64) // digits
				s.how = caught[2]
			}
			return s.seed != 0
		})
		return s, err
	})
}

// watch runs the simulator and calls look for each line that it prints. When look returns true, watch stops the
// simulator.
func (b *bench) watch(binary string, args []string, look func(line string) (done bool)) error {
	cmd := exec.Command(binary, append([]string{"-test.v", "-test.timeout=1h"}, args...)...)
	cmd.Dir, cmd.Env = filepath.Join(root, simPackage), environment(true)
	r, w := io.Pipe()
	cmd.Stdout, cmd.Stderr = w, w
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("run the simulator: %w", err)
	}
	ended := make(chan error, 1)
	b.runWait(cmd, w, ended)
	lines, done := bufio.NewScanner(r), false
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if !done && look(lines.Text()) {
			done = true
			_ = cmd.Process.Kill() // it has said what it knows
		}
	}
	_, _ = io.Copy(io.Discard, r)
	if err := <-ended; err != nil && !done {
		return fmt.Errorf("run the simulator: %w, and no line of it says why", err)
	}
	return nil
}

// runWait waits for a command, closes its output, and reports the end.
func (b *bench) runWait(cmd *exec.Cmd, w io.Closer, ended chan<- error) {
	go func() {
		err := cmd.Wait()
		_ = w.Close()
		ended <- err
	}()
}

// failureIn returns the first message of the first test that failed.
func failureIn(out string) string {
	why := ""
	for line := range strings.SplitSeq(out, "\n") {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "panic: "), strings.HasPrefix(line, "fatal error: "):
			return shortened(line)
		case strings.HasPrefix(line, "=== RUN "), strings.HasPrefix(line, "--- PASS: "):
			why = "" // the earlier messages are of a test that passed, or of the parent of this one
		case strings.HasPrefix(line, "--- FAIL: "):
			return shortened(cmp.Or(why, line))
		case why == "" && testLine.MatchString(line):
			why = line
		}
	}
	return shortened(why)
}

// testLine matches a message of a test.
var testLine = regexp.MustCompile(`^[a-z0-9_]+_test\.go:\d+: `)

// shortened cuts off a long line.
func shortened(line string) string {
	const most = 200
	if len(line) > most {
		return line[:most] + "…"
	}
	return line
}

// since returns the time that has passed, in whole seconds.
func since(start time.Time) time.Duration { return time.Since(start).Round(time.Second) }
