package transport

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// otherAddresses are addresses at which a member may be if it does not answer at those of the membership. They prove
// nothing: the process there must prove in the handshake that it is the member.
type otherAddresses struct {
	// announced are the peer URLs from the member's last hello, and announcedBy is the incarnation of the process that
	// sent it. stale is an incarnation whose URLs are older than the membership.
	announced          []string
	announcedBy, stale uint64
	// configured are the addresses in this member's configuration.
	configured []string
	// answeredAt has an address at which the member answered when another one was dialed.
	answeredAt []string
}

// current returns the URLs that the member has announced, if they are newer than the membership.
func (h *otherAddresses) current() []string {
	if h.announcedBy == h.stale {
		return nil
	}
	return h.announced
}

// UsableURLs returns the URLs that can replace the known ones. It drops unspecified addresses. It also drops loopback
// addresses, because they mean another machine to each member. These are only of use if all known addresses of the
// member are loopback ones; placeholders do not count for that.
func UsableURLs(urls, known []string) []string {
	local := !slices.ContainsFunc(hostsOf(known), func(host string) bool { return !isLoopback(host) && !isPlaceholder(host) })
	return slices.DeleteFunc(slices.Clone(urls), func(u string) bool {
		t, err := parseAddress(u)
		ip := net.ParseIP(t.host)
		return err != nil || ip != nil && ip.IsUnspecified() || isLoopback(t.host) && !local
	})
}

// isLoopback reports whether a host means the machine that uses it.
func isLoopback(host string) bool {
	host = strings.ToLower(host)
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback() || host == "ip6-loopback" || host == "ip6-localhost" ||
		host == "localhost" || strings.HasPrefix(host, "localhost.") || strings.HasSuffix(host, ".localhost")
}

// isPlaceholder reports whether a host is neither an IP address nor a possible name in DNS, because its last part is a
// number. The members of a new ensemble know each other by such names ("server.1"), until they have told the cluster
// their addresses.
func isPlaceholder(host string) bool {
	_, err := strconv.ParseUint(host[strings.LastIndexByte(host, '.')+1:], 10, 64)
	return err == nil && net.ParseIP(host) == nil
}

// candidatesLocked returns all addresses to dial. Those of the membership come first.
func (p *peer) candidatesLocked() []string {
	all := slices.Clone(p.addresses)
	for _, u := range UsableURLs(slices.Concat(p.otherAddresses.current(), p.otherAddresses.configured, p.otherAddresses.answeredAt), p.addresses) {
		if !slices.Contains(all, u) {
			all = append(all, u)
		}
	}
	return all
}

// candidates returns all addresses to dial for a member. There are none if it is not a peer.
func (t *Transport) candidates(id uint64) []string {
	p := t.peer(id)
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.candidatesLocked()
}

// isHint reports whether an address to dial does not come from the membership.
func (p *peer) isHint(address string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !slices.Contains(p.addresses, address) && slices.Contains(p.candidatesLocked(), address)
}

// leadsBack reports whether an address from a hint leads back to this machine, although the member is known to be on
// another one.
func (p *peer) leadsBack(address string, to net.Addr) bool {
	host, _, err := net.SplitHostPort(to.String())
	if err != nil || !isLoopback(host) || !p.isHint(address) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(UsableURLs([]string{to.String()}, p.addresses)) == 0
}

// noteAnnounced stores the peer URLs that a process of the member has sent about itself.
func (p *peer) noteAnnounced(incarnation uint64, urls []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.otherAddresses.announced, p.otherAddresses.announcedBy = nil, incarnation
	for _, u := range urls { // in the form of the membership
		p.otherAddresses.announced = append(p.otherAddresses.announced, strings.ToLower(u))
	}
	slices.Sort(p.otherAddresses.announced)
}

// noteAddress stores the address of a member that answered where another one was dialed. So members that were started
// at each other's addresses find each other.
func (t *Transport) noteAddress(address string, refused *RefusedError) {
	p := t.peer(refused.member)
	if refused.cluster != t.options.Identity.ClusterID || refused.reason != refusedTarget || p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Contains(p.otherAddresses.answeredAt, address) {
		p.otherAddresses.answeredAt = []string{address}
		wait.Signal(p.redial)
	}
}

// movedLocked returns the peer URLs at which the member was found, if they are not those of the membership. A process
// that has run since before the membership got its URLs does not count as moved: it is yet to move to them.
func (p *peer) movedLocked() []string {
	awaited := p.otherAddresses.announcedBy != 0 && p.otherAddresses.announcedBy == p.otherAddresses.stale
	if awaited || p.link == nil || p.link.bulk == nil || p.atKnownAddress || slices.Contains(p.addresses, p.link.bulk.address) {
		return nil
	}
	for _, urls := range [][]string{UsableURLs(p.otherAddresses.announced, p.addresses), UsableURLs(p.otherAddresses.configured, p.addresses)} {
		if slices.Contains(urls, p.link.bulk.address) {
			return urls
		}
	}
	return nil
}

// Moves returns a channel that gets a value when a member was found at another address: see PeerStatus.Moved. One value
// may stand for several members. There is one reader.
func (t *Transport) Moves() <-chan struct{} { return t.moves }

// noteMove is called after a change that may show that a member has moved.
func (t *Transport) noteMove(p *peer) {
	if p.status().Moved != nil {
		wait.Signal(t.moves)
	}
}

// SetConfiguredAddresses sets addresses at which a member is tried if it does not answer at its known ones.
func (t *Transport) SetConfiguredAddresses(id uint64, addresses []string) {
	if p := t.peer(id); p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.otherAddresses.configured = addresses
	}
}

// LeftOldAddress reports whether a member that was found at another address has stopped answering at its known ones. If
// it still answers there, PeerStatus does not say that it has moved, until the next link.
func (t *Transport) LeftOldAddress(ctx context.Context, id uint64) bool {
	p := t.peer(id)
	if p == nil {
		return false
	}
	p.mu.Lock()
	known := slices.Clone(p.addresses)
	p.mu.Unlock()
	for _, address := range known {
		if _, err := t.parseUsable(address); err != nil {
			continue // The cluster has changed to TLS. The same port answers, but no member uses this URL any more.
		}
		if _, is := t.acceptor.identify(ctx, address, id); is {
			p.mu.Lock()
			p.atKnownAddress = true
			p.mu.Unlock()
			return false
		}
	}
	return ctx.Err() == nil
}
