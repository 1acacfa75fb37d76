package server

import (
	"net"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// foundingFlags returns the part of the configuration that founds a cluster.
func foundingFlags(cfg config.Config) cluster.Flags {
	if cfg.ByName() {
		cfg.InitialAdvertisePeerURLs = []string{nameURL(cfg.Name, cfg.InitialAdvertisePeerURLs)}
	}
	var members []string
	for _, m := range cfg.InitialCluster {
		if cfg.ByName() {
			m.PeerURLs = []string{nameURL(m.Name, m.PeerURLs)}
		}
		for _, u := range m.PeerURLs {
			members = append(members, m.Name+"="+u)
		}
	}
	return cluster.Flags{
		Name: cfg.Name, InitialCluster: strings.Join(members, ","), InitialClusterToken: cfg.InitialClusterToken,
		InitialAdvertisePeerURLs: strings.Join(cfg.InitialAdvertisePeerURLs, ","),
		AdvertiseClientURLs:      strings.Join(slices.DeleteFunc(slices.Clone(cfg.AdvertiseClientURLs), isSocket), ","),
		InitialObservers:         cfg.InitialObservers,
		Resolve:                  net.LookupHost,
	}
}

// isSocket reports whether a URL is that of a unix socket, which only this machine can reach.
func isSocket(url string) bool {
	_, is := config.SocketPath(url)
	return is
}
