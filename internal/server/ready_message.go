package server

import (
	"fmt"
	"net"
	"slices"

	"github.com/okapi-kv/okapi/internal/admin/console"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/version"
)

// printReady logs that clients are served. For a person at a terminal, it also prints how to connect. A log in JSON is
// read by programs, so nothing else is printed there.
func (m *member) printReady(treePrefix string) {
	defer m.embedded.noteReady(m)
	// The text is the same as in etcd. Tests that run servers in containers wait for it.
	build := version.Build()
	m.Log.Info("ready to serve client requests", "version", build.Version, "revision", build.Revision)
	if m.Config.EnableV2 && treePrefix == "" {
		m.Log.Warn("--enable-v2 comes too late for /v2/keys, because this cluster was bootstrapped without it, or with --tree-prefix \"\": to have both, save a snapshot with etcdctl, restore it with etcdutl, and start with --enable-v2 from that; the snapshot omits znodes, so first save them with okapi export -r / --to FILE, and import that file afterwards")
	}
	if m.Config.Log().JSON {
		for _, l := range m.Ports.Clients {
			m.Log.Info("serving client traffic insecurely", "address", l.Addr().String())
		}
		for _, l := range m.Ports.SecureClients {
			m.Log.Info("serving client traffic securely", "address", l.Addr().String())
		}
		return
	}
	fmt.Fprintf(m.out, "okapi %s is ready: member %s, data in %s\n", build.Version, m.Config.Name, m.Directory.Path)
	for _, l := range m.Ports.Clients {
		fmt.Fprintf(m.out, "  etcd clients:       etcdctl --endpoints=%s get \"\" --prefix\n", clientURL(l.Addr()))
	}
	for _, l := range m.Ports.SecureClients {
		fmt.Fprintf(m.out, "  etcd clients:       etcdctl --endpoints=https://%s --cacert … get \"\" --prefix\n", reachable(l.Addr()))
	}
	for _, l := range m.Ports.ZooKeeper {
		fmt.Fprintf(m.out, "  ZooKeeper clients:  zkCli.sh -server %s ls /\n", reachable(l.Addr()))
	}
	for _, l := range m.Ports.SecureZooKeeper {
		fmt.Fprintf(m.out, "  ZooKeeper clients:  with TLS at %s\n", reachable(l.Addr()))
	}
	if base := m.browserURL(); base != "" && config.HasConsole(&m.Config) {
		fmt.Fprintf(m.out, "  web console:        %s%s\n", base, console.Path)
	}
	both := len(m.Ports.ZooKeeper)+len(m.Ports.SecureZooKeeper) > 0 && len(m.Ports.Clients)+len(m.Ports.SecureClients) > 0
	if both && treePrefix != "" {
		fmt.Fprintf(m.out, "  the znode /a is the key %s/a\n", treePrefix)
	}
}

// browserURL returns the first client URL that a browser on this machine can open, or "" if there is none.
func (m *member) browserURL() string {
	if i := slices.IndexFunc(m.Ports.Clients, isTCP); i >= 0 {
		return clientURL(m.Ports.Clients[i].Addr())
	}
	if i := slices.IndexFunc(m.Ports.SecureClients, isTCP); i >= 0 {
		return "https://" + reachable(m.Ports.SecureClients[i].Addr())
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
