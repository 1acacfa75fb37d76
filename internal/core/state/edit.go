package state

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// An Edit writes znodes and plain keys at once. The functions that write are those of both protocols, so counters,
// quotas, events and digest follow. Where the protocols differ, it has its own rules:
//
//   - Creating, setting or deleting a znode needs the permissions that ZooKeeper asks for. Below a znode that the same
//     Edit creates, the author may do everything: it could have given the znode another access list until it was done.
//   - Znodes at and below /zookeeper cannot be edited, because they say what the cluster is and holds. The root can,
//     but not be removed.
//   - An ephemeral znode stays ephemeral.

// edit brings items to the states that they name. If one cannot get there, the whole Edit is refused.
func (m *Machine) edit(c *command.Edit) Code {
	if m.level < command.LevelEdits {
		return BadArguments
	}
	m.cmd.holdsParents = c.HoldsParents()
	for _, i := range c.Order(yieldingCompare(&m.steps, strings.Compare)) {
		code := OK
		if it := &c.Items[i]; it.Node {
			code = m.editNode(c.Parents, it)
		} else {
			code = m.editKey(it)
		}
		if code != OK {
			return m.refuseItem(i, code)
		}
		m.steps.yieldIfDue()
	}
	return OK
}

// refuseItem notes which item of an edit was refused, in front of the reason if there is one.
func (m *Machine) refuseItem(i int, code Code) Code {
	m.cmd.detail = strings.TrimSpace(strconv.Itoa(i) + " " + m.cmd.detail)
	return code
}

// refuseWith notes why an item is refused, where the code does not say it.
func (m *Machine) refuseWith(code Code, reason string) Code {
	m.cmd.detail = reason
	return code
}

// itemState is what the condition of an item checks.
type itemState struct {
	there    bool
	changed  int64
	aversion int32
}

// checkCondition says whether an item has to be written. The code says whether its condition holds.
func checkCondition(it *command.EditItem, s itemState) (write bool, code Code) {
	switch {
	case it.If > command.IfUnchanged:
		return false, BadArguments
	case it.If == command.IfAbsent && s.there, it.If == command.IfUnchanged && s != itemState{true, it.Changed, it.Aversion}:
		return false, Changed
	case s.there:
		return it.If != command.IfMissing, OK
	case it.If == command.IfPresent, it.KeepData && !it.Remove:
		return false, absent(it)
	}
	return !it.Remove, OK
}

// absent returns the code for an item that is missing and must not be.
func absent(it *command.EditItem) Code {
	if it.Node {
		return NoNode
	}
	return KeyNotFound
}

// editKey writes or deletes a plain key.
func (m *Machine) editKey(it *command.EditItem) Code {
	switch {
	case it.Name == "":
		return m.refuseWith(BadArguments, "key is empty")
	case m.inTree(it.Name) && !strings.HasPrefix(it.Name[len(m.mount.prefix):], "/"):
		return m.refuseWith(BadArguments, "keys that begin with "+shortened(m.mount.prefix)+" are reserved for znodes: choose another key")
	case m.inTree(it.Name):
		return m.refuseWith(BadArguments, "key is that of the znode "+shortened(it.Name[len(m.mount.prefix):]))
	}
	newest, s := plainOf(m).Get(it.Name), itemState{}
	old := newest.Live()
	if old != nil {
		s = itemState{there: true, changed: old.Rev}
	}
	write, code := checkCondition(it, s)
	if !write {
		return code
	}
	if it.Remove {
		m.deleteKey(it.Name)
		return OK
	}
	if it.KeepData && (!it.DropLease || old.Record.lease == 0) {
		return OK // the item is only a condition
	}
	v := value{data: arena.BlobOf(it.Data), create: m.cmd.rev, version: 1}
	if old != nil {
		v.create, v.version = old.Record.create, old.Record.version+1
		if !it.DropLease {
			v.lease = old.Record.lease
		}
		if it.KeepData {
			v.data = old.Record.data
		}
	}
	m.putKey(it.Name, newest, v)
	return OK
}

// editNode writes or deletes a znode.
func (m *Machine) editNode(parents command.NodeKind, it *command.EditItem) Code {
	if reason := validPath(it.Name); reason != "" {
		return m.refuseWith(InvalidPath, reason)
	}
	if reserved(it.Name) && (it.Name != rootPath || it.Remove) {
		return m.refuseWith(BadArguments, "node is reserved")
	}
	old, s := treeOf(m).Get(it.Name), itemState{}
	z := nodeOf(old)
	if z != nil {
		s = itemState{there: true, changed: z.mzxid, aversion: z.aversion}
	}
	switch write, code := checkCondition(it, s); {
	case it.Counter != 0 && m.level < command.LevelCounters:
		return m.refuseWith(BadArguments, "not all members know sequence counters")
	case it.IsRaise():
		return m.raiseCounter(old, it.Counter)
	case !write:
		return code
	case it.Counter > 0 && z.creates >= it.Counter:
		return Changed
	case it.Remove:
		return m.editRemove(it.Name, z)
	case z == nil:
		return m.editCreate(parents, it)
	default:
		return m.editChange(old, it)
	}
}

// editRemove deletes a znode.
func (m *Machine) editRemove(path string, z *znode) Code {
	if code := m.mayDo(m.node(ParentOf(path)).acl, command.PermDelete); code != OK {
		return code
	}
	if z.children > 0 {
		return NotEmpty
	}
	m.removeZnode(path)
	return OK
}

