package model

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// followEtcd draws what a cluster does that follows an etcd: it copies keys, follows revisions, and takes over.
func (g *generator) followEtcd() scripted {
	m := g.model
	inside := func(c command.Command) scripted { return scripted{proposal: command.Proposal{Command: c}} }
	term := m.term
	if g.oneIn(50) {
		term++
	}
	phase := func(phase command.FollowPhase) scripted {
		return inside(&command.FollowEtcd{Term: term, Phase: phase, Servers: []string{"http://etcd1:2379"}, Cluster: 5})
	}
	var leases []int64
	for _, id := range slices.Sorted(maps.Keys(m.leases)) {
		if !m.leases[id].session {
			leases = append(leases, id)
		}
	}
	switch {
	case m.membership.level < command.LevelFollowing:
		return inside(&command.SetLevel{Level: command.LevelFollowing})
	case m.etcd.phase >= command.GivenBack && g.oneIn(5):
		next := inside(&command.FollowEtcd{Term: term, Phase: command.FollowPhase(g.r.IntN(5)), Servers: []string{"http://etcd1:2379"}, Cluster: 5})
		next.proposal.Command.(*command.FollowEtcd).Revision = m.etcd.revision + int64(g.r.IntN(4)) - 1
		return next
	case m.etcd.phase == command.NotFollowing && m.etcd.known && g.oneIn(5):
		return phase(command.GivingBack)
	case m.etcd.phase == command.GivingBack || m.etcd.phase == command.NotFollowing && m.etcd.known:
		return scripted{proposal: command.Proposal{Caller: g.etcdCaller(), Command: g.etcdWrite()}}
	case !m.followsEtcd():
		return phase(command.Copying)
	case m.etcd.phase == command.Copying && m.etcd.revision >= m.revision && g.oneIn(10):
		return phase(command.Following)
	case g.oneIn(20):
		version := m.notes[command.SourceEtcd].Version + uint64(g.r.IntN(2))
		return inside(&command.NoteSource{Source: command.Source(g.r.IntN(3)), Version: version, Term: term, Text: "{}", HasUsers: g.oneIn(2)})
	case g.oneIn(300):
		return phase(command.FollowPhase(g.r.IntN(6)))
	case g.oneIn(10):
		return inside(&command.LeaseGrant{ID: int64(1 + g.r.IntN(6)), TTL: int64(5 + g.r.IntN(2))})
	case g.oneIn(10):
		return inside(&command.LeaseRevoke{ID: int64(1 + g.r.IntN(6))})
	}
	c := &command.ReplayKeys{Term: term, After: m.etcd.revision, Revision: m.etcd.revision + 1 + int64(g.r.IntN(2))}
	if g.oneIn(40) {
		c.After += int64(g.r.IntN(3)) - 1
	}
	for range g.r.IntN(4) {
		v := command.KeyVersion{Key: g.key(), Revision: c.Revision, Deleted: g.oneIn(4)}
		if m.etcd.phase == command.Copying || g.oneIn(40) {
			v.Revision = max(m.etcd.last, 1) + int64(len(c.Versions))
			c.Revision = v.Revision
		}
		if !v.Deleted {
			v.Value, v.Created, v.Version = g.data(), 1+int64(g.r.IntN(int(v.Revision))), int64(1+g.r.IntN(5))
			if len(leases) > 0 && g.oneIn(3) {
				v.Lease = pick(g, leases)
			}
		}
		c.Versions = append(c.Versions, v)
	}
	return inside(c)
}
