package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// TestQuorumTLS: okapi accepts the certificate of a ZooKeeper's server only if that is trusted, and for its host. Many
// have a common name only, because ZooKeeper's documentation makes them so.
func TestQuorumTLS(t *testing.T) {
	named := func(name string, hosts ...string) tls.Certificate {
		return certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: hosts}, nil)
	}
	own := named("okapi")
	for _, c := range []struct {
		name, host string
		server     tls.Certificate
		trusted    bool
		want       string
	}{
		{"a common name", "localhost", named("localhost"), true, ""},
		{"a host name", "localhost", named("zk1", "localhost"), true, ""},
		{"the address of a host name", "127.0.0.1", named("zk1", "localhost"), true, ""},
		{"another common name", "localhost", named("zk1.invalid"), true, "is not for localhost"},
		{"a common name beside other host names", "localhost", named("localhost", "zk1.invalid"), true, "is not for localhost"},
		{"not trusted", "localhost", named("localhost"), false, "unknown authority"},
	} {
		trusted := own
		if c.trusted {
			trusted = c.server
		}
		folder := t.TempDir()
		a := &config.FollowAccess{KeyStore: filepath.Join(folder, "own.pem"), TrustStore: filepath.Join(folder, "trusted.pem")}
		key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
		if err != nil {
			t.Fatal(err)
		}
		for name, blocks := range map[string][]pem.Block{
			a.KeyStore:   {{Type: "CERTIFICATE", Bytes: own.Certificate[0]}, {Type: "PRIVATE KEY", Bytes: key}},
			a.TrustStore: {{Type: "CERTIFICATE", Bytes: trusted.Certificate[0]}},
		} {
			var text []byte
			for i := range blocks {
				text = append(text, pem.EncodeToMemory(&blocks[i])...)
			}
			if err := os.WriteFile(name, text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		err = connectTLS(t, a, c.host, &tls.Config{Certificates: []tls.Certificate{c.server}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: certtest.Pool(own)})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// connectTLS connects to a server that a test plays.
func connectTLS(t *testing.T, a *config.FollowAccess, host string, settings *tls.Config) error {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", settings)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_, _ = conn.Write([]byte("x")) // An error shows at the other end.
			_ = conn.Close()
		}
	}()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	address := net.JoinHostPort(host, port)
	o := connectionsTo(&config.Config{Follow: *a}, zooKeeperTimeout, slog.New(slog.DiscardHandler))
	raw, err := o.Dial(context.Background(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	conn, err := o.StartTLS(t.Context(), raw, address)
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return err
}
