package listen

import (
	"cmp"
	"net"
	"net/url"
	"slices"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// ServedPorts returns where a member listens, and whether clients there must prove who they are.
func ServedPorts(cfg *config.Config) (all []api.Listener) {
	add := func(who string, identified bool, urls ...string) {
		for _, u := range urls {
			if _, is := config.SocketPath(u); !is {
				all = append(all, api.Listener{For: who, Address: config.HostPort(u), TLS: config.IsSecure(u), Identified: identified && config.IsSecure(u)})
			}
		}
	}
	add("etcd", cfg.TrustedCAFile != "" || cfg.ClientCertAuth, cfg.ListenClientURLs...)
	if !cfg.IsStandalone() {
		add("peers", cfg.PeerTrustedCAFile != "", cfg.ListenPeerURLs...)
	}
	// Any client has an address, and the digest scheme accepts any password.
	schemes := cfg.ZooKeeperRequiredSchemes
	login := len(schemes) > 0 && !slices.Contains(schemes, "digest") && !slices.Contains(schemes, "ip")
	for _, a := range cfg.ListenZooKeeper {
		all = append(all, api.Listener{For: "zookeeper", Address: a, Identified: login})
	}
	for _, a := range cfg.ListenSecureZooKeeper {
		needs := login || cmp.Or(cfg.ZooKeeperClientAuth, "need") == "need"
		all = append(all, api.Listener{For: "zookeeper", Address: a, TLS: true, Identified: needs})
	}
	for _, a := range slices.Concat(cfg.ListenNacos, cfg.ListenConsul, cfg.ListenEureka) {
		all = append(all, api.Listener{For: "registry", Address: a})
	}
	if observers, _, ok := config.ObserverAddresses(cfg); ok {
		all = append(all, api.Listener{For: "observers", Address: observers})
	}
	if admin := &cfg.AdminServer; admin.Everywhere {
		isTLS := admin.TLS == config.AdminTLS
		all = append(all, api.Listener{For: "admin", Address: cfg.ListenZooKeeperAdmin, TLS: isTLS, Identified: isTLS && admin.ClientAuth})
	}
	return slices.DeleteFunc(all, func(d api.Listener) bool { _, _, err := net.SplitHostPort(d.Address); return err != nil })
}

// HostPorts returns the addresses in URLs. It drops unix sockets, which are files.
func HostPorts(urls []string) (all []string) {
	for _, u := range urls {
		if !IsSocket(u) {
			all = append(all, config.HostPort(u))
		}
	}
	return all
}

// IsSocket reports whether a URL is that of a unix socket, which only this machine can reach.
func IsSocket(url string) bool {
	_, is := config.SocketPath(url)
	return is
}

// IsUnspecified reports whether the host of a URL means all interfaces of a machine. Other machines cannot connect to
// such a URL.
func IsUnspecified(raw string) bool {
	u, err := url.Parse(raw)
	return err == nil && net.ParseIP(u.Hostname()).IsUnspecified()
}

// IsLocalURL reports whether only this machine can use a URL.
func IsLocalURL(raw string) bool {
	u, err := url.Parse(raw)
	return IsSocket(raw) || err == nil && netaddr.IsLocalHost(u.Hostname())
}
