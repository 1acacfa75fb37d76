package tool

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// changeFlags are the flags of the commands that change many items. Each makes a plan, shows it, asks, applies exactly
// that plan, and prints its undo.
type changeFlags struct {
	confirm *confirmation
	dryRun  bool
}

func newChangeFlags(c *cobra.Command) *changeFlags {
	f := &changeFlags{confirm: newNamedConfirmation(c)}
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "Print what would change, and change nothing.")
	return f
}

// outcome is what applying a plan has done.
type outcome struct {
	plan.Report

	// isUncertain says that one more step may have been made.
	isUncertain bool
}

// applyPlan calls apply, shows its progress, and lists what it has left. did is the verb in the past tense. rows gets
// all lines instead, unless it is nil.
func (s *session) applyPlan(did string, rows *list, apply func(plan.Reporter) error) (*outcome, error) {
	done, shows, begun := new(outcome), newProgress(s.errs, did), false
	err := apply(func(line *api.JobLine) error {
		done.Add(line)
		shows.at(done.Changes(), done.Total)
		if begun = true; rows != nil {
			return rows.row(line)
		}
		return nil
	})
	shows.end()
	code := codeOf(err)
	done.isUncertain = begun && err != nil && !errors.Is(err, plan.ErrStopped) &&
		(code == "" || code == api.CodeUnknownOutcome || code == api.CodeTimeout || code == "partly-done")
	isUnknown := begun && code == api.CodeTimeout && done.Changes() == 0 || errors.Is(err, client.ErrCutOff)
	if err = afterChanges(err, done.Changes() > 0); isUnknown && !errors.Is(err, context.Canceled) {
		err = exitError{err, statusUnknown}
	}
	if rows != nil {
		return done, err
	}
	s.printSkipped(&done.Report)
	if done.isUncertain {
		fmt.Fprintf(s.errs, "ended early: %s, and perhaps one more step, whose answer is missing\n", done.doneSoFar())
	} else if err != nil && begun {
		fmt.Fprintf(s.errs, "ended early: %s\n", done.doneSoFar())
	}
	return done, err
}

func (o *outcome) doneSoFar() string {
	if o.Changes() == 0 {
		return "nothing done"
	}
	return o.Summary()
}

// incomplete returns an error if n items were left that should not have been. So a script does not take the result for
// complete. did is the verb in the past tense.
func incomplete(n int, did string) error {
	if n == 0 {
		return nil
	}
	return fmt.Errorf("%s could not be %s", count(n, "item"), did)
}

// printChanges lists the first changes of a plan.
func (s *session) printChanges(p *plan.Report) {
	for _, c := range p.First {
		fmt.Fprintf(s.errs, "  %-6s  %s\n", c.What, shown(c.Name))
	}
	if more := p.Changes() - len(p.First); more > 0 {
		fmt.Fprintf(s.errs, "  … and %d more: --dry-run -o jsonl lists all\n", more)
	}
}

// printSkipped lists the first items that stay as they are, with the reasons.
func (s *session) printSkipped(p *plan.Report) {
	if p.SkippedCount > 0 {
		fmt.Fprintf(s.errs, "%s left out:\n", count(p.SkippedCount, "item"))
	}
	for _, one := range p.Skipped {
		fmt.Fprintf(s.errs, "  %s  %s\n", shown(one.Name), one.Why)
	}
	if more := p.SkippedCount - len(p.Skipped); more > 0 {
		fmt.Fprintf(s.errs, "  … and %d more\n", more)
	}
}

// printKept names the changes of a second plan, which is made after the first was applied.
func (s *session) printKept(rest *plan.Report, done *outcome) {
	for _, c := range rest.First {
		if !slices.ContainsFunc(done.Skipped, func(s api.Skipped) bool { return c.Name.Contains(s.Name) }) {
			fmt.Fprintf(s.errs, "kept %s as it is: somebody else has changed it since the plan\n", shown(c.Name))
		}
	}
	if more := rest.Changes() - len(rest.First); more > 0 {
		fmt.Fprintf(s.errs, "  … and %d more\n", more)
	}
}

// printNotes says what a plan costs, and that it does not keep the versions which clients may have stored.
func (s *session) printNotes(p *plan.Report) {
	const manyRaises = 10_000
	if p.Raises > manyRaises {
		fmt.Fprintf(s.errs, "note: sequence counters rise by %d. "+
			"A ZooKeeper needs a create and a delete for each number, and gets at most a million for one znode\n", p.Raises)
	}
	if p.HasQueues {
		fmt.Fprintln(s.errs, "note: stop the clients that create sequential znodes there. They could take the names of these")
	}
	if p.Renewed > 0 {
		fmt.Fprintln(s.errs, "note: created items get new versions, times and revisions. Restart clients that have stored the old ones")
	}
}

// here adds to a question in which cluster something will be done.
func (s *session) here(what string) string { return what + ", in " + s.Cluster() }
