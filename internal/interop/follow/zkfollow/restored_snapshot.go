package zkfollow

import (
	"math"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// checkSnapshot returns a verdict unless the snapshot continues the copy. The ZooKeeper was then started with older
// data, and copying it would delete the last copy of later writes. No znode may be older than it is here. If the copy
// is exact, it must also have each create and setData up to its zxid.
func (c *copier) checkSnapshot() (err error) {
	mismatch := c.w.f.o.Records.Load().Mismatch
	c.w.f.o.Member.Read(func(v state.View) {
		if err = follow.CheckTerm(c.ctx, v); err != nil { // The next leader may have copied beyond this snapshot.
			return
		}
		if mismatch.AwaitsResume() {
			err = mismatch.Err()
			return
		}
		now, same := v.Following(), true
		if !now.IsCopy() {
			return
		}
		isExact := !isMixed(v) && now.DiffersSince == 0 && !c.w.f.copyAgain && !mismatch.Recopy
		c.from.Znodes(func(path string, z *state.Znode) {
			if isSystem(path) {
				return
			}
			old, is := v.ZnodeAt(path)
			same = same && (!is || !isOlder(z, &old) && !c.hasOlderChildren(v, path, z, &old))
			if isExact && z.Czxid <= c.w.copied {
				same = same && is && old.Czxid == z.Czxid
			}
			if isExact && z.Mzxid <= c.w.copied {
				same = same && is && old.Mzxid == z.Mzxid
			}
		})
		if !same || c.w.copied != 0 && !c.countsAllChildren(v) {
			err = errOtherHistory
		}
	})
	return err
}

// isMixed reports whether the copy of a snapshot was interrupted. A parent can then be newer than its children here,
// and its Pzxid can be one of okapi's own.
func isMixed(here state.View) bool { return here.Following().Phase != command.Following }

// hasOlderChildren reports whether a znode lacks a create or a delete of a child. Its Pzxid alone does not tell: after
// a restart, ZooKeeper 3.4 can forget the Pzxid of a delete.
func (c *copier) hasOlderChildren(here state.View, path string, z, copied *state.Znode) bool {
	if z.Czxid != copied.Czxid || z.Pzxid >= copied.Pzxid || isMixed(here) {
		return false
	}
	now, _ := c.from.Exists(&command.Caller{}, path)
	old, _ := here.Exists(&command.Caller{}, path)
	return z.Creates != copied.Creates || now.NumChildren > old.NumChildren
}

// countsAllChildren reports whether the ZooKeeper can have had the znodes that a copy would delete. A parent counts
// each create. If its counter has grown by less than its new children, it has forgotten some old ones.
func (c *copier) countsAllChildren(here state.View) bool {
	spare := map[string]int32{} // creates that no child explains, for each parent that loses one
	here.Znodes(func(path string, z *state.Znode) {
		if path == "/" || isSystem(path) || hasZnode(c.from, path, z) {
			return
		}
		parent := state.ParentOf(path)
		old, _ := here.ZnodeAt(parent)
		if now, is := c.from.ZnodeAt(parent); is && now.Czxid == old.Czxid && now.Creates != math.MaxInt32 { // It stops there.
			spare[parent] = now.Creates - old.Creates
		}
	})
	counts := true
	c.from.Znodes(func(path string, z *state.Znode) {
		if path == "/" || isSystem(path) {
			return
		}
		parent := state.ParentOf(path)
		mayBeCounted := isMixed(here) && z.Czxid <= c.w.copied
		if left, loses := spare[parent]; loses && !mayBeCounted && !hasZnode(here, path, z) {
			spare[parent], counts = left-1, counts && left > 0
		}
	})
	return counts
}

// hasZnode reports whether a view has this znode, and not another one of its name.
func hasZnode(v state.View, path string, z *state.Znode) bool {
	other, is := v.ZnodeAt(path)
	return is && other.Czxid == z.Czxid
}

// isOlder reports whether a znode lacks changes that its copy has. Its counters may wrap around.
func isOlder(z, copied *state.Znode) bool {
	if z.Czxid != copied.Czxid {
		return z.Czxid < copied.Czxid
	}
	if z.Ctime != copied.Ctime || z.Mzxid == copied.Mzxid && z.Mtime != copied.Mtime { // A lost zxid was used again.
		return true
	}
	if z.Mzxid > copied.Mzxid && z.Version == copied.Version { // Another setData has got the version of a lost one.
		return true
	}
	return z.Mzxid < copied.Mzxid || z.Version-copied.Version < 0 || z.Creates-copied.Creates < 0 || z.Aversion-copied.Aversion < 0
}
