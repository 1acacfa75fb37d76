package model

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// This file has what ClickHouse Keeper adds to ZooKeeper's operations.

// removeTree deletes a node and everything below it, with one delete for each node, from the bottom up.
func (m *Model) removeTree(c *command.Caller, op *command.DeleteTree) state.Code {
	parentPath, ok := cut(op.Path)
	if !ok || special(op.Path) || m.membership.level < command.LevelClickHouse {
		return state.BadArguments
	}
	parent := m.node(parentPath)
	if parent == nil {
		return state.OK
	}
	if !m.Allowed(c, parent.acl, command.PermDelete) {
		return state.NoAuth
	}
	paths := m.nodes.paths(func(p string, _ *node) bool { return p == op.Path || strings.HasPrefix(p, op.Path+"/") })
	if len(paths) > int(op.Max) {
		return state.NotEmpty
	}
	for _, path := range slices.Backward(paths) {
		if code := m.remove(c, &command.Delete{Path: path, Version: command.AnyVersion}); code != state.OK {
			return code
		}
	}
	return state.OK
}

// tryRemove is like remove, but succeeds if the node cannot be deleted.
func (m *Model) tryRemove(c *command.Caller, op *command.Delete) (any, state.Code) {
	if m.membership.level < command.LevelClickHouse {
		return nil, state.BadArguments
	}
	code := m.remove(c, op)
	if code == state.NoNode || code == state.BadVersion || code == state.NotEmpty {
		return &state.Unchanged{Path: op.Path}, state.OK
	}
	return nil, code
}

// verdict returns the result of a check on a node. n is nil if there is none. The caller must have the right to read
// the node.
func (m *Model) verdict(path string, n *node, op *command.Check) state.Code {
	fits := n != nil && (op.Version == command.AnyVersion || op.Version == n.version)
	switch {
	case op.Absent && fits:
		return state.NodeExists
	case op.Absent:
		return state.OK
	case n == nil:
		return state.NoNode
	case !fits:
		return state.BadVersion
	case op.Stat == nil:
		return state.OK
	}
	st, want := m.stat(path, n), *op.Stat
	is := func(i int, have int64) bool { return want[i] == -1 || want[i] == have }
	if is(0, st.Czxid) && is(1, st.Mzxid) && is(2, st.Ctime) && is(3, st.Mtime) &&
		is(4, int64(st.Version)) && is(5, int64(st.Cversion)) && is(6, int64(st.Aversion)) &&
		is(7, st.EphemeralOwner) && is(8, int64(st.DataLength)) && is(9, int64(st.NumChildren)) && is(10, st.Pzxid) {
		return state.OK
	}
	return state.BadVersion
}

// Check returns the result of a check outside a multi.
func (m *Model) Check(c *command.Caller, op *command.Check) state.Code {
	n, code := m.readable(c, op.Path, command.PermRead)
	if code == state.NoAuth {
		return code
	}
	return m.verdict(canonical(op.Path), n, op)
}

// Descendants lists the nodes below a path, nearest first. It includes only nodes that the caller may read, and that
// have only readable nodes above them, up to path.
func (m *Model) Descendants(c *command.Caller, path string) ([]string, state.Code) {
	if _, code := m.readable(c, path, command.PermRead); code != state.OK {
		return nil, code
	}
	top, found := canonical(path), []string{}
	for at := []string{top}; len(at) > 0; at = at[1:] {
		for _, name := range m.children(at[0]) {
			child := strings.TrimSuffix(at[0], "/") + "/" + name
			if m.Allowed(c, m.node(child).acl, command.PermRead) {
				found, at = append(found, child), append(at, child)
			}
		}
	}
	return found, state.OK
}
