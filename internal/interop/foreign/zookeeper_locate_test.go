package foreign

import (
	"io"
	"net"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// openSessionsAs answers the first request of each client like the server with a number, and returns its address.
func openSessionsAs(t *testing.T, number int64) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			var hello [49]byte // the length, and a request with a password of 16 bytes
			if _, err := io.ReadFull(c, hello[:]); err == nil {
				answer := jute.ConnectResponse{TimeoutMS: 10_000, SessionID: number<<56 | 7, Password: make([]byte, 16)}
				_, _ = c.Write(jute.EndFrame(answer.Append(jute.BeginFrame(nil)), 0)) // The client sees an error.
			}
			c.Close()
		}
	}()
	return l.Addr().String()
}

// TestServersAtEndpoints: the list of servers has no ports for clients, or hosts that are unknown here. Then the
// endpoints count, also that of the one server that is down. A load balancer is not taken for one of the servers.
func TestServersAtEndpoints(t *testing.T) {
	one, two, three, down := openSessionsAs(t, 1), openSessionsAs(t, 2), openSessionsAs(t, 3), porttest.FreeAddress(t)
	const samePorts = "server.1=127.0.0.1:2888:3888\nserver.2=127.0.0.1:2889:3889\nserver.3=127.0.0.1:2890:3890\n"
	const containers = "server.1=zoo1:2888:3888;2181\nserver.2=zoo2:2888:3888;2181\nserver.3=zoo3:2888:3888;2181\n"
	for _, c := range []struct {
		name, list string
		endpoints  []string
		want       []string
	}{
		{"no ports for clients", samePorts, []string{three, one, two}, []string{one, two, three}},
		{"a server is down", samePorts, []string{one, down, three}, []string{one, down, three}},
		{"one endpoint of a list without ports", samePorts, []string{two}, []string{"", two, ""}},
		{"containers", containers, []string{one, two, three}, []string{one, two, three}},
		{"a load balancer", containers, []string{two}, []string{"zoo1:2181", "zoo2:2181", "zoo3:2181"}},
		{"the listed addresses", containers, []string{"zoo2:2181", "zoo1:2181"}, []string{"zoo1:2181", "zoo2:2181", "zoo3:2181"}},
	} {
		z := &zooKeeper{own: map[int64]bool{}}
		for _, address := range c.endpoints {
			z.Servers = append(z.Servers, Server{Network: "tcp", Address: address})
		}
		members := z.parseServers(c.list)
		z.locate(t.Context(), members)
		if got := addressesOf(members); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// addressesOf returns where clients reach servers; an empty text if that is not known.
func addressesOf(members []api.Member) (all []string) {
	for _, m := range members {
		all = append(all, append(m.ClientURLs, "")[0])
	}
	return all
}
