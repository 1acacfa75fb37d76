package tool

import (
	"context"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// removeUpTo plans to remove the items before the next one of the source, and returns the existing one of that name.
// The empty name is the end.
func (c *copier) removeUpTo(ctx context.Context, next api.Name) (*api.Item, error) {
	undecided := c.undecided
	c.undecided = nil
	for _, it := range undecided {
		if err := c.remove(ctx, it, next); err != nil {
			return nil, err
		}
	}
	return c.existing.upTo(ctx, next.Plain(), func(it *api.Item) error { return c.remove(ctx, it, next) })
}

// remove plans to remove an item that the source does not have. A parent of its items only loses its value.
func (c *copier) remove(ctx context.Context, it *api.Item, next api.Name) error {
	c.removing = slices.DeleteFunc(c.removing, func(n api.Name) bool { return !strings.HasPrefix(it.Name.Path, n.Path) })
	switch {
	case it.Kind == api.Implicit && slices.ContainsFunc(c.removing, func(n api.Name) bool { return n.Contains(it.Name) }):
		// By itself, it would go only after the step that removes its parent.
	case it.Kind == api.Implicit, it.Name.IsReserved(), it.Name.Node() && it.Name == c.top:
		return nil
	case it.IsOwned():
		return nil // Its client removes it.
	case it.Denied:
		return c.plan.Skip(&api.Skipped{Name: it.Name, Why: "you may not read it", Refused: true})
	case it.Name.Node() && it.Name.Contains(next) && it.Size == 0:
		return nil
	case it.Name.Node() && it.Name.Contains(next):
		return c.plan.Make(&api.Item{Name: it.Name, Value: api.Value{Text: new("")}}, it)
	case next.Node() && next.Path < it.Name.Path+"/":
		c.undecided = append(c.undecided, it)
		return nil
	}
	if it.Children > 0 && c.occupied == nil && !c.isDiff {
		if err := c.findOccupied(ctx); err != nil {
			return err
		}
	}
	if c.occupied[it.Name] {
		return c.plan.Skip(&api.Skipped{Name: it.Name, Why: "a client has an ephemeral znode below it"})
	}
	if it.Name.Node() {
		c.removing = append(c.removing, it.Name)
	}
	return c.plan.Remove(it)
}

// findOccupied sets c.occupied. It reads ahead, because a parent is planned before its children.
func (c *copier) findOccupied(ctx context.Context) error {
	c.occupied = map[api.Name]bool{}
	return client.Lines(ctx, c.into, "items?"+c.reads.query(c.top, "self", "true").Encode(), nil, func(it *api.Item) error {
		if it.IsOwned() {
			for _, above := range ancestors(it.Name) {
				c.occupied[above] = true
			}
		}
		return nil
	})
}
