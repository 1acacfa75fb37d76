package model

import (
	"crypto/sha256"
	"maps"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// epochsAhead is how many epochs a new cluster is ahead of its backup. ZooKeeper's clients may have seen later zxids
// than the backup has, and would otherwise be refused.
const epochsAhead = 1 << 16

// Restore turns m into a new cluster with these members, which begins with a backup of m. bump is added to the revision
// (etcdutl snapshot restore, --bump-revision).
func (m *Model) Restore(from Backup, bump int64, founders []state.Member) {
	old := *m
	if from != DataDirectory {
		*m = *New(founders...)
		m.zxid = old.zxid
	}
	switch from {
	case EtcdSnapshot:
		m.revision, m.compacted, m.keys = old.revision, old.compacted, old.keys
		if m.revision > 1 { // else nothing has ever changed
			m.treeFloor = m.revision // the file does not have the history of the tree
		}
		m.takeLeases(&old, false)
		m.takeAuth(&old)
	case ZooKeeperFiles:
		m.revision = 2
		m.takeLeases(&old, true)
		m.takeNodes(&old)
	}
	if m.authData.enabled { // a copy of a cluster has its own token key
		m.authData.tokenKey = sha256.Sum256(m.authData.tokenKey[:])
	}
	m.phase, m.takesOver, m.firstCopy, m.servers, m.etcd = command.NotFollowing, false, false, 0, followedEtcd{}
	level := m.membership.level
	m.membership = newMembership(founders)
	m.membership.level = level
	m.zxid = (m.zxid>>32 + epochsAhead) << 32
	config := *m.nodes.live[configPath]
	config.data, config.mzxid = m.membership.config(m.zxid), m.zxid
	m.nodes.live[configPath] = &config
	if bump > 0 { // this also compacts all history
		m.revision += bump
		m.compacted, m.treeFloor, m.floorMarks = m.revision, m.revision, nil
	}
}

// takeLeases copies the leases or the sessions of another model. They begin again with generation 1.
func (m *Model) takeLeases(old *Model, sessions bool) {
	for id, l := range old.leases {
		if l.session == sessions {
			own := *l
			own.generation, own.sequence = 1, 0
			m.leases[id] = &own
		}
	}
}

// takeAuth copies the users and roles of another model. The new token key is derived from the old one.
func (m *Model) takeAuth(old *Model) {
	if len(old.authData.users) == 0 && len(old.authData.roles) == 0 {
		return
	}
	m.authData = old.authData
	m.authData.tokenKey = [command.TokenKeySize]byte{}
	if old.authData.enabled {
		m.authData.tokenKey = sha256.Sum256(old.authData.tokenKey[:])
	}
	m.authData.users = maps.Clone(old.authData.users)
	for name, u := range m.authData.users {
		u.since = m.authData.revision
		m.authData.users[name] = u
	}
}

// takeNodes copies the tree of another model. It leaves out ephemeral nodes whose session does not exist, as an export
// does. Implicit nodes become persistent.
func (m *Model) takeNodes(old *Model) {
	m.nodes.live = maps.Clone(old.nodes.live)
	for path, n := range old.nodes.live {
		if n.kind == ephemeral && m.leases[n.owner] == nil {
			delete(m.nodes.live, path)
		}
	}
	for path, n := range m.nodes.live {
		own := *n
		own.set = own.mtime
		if own.kind == implicit {
			own.kind = persistent
		}
		if path == configPath {
			own.mtime = 0 // each ZooKeeper has its own time there, but all members must begin with the same state
		}
		own.createRevision, own.modRevision = m.revision, m.revision
		m.nodes.live[path] = &own
		m.nodes.past[path] = []version[node]{{m.revision, &own}}
	}
}
