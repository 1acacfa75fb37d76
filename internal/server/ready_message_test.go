package server

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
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
	atSocket, err := openSocket(socket)
	if err != nil {
		t.Fatal(err)
	}
	defer atSocket.Close()
	var out, log bytes.Buffer
	m := member{cfg: load(t, "name=n1"), directory: cluster.Directory{Path: "/d"}, log: slog.New(slog.NewTextHandler(&log, nil)), out: &out}
	m.ports = ports{clients: []net.Listener{clients, atSocket}, secureClients: []net.Listener{secure}, zooKeeper: []net.Listener{zooKeeper}, secureZooKeeper: []net.Listener{secureZooKeeper}}
	m.files.settings.TreePrefix = "/tree"
	m.printReady()
	want := "okapi " + Version + " is ready: member n1, data in /d\n" +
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
	m.ports.clients = []net.Listener{atSocket}
	if m.printReady(); !strings.Contains(out.String(), "web console:        https://"+b+"/console/\n") {
		t.Errorf("it does not name the console at the port with TLS:\n%s", &out)
	}
	out.Reset()
	m.cfg = load(t, "console=false")
	if m.printReady(); strings.Contains(out.String(), "web console") {
		t.Errorf("it names a console that is off:\n%s", &out)
	}
	m.cfg.LogFormat = "json"
	if m.printReady(); !strings.Contains(log.String(), `msg="serving client traffic securely" address=`+b+"\n") {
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
		m := member{cfg: load(t, "log-format="+format), log: slog.New(slog.NewTextHandler(&log, nil)), out: &out}
		m.ports.clients, m.ports.zooKeeper = []net.Listener{everywhere}, []net.Listener{everywhere}
		m.printReady()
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
		if m.cfg.EnableV2 = true; strings.Contains(log.String(), "--enable-v2") {
			t.Errorf("without --enable-v2 the log says\n%s", &log)
		}
		if m.printReady(); !strings.Contains(log.String(), "--enable-v2 comes too late") {
			t.Errorf("in a cluster without keys for it the log says\n%s", &log)
		}
		m.files.settings.TreePrefix = "/zk"
		for _, clients := range [][]net.Listener{{everywhere}, nil} { // Without etcd clients, keys are not mentioned.
			out.Reset()
			m.ports.clients = clients
			m.printReady()
			if told := strings.Contains(out.String(), "is the key /zk/a"); told != (want != nil && clients != nil) {
				t.Errorf("with %d ports for etcd clients it says:\n%s", len(clients), &out)
			}
		}
	}
}
