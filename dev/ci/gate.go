package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The budgets of the gate count recorded times.
const (
	// budgetSeconds is how much it spends on steps that changed paths call for.
	budgetSeconds = 240
	// seedsBudgetSeconds is how much it spends on the cases in seedsFile. Each failed full run makes that file longer.
	seedsBudgetSeconds = 90
)

// gate runs the steps that each commit must pass.
func (p project) gate(ctx context.Context) error {
	changed, unknown := p.changedPaths() // Without them, the other steps still run.
	planned, due := p.plan(changed)
	fixed, err := p.fixedSeeds()
	if err != nil {
		return err
	}
	seeds, slow := chooseSeeds(fixed)
	all, err := p.runSteps(ctx, append(planned, seeds...), func(result) error { return nil })
	if err != nil {
		return err
	}
	if len(due) > 0 {
		fmt.Fprintf(p.out, "\nThe changes since the last full run call for more steps than the gate has time for. To run them:\n"+
			"    go run ./dev/ci run %s\n", strings.Join(namesOf(due), " "))
	}
	if len(slow) > 0 {
		fmt.Fprintf(p.out, "\nThe gate has no time for these lines of %s, so only the full run repeats them. To shorten one, "+
			"name its subtest and seconds:\n    %s\n", seedsFile, strings.Join(namesOf(slow), "\n    "))
	}
	all.print(p.out)
	return errors.Join(unknown, all.errorOf(failed))
}

// list prints each step with its recorded time, whether it needs root, and whether the gate would run it.
func (p project) list() error {
	changed, err := p.changedPaths()
	if err != nil {
		return err
	}
	planned, due := p.plan(changed)
	const row = "%-20s %7v  %-4s  %s\n"
	fmt.Fprintf(p.out, row, "STEP", "SECONDS", "ROOT", "IN THE GATE")
	for _, s := range p.steps {
		root, inGate := "no", "no"
		if slices.ContainsFunc(s.needs, func(n need) bool { return n.name == namespaces.name }) {
			root = "yes"
		}
		switch {
		case s.always:
			inGate = "always"
		case hasStep(planned, s.name):
			inGate = "for changed paths"
		case hasStep(due, s.name):
			inGate = "due for changed paths, but over the budget"
		}
		fmt.Fprintf(p.out, row, s.name, s.seconds, root, inGate)
	}
	return nil
}

// plan returns the steps of the gate, and those that changed paths call for but that exceed the budget. It depends only
// on the repository, not on the machine or the time.
func (p project) plan(changed []string) (planned, due []step) {
	chosen, due := choose(p.steps, changed)
	return slices.DeleteFunc(slices.Clone(p.steps), func(s step) bool { return !s.always && !hasStep(chosen, s.name) }), due
}

// chooseSeeds spends their budget on the cases that join the gate, the newest first. slow has those that do not fit.
func chooseSeeds(fixed []step) (chosen, slow []step) {
	left := seedsBudgetSeconds
	for _, s := range slices.Backward(fixed) {
		switch {
		case !s.seedsJoinGate:
		case s.seconds <= left:
			chosen, left = append(chosen, s), left-s.seconds
		default:
			slow = append(slow, s)
		}
	}
	return chosen, slow
}

// choose spends the budget on the steps that the paths call for. Earlier paths come first.
func choose(all []step, paths []string) (chosen, due []step) {
	left := budgetSeconds
	for _, s := range all {
		if slices.ContainsFunc(paths, func(p string) bool { return strings.HasPrefix(p, s.module+"/") && strings.HasSuffix(p, ".go") }) {
			left -= s.lintSeconds
		}
	}
	for _, path := range paths {
		for _, s := range all {
			called := slices.ContainsFunc(s.paths, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
			switch {
			case !called || hasStep(chosen, s.name) || hasStep(due, s.name):
			case s.seconds <= left:
				chosen, left = append(chosen, s), left-s.seconds
			default:
				due = append(due, s)
			}
		}
	}
	return chosen, due
}
