package state

import "github.com/okapi-kv/okapi/internal/core/command"

// History identifies the history that views show. Views of one machine have equal ones. The state that a snapshot
// installed has another one, of which other parts may be missing.
type History struct{ machine *Machine }

// History returns the history that the log belongs to.
func (l ChangeLog) History() History { return History{l.view.m} }

// MayWatch says whether the caller may watch the keys [key, end), which are as in command.Range. Change.ReadableBy then
// leaves out znodes that it may not read.
func (v View) MayWatch(c *command.Caller, key, end string) Code {
	return v.authorizeRead(c, &command.Range{Key: key, End: end})
}

// Tree says whether this is the log of the tree.
func (l ChangeLog) Tree() bool { return l.tree }

// EachAfter calls fn for the changes of keys with a sequence number above seq, in order, until fn returns false. fn
// also gets that number. The Change is reused for the next call. It is nil for a version that changes no key, so that
// fn can limit how many versions it goes through.
//
// EachAfter also reads below the floor, as far as versions were not freed. The caller has to make sure that they were
// not: it keeps seq pinned in this history.
func (l ChangeLog) EachAfter(seq uint64, fn func(*Change, uint64) bool) {
	m, c := l.view.m, Change{view: l.view}
	if !l.tree {
		plainOf(m).ChangesAfter(seq, func(v *plainVersion) bool { return l.plainChange(&c, v, fn) })
		return
	}
	if m.mount.prefix != "" {
		treeOf(m).ChangesAfter(seq, func(v *treeVersion) bool { return l.treeChange(&c, v, fn) })
	}
}

// EachFrom is EachAfter from a revision on, which must not be below the floor.
func (l ChangeLog) EachFrom(revision int64, fn func(*Change, uint64) bool) {
	m, c := l.view.m, Change{view: l.view}
	revision = max(revision, 1)
	if !l.tree {
		plainOf(m).Changes(revision, func(v *plainVersion) bool { return l.plainChange(&c, v, fn) })
		return
	}
	if m.mount.prefix != "" {
		treeOf(m).Changes(revision, func(v *treeVersion) bool { return l.treeChange(&c, v, fn) })
	}
}

// Each calls fn for the changes of keys from a revision on, in order, until fn returns false. The revision must not be
// below the floor. The Change is reused for the next call. A change of a znode's metadata alone does not count.
func (l ChangeLog) Each(revision int64, fn func(*Change) bool) {
	l.EachFrom(revision, func(c *Change, _ uint64) bool { return c == nil || fn(c) })
}

// plainChange reports one version of a plain key. It returns false to end the walk.
func (l ChangeLog) plainChange(c *Change, v *plainVersion, fn func(*Change, uint64) bool) bool {
	if v.Seq() > l.view.seq {
		return false
	}
	c.Key, c.Revision, c.Deleted = v.Key(), v.Rev, v.Deleted()
	c.now, c.before = plainRow(v), plainRow(v.Prev())
	if m := l.view.m; v.Rev <= plainOf(m).Floor() && m.freesFloor() {
		c.before = row{} // whether or not Reclaim has come so far
	}
	return fn(c, v.Seq())
}

// treeChange reports one version of a znode. It returns false to end the walk.
func (l ChangeLog) treeChange(c *Change, v *treeVersion, fn func(*Change, uint64) bool) bool {
	if v.Seq() > l.view.seq {
		return false
	}
	if reserved(v.Key()) || !changesKey(v) {
		return fn(nil, v.Seq())
	}
	c.Key, c.Revision, c.Deleted = l.view.m.mount.prefix+v.Key(), v.Rev, v.Deleted()
	c.now, c.before = treeRow(v), treeRow(v.Prev())
	return fn(c, v.Seq())
}
