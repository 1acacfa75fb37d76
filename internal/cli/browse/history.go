package browse

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
)

// focus gives the keys to the history.
func (d *detail) focus() tea.Cmd {
	if _, err := d.selectedChange(); err != nil {
		return d.fail(err)
	}
	d.focused = true
	return nil
}

// keys returns the keys while the history has them.
func (d *detail) keys() []key {
	leave := func() tea.Cmd {
		d.focused = false
		return nil
	}
	return append([]key{
		{"d enter", "diff", "show what the change has changed", d.diff},
		{"u", "undo", "undo the change, and those after it", d.undo},
		{"tab esc h left", "back", "go back to the tree", leave},
	}, scrollKeys(len(d.log), func(by int) tea.Cmd {
		d.cursor = max(0, min(d.cursor+by, len(d.log)-1))
		return nil
	})...)
}

// diff shows how an item differs before and after the selected change.
func (d *detail) diff() tea.Cmd {
	c, err := d.selectedChange()
	if err != nil {
		return d.fail(err)
	}
	return d.openDiff(c)
}

// openDiff shows what a change has changed.
func (b *browser) openDiff(c *api.Change) tea.Cmd {
	return request(b.ctx, func(ctx context.Context) (*api.Difference, error) { return readDifference(ctx, b.Cluster, c) },
		func(d *api.Difference, err error) tea.Cmd {
			if err != nil {
				return b.fail(err)
			}
			title := fmt.Sprintf("Change %d of %s", c.Number, safe(c.Name.String()))
			if c.By != "" {
				title += " by " + safe(c.By)
			}
			return b.open(newPager(b, title, b.Commands.Diff(d)))
		})
}

// readDifference reads an item before and after a change.
func readDifference(ctx context.Context, c Cluster, change *api.Change) (*api.Difference, error) {
	both, err := ask[api.Change](ctx, c, "log?"+query(change.Name, "limit", "2", "older", strconv.FormatUint(change.Number+1, 10)), nil)
	switch {
	case err != nil:
		return nil, err
	case len(both) == 0 || both[0].Number != change.Number, len(both) == 1 && change.What != api.Create:
		return nil, errors.New("the history does not reach back to before this change")
	}
	d := &api.Difference{Name: change.Name, What: change.What, Is: both[0].Item}
	if len(both) > 1 {
		d.Was = both[1].Item
	}
	return d, nil
}

// undo restores an item to before the selected change. It reads the history again, because the watch may have ended.
func (d *detail) undo() tea.Cmd {
	if _, err := d.selectedChange(); err != nil {
		return d.fail(err)
	}
	name := d.name
	return request(d.ctx, func(ctx context.Context) ([]api.Change, error) {
		return readLog(ctx, d.Cluster, name, false, historyItems)
	}, func(log []api.Change, err error) tea.Cmd {
		if d.name != name {
			return nil
		}
		d.setLog(log, err)
		c, err := d.selectedChange()
		if err != nil {
			return d.fail(err)
		}
		return tea.Batch(d.read(0), d.restore(c))
	})
}

// restore asks the user, and then restores an item to before a change. If the change has removed a znode, what was
// below it comes back too. The keys below a key do not depend on it.
func (b *browser) restore(c *api.Change) tea.Cmd {
	job := api.Job{Name: c.Name, Moment: api.Moment{Before: c.Number}, Recursive: c.What == api.Delete && c.Name.Node(), DryRun: true}
	name := safe(c.Name.String())
	return b.runJob(job, func(p *plan.Report) tea.Cmd {
		if p.Changes() == 0 {
			if b.message = name + " is as it was before this change"; p.SkippedCount > 0 {
				b.message = "nothing was changed" + leftOut(p)
			}
			return nil
		}
		b.question = &question{text: questionOf(p, c) + ", in " + b.Cluster.Cluster() + "?", yes: func() tea.Cmd {
			return b.runJob(p.Confirmed("restore", job), func(done *plan.Report) tea.Cmd {
				b.message = fmt.Sprintf("restored %s: %s%s", name, done.Summary(), leftOut(done))
				return nil
			})
		}}
		return nil
	})
}

// questionOf describes a plan that restores an item to before a change.
func questionOf(p *plan.Report, c *api.Change) string {
	name, at, summary := safe(c.Name.String()), moment(c.Time, time.Now()), p.Summary()
	if c.Time.IsZero() {
		at = fmt.Sprint("revision ", c.Number)
	}
	if p.Changes() == 1 && slices.Contains(p.First, api.Difference{Name: c.Name, What: api.Delete}) {
		return fmt.Sprintf("Remove %s, which did not exist before the change of %s", name, at)
	}
	if i := slices.IndexFunc(p.First, func(d api.Difference) bool { return d.Name != c.Name && d.What != api.Create }); i >= 0 {
		summary += ", such as " + safe(p.First[i].Name.String())
	}
	return fmt.Sprintf("Restore %s to before the change of %s (%s)", name, at, summary)
}

// leftOut returns the end of a sentence about the first item that stays as it is.
func leftOut(p *plan.Report) string {
	if len(p.Skipped) == 0 {
		return ""
	}
	return fmt.Sprintf("; %s was left out: %s", safe(p.Skipped[0].Name.String()), safe(p.Skipped[0].Why))
}

// runJob lets a member do a job.
func (b *browser) runJob(job api.Job, done func(*plan.Report) tea.Cmd) tea.Cmd {
	return request(b.ctx, func(ctx context.Context) (*plan.Report, error) {
		report := new(plan.Report)
		return report, b.Cluster.Ask(ctx, "restore", job, func(value json.RawMessage) error {
			var line api.JobLine
			err := json.Unmarshal(value, &line)
			report.Add(&line)
			return err
		})
	}, func(report *plan.Report, err error) tea.Cmd {
		switch {
		case err != nil:
			return b.fail(err)
		case !report.Done:
			return b.fail(errors.New("the member has not finished: see what is there, and try again"))
		}
		return done(report)
	})
}
