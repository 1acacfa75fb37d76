package tool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/api"
	"github.com/okapi-kv/okapi/internal/client"
)

// retryTime is how long a command waits for a leader. retryPause is the time between two attempts.
const (
	retryTime  = 30 * time.Second
	retryPause = 500 * time.Millisecond
)

// apply carries out the plan. First it creates and changes items, and then it removes items, children before their
// parents.
func (c *copier) apply(ctx context.Context) error {
	progress, total, done := newProgress(c.session.errs, "done"), c.plan.total(), 0
	defer progress.end()
	writes, removals := len(c.plan.writes.ends), len(c.plan.removals.ends)
	for i := range writes + removals {
		from, number := &c.plan.writes, i
		if i >= writes {
			from, number = &c.plan.removals, removals-1-(i-writes)
		}
		e, err := from.edit(number)
		if err != nil {
			return err
		}
		if e.Parents = api.Persistent; c.implicit {
			e.Parents = api.Implicit
		}
		done += len(e.Items)
		if i == 0 && c.unfinished != nil && writes > 1 {
			e.Items = append(e.Items, unfinishedItem(c.unfinished))
		}
		if err := c.send(ctx, e); err != nil {
			err = fmt.Errorf("%w. %d of %d changes are made: the same command goes on", err, done-len(e.Items), total)
			return afterChanges(err, done > len(e.Items))
		}
		progress.at(done, total)
	}
	if c.unfinished == nil || writes < 2 && !c.resumes {
		return nil
	}
	return c.removeUnfinished(ctx)
}

// unfinishedItem returns the item that is at a destination while a copy is made.
func unfinishedItem(u *api.UnfinishedCopy) api.EditItem {
	value, _ := json.Marshal(u) // It has only texts and numbers.
	return api.EditItem{Name: api.UnfinishedCopyName(u.To), Value: api.ValueOf(value), If: api.IfMissing}
}

// removeUnfinished removes the item of unfinishedItem after the copy.
func (c *copier) removeUnfinished(ctx context.Context) error {
	name := api.UnfinishedCopyName(c.unfinished.To)
	err := c.send(ctx, &api.Edit{Items: []api.EditItem{{Name: name, Remove: true}}})
	if code := codeOf(err); code == "no-auth" || code == "permission-denied" {
		fmt.Fprintf(c.session.errs, "the copy is complete, but you may not remove %s: somebody who may has to\n", shown(name))
		return nil
	}
	return err
}

// send sends an edit. It leaves out items that cannot be changed as planned, and sends the others again.
func (c *copier) send(ctx context.Context, e *api.Edit) error {
	for began := time.Now(); len(e.Items) > 0; {
		var done api.EditResult
		err := c.into.Post(ctx, "edit", e, &done)
		// An edit that only makes sure that parents are there may have changed nothing.
		if err == nil && c.revision == 0 && slices.ContainsFunc(e.Items, func(it api.EditItem) bool { return it.If != api.IfMissing }) {
			c.revision, c.before = done.Revision, done.Before
		}
		var p client.Problem
		switch {
		case !errors.As(err, &p):
			return err
		case p.Code == "too-large" && len(e.Items) > 1:
			half := len(e.Items) / 2
			if err := c.send(ctx, &api.Edit{Parents: e.Parents, Items: e.Items[:half]}); err != nil {
				return err
			}
			e.Items = e.Items[half:]
		case p.Code == "not-done" && time.Since(began) < retryTime:
			select {
			case <-time.After(retryPause):
			case <-ctx.Done():
				return ctx.Err()
			}
		case p.Name != nil && isItemProblem(p.Code):
			i := slices.IndexFunc(e.Items, func(it api.EditItem) bool { return it.Name == *p.Name })
			if i < 0 {
				return err
			}
			c.dropFromPlan(&e.Items[i], p.Problem.Error)
			e.Items = slices.Delete(e.Items, i, i+1)
		default:
			return err
		}
	}
	return nil
}

// isItemProblem reports whether a problem concerns only one item, so that the others can be sent without it.
func isItemProblem(code string) bool {
	return slices.Contains([]string{"changed", "not-empty", "no-node", "key-not-found", "invalid-path", "invalid-acl", "bad-arguments", "tree-conflict", "no-children-for-ephemerals"}, code)
}

// dropFromPlan removes an item from the plan.
func (c *copier) dropFromPlan(it *api.EditItem, why string) {
	c.refused++
	switch {
	case it.Remove:
		c.plan.removed--
	case it.If == api.IfAbsent:
		c.plan.created--
	default:
		c.plan.changed--
	}
	c.plan.skip(api.Skipped{Name: it.Name, Why: why})
}
