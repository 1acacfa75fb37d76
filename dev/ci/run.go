package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// slots is how many steps that share the machine run at once. Any other step takes all slots.
const slots = 3

// runner runs steps, and collects their results.
type runner struct {
	project
	machine *machine
	skips   expectedSkips
	// record is called with the result of each step, one call at a time.
	record func(result) error

	mu      sync.Mutex
	summary summary
	err     error // of record
}

// runSteps runs the steps in their order. A step that fails does not stop the others. An error means that the run was
// interrupted, or that the runner itself has failed.
func (p project) runSteps(ctx context.Context, all []step, record func(result) error) (summary, error) {
	skips, err := readSkips(filepath.Join(p.root, skipsFile))
	if err != nil {
		return summary{}, err
	}
	p.out = &lockedWriter{to: p.out}
	m, err := newMachine(p.root, p.out)
	if err != nil {
		return summary{}, err
	}
	defer m.close()
	fmt.Fprintf(p.out, "%s, %d cores. Steps: %s\n", runtime.Version(), runtime.NumCPU(), strings.Join(namesOf(all), ", "))
	r := &runner{project: p, machine: m, skips: skips, record: record}
	start := time.Now()
	r.runAll(ctx, all)
	r.summary.took, r.summary.preparations = time.Since(start), m.times
	if ctx.Err() != nil {
		return summary{}, errors.New("interrupted")
	}
	return r.summary, r.err
}

// runAll runs the background steps beside the others. Packages are installed while the first steps run.
func (r *runner) runAll(ctx context.Context, all []step) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { r.machine.install(ctx, all) })
	var background, foreground []step
	for _, s := range all {
		if s.background {
			background = append(background, s)
		} else {
			foreground = append(foreground, s)
		}
	}
	running.Go(func() { r.runInOrder(ctx, background) })
	r.runInOrder(ctx, foreground)
}

// runInOrder starts each step when it has its slots and its needs.
func (r *runner) runInOrder(ctx context.Context, all []step) {
	var running sync.WaitGroup
	defer running.Wait()
	taken := make(chan struct{}, slots)
	for _, s := range all {
		n := slots
		if s.shares {
			n = 1
		}
		for range n {
			taken <- struct{}{}
		}
		variables, err := r.machine.provide(ctx, s.needs)
		if ctx.Err() != nil {
			return
		}
		running.Go(func() {
			r.finish(ctx, r.execute(ctx, s, variables, err))
			for range n {
				<-taken
			}
		})
	}
}

// execute runs a step, unless its needs are not met.
func (r *runner) execute(ctx context.Context, s step, variables []string, unmet error) result {
	if unmet != nil {
		return result{step: s, outcome: outcomeOf(unmet), err: unmet}
	}
	fmt.Fprintf(r.out, "==> %s (about %d s): %s\n", s.name, s.seconds, strings.Join(s.commandLine(), " "))
	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()
	start, dir := time.Now(), filepath.Join(r.root, s.module)
	output := newReader(modulePath(dir), r.out)
	err := runCommand(ctx, dir, slices.Concat(variables, s.variables()), output, s.commandLine()...)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("stopped after its timeout of %v", s.timeout())
	}
	res := result{step: s, outcome: passed, took: time.Since(start), report: output.end(), err: err}
	if res.err == nil && s.script == nil {
		res.err = res.report.check(s, r.skips, r.superuser)
	}
	if res.err != nil {
		res.outcome = outcomeOf(res.err)
	}
	return res
}

// outcomeOf returns the outcome of a step with an error.
func outcomeOf(err error) outcome {
	switch {
	case errors.Is(err, errUnavailable):
		return skipped
	case errors.Is(err, errSkippedWithoutRoot):
		return partial
	}
	return failed
}

// finish prints and records a result. A step that was interrupted has none.
func (r *runner) finish(ctx context.Context, res result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	fmt.Fprintf(r.out, "<== %s\n", res)
	r.summary.results = append(r.summary.results, res)
	r.err = errors.Join(r.err, r.record(res))
}

// lockedWriter lets several goroutines print.
type lockedWriter struct {
	mu sync.Mutex
	to io.Writer
}

// Write implements io.Writer.
func (w *lockedWriter) Write(text []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(text)
}

// runCommand runs a command with additional variables. out gets all that it prints. When ctx ends, the command is
// interrupted, and has some seconds to clean up. What is left of its process group is killed in any case.
func runCommand(ctx context.Context, dir string, variables []string, out io.Writer, line ...string) error {
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(inherited(), variables...), out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = 10 * time.Second
	err := cmd.Run()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // Usually nothing is left.
	}
	return err
}

// locations are the variables that say where a program of another project is.
var locations = []string{"OKAPI_ZKCLI", "OKAPI_ZOOKEEPER_JARS", "OKAPI_WEED", "OKAPI_KUBERNETES"}

// inherited returns the environment without okapi's other variables. They would change what tests do.
func inherited() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return strings.HasPrefix(name, "OKAPI_") && !slices.Contains(locations, name)
	})
}

// modulePath returns the path of the Go module in a directory, or "" if there is none.
func modulePath(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, "go.mod")) // Without it, "go test" has failed and said so.
	for line := range strings.Lines(string(text)) {
		if path, found := strings.CutPrefix(line, "module "); found {
			return strings.TrimSpace(path)
		}
	}
	return ""
}
