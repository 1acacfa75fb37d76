// Command ci runs the gate and the full run. steps.go has the steps of both, and ADR 0034 the reasons.
//
// Run it in the root of the repository.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

const usage = `usage: go run ./dev/ci COMMAND

  gate                                 what each commit must pass; .ci/run calls it
  full [-seed N] [-restart] [STEP...]  every test with new seeds; it resumes where the last call ended
  run [-seed N] STEP...                some steps, also with uncommitted changes; it records nothing
  list                                 the steps, and which of them the gate would run

  -seed N   the value of OKAPI_DRAW; without it, a full run picks a new one
  -restart  forget the steps that have passed on this commit`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := project{root: ".", steps: allSteps(), out: os.Stdout, superuser: os.Geteuid() == 0}.command(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "ci:", err)
		os.Exit(1)
	}
}

// project is a repository with its steps.
type project struct {
	root  string
	steps []step
	out   io.Writer
	// superuser says that the steps run as root, so no test has a reason to skip for permissions.
	superuser bool
}

// command runs the command line.
func (p project) command(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return errors.New(usage)
	}
	if slices.ContainsFunc(args, isHelp) {
		fmt.Fprintln(p.out, usage)
		return nil
	}
	flags := flag.NewFlagSet(args[0], flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	seed, restart := flags.Uint64("seed", 0, ""), flags.Bool("restart", false, "")
	if err := flags.Parse(args[1:]); err != nil {
		return fmt.Errorf("%w\n%s", err, usage)
	}
	if *seed > seedMax {
		return fmt.Errorf("the seed is above %d", seedMax)
	}
	named, err := p.find(flags.Args())
	if err != nil {
		return err
	}
	switch {
	case args[0] == "gate" && len(args) == 1:
		return p.gate(ctx)
	case args[0] == "list" && len(args) == 1:
		return p.list()
	case args[0] == "full":
		return p.full(ctx, fullOptions{seed: *seed, restart: *restart, only: named})
	case args[0] == "run" && len(named) > 0 && !*restart:
		return p.runNamed(ctx, withSeed(named, *seed))
	}
	return errors.New(usage)
}

func isHelp(arg string) bool { return slices.Contains([]string{"help", "-h", "-help", "--help"}, arg) }

// find returns the steps with these names.
func (p project) find(names []string) (found []step, err error) {
	byName := make(map[string]step)
	for _, s := range p.steps {
		byName[s.name] = s
	}
	for _, name := range names {
		s, ok := byName[name]
		if strings.HasPrefix(name, "-") {
			return nil, fmt.Errorf("put %s before the steps", name)
		}
		if !ok {
			return nil, fmt.Errorf("there is no step %q. The steps are: %s", name, strings.Join(namesOf(p.steps), " "))
		}
		found = append(found, s)
	}
	return found, nil
}

// runNamed runs steps that were named on the command line. It fails unless each of them has run whole.
func (p project) runNamed(ctx context.Context, named []step) error {
	all, err := p.runSteps(ctx, named, func(result) error { return nil })
	if err != nil {
		return err
	}
	all.print(p.out)
	return errors.Join(all.errorOf(failed), all.errorOf(skipped), all.errorOf(partial))
}
