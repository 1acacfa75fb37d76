package registry_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes/registry"
	"github.com/okapi-kv/okapi/recipes/registry/grpcresolver"
)

// serve starts a server that answers HTTP and gRPC on one port with its ID.
func serve(t *testing.T, id string) (in registry.Instance, stop func()) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	rpc := grpc.NewServer(grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		grpc.SetHeader(ctx, metadata.Pairs("id", id))
		return next(ctx, req)
	}))
	grpc_health_v1.RegisterHealthServer(rpc, health.NewServer())
	server := &http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.ProtoMajor == 2 {
			rpc.ServeHTTP(w, req)
			return
		}
		io.WriteString(w, id)
	})}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go server.Serve(listener)
	stop = func() { server.Close() }
	t.Cleanup(stop)
	return registry.Instance{ID: id, Address: listener.Addr().String()}, stop
}

// A caller makes one call, and returns the ID of the instance that answered.
type caller func(context.Context) (string, error)

func httpCaller(t *testing.T, r *registry.Registry, service string) caller {
	client := &http.Client{Transport: r.Balancer(service, nil).Transport(nil)}
	t.Cleanup(client.CloseIdleConnections)
	return func(ctx context.Context) (string, error) {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+service+"/", nil)
		resp, err := client.Do(req)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()
		id, err := io.ReadAll(resp.Body)
		return string(id), err
	}
}

func grpcCaller(t *testing.T, r *registry.Registry, service string, opts *registry.BalancerOptions) caller {
	t.Helper()
	builder := grpcresolver.NewBuilder(r)
	if opts != nil {
		builder = grpcresolver.NewBalancingBuilder(r, opts)
	}
	conn, err := grpc.NewClient("registry:///"+service, grpc.WithResolvers(builder), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return func(ctx context.Context) (string, error) {
		var header metadata.MD
		_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.Header(&header))
		return strings.Join(header.Get("id"), ""), err
	}
}

// traffic calls a service all the time: by HTTP, by gRPC's round_robin, and by the balancer of grpcresolver. A failed
// call fails the test.
type traffic struct {
	t    *testing.T
	name string
	stop func()

	mu    sync.Mutex
	calls int
	// reached has the IDs that each caller has reached since the last waitForCalls.
	reached map[string]map[string]bool
}

func startTraffic(t *testing.T, name string, r *registry.Registry, service string) *traffic {
	callers := map[string]caller{
		"HTTP":         httpCaller(t, r, service),
		"round_robin":  grpcCaller(t, r, service, nil),
		"least loaded": grpcCaller(t, r, service, &registry.BalancerOptions{Policy: registry.LeastLoaded}),
	}
	tr := &traffic{t: t, name: name, reached: map[string]map[string]bool{}}
	for kind := range callers {
		tr.reached[kind] = map[string]bool{}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for kind, call := range callers {
		wg.Go(func() { tr.repeat(ctx, kind, call) })
	}
	tr.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(tr.stop)
	return tr
}

func (tr *traffic) repeat(ctx context.Context, kind string, call caller) {
	for range time.Tick(25 * time.Millisecond) {
		limited, cancel := context.WithTimeout(ctx, patience)
		id, err := call(limited)
		cancel()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			tr.t.Errorf("%s: a call by %s failed: %v", tr.name, kind, err)
			return
		}
		tr.mu.Lock()
		tr.calls++
		tr.reached[kind][id] = true
		tr.mu.Unlock()
	}
}

// waitForCalls waits until each caller has reached each of the instances again.
func (tr *traffic) waitForCalls(ids ...string) {
	tr.t.Helper()
	tr.mu.Lock()
	for _, reached := range tr.reached {
		clear(reached)
	}
	tr.mu.Unlock()
	waittest.Eventually(tr.t, tr.name+": calls", func() string {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		for kind, reached := range tr.reached {
			for _, id := range ids {
				if !reached[id] {
					return fmt.Sprintf("%s has reached %v, want %v", kind, reached, ids)
				}
			}
		}
		return ""
	})
}
