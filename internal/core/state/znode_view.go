package state

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// Reads of the tree as ZooKeeper has them. They do not validate paths: a malformed path names no node.
// The empty path is the root.

// readNode returns the node at path as the view sees it, if the caller holds any one of the permissions perm.
func (v View) readNode(c *command.Caller, path string, perm command.Permission) (*znode, Code) {
	z := v.znode(path)
	if z == nil {
		return nil, NoNode
	}
	if !v.m.aclAllows(c, z.acl, perm) {
		return nil, NoAuth
	}
	return z, OK
}

// znode returns the node at path as the view sees it; nil if there is none.
func (v View) znode(path string) *znode {
	if path == "" {
		path = rootPath
	}
	n := getAt(treeOf(v.m), path, v.seq)
	if n == nil {
		return nil
	}
	return &n.Record
}

// Data returns a znode's data, nil for null, and its Stat. The data is shared with the store: read only.
// Codes are NoNode and NoAuth (READ).
func (v View) Data(c *command.Caller, path string) (data []byte, st Stat, code Code) {
	z, code := v.readNode(c, path, command.PermRead)
	if code != OK {
		return nil, Stat{}, code
	}
	return z.data, z.stat(), OK
}

// Exists returns a znode's Stat. Codes are BadArguments, for a NUL in the path, NoNode, and NoAuth
// for a node that the caller may not read (since ZooKeeper 3.9.2, ZOOKEEPER-2590).
func (v View) Exists(c *command.Caller, path string) (Stat, Code) {
	if strings.IndexByte(path, 0) >= 0 {
		return Stat{}, BadArguments
	}
	z, code := v.readNode(c, path, command.PermRead)
	if code != OK {
		return Stat{}, code
	}
	return z.stat(), OK
}

// Children returns the names of a znode's children in byte order, and its Stat. Codes are NoNode and
// NoAuth (READ). It calls Yield between steps.
func (v View) Children(c *command.Caller, path string) ([]string, Stat, Code) {
	return v.ChildrenUnless(c, path, func(*Stat) bool { return false })
}

// ChildrenUnless is Children for a caller that may have the names already. If known returns true for the Stat, the
// result has no names.
func (v View) ChildrenUnless(c *command.Caller, path string, known func(*Stat) bool) ([]string, Stat, Code) {
	z, code := v.readNode(c, path, command.PermRead)
	if code != OK {
		return nil, Stat{}, code
	}
	if stat := z.stat(); known(&stat) {
		return nil, stat, OK
	}
	names, p := make([]string, 0, z.children), v.stepper()
	if z.children > 0 {
		v.m.walkChildren(rootIfEmpty(path), v.seq, func(child string, _ *znode) bool {
			names = append(names, nameOf(child))
			return len(names) < cap(names) // the Stat says which one is the last
		}, &p)
	}
	return names, z.stat(), OK
}

// ACL returns a znode's access list and Stat. Codes are NoNode and NoAuth (READ or ADMIN). A
// caller without ADMIN gets the hashes of digest entries masked as user:x. The list is read only.
func (v View) ACL(c *command.Caller, path string) ([]command.ACL, Stat, Code) {
	z, code := v.readNode(c, path, command.PermRead|command.PermAdmin)
	if code != OK {
		return nil, Stat{}, code
	}
	list := z.acl.entries
	if !v.m.aclAllows(c, z.acl, command.PermAdmin) {
		list = maskDigests(list)
	}
	return list, z.stat(), OK
}

// HasSASLACLs reports whether one of the interned ACLs names a SASL user. It does not walk the tree, so it can find one
// that is no longer in use, and miss one among more than maxInterned.
func (v View) HasSASLACLs() bool {
	for _, list := range v.m.acls.byKey { // in any order: one is enough
		if slices.ContainsFunc(list.entries, func(e command.ACL) bool { return e.Scheme == schemeSASL }) {
			return true
		}
	}
	return false
}

// Allows says whether an access list, such as that of an Event, gives the caller any one of the permissions perm.
func (v View) Allows(c *command.Caller, list []command.ACL, perm command.Permission) bool {
	return v.m.allows(c, list, perm)
}

// AllowsAll says whether an access list lets the caller do everything.
func (v View) AllowsAll(c *command.Caller, list []command.ACL) bool {
	for perm := command.PermRead; perm <= command.PermAdmin; perm <<= 1 {
		if !v.Allows(c, list, perm) {
			return false
		}
	}
	return true
}

// CountDescendants returns how many znodes are below one, also if the caller may not read them. Codes are NoNode and
// NoAuth (READ on the znode itself). The root is below the empty path. It calls Yield between steps.
func (v View) CountDescendants(c *command.Caller, path string) (int32, Code) {
	z, code := v.readNode(c, path, command.PermRead)
	if code != OK {
		return 0, code
	}
	var n int32
	if path == "" {
		path, n = rootPath, 1 // To ZooKeeper the root lies below the empty path.
	}
	if z.children == 0 {
		return n, OK
	}
	p, below := v.stepper(), mvcc.KeyRange{From: path + "/", To: path + "0"} // '0' follows '/'
	if path == rootPath {
		below = mvcc.KeyRange{From: rootPath + "\x00"}
	}
	if sum, ok := countKeys(treeOf(v.m), v.seq, &p, below); ok {
		return n + int32(sum), OK
	}
	v.m.walkBelow(path, v.seq, func(string, *znode) bool {
		n++
		return true
	}, &p)
	return n, OK
}

// Ephemerals returns the paths of the ephemeral znodes that a session or lease owns, in byte order. For a view that is
// not the newest, it also goes through the changes since then, as far back as the history goes. It calls Yield between
// steps.
func (v View) Ephemerals(session int64) []string {
	var paths []string
	p := v.stepper()
	add := func(path string) {
		if z := v.znode(path); z != nil && z.kind == ephemeral && z.owner == session {
			paths = append(paths, path)
		}
	}
	if l := v.m.leases.get(session); l != nil {
		for path := range l.nodes { // in any order: they are sorted below
			add(path)
			p.step(0) // What goes meanwhile is among the changes below.
		}
	}
	eachChange(v, treeOf(v.m), v.seq, v.m.seq, func(n *treeVersion) int {
		add(n.Key())
		return 0
	})
	slices.SortFunc(paths, yieldingCompare(&p, strings.Compare))
	return slices.Compact(paths)
}

// Session returns a ZooKeeper session; false if there is none with that id.
func (v View) Session(id int64) (Session, bool) {
	l := v.m.leases.session(id)
	if l == nil {
		return Session{}, false
	}
	return Session{ID: l.id, Password: l.password, TimeoutMS: l.timeoutMS, Generation: l.generation, Sequence: l.sequence}, true
}

// NodeCount returns the number of znodes as ZooKeeper counts them in srvr, stat and mntr, where the root counts twice.
// Unlike the rest of the view, it is the present number.
func (v View) NodeCount() int { return treeOf(v.m).Sizes().Keys + 1 }

// rootIfEmpty turns the empty path into the root's.
func rootIfEmpty(path string) string {
	if path == "" {
		return rootPath
	}
	return path
}
