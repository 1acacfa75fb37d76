package upkeep

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// ChangeMembers proposes changes of members. It sends them again if they were not done because the leader changed.
func (m *Member) ChangeMembers(ctx context.Context, caller command.Caller, changes []command.MemberChange) (state.Result, error) {
	m.DrawIDs(changes)
	poll := time.NewTicker(wait.PollInterval)
	defer poll.Stop()
	for {
		result, err := m.replica.Propose(ctx, caller, &command.ChangeMembers{Changes: changes})
		if err != command.NotDone {
			return result, err
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return result, err
		}
	}
}

// DrawIDs sets the ids of new members that have none, and their numbers from a zoo.cfg.
func (m *Member) DrawIDs(changes []command.MemberChange) {
	var members state.Membership
	m.replica.Store().Read(func(v state.View) { members = v.Members() })
	for i := range changes {
		if changes[i].Action == command.AddMember && changes[i].ID == 0 {
			changes[i].ID = newMemberID(members, cluster.Token(m.Identity.ClusterID), changes[i].PeerURLs, m.Clock.Now())
			changes[i].Number = cmp.Or(changes[i].Number, m.listedNumber(members, changes[:i+1]))
		}
	}
}

// listedNumber returns the N of the line server.N with the address that the last change adds. It returns 0 if there is
// no such line, or if the cluster would refuse the number.
func (m *Member) listedNumber(members state.Membership, changes []command.MemberChange) uint64 {
	changes = slices.Clone(changes)
	added := &changes[len(changes)-1]
	for _, one := range m.Servers {
		if netaddr.SameURLs(one.PeerURLs, added.PeerURLs) {
			added.Number, _ = join.ServerNumber(one.Name)
		}
	}
	if _, code := members.Change(&command.ChangeMembers{Changes: changes}); code != state.OK {
		return 0
	}
	return added.Number
}

// newMemberID returns an unused id for a new member. Ids follow from the time in whole seconds, and a member may be
// removed in the same second in which it was added.
func newMemberID(members state.Membership, token string, peerURLs []string, now time.Time) uint64 {
	for {
		id := cluster.AddedMemberID(token, peerURLs, now)
		if _, known := members.ByID(id); !known && !members.WasRemoved(id) {
			return id
		}
		now = now.Add(time.Second)
	}
}

// tryChanges makes several changes at once, without a command of an operator. It reports whether the cluster has
// made them. Another member may have been faster.
func (m *Member) tryChanges(ctx context.Context, changes ...command.MemberChange) bool {
	limited, stop := context.WithTimeout(ctx, m.Config.RequestTimeout())
	defer stop()
	result, err := m.ChangeMembers(limited, command.Caller{}, changes)
	if err != nil || result.Code != state.OK {
		m.Log.Debug("the cluster does not change its members yet", "code", result.Code, "error", err)
		return false
	}
	return true
}

// proposeChanges proposes changes of members, and returns the result. If there is none, for example because the leader
// has changed, it returns state.OK: the caller tries again later anyway.
func (m *Member) proposeChanges(ctx context.Context, changes []command.MemberChange) state.Code {
	limited, stop := context.WithTimeout(ctx, m.Config.RequestTimeout())
	defer stop()
	r, err := m.replica.Propose(limited, command.Caller{}, &command.ChangeMembers{Changes: changes})
	if err != nil {
		return state.OK
	}
	return r.Code
}
