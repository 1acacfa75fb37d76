package state

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// A cluster can follow a running etcd. Its plain keys are then a copy: only command.ReplayKeys writes them, with the
// revisions and leases of the etcd. The cluster itself assigns no revisions, and expires no leases. The etcd does that
// until the cluster takes over. Znodes can be written meanwhile, but their changes get the present revision.

// FollowedEtcd says which etcd the plain keys follow, and how far the copy is.
type FollowedEtcd struct {
	Phase command.FollowPhase
	// Servers are the client URLs of the etcd. They stay when the cluster has replaced it.
	Servers []string
	// Cluster is the id of the etcd's cluster.
	Cluster uint64
	// Revision is that of the etcd up to which the copy has every change.
	Revision int64

	// last is the revision of the newest version that was copied. It can only be above Revision while the phase is
	// Copying.
	last int64
}

// FollowedEtcd returns which etcd the cluster follows.
func (v View) FollowedEtcd() FollowedEtcd { return v.m.followedEtcd }

// MayFollowEtcd reports whether the cluster follows an etcd or can begin to.
func (v View) MayFollowEtcd() bool {
	f := &v.m.followedEtcd
	return v.m.level >= command.LevelFollowing && (f.IsCopy() || v.CanCopyEtcd())
}

// CanCopyEtcd reports whether the cluster has never had a plain key or followed an etcd, and has no leases. A copy ends
// each lease that the etcd lacks, which would delete the znodes of registered instances and locks.
func (v View) CanCopyEtcd() bool {
	f := &v.m.followedEtcd
	return !f.IsCopy() && len(f.Servers) == 0 && v.m.hasNoKeys() && v.Count().Leases == 0
}

// hasNoKeys reports whether no client has ever written a plain key.
func (m *Machine) hasNoKeys() bool {
	sizes := plainOf(m).Sizes()
	return sizes.Keys == 0 && sizes.History == 0 && m.compacted < 0
}

// ExpiresHere reports whether this cluster counts down the time of sessions or leases, and not a server that it
// follows.
func (v View) ExpiresHere(session bool) bool { return v.m.expires(session) }

func (m *Machine) expires(session bool) bool {
	if session {
		return !m.isCopy()
	}
	return !m.followedEtcd.IsCopy()
}

// SpacesOf says whether a request of a client uses plain keys or leases, and whether it uses znodes. While the cluster
// follows an etcd, that etcd does everything with keys and leases, even if it changes nothing: a txn must see their
// newest values.
func (v View) SpacesOf(c command.Command) (keys, znodes bool) { return v.m.spacesOf(c) }

func (m *Machine) spacesOf(c command.Command) (keys, znodes bool) {
	note := func(from, end string) {
		inTree := m.spanInTree(spanOf(from, end))
		keys, znodes = keys || !inTree, znodes || inTree
	}
	switch c := c.(type) {
	case *command.LeaseGrant, *command.LeaseRevoke, *command.Compact:
		keys = true
	case *command.Put:
		note(c.Key, "")
	case *command.DeleteRange:
		note(c.Key, c.End)
	case *command.Range:
		note(c.Key, c.End)
	case *command.Txn:
		for i := range c.Compares {
			note(c.Compares[i].Key, c.Compares[i].End)
		}
		for _, branch := range [...][]command.Command{c.Success, c.Failure} {
			for _, op := range branch {
				k, z := m.spacesOf(op)
				keys, znodes = keys || k, znodes || z
			}
		}
	case *command.Edit:
		for i := range c.Items {
			keys, znodes = keys || !c.Items[i].Node, znodes || c.Items[i].Node
		}
	}
	return keys, znodes
}

// ComparesZnodeRevisions reports whether a request rests on the revisions of znodes. While the cluster follows an etcd,
// these do not tell two writes apart.
func (v View) ComparesZnodeRevisions(c command.Command) bool {
	txn, is := c.(*command.Txn)
	if !is {
		return false
	}
	return slices.ContainsFunc(txn.Compares, func(one command.Compare) bool {
		return (one.Target == command.CompareMod || one.Target == command.CompareCreate) && v.m.spanInTree(spanOf(one.Key, one.End))
	}) || slices.ContainsFunc(slices.Concat(txn.Success, txn.Failure), func(op command.Command) bool { return v.ComparesZnodeRevisions(op) })
}

