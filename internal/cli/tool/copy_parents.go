package tool

import (
	"context"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// pass tells the plan of a znode that the source does not list, and reports whether it may exist.
func (c *copier) pass(ctx context.Context, name api.Name) (exists bool, err error) {
	have, err := editor{c.into}.Find(ctx, name)
	if codeOf(err) == api.CodePermissionDenied {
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
		c.plan.Cover(above) // It will be created too.
	}
	if !c.absent.Contains(name) {
		c.absent = name
	}
	return nil
}

// keptACL is about a znode that is implicit in the source, and keeps its closed ACL at the destination.
type keptACL struct {
	source, present []api.ACL
	// conflicts says that each of the two may allow something that the other does not.
	conflicts bool
}

const whyConflict = "its ACL is inherited in the source, and conflicts with that in the cluster: give the parent the same ACL in both"

// noteKept notes an implicit znode of the source whose ACL is not applied, and reports whether that is a conflict.
func (c *copier) noteKept(it, have *api.Item) (conflicts bool) {
	if have == nil || it.Kind != api.Implicit || it.GrantsOnly(have.ACL) || c.appliesACL(it, have) {
		return false
	}
	conflicts = it.IsClosed() && (have.Denied || !have.GrantsOnly(it.ACL))
	if c.readsFiles {
		c.kept[it.Name] = keptACL{it.ACL, have.ACL, conflicts}
	}
	return conflicts && !c.keep && !have.Denied
}

// inherit keeps a file from being more open than its directory is in the cluster, unless it has an ACL of its own. It
// returns nil if no ACL is safe.
func (c *copier) inherit(it, have *api.Item) *api.Item {
	for _, above := range slices.Backward(ancestors(it.Name)) {
		kept, has := c.kept[above]
		if !has || !slices.Equal(it.ACL, kept.source) {
			continue
		}
		switch it = new(*it); {
		case have != nil && (c.keep || have.GrantsOnly(it.ACL)):
			c.kept[it.Name] = keptACL{it.ACL, have.ACL, !have.GrantsOnly(it.ACL) || have.Denied && it.IsClosed()}
			it.ACL = have.ACL
		case kept.conflicts:
			return nil
		default:
			it.ACL = kept.present
		}
		break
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

// appliesACL reports whether an existing znode gets the ACL of an implicit one. Only a restore or a mirror may widen
// it, and not from a folder, which does not store that ACL.
func (c *copier) appliesACL(it, have *api.Item) bool {
	return !c.keep && (c.restores || c.exact && !c.readsFiles || it.IsClosed() && it.GrantsOnly(have.ACL))
}

// explicit returns an implicit znode as a persistent one, if creating its children would not make it what it was.
func (c *copier) explicit(it, have *api.Item) *api.Item {
	own := *it
	own.Kind, own.Text = api.Persistent, new("")
	if have != nil && !c.appliesACL(it, have) {
		own.ACL = nil
	}
	switch {
	case have == nil && c.restores && !c.exact, have != nil && have.Size > 0 && (c.restores || c.exact):
		return &own
	case have != nil && len(own.ACL) > 0 && !slices.Equal(it.ACL, have.ACL):
		own.Value = have.Value
		return &own
	}
	return it
}
