package certs

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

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
	set := Set{
		Etcd: clients, Peers: func() *tls.Config { return peers },
		ZooKeeper: requireClientHost(&tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return zooKeeper, nil }}, nil),
	}
	want := []telemetry.Certificate{{Port: "etcd", Ends: first}, {Port: "zookeeper", Ends: second}, {Port: "peers", Ends: third}}
	if diff := cmp.Diff(want, set.Ends()); diff != "" {
		t.Error(diff)
	}
	if ends := new(Set).Ends(); len(ends) > 0 {
		t.Errorf("without TLS: %v", ends)
	}
}
