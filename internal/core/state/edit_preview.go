package state

import (
	"bytes"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// kindsOfEdit has the kinds of an Edit, by those of znodes.
var kindsOfEdit = [...]command.NodeKind{
	persistent: command.NodePersistent,
	container:  command.NodeContainer,
	ttlNode:    command.NodeTTL,
	implicit:   command.NodeImplicit,
}

// EditItem returns the item of an Edit that would bring an item to this state. It has the stored access list, which the
// caller may not be allowed to see.
func (it *Item) EditItem() command.EditItem {
	e := command.EditItem{Node: it.Node, Name: it.Name, Data: it.Data, TTL: it.TTLMS}
	if it.Node {
		if e.ACL, e.Kind = it.ACL, it.nodeKind(); it.list != nil {
			e.ACL = it.list.entries
		}
	}
	return e
}

func (it *Item) nodeKind() command.NodeKind {
	switch {
	case it.Implicit:
		return command.NodeImplicit
	case it.Container:
		return command.NodeContainer
	case it.TTLMS != 0:
		return command.NodeTTL
	}
	return command.NodePersistent
}

// AddCondition adds a condition to an item of an Edit: that nobody has changed what is here.
func (it *Item) AddCondition(e *command.EditItem) {
	e.If, e.Changed = command.IfUnchanged, it.Revision
	if it.Node {
		e.Changed, e.Aversion = it.Stat.Mzxid, it.Stat.Aversion
	}
	if it.Denied {
		e.Changed, e.Aversion = it.hidden.changed, it.hidden.aversion
	}
}

// IsSameWrite reports whether two items have their value from the same write. It is false if either is nil.
func (it *Item) IsSameWrite(other *Item) bool {
	return it != nil && other != nil && it.Stat.Mzxid == other.Stat.Mzxid && it.hidden == other.hidden && (it.Node || it.Revision == other.Revision)
}

// EditPreview is what an item of an Edit would find. Other clients may change it before the Edit is applied.
type EditPreview struct {
	// Exists says that the item exists. Done says that it is already as the Edit would make it, or gone if it is to be
	// removed.
	Exists, Done bool
	// Code is the result of the condition, or NoAuth if roles or access lists forbid the change.
	Code Code
	// Parent says that the parent exists; a key needs none.
	Parent bool
	// Children is how many children a znode has.
	Children int
	// Changed and Aversion are those of the item, for IfUnchanged.
	Changed  int64
	Aversion int32
	// ACL is the stored ACL of a znode, which the caller may not be allowed to see.
	ACL []command.ACL
}

// Preview returns the preview of an item that EditItem has made, or of a removal. It tells a caller nothing that an
// Edit would not tell it.
func (b Browser) Preview(e *command.EditItem) EditPreview {
	v, out, s := b.view, EditPreview{Parent: true, Done: e.Remove}, itemState{}
	var z, parent *znode
	if !e.Node {
		if k := getAt(plainOf(v.m), e.Name, v.seq); k != nil {
			s = itemState{there: true, changed: k.Rev}
			out.Done = !e.Remove && k.Record.lease == 0 && bytes.Equal(k.Record.data.Bytes(), e.Data)
		}
	} else {
		if e.Name != rootPath {
			parent = v.znode(ParentOf(e.Name))
			out.Parent = parent != nil
		}
		if z = v.znode(e.Name); z != nil {
			s = itemState{there: true, changed: z.mzxid, aversion: z.aversion}
			out.Done, out.Children, out.ACL = !e.Remove && isWanted(z, e), int(z.children), z.acl.entries
		}
	}
	out.Exists, out.Changed, out.Aversion = s.there, s.changed, s.aversion
	if _, out.Code = checkCondition(e, s); out.Code == OK && !(mayWrite(b, e) && (!e.Node || mayEdit(b, e, z, parent))) {
		out.Code = NoAuth
	}
	return out
}

// HoldsContainers reports whether an Edit keeps the containers that it writes from ending.
func (b Browser) HoldsContainers() bool {
	return b.view.m.level >= command.LevelEpochEnds && !b.view.m.isCopy()
}

// KeepsCounters reports whether an Edit may have command.EditItem.Counter.
func (b Browser) KeepsCounters() bool { return b.view.m.level >= command.LevelCounters }

// mayWrite checks the roles of the caller.
func mayWrite(b Browser, e *command.EditItem) bool {
	r, code := b.view.rightsAt(b.caller)
	return code == OK && (r.root || r.item(e) == OK)
}

// mayEdit checks the access lists of a znode and its parent, either of which may be nil.
func mayEdit(b Browser, e *command.EditItem, z, parent *znode) bool {
	may := func(z *znode, perm command.Permission) bool {
		return z == nil || b.view.m.aclAllows(b.caller, z.acl, perm)
	}
	switch {
	case e.Remove:
		return may(parent, command.PermDelete)
	case e.IsRaise():
		return may(z, command.PermCreate)
	case z == nil:
		return may(parent, command.PermCreate)
	}
	return (e.KeepData || may(z, command.PermWrite)) && (slices.Equal(z.acl.entries, e.ACL) || may(z, command.PermAdmin))
}

// isWanted says whether a znode is already as an item says.
func isWanted(z *znode, e *command.EditItem) bool {
	if e.IsRaise() {
		return z.creates >= e.Counter
	}
	return z.kind != ephemeral && kindsOfEdit[z.kind] == e.Kind && z.ttl == e.TTL && (z.data == nil) == (e.Data == nil) &&
		slices.Equal(z.acl.entries, e.ACL) && bytes.Equal(z.data, e.Data)
}

// MaySetACL returns NoAuth or InvalidACL unless a caller can give a znode the ACL of an item.
func (v View) MaySetACL(c *command.Caller, e *command.EditItem) Code {
	if z := v.znode(e.Name); z != nil && !v.m.aclAllows(c, z.acl, command.PermAdmin) {
		return NoAuth
	}
	if _, ok := fixACL(v.m.level, c, e.ACL); !ok {
		return InvalidACL
	}
	return OK
}
