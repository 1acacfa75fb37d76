package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// What ClickHouse Keeper can do to znodes in addition to ZooKeeper. Access lists apply as to the operations of
// ZooKeeper that have the same effect.

// removeTree deletes a znode and everything below it, as single deletes would. It is no error if there is no such
// znode.
func (m *Machine) removeTree(c *command.DeleteTree) Code {
	parentPath, ok := lexicalParent(c.Path)
	if !ok || isSpecial(c.Path) || m.level < command.LevelClickHouse {
		return BadArguments
	}
	parent, root := m.node(parentPath), treeOf(m).Get(c.Path)
	switch {
	case parent == nil:
		return OK
	case m.mayDo(parent.acl, command.PermDelete) != OK:
		return NoAuth
	case nodeOf(root) == nil:
		return OK
	}
	paths, limit := []string{root.Key()}, uint64(c.Max)
	if nodeOf(root).children > 0 {
		m.walkBelow(c.Path, m.seq, func(path string, _ *znode) bool {
			paths = append(paths, path)
			return uint64(len(paths)) <= limit
		}, &m.steps)
	}
	if uint64(len(paths)) > limit {
		return NotEmpty
	}
	for _, path := range paths {
		if z := m.node(path); z.children > 0 && m.mayDo(z.acl, command.PermDelete) != OK {
			return NoAuth
		}
		m.steps.step(0)
	}
	for _, path := range slices.Backward(paths) { // Children stand behind their parents.
		m.removeZnode(path)
		m.steps.yieldIfDue()
	}
	return OK
}

// check compares a znode with what the caller expects, if the caller may read it.
func (m *Machine) check(c *command.Check) (Code, any) {
	if validPath(c.Path) != "" || (c.Absent || c.Stat != nil) && m.level < command.LevelClickHouse {
		return BadArguments, nil
	}
	z := m.node(c.Path)
	if z != nil && m.mayDo(z.acl, command.PermRead) != OK {
		return NoAuth, nil
	}
	return checkNode(z, c), nil
}

// Check answers a check that is not part of a Multi, and so is no command.
func (v View) Check(caller *command.Caller, c *command.Check) Code {
	z, code := v.readNode(caller, c.Path, command.PermRead)
	if code == NoAuth {
		return code
	}
	return checkNode(z, c)
}

// checkNode says whether a znode is as a check expects it. z is nil if there is none.
func checkNode(z *znode, c *command.Check) Code {
	switch {
	case c.Absent && z != nil && versionFits(z.version, c.Version):
		return NodeExists
	case c.Absent:
		return OK
	case z == nil:
		return NoNode
	case !versionFits(z.version, c.Version), c.Stat != nil && !statFits(z, c.Stat):
		return BadVersion
	}
	return OK
}

// statFits says whether the Stat of a znode has the numbers that a check expects.
func statFits(z *znode, want *command.StatNumbers) bool {
	s := z.stat()
	have := command.StatNumbers{
		s.Czxid, s.Mzxid, s.Ctime, s.Mtime, int64(s.Version), int64(s.Cversion),
		int64(s.Aversion), s.EphemeralOwner, int64(s.DataLength), int64(s.NumChildren), s.Pzxid,
	}
	for i, n := range want {
		if n != command.AnyNumber && n != have[i] {
			return false
		}
	}
	return true
}

// EachChild calls fn for each child of a znode, in the byte order of names, until fn returns false. It returns the Stat
// of the znode. Codes are NoNode, and NoAuth (READ on the znode and on each child). The data is shared with the store:
// read only. It calls Yield between steps.
func (v View) EachChild(c *command.Caller, path string, fn func(name string, stat Stat, data []byte) bool) (Stat, Code) {
	z, code := v.readNode(c, path, command.PermRead)
	if code != OK {
		return Stat{}, code
	}
	if p := v.stepper(); z.children > 0 {
		v.m.walkChildren(rootIfEmpty(path), v.seq, func(child string, z *znode) bool {
			if !v.m.aclAllows(c, z.acl, command.PermRead) {
				code = NoAuth
				return false
			}
			return fn(nameOf(child), z.stat(), z.data)
		}, &p)
	}
	return z.stat(), code
}

// EachBelow calls fn for each path below a znode until fn returns false. Parents come before their children, and
// siblings in byte order. A znode that the caller may not read is left out, with everything below it. Codes are NoNode
// and NoAuth (READ on the znode itself). It calls Yield between steps.
func (v View) EachBelow(c *command.Caller, path string, fn func(path string) bool) Code {
	if _, code := v.readNode(c, path, command.PermRead); code != OK {
		return code
	}
	p := v.stepper()
	for next, on := []string{rootIfEmpty(path)}, true; on && len(next) > 0; next = next[1:] {
		v.m.walkChildren(next[0], v.seq, func(child string, z *znode) bool {
			if !v.m.aclAllows(c, z.acl, command.PermRead) {
				return true
			}
			if z.children > 0 {
				next = append(next, child)
			}
			on = fn(child)
			return on
		}, &p)
	}
	return OK
}
