package state

import "github.com/okapi-kv/okapi/internal/core/command"

// A cluster that has replaced an etcd can give the keys back to it, in three steps:
//
//	NotFollowing → GivingBack → GivenBack → Following
//
// First the etcd gets the changes since the takeover, while clients still write here. Then clients stop, and the etcd
// gets the last changes. If that fails, the phases go back one by one.

// IsCopy reports whether the plain keys are a copy of those of an etcd, or are about to be: clients do not write them
// then.
func (f *FollowedEtcd) IsCopy() bool {
	return f.Phase != command.NotFollowing && f.Phase != command.GivingBack
}

// IsGivingBack reports whether the replaced etcd gets changes of this cluster. Others can write there meanwhile.
func (f *FollowedEtcd) IsGivingBack() bool {
	return f.Phase == command.GivingBack || f.Phase == command.GivenBack
}

// giveKeysBack changes the phase to give the keys back, or to give that up.
func (m *Machine) giveKeysBack(c *command.FollowEtcd) Code {
	now := &m.followedEtcd
	switch from, to := now.Phase, c.Phase; {
	case c.Term != m.term:
		return Stale
	case from == command.NotFollowing && to == command.GivingBack:
		if len(now.Servers) == 0 {
			return BadArguments
		}
	case from == command.GivingBack && to == command.GivenBack:
		for _, l := range m.leases.sorted() {
			if l.kind == leaseGranted {
				m.leaseChanged(l, true) // The countdown ends.
			}
		}
	case from == command.GivenBack && to == command.Following:
		now.Revision, now.last = m.revision, m.revision
	case from == command.GivenBack && to == command.GivingBack:
		now.Phase = to
		m.restartLeases()
	case from == command.GivingBack && to == command.NotFollowing:
		if c.Revision < now.Revision || c.Revision > m.revision {
			return FutureRevision
		}
		now.Revision = c.Revision
	default:
		return Stale
	}
	now.Phase = c.Phase
	return OK
}

// restartLeases gives each lease its whole time again.
func (m *Machine) restartLeases() {
	for _, l := range m.leases.sorted() {
		if l.kind == leaseGranted {
			m.leaseChanged(l, false)
		}
	}
}
