package model

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// sequence matches paths that end with a sequence number.
var sequence = regexp.MustCompile(`0[0-9]{9}$`)

// edit changes items to their new states. First it removes items, the deepest first. Then it writes the others, in
// their order.
func (m *Model) edit(c *command.Caller, e *command.Edit) state.Code {
	if m.membership.level < command.LevelEdits {
		return state.BadArguments
	}
	m.current.holds = m.membership.level >= command.LevelEpochEnds
	var going, rest []command.EditItem
	for _, it := range e.Items {
		if it.Remove {
			going = append(going, it)
			m.current.deletesAsClient = m.current.deletesAsClient || it.If == command.IfPresent
		} else {
			rest = append(rest, it)
		}
	}
	slices.SortStableFunc(going, func(a, b command.EditItem) int { return -strings.Compare(a.Name, b.Name) })
	for _, it := range append(going, rest...) {
		code := state.OK
		if it.Node {
			code = m.editNode(c, e.Parents, it)
		} else {
			code = m.editKey(it)
		}
		if code != state.OK {
			return code
		}
	}
	return state.OK
}

// keyOf returns the key of an item. For a znode in a tree without keys it is empty, and no user has a permission for
// that.
func (m *Model) keyOf(it command.EditItem) string {
	switch {
	case !it.Node:
		return it.Name
	case m.settings.TreePrefix == "":
		return ""
	}
	return m.settings.TreePrefix + it.Name
}

// wanted checks the condition of an item, and returns whether there is something to do. changed and aversion are those
// that the item has now.
func wanted(it command.EditItem, exists bool, changed int64, aversion int32) (bool, state.Code) {
	gone := state.KeyNotFound
	if it.Node {
		gone = state.NoNode
	}
	switch {
	case it.If > command.IfUnchanged:
		return false, state.BadArguments
	case it.If == command.IfMissing && exists:
		return false, state.OK
	case it.If == command.IfAbsent && exists, it.If == command.IfUnchanged && (!exists || it.Changed != changed || it.Aversion != aversion):
		return false, state.Changed
	case !exists && (it.If == command.IfPresent || it.KeepData && !it.Remove):
		return false, gone
	}
	return exists || !it.Remove, state.OK
}

func (m *Model) editKey(it command.EditItem) state.Code {
	if it.Name == "" || m.isTreeKey(it.Name) {
		return state.BadArguments
	}
	old, changed := m.keys.live[it.Name], int64(0)
	if old != nil {
		changed = old.modRevision
	}
	do, code := wanted(it, old != nil, changed, 0)
	switch {
	case !do:
		return code
	case it.Remove:
		m.setKey(it.Name, nil)
		return state.OK
	}
	if it.KeepData && (!it.DropLease || old.lease == 0) {
		return state.OK
	}
	v := key{createRevision: m.current.rev}
	if old != nil {
		v = *old
	}
	if !it.KeepData {
		v.value = it.Data
	}
	if it.DropLease {
		v.lease = 0
	}
	v.modRevision = m.current.rev
	v.version++
	m.setKey(it.Name, &v)
	return state.OK
}

func (m *Model) editNode(c *command.Caller, parents command.NodeKind, it command.EditItem) state.Code {
	switch {
	case !validPath(it.Name):
		return state.InvalidPath
	case reserved(it.Name) || it.Remove && it.Name == "/":
		return state.BadArguments
	}
	old, changed, aversion := m.nodes.live[it.Name], int64(0), int32(0)
	if old != nil {
		changed, aversion = old.mzxid, old.aversion
	}
	do, code := wanted(it, old != nil, changed, aversion)
	switch {
	case it.Counter != 0 && m.membership.level < command.LevelCounters:
		return state.BadArguments
	case it.Counter > 0 && !it.Remove:
		return m.raiseCounter(c, it, old)
	case !do:
		return code
	case it.Counter > 0 && old.creates >= it.Counter:
		return state.Changed
	case old == nil:
		return m.editNewNode(c, parents, it)
	case !it.Remove:
		return m.editOldNode(c, it, *old)
	case !m.Allowed(c, m.nodes.live[parentOf(it.Name)].acl, command.PermDelete):
		return state.PermissionDenied
	case len(m.children(it.Name)) > 0:
		return state.NotEmpty
	}
	m.dropNode(it.Name)
	return state.OK
}

