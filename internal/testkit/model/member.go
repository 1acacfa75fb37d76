package model

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// membership has the members of the cluster, and what they have declared.
type membership struct {
	members     map[uint64]state.Member
	removed     map[uint64]bool
	level       uint64
	declaration map[uint64]declaration
	plan        []command.Server
}

// newMembership returns the members of a new cluster.
func newMembership(founders []state.Member) membership {
	c := membership{members: map[uint64]state.Member{}, removed: map[uint64]bool{}, declaration: map[uint64]declaration{}, level: 1}
	for _, m := range founders {
		c.members[m.ID] = m
	}
	return c
}

// Members returns the members of the cluster and its feature level.
func (m *Model) Members() (ms state.Membership, level uint64) {
	for _, id := range slices.Sorted(maps.Keys(m.membership.members)) {
		ms.Members = append(ms.Members, m.membership.members[id])
	}
	ms.Removed = slices.Sorted(maps.Keys(m.membership.removed))
	return ms, m.membership.level
}

// nameFounders sets the names and numbers of the first members, as the first leader knows them. In a cluster of one
// member, /zookeeper/config stays empty.
func (m *Model) nameFounders(founders []command.Founder) {
	next := m.membership
	next.members = maps.Clone(next.members)
	for _, f := range founders {
		if member, known := next.members[f.ID]; known {
			member.Name, member.Number = f.Name, f.Number
			next.members[f.ID] = member
		}
	}
	if len(next.members) > 1 {
		m.setMembers(next)
		return
	}
	m.current.atEnd = append(m.current.atEnd, func() { m.membership = next })
}

// publishMember stores what a member says about itself.
func (m *Model) publishMember(c *command.PublishMember) state.Code {
	member, known := m.membership.members[c.ID]
	if !known {
		return state.MemberNotFound
	}
	member.Name, member.ClientURLs, member.ZooKeeper = c.Name, c.ClientURLs, c.ZooKeeper
	if m.membership.level >= command.LevelClickHouse && c.Elections > 0 {
		member.Elections = c.Elections
	}
	next := m.membership
	next.members = maps.Clone(next.members)
	next.members[c.ID] = member
	m.setMembers(next)
	return state.OK
}

// renumber changes the number of a member that is alone.
func (m *Model) renumber(c *command.Renumber) state.Code {
	next := m.membership
	member, known := next.members[c.ID]
	switch {
	case next.level < command.LevelClusterID:
		return state.BadArguments
	case !known:
		return state.MemberNotFound
	case len(next.members) != 1 || c.Number == 0:
		return state.BadMemberChange
	}
	member.Number = c.Number
	next.members = map[uint64]state.Member{c.ID: member}
	m.setMembers(next)
	return state.OK
}

// changeMembers applies all changes to a copy. The copy takes effect if every change is possible.
func (m *Model) changeMembers(caller *command.Caller, c *command.ChangeMembers) state.Code {
	node := m.nodes.live[configPath]
	switch {
	case c.Since > 0 && uint64(node.mzxid) != c.Since-1:
		return state.BadVersion
	case caller.Protocol == command.ZooKeeper && !m.Allowed(caller, node.acl, command.PermWrite):
		return state.NoAuth
	}
	switch c.Verdict {
	case command.QuorumAtRisk:
		return state.QuorumAtRisk
	case command.NotCaughtUp:
		return state.NotCaughtUp
	case command.Proceed:
	default:
		return state.BadMemberChange
	}
	next := membership{maps.Clone(m.membership.members), maps.Clone(m.membership.removed),
		m.membership.level, maps.Clone(m.membership.declaration), m.membership.plan}
	for _, change := range c.Changes {
		if code := next.change(change); code != state.OK {
			return code
		}
	}
	voters := 0
	for _, member := range next.members {
		if member.Role == command.Voter {
			voters++
		}
	}
	if voters == 0 || len(c.Changes) == 0 {
		return state.BadMemberChange
	}
	for id := range next.declaration {
		if _, stays := next.members[id]; !stays {
			delete(next.declaration, id)
		}
	}
	if caller.Protocol != command.Internal { // a change by a user overrides the configuration files
		next.plan = nil
		for id, s := range next.declaration {
			s.asks = false
			next.declaration[id] = s
		}
	}
	next.updatePlan()
	m.setMembers(next)
	m.current.atEnd = append(m.current.atEnd, m.applySettings)
	return state.OK
}

// setMembers changes the members at the end of the command. It writes /zookeeper/config if that changes.
func (m *Model) setMembers(next membership) {
	if !bytes.Equal(m.membership.config(0), next.config(0)) {
		n := *m.nodes.live[configPath]
		n.data, n.mzxid, n.mtime = next.config(m.current.zxid), m.current.zxid, m.timeMS
		m.setNode(configPath, &n, true)
		m.event(state.NodeDataChanged, configPath, n.acl, nil)
		m.current.wroteConfig = true
	}
	m.current.atEnd = append(m.current.atEnd, func() { m.membership = next })
}

// config returns the text of /zookeeper/config.
func (c *membership) config(version int64) []byte {
	var lines []string
	for _, m := range slices.SortedFunc(maps.Values(c.members), func(a, b state.Member) int { return int(a.Number) - int(b.Number) }) {
		role := map[bool]string{true: "participant", false: "observer"}[m.Role == command.Voter]
		clients := strings.TrimSuffix(";"+m.ZooKeeper, ";")
		lines = append(lines, fmt.Sprintf("server.%d=%s:%d:%s%s", m.Number, strings.SplitAfter(m.PeerURLs[0], "//")[1], m.Elections, role, clients))
	}
	return []byte(strings.Join(append(lines, fmt.Sprintf("version=%x", version)), "\n"))
}

func (c *membership) change(change command.MemberChange) state.Code {
	member, known := c.members[change.ID]
	adds := change.Action == command.AddMember
	if change.Role > command.Observer {
		return state.BadMemberChange
	}
	if adds && (known || c.removed[change.ID] || change.ID == 0) {
		return state.MemberExists
	}
	if !adds && !known {
		return state.MemberNotFound
	}
	if adds || change.Action == command.SetPeerURLs {
		if len(change.PeerURLs) == 0 {
			return state.BadMemberChange
		}
		if c.taken(change) {
			return state.PeerURLTaken
		}
		member.ID, member.PeerURLs = change.ID, change.PeerURLs
	}
	switch change.Action {
	case command.AddMember:
		member.Role, member.Number = change.Role, c.number(change.Number)
		if member.Number == 0 {
			return state.MemberExists
		}
	case command.SetRole:
		if change.Role == member.Role || change.Role == command.Learner {
			return state.BadMemberChange
		}
		member.Role = change.Role
	case command.RemoveMember:
		delete(c.members, change.ID)
		c.removed[change.ID] = true
		return state.OK
	case command.SetPeerURLs:
	default:
		return state.BadMemberChange
	}
	c.members[change.ID] = member
	return state.OK
}

// number returns the number for a new member, or 0 if the wanted number is in use.
func (c *membership) number(wanted uint64) uint64 {
	numbers := []uint64{0}
	for _, other := range c.members {
		numbers = append(numbers, other.Number)
	}
	switch {
	case wanted == 0:
		return slices.Max(numbers) + 1
	case slices.Contains(numbers, wanted):
		return 0
	}
	return wanted
}

// taken returns whether another member has one of the URLs.
func (c *membership) taken(change command.MemberChange) bool {
	for id, other := range c.members {
		for _, u := range other.PeerURLs {
			if id != change.ID && slices.Contains(change.PeerURLs, u) {
				return true
			}
		}
	}
	return false
}
