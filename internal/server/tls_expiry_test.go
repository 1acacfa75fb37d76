package server

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// TestCertificateEndsByPort: each port reports when its own certificate expires, also after the files were replaced.
func TestCertificateEndsByPort(t *testing.T) {
	shown := func(days int) (*tls.Config, time.Time) {
		until := time.Date(2030, 1, days, 0, 0, 0, 0, time.UTC)
		own := certtest.Sign(t, &x509.Certificate{NotAfter: until}, nil)
		return &tls.Config{Certificates: []tls.Certificate{own}}, until
	}
	clients, first := shown(1)
	zooKeeper, second := shown(2)
	peers, third := shown(3)
	m := &member{
		clientTLS: clients, tls: func() *tls.Config { return peers },
		zooKeeperTLS: &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return zooKeeper, nil }},
	}
	want := []telemetry.Certificate{{Port: "etcd", Ends: first}, {Port: "zookeeper", Ends: second}, {Port: "peers", Ends: third}}
	if diff := cmp.Diff(want, m.certificateEnds()); diff != "" {
		t.Error(diff)
	}
	if ends := new(member).certificateEnds(); len(ends) > 0 {
		t.Errorf("without TLS: %v", ends)
	}
}

// TestDiscoveryTokenIsClusterToken: members that find each other by a token have the same ids as in etcd, where the
// token is part of the ids.
func TestDiscoveryTokenIsClusterToken(t *testing.T) {
	t.Parallel()
	registry := freeAddress(t)
	flags := []string{"data-dir=" + t.TempDir(), "listen-zookeeper=", "listen-client-urls=http://" + registry, "listen-peer-urls=http://" + freeAddress(t)}
	runMember(t, registry, flags, func(conn *grpc.ClientConn) {
		if _, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("/_etcd/registry/blue/_config/size"), Value: []byte("1")}); err != nil {
			t.Fatal(err)
		}
		cfg := load(t, "name=n1", "listen-peer-urls=http://127.0.0.1:1", "initial-cluster-token=another", "discovery-token=blue", "discovery-endpoints=http://"+registry)
		m := &member{cfg: cfg, log: slog.New(slog.DiscardHandler)}
		if err := m.discoverByToken(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := m.cfg.InitialClusterToken; got != "blue" {
			t.Errorf("the cluster has the token %q, want that of the discovery", got)
		}
		if all := m.cfg.InitialCluster; len(all) != 1 || all[0].Name != "n1" {
			t.Errorf("the members are %v, want n1", all)
		}
	})
}
