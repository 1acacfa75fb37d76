package server

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/testkit/memnet"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// simulatedTimeMax ends a simulated test that hangs. Members have tickers, so synctest never sees a deadlock.
const simulatedTimeMax = 10 * waittest.Deadline

// simulations has the *memnet.Network of each test that runs inside simulate.
var simulations sync.Map

// simulate runs a test on a simulated clock and a network in memory. The clock jumps ahead when all goroutines wait, so
// an election takes no real time, and a busy machine causes no timeout. Data directories are real files.
//
// The helpers that take t use that network: freeAddress, listenAt, dial, dialEtcd, httpClient, and all that start a
// member. Outside of simulate they use real sockets. The test must not wait for a real socket, because the clock stands
// still meanwhile. For host names, see serveZone. The test cannot have subtests.
func simulate(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		simulations.Store(t, new(memnet.Network))
		hangs := time.AfterFunc(simulatedTimeMax, func() { panic(t.Name() + " hangs") })
		t.Cleanup(func() {
			hangs.Stop()
			simulations.Delete(t)
		})
		test(t)
	})
}

// simulationOf returns the network in memory of a test, or nil if it uses real sockets.
func simulationOf(t testing.TB) *memnet.Network {
	found, _ := simulations.Load(t)
	n, _ := found.(*memnet.Network)
	return n
}

// networkOf returns the network for the members of a test.
func networkOf(t testing.TB) listen.Network {
	if n := simulationOf(t); n != nil {
		return listen.Network{Listen: n.Listen, Dial: dialerOf(t)}
	}
	return listen.Network{}
}

// listenAt opens a port on the network of a test.
func listenAt(t testing.TB, address string) net.Listener {
	t.Helper()
	l, err := networkOf(t).ListenTCP(address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// dialerOf returns the function that connects on the network of a test.
func dialerOf(t testing.TB) func(ctx context.Context, network, address string) (net.Conn, error) {
	n := simulationOf(t)
	if n == nil {
		return new(net.Dialer).DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if host, port, _ := net.SplitHostPort(address); strings.HasSuffix(host, ".example.test") { // as in serveZone
			address = net.JoinHostPort("127.0.0.1", port)
		}
		return n.Dial(ctx, network, address)
	}
}

// dial connects to a port on the network of a test.
func dial(t testing.TB, address string) (net.Conn, error) {
	return dialerOf(t)(t.Context(), "tcp", address)
}

// dialEtcd returns a gRPC client for host:port or unix:path. The caller closes it.
func dialEtcd(t testing.TB, address string) *grpc.ClientConn {
	t.Helper()
	options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	if !strings.HasPrefix(address, "unix:") {
		connect := dialerOf(t)
		address = "passthrough:///" + address
		options = append(options, grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) {
			return connect(ctx, "tcp", to)
		}))
	}
	conn, err := grpc.NewClient(address, options...)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// httpClient returns a client on the network of a test. It keeps no connection open.
func httpClient(t testing.TB) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: dialerOf(t), DisableKeepAlives: true}}
}

// await returns the next value of a channel. It fails the test if none comes.
func await[T any](t testing.TB, c <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(waittest.Deadline):
		t.Fatalf("nothing came within %v", waittest.Deadline)
	}
	return value
}

// awaitNewestLevel waits until the member at a client address has the newest feature level.
func awaitNewestLevel(t *testing.T, client string) {
	t.Helper()
	waittest.Until(t, "the feature level is raised", func() bool {
		return statusAt(t, client).Cluster.Level == command.LevelNewest
	})
}

// freeAddress returns an address at which nothing listens, on the network of a test.
func freeAddress(t *testing.T) string {
	t.Helper()
	if n := simulationOf(t); n != nil {
		return n.FreeAddress()
	}
	return porttest.FreeAddress(t)
}
