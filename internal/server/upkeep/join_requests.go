package upkeep

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// catchUpTimeout is how long a member tries to get the newest list of members before it answers a joiner.
const catchUpTimeout = time.Second

// answerJoin answers a member without data that has this name and these peer URLs. The answer says whether the cluster
// has this member, and under which id. If that is allowed without an operator, it first adds the member: see
// automaticJoins.
func (g *peerAdmission) answerJoin(name string, urls []string) transport.JoinResponse {
	if name == "" && len(urls) == 0 {
		return g.describeData()
	}
	want, err := netaddr.ParseURLs(strings.Join(urls, ",")) // in the form of the list of members
	if err != nil {
		return transport.JoinResponse{Status: transport.JoinUnknown, Text: err.Error()}
	}
	g.surveyor.noteCaller(want) // It may have a rescued backup, which shows that this cluster lacks writes.
	lookup := memberLookup{
		hasData: g.hasData(), members: g.others, catchUp: func() bool { return false },
		hadDirectory: g.peerDirectories.HasConnected, linked: g.linked, halfConnected: g.halfConnected,
	}
	if lookup.serves = wait.IsClosed(g.replica.Serving()); lookup.serves {
		lookup.catchUp = func() bool { return catchUp(context.Background(), g.replica) }
	}
	found := lookup.find(name, want)
	if found.Status == transport.JoinFounding {
		found.Member, found.Text = g.self, join.BegunText
		if g.agreed.Value.Cluster != g.agreed.Derived {
			found.Status = transport.JoinFoundingAccepted
		}
	}
	if found.Status == transport.JoinExpected {
		found.Text = g.imported // The other member may have imported different data.
	}
	lost, known := lookup.members().ByID(found.Member)
	joined := false
	switch {
	case found.Status == transport.JoinUnknown:
		joined = g.joins.add(name, want)
	case !known || found.Status != transport.JoinTaken || !g.joins.mayReplace(name, &lost):
	case g.linked(lost.ID):
		g.joins.forget(lost.ID)
	default:
		joined = g.joins.replace(lost, want)
	}
	if joined {
		return lookup.find(name, want)
	}
	return found
}

// catchUp reports whether a member has all writes that its cluster had acknowledged before the call.
func catchUp(ctx context.Context, r *replica.Replica) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	return r.ReadIndex(ctx) == nil
}

// hasData reports whether the cluster has begun to store data. A member that has joined has an empty list of members
// until it gets the state. A founder that starts again may not have applied its log yet, so the log counts too: it has
// one entry until there is a leader.
func (g *peerAdmission) hasData() (hasData bool) {
	g.replica.Store().Read(func(v state.View) {
		_, begun := v.Settings()
		hasData = begun || !g.founds || len(v.Members().Members) == 0 || g.replica.Status().Last > 1
	})
	return hasData
}

// others returns the members except this one: a member without data is never this one.
func (g *peerAdmission) others() state.Membership {
	ms := g.replica.Members()
	ms.Members = slices.DeleteFunc(slices.Clone(ms.Members), func(m state.Member) bool { return m.ID == g.self })
	return ms
}

// linked reports whether a member is connected now.
func (g *peerAdmission) linked(member uint64) bool {
	return slices.ContainsFunc(g.transport.Status(), func(p transport.PeerStatus) bool { return p.ID == member && p.Receiving })
}

// halfConnected reports whether exactly half of the voters are this member or connected to it.
func (g *peerAdmission) halfConnected() bool {
	voters, running := g.replica.Members().Voters(), 0
	for _, id := range voters {
		if id == g.self || g.linked(id) {
			running++
		}
	}
	return 2*running == len(voters)
}

// memberLookup finds a member without data in the list of members.
type memberLookup struct {
	// hasData says that the cluster has data. serves says that this member has served since its start, so that it has
	// applied its log.
	hasData, serves bool
	members         func() state.Membership // without the one that is asked
	// catchUp gets all that the cluster has committed. It returns false if no majority confirms that in time.
	catchUp func() bool
	// hadDirectory reports whether a member has ever connected with a data directory.
	hadDirectory func(member uint64) bool
	// linked reports whether a member is connected now.
	linked        func(member uint64) bool
	halfConnected func() bool
}

// find returns the answer to a member without data.
//
// That member may have lost its disk, and this one may never have seen it. Its vote could then elect a leader that
// lacks acknowledged writes. So it is only expected after this member has caught up with a majority. That also updates
// the list of members: the one that asks may have replaced another one with the same URLs.
//
// If half of the voters run, no majority is possible without the new voter, as when a cluster of one gets a second
// one. That is safe: with an even number of voters, two majorities share at least two of them.
func (r *memberLookup) find(name string, urls []string) transport.JoinResponse {
	needed := func(m *state.Member) bool { return m.Role == command.Voter && r.halfConnected() }
	m, known := r.lookUp(name, urls)
	current := false
	if known && (m.Name != "" || !needed(&m)) {
		current = r.catchUp()
		m, known = r.lookUp(name, urls)
	}
	switch {
	case r.hadDirectory(m.ID):
		return transport.JoinResponse{Status: transport.JoinTaken, Member: m.ID, Text: m.Name}
	case !r.hasData:
		return transport.JoinResponse{Status: transport.JoinFounding}
	case !r.serves, known && !current && !needed(&m):
		return transport.JoinResponse{Status: transport.JoinUnsure}
	case known:
		return transport.JoinResponse{Status: transport.JoinExpected, Member: m.ID}
	}
	return transport.JoinResponse{Status: transport.JoinUnknown, Text: fmt.Sprintf("no member has the peer URLs %s", strings.Join(urls, ","))}
}

// lookUp returns the member with these peer URLs, or else with this name.
func (r *memberLookup) lookUp(name string, urls []string) (state.Member, bool) {
	if m, known := findByURLs(r.members(), urls); known {
		return m, true
	}
	return r.findByName(name)
}

func findByURLs(members state.Membership, urls []string) (state.Member, bool) {
	i := slices.IndexFunc(members.Members, func(m state.Member) bool { return netaddr.SameURLs(m.PeerURLs, urls) })
	if i < 0 {
		return state.Member{}, false
	}
	return members.Members[i], true
}

// findByName returns a member that has this name and is not connected. If it is connected, the member without data is
// another one with the same name. A server of a zoo.cfg may not know its own address, but has its number in the name.
func (r *memberLookup) findByName(name string) (state.Member, bool) {
	for _, m := range r.members().Members {
		if (m.Name == name && name != "" || m.Name == "" && isServer(name, &m)) && !r.linked(m.ID) {
			return m, true
		}
	}
	return state.Member{}, false
}

// isServer reports whether a name, such as server.3, has the number of a member.
func isServer(name string, m *state.Member) bool {
	number, is := join.ServerNumber(name)
	return is && number != 0 && number == m.Number
}
