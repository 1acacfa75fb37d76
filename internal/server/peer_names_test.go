package server

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// ensemble returns the configuration of server 1 or 2 of an ensemble, from the two server lines in its own zoo.cfg.
func ensemble(t *testing.T, number, first, second string) config.Config {
	t.Helper()
	cfg, err := config.LoadZooKeeper("zoo.cfg", nil, func(name string) ([]byte, error) {
		if name != "zoo.cfg" {
			return []byte(number), nil
		}
		return []byte("dataDir=/d\nclientPort=2181\nserver.1=" + first + "\nserver.2=" + second + "\n"), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// TestFoundByNumber: servers found one cluster although their files have different addresses for the same server. Each
// one reaches the others by its own file.
func TestFoundByNumber(t *testing.T) {
	first, second := ensemble(t, "1", "0.0.0.0:2888:3888", "zoo2:2888:3888"), ensemble(t, "2", "zoo1:12888:3888", "localhost:2888:3888")
	a, errA := cluster.DeriveFounding(foundingFlags(first))
	b, errB := cluster.DeriveFounding(foundingFlags(second))
	if errA != nil || errB != nil {
		t.Fatal(errA, errB)
	}
	if diff := cmp.Diff(a.Founders(), b.Founders()); diff != "" || a.ClusterID != b.ClusterID || a.Self.ID == b.Self.ID {
		t.Errorf("cluster %x and %x, members %x and %x, founders (-1 +2):\n%s", a.ClusterID, b.ClusterID, a.Self.ID, b.Self.ID, diff)
	}
	for _, c := range []struct {
		cfg         config.Config
		other, want string
	}{{first, b.Self.PeerURLs[0], "http://zoo2:2888"}, {second, a.Self.PeerURLs[0], "http://zoo1:12888"}, {first, "http://10.0.0.1:1", "http://10.0.0.1:1"}, {first, "http://server.3:2888", ""}, {first, "http://server.example:2888", "http://server.example:2888"}} {
		if got := reached(&c.cfg, []string{c.other}); strings.Join(got, ",") != c.want {
			t.Errorf("%s reaches %s at %v, want %s", c.cfg.Name, c.other, got, c.want)
		}
	}
	// The data directory of a cluster that was founded by URLs is recognized too.
	old, err := cluster.DeriveFounding(foundingFlags(second.ByURL()))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := foundedBy(second, old.ClusterID); err != nil || again.ClusterID != old.ClusterID {
		t.Errorf("found %x, %v, want %x", again.ClusterID, err, old.ClusterID)
	}
}

// TestPeersByName: a member reaches the servers of its own file by their names, and leaves out others. Members without
// a name have their own addresses.
func TestPeersByName(t *testing.T) {
	m := assembled(t, ensemble(t, "1", "0.0.0.0:2888:3888", "zoo2:12888:3888"), nil)
	namedTransport{m.transport, &m.cfg}.SetPeers(map[uint64][]string{2: {"http://server.2:2888"}, 3: {"http://server.3:2888"}, 4: {"http://10.0.0.4:1"}})
	got := map[uint64][]string{}
	for _, p := range m.transport.Status() {
		got[p.ID] = p.Addresses
	}
	if diff := cmp.Diff(map[uint64][]string{2: {"http://zoo2:12888"}, 4: {"http://10.0.0.4:1"}}, got); diff != "" {
		t.Errorf("peers (-want +got):\n%s", diff)
	}
	if changes, open := m.resolveNames(); len(changes) > 0 || !open {
		t.Errorf("without a leader it makes the changes %v, and some are known by name: %v", changes, open)
	}
	for url, want := range map[string]string{"http://10.0.0.1:5": "http://server.1:2888", "https://10.0.0.1:5": "https://server.1:2888"} {
		if got := nameURL("server.1", []string{"http://10.0.0.2:1", url}); got != want {
			t.Errorf("with %s it begins as %s, want %s", url, got, want)
		}
	}
}

// TestFirstOfAnEnsemble: with standaloneEnabled=false, other servers can join a single server, which they reach at the
// address in its file. The same works for a server that has begun without this setting.
func TestFirstOfAnEnsemble(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		dir, peer, client := t.TempDir(), freeAddress(t), freeAddress(t)
		for _, grows := range []string{"true", "false"} {
			text := fmt.Sprintf("dataDir=%s\nadmin.enableServer=false\nstandaloneEnabled=%s\nserver.1=%s:1;%s\n", dir, grows, peer, freeAddress(t))
			for name, content := range map[string]string{"/zoo.cfg": text, "/myid": "1"} {
				if err := os.WriteFile(dir+name, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			cfg, err := config.LoadZooKeeper(dir+"/zoo.cfg", []string{"OKAPI_LISTEN_CLIENT_URLS=http://" + client}, os.ReadFile)
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithCancel(t.Context())
			ready, ended := make(greeting, 1), make(chan error, 1)
			go func() { ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.DiscardHandler), ready) }()
			await(t, ready)
			if grows == "false" {
				waitForURL(t, client, "http://"+peer)
			}
			stop()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
	})
}

// waitForURL waits until the cluster has a peer URL for its only member.
func waitForURL(t *testing.T, client, want string) {
	t.Helper()
	conn := dialEtcd(t, client)
	defer conn.Close()
	waittest.Eventually(t, "the member is known at "+want, func() string {
		list, err := pb.NewClusterClient(conn).MemberList(t.Context(), &pb.MemberListRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if urls := list.GetMembers()[0].GetPeerURLs(); !slices.Equal(urls, []string{want}) {
			return fmt.Sprint("it is known at ", urls)
		}
		return ""
	})
}
