package conformance

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestWirePings checks pings in both directions, beside the real etcd: a client that pings, and a client that answers
// the server's pings or not.
func TestWirePings(t *testing.T) {
	harness.RequireEtcd(t, tools)
	for name, m := range map[string]*harness.Member{"etcd": harness.NewEtcd(t, tools), "okapi": harness.NewCluster(t, tools, 1).Members[0]} {
		t.Run(name, func(t *testing.T) {
			authority := harness.NewAuthority(t)
			authority.SecureClients(m)
			harness.Set(m, "--grpc-keepalive-interval", "1s")
			harness.Set(m, "--grpc-keepalive-timeout", "1s")
			m.Start()
			m.WaitReady()
			plain, err := net.Dial("tcp", m.Client)
			if err != nil {
				t.Fatal(err)
			}
			t.Run("too many", func(t *testing.T) { tooManyPings(t, plain) })
			t.Run("with TLS", func(t *testing.T) { pingAtWill(t, dialSecurely(t, m, authority)) })
			t.Run("of the server", func(t *testing.T) { serverPings(t, m) })
		})
	}
}

// greet begins a connection of HTTP/2.
func greet(t *testing.T, conn net.Conn) *http2.Framer {
	t.Helper()
	t.Cleanup(func() { conn.Close() })
	f := http2.NewFramer(conn, conn)
	_, err := io.WriteString(conn, http2.ClientPreface)
	if err := errors.Join(err, f.WriteSettings(), conn.SetDeadline(time.Now().Add(waittest.Deadline))); err != nil {
		t.Fatal(err)
	}
	return f
}

// dialSecurely connects to the member with a certificate.
func dialSecurely(t *testing.T, m *harness.Member, a *harness.Authority) net.Conn {
	t.Helper()
	own := a.Issue(pkix.Name{CommonName: "client"})
	cert, err := tls.LoadX509KeyPair(own.Cert, own.Key)
	if err != nil {
		t.Fatal(err)
	}
	pem, err := os.ReadFile(a.Cert)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	conn, err := tls.Dial("tcp", m.Client, &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{cert}, NextProtos: []string{"h2"}})
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// tooManyPings pings without a call. The server must close the connection with a reason.
func tooManyPings(t *testing.T, conn net.Conn) {
	f := greet(t, conn)
	for range 5 {
		if err := f.WritePing(false, [8]byte{1}); err != nil {
			t.Fatal(err)
		}
	}
	for {
		got, err := f.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		if away, ok := got.(*http2.GoAwayFrame); ok {
			if text := string(away.DebugData()); away.ErrCode != http2.ErrCodeEnhanceYourCalm || text != "too_many_pings" {
				t.Errorf("sent away with %v %q", away.ErrCode, text)
			}
			return
		}
	}
}

// pingAtWill pings without a call, and must get all answers.
func pingAtWill(t *testing.T, conn net.Conn) {
	f := greet(t, conn)
	const pings = 50
	for i := range pings {
		if err := f.WritePing(false, [8]byte{byte(i)}); err != nil {
			t.Fatal(err)
		}
	}
	for answered := 0; answered < pings; {
		got, err := f.ReadFrame()
		if err != nil {
			t.Fatalf("after %d answers: %v", answered, err)
		}
		switch got := got.(type) {
		case *http2.GoAwayFrame:
			t.Fatalf("sent away after %d answers: %v", answered, got)
		case *http2.PingFrame:
			if got.IsAck() {
				answered++
			}
		}
	}
}

// serverPings answers three pings of the server, and then no more. The connection must stay open as long as it answers.
func serverPings(t *testing.T, m *harness.Member) {
	conn, err := net.Dial("tcp", m.Client)
	if err != nil {
		t.Fatal(err)
	}
	f := greet(t, conn)
	for pings := 0; ; {
		got, err := f.ReadFrame()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("still connected after %d pings", pings)
		}
		if err != nil {
			if pings != 4 {
				t.Errorf("the connection ends after %d pings, want 4: %v", pings, err)
			}
			return
		}
		if ping, ok := got.(*http2.PingFrame); ok && !ping.IsAck() {
			if pings++; pings <= 3 {
				if err := f.WritePing(true, ping.Data); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}
