package client

import (
	"fmt"
	"net"
	"net/url"
	"slices"

	"github.com/okapi-kv/okapi/internal/config"
)

// IsLocal reports whether a URL or an address, used on any machine, leads to that machine itself.
func IsLocal(address string) bool {
	if _, is := config.SocketPath(socketURL(address)); is {
		return true
	}
	host := address
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		host = u.Hostname()
	} else if name, _, err := net.SplitHostPort(address); err == nil {
		host = name
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && (ip.IsLoopback() || ip.IsUnspecified())
}

// mayAsk refuses an endpoint that leads to this machine but comes from a member elsewhere. Members publish
// http://localhost:2379 if no address is set. The server at that address here may belong to another cluster, and would
// get the password.
func (c *Client) mayAsk(endpoint string) error {
	if IsLocal(endpoint) && !slices.ContainsFunc(c.Addresses(), IsLocal) {
		return fmt.Errorf("%s is a different server on each machine", endpoint)
	}
	return nil
}
