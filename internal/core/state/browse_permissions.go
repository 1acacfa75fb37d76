package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// MayList reports whether a walk from the znode top would find a path.
func (b Browser) MayList(top, path string) bool {
	return new(b.walk(nil)).mayList(top, path, b.view.seq)
}

// mayList reports whether a walk from top may enter the parent of a path at a sequence number. As at a ZooKeeper, the
// caller must be allowed to read each znode on the way.
func (b *browseWalk) mayList(top, path string, seq uint64) bool {
	if path == top || path == rootPath {
		return true
	}
	parent := ParentOf(path)
	for at := parent; len(at) >= len(top) && !b.hasEntered(at, seq); at = ParentOf(at) {
		if n := cmp.Or(keyAt(treeOf(b.view.m), at, seq, &b.steps), treeOf(b.view.m).Get(at)); n != nil && !b.mayRead(n) {
			b.noteClosed(at)
			return false
		}
		if at == rootPath {
			break
		}
	}
	b.entered, b.enteredSeq = parent, seq
	return true
}

// noteClosed sets cut if a znode has got another ACL since the walk began.
func (b *browseWalk) noteClosed(path string) {
	tree := treeOf(b.view.latest())
	if now := tree.Get(path); now != nil {
		if then, _ := tree.AtOrTombstone(now, b.view.began); then == nil || then.Record.acl != now.Record.acl {
			b.cut = NoAuth
		}
	}
}

// HasNewACLs reports whether a znode may have got another ACL after a sequence number.
func (b Browser) HasNewACLs(after uint64) bool { return b.view.m.acls.changedSeq > after }

// HasChangesBelow reports whether a znode below a path has changed after a sequence number. It checks no permissions.
func (b Browser) HasChangesBelow(path string, after uint64) (has bool) {
	p, below := b.view.stepper(), (&Subtree{Name: path}).prefix()
	walkPrefix(treeOf(b.view.m), prefixWalk{prefix: below, next: below}, &p, func(newest *treeVersion, _ int) (there, on bool) {
		has = hasVersion(treeOf(b.view.m), newest.Key(), after, b.view.seq, &p)
		return true, !has
	})
	return has
}

// hasEntered reports whether a znode was on the way of the last call of mayList that succeeded.
func (b *browseWalk) hasEntered(path string, seq uint64) bool {
	rest, is := strings.CutPrefix(b.entered, path)
	return is && seq == b.enteredSeq && (rest == "" || rest[0] == '/')
}

// mayRead checks the ACL of a znode. In the past it also checks the later ones.
func (b *browseWalk) mayRead(n *treeVersion) bool {
	if !b.view.isOld {
		return b.allows(n.Record.acl)
	}
	all := b.guardsOf(n)
	return b.allows(all[0]) && b.allows(all[1]) && b.allows(all[2])
}

// guards are the ACLs that decide about a version of a znode:
//
//  1. its own;
//  2. the last one of that znode, because neither deleting a secret nor creating its name again may open it;
//  3. the latest one of its name, because a restore may have brought the same secret back.
type guards [3]*accessList

func (b *browseWalk) guardsOf(n *treeVersion) guards {
	v, own := &b.view, n.Record.acl
	if !v.isOld {
		return guards{own, own, own}
	}
	newest := cmp.Or(treeOf(v.m).Get(n.Key()), n)
	if today := treeOf(v.latest()).Get(n.Key()); today != nil {
		return guards{own, v.lastACL(newest, n), today.Record.acl}
	}
	return guards{own, v.lastACL(newest, n), v.lastACL(newest, newest)}
}

// lastACL returns the last ACL of the znode n. newest is the newest version of its name in the machine of the view.
func (v *View) lastACL(newest, n *treeVersion) *accessList {
	if n.Deleted() {
		return n.Record.acl
	}
	last := cmp.Or(v.m.lastOfLife(newest, n.Seq(), n.Record.czxid), n)
	if v.today == nil || last != newest {
		return last.Record.acl
	}
	if k := v.today.m.lastOfLife(treeOf(v.today.m).Get(n.Key()), last.Seq(), n.Record.czxid); k != nil { // It has outlived this state of the past.
		return k.Record.acl
	}
	return v.removals.lastList(last)
}

// lastOfLife returns the last version of the znode that had a czxid at seq. It searches back from a version of the
// same name in m, and returns nil if m has forgotten that znode.
func (m *Machine) lastOfLife(newest *treeVersion, seq uint64, czxid int64) *treeVersion {
	isSame := func(k *treeVersion) bool { return k == nil || !k.Deleted() && k.Record.czxid == czxid }
	if isSame(newest) {
		return newest
	}
	var last *treeVersion
	for from, later := seq, newest; from < later.Seq(); { // A name can have had millions of znodes.
		if isSame(later.Prev()) {
			return later.Prev()
		}
		middle := from + (later.Seq()-from)/2
		if k, _ := treeOf(m).AtOrTombstone(later, middle); isSame(k) {
			last, from = k, middle+1
		} else {
			later = k
		}
	}
	return last
}

// allows checks one ACL.
func (b *browseWalk) allows(acl *accessList) bool {
	return b.aclCache.ask(b.view.latest(), b.caller, aclQuery{acl, command.PermRead}, &b.steps) == OK
}

// visibleACL returns the ACL of a znode as the caller may see it. Password hashes are left out unless it may change all
// guards, because the same passwords may still be valid.
func (b *browseWalk) visibleACL(n *treeVersion) []command.ACL {
	all := b.guardsOf(n)
	if all == b.guards {
		return b.entries
	}
	b.guards, b.entries = all, n.Record.acl.entries
	if slices.ContainsFunc(all[:], func(acl *accessList) bool { return !b.view.latest().allows(b.caller, acl.entries, command.PermAdmin) }) {
		b.entries = maskDigests(b.entries)
	}
	return b.entries
}
