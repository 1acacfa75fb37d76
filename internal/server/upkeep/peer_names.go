package upkeep

import (
	"context"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/server/listen"
)

// namedTransport is a transport that accepts the peer URLs of the state, in which hosts may be names of servers.
type namedTransport struct {
	*transport.Transport
	cfg *config.Config
}

// SetPeers implements replica.Transport. It leaves out a member that this one cannot reach by its name. That member
// dials this one.
func (b namedTransport) SetPeers(peers map[uint64][]string) {
	var named []uint64 // members whose addresses come from this member's file
	for id, urls := range peers {
		switch at := join.ResolveNames(b.cfg, urls); {
		case len(at) == 0:
			delete(peers, id)
		case !slices.Equal(at, urls):
			peers[id], named = at, append(named, id)
		}
	}
	b.Transport.SetPeers(peers)
	for _, id := range named {
		b.MarkUnlisted(id)
	}
}

// namesInterval is the time between two checks for members that are known only by their names.
const namesInterval = 200 * time.Millisecond

// runNames replaces the names of servers in the state by their peer URLs. The leader does that for the other members,
// and the others do it for the leader. A member that is alone does it for itself, also if it has no such name: no other
// member can notice that it has moved.
func (m *Member) runNames(core context.Context) error {
	select {
	case <-m.replica.Serving():
	case <-core.Done():
		return nil
	}
	poll := time.NewTicker(namesInterval)
	defer poll.Stop()
	for {
		changes, open := m.resolveNames()
		if !open {
			return nil
		}
		if len(changes) > 0 {
			limited, stop := context.WithTimeout(core, m.Config.RequestTimeout())
			if _, err := m.ChangeMembers(limited, command.Caller{}, changes); err != nil {
				m.Log.Debug("the cluster does not know the peer URLs of other servers yet", "error", err)
			}
			stop()
		}
		select {
		case <-poll.C:
		case <-core.Done():
			return nil
		}
	}
}

// resolveNames returns the changes that this member can make now. open says that some members are still known only by
// their names.
func (m *Member) resolveNames() (changes []command.MemberChange, open bool) {
	var members state.Membership
	m.replica.Store().Read(func(v state.View) { members = v.Members() })
	status := m.replica.Status()
	if len(members.Members) == 1 && !slices.ContainsFunc(m.Config.InitialAdvertisePeerURLs, listen.IsUnspecified) {
		known := members.Members[0].PeerURLs
		own := m.usableURLs(known)
		if len(own) == 0 || slices.Equal(own, known) {
			return nil, false
		}
		return []command.MemberChange{{Action: command.SetPeerURLs, ID: m.Identity.MemberID, PeerURLs: own}}, true
	}
	for _, other := range members.Members {
		if len(other.PeerURLs) == 0 {
			continue
		}
		known := join.NameOf(&m.Config, other.PeerURLs[0])
		if known == nil {
			continue
		}
		open = true
		if other.ID == m.Identity.MemberID || !status.Leads && other.ID != status.Leader || slices.ContainsFunc(known.PeerURLs, listen.IsUnspecified) {
			continue
		}
		changes = append(changes, command.MemberChange{Action: command.SetPeerURLs, ID: other.ID, PeerURLs: slices.Sorted(slices.Values(known.PeerURLs))})
	}
	return changes, open
}
