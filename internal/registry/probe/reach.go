package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/dns"
)

// Reach decides where probes may connect, and makes all their connections.
type Reach struct {
	// Networks may be probed by any caller.
	Networks []netip.Prefix
	// Resolver is nil if host names must not be resolved.
	Resolver dns.Resolver
	// Dial replaces the network of the operating system, if it is set. It gets only IP addresses.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// ErrOutOfReach says that a probe names no address that it may connect to.
var ErrOutOfReach = errors.New("a check may reach only the caller's own address, and no loopback or link-local one: " +
	"add the network to --consul-check-networks (127.0.0.0/8 for loopback), or use a TTL check")

var errNoResolver = errors.New("the check has a host name, and --dns-resolver is none: use an IP address")

// resolveTime is how long Check waits for a name server.
const resolveTime = 2 * time.Second

// Check returns an error if a probe is malformed or out of reach. A host name without an address passes, because the
// name server may be down. Each connection is checked again.
func (r Reach) Check(ctx context.Context, p *Probe) error {
	ctx, cancel := context.WithTimeout(ctx, resolveTime)
	defer cancel()
	_, err := r.addresses(ctx, p)
	if _, isLookup := errors.AsType[*net.DNSError](err); isLookup {
		return nil
	}
	return err
}

// dial connects to one of the IP addresses. It takes only the port from address.
func (r Reach) dial(ctx context.Context, ips []netip.Addr, address string) (conn net.Conn, _ error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if r.Dial == nil {
		r.Dial = new(net.Dialer).DialContext
	}
	for _, ip := range ips {
		if conn, err = r.Dial(ctx, "tcp", net.JoinHostPort(ip.String(), port)); err == nil {
			break
		}
	}
	return conn, err
}

// addresses returns the allowed addresses of a probe. There is one, or an error.
func (r Reach) addresses(ctx context.Context, p *Probe) (allowed []netip.Addr, _ error) {
	host, err := p.host()
	if err != nil {
		return nil, err
	}
	ips, err := r.resolve(ctx, host, p.Owner)
	for _, ip := range ips {
		if r.allows(ip.Unmap(), p.Owner) {
			allowed = append(allowed, ip.Unmap())
		}
	}
	if err == nil && allowed == nil {
		err = fmt.Errorf("%.100q is out of reach for the caller %v: %w", host, p.Owner, ErrOutOfReach)
	}
	return allowed, err
}

// resolve takes localhost for the owner's host: the check was written for an agent there.
func (r Reach) resolve(ctx context.Context, host string, owner netip.Addr) ([]netip.Addr, error) {
	switch ip, err := netip.ParseAddr(host); {
	case host == "", strings.EqualFold(host, "localhost"), ip.IsUnspecified(), ip.IsLoopback() && !owner.IsLoopback():
		return []netip.Addr{owner}, nil
	case err == nil:
		return []netip.Addr{ip}, nil
	case r.Resolver == nil:
		return nil, errNoResolver
	}
	return r.Resolver.LookupNetIP(ctx, "ip", host)
}

// allows needs a network of their own kind for loopback and link-local addresses. So 0.0.0.0/0 opens neither the
// member's local ports nor a cloud's metadata service at 169.254.169.254.
func (r Reach) allows(ip, owner netip.Addr) bool {
	if isLocal(ip) {
		return slices.ContainsFunc(r.Networks, func(n netip.Prefix) bool { return n.Contains(ip) && isLocal(n.Addr()) })
	}
	return ip.IsGlobalUnicast() && (ip == owner || slices.ContainsFunc(r.Networks, func(n netip.Prefix) bool { return n.Contains(ip) }))
}

func isLocal(ip netip.Addr) bool { return ip.IsLoopback() || ip.IsLinkLocalUnicast() }
