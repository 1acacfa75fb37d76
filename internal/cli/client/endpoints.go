package client

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
)

// Addresses returns the endpoints.
func (c *Client) Addresses() []string {
	var all []string
	for _, one := range strings.Split(c.Endpoints, ",") {
		if one = strings.TrimSpace(one); one != "" {
			all = append(all, one)
		}
	}
	return all
}

// Reach returns the address of an endpoint, for callers that use another protocol than HTTP. secure is nil for clear
// text.
func (c *Client) Reach(endpoint string) (network, address string, secure *tls.Config) {
	endpoint = socketURL(endpoint)
	_, base := c.clientFor(endpoint)
	scheme, address, _ := strings.Cut(base, "://")
	if scheme == "https" {
		secure = c.http.Transport.(*http.Transport).TLSClientConfig.Clone()
	}
	if socket, is := config.SocketPath(endpoint); is {
		if secure != nil {
			secure.ServerName = "localhost"
		}
		return "unix", socket, secure
	}
	// A URL without a port has that of its scheme.
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(strings.Trim(address, "[]"), map[bool]string{false: "80", true: "443"}[secure != nil])
	}
	return "tcp", address, secure
}

// defaultPort is the port of an endpoint that has neither a port nor a scheme.
const defaultPort = "2379"

// clientFor returns the HTTP client for an endpoint, and the beginning of its URLs. An endpoint without a scheme uses
// TLS if files for TLS are given, as with etcdctl.
func (c *Client) clientFor(endpoint string) (client *http.Client, base string) {
	if c.IsForeign() {
		_, address, found := strings.Cut(endpoint, "://")
		if !found {
			address = endpoint
		}
		return c.http, "http://" + strings.TrimRight(address, "/")
	}
	endpoint = socketURL(endpoint)
	if socket, is := config.SocketPath(endpoint); is {
		transport := c.http.Transport.(*http.Transport).Clone()
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}
		client := *c.http
		client.Transport = transport
		if config.IsSecure(endpoint) {
			return &client, "https://localhost"
		}
		return &client, "http://localhost"
	}
	endpoint = strings.TrimRight(endpoint, "/")
	if strings.Contains(endpoint, "://") {
		return c.http, endpoint
	}
	if _, _, err := net.SplitHostPort(endpoint); err != nil {
		endpoint = net.JoinHostPort(strings.Trim(endpoint, "[]"), defaultPort)
	}
	if c.usesTLS() {
		return c.http, "https://" + endpoint
	}
	return c.http, "http://" + endpoint
}

// socketURL returns the URL of an endpoint that is the path of a socket, which may be relative. It returns any other
// endpoint as it is.
func socketURL(endpoint string) string {
	if strings.HasPrefix(endpoint, "/") || strings.HasSuffix(endpoint, ".sock") && !strings.Contains(endpoint, ":") {
		return "unix://" + endpoint
	}
	return endpoint
}
