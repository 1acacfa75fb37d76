package server

import (
	"fmt"
	"net"
	"slices"

	"github.com/okapi-kv/okapi/internal/admin/console"
	"github.com/okapi-kv/okapi/internal/config"
)

// printReady logs that clients are served. For a person at a terminal, it also prints how to connect. A log in JSON is
// read by programs, so nothing else is printed there.
func (m *member) printReady() {
	defer m.embedded.noteReady(m)
	// The text is the same as in etcd. Tests that run servers in containers wait for it.
	build := Build()
	m.log.Info("ready to serve client requests", "version", build.Version, "revision", build.Revision)
	if m.cfg.EnableV2 && m.files.settings.TreePrefix == "" {
		m.log.Warn("--enable-v2 comes too late for /v2/keys, because this cluster was founded without it, or with --tree-prefix \"\": to have both, save a snapshot with etcdctl, restore it with etcdutl, and start with --enable-v2 from that")
	}
	if m.cfg.Log().JSON {
		for _, l := range m.ports.clients {
			m.log.Info("serving client traffic insecurely", "address", l.Addr().String())
		}
		for _, l := range m.ports.secureClients {
			m.log.Info("serving client traffic securely", "address", l.Addr().String())
		}
		return
	}
	fmt.Fprintf(m.out, "okapi %s is ready: member %s, data in %s\n", build.Version, m.cfg.Name, m.directory.Path)
	for _, l := range m.ports.clients {
		fmt.Fprintf(m.out, "  etcd clients:       etcdctl --endpoints=%s get \"\" --prefix\n", clientURL(l.Addr()))
	}
	for _, l := range m.ports.secureClients {
		fmt.Fprintf(m.out, "  etcd clients:       etcdctl --endpoints=https://%s --cacert … get \"\" --prefix\n", reachable(l.Addr()))
	}
	for _, l := range m.ports.zooKeeper {
		fmt.Fprintf(m.out, "  ZooKeeper clients:  zkCli.sh -server %s ls /\n", reachable(l.Addr()))
	}
	for _, l := range m.ports.secureZooKeeper {
		fmt.Fprintf(m.out, "  ZooKeeper clients:  with TLS at %s\n", reachable(l.Addr()))
	}
	if base := m.browserURL(); base != "" && config.HasConsole(&m.cfg) {
		fmt.Fprintf(m.out, "  web console:        %s%s\n", base, console.Path)
	}
	both := len(m.ports.zooKeeper)+len(m.ports.secureZooKeeper) > 0 && len(m.ports.clients)+len(m.ports.secureClients) > 0
	if prefix := m.files.settings.TreePrefix; both && prefix != "" {
		fmt.Fprintf(m.out, "  the znode /a is the key %s/a\n", prefix)
	}
}

// browserURL returns the first client URL that a browser on this machine can open, or "" if there is none.
func (m *member) browserURL() string {
	if i := slices.IndexFunc(m.ports.clients, isTCP); i >= 0 {
		return clientURL(m.ports.clients[i].Addr())
	}
	if i := slices.IndexFunc(m.ports.secureClients, isTCP); i >= 0 {
		return "https://" + reachable(m.ports.secureClients[i].Addr())
	}
	return ""
}

func isTCP(l net.Listener) bool { return l.Addr().Network() == "tcp" }

func clientURL(a net.Addr) string {
	if a.Network() == "unix" {
		return "unix://" + a.String()
	}
	return "http://" + reachable(a)
}

// reachable returns the address at which a client on this machine reaches a listener. A listener for all interfaces has
// an address to which clients cannot connect.
func reachable(a net.Addr) string {
	if tcp, ok := a.(*net.TCPAddr); ok && tcp.IP.IsUnspecified() {
		return fmt.Sprintf("127.0.0.1:%d", tcp.Port)
	}
	return a.String()
}
