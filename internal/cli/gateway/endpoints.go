// Package gateway forwards clients to the members of a cluster. A Gateway forwards connections, a Proxy forwards calls.
package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"
)

// dialTimeout is how long a member may take to accept a connection before another one is tried.
const dialTimeout = 3 * time.Second

// Endpoint is where clients reach a member.
type Endpoint struct {
	// Address is host and port.
	Address string
	// Priority is that of an SRV record: those with the lowest number that can be reached get the clients.
	Priority uint16
}

// Endpoints are the members. Clients are spread over them in turn. A member that could not be reached gets no clients
// for RetryDelay, unless no other member can be reached either.
type Endpoints struct {
	// RetryDelay is how long a member that could not be reached gets no clients.
	RetryDelay time.Duration
	Log        *slog.Logger

	mu     sync.Mutex
	all    []Endpoint
	turn   int
	failed map[string]time.Time // when they could not be reached, by address
}

// Set replaces all endpoints, and reports whether they have changed.
func (e *Endpoints) Set(all []Endpoint) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	changed := !slices.Equal(e.all, all)
	e.all = all
	return changed
}

// Dial connects to one of the members, and returns its address too.
func (e *Endpoints) Dial(ctx context.Context) (conn net.Conn, address string, err error) {
	err = errors.New("there are no endpoints")
	for _, one := range e.order(time.Now()) {
		dialer := net.Dialer{Timeout: dialTimeout}
		if conn, err = dialer.DialContext(ctx, "tcp", one.Address); err == nil {
			e.note(one.Address, nil)
			return conn, one.Address, nil
		}
		if ctx.Err() != nil {
			break
		}
		e.note(one.Address, err)
	}
	return nil, "", fmt.Errorf("connect to a member: %w", err)
}

// order returns the endpoints in the order in which to try them.
func (e *Endpoints) order(now time.Time) []Endpoint {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.all) == 0 {
		return nil
	}
	resting := func(one Endpoint) int {
		if at, failed := e.failed[one.Address]; failed && now.Sub(at) < e.RetryDelay {
			return 1
		}
		return 0
	}
	better := func(a, b Endpoint) int {
		return cmp.Or(cmp.Compare(resting(a), resting(b)), cmp.Compare(a.Priority, b.Priority))
	}
	all := slices.Clone(e.all)
	slices.SortStableFunc(all, better)
	best := len(all)
	if i := slices.IndexFunc(all, func(one Endpoint) bool { return better(all[0], one) != 0 }); i > 0 {
		best = i
	}
	e.turn++
	first := e.turn % best
	return slices.Concat(all[first:best], all[:first], all[best:])
}

// note records whether an endpoint could be reached, and logs it when that changes.
func (e *Endpoints) note(address string, reason error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	_, before := e.failed[address]
	switch {
	case reason == nil && before:
		delete(e.failed, address)
		e.Log.Info("a member can be reached again", "endpoint", address)
	case reason != nil:
		if e.failed == nil {
			e.failed = map[string]time.Time{}
		}
		e.failed[address] = time.Now()
		if !before {
			e.Log.Warn("a member cannot be reached: others get its clients", "endpoint", address, "reason", reason, "again_after", e.RetryDelay)
		}
	}
}
