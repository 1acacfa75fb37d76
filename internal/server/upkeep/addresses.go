package upkeep

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// An address does not identify a member: each member proves its identity in the handshake. So the others find a member
// at a new address by the URLs that it announces, or by the URLs that their flags have for its name. The cluster takes
// the new address when the member no longer answers at the former one: see transport.PeerStatus.Moved.

const (
	// addressInterval is the time between two checks of where members are.
	addressInterval = time.Second
	// leaderChecks is the number of checks in which the other members leave a change of address to the leader.
	leaderChecks = 5
)

// runAddresses makes the cluster take the new addresses of members that have moved, as soon as it finds them there. If
// the cluster cannot take an address at that moment, the next tick tries again.
func (m *Member) runAddresses(ctx context.Context) error {
	ticker := time.NewTicker(addressInterval)
	defer ticker.Stop()
	return m.followAddresses(ctx, ticker.C)
}

// followAddresses is runAddresses with these ticks. The leader gives the other members their new addresses. The others
// do it for the leader, which cannot know where it is reached. They also do it for a member that the leader does not
// find. Several members may do it at the same time.
func (m *Member) followAddresses(ctx context.Context, ticks <-chan time.Time) error {
	compared, refused, checks := false, make(map[uint64]string), make(map[uint64]int)
	serving, moves := m.replica.Serving(), (<-chan struct{})(nil)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks:
		case <-serving: // Before, this member may know only former addresses, so that current ones would seem new.
			serving, moves = nil, m.transport.Moves()
			continue
		case <-moves:
		}
		members := m.replica.Members()
		if !compared && slices.ContainsFunc(members.Members, func(one state.Member) bool { return one.Name != "" }) {
			compared = true
			m.warnOtherCluster(members, func(others []config.Member) []join.Answer {
				return m.AskWithoutJoining(ctx, others, cluster.Proposal{Step: cluster.StepRead})
			})
		}
		for id, urls := range hintsOf(m.Config, members) {
			m.transport.SetConfiguredAddresses(id, urls)
		}
		status := m.replica.Status()
		for _, p := range m.transport.Status() {
			one, belongs := members.ByID(p.ID)
			if p.Moved == nil || !belongs {
				delete(checks, p.ID)
				continue
			}
			checks[p.ID]++
			if decides := status.Leads || status.Leader == p.ID || checks[p.ID] > leaderChecks; !decides || !m.transport.LeftOldAddress(ctx, p.ID) {
				continue
			}
			why := m.readdress(ctx, p)
			if why != "" && why != refused[p.ID] {
				m.Log.Warn("a member has a new address, but the cluster cannot accept it yet",
					"member", one.Name, "address", strings.Join(p.Moved, ","), "reason", why)
			}
			refused[p.ID] = why
		}
	}
}

// readdress gives a member the address at which it was found. If the cluster refuses that, it returns the reason.
func (m *Member) readdress(ctx context.Context, p transport.PeerStatus) (refused string) {
	code := m.proposeChanges(ctx, []command.MemberChange{{Action: command.SetPeerURLs, ID: p.ID, PeerURLs: p.Moved}})
	if code == state.PeerURLTaken {
		code = m.proposeChanges(ctx, swapAddresses(m.currentAddresses(ctx)))
	}
	if code == state.OK {
		return ""
	}
	return code.String()
}

// currentAddresses returns the addresses of the members that have left their former ones, as far as this member knows.
// This member is among them if another member now has its former address.
func (m *Member) currentAddresses(ctx context.Context) map[uint64][]string {
	self, addresses := m.Self(), make(map[uint64][]string)
	for _, p := range m.transport.Status() {
		if p.Moved != nil && m.transport.LeftOldAddress(ctx, p.ID) {
			addresses[p.ID] = p.Moved
		}
	}
	mine := func(url string) bool { return slices.Contains(self.PeerURLs, url) }
	for _, urls := range addresses {
		if own := m.usableURLs(self.PeerURLs); len(own) > 0 && slices.ContainsFunc(urls, mine) {
			addresses[self.ID] = own
			break
		}
	}
	return addresses
}

// usableURLs returns the peer URLs of this member in its flags, if they can replace those that the cluster knows.
func (m *Member) usableURLs(known []string) []string {
	own, err := netaddr.ParseURLs(strings.Join(m.Config.InitialAdvertisePeerURLs, ","))
	if err != nil {
		return nil
	}
	return transport.UsableURLs(own, known)
}

// swapAddresses returns the changes that give these members their new addresses together. Two members never have the
// same address, not even between two changes. So all give up their former ones first.
func swapAddresses(addresses map[uint64][]string) (changes []command.MemberChange) {
	for id, urls := range addresses {
		placeholder := fmt.Sprintf("http://%x.invalid:1", id)
		changes = append(changes, command.MemberChange{Action: command.SetPeerURLs, ID: id, PeerURLs: urls})
		changes = slices.Insert(changes, 0, command.MemberChange{Action: command.SetPeerURLs, ID: id, PeerURLs: []string{placeholder}})
	}
	return changes
}

// hintsOf returns the peer URLs that the flags of this member have for the others. It finds the members by their names.
func hintsOf(cfg config.Config, members state.Membership) map[uint64][]string {
	found := make(map[uint64][]string)
	for _, one := range members.Members {
		i := slices.IndexFunc(cfg.InitialCluster, func(c config.Member) bool { return c.Name == one.Name && c.Name != cfg.Name })
		if i < 0 {
			continue
		}
		if urls, err := netaddr.ParseURLs(strings.Join(cfg.InitialCluster[i].PeerURLs, ",")); err == nil {
			found[one.ID] = urls
		}
	}
	return found
}
