package foreign

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// createEphemeral makes a znode that ends with the session of a connection.
func createEphemeral(t *testing.T, c *zkConn, path string) {
	t.Helper()
	q := jute.CreateRequest{Path: path, ACL: []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}, Flags: 1}
	c.request(jute.OpCreate, q.Append(nil))
	if a, err := c.next(); err != nil || a.Err != jute.CodeOK {
		t.Fatalf("create %s: error %d, %v", path, a.Err, err)
	}
}

// TestSessionsByAllMeans: the sessions are the same whether a server tells them by four-letter words or at its
// AdminServer. If it does neither, those with ephemeral znodes are listed, and the error names the setting that helps.
func TestSessionsByAllMeans(t *testing.T) {
	adminServer := porttest.FreeAddress(t)
	_, adminPort, _ := net.SplitHostPort(adminServer)
	for _, c := range []struct {
		name, words, adminPort string
		all                    bool
	}{{"words", "*", "", true}, {"AdminServer", "srvr", adminPort, true}, {"neither", "srvr", "", false}} {
		t.Run(c.name, func(t *testing.T) {
			flags := []string{"zookeeper-4lw-whitelist", c.words}
			if c.adminPort != "" {
				flags = append(flags, "listen-zookeeper-admin", adminServer)
			}
			address := startZooKeeper(t, flags...)
			z, other := openZooKeeper(t, address), openZooKeeper(t, address)
			if c.adminPort != "" {
				z.adminPort = c.adminPort
			}
			z.create(t, "/a")
			idle, err := other.dial(t.Context(), 8*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			defer idle.close()
			busy := other.idle[0]
			createEphemeral(t, busy, "/a/1")
			createEphemeral(t, busy, "/a/2")
			want := map[string]int{sessionText(busy): 2}
			if c.all {
				want[sessionText(idle)] = 0
			}
			all, err := z.Sessions(t.Context(), "")
			got := map[string]int{}
			for _, one := range all {
				got[one.ID] = one.Ephemerals
				if c.all != (one.Connection != nil && one.Connection.Address != "" && one.TimeoutMS > 0) {
					t.Errorf("the connection of %s is %+v", one.ID, one.Connection)
				}
			}
			if diff := cmp.Diff(want, got); diff != "" || err != nil {
				t.Errorf("%v (-want +got)\n%s", err, diff)
			}
			if _, err := z.Sessions(t.Context(), address); c.all != (err == nil) || err != nil && !strings.Contains(err.Error(), "4lw.commands.whitelist=") {
				t.Errorf("the clients of one server: %v", err)
			}
			if found, err := z.Owned(t.Context(), &api.Name{Path: "/a"}); err != nil || len(found) != 2 || found[0].Owner != busy.session {
				t.Errorf("ephemeral znodes: %+v, %v", found, err)
			}
		})
	}
}

func sessionText(c *zkConn) string {
	return (&zooKeeper{}).sorted(map[int64]*api.Session{c.session: {}})[0].ID
}

// TestStatusAndTraffic: a server says how it is, and what clients ask for, as far as its words are permitted.
func TestStatusAndTraffic(t *testing.T) {
	for words, wantIncomplete := range map[string]bool{"*": false, "srvr": true} {
		address := startZooKeeper(t, "zookeeper-4lw-whitelist", words)
		z := openZooKeeper(t, address)
		z.create(t, "/a")
		s, err := z.Status(t.Context(), address)
		if err != nil || s.Cluster.Leader != s.Member.ID || s.Cluster.Nodes < 4 || s.Member.Version == "" || s.Member.ZooKeeperClients != 0 {
			t.Errorf("%s: %+v, %v", words, s, err)
		}
		if s.Member.Incomplete != "" != wantIncomplete || s.Member.Started.IsZero() != wantIncomplete || s.Cluster.Sessions < 0 != wantIncomplete {
			t.Errorf("%s: %+v", words, s.Member)
		}
		ctx, stop := context.WithCancel(t.Context())
		var reader sync.WaitGroup
		reader.Go(func() {
			for ctx.Err() == nil {
				_, _ = z.Item(ctx, api.Name{Path: "/a"}, 0) // It ends with an error.
			}
		})
		seen, err := z.Traffic(t.Context(), address, time.Second/10)
		stop()
		reader.Wait()
		if err != nil || len(seen.Requests) == 0 || seen.Requests[0].Count < 1 || wantIncomplete != (len(seen.Clients) == 0) {
			t.Errorf("%s: %+v, %v", words, seen, err)
		}
	}
}

// TestListedServers: the lines of /zookeeper/config say where the servers are, or the endpoints of the user do.
func TestListedServers(t *testing.T) {
	z := zooKeeper{Options: Options{Servers: []Server{{Address: "zk9:2199"}}}}
	got := z.parseServers("server.1=zk1:2888:3888:participant;0.0.0.0:2181\nserver.2=[fd00::2]:2888:3888|zk2:2889:3889:observer;10.0.0.2:2182\nserver.3=zk3:2888:3888\nversion=100000000")
	want := []api.Member{
		{ID: 1, Name: "server.1", Role: "voter", PeerURLs: []string{"zk1:2888"}, ClientURLs: []string{"zk1:2181"}},
		{ID: 2, Name: "server.2", Role: "observer", PeerURLs: []string{"[fd00::2]:2888", "zk2:2889"}, ClientURLs: []string{"10.0.0.2:2182"}},
		{ID: 3, Name: "server.3", Role: "voter", PeerURLs: []string{"zk3:2888"}, ClientURLs: []string{"zk3:2199"}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// TestTransactionsBehind: after an election, transactions are counted from 0, so their numbers cannot be compared.
func TestTransactionsBehind(t *testing.T) {
	leader := zkFacts{"Zxid": "0x200000005"}
	if n := leader.aheadOf(zkFacts{"Zxid": "0x200000003"}); n == nil || *n != 2 {
		t.Errorf("%v, want 2", n)
	}
	for _, other := range []zkFacts{{"Zxid": "0x1000000ff"}, nil} {
		if n := leader.aheadOf(other); n != nil {
			t.Errorf("%v is %d behind, want unknown", other, *n)
		}
	}
}

// TestHangingServer: a server that accepts connections and says nothing does not keep the client from the next one.
func TestHangingServer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	var o Options
	for _, address := range []string{silent.Addr().String(), startZooKeeper(t)} {
		o.Servers = append(o.Servers, Server{Network: "tcp", Address: address})
	}
	began := time.Now()
	c, err := OpenZooKeeper(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	effort.AtMost(t, "the connection", time.Since(began), zkDialTimeout) // The silent one alone would take all of it.
	c.Close()
}

// TestSessionsBesideHangingServer: the first endpoint may hang. Another server is asked for the sessions then.
func TestSessionsBesideHangingServer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	address := startZooKeeper(t, "zookeeper-4lw-whitelist", "*")
	z, other := openZooKeeper(t, address), openZooKeeper(t, address)
	z.Servers = append([]Server{{Network: "tcp", Address: silent.Addr().String()}}, z.Servers...)
	began := time.Now()
	if all, err := z.Sessions(t.Context(), ""); err != nil || len(all) != 1 || all[0].ID != sessionText(other.idle[0]) {
		t.Errorf("%+v, %v", all, err)
	}
	effort.AtMost(t, "the list", time.Since(began), zkWordTimeout) // The silent one alone would take all of it.
}
