package tool

import (
	"context"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/api"
)

// pass tells the plan of a znode that the source does not list, and reports whether it may exist.
func (c *copier) pass(ctx context.Context, name api.Name) (exists bool, err error) {
	have, err := editor{c.into}.Find(ctx, name)
	if code := codeOf(err); code == "no-auth" || code == "permission-denied" {
		have, err = &api.Item{Name: name}, nil
	}
	if err != nil || have == nil {
		return false, err
	}
	c.plan.Pass(have)
	return true, nil
}

// passNearest makes sure that the plan knows the znode from which a new one inherits its ACL.
func (c *copier) passNearest(ctx context.Context, name api.Name) error {
	for _, above := range slices.Backward(ancestors(name)) {
		if c.plan.HasParent(above) {
			break
		}
		if c.absent.Contains(above) {
			continue
		}
		if exists, err := c.pass(ctx, above); exists || err != nil {
			return err
		}
		c.absent = above
	}
	if !c.absent.Contains(name) {
		c.absent = name
	}
	return nil
}

// keptACL is about a znode that is implicit in the source, and keeps its own closed ACL at the destination.
type keptACL struct{ source, present []api.ACL }

// inherit gives a new file the ACL that its directory has in the cluster, unless it has a narrower or its own one.
func (c *copier) inherit(it, have *api.Item) *api.Item {
	if have != nil {
		if it.Kind == api.Implicit && have.IsClosed() && !it.GrantsOnly(have.ACL) {
			c.kept[it.Name] = keptACL{it.ACL, have.ACL}
		}
		return it
	}
	for _, above := range slices.Backward(ancestors(it.Name)) {
		if kept, has := c.kept[above]; has && slices.Equal(it.ACL, kept.source) && (&api.Item{ACL: kept.present}).GrantsOnly(it.ACL) {
			it = new(*it)
			it.ACL = kept.present
			break
		}
	}
	return it
}

// checkOrder returns an error if a znode is closed only after a new child has inherited its ACL.
func (c *copier) checkOrder(it, have *api.Item) error {
	if c.inherited[it.Name] && it.IsClosed() && (have == nil || !slices.Equal(it.ACL, have.ACL)) {
		return fmt.Errorf("nothing was changed: %s comes after its children, which would not get its ACL: move it before them", shown(it.Name))
	}
	if have == nil && len(it.ACL) == 0 {
		for _, above := range ancestors(it.Name) {
			c.inherited[above] = true
		}
	}
	return nil
}

// explicit returns an implicit znode as a persistent one, if creating its children would not make it what it was.
func (c *copier) explicit(it, have *api.Item) *api.Item {
	own := *it
	own.Kind, own.Text = api.Persistent, new("")
	switch {
	case have == nil && c.restores && !c.exact, have != nil && have.Size > 0 && (c.restores || c.exact):
		return &own
	case have != nil && (it.IsClosed() && it.GrantsOnly(have.ACL) || c.restores && len(it.ACL) > 0) && !slices.Equal(it.ACL, have.ACL):
		own.Value = have.Value
		return &own
	}
	return it
}
