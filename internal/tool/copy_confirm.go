package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/api"
	"github.com/okapi-kv/okapi/internal/terminal"
)

// copyFlags are the flags of the commands that copy items into a cluster. These commands show their plan, ask for
// confirmation, and carry it out.
type copyFlags struct {
	confirm *Confirmation
	dryRun  bool
}

func newCopyFlags(c *cobra.Command) *copyFlags {
	p := &copyFlags{confirm: newConfirmation(c)}
	c.Flags().BoolVar(&p.dryRun, "dry-run", false, "Print what would change, and change nothing.")
	return p
}

// listedChangesMax is the largest number of changes that are listed with the question.
const listedChangesMax = 20

// copyItems copies items into a cluster. It asks before it changes existing items.
func (p *copyFlags) copyItems(ctx context.Context, c *copier, from itemSource) (err error) {
	defer func() { err = cmp.Or(err, c.plan.close()) }()
	if p.dryRun {
		return p.show(ctx, c, from)
	}
	first := ""
	c.onDifference = func(d *api.Difference) error {
		if c.plan.total() <= listedChangesMax {
			first += fmt.Sprintf("  %s %s\n", changeWord(d.What), shown(d.Name))
		}
		return nil
	}
	var source treeContent
	if err := c.compare(ctx, source.noting(from)); err != nil {
		return err
	}
	if c.plan.changed+c.plan.removed > 0 {
		if p.confirm.given == "" && terminal.Is(c.session.errs) {
			fmt.Fprint(c.session.errs, first)
			if more := c.plan.total() - listedChangesMax; more > 0 {
				fmt.Fprintf(c.session.errs, "  … and %d more; --dry-run prints all\n", more)
			}
		}
		if err := p.ask(ctx, c, source); err != nil {
			return err
		}
	}
	if c.plan.total() > 0 || c.resumes {
		defer p.printUndo(ctx, c) // also after an error, because some changes may have been made
		if err := c.apply(ctx); err != nil {
			return err
		}
	}
	c.printSkipped()
	done := api.Progress{Created: c.plan.created, Changed: c.plan.changed, Removed: c.plan.removed, Left: c.plan.skippedCount, Total: c.plan.total(), Done: true}
	err = c.session.one(done, func(out io.Writer) error {
		_, err := fmt.Fprintln(out, done.Summary())
		return err
	})
	if err == nil {
		err = c.plan.incomplete("brought over")
	}
	if err == nil && c.refused > 0 {
		err = exitError{errors.New("not everything could be changed as planned: the same command looks again"), statusChanged}
	}
	return err
}

// treeContent says what a source has. A backup or an export from before a ZooKeeper was followed has only the root.
type treeContent struct{ hasRoot, hasOthers bool }

func (t *treeContent) noting(from itemSource) itemSource {
	return func(ctx context.Context, fn func(*api.Item) error) error {
		return from(ctx, func(it *api.Item) error {
			path := it.Name.Path
			t.hasRoot, t.hasOthers = t.hasRoot || path == "/", t.hasOthers || len(path) > 1 && !strings.HasPrefix(path+"/", "/zookeeper/")
			return fn(it)
		})
	}
}

// ask asks for the name of the root if all znodes would go.
func (p *copyFlags) ask(ctx context.Context, c *copier, source treeContent) error {
	what := fmt.Sprintf("%v at %s, in %s", &c.plan, shown(c.top), c.into.Cluster())
	if source.hasRoot && !source.hasOthers && c.plan.removed > 0 {
		return p.confirm.askByName(ctx, what+", because the source has no znodes", "/")
	}
	return p.confirm.ask(ctx, what)
}

// printUndo prints the command that brings back what was at the destination before the copy, if that has changed.
func (p *copyFlags) printUndo(ctx context.Context, c *copier) {
	if c.plan.changed+c.plan.removed == 0 || c.revision <= 1 && c.before == 0 || c.outside {
		return
	}
	counter, moment := "rev", strconv.FormatInt(c.revision-1, 10)
	if c.before > 0 {
		counter, moment = "before", strconv.FormatUint(c.before, 10)
	}
	switch code := codeOf(c.into.Get(ctx, "item", new(readFlags).query(c.top, "values", "false", counter, moment), new(api.Item))); {
	case c.into.IsForeign():
	case code == "compacted":
		fmt.Fprintln(c.session.errs, "this was more than the cluster remembers: only a backup can bring it back")
	default:
		words := []string{"restore", "-r", c.top.String(), "--" + counter, moment}
		text := commandText(p.confirm.cmd, words...)
		if c.context != "" {
			text = wordsText(p.confirm.cmd.Root().Name(), append(words, "--context", c.context)...)
		}
		fmt.Fprintln(c.session.errs, "to undo this: "+text)
	}
}

// show prints what would change.
func (p *copyFlags) show(ctx context.Context, c *copier, from itemSource) error {
	changes := c.session.list("CHANGE", "NAME")
	c.onDifference = func(d *api.Difference) error { return changes.row(d, changeWord(d.What), quoted(d.Name.String())) }
	err := c.compare(ctx, from)
	if err = cmp.Or(err, changes.end()); err != nil {
		return err
	}
	c.printSkipped()
	if c.plan.total() == 0 {
		fmt.Fprintln(c.session.errs, "nothing would change")
		return nil
	}
	fmt.Fprintf(c.session.errs, "would %v\n", &c.plan)
	return nil
}

// printSkipped lists items that were left as they are, with the reasons.
func (c *copier) printSkipped() {
	if c.plan.skippedCount > 0 {
		fmt.Fprintf(c.session.errs, "%s left out:\n", count(c.plan.skippedCount, "item"))
	}
	for _, one := range c.plan.skipped {
		fmt.Fprintf(c.session.errs, "  %s  %s\n", shown(one.Name), one.Why)
	}
	if more := c.plan.skippedCount - len(c.plan.skipped); more > 0 {
		fmt.Fprintf(c.session.errs, "  … and %d more\n", more)
	}
}

// changeWord returns the verb for a change.
func changeWord(what string) string {
	switch what {
	case api.Delete:
		return "remove"
	case api.Set:
		return "change"
	case api.Access:
		return "change access of"
	}
	return what
}
