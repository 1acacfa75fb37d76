package main

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The files in which the repository records results of full runs.
const (
	// baseFile has the last commit that has passed a full run.
	baseFile = ".ci/base"
	// seedsFile has the seeds that have failed in a full run: step, seed, package and test on each line. A line
	// that the gate repeats can name a subtest, and ends with its time in seconds.
	seedsFile = ".ci/seeds"
	// progressFile has the results of an unfinished full run. Any clone that has it can resume that run.
	progressFile = ".ci/progress"
)

// isRecord reports whether a full run writes this file.
func isRecord(name string) bool { return name == baseFile || name == seedsFile || name == progressFile }

// git runs git in the repository, and returns the lines that it prints.
func (p project) git(args ...string) ([]string, error) {
	var messages bytes.Buffer
	cmd := exec.Command("git", append([]string{"-c", "core.quotePath=false"}, args...)...)
	cmd.Dir, cmd.Stderr = p.root, &messages
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(messages.Bytes()))
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), nil
}

// uncommittedPaths returns the files that differ from the last commit, or are new.
func (p project) uncommittedPaths() ([]string, error) {
	changed, err := p.git("diff", "--name-only", "--no-renames", "HEAD")
	if err != nil {
		return nil, err
	}
	added, err := p.git("ls-files", "--others", "--exclude-standard")
	return append(changed, added...), err
}

// changedPaths returns the files that have changed since the last full run, the most recent change first.
func (p project) changedPaths() ([]string, error) {
	base, err := os.ReadFile(filepath.Join(p.root, baseFile))
	if err != nil {
		return nil, fmt.Errorf("read the commit of the last full run: %w", err)
	}
	commit := strings.TrimSpace(string(base))
	if _, err := p.git("merge-base", "--is-ancestor", commit, "HEAD"); err != nil {
		return nil, fmt.Errorf("the commit in %s is not in the history of HEAD. In a shallow clone, run \"git fetch --unshallow\". "+
			"If the commit was amended or rebased, put the previous one back: %w", baseFile, err)
	}
	committed, err := p.git("log", "--name-only", "--no-renames", "--format=", commit+"..HEAD")
	if err != nil {
		return nil, err
	}
	uncommitted, err := p.uncommittedPaths()
	return append(uncommitted, committed...), err
}

// fixedSeeds returns a step for each line of seedsFile. It runs that one test with that seed.
func (p project) fixedSeeds() (fixed []step, err error) {
	text, err := os.ReadFile(filepath.Join(p.root, seedsFile))
	if err != nil {
		return nil, fmt.Errorf("read the fixed seeds: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		s, err := p.seededStep(fields)
		if err != nil {
			return nil, fmt.Errorf("%s: %q: %w", seedsFile, strings.TrimSpace(line), err)
		}
		fixed = append(fixed, s)
	}
	return fixed, nil
}

// seededStep returns the step for the fields of a line of seedsFile.
func (p project) seededStep(fields []string) (step, error) {
	const words = 4
	if len(fields) < words {
		return step{}, fmt.Errorf("want step, seed, package and test, got %d words", len(fields))
	}
	found, err := p.find(fields[:1])
	if err != nil {
		return step{}, err
	}
	s := found[0]
	s.background = false // One case is short, and the gate has no time for a background step that hangs.
	if s.seed, err = strconv.ParseUint(fields[1], 10, 32); err != nil {
		return step{}, fmt.Errorf("read the seed: %w", err)
	}
	if len(fields) > words {
		if s.seconds, err = strconv.Atoi(strings.Join(fields[words:], " ")); err != nil {
			return step{}, fmt.Errorf("read the seconds: %w", err)
		}
	}
	test, subtest, _ := strings.Cut(fields[3], "/")
	s.name, s.packages, s.tests, s.subtest = strings.Join(fields[:words], " "), fields[2:3], []string{test}, subtest
	return s, nil
}

// recordSeeds adds the failed tests of a step to seedsFile, unless it has them.
func (p project) recordSeeds(r result) error {
	fixed, err := p.fixedSeeds()
	if err != nil || hasStep(fixed, r.step.name) {
		return err
	}
	var lines []string
	for _, f := range r.report.failed {
		if name, line := f.seedLine(r.step); !hasStep(fixed, name) {
			lines = append(lines, line+"\n")
		}
	}
	name := filepath.Join(p.root, seedsFile)
	text, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("read the fixed seeds: %w", err)
	}
	return os.WriteFile(name, slices.Concat(text, []byte(strings.Join(lines, ""))), 0o644)
}

// startSeconds is about how long "go test" needs to link and start the tests of a package.
const startSeconds = 3

// seedLine returns the line of seedsFile for a failure in a step, and the name of the step that repeats it.
func (f failure) seedLine(s step) (name, line string) {
	name = fmt.Sprint(s.name, " ", s.seed, " ", f.pkg, " ", f.test)
	if !s.seedsJoinGate {
		return name, name
	}
	name = strings.TrimSuffix(name+"/"+f.seed, "/")
	return name, fmt.Sprint(name, " ", startSeconds+int(math.Ceil(f.took.Seconds())))
}
