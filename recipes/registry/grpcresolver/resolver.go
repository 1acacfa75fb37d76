// Package grpcresolver lets a gRPC client find the instances of a service in a registry.
//
// Importing the package registers nothing. Give the result of [NewBuilder] to grpc.WithResolvers, and use a target such
// as "registry:///web". The client connects to the instances that are up or doubtful. If there are none, it connects to
// those that are down or draining. Calls in flight go on when their instance leaves the list.
//
// With TLS, an instance's certificate must name the service, unless you set tls.Config.ServerName. If no server of the
// registry answers, calls wait, and gRPC reports only the deadline. [registry.Registry.Lookup] names the cause.
//
// By default gRPC's round_robin spreads the calls evenly over the instances that are connected. Weights, zones, the
// other policies and ejection need the balancer of this package. gRPC finds balancers only in a global table, so the
// program must call [RegisterBalancer], and use [NewBalancingBuilder].
package grpcresolver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/resolver"

	"github.com/okapi-kv/okapi/recipes/registry"
)

// Scheme is the scheme of the targets that the resolver serves.
const Scheme = "registry"

// NewBuilder returns a resolver builder for grpc.WithResolvers. The client uses gRPC's round_robin.
//
// The resolver chooses the balancer with a service config, which overrules grpc.WithDefaultServiceConfig. To use your
// own config, add grpc.WithDisableServiceConfig, and name "round_robin" or [BalancerName] in it.
func NewBuilder(r *registry.Registry) resolver.Builder {
	return &builder{registry: r, balancer: "round_robin"}
}

// NewBalancingBuilder is like [NewBuilder], but the client picks and ejects instances as a [registry.Balancer] does. If
// opts is nil, the defaults are used. It needs [RegisterBalancer]; without it, each call fails with an error that says
// so.
func NewBalancingBuilder(r *registry.Registry, opts *registry.BalancerOptions) resolver.Builder {
	return &builder{registry: r, balancer: BalancerName, opts: *cmp.Or(opts, &registry.BalancerOptions{})}
}

type builder struct {
	registry *registry.Registry
	balancer string
	opts     registry.BalancerOptions
}

// Scheme implements resolver.Builder.
func (b *builder) Scheme() string { return Scheme }

// Build implements resolver.Builder.
func (b *builder) Build(target resolver.Target, cc resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	if target.URL.Host != "" || target.Endpoint() == "" {
		return nil, fmt.Errorf("grpcresolver: target %q is not %s:///SERVICE", target.URL.String(), Scheme)
	}
	if balancer.Get(b.balancer) == nil {
		return nil, errors.New("grpcresolver: NewBalancingBuilder needs a call of grpcresolver.RegisterBalancer at the start of the program")
	}
	ctx, cancel := context.WithCancel(context.Background())
	w := &watcher{builder: b, cc: cc, cancel: cancel}
	w.run(ctx, target.Endpoint())
	return w, nil
}

// watcher passes the lists of one service to one gRPC client.
type watcher struct {
	*builder
	cc     resolver.ClientConn
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// run starts the goroutine that Close waits for.
func (w *watcher) run(ctx context.Context, service string) {
	config := w.cc.ParseServiceConfig(fmt.Sprintf(`{"loadBalancingConfig":[{%q:{}}]}`, w.balancer))
	w.wg.Go(func() {
		if _, err := w.registry.Lookup(ctx, service); err != nil && ctx.Err() == nil {
			w.cc.ReportError(err) // Calls fail with the refusal until Watch has a list.
		}
		for list, err := range w.registry.Watch(ctx, service) {
			if err != nil {
				if ctx.Err() == nil {
					w.cc.ReportError(err) // gRPC keeps the connections that it has.
				}
				return
			}
			// An error asks for another list, and the watch brings that as soon as there is one.
			_ = w.cc.UpdateState(resolver.State{
				Endpoints: endpointsOf(list.Instances), ServiceConfig: config, Attributes: attributes.New(optionsKey{}, w.opts),
			})
		}
	})
}

// ResolveNow implements resolver.Resolver. The watch needs no hint.
func (w *watcher) ResolveNow(resolver.ResolveNowOptions) {}

// Close implements resolver.Resolver.
func (w *watcher) Close() {
	w.cancel()
	w.wg.Wait()
}

// optionsKey and instanceKey name the attributes that the resolver passes to the balancer.
type (
	optionsKey  struct{}
	instanceKey struct{}
)

func endpointsOf(instances []registry.Instance) []resolver.Endpoint {
	var usable, lastResort []resolver.Endpoint
	for i, in := range instances {
		e := resolver.Endpoint{Addresses: []resolver.Address{{Addr: in.Address}}, Attributes: attributes.New(instanceKey{}, &instances[i])}
		switch in.Status {
		case registry.Up, registry.Doubtful:
			usable = append(usable, e)
		case registry.Down, registry.Draining:
			lastResort = append(lastResort, e)
		}
	}
	if len(usable) == 0 {
		return lastResort
	}
	return usable
}
