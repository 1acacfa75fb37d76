package transport

import (
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// hostsOf returns the hosts of all well-formed addresses.
func hostsOf(addresses []string) []string {
	var hosts []string
	for _, a := range addresses {
		if target, err := parseAddress(a); err == nil {
			hosts = append(hosts, target.host)
		}
	}
	return hosts
}

// target is one address in parts.
type target struct {
	network  string // "tcp" or "unix"
	scheme   string // "http", "https", or "" for a plain host:port
	host     string // without the brackets of IPv6; localhost for a unix socket
	hostPort string // the path for a unix socket
}

func parseAddress(address string) (target, error) {
	if file, is := netaddr.Socket(address); is && file != "" {
		scheme := "http"
		if strings.HasPrefix(address, "unixs:") {
			scheme = "https"
		}
		return target{network: "unix", scheme: scheme, host: "localhost", hostPort: file}, nil
	}
	t := target{network: "tcp", hostPort: address}
	if strings.Contains(address, "://") {
		u, err := url.Parse(address)
		if err != nil || (u.Scheme != "http" && u.Scheme != "https") || strings.Trim(u.Path, "/") != "" {
			return t, fmt.Errorf("%w: %q", errAddress, address)
		}
		t.scheme, t.hostPort = u.Scheme, u.Host
	}
	host, port, err := net.SplitHostPort(t.hostPort)
	if err != nil || host == "" || port == "" {
		return t, fmt.Errorf("%w: %q", errAddress, address)
	}
	t.host = host
	return t, nil
}

// joinURLs returns the URLs as the text for a hello. It drops URLs that do not fit: they only help peers that do not
// know this member yet.
func joinURLs(urls []string) string {
	var text strings.Builder
	for _, u := range urls {
		if strings.Contains(u, "\n") || text.Len()+1+len(u) > helloURLBytesMax {
			continue
		}
		if text.Len() > 0 {
			text.WriteByte('\n')
		}
		text.WriteString(u)
	}
	return text.String()
}
