package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
	"github.com/okapi-kv/okapi/internal/cli/transfer"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// copyItems copies items into a cluster. It asks before it changes existing items.
func (p *changeFlags) copyItems(ctx context.Context, c *copier, from transfer.Source) error {
	if p.dryRun {
		return c.printPlan(ctx, from)
	}
	again := *c
	err := c.compare(ctx, from, func(*api.Difference) error { return nil })
	defer c.plan.Close()
	if err == nil {
		err = p.ask(ctx, c)
	}
	if err != nil {
		return err
	}
	done, err := c.session.applyPlan("done", nil, func(report plan.Reporter) error { return c.plan.Apply(ctx, editor{c.into}, report) })
	defer undoPrinter{p.confirm.cmd, c.session.errs, c.into, c.context}.print(ctx, done)
	if err != nil {
		if mayGoOn(done, err) {
			fmt.Fprintln(c.session.errs, "to go on: give the same command again")
		}
		return err
	}
	if p.confirm.asks() && c.planned.Overwrites > 0 && done.SkippedCount == len(done.Skipped) && !c.readsOnce {
		again.printKept(ctx, from, done)
	}
	err = c.session.one(done.Progress, func(out io.Writer) error {
		_, err := fmt.Fprintln(out, done.Summary())
		return err
	})
	if err = cmp.Or(err, incomplete(done.Refused, "brought over")); err == nil && done.Left > c.planned.Left {
		err = exitError{errors.New("not everything could be changed as planned: the same command looks again"), statusChanged}
	}
	return err
}

// printKept compares again after a copy, and names what others have written while the question waited.
func (c *copier) printKept(ctx context.Context, from transfer.Source, done *outcome) {
	var rest plan.Report
	_ = c.compare(ctx, from, func(d *api.Difference) error { // The command has succeeded anyway.
		if d.What != api.Set || !d.Was.HasValueOf(d.Is) { // A ZooKeeper shows no kinds.
			rest.Add(&api.JobLine{Change: d})
			rest.Changed++
		}
		return nil
	})
	c.plan.Close()
	c.session.printKept(&rest, done)
}

// ask asks if a plan overwrites something, and for the name if everything would go. A backup or an export from before a
// source was followed is empty.
func (p *changeFlags) ask(ctx context.Context, c *copier) error {
	if c.session.printNotes(&c.planned); c.planned.Overwrites == 0 {
		return nil
	}
	if p.confirm.asks() {
		c.session.printChanges(&c.planned)
		c.session.printSkipped(&c.planned)
	}
	what := fmt.Sprintf("%s at %s, in %s", verbsOf(&c.planned.Progress), shown(c.top), c.into.Cluster())
	if strings.Trim(c.top.Plain(), "/") == "" && !c.hasContent && c.planned.Removed > 0 {
		return p.confirm.askByName(ctx, what+", because the source is empty", c.top.String())
	}
	return p.confirm.ask(ctx, what)
}

// printPlan prints what would change.
func (c *copier) printPlan(ctx context.Context, from transfer.Source) error {
	changes := c.session.list("CHANGE", "NAME")
	err := c.compare(ctx, from, func(d *api.Difference) error {
		return changes.row(d, changeWord(d.What), telemetry.Quoted(d.Name.String()))
	})
	defer c.plan.Close()
	if err = cmp.Or(err, changes.end()); err != nil {
		return err
	}
	c.session.printSkipped(&c.planned)
	c.session.printNotes(&c.planned)
	if c.planned.Changes() == 0 {
		fmt.Fprintln(c.session.errs, "nothing would change")
		return nil
	}
	fmt.Fprintf(c.session.errs, "would %s\n", verbsOf(&c.planned.Progress))
	return nil
}

// changeWord returns the verb for a change.
func changeWord(what string) string {
	switch what {
	case api.Delete:
		return "remove"
	case api.Set:
		return "change"
	case api.Counter:
		return "raise counter of"
	case api.Access:
		return "change access of"
	}
	return what
}

// verbsOf describes a plan, such as "create 3, change 1 and remove 2".
func verbsOf(p *api.Progress) string {
	var parts []string
	for _, one := range []struct {
		verb string
		n    int
	}{{"create", p.Created}, {"change", p.Changed}, {"remove", p.Removed}} {
		if one.n > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", one.verb, one.n))
		}
	}
	if n := len(parts); n > 1 {
		parts = append(parts[:n-2], parts[n-2]+" and "+parts[n-1])
	}
	return strings.Join(parts, ", ")
}