func (m *Model) editNewNode(c *command.Caller, parents command.NodeKind, it command.EditItem) state.Code {
	var missing []string
	above := parentOf(it.Name)
	for ; m.nodes.live[above] == nil; above = parentOf(above) {
		missing = append(missing, above)
	}
	parent := m.nodes.live[above]
	between := map[command.NodeKind]kind{command.NodePersistent: persistent, command.NodeImplicit: implicit}
	kindBetween, given := between[parents]
	switch {
	// The author of an edit may add children to a parent that the same edit has created.
	case parent.czxid != m.current.zxid && !m.Allowed(c, parent.acl, command.PermCreate):
		return state.PermissionDenied
	case len(missing) > 0 && !given:
		return state.NoNode
	case parent.kind == ephemeral:
		return state.NoChildrenForEphemerals
	}
	n, code := m.edited(c, it, node{acl: parent.acl})
	switch {
	case code != state.OK:
		return code
	case m.tooDeep(it.Name):
		return state.InvalidPath
	}
	for _, path := range slices.Backward(missing) {
		m.addNode(path, node{kind: kindBetween, data: []byte{}, acl: parent.acl})
		m.raiseSequence(path)
	}
	m.addNode(it.Name, node{kind: n.kind, ttlMS: n.ttlMS, data: n.data, acl: n.acl})
	m.raiseSequence(it.Name)
	return state.OK
}

// raiseCounter does what creating and deleting children would do to a node.
func (m *Model) raiseCounter(c *command.Caller, it command.EditItem, old *node) state.Code {
	switch {
	case old == nil || old.kind == ephemeral || old.creates >= it.Counter:
		return state.OK
	case old.czxid != m.current.zxid && !m.Allowed(c, old.acl, command.PermCreate):
		return state.PermissionDenied
	}
	n := *old
	n.creates, n.pzxid, n.isHeld = it.Counter, m.current.zxid, m.current.holds
	m.setNode(it.Name, &n, false)
	return state.OK
}

// raiseSequence makes sure that the next sequence number of the parent is above that of a new child.
func (m *Model) raiseSequence(path string) {
	p := *m.nodes.live[parentOf(path)]
	if m.membership.level < command.LevelClickHouse || !sequence.MatchString(path) ||
		m.membership.level >= command.LevelCounters && strings.Contains("0123456789", path[len(path)-11:][:1]) {
		return
	}
	if number, _ := strconv.Atoi(path[len(path)-9:]); int(p.creates) <= number {
		p.creates = int32(number) + 1
		m.setNode(parentOf(path), &p, false)
	}
}

// editOldNode changes an existing node. Changing its kind counts as a write, even if the data stays the same. Changing
// only its ACL does not.
func (m *Model) editOldNode(c *command.Caller, it command.EditItem, old node) state.Code {
	n, code := m.edited(c, it, old)
	if code != state.OK {
		return code
	}
	looksAlike := n.kind == old.kind || n.kind == persistent && old.kind == implicit || n.kind == implicit && old.kind == persistent
	writes := !it.KeepData || !looksAlike || n.ttlMS != old.ttlMS
	switch {
	case (writes || n.kind != old.kind) && !m.Allowed(c, old.acl, command.PermWrite), n.aversion != old.aversion && !m.Allowed(c, old.acl, command.PermAdmin):
		return state.PermissionDenied
	case n.kind != old.kind || n.aversion != old.aversion || writes:
		m.setNode(it.Name, &n, false)
		if !writes {
			m.keepRevision(it.Name, n)
		}
	}
	if writes {
		m.changeData(it.Name, n.data).kind = n.kind
	}
	return state.OK
}

// edited returns the new state of a node. For a new node, n has the initial values.
func (m *Model) edited(c *command.Caller, it command.EditItem, n node) (node, state.Code) {
	was := n.kind
	if len(it.ACL) > 0 {
		list, code := m.fixACL(c, it.ACL)
		if code != state.OK {
			return n, code
		}
		if !slices.Equal(list, n.acl) {
			n.acl, n.aversion = list, nextVersion(n.aversion)
			if n.kind == implicit {
				n.kind = persistent
			}
		}
	}
	if !it.KeepData {
		n.data = it.Data
		if n.kind == implicit {
			n.kind = persistent
		}
	}
	named := map[command.NodeKind]kind{
		command.NodeKeep: n.kind, command.NodePersistent: persistent, command.NodeContainer: container, command.NodeTTL: ttl, command.NodeImplicit: implicit,
	}
	next, known := named[it.Kind]
	if it.Kind != command.NodeKeep || it.TTL != 0 {
		n.ttlMS = it.TTL
	}
	switch {
	case !known, next == ttl && !validTTL(ttl, n.ttlMS), next != ttl && n.ttlMS != 0, was == ephemeral && next != ephemeral:
		return n, state.BadArguments
	case next == ttl && was != ttl && !m.settings.ExtendedTypes:
		return n, state.Unimplemented
	}
	n.kind, n.isHeld = next, m.current.holds
	return n, state.OK
}

// keepRevision gives a new ACL the present revision if the edit has not written a key yet, even if a later item does. A
// read at that revision then checks the new ACL. Released feature levels store it so.
func (m *Model) keepRevision(path string, n node) {
	if !m.current.wroteKey {
		early := version[node]{m.revision, &n}
		m.current.atEnd = append(m.current.atEnd, func() { m.nodes.past[path] = append(m.nodes.past[path], early) })
	}
}
