package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// seedMax is the largest seed.
const seedMax = 1_000_000

// fullOptions are the arguments of a full run.
type fullOptions struct {
	// seed is 0 for the seed of the run that is resumed, or else for a new one.
	seed    uint64
	restart bool
	// only is the part to run in this call; none means all that have not passed.
	only []step
}

// progress is what the full run of one commit has done so far. It is the content of progressFile.
type progress struct {
	file   string
	Commit string
	Seed   uint64
	// Passed has the steps that have passed, and Failed those in which a test has failed. A failed one does not run
	// again: a test that passes at the second try is flaky.
	Passed, Failed []string
}

// full runs the steps that have not passed on this commit. When all have passed, it writes the commit to baseFile.
func (p project) full(ctx context.Context, options fullOptions) error {
	fixed, err := p.fixedSeeds()
	if err != nil {
		return err
	}
	done, err := p.resume(options, slices.Concat(p.steps, fixed))
	if err != nil {
		return err
	}
	whole := slices.DeleteFunc(withSeed(p.steps, done.Seed), func(s step) bool { return s.gateOnly })
	whole = append(whole, fixed...)
	todo := done.missing(whole)
	if options.only != nil {
		todo = withSeed(options.only, done.Seed)
	}
	todo = slices.DeleteFunc(todo, func(s step) bool { return slices.Contains(done.Failed, s.name) })
	fmt.Fprintf(p.out, "full run of %.8s with seed %d: %d of %d steps are left\n", done.Commit, done.Seed, len(done.missing(whole)), len(whole))
	all, err := p.runSteps(ctx, todo, func(r result) error {
		if err := p.requireAt(done.Commit); err != nil {
			return fmt.Errorf("step %s does not count: %w", r.step.name, err)
		}
		return errors.Join(done.record(r), p.recordSeeds(r))
	})
	if err != nil {
		return err
	}
	all.print(p.out)
	if err := errors.Join(all.errorOf(failed), all.errorOf(skipped), all.errorOf(partial), done.failures()); err != nil {
		return err
	}
	if left := done.missing(whole); len(left) > 0 {
		fmt.Fprintf(p.out, "\nThese steps are left: %s\nTo resume in another clone, commit %s.\n", strings.Join(namesOf(left), ", "), progressFile)
		return nil
	}
	fmt.Fprintf(p.out, "\nThe full run of %.8s has passed. Commit the changes in %s.\n", done.Commit, filepath.Dir(baseFile))
	if err := os.WriteFile(filepath.Join(p.root, baseFile), []byte(done.Commit+"\n"), 0o644); err != nil {
		return err
	}
	return os.WriteFile(done.file, []byte("{}\n"), 0o644)
}

// resume returns the progress of the full run of this commit, or starts one. If only tests have changed since the last
// call, it keeps the results of the steps that do not depend on them.
func (p project) resume(options fullOptions, all []step) (*progress, error) {
	commit, err := p.cleanCommit()
	if err != nil {
		return nil, err
	}
	done := &progress{file: filepath.Join(p.root, progressFile)}
	text, err := os.ReadFile(done.file)
	if err == nil {
		err = json.Unmarshal(text, done)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !options.restart {
		return nil, fmt.Errorf("read %s: %w. To begin again, use -restart", done.file, err)
	}
	tests, isSameProgram := p.changedTests(done.Commit)
	if isSameProgram && !options.restart && (options.seed == 0 || options.seed == done.Seed) {
		for _, s := range all {
			if slices.ContainsFunc(tests, s.dependsOn) {
				done.forget(s.name)
			}
		}
		done.Commit = commit
		return done, done.save()
	}
	done = &progress{file: done.file, Commit: commit, Seed: options.seed}
	if done.Seed == 0 {
		done.Seed = 1 + rand.Uint64N(seedMax)
	}
	return done, done.save()
}

// changedTests returns the test files that differ between a commit and the last one. isAll says that nothing else does,
// except for the files that a full run writes.
func (p project) changedTests(since string) (tests []string, isAll bool) {
	changed, err := p.git("diff", "--name-only", "--no-renames", since, "HEAD", "--")
	changed = slices.DeleteFunc(changed, isRecord)
	return changed, err == nil && !slices.ContainsFunc(changed, func(name string) bool { return !strings.HasSuffix(name, "_test.go") })
}

// cleanCommit returns the last commit. It fails if the files differ from it, except for those that a full run writes.
func (p project) cleanCommit() (string, error) {
	changed, err := p.uncommittedPaths()
	if err != nil {
		return "", err
	}
	changed = slices.DeleteFunc(changed, isRecord)
	if len(changed) > 0 {
		return "", fmt.Errorf("a full run tests a commit, and %s is not committed: commit it, or use \"go run ./dev/ci run STEP\"", changed[0])
	}
	head, err := p.git("rev-parse", "HEAD")
	if err != nil {
		return "", err
	}
	return head[0], nil
}

// requireAt fails unless the files are still those of the commit.
func (p project) requireAt(commit string) error {
	now, err := p.cleanCommit()
	if err == nil && now != commit {
		return fmt.Errorf("the full run began at %.8s, and the repository has moved to %.8s", commit, now)
	}
	return err
}

// missing returns the steps that have not passed.
func (d *progress) missing(all []step) []step {
	return slices.DeleteFunc(slices.Clone(all), func(s step) bool { return slices.Contains(d.Passed, s.name) })
}

// forget drops the result of a step.
func (d *progress) forget(name string) {
	is := func(other string) bool { return other == name }
	d.Passed, d.Failed = slices.DeleteFunc(d.Passed, is), slices.DeleteFunc(d.Failed, is)
}

// record saves the result of a step. A step that fails no longer counts as passed.
func (d *progress) record(r result) error {
	d.forget(r.step.name)
	if r.outcome == passed {
		d.Passed = append(d.Passed, r.step.name)
	} else if len(r.report.failed) > 0 {
		d.Failed = append(d.Failed, r.step.name)
	}
	return d.save()
}

// failures returns an error if tests have failed on this commit.
func (d *progress) failures() error {
	if len(d.Failed) == 0 {
		return nil
	}
	return fmt.Errorf("tests have failed on this commit in: %s. Fix the cause, and commit it with %s.\n"+
		"To see a failure again: go run ./dev/ci run -seed %d STEP", strings.Join(d.Failed, ", "), seedsFile, d.Seed)
}

func (d *progress) save() error {
	text, err := json.MarshalIndent(d, "", "\t")
	if err != nil {
		return fmt.Errorf("encode the progress: %w", err)
	}
	return os.WriteFile(d.file, append(text, '\n'), 0o644)
}
