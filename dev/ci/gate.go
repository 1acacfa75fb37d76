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
	// seedsSecondsMax is how much it spends on the cases in seedsFile.
	seedsSecondsMax = 90
)

// gate runs the steps that each commit must pass.
func (p project) gate(ctx context.Context) error {
	changed, unknown := p.changedPaths() // Without them, the other steps still run.
	planned, due, err := p.plan(changed)
	if err != nil {
		return err
	}
	all, err := p.runSteps(ctx, planned, func(result) error { return nil })
	if err != nil {
		return err
	}
	if len(due) > 0 {
		fmt.Fprintf(p.out, "\nThe changes since the last full run call for more steps than the gate has time for. To run them:\n"+
			"    go run ./dev/ci run %s\n", strings.Join(namesOf(due), " "))
	}
	all.print(p.out)
	return errors.Join(unknown, all.errorOf(failed))
}

// gateSeeds returns the steps of seedsFile that the gate repeats. It fails if they exceed their budget, because each
// failed full run makes the file longer.
func (p project) gateSeeds() ([]step, error) {
	fixed, err := p.fixedSeeds()
	fixed = slices.DeleteFunc(fixed, func(s step) bool { return !s.seedsJoinGate })
	seconds := 0
	for _, s := range fixed {
		seconds += s.seconds
	}
	if seconds > seedsSecondsMax {
		return nil, fmt.Errorf("the cases in %s take %d s, and the gate has %d s for them: name the subtest and its seconds in each line, "+
			"or turn old cases into tests of their own", seedsFile, seconds, seedsSecondsMax)
	}
	return fixed, err
}

// list prints each step with its recorded time, whether it needs root, and whether the gate would run it.
func (p project) list() error {
	changed, err := p.changedPaths()
	if err != nil {
		return err
	}
	planned, due, err := p.plan(changed)
	if err != nil {
		return err
	}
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
func (p project) plan(changed []string) (planned, due []step, err error) {
	fixed, err := p.gateSeeds()
	if err != nil {
		return nil, nil, err
	}
	chosen, due := choose(p.steps, changed)
	planned = slices.DeleteFunc(slices.Clone(p.steps), func(s step) bool { return !s.always && !hasStep(chosen, s.name) })
	return append(planned, fixed...), due, nil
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
