package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// MayBackUp reports whether the caller may have a backup, which has all data. Without etcd's authentication everybody
// may manage the cluster, but access lists still protect znodes. So the caller needs permissions from each access list
// in the backup, including older lists and those of deleted znodes:
//
//   - READ, for the value;
//   - ADMIN, if the list has the hash of a password;
//   - DELETE at the parent of an ephemeral znode. The backup has the passwords of sessions, and with one of these the
//     caller could end the session and its znodes.
//
// All history of the view must stay until MayBackUp returns. It calls Yield between steps.
func (v View) MayBackUp(c *command.Caller) Code {
	if code := v.MayManage(c); code != OK || v.m.settings.SkipACL {
		return code
	}
	m, p, asked := v.m, v.stepper(), aclCache{}
	var keys, kept []*mvcc.Version[znode]
	for from, more := "", true; more; {
		keys, more = keys[:0], false
		treeOf(m).Ascend(from, func(newest *mvcc.Version[znode]) bool {
			if len(keys) == m.bounds.StepKeys {
				from, more = newest.Key(), true
				return false
			}
			keys = append(keys, newest)
			return true
		})
		for _, newest := range keys {
			kept = spaceFormat[znode]{floor: treeOf(m).Floor(), cut: treeOf(m).Cut()}.versionsToExport(newest, v.seq, kept[:0], &p)
			for _, z := range kept {
				if code := m.mayBackUpZnode(c, z, &asked, &p); code != OK {
					return code
				}
			}
		}
	}
	return OK
}

// mayBackUpZnode is MayBackUp for one version of a znode.
func (m *Machine) mayBackUpZnode(c *command.Caller, z *mvcc.Version[znode], asked *aclCache, p *stepper) Code {
	list := z.Record.acl
	if z.Deleted() || list == nil {
		return OK
	}
	code := asked.ask(m, c, aclQuery{list, command.PermRead}, p)
	if code == OK && slices.ContainsFunc(list.entries, func(e command.ACL) bool { return e.Scheme == schemeDigest }) {
		code = asked.ask(m, c, aclQuery{list, command.PermAdmin}, p)
	}
	if code != OK || z.Record.kind != ephemeral {
		return code
	}
	if parent := m.node(ParentOf(z.Key())); parent != nil {
		code = asked.ask(m, c, aclQuery{parent.acl, command.PermDelete}, p)
	}
	return code
}
