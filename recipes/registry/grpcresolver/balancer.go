package grpcresolver

import (
	"sync"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/endpointsharding"
	"google.golang.org/grpc/balancer/pickfirst"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/recipes/registry"
	"github.com/okapi-kv/okapi/recipes/registry/internal/balance"
)

// BalancerName is the name of this package's balancer in a service config.
const BalancerName = "okapi_registry"

// RegisterBalancer adds this package's balancer to gRPC's global table. That table has no lock, so call it at the start
// of the program, before any gRPC client is made.
//
// The balancer counts the codes Unavailable, DeadlineExceeded, Internal and DataLoss as failures of an instance.
func RegisterBalancer() { balancer.Register(balancerBuilder{}) }

type balancerBuilder struct{}

// Name implements balancer.Builder.
func (balancerBuilder) Name() string { return BalancerName }

// Build implements balancer.Builder.
func (balancerBuilder) Build(cc balancer.ClientConn, opts balancer.BuildOptions) balancer.Balancer {
	b := &poolBalancer{conn: &poolConn{ClientConn: cc}}
	b.Balancer = endpointsharding.NewBalancer(b.conn, opts, balancer.Get(pickfirst.Name).Build, endpointsharding.Options{})
	return b
}

// poolBalancer leaves the connections to gRPC's endpointsharding, and replaces only its picker.
type poolBalancer struct {
	balancer.Balancer
	conn *poolConn
}

// UpdateClientConnState implements balancer.Balancer.
func (b *poolBalancer) UpdateClientConnState(state balancer.ClientConnState) error {
	b.conn.mu.Lock()
	if b.conn.pool == nil {
		opts, _ := state.ResolverState.Attributes.Value(optionsKey{}).(registry.BalancerOptions)
		b.conn.pool = balance.NewPool[balancer.Picker](balance.Policy(opts.Policy), opts.Zone)
	}
	b.conn.mu.Unlock()
	return b.Balancer.UpdateClientConnState(balancer.ClientConnState{ResolverState: pickfirst.EnableHealthListener(state.ResolverState)})
}

// poolConn keeps the instances that are connected in a pool.
type poolConn struct {
	balancer.ClientConn

	mu sync.Mutex
	// pool is nil before the first list.
	pool *balance.Pool[balancer.Picker]
}

// UpdateState implements balancer.ClientConn.
func (c *poolConn) UpdateState(state balancer.State) {
	var ready []balance.Endpoint[balancer.Picker]
	for _, child := range endpointsharding.ChildStatesFromPicker(state.Picker) {
		in, ok := child.Endpoint.Attributes.Value(instanceKey{}).(*registry.Instance)
		if ok && child.State.ConnectivityState == connectivity.Ready {
			ready = append(ready, balance.Endpoint[balancer.Picker]{
				ID: in.ID, Address: in.Address, Zone: in.Zone, Status: string(in.Status), Weight: in.Weight, Value: child.State.Picker,
			})
		}
	}
	c.mu.Lock()
	pool := c.pool
	c.mu.Unlock()
	if pool != nil {
		pool.Update(ready)
	}
	if len(ready) > 0 {
		state.Picker = picker{pool}
	}
	c.ClientConn.UpdateState(state)
}

type picker struct {
	pool *balance.Pool[balancer.Picker]
}

// Pick implements balancer.Picker.
func (p picker) Pick(call balancer.PickInfo) (balancer.PickResult, error) {
	child, finish, ok := p.pool.Pick(call.Ctx, nil)
	if !ok {
		// The last connection has just ended, and gRPC asks the next picker.
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	result, err := child.Pick(call)
	if err != nil {
		finish(balance.Canceled)
		return result, err
	}
	childDone := result.Done
	result.Done = func(done balancer.DoneInfo) {
		finish(outcomeOf(done))
		if childDone != nil {
			childDone(done)
		}
	}
	return result, nil
}

func outcomeOf(done balancer.DoneInfo) balance.Outcome {
	switch code := status.Code(done.Err); {
	case code == codes.Unavailable, code == codes.DeadlineExceeded, code == codes.Internal, code == codes.DataLoss:
		return balance.Failure
	case code == codes.Canceled, !done.BytesSent:
		return balance.Canceled
	}
	return balance.Success
}
