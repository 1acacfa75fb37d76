package server

import (
	"context"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// The servers of a ZooKeeper ensemble know each other by their numbers. Each server has the addresses in its own file,
// and may call itself 0.0.0.0 there. But the founders of a cluster must begin with the same state, and that has their
// peer URLs.
//
// So they begin with URLs whose hosts are the names of the servers ("server.1"). Each member looks up these names in
// its own file. As soon as the cluster serves, the members replace them by real URLs.

// namePort is the port in such URLs. The real port of a server may differ between its own file and the others.
const namePort = "2888"

// nameURL returns the URL with which a member begins if the others know it by its name.
func nameURL(name string, urls []string) string {
	scheme := "http://"
	if slices.ContainsFunc(urls, config.IsSecure) {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(name, namePort)
}

// nameOf returns the member whose name is the host of a URL, or nil.
func nameOf(cfg *config.Config, raw string) *config.Member {
	u, err := url.Parse(raw)
	if !cfg.ByName() || err != nil {
		return nil
	}
	i := slices.IndexFunc(cfg.InitialCluster, func(m config.Member) bool { return m.Name == u.Hostname() })
	if i < 0 {
		return nil
	}
	return &cfg.InitialCluster[i]
}

// reached returns the URLs at which this member can reach a member with these peer URLs. It drops a URL with the name
// of a server that is not in this member's file, because the name is not a host.
func reached(cfg *config.Config, urls []string) []string {
	var all []string
	for _, u := range urls {
		if m := nameOf(cfg, u); m != nil {
			all = append(all, m.PeerURLs...)
		} else if !cfg.ByName() || !isNameURL(u) {
			all = append(all, u)
		}
	}
	return all
}

// isNameURL reports whether the host of a URL is the name of a ZooKeeper server.
func isNameURL(raw string) bool {
	u, err := url.Parse(raw)
	if err != nil || u.Port() != namePort {
		return false
	}
	_, is := serverNumber(u.Hostname())
	return is
}

// serverNumber returns the number in the name of a ZooKeeper server, such as server.3. It returns false for other
// names.
func serverNumber(name string) (number uint64, is bool) {
	digits, is := strings.CutPrefix(name, "server.")
	number, err := strconv.ParseUint(digits, 10, 32)
	return number, is && err == nil
}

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
		switch at := reached(b.cfg, urls); {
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

// foundedBy returns the founding of the cluster that a data directory belongs to, as far as the flags describe it.
// Older releases founded clusters of ZooKeeper servers by their URLs.
func foundedBy(cfg config.Config, clusterID uint64) (cluster.Founding, error) {
	founding, err := cluster.DeriveFounding(foundingFlags(cfg))
	if cfg.ByName() && (err != nil || founding.ClusterID != clusterID) {
		if other, otherErr := cluster.DeriveFounding(foundingFlags(cfg.ByURL())); otherErr == nil && other.ClusterID == clusterID {
			return other, nil
		}
	}
	return founding, err
}

// namesInterval is the time between two checks for members that are known only by their names.
const namesInterval = 200 * time.Millisecond

// runNames replaces the names of servers in the state by their peer URLs. The leader does that for the other members,
// and the others do it for the leader. A member that is alone does it for itself, also if it has no such name: no other
// member can notice that it has moved.
func (m *member) runNames(core context.Context) error {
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
			limited, stop := context.WithTimeout(core, m.requestTimeout())
			if _, err := m.clusterAdmin().ChangeMembers(limited, command.Caller{}, changes); err != nil {
				m.log.Debug("the cluster does not know the peer URLs of other servers yet", "error", err)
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
func (m *member) resolveNames() (changes []command.MemberChange, open bool) {
	var members state.Membership
	m.replica.Store().Read(func(v state.View) { members = v.Members() })
	status := m.replica.Status()
	if len(members.Members) == 1 && !slices.ContainsFunc(m.cfg.InitialAdvertisePeerURLs, isUnspecified) {
		known := members.Members[0].PeerURLs
		own := m.usableURLs(known)
		if len(own) == 0 || slices.Equal(own, known) {
			return nil, false
		}
		return []command.MemberChange{{Action: command.SetPeerURLs, ID: m.identity.MemberID, PeerURLs: own}}, true
	}
	for _, other := range members.Members {
		if len(other.PeerURLs) == 0 {
			continue
		}
		known := nameOf(&m.cfg, other.PeerURLs[0])
		if known == nil {
			continue
		}
		open = true
		if other.ID == m.identity.MemberID || !status.Leads && other.ID != status.Leader || slices.ContainsFunc(known.PeerURLs, isUnspecified) {
			continue
		}
		changes = append(changes, command.MemberChange{Action: command.SetPeerURLs, ID: other.ID, PeerURLs: slices.Sorted(slices.Values(known.PeerURLs))})
	}
	return changes, open
}

// isUnspecified reports whether the host of a URL means all interfaces of a machine. Other machines cannot connect to
// such a URL.
func isUnspecified(raw string) bool {
	u, err := url.Parse(raw)
	return err == nil && net.ParseIP(u.Hostname()).IsUnspecified()
}

// isLocalURL reports whether only this machine can use a URL.
func isLocalURL(raw string) bool {
	u, err := url.Parse(raw)
	return isSocket(raw) || err == nil && netaddr.IsLocalHost(u.Hostname())
}
