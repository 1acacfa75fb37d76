package state

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// To change the servers of a ZooKeeper cluster, operators write another list into the file of each server, and restart
// one server after the other. Here, a changed list is a request. An unchanged list requests nothing, so it never undoes
// what reconfig or "okapi member" did.
//
// When a majority of the voters has been restarted with the same new list, it becomes the plan. The leader carries it
// out by ordinary changes of members, one at a time: those of NextChanges. The plan ends when the members are as it
// says, when a majority requests another one, or when a client changes the members: what people do by hand counts more
// than their files.
//
// Addresses are no part of the plan, because the cluster finds out by itself that a member has moved.

// Plan returns the servers that the cluster will have, by number; nil if there is no plan. The list must not be
// changed.
func (v View) Plan() []command.Server { return v.m.plan }

// MatchesServers says whether the members are the servers of a list. Their addresses do not matter.
func (v View) MatchesServers(list []command.Server) bool { return isFulfilled(v.m.members, list) }

// PlannedReplacement returns the number of the server that the plan has at the address of a member, if that is another
// server; 0 if there is none.
func (v View) PlannedReplacement(member uint64) (number uint64) {
	m, _ := v.m.members.ByID(member)
	for _, s := range v.m.plan {
		if _, known := v.m.members.byNumber(s.Number); !known &&
			slices.ContainsFunc(s.PeerURLs, func(u string) bool { return slices.Contains(m.PeerURLs, u) }) {
			return s.Number
		}
	}
	return 0
}

// NextChanges returns changes that bring the members closer to the plan, the best one first. Each can be made now, by
// itself. There are none if there is no plan, or if the plan has to wait. Members to add have no id yet: draw one for
// the proposal.
//
// First, missing members are added, as learners if they are to vote. Then they get their votes. When all planned voters
// vote, the other members are removed. The leader refuses a vote for a member that lacks entries, and a change that
// would leave too few voters. Then try the next one.
//
// After each change, call NextChanges again. With the Since of MembersForChange, a change is refused if another client
// was faster.
func (v View) NextChanges() []command.MemberChange {
	m := v.m
	if len(m.plan) == 0 {
		return nil
	}
	w := planDiff{members: m.members, plan: m.plan}
	return slices.Concat(w.additions(), w.votes(), w.removals())
}

// planDiff compares the members with a plan.
type planDiff struct {
	members Membership
	plan    []command.Server
}

// additions adds missing members. If a member that is not in the plan has the address of a missing one, it is removed
// first.
func (w *planDiff) additions() (list []command.MemberChange) {
	for i := range w.plan {
		s := &w.plan[i]
		if _, known := w.members.byNumber(s.Number); known || scopeOf(s.PeerURLs) < w.minScope() {
			continue
		}
		role := command.Learner
		if s.Role == command.Observer {
			role = command.Observer
		}
		other, taken := w.members.byPeerURL(s.PeerURLs)
		switch {
		case !taken:
			list = append(list, command.MemberChange{Action: command.AddMember, Number: s.Number, Role: role, PeerURLs: s.PeerURLs})
		case !w.has(&other) && w.canRemoveEarly(&other):
			list = append(list, command.MemberChange{Action: command.RemoveMember, ID: other.ID})
		}
	}
	return list
}

// votes gives planned voters their votes.
func (w *planDiff) votes() (list []command.MemberChange) {
	for i := range w.plan {
		m, known := w.members.byNumber(w.plan[i].Number)
		if known && w.plan[i].Role == command.Voter && m.Role != command.Voter {
			list = append(list, command.MemberChange{Action: command.SetRole, ID: m.ID, Role: command.Voter})
		}
	}
	return list
}

// removals takes away the votes and members that the plan does not have, once all its voters vote.
func (w *planDiff) removals() (list []command.MemberChange) {
	for i := range w.plan {
		if m, known := w.members.byNumber(w.plan[i].Number); w.plan[i].Role == command.Voter && (!known || m.Role != command.Voter) {
			return nil
		}
	}
	for i := range w.members.Members {
		m := &w.members.Members[i]
		at := slices.IndexFunc(w.plan, func(s command.Server) bool { return s.Number == m.Number })
		switch {
		case at < 0:
			list = append(list, command.MemberChange{Action: command.RemoveMember, ID: m.ID})
		case w.plan[at].Role != m.Role:
			list = append(list, command.MemberChange{Action: command.SetRole, ID: m.ID, Role: w.plan[at].Role})
		}
	}
	return list
}

func (w *planDiff) has(m *Member) bool {
	return slices.ContainsFunc(w.plan, func(s command.Server) bool { return s.Number == m.Number })
}

// canRemoveEarly says whether a member may be removed before all planned voters vote. Enough voters must stay for a
// majority of the planned ones.
func (w *planDiff) canRemoveEarly(m *Member) bool {
	planned := 0
	for i := range w.plan {
		if w.plan[i].Role == command.Voter {
			planned++
		}
	}
	return m.Role != command.Voter || len(w.members.Voters())-1 > planned/2
}

// minScope returns the smallest scope of the members' addresses.
func (w *planDiff) minScope() addressScope {
	least := scopeNetwork
	for i := range w.members.Members {
		least = min(least, scopeOf(w.members.Members[i].PeerURLs))
	}
	return max(least, scopeMachine)
}

// makePlan checks whether a majority of the voters requests the same list, and whether the plan is fulfilled.
func (m *Machine) makePlan() {
	if asked := m.majorityList(); asked != nil {
		m.plan = asked
	}
	if m.plan != nil && !isFulfilled(m.members, m.plan) {
		return
	}
	m.plan = nil
	settle := func(d *Declaration) bool { return d.Requested && isFulfilled(m.members, d.Servers) }
	m.stopAsking(settle)
}