// followEtcd changes the phase.
func (m *Machine) followEtcd(c *command.FollowEtcd) (Code, any) {
	now := &m.followedEtcd
	switch {
	case m.level < command.LevelFollowing || c.Phase > command.GivingBack:
		return BadArguments, nil
	case now.IsGivingBack() || c.Phase >= command.GivenBack:
		return m.giveKeysBack(c), nil
	case c.Term != m.term:
		return Stale, nil
	case c.Phase == command.Copying && !now.IsCopy() && !m.hasNoKeys():
		return NotEmpty, nil
	case c.Phase == command.Following && now.Phase != command.Copying:
		return Stale, nil
	case c.Phase == command.Following && now.Revision < m.revision:
		return FutureRevision, nil // Clients of this cluster have seen higher revisions.
	}
	if c.Phase == command.NotFollowing {
		if now.IsCopy() {
			now.Phase = c.Phase
			m.restartLeases()
		}
		return OK, nil
	}
	m.copiesOf(false).beginCopy(m, now.Phase)
	now.Phase, now.Cluster, now.Servers = c.Phase, c.Cluster, nil
	for _, server := range c.Servers {
		now.Servers = append(now.Servers, strings.Clone(server))
	}
	if c.Phase == command.Following {
		m.copiesOf(false).endFirst(m)
	} else if m.level >= command.LevelSourceNotes && now.Revision > 0 && c.Revision > now.Revision {
		m.copiesOf(false).beginGap(m, c.Revision)
	}
	if c.Phase == command.Following && m.mount.prefix != "" { // else the tree has no revisions
		m.treeHistory.forgetBefore(m.revision) // what the tree was at the copied revisions is not known
	}
	return OK, nil
}

// replayKeys writes versions of keys as the followed etcd has them. It refuses changes that do not follow on those
// before.
func (m *Machine) replayKeys(c *command.ReplayKeys) (Code, any) {
	now := &m.followedEtcd
	if !now.IsCopy() || now.IsGivingBack() || c.Term != m.term || c.After != now.Revision {
		return Stale, nil
	}
	last, newest := now.last, max(m.revision, c.Revision)
	for i := range c.Versions {
		v := &c.Versions[i]
		if v.Revision < max(last, 1) || now.Phase == command.Following && (v.Revision <= now.Revision || v.Revision > c.Revision) {
			return BadArguments, nil
		}
		last = v.Revision
		if code := m.replayVersion(v); code != OK {
			return code, nil
		}
		m.steps.yieldIfDue()
	}
	now.Revision, now.last = c.Revision, max(last, c.Revision)
	if now.Phase == command.Copying {
		newest = max(newest, last)
		m.copiesOf(false).maybeEndGap(m, c.Revision)
	}
	m.cmd.rev, m.cmd.wroteKey = newest, true
	return OK, nil
}

// replayVersion writes one version of a key.
func (m *Machine) replayVersion(v *command.KeyVersion) Code {
	m.cmd.rev = v.Revision
	newest := plainOf(m).Get(v.Key)
	switch {
	case v.Key == "":
		return BadArguments
	case m.inTree(v.Key):
		return TreeConflict
	case v.Deleted && newest.Live() != nil:
		m.deleteKey(v.Key)
	case v.Deleted && (newest == nil || m.level >= command.LevelFreedFloor && newest.Rev < v.Revision):
		// An older tombstone must make no difference: some members have reclaimed it.
		m.seq++
		plainOf(m).InsertTombstone(v.Key, m.seq, v.Revision, value{})
	case v.Deleted:
	case v.Lease != 0 && m.leases.grant(v.Lease) == nil:
		return LeaseNotFound
	default:
		m.putKey(v.Key, newest, value{data: arena.BlobOf(v.Value), create: v.Created, version: v.Version, lease: v.Lease})
	}
	return OK
}

// digestFollowedEtcd returns the part of f in the digest of the state. It is 0 for a cluster that has never followed an
// etcd.
func digestFollowedEtcd(f *FollowedEtcd) uint64 {
	if f.Phase == command.NotFollowing && len(f.Servers) == 0 {
		return 0
	}
	s := newSum(sumFollowedEtcd).pair(uint64(f.Phase), f.Cluster)
	for _, server := range f.Servers {
		s = fold(s, server)
	}
	return uint64(s)
}

func (e *encoder) followedEtcd(f *FollowedEtcd) {
	e.byte(byte(f.Phase))
	e.texts(f.Servers)
	e.uint(f.Cluster)
	e.ints(f.Revision, f.last)
}

func (d *decoder) followedEtcd() (f FollowedEtcd) {
	f.Phase = command.FollowPhase(d.byte())
	f.Servers = d.texts()
	f.Cluster = d.uint()
	d.ints(&f.Revision, &f.last)
	return f
}
