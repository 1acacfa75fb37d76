package state

import "github.com/okapi-kv/okapi/internal/core/command"

// ChangeLog is the log of changes that etcd watches read, up to a view: either of the tree or of the plain keys. A
// watch reads exactly one of them, because no range has keys of both.
type ChangeLog struct {
	view View
	tree bool
}

// Log returns the log of the tree's keys, or that of the plain ones.
func (v View) Log(tree bool) ChangeLog { return ChangeLog{view: v, tree: tree} }

// LogOf returns the log in which a watch of the keys [key, end) finds its changes; key and end are as
// in command.Range.
func (v View) LogOf(key, end string) ChangeLog {
	return v.Log(v.m.mount.coversSpan(spanOf(key, end)))
}

// Floor returns the lowest revision whose changes can still be read; -1 if all can. In a tree without keys it means
// nothing.
func (l ChangeLog) Floor() int64 {
	if tree := treeOf(l.view.m); l.tree && tree.Cut() > 0 {
		return max(l.Compacted(), tree.Floor()+1)
	}
	return l.Compacted()
}

// Compacted returns the lowest revision at which the keys can be read. It is one below Floor if some changes of that
// revision are forgotten.
func (l ChangeLog) Compacted() int64 {
	if l.tree {
		return l.view.m.treeHistory.floor
	}
	return max(l.view.m.compacted, l.Gap())
}

// Head returns the newest revision of the log.
func (l ChangeLog) Head() int64 { return l.view.revision }

// changesKey says whether a version of a znode changes its key, and not only metadata. Each write of the data changes
// the znode's version. If the znode was deleted and created again, there is a tombstone in between. But the copy of a
// followed ZooKeeper gets the znode's new values alone, which may have the same version.
func changesKey(v *treeVersion) bool {
	p := v.Prev()
	return v.Deleted() || p.Live() == nil ||
		p.Record.version != v.Record.version || p.Record.mod != v.Record.mod || p.Record.czxid != v.Record.czxid
}

// plainRow and treeRow return the row of a version, which may be nil or a tombstone.
func plainRow(v *plainVersion) row {
	if v.Live() == nil {
		return row{}
	}
	return row{key: v.Key(), rev: v.Rev, value: &v.Record}
}

func treeRow(v *treeVersion) row {
	if v == nil {
		return row{}
	}
	return row{key: v.Key(), node: &v.Record, isDeleted: v.Deleted()}
}

// Change is one change of one key.
type Change struct {
	Key string
	// Revision is the revision of the command that made it. A command may change a key several times.
	Revision int64
	// Deleted says that the key was deleted; else it was put.
	Deleted bool

	view        View
	now, before row

	lastCaller *command.Caller // the last caller of ReadableBy
	aclCache   aclCache        // answers of access lists for lastCaller
	steps      stepper
}

// KeyValue returns what was put. For a deletion it has only the key and its revision.
func (c *Change) KeyValue() KeyValue {
	if c.Deleted {
		return KeyValue{Key: c.Key, ModRevision: c.Revision}
	}
	return c.now.keyValue(c.view.m.mount.prefix, false)
}

// Before returns the key-value just before the change; false if there was none, or if it is no longer known.
func (c *Change) Before() (KeyValue, bool) {
	if c.before.isDeleted || c.before.node == nil && c.before.value == nil {
		return KeyValue{}, false
	}
	return c.before.keyValue(c.view.m.mount.prefix, false), true
}

// Existed reports whether the key existed just before the change, also if Before no longer knows it.
func (c *Change) Existed() bool {
	return c.Deleted || c.before.value != nil || c.now.value != nil && c.now.value.version > 1 || c.before.node != nil && !c.before.isDeleted
}

// ReadableBy says whether the caller may learn of the change. Both the access list that the znode had and the latest
// one must let it read. Plain keys have none.
func (c *Change) ReadableBy(caller *command.Caller) bool {
	z := c.now.node
	if z == nil {
		return true
	}
	if c.lastCaller != caller {
		c.lastCaller, c.aclCache = caller, aclCache{}
	}
	m := c.view.m
	allows := func(acl *accessList) bool {
		return c.aclCache.ask(m, caller, aclQuery{acl, command.PermRead}, &c.steps) == OK
	}
	if !allows(z.acl) {
		return false
	}
	list := c.view.latestList(c.now.key)
	return list == nil || allows(list)
}