// majorityList returns the list that a majority of the voters requests; nil if there is none.
func (m *Machine) majorityList() []command.Server {
	voters := m.members.Voters()
	var lists [][]command.Server
	for i := range m.declared {
		if d := &m.declared[i]; d.Requested && slices.Contains(voters, d.Member) && !isMixedUp(m.members, d.Servers) {
			lists = append(lists, withCurrentURLs(m.members, d.Servers))
		}
	}
	for _, list := range lists {
		same := 0
		for _, other := range lists {
			if command.SameServers(list, other) {
				same++
			}
		}
		if same > len(voters)/2 && slices.ContainsFunc(list, func(s command.Server) bool { return s.Role == command.Voter }) {
			return list
		}
	}
	return nil
}

// followChange updates the declarations and the plan after a change of members. A change by okapi itself belongs to the
// plan, or does not conflict with it. A change by a client ends the plan.
func (m *Machine) followChange() {
	m.dropDeclarations()
	if m.cmd.caller.Protocol != command.Internal {
		m.plan = nil
		m.stopAsking(func(d *Declaration) bool { return d.Requested })
	}
	m.makePlan()
	m.adoptSettings()
}

// stopAsking ends the requests of some members' lists.
func (m *Machine) stopAsking(which func(d *Declaration) bool) {
	changed := false
	for i := range m.declared {
		if which(&m.declared[i]) {
			if !changed {
				m.declared, changed = slices.Clone(m.declared), true
			}
			m.declared[i].Requested = false
		}
	}
}

// isFulfilled says whether the members are those of a list. Their addresses do not matter.
func isFulfilled(ms Membership, list []command.Server) bool {
	if len(list) != len(ms.Members) {
		return false
	}
	for i := range list {
		m, known := ms.byNumber(list[i].Number)
		if !known || m.Role != list[i].Role {
			return false
		}
	}
	return true
}

// byNumber returns the member with the number that ZooKeeper clients see.
func (ms Membership) byNumber(number uint64) (Member, bool) {
	i := slices.IndexFunc(ms.Members, func(m Member) bool { return m.Number == number })
	if i < 0 {
		return Member{}, false
	}
	return ms.Members[i], true
}

// byPeerURL returns a member that has one of some peer URLs.
func (ms Membership) byPeerURL(urls []string) (Member, bool) {
	i := slices.IndexFunc(ms.Members, func(m Member) bool {
		return slices.ContainsFunc(m.PeerURLs, func(u string) bool { return slices.Contains(urls, u) })
	})
	if i < 0 {
		return Member{}, false
	}
	return ms.Members[i], true
}

// addressScope says from where an address leads to its server.
type addressScope uint8

const (
	scopeNone    addressScope = iota // none: 0.0.0.0 and the like stand for all addresses of a machine
	scopeMachine                     // from this machine: localhost and the like
	scopeNetwork
)

// scopeOf returns the smallest scope of some URLs.
func scopeOf(urls []string) addressScope {
	if len(urls) == 0 {
		return scopeNone
	}
	least := scopeNetwork
	for _, u := range urls {
		least = min(least, scopeOfURL(u))
	}
	return least
}

func scopeOfURL(url string) addressScope {
	_, host, _ := strings.Cut(url, "://")
	host = strings.Trim(host[:max(strings.LastIndexByte(host, ':'), 0)], "[]")
	switch {
	case host == "" || host == "0.0.0.0" || host == "::":
		return scopeNone
	case host == "localhost" || host == "::1" || strings.HasPrefix(host, "127."):
		return scopeMachine
	default:
		return scopeNetwork
	}
}

// withCurrentURLs returns a list in which members have their present addresses. Servers write 0.0.0.0 or localhost for
// themselves, and a member that has moved counts where it is now.
func withCurrentURLs(ms Membership, list []command.Server) []command.Server {
	own := slices.Clone(list)
	for i := range own {
		if m, known := ms.byNumber(own[i].Number); known {
			own[i].PeerURLs = m.PeerURLs
		}
	}
	return own
}

// asksForSame says whether two lists of a member request the same. The addresses of members do not matter, nor whether
// servers are reached by TLS.
func asksForSame(ms Membership, a, b []command.Server) bool {
	place := func(url string) string {
		_, at, _ := strings.Cut(url, "://")
		return at
	}
	return slices.EqualFunc(withCurrentURLs(ms, a), withCurrentURLs(ms, b), func(x, y command.Server) bool {
		return x.Number == y.Number && x.Role == y.Role && slices.EqualFunc(x.PeerURLs, y.PeerURLs, func(u, v string) bool { return place(u) == place(v) })
	})
}

// isMixedUp is IsMixedUp. Either members have moved there, and the cluster will soon know, or the list has other
// numbers for them than the cluster. Then it is not clear which members it wants to remove.
func isMixedUp(ms Membership, list []command.Server) bool {
	return slices.ContainsFunc(list, func(s command.Server) bool {
		_, known := ms.byNumber(s.Number)
		return known && slices.ContainsFunc(ms.Members, func(other Member) bool {
			return other.Number != s.Number && slices.ContainsFunc(other.PeerURLs, func(u string) bool { return slices.Contains(s.PeerURLs, u) })
		})
	})
}

// IsMixedUp says whether a list has a member at the address of another one. Such a list is ignored.
func (v View) IsMixedUp(list []command.Server) bool { return isMixedUp(v.m.members, list) }

// ownServers copies a list that belongs to an entry.
func ownServers(list []command.Server) []command.Server {
	own := slices.Clone(list)
	for i := range own {
		own[i].PeerURLs = ownTexts(own[i].PeerURLs)
	}
	return own
}
