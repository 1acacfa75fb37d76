package store

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"
)

// Dialer takes the addresses of a host name in turn. A net.Dialer always begins with the same one, so it never gets
// past a server that accepts connections and hangs. The zero value is ready for use.
type Dialer struct {
	mu sync.Mutex
	// turns counts the attempts at each server, from a random start.
	turns map[string]int
	// addressesMax is the highest number of addresses that a name has had.
	addressesMax int
}

// Dial resolves a host with a port, and connects to the next of its addresses that accepts within its share of limit.
func (d *Dialer) Dial(ctx context.Context, server string, limit time.Duration) (socket net.Conn, _ error) {
	host, port, err := net.SplitHostPort(server)
	if err != nil {
		return nil, err
	}
	addresses, err := net.DefaultResolver.LookupHost(ctx, host)
	slices.Sort(addresses) // A name server may change the order in each answer.
	for range addresses {
		dialer := net.Dialer{Timeout: limit / time.Duration(min(len(addresses), sharesMax))}
		socket, err = dialer.DialContext(ctx, "tcp", net.JoinHostPort(d.next(server, addresses), port))
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return socket, err
}

// sharesMax leaves enough time for an address of a name that has many.
const sharesMax = 3

func (d *Dialer) next(server string, addresses []string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.turns == nil {
		d.turns = map[string]int{}
	}
	if d.turns[server] == 0 {
		d.turns[server] = rand.N(len(addresses))
	}
	d.turns[server]++
	d.addressesMax = max(d.addressesMax, len(addresses))
	return addresses[d.turns[server]%len(addresses)]
}

// round returns after how many calls of Dial each address of a server was tried.
func (d *Dialer) round() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(d.addressesMax, 1)
}
