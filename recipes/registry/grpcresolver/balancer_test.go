package grpcresolver

import (
	"context"
	"maps"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/okapi-kv/okapi/recipes/registry"
)

// withoutBalancer is the error of a resolver before RegisterBalancer.
var withoutBalancer error

func TestMain(m *testing.M) {
	var target resolver.Target
	target.URL.Path = "/web"
	_, withoutBalancer = NewBalancingBuilder(nil, &registry.BalancerOptions{}).Build(target, nil, resolver.BuildOptions{})
	RegisterBalancer()
	os.Exit(m.Run())
}

func TestImportRegistersNothing(t *testing.T) {
	if withoutBalancer == nil || !strings.Contains(withoutBalancer.Error(), "RegisterBalancer") || resolver.Get(Scheme) != nil {
		t.Errorf("error %v and resolver %v, want advice and no resolver", withoutBalancer, resolver.Get(Scheme))
	}
}

// connect returns a client of servers in memory. The server "dead" is not there, "ill" answers Unavailable, and the
// others answer NotFound, which is no fault of theirs.
func connect(t *testing.T, opts registry.BalancerOptions, instances ...registry.Instance) *grpc.ClientConn {
	listeners := map[string]*bufconn.Listener{}
	for i, in := range instances {
		instances[i].Address = in.ID + ":80"
		listener := bufconn.Listen(1 << 16)
		listeners[in.ID+":80"] = listener
		if in.ID == "dead" {
			listener.Close()
			continue
		}
		server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			stream.SetTrailer(metadata.Pairs("id", in.ID))
			if in.ID == "ill" {
				return status.Error(codes.Unavailable, "ill")
			}
			return status.Error(codes.NotFound, "not found")
		}))
		go server.Serve(listener)
		t.Cleanup(server.Stop)
	}
	fixed := manual.NewBuilderWithScheme("fixed")
	fixed.InitialState(resolver.State{Endpoints: endpointsOf(instances), Attributes: attributes.New(optionsKey{}, opts)})
	conn, err := grpc.NewClient("fixed:///web", grpc.WithResolvers(fixed), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"`+BalancerName+`":{}}]}`),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return listeners[address].DialContext(ctx)
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.Connect()
	synctest.Wait()
	return conn
}

func call(ctx context.Context, conn *grpc.ClientConn, n int) map[string]int {
	counts := map[string]int{}
	for range n {
		var trailer metadata.MD
		grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.Trailer(&trailer))
		counts[strings.Join(trailer.Get("id"), "")]++
	}
	return counts
}

func instance(id, zone string, weight int, status registry.Status) registry.Instance {
	return registry.Instance{ID: id, Zone: zone, Weight: weight, Status: status}
}

func TestBalancer(t *testing.T) {
	up := func(id string) registry.Instance { return instance(id, "eu", 1, registry.Up) }
	for name, test := range map[string]struct {
		instances []registry.Instance
		want      map[string]int
	}{
		"weights":     {[]registry.Instance{up("a"), instance("b", "eu", 3, registry.Up)}, map[string]int{"a": 10, "b": 30}},
		"own zone":    {[]registry.Instance{up("a"), instance("b", "us", 1, registry.Up)}, map[string]int{"a": 40}},
		"other zone":  {[]registry.Instance{up("dead"), instance("b", "us", 1, registry.Up)}, map[string]int{"b": 40}},
		"ejection":    {[]registry.Instance{up("a"), up("ill")}, map[string]int{"a": 35, "ill": 5}},
		"doubt":       {[]registry.Instance{up("a"), instance("b", "eu", 1, registry.Doubtful)}, map[string]int{"a": 40}},
		"only doubt":  {[]registry.Instance{up("dead"), instance("b", "eu", 1, registry.Doubtful)}, map[string]int{"b": 40}},
		"last resort": {[]registry.Instance{instance("a", "eu", 1, registry.Starting), instance("b", "eu", 1, registry.Down)}, map[string]int{"b": 40}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := connect(t, registry.BalancerOptions{Zone: "eu"}, test.instances...)
				if got := call(t.Context(), conn, 40); !maps.Equal(got, test.want) {
					t.Errorf("calls %v, want %v", got, test.want)
				}
			})
		})
	}
	t.Run("hash", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			conn := connect(t, registry.BalancerOptions{Policy: registry.ConsistentHash}, up("a"), up("b"), up("c"))
			if got := call(registry.WithHashKey(t.Context(), "key"), conn, 40); len(got) != 1 || got[""] != 0 {
				t.Errorf("calls %v, want all at one instance", got)
			}
		})
	})
}
