package join

import (
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
)

// The servers of a ZooKeeper ensemble know each other by their numbers. Each server has the addresses in its own file,
// and may call itself 0.0.0.0 there. But the founders of a cluster must begin with the same state, and that has their
// peer URLs.
//
// So they begin with URLs whose hosts are the names of the servers ("server.1"). Each member looks up these names in
// its own file. As soon as the cluster serves, the members replace them by real URLs.

// namePort is the port in such URLs. The real port of a server may differ between its own file and the others.
const namePort = "2888"

// NameURL returns the URL with which a member begins if the others know it by its name.
func NameURL(name string, urls []string) string {
	scheme := "http://"
	if slices.ContainsFunc(urls, config.IsSecure) {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(name, namePort)
}

// NameOf returns the member whose name is the host of a URL, or nil.
func NameOf(cfg *config.Config, raw string) *config.Member {
	u, err := url.Parse(raw)
	if !cfg.ByName() || err != nil {
		return nil
	}
	i := slices.IndexFunc(cfg.InitialCluster, func(m config.Member) bool { return m.Name == u.Hostname() })
	if i < 0 {
		return nil
	}
	return &cfg.InitialCluster[i]
}

// ResolveNames returns the URLs at which this member can reach a member with these peer URLs. It drops a URL with the
// name of a server that is not in this member's file, because the name is not a host.
func ResolveNames(cfg *config.Config, urls []string) []string {
	var all []string
	for _, u := range urls {
		if m := NameOf(cfg, u); m != nil {
			all = append(all, m.PeerURLs...)
		} else if !cfg.ByName() || !IsNameURL(u) {
			all = append(all, u)
		}
	}
	return all
}

// IsNameURL reports whether the host of a URL is the name of a ZooKeeper server.
func IsNameURL(raw string) bool {
	u, err := url.Parse(raw)
	if err != nil || u.Port() != namePort {
		return false
	}
	_, is := ServerNumber(u.Hostname())
	return is
}

// ServerNumber returns the number in the name of a ZooKeeper server, such as server.3. It returns false for other
// names.
func ServerNumber(name string) (number uint64, is bool) {
	digits, is := strings.CutPrefix(name, "server.")
	number, err := strconv.ParseUint(digits, 10, 32)
	return number, is && err == nil
}
