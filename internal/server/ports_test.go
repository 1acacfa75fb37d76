package server

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// TestClientPorts: an http and an https URL with the same address share a port, except port 0, which is a new one each
// time. Metrics with https use TLS.
func TestClientPorts(t *testing.T) {
	both := freeAddress(t)
	own := certtest.Sign(t, &x509.Certificate{}, nil)
	p, err := Network{}.openPorts(config.Config{
		ListenClientURLs: []string{"http://127.0.0.1:0", "https://127.0.0.1:0", "http://" + both, "https://" + both}, ListenMetricsURLs: []string{"http://127.0.0.1:0", "https://127.0.0.1:0"}, ListenPeerURLs: []string{"http://127.0.0.1:0"},
	}, &tls.Config{Certificates: []tls.Certificate{own}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	if len(p.clients) != 2 || len(p.secureClients) != 2 || p.clients[0] == p.secureClients[0] || p.clients[1] != p.secureClients[1] || len(p.probes) != 2 || p.peer == nil {
		t.Fatalf("the ports are %+v", p)
	}
	for i, l := range p.probes {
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

// TestUsersOfTheJAASFile: the users who log in by SASL are read before the ports are opened.
func TestUsersOfTheJAASFile(t *testing.T) {
	file := writeFile(t, filepath.Join(t.TempDir(), "jaas.conf"), readFile(t, "../config/testdata/jaas.conf"))
	m := &member{cfg: load(t, "zookeeper-jaas-file="+file, "listen-client-urls=", "listen-zookeeper="+freeAddress(t), "listen-peer-urls=http://127.0.0.1:0")}
	if err := m.openPorts(); err != nil || m.accounts == nil || !m.accounts.Has("ann") || len(m.ports.zooKeeper) != 1 {
		t.Errorf("%v: the users are %+v", err, m.accounts)
	}
	m.ports.close()
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	m.ports = ports{}
	if err := m.openPorts(); err == nil || !strings.HasPrefix(err.Error(), "--zookeeper-jaas-file: ") || m.ports.zooKeeper != nil {
		t.Errorf("the file is gone: %v, and the ports are %+v", err, m.ports)
	}
}

// TestSocketLeavesFiles: a file that is no socket is not removed to make room for one.
func TestSocketLeavesFiles(t *testing.T) {
	file := writeIn(t, "notes")
	if _, err := openSocketOf("listen-peer-urls", file); err == nil || !strings.HasPrefix(err.Error(), "--listen-peer-urls: "+file+" cannot be opened: name a file in a folder where this user can write") {
		t.Errorf("a socket in the place of a file: %v", err)
	}
	if text, err := os.ReadFile(file); string(text) != "x" {
		t.Errorf("the file is %q, %v", text, err)
	}
	l, err := openOwnSocket(filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if info, err := os.Stat(l.Addr().String()); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others may open the socket: %v, %v", info.Mode(), err)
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
	web := freeAddress(t)
	cfg, err := config.LoadEtcd([]string{"--listen-client-urls=http://" + freeAddress(t), "--listen-client-http-urls=http://" + web, "--listen-peer-urls=http://" + freeAddress(t)}, nil, os.ReadFile)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Network{}.openPorts(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	if len(p.clients) != 2 || len(p.web) != 1 || p.web[0].Addr().String() != web {
		t.Errorf("of %d ports, %d serve HTTP", len(p.clients), len(p.web))
	}
}