// editCreate creates a znode, and its missing parents if the Edit allows them.
func (m *Machine) editCreate(parents command.NodeKind, it *command.EditItem) Code {
	nearestPath := m.nearestNode(ParentOf(it.Name))
	ancestor, end := *m.node(nearestPath), len(strings.TrimSuffix(nearestPath, rootPath))
	missing := levels(it.Name[end:]) - 1
	if ancestor.czxid != m.cmd.zxid {
		if code := m.mayDo(ancestor.acl, command.PermCreate); code != OK {
			return code
		}
	}
	switch {
	case missing > 0 && parents != command.NodePersistent && parents != command.NodeImplicit:
		return m.refuseWith(NoNode, "parent does not exist")
	case ancestor.kind == ephemeral:
		return NoChildrenForEphemerals
	}
	z, code := m.editedNode(it, znode{acl: ancestor.acl})
	if code != OK {
		return code
	}
	if m.tooDeep(it.Name) {
		return m.refuseWith(InvalidPath, deepReason)
	}
	if code := m.mayMakeParents(it.Name, it.Name, missing); code != OK {
		return m.refuseWith(code, "too many parents are missing")
	}
	if code := m.checkNodesQuota(it.Name, z.data, ancestor.acl, missing); code != OK {
		return code
	}
	if code := m.checkListQuota(z.acl, len(it.Name)+len(z.data)); code != OK {
		return code
	}
	between := znode{data: []byte{}, acl: ancestor.acl}
	if parents == command.NodeImplicit {
		between.kind = implicit
	}
	for range missing {
		end = partEnd(it.Name, end+1)
		m.createZnode(it.Name[:end], between)
		m.raiseSequence(it.Name[:end])
		m.steps.yieldIfDue()
	}
	m.createZnode(it.Name, z)
	m.raiseSequence(it.Name)
	return OK
}

// editChange changes an existing znode. A change of its kind is also one of its data, so that a TTL begins again and
// readers notice it.
func (m *Machine) editChange(old *treeVersion, it *command.EditItem) Code {
	was := &old.Record
	z, code := m.editedNode(it, *was)
	if code != OK {
		return code
	}
	writes := !it.KeepData || explicitKind(z.kind) != explicitKind(was.kind) || z.ttl != was.ttl
	if writes || z.kind != was.kind {
		if code := m.mayDo(was.acl, command.PermWrite); code != OK {
			return code
		}
	}
	if z.aversion != was.aversion {
		if code := m.mayDo(was.acl, command.PermAdmin); code != OK {
			return code
		}
		if code := m.checkListQuota(z.acl, 0); code != OK {
			return code
		}
	}
	if isReapable(z.kind) != isReapable(was.kind) {
		m.cmd.reapable = append(m.cmd.reapable, old.Key())
	}
	switch {
	case writes:
		if code := m.mayGrow(it.Name, len(z.data), was); code != OK {
			return code
		}
		m.rewriteZnode(old, z)
	case z.kind != was.kind || z.aversion != was.aversion:
		m.putVersion(it.Name, old, z, false)
	}
	return OK
}

// editedNode returns the znode that an item makes of z. An access list that z already has is no change.
func (m *Machine) editedNode(it *command.EditItem, z znode) (znode, Code) {
	aversion := z.aversion
	if !it.KeepData {
		z.data = it.Data
	}
	if len(it.ACL) > 0 && !slices.Equal(it.ACL, z.acl.entries) { // an imported list may be one that no client could set
		list, ok := fixACL(m.level, m.cmd.caller, it.ACL)
		if !ok {
			return z, InvalidACL
		}
		if !slices.Equal(list, z.acl.entries) {
			z.acl, z.aversion = m.acls.intern(list), nextVersion(z.aversion)
		}
	}
	if !it.KeepData || z.aversion != aversion {
		z.kind = explicitKind(z.kind)
	}
	return m.setKind(it, z)
}

// setKind gives a znode the kind that an item names.
func (m *Machine) setKind(it *command.EditItem, z znode) (znode, Code) {
	kind, ttl := z.kind, it.TTL
	switch it.Kind {
	case command.NodeKeep:
		ttl = cmp.Or(ttl, z.ttl)
	case command.NodePersistent:
		kind = persistent
	case command.NodeContainer:
		kind = container
	case command.NodeTTL:
		kind = ttlNode
	case command.NodeImplicit:
		kind = implicit
	default:
		return z, m.refuseWith(BadArguments, "kind is not possible")
	}
	switch {
	case kind == ttlNode && (ttl <= 0 || ttl > maxTTL), kind != ttlNode && ttl != 0:
		return z, m.refuseWith(BadArguments, "TTL is not possible")
	case kind != z.kind && z.kind == ephemeral:
		return z, m.refuseWith(BadArguments, "node ends with its owner, and keeps its kind")
	case kind != z.kind && kind == ttlNode && !m.settings.ExtendedTypes:
		return z, Unimplemented
	case kind != z.kind:
		z.kind, z.lead = kind, lead48{}
	}
	z.ttl = ttl
	z.hold(m.level)
	return z, OK
}

// costOfItems returns what the plain keys of an edit may add. Znodes have limits of their own.
func costOfItems(items []command.EditItem) (sum quotaCost) {
	for i := range items {
		if it := &items[i]; !it.Node && !it.Remove && (!it.KeepData || it.DropLease) {
			sum.puts = true
			sum.plain += recordBytes + int64(len(it.Name)+len(it.Data))
		}
	}
	return sum
}
