package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/okapi-kv/okapi/recipes/registry/internal/balance"
)

// ErrNoInstance means that a service has no instance, or only those that are Starting.
var ErrNoInstance = errors.New("no instance")

// Balancer picks an instance of one service for each call. It is safe for concurrent use. Keep it for all calls to
// the service, because it learns from their results.
//
// It picks from the first of these groups that has an instance:
//
//  1. instances that are Up in the caller's zone
//  2. instances that are Up in other zones
//  3. Doubtful instances
//  4. instances that are ejected, Down or Draining: a call that may fail is better than one that must
//
// An instance is ejected after five failed calls in a row, or one failed dial. The first ejection lasts 30 seconds, and
// each further one in a row 30 seconds more, up to five minutes. At most half of the instances are ejected. A Doubtful
// instance is ejected for five minutes at its first failure, without that limit.
type Balancer struct {
	registry *Registry
	service  string
	pool     *balance.Pool[Instance]

	mu sync.Mutex
	// view is nil before the first pick.
	view *view
	// seen is the list that the pool has.
	seen *snapshot
}

// BalancerOptions are the options of a Balancer. The zero value has the defaults.
type BalancerOptions struct {
	// Policy chooses among equally good instances. The default is RoundRobin.
	Policy Policy
	// Zone is the zone of the caller. If it is empty, all zones are equal.
	Zone string
}

// Policy chooses among equally good instances. All policies follow the weights.
type Policy int

// The policies.
const (
	// RoundRobin takes the instances in turn.
	RoundRobin Policy = Policy(balance.RoundRobin)
	// Random draws an instance.
	Random Policy = Policy(balance.Random)
	// LeastLoaded draws two instances, and takes the one with fewer calls of this Balancer in flight for its weight.
	LeastLoaded Policy = Policy(balance.LeastLoaded)
	// ConsistentHash sends calls with the same key to the same instance, from all clients that have the same list. A
	// change of the list moves few keys. See [WithHashKey]. A call without a key goes to a random instance.
	ConsistentHash Policy = Policy(balance.ConsistentHash)
)

// WithHashKey returns a copy of ctx whose calls have this key for [ConsistentHash].
func WithHashKey(ctx context.Context, key string) context.Context { return balance.WithKey(ctx, key) }

// Balancer returns a new Balancer for a service. It does no I/O, and needs no closing. If opts is nil, the defaults are
// used.
func (r *Registry) Balancer(service string, opts *BalancerOptions) *Balancer {
	opts = cmp.Or(opts, &BalancerOptions{})
	return &Balancer{registry: r, service: service, pool: balance.NewPool[Instance](balance.Policy(opts.Policy), opts.Zone)}
}

// Pick returns the instance for one call. It waits only for the first list, as [Registry.Lookup] does. If there is no
// instance, the error is [ErrNoInstance].
//
// Call done when the call has ended. Pass an error only if the instance may be at fault, and nil for an answer such as
// "not found". [context.Canceled] counts neither as a failure nor as a success.
func (b *Balancer) Pick(ctx context.Context) (instance Instance, done func(error), err error) {
	instance, finish, err := b.pick(ctx, nil)
	if err != nil {
		return Instance{}, nil, err
	}
	return instance, func(err error) { finish(outcomeOf(err)) }, nil
}

// pick leaves out the addresses in tried.
func (b *Balancer) pick(ctx context.Context, tried []string) (Instance, func(balance.Outcome), error) {
	err := b.refresh(ctx)
	if err == nil {
		if instance, finish, ok := b.pool.Pick(ctx, tried); ok {
			return instance, finish, nil
		}
		err = ErrNoInstance
	}
	return Instance{}, nil, fmt.Errorf("registry: pick from %q: %w", b.service, err)
}

// refresh gives the newest list to the pool.
func (b *Balancer) refresh(ctx context.Context) error {
	v, err := b.viewOnce()
	if err != nil {
		return err
	}
	if _, err := v.latest(ctx); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// The snapshot is read with the lock held, so that an older list cannot replace a newer one.
	s, _ := v.peek()
	if s == b.seen {
		return nil
	}
	endpoints := make([]balance.Endpoint[Instance], len(s.instances))
	for i, in := range s.instances {
		endpoints[i] = balance.Endpoint[Instance]{
			ID: in.ID, Address: in.Address, Zone: in.Zone, Status: string(in.Status), Weight: in.Weight, Value: in,
		}
	}
	b.pool.Update(endpoints)
	b.seen = s
	return nil
}

func (b *Balancer) viewOnce() (v *view, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.view == nil {
		b.view, err = b.registry.view(b.service)
	}
	return b.view, err
}

func outcomeOf(err error) balance.Outcome {
	if err == nil {
		return balance.Success
	}
	if errors.Is(err, context.Canceled) {
		return balance.Canceled
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return balance.Unreachable
	}
	return balance.Failure
}
