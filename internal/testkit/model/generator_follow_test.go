package model

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// follow draws what a cluster does that follows a ZooKeeper: it copies nodes, follows transactions, and takes over.
func (g *generator) follow() scripted {
	m := g.model
	inside := func(c command.Command) scripted { return scripted{proposal: command.Proposal{Command: c}} }
	term := m.term
	if g.oneIn(50) {
		term++
	}
	switch {
	case m.membership.level < command.LevelFollowing:
		return inside(&command.SetLevel{Level: command.LevelFollowing})
	case m.phase == command.GivenBack && g.oneIn(5):
		return inside(&command.Follow{Term: term, Phase: pick(g, []command.FollowPhase{command.Following, command.GivingBack})})
	case m.phase == command.NotFollowing && g.oneIn(10):
		return inside(&command.Follow{Term: term, Phase: command.Forgotten})
	case m.phase == command.NotFollowing && g.oneIn(4):
		return inside(&command.Follow{Term: term, Phase: command.GivenBack, Servers: []string{"zk1:2888"}[:g.r.IntN(2)]})
	case m.phase == command.NotFollowing && g.oneIn(3), m.phase == command.Following && g.oneIn(200):
		return inside(&command.Follow{Term: term, Phase: command.Copying, Servers: []string{"zk1:2888"}})
	case m.phase == command.Copying && g.oneIn(40):
		return inside(&command.Follow{Term: term, Phase: command.Following, Servers: []string{"zk1:2888"}, Zxid: m.zxid + int64(g.r.IntN(5))})
	case m.phase == command.Following && g.oneIn(100):
		return inside(&command.Follow{Term: term, Phase: command.TakingOver})
	case m.takesOver && g.oneIn(5):
		return inside(&command.Follow{Term: term, Phase: command.Following})
	case g.oneIn(2000):
		return inside(&command.Follow{Term: term, Phase: command.FollowPhase(g.r.IntN(8))})
	}
	c := &command.Replay{Term: term, Time: m.timeMS - int64(g.r.IntN(1000)) + 500, Session: pick(g, sessionIDs)}
	if m.phase != command.Copying || g.oneIn(50) {
		c.Zxid = m.zxid + 1
	}
	if g.oneIn(30) {
		c.Zxid = (m.zxid>>32+1)<<32 + int64(g.r.IntN(3))
	}
	for range g.r.IntN(4) {
		c.Changes = append(c.Changes, g.change(c))
	}
	if g.oneIn(4) { // A transaction opens or ends one session at most.
		c.Changes = []command.Change{{Kind: pick(g, []command.ChangeKind{command.ChangeOpen, command.ChangeClose}), Owner: c.Session, Data: []byte("0123456789abcdef"), Timeout: 4000}}
	}
	return inside(c)
}

// change draws a change that mostly fits.
func (g *generator) change(c *command.Replay) command.Change {
	kinds := []command.ChangeKind{command.ChangeCreate, command.ChangeCreate, command.ChangeDelete, command.ChangeData, command.ChangeACL}
	if c.Zxid == 0 {
		kinds = []command.ChangeKind{command.ChangeCopy, command.ChangeCopy, command.ChangeCopy, command.ChangeDelete}
	}
	one := command.Change{Kind: pick(g, kinds), Path: g.path()}
	if g.oneIn(2) && one.Kind != command.ChangeCreate {
		one.Path = pick(g, slices.Sorted(maps.Keys(g.model.nodes.live)))
	}
	if one.Kind == command.ChangeDelete {
		return one
	}
	one.Data, one.ACL = g.data(), openACL
	if one.Kind == command.ChangeCreate || one.Kind == command.ChangeCopy {
		one.Owner = pick(g, []int64{0, 0, 0, c.Session, (&state.Znode{Container: true}).OwnerMark(), (&state.Znode{TTL: 500}).OwnerMark()})
	}
	if one.Kind == command.ChangeCopy {
		n := func() int64 { return int64(g.r.IntN(1000)) }
		one.Copied = &command.CopiedNumbers{Czxid: n(), Mzxid: n(), Pzxid: n(), Ctime: n(), Mtime: n(), Version: int32(n()), Aversion: int32(n()), Creates: int32(n()) + 10}
	}
	return one
}
