package state

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Member is one member of the cluster.
type Member struct {
	ID uint64
	// Number is the server id that ZooKeeper clients see. No other member has it, and only Renumber changes it. 0 is
	// none: see Membership.isNumbered.
	Number uint64
	// Name is the name for people. It is empty until a member that was added has started.
	Name string
	// PeerURLs are the addresses for other members, sorted.
	PeerURLs []string
	// ClientURLs are the addresses for clients, in the order in which the member published them.
	ClientURLs []string
	// ZooKeeper is the address for ZooKeeper clients (host:port), if the member publishes it.
	ZooKeeper string
	// Elections is a port that okapi does not use: see command.PublishMember.
	Elections uint16
	Role      command.Role
}

// hasNewFields says that the member has a field that the first release does not know.
func (m *Member) hasNewFields() bool { return m.Number != 0 || m.ZooKeeper != "" }

// Membership has the members of the cluster. It is replaced and never changed: do not change it, nor anything that it
// refers to.
//
// It alone says who belongs to the cluster. Raft's configuration follows it: one entry changes both, and Change decides
// for both.
type Membership struct {
	// Members are sorted by id.
	Members []Member
	// Removed are the ids of members that were removed, sorted. They never come back, because such a member would have
	// forgotten what it promised.
	Removed []uint64
}

