package server

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/version"
)

// TestReadyMessage: the message names each port, with the address for clients on this machine.
func TestReadyMessage(t *testing.T) {
	open := func() (net.Listener, string) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l, l.Addr().String()
	}
	clients, a := open()
	secure, b := open()
	zooKeeper, c := open()
	secureZooKeeper, d := open()
	socket := t.TempDir() + "/s"
	atSocket, err := listen.OpenSocket(socket)
	if err != nil {
		t.Fatal(err)
	}
	defer atSocket.Close()
	var out, log bytes.Buffer
	m := member{Member: &boot.Member{Config: load(t, "name=n1"), Directory: cluster.Directory{Path: "/d"}, Log: slog.New(slog.NewTextHandler(&log, nil))}, out: &out}
	m.Ports = listen.Ports{Clients: []net.Listener{clients, atSocket}, SecureClients: []net.Listener{secure}, ZooKeeper: []net.Listener{zooKeeper}, SecureZooKeeper: []net.Listener{secureZooKeeper}}
	m.printReady("/tree")
	want := "okapi " + version.Version + " is ready: member n1, data in /d\n" +
		"  etcd clients:       etcdctl --endpoints=http://" + a + " get \"\" --prefix\n" +
		"  etcd clients:       etcdctl --endpoints=unix://" + socket + " get \"\" --prefix\n" +
		"  etcd clients:       etcdctl --endpoints=https://" + b + " --cacert … get \"\" --prefix\n" +
		"  ZooKeeper clients:  zkCli.sh -server " + c + " ls /\n" +
		"  ZooKeeper clients:  with TLS at " + d + "\n" +
		"  web console:        http://" + a + "/console/\n" +
		"  the znode /a is the key /tree/a\n"
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("it prints (-want +got):\n%s", diff)
	}
	m.Ports.Clients = []net.Listener{atSocket}
	if m.printReady("/tree"); !strings.Contains(out.String(), "web console:        https://"+b+"/console/\n") {
		t.Errorf("it does not name the console at the port with TLS:\n%s", &out)
	}
	out.Reset()
	m.Config = load(t, "console=false")
	if m.printReady("/tree"); strings.Contains(out.String(), "web console") {
		t.Errorf("it names a console that is off:\n%s", &out)
	}
	m.Config.LogFormat = "json"
	if m.printReady("/tree"); !strings.Contains(log.String(), `msg="serving client traffic securely" address=`+b+"\n") {
		t.Errorf("the log lacks the port with TLS:\n%s", &log)
	}
}

// TestGreeting: the printed commands work if a member listens at all interfaces. With a log in JSON, nothing else is
// printed.
func TestGreeting(t *testing.T) {
	everywhere, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer everywhere.Close()
	_, port, err := net.SplitHostPort(everywhere.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	for format, want := range map[string][]string{
		"text": {"--endpoints=http://127.0.0.1:" + port + " ", "-server 127.0.0.1:" + port + " "},
		"json": nil,
	} {
		var out, log bytes.Buffer
		m := member{Member: &boot.Member{Config: load(t, "log-format="+format), Log: slog.New(slog.NewTextHandler(&log, nil))}, out: &out}
		m.Ports.Clients, m.Ports.ZooKeeper = []net.Listener{everywhere}, []net.Listener{everywhere}
		m.printReady("")
		if told := strings.Contains(log.String(), `msg="serving client traffic insecurely" address=`+everywhere.Addr().String()); told != (want == nil) {
			t.Errorf("the log in %s says\n%s", format, &log)
		}
		for _, text := range want {
			if !strings.Contains(out.String(), text) {
				t.Errorf("it does not say %q:\n%s", text, &out)
			}
		}
		if want == nil && out.Len() > 0 {
			t.Errorf("beside a log in JSON it prints:\n%s", &out)
		}
		if m.Config.EnableV2 = true; strings.Contains(log.String(), "--enable-v2") {
			t.Errorf("without --enable-v2 the log says\n%s", &log)
		}
		if m.printReady(""); !strings.Contains(log.String(), "--enable-v2 comes too late") || !strings.Contains(log.String(), "omits znodes") {
			t.Errorf("in a cluster without keys for it the log says\n%s", &log)
		}
		for _, clients := range [][]net.Listener{{everywhere}, nil} { // Without etcd clients, keys are not mentioned.
			out.Reset()
			m.Ports.Clients = clients
			m.printReady("/zk")
			if told := strings.Contains(out.String(), "is the key /zk/a"); told != (want != nil && clients != nil) {
				t.Errorf("with %d ports for etcd clients it says:\n%s", len(clients), &out)
			}
		}
	}
}
