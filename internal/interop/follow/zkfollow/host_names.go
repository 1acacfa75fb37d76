package zkfollow

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

// hostNames remembers the addresses of host names. In Kubernetes, a pod that is not ready has no name, but it may still
// run. okapi then uses the addresses that the name had.
type hostNames struct {
	dial   func(ctx context.Context, address string) (net.Conn, error)
	lookUp func(ctx context.Context, host string) ([]string, error)
	// refreshed is when refresh last did something.
	refreshed time.Time

	mu    sync.Mutex
	known map[string][]string
}

const (
	// namesInterval is the time between two look-ups of the same names, and lookUpMax is how long they may take: the
	// transactions wait meanwhile.
	namesInterval, lookUpMax = 10 * time.Second, 500 * time.Millisecond
	// unnamedMax is how long a server without a name may take to accept a connection. It is near: others have names.
	unnamedMax = 500 * time.Millisecond
)

// errGone says that a server has no name, and does not answer at the addresses that it had.
var errGone = errors.New("it has no address any more")

// isGone reports whether an error says that nobody listens at an address.
func isGone(err error) bool {
	if several, is := err.(interface{ Unwrap() []error }); is && !errors.Is(err, errGone) { //nolint:errorlint // It is about all of them.
		return !slices.ContainsFunc(several.Unwrap(), func(one error) bool { return !isGone(one) })
	}
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, errGone)
}

// refresh looks up the hosts of servers, if that was not done lately.
func (n *hostNames) refresh(ctx context.Context, servers []string) {
	if time.Since(n.refreshed) < namesInterval {
		return
	}
	n.refreshed = time.Now()
	ctx, cancel := context.WithTimeout(ctx, lookUpMax)
	defer cancel()
	for _, server := range servers {
		host, _, err := net.SplitHostPort(server)
		if err != nil || net.ParseIP(host) != nil {
			continue
		}
		if found, err := n.lookUp(ctx, host); err == nil { // Otherwise the old ones stay.
			n.mu.Lock()
			n.known[host] = found
			n.mu.Unlock()
		}
	}
}

// connect connects to a server, also if its name is missing now.
func (n *hostNames) connect(ctx context.Context, server string) (net.Conn, error) {
	conn, err := n.dial(ctx, server)
	missing, is := errors.AsType[*net.DNSError](err)
	if !is || !missing.IsNotFound {
		return conn, err
	}
	host, port, _ := net.SplitHostPort(server) // It was dialed.
	n.mu.Lock()
	known := n.known[host]
	n.mu.Unlock()
	for _, address := range known {
		ctx, cancel := context.WithTimeout(ctx, unnamedMax)
		conn, err := n.dial(ctx, net.JoinHostPort(address, port))
		cancel()
		if err == nil {
			return conn, nil
		}
	}
	if len(known) == 0 {
		return nil, err
	}
	return nil, fmt.Errorf("%w: %w", errGone, err)
}
