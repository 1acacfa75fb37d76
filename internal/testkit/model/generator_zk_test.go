package model

import (
	"fmt"
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

func (g *generator) znodeWrite() command.Command {
	n := g.r.IntN(100)
	switch {
	case n < 20:
		return g.multi()
	case n < 27:
		return g.setACL()
	default:
		return g.znodeOp()
	}
}

func (g *generator) multi() *command.Multi {
	m := &command.Multi{}
	for range g.r.IntN(5) {
		if g.oneIn(5) {
			path := g.anyPath()
			m.Ops = append(m.Ops, g.check(path))
			continue
		}
		m.Ops = append(m.Ops, g.znodeOp())
	}
	return m
}

// znodeOp draws an operation that is allowed alone or in a multi. The more nodes there are, the more often it deletes.
func (g *generator) znodeOp() command.Command {
	n := g.r.IntN(100)
	if len(g.model.nodes.live) > 50 {
		n += 30
	}
	path := g.anyPath()
	switch {
	case n < 50:
		return g.create(path)
	case n < 70:
		return &command.SetData{Path: path, Data: g.data(), Version: g.version(path)}
	default:
		if g.oneIn(2) {
			path = pick(g, slices.Sorted(maps.Keys(g.model.nodes.live)))
		}
		if g.oneIn(6) {
			return &command.DeleteTree{Path: path, Max: uint32(g.r.IntN(6))}
		}
		return &command.Delete{Path: path, Version: g.version(path), IfPossible: g.oneIn(5)}
	}
}

// check draws a check with the current Stat of a node or with a similar one.
func (g *generator) check(path string) *command.Check {
	c := &command.Check{Path: path, Version: g.version(path), Absent: g.oneIn(4)}
	if n := g.model.node(path); n != nil && g.oneIn(3) {
		st := g.model.stat(path, n)
		c.Stat = &command.StatNumbers{
			st.Czxid, st.Mzxid, st.Ctime, st.Mtime, int64(st.Version), int64(st.Cversion), int64(st.Aversion), st.EphemeralOwner, int64(st.DataLength), int64(st.NumChildren), st.Pzxid,
		}
		for i := range c.Stat {
			if g.oneIn(3) {
				c.Stat[i] = command.AnyNumber
			}
		}
		if g.oneIn(2) {
			c.Stat[g.r.IntN(len(c.Stat))]++
		}
	}
	return c
}

func (g *generator) create(path string) *command.Create {
	c := &command.Create{Path: path, Data: g.data(), ACL: g.acl(), TTL: command.NoTTL, IfMissing: g.oneIn(6)}
	switch g.r.IntN(12) {
	case 0, 1:
		c.Flags = command.FlagSequential
		if g.oneIn(3) {
			c.Path += "/"
		}
	case 2, 3:
		c.Flags = command.FlagEphemeral
	case 4:
		c.Flags = command.FlagEphemeralSequential
	case 5:
		c.Flags = command.FlagContainer
	case 6:
		c.Flags, c.TTL = command.FlagTTL, int64(g.r.IntN(3000))
	case 7:
		c.Flags, c.TTL = command.FlagPersistentSequentialTTL, pick(g, []int64{-1, 0, 1, 500, maxTTL, maxTTL + 1})
	case 8:
		c.Flags = pick(g, []int32{7, -1, 100, 0, 0, 0})
		c.TTL = pick(g, []int64{-1, -1, -2, 0, 5})
	}
	return c
}

// version draws an expected version of a node.
func (g *generator) version(path string) int32 {
	switch n := g.model.node(path); {
	case n == nil || g.oneIn(2):
		return command.AnyVersion
	case g.oneIn(4):
		return n.version + int32(g.r.IntN(3)) - 1
	default:
		return n.version
	}
}

func (g *generator) setACL() *command.SetACL {
	path := g.anyPath()
	c := &command.SetACL{Path: path, ACL: g.acl(), Version: command.AnyVersion}
	if n := g.model.node(path); n != nil && g.oneIn(2) {
		c.Version = n.aversion + int32(g.r.IntN(2))
	}
	return c
}

var aclUniverse = [][]command.ACL{
	{{Perms: 31, Scheme: "digest", ID: "ann:h"}},
	{{Perms: 31, Scheme: "digest", ID: "ann:h"}, {Perms: 1, Scheme: "world", ID: "anyone"}},
	{{Perms: 31, Scheme: "ip", ID: "10.1.0.0/16"}, {Perms: 16, Scheme: "digest", ID: "bob:h"}},
	{{Perms: 15, Scheme: "world", ID: "anyone"}},
	{{Perms: 30, Scheme: "world", ID: "anyone"}},
	{{Perms: 5, Scheme: "world", ID: "anyone"}, {Perms: 31, Scheme: "sasl", ID: "bob"}},
	{{Perms: 9, Scheme: "world", ID: "anyone"}},
	{{Perms: 31, Scheme: "auth"}},
	manyAuths(32),
	manyAuths(33),
	{{Perms: 31, Scheme: "auth", ID: "x"}, {Perms: 3, Scheme: "x509", ID: "CN=bob"}},
	{{Perms: 31, Scheme: "world", ID: "anyone"}, {Perms: 31, Scheme: "world", ID: "anyone"}},
	{{Perms: 31, Scheme: "etcd", ID: "bob"}},
	{{Perms: -1, Scheme: "world", ID: "anyone"}},
	{},
	{{Perms: 31, Scheme: "world", ID: "nobody"}},
	{{Perms: 31, Scheme: "digest", ID: "ann"}},
	{{Perms: 31, Scheme: "digest", ID: "a:b:c"}},
	{{Perms: 31, Scheme: "ip", ID: "10.1.2"}},
	{{Perms: 31, Scheme: "ip", ID: "10.1.2.3/33"}},
	{{Perms: 31, Scheme: "ip", ID: "10.1.2.3/-1"}},
	{{Perms: 31, Scheme: "ip", ID: "10.1.2.3/x"}},
	{{Perms: 31, Scheme: "ip", ID: "10.1.128.0/17"}},
	{{Perms: 31, Scheme: "ip", ID: "::1/64"}},
	{{Perms: 31, Scheme: "ip", ID: "::/0"}},
	{{Perms: 31, Scheme: "ip", ID: "0.0.0.0/0"}},
	{{Perms: 31, Scheme: "sasl", ID: "bob/host@REALM"}},
	{{Perms: 31, Scheme: "sasl", ID: "bob@a@b"}},
	{{Perms: 31, Scheme: "sasl", ID: "a/b/c@R"}},
	{{Perms: 31, Scheme: "x509", ID: "bob"}},
	{{Perms: 31, Scheme: "x509", ID: "CN=bob, O=x"}},
	{{Perms: 31, Scheme: "digest", ID: "ann:"}},
	{{Perms: 31, Scheme: "digest", ID: ":h"}},
	{{Perms: 31, Scheme: "what", ID: "x"}},
	{{Perms: 31, Scheme: "super", ID: ""}},
}

// manyAuths returns an ACL with n entries of the scheme auth.
func manyAuths(n int) []command.ACL {
	list := make([]command.ACL, n)
	for i := range list {
		list[i] = command.ACL{Perms: 31 | command.Permission(i)<<5, Scheme: "auth"}
	}
	return list
}

func (g *generator) acl() []command.ACL {
	if g.r.IntN(100) >= g.mix.lists {
		return openACL
	}
	return pick(g, aclUniverse)
}

// sessionChange draws a command that opens, attaches or closes a session, or one that grants, revokes or expires a
// lease.
func (g *generator) sessionChange() scripted {
	internal := func(c command.Command) scripted {
		return scripted{current: true, proposal: command.Proposal{Command: c}}
	}
	id := pick(g, sessionIDs)
	zk := command.Caller{Protocol: command.ZooKeeper}
	password := [command.PasswordSize]byte{byte(id), byte(1 + g.r.IntN(20)/19)}
	timeout := int32(1000 * (4 + g.r.IntN(4)))
	switch g.r.IntN(14) {
	case 0, 1, 2, 3:
		return scripted{proposal: command.Proposal{Caller: zk, Command: &command.OpenSession{ID: id, Password: password, Timeout: timeout}}}
	case 4, 5:
		return scripted{proposal: command.Proposal{Caller: zk, Command: &command.AttachSession{ID: id, Password: password, Timeout: timeout}}}
	case 6, 7:
		return g.fromSession(&command.CloseSession{})
	case 8, 9, 10:
		return scripted{proposal: command.Proposal{
			Caller: g.etcdCaller(), Command: &command.LeaseGrant{ID: pick(g, append([]int64{0}, leaseIDs...)), TTL: int64(2 + g.r.IntN(60))},
		}}
	case 11:
		return scripted{proposal: command.Proposal{
			Caller: g.etcdCaller(), Command: &command.LeaseRevoke{ID: pick(g, append(slices.Clone(leaseIDs), sessionIDs...))},
		}}
	default:
		s := internal(&command.Expire{ID: pick(g, append(slices.Clone(leaseIDs), sessionIDs...)), Generation: uint64(g.r.IntN(3)), Term: g.model.term})
		s.current = !g.oneIn(4)
		return s
	}
}

// upkeepCommand draws a compaction, an alarm, a reaping, what a member says about itself, or a repeated bootstrap.
func (g *generator) upkeepCommand() scripted {
	switch g.r.IntN(16) {
	case 13, 14, 15:
		return scripted{proposal: command.Proposal{Command: g.declaration()}}
	case 12:
		s := scripted{proposal: command.Proposal{Command: g.memberChange()}}
		if g.oneIn(4) {
			s.proposal.Caller = g.zookeeperCaller(0)
		}
		return s
	case 11:
		return scripted{proposal: command.Proposal{Command: &command.SetLevel{Level: pick(g, []uint64{0, 1, 2, 3, 4, 5, 6, 7, 7, 7, 9})}}}
	case 10:
		if g.oneIn(3) {
			return scripted{proposal: command.Proposal{Command: &command.Renumber{ID: uint64(1 + g.r.IntN(3)), Number: uint64(g.r.IntN(4))}}}
		}
		urls := []string{"http://a:1", "http://b:2"}[:g.r.IntN(3)]
		return scripted{proposal: command.Proposal{Command: &command.PublishMember{
			ID: uint64(1 + g.r.IntN(4)), Name: pick(g, []string{"", "n1", "n2"}), ClientURLs: slices.Clone(urls), ZooKeeper: pick(g, []string{"", "", "a:1", "b:2"}),
		}}}
	case 0:
		if g.model.membership.level >= command.LevelClickHouse && g.oneIn(2) {
			return g.forget()
		}
		return scripted{proposal: command.Proposal{
			Caller: g.etcdCaller(), Command: &command.Compact{Revision: g.someRevision() - int64(g.r.IntN(2))},
		}}
	case 1:
		a := &command.Alarm{
			Action: command.AlarmDeactivate, Member: uint64(1 + g.r.IntN(2)), Alarm: command.AlarmType(g.r.IntN(3)),
		}
		if g.oneIn(8) {
			a.Action = command.AlarmActivate
		}
		return scripted{proposal: command.Proposal{Caller: g.etcdCaller(), Command: a}}
	case 2:
		return scripted{proposal: command.Proposal{Command: &command.Bootstrap{Settings: command.Settings{TreePrefix: "/other"}}}}
	default:
		var candidates []string
		for path, n := range g.model.nodes.live {
			if n.kind == container || n.kind == ttl || g.mix.lists%2 == 1 {
				candidates = append(candidates, path)
			}
		}
		candidates = append(candidates, g.anyPath())
		slices.Sort(candidates)
		return scripted{current: !g.oneIn(8), proposal: command.Proposal{Command: &command.Reap{Path: pick(g, candidates), Czxid: 1}}}
	}
}

// declaration draws what a member declares. There are few values and lists, and often a member repeats the declaration
// of another one, so that members agree.
func (g *generator) declaration() *command.Declare {
	c := &command.Declare{ID: uint64(1 + g.r.IntN(3))}
	if other, heard := g.model.membership.declaration[uint64(1+g.r.IntN(3))]; heard && g.oneIn(2) {
		c.Settings, c.Servers = other.settings, other.list
		return c
	}
	for _, v := range []command.SettingValue{
		{Setting: command.SettingTreeHistory, Value: g.mix.settings.TreeHistory / int64(1+g.r.IntN(2))},
		{Setting: command.SettingQuotaBytes, Value: int64(g.r.IntN(3)) << 50}, {Setting: command.SettingTreeQuotaBytes, Value: int64(g.r.IntN(2)) << 50},
		{Setting: command.SettingSkipACL, Value: int64(g.r.IntN(2))},
	} {
		if g.oneIn(2) {
			c.Settings = append(c.Settings, v)
		}
	}
	for i, number := range []uint64{1, 4, 5} {
		if !g.oneIn(4) {
			c.Servers = append(c.Servers, command.Server{
				Number: number, PeerURLs: []string{fmt.Sprint("http://p:", 1+(i+g.r.IntN(5)/4)%4)}, Role: pick(g, []command.Role{command.Voter, command.Voter, command.Observer}),
			})
		}
	}
	return c
}

// nextOfPlan draws a change that can bring the members closer to the plan.
func (g *generator) nextOfPlan() []command.MemberChange {
	c := &g.model.membership
	if len(c.plan) == 0 {
		return nil
	}
	s := pick(g, c.plan)
	change := command.MemberChange{Action: command.AddMember, ID: uint64(20 + g.r.IntN(1000)), Number: s.Number, Role: s.Role, PeerURLs: s.PeerURLs}
	if m := c.numbered(s.Number); m.ID != 0 {
		change = command.MemberChange{Action: pick(g, []command.MemberAction{command.SetRole, command.SetPeerURLs}), ID: m.ID, Role: s.Role, PeerURLs: s.PeerURLs}
	}
	for _, id := range slices.Sorted(maps.Keys(c.members)) {
		if m := c.members[id]; !slices.ContainsFunc(c.plan, func(s command.Server) bool { return s.Number == m.Number }) && id%3 == uint64(g.model.index%3) {
			change = command.MemberChange{Action: command.RemoveMember, ID: id}
		}
	}
	return []command.MemberChange{change}
}

// memberChange draws a change of one or two members. Most of these are possible.
func (g *generator) memberChange() *command.ChangeMembers {
	c := &command.ChangeMembers{Verdict: command.Proceed}
	if c.Changes = g.nextOfPlan(); c.Changes != nil && !g.oneIn(4) {
		return c
	}
	c.Changes = nil
	if g.oneIn(6) {
		c.Verdict, c.Behind = command.Verdict(g.r.IntN(5)), uint64(g.r.IntN(3))
	}
	if g.oneIn(3) {
		c.Since = uint64(g.model.nodes.live[configPath].mzxid) + uint64(g.r.IntN(3))
	}
	for range 1 + g.r.IntN(2) {
		c.Changes = append(c.Changes, command.MemberChange{
			Action: command.MemberAction(g.r.IntN(5)), ID: uint64(g.r.IntN(12)), Role: command.Role(g.r.IntN(4)), Number: uint64(max(0, g.r.IntN(8)-3)),
			PeerURLs: []string{"http://p:1", "http://p:2", "http://p:3", "http://p:4"}[g.r.IntN(4):][:g.r.IntN(2)],
		})
	}
	return c
}
