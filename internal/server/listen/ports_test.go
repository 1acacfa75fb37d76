package listen

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestClientPorts: an http and an https URL with the same address share a port, except port 0, which is a new one each
// time. Metrics with https use TLS.
func TestClientPorts(t *testing.T) {
	both := porttest.FreeAddress(t)
	own := certtest.Sign(t, &x509.Certificate{}, nil)
	p, err := Network{}.OpenPorts(config.Config{
		ListenClientURLs: []string{"http://127.0.0.1:0", "https://127.0.0.1:0", "http://" + both, "https://" + both}, ListenMetricsURLs: []string{"http://127.0.0.1:0", "https://127.0.0.1:0"}, ListenPeerURLs: []string{"http://127.0.0.1:0"},
	}, &tls.Config{Certificates: []tls.Certificate{own}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if len(p.Clients) != 2 || len(p.SecureClients) != 2 || p.Clients[0] == p.SecureClients[0] || p.Clients[1] != p.SecureClients[1] || len(p.Probes) != 2 || p.Peer == nil {
		t.Fatalf("the ports are %+v", p)
	}
	for i, l := range p.Probes {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if _, secure := server.(*tls.Conn); secure != (i == 1) {
			t.Errorf("port %d for metrics uses TLS: %v", i+1, secure)
		}
		client.Close()
		server.Close()
	}
}

// TestJoinedListenersEndTogether: both ports are closed with the joined one, once.
func TestJoinedListenersEndTogether(t *testing.T) {
	var parts [2]net.Listener
	for i := range parts {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		parts[i] = l
	}
	j := joinListeners(parts[0], parts[1])
	if err := j.Close(); err != nil {
		t.Error(err)
	}
	if err := j.Close(); err == nil {
		t.Error("it is closed twice")
	}
	for i, l := range parts {
		if conn, err := net.Dial("tcp", l.Addr().String()); err == nil {
			conn.Close()
			t.Errorf("port %d is still open", i+1)
		}
	}
}

// TestWebPorts: HTTP has the ports of --listen-client-http-urls for itself.
func TestWebPorts(t *testing.T) {
	web := porttest.FreeAddress(t)
	cfg, err := config.LoadEtcd([]string{"--listen-client-urls=http://" + porttest.FreeAddress(t), "--listen-client-http-urls=http://" + web, "--listen-peer-urls=http://" + porttest.FreeAddress(t)}, nil, os.ReadFile)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Network{}.OpenPorts(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if len(p.Clients) != 2 || len(p.Web) != 1 || p.Web[0].Addr().String() != web {
		t.Errorf("of %d ports, %d serve HTTP", len(p.Clients), len(p.Web))
	}
}

// TestPortForBoth: a port that is listed with and without TLS is opened once.
func TestPortForBoth(t *testing.T) {
	t.Parallel()
	address := porttest.FreeAddress(t)
	p, err := Network{}.OpenPorts(config.Config{
		ListenZooKeeper: []string{address}, ListenSecureZooKeeper: []string{address, "127.0.0.1:0"}, ListenPeerURLs: []string{"http://127.0.0.1:0", "https://127.0.0.1:0"},
	}, nil)
	servertest.Must(t, err)
	defer p.Close()
	if len(p.SecureZooKeeper) != 2 || p.SecureZooKeeper[1] != p.ZooKeeper[0] {
		t.Errorf("the ports are %v in clear text and %v with TLS", p.ZooKeeper, p.SecureZooKeeper)
	}
}

// TestJoinedListeners: the joined listener accepts from both listeners, and ends with Close.
func TestJoinedListeners(t *testing.T) {
	var parts [2]net.Listener
	for i := range parts {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		parts[i] = l
	}
	j := joinListeners(joinListeners(nil, parts[0]), parts[1])
	for _, l := range parts {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := j.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if server.RemoteAddr().String() != client.LocalAddr().String() {
			t.Errorf("accepted %v, want %v", server.RemoteAddr(), client.LocalAddr())
		}
		client.Close()
		server.Close()
	}
	if err := j.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
	if conn, err := j.Accept(); err == nil {
		t.Errorf("accepted %v after the end", conn.RemoteAddr())
	}
}

// flaky fails once to accept, as if there were no free descriptor.
type flaky struct {
	net.Listener
	failed sync.Once
}

func (f *flaky) Accept() (conn net.Conn, err error) {
	f.failed.Do(func() { err = syscall.EMFILE })
	if err != nil {
		return nil, err
	}
	return f.Listener.Accept()
}

// A joined listener continues after an error that passes.
func TestJoinedListenersGoOn(t *testing.T) {
	var parts [2]net.Listener
	for i := range parts {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		parts[i] = &flaky{Listener: l}
	}
	j := joinListeners(parts[0], parts[1])
	defer j.Close()
	defer time.AfterFunc(waittest.Deadline, func() { j.Close() }).Stop() // Only a failing test waits for it.
	for range parts {
		if _, err := j.Accept(); !errors.Is(err, syscall.EMFILE) {
			t.Fatalf("accept: %v, want the error of the listener", err)
		}
	}
	for _, l := range parts {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := j.Accept()
		if err != nil {
			t.Fatal(err)
		}
		server.Close()
	}
}

// If one port cannot be opened, all others are closed, and the result is empty.
func TestOpenPortsOrNone(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	free := porttest.FreeAddress(t)
	p, err := Network{}.OpenPorts(servertest.Load(t, "listen-client-urls=http://"+free, "listen-zookeeper="+taken.Addr().String()), nil)
	if err == nil || p.Clients != nil {
		t.Errorf("opened %v, %v", p, err)
	}
	l, err := net.Listen("tcp", free)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}
