package config

import (
	"net"
	"net/url"

	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// defaultPeerURL is the default of --listen-peer-urls.
const defaultPeerURL = "http://127.0.0.1:2380"

// derivedPeerURLs returns the peer URLs to listen on, derived from --initial-advertise-peer-urls. It is for a member
// without --listen-peer-urls: members on other machines cannot reach the default, which is loopback.
//
// For a host name, the member listens on all interfaces, because the machine itself may resolve the name to another
// address. The result is the default if a URL has no port or is local, or if it does not fit the TLS settings.
func (c *Config) derivedPeerURLs() []string {
	var all []string
	for _, text := range c.InitialAdvertisePeerURLs {
		u, err := url.Parse(text)
		if err != nil || u.Port() == "" || netaddr.IsLocalHost(u.Hostname()) || IsSecure(text) != (c.PeerCertFile != "" || c.PeerAutoTLS) {
			return c.ListenPeerURLs
		}
		if net.ParseIP(u.Hostname()) == nil {
			u.Host = "0.0.0.0:" + u.Port()
		}
		all = append(all, u.String())
	}
	return all
}