// NewMembership returns the membership of a new cluster. The slice is not kept.
func NewMembership(members []Member) Membership {
	list := slices.Clone(members)
	slices.SortFunc(list, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return Membership{Members: list}
}

// find returns the index where a member is or belongs, and whether it is there.
func (ms Membership) find(id uint64) (int, bool) {
	return slices.BinarySearchFunc(ms.Members, id, func(m Member, id uint64) int { return cmp.Compare(m.ID, id) })
}

// ByID finds a member.
func (ms Membership) ByID(id uint64) (Member, bool) {
	i, known := ms.find(id)
	if !known {
		return Member{}, false
	}
	return ms.Members[i], true
}

// hasNewFields says that some member has a field that the first release does not know.
func (ms Membership) hasNewFields() bool {
	return slices.ContainsFunc(ms.Members, func(m Member) bool { return m.hasNewFields() })
}

// Voters returns the ids of the voters, ascending.
func (ms Membership) Voters() []uint64 { return ms.ids(true) }

// Learners returns the ids of the members that do not vote, ascending: learners and observers.
func (ms Membership) Learners() []uint64 { return ms.ids(false) }

func (ms Membership) ids(voters bool) []uint64 {
	var ids []uint64
	for i := range ms.Members {
		if (ms.Members[i].Role == command.Voter) == voters {
			ids = append(ids, ms.Members[i].ID)
		}
	}
	return ids
}

// WasRemoved says whether a member with that id was removed.
func (ms Membership) WasRemoved(id uint64) bool {
	_, gone := slices.BinarySearch(ms.Removed, id)
	return gone
}

// with returns a copy in which m replaces the member with its id, or is added.
func (ms Membership) with(m Member) Membership {
	ms.Members = slices.Clone(ms.Members)
	return ms.put(m)
}

// put is with for lists that nobody else uses yet.
func (ms Membership) put(m Member) Membership {
	i, known := ms.find(m.ID)
	if known {
		ms.Members[i] = m
	} else {
		ms.Members = slices.Insert(ms.Members, i, m)
	}
	return ms
}

// drop removes a member for good. Nobody else uses the lists yet.
func (ms Membership) drop(id uint64) Membership {
	i, _ := ms.find(id)
	ms.Members = slices.Delete(ms.Members, i, i+1)
	at, _ := slices.BinarySearch(ms.Removed, id)
	ms.Removed = slices.Insert(ms.Removed, at, id)
	return ms
}

// Change returns the membership after a change, all of it or nothing. If the change is not possible, it returns the old
// membership and a code that says why. It does not check what only the leader can know.
func (ms Membership) Change(c *command.ChangeMembers) (Membership, Code) {
	next := Membership{Members: slices.Clone(ms.Members), Removed: slices.Clone(ms.Removed)}
	for i := range c.Changes {
		var code Code
		if next, code = next.changeOne(&c.Changes[i]); code != OK {
			return ms, code
		}
	}
	if len(next.Voters()) == 0 || len(c.Changes) == 0 {
		return ms, BadMemberChange
	}
	return next, OK
}

// changeOne is Change for one of the changes. The lists are changed in place.
func (ms Membership) changeOne(c *command.MemberChange) (Membership, Code) {
	m, known := ms.ByID(c.ID)
	switch {
	case c.Role > command.Observer:
		return ms, BadMemberChange
	case c.Action == command.AddMember:
		return ms.add(c)
	case ms.WasRemoved(c.ID), !known:
		return ms, MemberNotFound
	}
	switch c.Action {
	case command.RemoveMember:
		return ms.drop(c.ID), OK
	case command.SetRole:
		if m.Role == c.Role || c.Role == command.Learner {
			return ms, BadMemberChange
		}
		m.Role = c.Role
		return ms.put(m), OK
	case command.SetPeerURLs:
		if code := ms.freeURLs(c); code != OK {
			return ms, code
		}
		m.PeerURLs = ownTexts(c.PeerURLs)
		return ms.put(m), OK
	default:
		return ms, BadMemberChange
	}
}

func (ms Membership) add(c *command.MemberChange) (Membership, Code) {
	if _, known := ms.find(c.ID); known || ms.WasRemoved(c.ID) || c.ID == 0 {
		return ms, MemberExists
	}
	if code := ms.freeURLs(c); code != OK {
		return ms, code
	}
	highest := uint64(0)
	for i := range ms.Members {
		if c.Number != 0 && ms.Members[i].Number == c.Number {
			return ms, MemberExists
		}
		highest = max(highest, ms.Members[i].Number)
	}
	number := c.Number
	switch numbered := highest > 0; {
	case numbered && number == 0:
		number = highest + 1
	case !numbered && number != 0:
		return ms, BadMemberChange
	}
	return ms.put(Member{ID: c.ID, Number: number, PeerURLs: ownTexts(c.PeerURLs), Role: c.Role}), OK
}

// isNumbered says whether the members have numbers. They have none while a cluster is upgraded from the first release,
// until the feature level says that all members know numbers.
func (ms Membership) isNumbered() bool {
	return slices.ContainsFunc(ms.Members, func(m Member) bool { return m.Number != 0 })
}

// numbered returns a copy in which the members have numbers, in the order of their names, as in a new cluster.
func (ms Membership) numbered() Membership {
	ms.Members = slices.Clone(ms.Members)
	order := make([]*Member, len(ms.Members))
	for i := range ms.Members {
		order[i] = &ms.Members[i]
	}
	slices.SortFunc(order, func(a, b *Member) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	for i, m := range order {
		m.Number = uint64(i + 1)
	}
	return ms
}

// freeURLs checks the peer URLs of a change: there must be some, and no other member may have one of them.
func (ms Membership) freeURLs(c *command.MemberChange) Code {
	if len(c.PeerURLs) == 0 {
		return BadMemberChange
	}
	wanted := make(map[string]bool, len(c.PeerURLs))
	for _, u := range c.PeerURLs {
		wanted[u] = true
	}
	for i := range ms.Members {
		other := &ms.Members[i]
		if other.ID != c.ID && slices.ContainsFunc(other.PeerURLs, func(u string) bool { return wanted[u] }) {
			return PeerURLTaken
		}
	}
	return OK
}

// ownTexts copies strings that belong to an entry.
func ownTexts(list []string) []string {
	if len(list) == 0 {
		return nil
	}
	own := make([]string, len(list))
	for i, s := range list {
		own[i] = strings.Clone(s)
	}
	return own
}

// changeMembers applies a change of members, as the leader has decided.
func (m *Machine) changeMembers(c *command.ChangeMembers) (Code, any) {
	if code := m.mayReconfigure(m.cmd.caller, c.Since); code != OK {
		return code, nil
	}
	switch c.Verdict {
	case command.Proceed:
		m.cmd.settled = true // raft's configuration has changed with the same entry
		next, code := m.members.Change(c)
		if code != OK {
			return code, nil
		}
		m.updateConfigNode(next)
		m.members = next
		m.followChange()
		return OK, nil
	case command.QuorumAtRisk:
		return QuorumAtRisk, nil
	case command.NotCaughtUp:
		m.cmd.detail = strconv.FormatUint(c.Behind, 10)
		return NotCaughtUp, nil
	default:
		return BadMemberChange, nil
	}
}

// publishMember stores what a member says about itself.
func (m *Machine) publishMember(c *command.PublishMember) (Code, any) {
	member, known := m.members.ByID(c.ID)
	if !known {
		return MemberNotFound, nil
	}
	member.Name, member.ClientURLs, member.ZooKeeper = strings.Clone(c.Name), ownTexts(c.ClientURLs), strings.Clone(c.ZooKeeper)
	if m.level >= command.LevelClickHouse {
		member.Elections = cmp.Or(c.Elections, member.Elections)
	}
	next := m.members.with(member)
	m.updateConfigNode(next)
	m.members = next
	return OK, nil
}

// renumber changes the number of the only member. Other members would have the old one in their files.
func (m *Machine) renumber(c *command.Renumber) Code {
	member, known := m.members.ByID(c.ID)
	switch {
	case m.level < command.LevelClusterID:
		return BadArguments
	case !known:
		return MemberNotFound
	case len(m.members.Members) > 1 || c.Number == 0:
		return BadMemberChange
	}
	member.Number = c.Number
	next := m.members.with(member)
	m.updateConfigNode(next)
	m.members = next
	return OK
}

// assignNumbers makes next the members. It has their numbers.
func (m *Machine) assignNumbers(next Membership) {
	if len(next.Members) > 1 { // one that has always been alone is not listed in /zookeeper/config
		m.updateConfigNode(next)
	}
	m.members = next
}

// WouldChange says whether the machine would apply a change of members if it were the next command.
func (v View) WouldChange(caller *command.Caller, c *command.ChangeMembers) bool {
	_, code := v.m.members.Change(c)
	return v.m.bootstrapped && c.Verdict == command.Proceed && code == OK && v.m.mayReconfigure(caller, c.Since) == OK
}

// Members returns the members of the cluster.
func (v View) Members() Membership { return v.m.members }

// digestMembers hashes the members of the cluster.
func digestMembers(ms Membership) uint64 {
	s := newSum(sumMember).pair(uint64(len(ms.Members)), uint64(len(ms.Removed)))
	for _, id := range ms.Removed {
		s = s.pair(id, 0)
	}
	for i := range ms.Members {
		m := &ms.Members[i]
		s = fold(s.pair(m.ID, uint64(m.Role)).pair(uint64(len(m.PeerURLs)), uint64(len(m.ClientURLs))), m.Name)
		if m.hasNewFields() {
			s = fold(s.pair(m.Number, uint64(m.Elections)), m.ZooKeeper)
		}
		for _, urls := range [...][]string{m.PeerURLs, m.ClientURLs} {
			for _, u := range urls {
				s = fold(s, u)
			}
		}
	}
	return uint64(s)
}

func (e *encoder) members(ms Membership, format uint64) {
	e.uint(uint64(len(ms.Members)))
	for i := range ms.Members {
		m := &ms.Members[i]
		e.uint(m.ID)
		e.byte(byte(m.Role))
		e.string(m.Name)
		e.texts(m.PeerURLs)
		e.texts(m.ClientURLs)
		if format >= formatMembers {
			e.uint(m.Number)
			e.string(m.ZooKeeper)
		}
		if format >= formatHashes {
			e.uint(uint64(m.Elections))
		}
	}
	e.uint(uint64(len(ms.Removed)))
	for _, id := range ms.Removed {
		e.uint(id)
	}
}

func (e *encoder) texts(list []string) {
	e.uint(uint64(len(list)))
	for _, s := range list {
		e.string(s)
	}
}

func (d *decoder) members(format uint64) (ms Membership) {
	for range d.count() {
		m := Member{ID: d.uint(), Role: command.Role(d.byte()), Name: d.string(), PeerURLs: d.texts(), ClientURLs: d.texts()}
		if format >= formatMembers {
			m.Number, m.ZooKeeper = d.uint(), d.string()
		}
		if format >= formatHashes {
			m.Elections = uint16(d.uint())
		}
		if n := len(ms.Members); n > 0 && m.ID <= ms.Members[n-1].ID {
			d.fail()
		}
		ms.Members = append(ms.Members, m)
	}
	for range d.count() {
		id := d.uint()
		if n := len(ms.Removed); n > 0 && id <= ms.Removed[n-1] {
			d.fail()
		}
		ms.Removed = append(ms.Removed, id)
	}
	return ms
}

func (d *decoder) texts() (list []string) {
	for range d.count() {
		list = append(list, d.string())
	}
	return list
}
