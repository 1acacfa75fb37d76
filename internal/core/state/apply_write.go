package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// The only functions with which commands change the two spaces. They keep the sequence number and the digest, and note
// whether the revision moves. Their callers keep the other rules. What is hashed here counts for the steps of the
// command, so callers that write many versions call yieldIfDue between them.

// putKey writes a new version of a plain key. newest is the newest version in the space. It is nil if there is none,
// and a tombstone if the key is deleted.
func (m *Machine) putKey(key string, newest *plainVersion, v value) {
	m.seq++
	m.cmd.wroteKey, m.cmd.wrotePlain = true, true
	m.steps.count(v.data.Len())
	if old := newest.Live(); old != nil {
		m.steps.bytes += old.Record.data.Len()
		m.digest -= digestValue(key, old.Rev, &old.Record)
		if old.Record.lease != 0 {
			m.detachKey(old.Record.lease, key)
		}
	}
	if v.lease != 0 {
		m.attachKey(v.lease, key)
	}
	m.digest += digestValue(key, m.cmd.rev, &v)
	if newest == nil {
		setAuthor(m, plainOf(m).Insert(key, m.seq, m.cmd.rev, v))
		return
	}
	setAuthor(m, plainOf(m).Update(newest, m.seq, m.cmd.rev, v))
}

// deleteKeys writes tombstones for live plain keys, and lets others run between its steps.
func (m *Machine) deleteKeys(keys []string) {
	for chunk := range slices.Chunk(keys, stepProposals) {
		plainOf(m).Prefetch(chunk)
		for _, key := range chunk {
			m.steps.yieldIfDue()
			m.deleteKey(key)
		}
	}
}

// deleteKey writes a tombstone for a live plain key.
func (m *Machine) deleteKey(key string) {
	m.seq++
	m.cmd.wroteKey, m.cmd.wrotePlain = true, true
	old := plainOf(m).Get(key)
	m.steps.count(old.Record.data.Len())
	m.digest -= digestValue(key, old.Rev, &old.Record)
	if old.Record.lease != 0 {
		m.detachKey(old.Record.lease, key)
	}
	setAuthor(m, plainOf(m).Delete(old, m.seq, m.cmd.rev, value{}))
}

// node returns the newest version of a znode; nil if there is none.
func (m *Machine) node(path string) *znode { return nodeOf(treeOf(m).Get(path)) }

// nodeOf returns the record of the newest version of a znode; nil if there is none or it is a tombstone.
func nodeOf(newest *treeVersion) *znode {
	if v := newest.Live(); v != nil {
		return &v.Record
	}
	return nil
}

// putNode writes a new version of a znode. asKey says that the key of the znode has changed too: it was created or its
// data was set. Otherwise only metadata has changed. Znodes without a key never move the revision: the root,
// /zookeeper, and all znodes while the tree has no prefix.
func (m *Machine) putNode(path string, z znode, asKey bool) {
	m.putVersion(path, treeOf(m).Get(path), z, asKey)
}

// putVersion is putNode for a caller that has looked up the newest version of the path. It returns the new version.
func (m *Machine) putVersion(path string, newest *treeVersion, z znode, asKey bool) *treeVersion {
	m.seq++
	m.cmd.wroteTree = m.cmd.wroteTree || path != configPath
	if asKey && m.hasKey(path) {
		m.cmd.wroteKey = true
		z.mod = m.cmd.rev
		if z.create == 0 {
			z.create = m.cmd.rev
		}
	}
	m.steps.count(0)
	old := nodeOf(newest)
	if old != nil {
		m.treeHistory.total += m.sizeSuperseded(path, old, &z, asKey)
		m.countList(old.acl, z.acl)
		if old.acl != z.acl {
			m.acls.changedSeq = m.seq
		}
	} else {
		m.aclExcess += z.acl.excess
	}
	m.sumChange(path, old, &z)
	if newest == nil {
		made := treeOf(m).Insert(path, m.seq, m.treeStamp(), z)
		setAuthor(m, made)
		return made
	}
	made := treeOf(m).Update(newest, m.seq, m.treeStamp(), z)
	setAuthor(m, made)
	if old != nil && !asKey && z.aversion == old.aversion {
		made.SetAuthor(newest.Author(), made.First()) // only its children have changed, so the znode keeps its author
	}
	return made
}

// removeNode writes a tombstone for a live znode. The tombstone keeps the access list of the znode, which decides who
// may learn that it is gone.
func (m *Machine) removeNode(newest *treeVersion) {
	path, old := newest.Key(), &newest.Record
	m.seq++
	m.cmd.wroteTree = true
	if m.hasKey(path) {
		m.cmd.wroteKey = true
	}
	m.steps.count(0)
	m.sumChange(path, old, nil)
	m.treeHistory.total += sizeNode(path, old) + sizeNode(path, &znode{})
	m.countList(old.acl, &accessList{})
	m.cmd.removed = append(m.cmd.removed, path)
	setAuthor(m, treeOf(m).Delete(newest, m.seq, m.treeStamp(), znode{acl: old.acl}))
}

// deferredSumMin is the size, in bytes, from which the data of a znode is hashed only once for each command. Otherwise
// each child that is created or deleted would hash the data of its parent again, because it changes the parent's
// metadata.
const deferredSumMin = 1024

// sumChange updates the digest when a znode goes from one version to the next. old is nil if the znode did not exist,
// next if it is deleted.
func (m *Machine) sumChange(path string, old, next *znode) {
	if m.following.Phase == command.Following {
		m.updateChecksum(path, old, next)
	}
	if _, late := m.cmd.deferredSums[path]; old != nil && !late {
		m.digest -= digestNode(path, old)
		m.steps.bytes += len(old.data)
	}
	if old != nil && next != nil && len(next.data) >= deferredSumMin && mvcc.SameMemory(next.data, old.data) {
		if m.cmd.deferredSums == nil {
			m.cmd.deferredSums = make(map[string]struct{})
		}
		m.cmd.deferredSums[path] = struct{}{}
		return
	}
	delete(m.cmd.deferredSums, path)
	if next != nil {
		m.digest += digestNode(path, next)
		m.steps.bytes += len(next.data)
	}
}

// sumDeferred adds the znodes to the digest that sumChange has left for the end of the command.
func (m *Machine) sumDeferred() {
	for path := range m.cmd.deferredSums { // a sum does not depend on the order
		z := m.node(path)
		m.digest += digestNode(path, z)
		m.steps.step(len(z.data))
	}
	m.cmd.deferredSums = nil
}

// treeStamp returns the number that a new version of a znode is stamped with. The floor of the tree counts in these
// numbers. It is the store's revision. In a tree without keys it is the sequence number: nobody reads such a tree by
// revision, and its writes do not move the revision.
//
// Until the settings say which of the two it is, it is the lower one. Stamps never fall, and imported data may have a
// revision far above the sequence number.
func (m *Machine) treeStamp() int64 {
	switch {
	case !m.bootstrapped:
		return min(m.revision, int64(m.seq))
	case m.settings.TreePrefix == "":
		return int64(m.seq)
	case m.cmd.wroteKey:
		return m.cmd.rev
	default:
		return m.revision
	}
}
