package state

import (
	"math"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// createZnode creates a znode. Of z it uses data, acl, kind, owner and ttl; the rest follows from the present command.
// The data is copied. The parent must exist, and path must be valid and free. It returns the stored version.
func (m *Machine) createZnode(path string, z znode) *treeVersion {
	return m.createBelow(treeOf(m).Get(ParentOf(path)), path, treeOf(m).Get(path), z)
}

// createBelow is createZnode for a caller that has looked up the parent and the newest version of the path.
func (m *Machine) createBelow(parent *treeVersion, path string, newest *treeVersion, z znode) *treeVersion {
	zxid := m.cmd.zxid
	node := znode{
		data:  z.data,
		czxid: zxid, mzxid: zxid, pzxid: zxid,
		ctime: m.cmd.clock.now, mtime: m.cmd.clock.now,
		acl: z.acl, kind: z.kind, owner: z.owner, ttl: z.ttl,
	}
	node.stampTTL(m.cmd.clock)
	made := m.putVersion(path, newest, node, true)
	path = made.Key()
	parentACL := m.countChild(parent, 1)
	switch {
	case z.kind == ephemeral:
		m.attachNode(z.owner, path)
	case isReapable(z.kind):
		m.cmd.reapable = append(m.cmd.reapable, path)
	}
	m.emit(NodeCreated, path, z.acl, parentACL)
	m.quotaNodeCreated(path)
	m.chargeQuota(path, int64(len(z.data)), 1)
	return made
}

// nodeMode is what the flags of a create ask for.
type nodeMode struct {
	kind       nodeKind
	sequential bool
}

// modeOf translates the flags of a create (CreateMode.fromFlag).
func modeOf(flags int32) (nodeMode, bool) {
	switch flags {
	case command.FlagPersistent:
		return nodeMode{kind: persistent}, true
	case command.FlagEphemeral:
		return nodeMode{kind: ephemeral}, true
	case command.FlagSequential:
		return nodeMode{kind: persistent, sequential: true}, true
	case command.FlagEphemeralSequential:
		return nodeMode{kind: ephemeral, sequential: true}, true
	case command.FlagContainer:
		return nodeMode{kind: container}, true
	case command.FlagTTL:
		return nodeMode{kind: ttlNode}, true
	case command.FlagPersistentSequentialTTL:
		return nodeMode{kind: ttlNode, sequential: true}, true
	}
	return nodeMode{}, false
}

// createMode checks what a create asks for, as far as that does not depend on the tree.
func (m *Machine) createMode(c *command.Create) (nodeMode, Code) {
	mode, ok := modeOf(c.Flags)
	switch {
	case !ok:
		return mode, BadArguments
	case mode.kind == ttlNode && !m.settings.ExtendedTypes:
		return mode, Unimplemented
	case mode.kind == ttlNode && (c.TTL <= 0 || c.TTL > maxTTL):
		return mode, BadArguments
	case mode.kind != ttlNode && c.TTL >= 0:
		return mode, BadArguments
	case c.IfMissing && (mode.sequential || m.level < command.LevelClickHouse):
		return mode, BadArguments
	case mode.kind == ephemeral && m.leases.session(m.cmd.caller.Session) == nil:
		return mode, SessionExpired
	}
	return mode, OK
}

// lexicalParent returns the part before the last slash of a path, which may be invalid. ok is false where ZooKeeper
// finds no parent.
func lexicalParent(path string) (parent string, ok bool) {
	i := strings.LastIndexByte(path, '/')
	if i < 0 || strings.IndexByte(path, 0) >= 0 {
		return "", false
	}
	if i == 0 {
		return rootPath, true
	}
	return path[:i], true
}

// sequenceDigits is how many digits a sequence number has at least.
const sequenceDigits = 10

// sequenceName returns what is appended to the path of a sequential create: the number of children created before, with
// ten digits or more. countChild counts them, up to a maximum.
func sequenceName(creates int32) string {
	digits := strconv.Itoa(int(creates))
	return strings.Repeat("0", max(0, sequenceDigits-len(digits))) + digits
}

// countChild notes in a parent that a child was created (1) or deleted (-1), and returns the parent's access list.
// Deletes do not change the count of creates. When that count has reached its maximum, it stays there, and so does
// pzxid, as in ZooKeeper (DataTree.createNode). From then on the names of sequential znodes repeat, and are refused.
func (m *Machine) countChild(parent *treeVersion, change int32) *accessList {
	p := parent.Record
	p.children += change
	switch {
	case change < 0:
		p.pzxid, p.isHeld = m.cmd.zxid, false
		if m.cmd.holdsParents {
			p.hold(m.level)
		}
	case p.creates < math.MaxInt32:
		p.creates++
		p.pzxid = m.cmd.zxid
	}
	m.putVersion(parent.Key(), parent, p, false)
	return p.acl
}

// create creates a znode.
func (m *Machine) create(c *command.Create) (Code, any) {
	mode, code := m.createMode(c)
	if code != OK {
		return code, nil
	}
	parentPath, ok := lexicalParent(c.Path)
	if !ok {
		return BadArguments, nil
	}
	acl, ok := fixACL(m.level, m.cmd.caller, c.ACL)
	if !ok {
		return InvalidACL, nil
	}
	parentVersion := treeOf(m).Get(parentPath)
	parent := nodeOf(parentVersion)
	if parent == nil {
		return NoNode, nil
	}
	if m.mayDo(parent.acl, command.PermCreate) != OK {
		return NoAuth, nil
	}
	path := c.Path
	if mode.sequential {
		path += sequenceName(parent.creates)
	}
	if validPath(path) != "" || m.tooDeep(path) {
		return BadArguments, nil
	}
	newest := treeOf(m).Get(path)
	if c.IfMissing && newest.Live() != nil {
		return OK, &Unchanged{Path: path}
	}
	if code := m.mayCreate(path, newest, parent, c.Data); code != OK {
		return code, nil
	}
	z := znode{data: c.Data, acl: m.acls.intern(acl), kind: mode.kind}
	if code := m.checkListQuota(z.acl, len(path)+len(c.Data)); code != OK {
		return code, nil
	}
	switch mode.kind {
	case ephemeral:
		z.owner = m.cmd.caller.Session
	case ttlNode:
		z.ttl = c.TTL
	}
	made := m.createBelow(parentVersion, path, newest, z)
	return OK, &CreateResult{Path: made.Key(), Stat: made.Record.stat()}
}

// mayCreate makes the last checks: the path is free, the parent may have children, and the quotas allow it.
func (m *Machine) mayCreate(path string, newest *treeVersion, parent *znode, data []byte) Code {
	switch {
	case newest.Live() != nil:
		return NodeExists
	case parent.kind == ephemeral:
		return NoChildrenForEphemerals
	}
	return m.mayGrow(path, len(data), nil)
}
