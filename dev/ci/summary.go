package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// outcome is how a step has ended.
type outcome string

const (
	passed outcome = "passed"
	failed outcome = "FAILED"
	// skipped means that this machine lacks something that CI cannot install.
	skipped outcome = "SKIPPED"
	// partial means that the step has passed, except for tests that need root.
	partial outcome = "partial"
)

// result is the result of one step.
type result struct {
	step    step
	outcome outcome
	took    time.Duration
	report  report
	// err says why the step has failed or was skipped.
	err error
}

// String returns the line of the step in the summary.
func (r result) String() string {
	line := fmt.Sprintf("%-7s %4.0f s  %s (recorded: %d s)", r.outcome, r.took.Seconds(), r.step.name, r.step.seconds)
	if r.err != nil {
		line += ": " + r.err.Error()
	}
	return line
}

// timed is something with its duration.
type timed struct {
	what    string
	seconds float64
}

// summary is the result of a run.
type summary struct {
	results []result
	// preparations has the times of installing and building.
	preparations []timed
	took         time.Duration
}

// slowestMax is how many packages the summary lists.
const slowestMax = 10

// print prints the summary. It repeats the causes of failures, because readers of a long log see only its end.
func (s summary) print(to io.Writer) {
	var packages []timed
	var tests struct{ passed, failed, skipped int }
	for _, r := range s.results {
		fmt.Fprint(to, r.report.causes)
		for pkg, seconds := range r.report.seconds {
			packages = append(packages, timed{fmt.Sprintf("%s, in step %s", pkg, r.step.name), seconds})
		}
		tests.passed += len(r.report.passed)
		tests.failed += len(r.report.failed)
		tests.skipped += len(r.report.skipped)
	}
	slices.SortFunc(packages, func(a, b timed) int { return cmp.Compare(b.seconds, a.seconds) })
	printTimes(to, "The slowest packages", packages[:min(len(packages), slowestMax)])
	printTimes(to, "Preparations", s.preparations)
	fmt.Fprintf(to, "\nSteps, %.0f s in all:\n", s.took.Seconds())
	for _, r := range s.results {
		fmt.Fprintln(to, r)
	}
	fmt.Fprintf(to, "\ntests: %d passed, %d failed, %d skipped\n", tests.passed, tests.failed, tests.skipped)
}

func printTimes(to io.Writer, title string, all []timed) {
	if len(all) > 0 {
		fmt.Fprintf(to, "\n%s:\n", title)
	}
	for _, t := range all {
		fmt.Fprintf(to, "%12.0f s  %s\n", t.seconds, t.what)
	}
}

// errorOf returns an error that names the steps with this outcome, or nil if there are none.
func (s summary) errorOf(o outcome) error {
	var names []string
	for _, r := range s.results {
		if r.outcome == o {
			names = append(names, r.step.name)
		}
	}
	if names == nil {
		return nil
	}
	return fmt.Errorf("%s: %s", o, strings.Join(names, ", "))
}
