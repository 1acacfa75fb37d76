// Package netaddr parses and compares the URLs and addresses of members.
package netaddr

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

var (
	errNoURL  = errors.New("expected at least one URL")
	errBadURL = errors.New("bad URL")
	// ErrDuplicateURL says that a list has a URL twice.
	ErrDuplicateURL = errors.New("duplicate URL")
)

// ParseURLs parses a comma-separated list of URLs, as in the --listen-*-urls and --*advertise-*-urls flags. It returns
// them sorted, with scheme and host in lower case. Each URL must be http://host:port or https://host:port with nothing
// after it, or that of a unix socket.
func ParseURLs(list string) ([]string, error) {
	if strings.TrimSpace(list) == "" {
		return nil, errNoURL
	}
	var urls []string
	for item := range strings.SplitSeq(list, ",") {
		u, err := ParseURL(strings.TrimSpace(item))
		if err != nil {
			return nil, err
		}
		urls = append(urls, u)
	}
	slices.Sort(urls)
	for i := 1; i < len(urls); i++ {
		if urls[i] == urls[i-1] {
			return nil, fmt.Errorf("%w: %s", ErrDuplicateURL, urls[i])
		}
	}
	return urls, nil
}

// ParseURL is ParseURLs for one URL.
func ParseURL(text string) (string, error) {
	bad := func(rule string) (string, error) {
		return "", fmt.Errorf("%w %q: %s", errBadURL, text, rule)
	}
	if file, is := Socket(text); is {
		if file == "" {
			return bad("write the file of the socket behind it")
		}
		return text, nil // Names of files are case-sensitive.
	}
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") {
		return bad("write http://host:port or https://host:port")
	}
	host, port, err := net.SplitHostPort(u.Host)
	if err != nil || host == "" || port == "" {
		return bad(`the address does not have the form "host:port"`)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return bad("the port is not a number from 1 to 65535")
	}
	if u.Path != "" {
		return bad("it must not contain a path, not even a slash")
	}
	if u.User != nil || u.RawQuery != "" || u.ForceQuery || u.Fragment != "" {
		return bad("only scheme, host and port are allowed")
	}
	return u.Scheme + "://" + strings.ToLower(u.Host), nil
}

// SameURLs reports whether two lists have the same URLs. It ignores their order, upper and lower case, and how an IP
// address is written. Ids are derived from the text of URLs, so ParseURLs must keep each spelling.
func SameURLs(a, b []string) bool { return slices.Equal(canonical(a), canonical(b)) }

// canonical returns URLs in one spelling and order.
func canonical(urls []string) (all []string) {
	for _, text := range urls {
		scheme, address, _ := strings.Cut(strings.ToLower(text), "://")
		if ip, err := netip.ParseAddrPort(address); err == nil {
			address = netip.AddrPortFrom(ip.Addr().Unmap(), ip.Port()).String()
		}
		if _, is := Socket(text); !is { // Names of files are case-sensitive.
			text = scheme + "://" + address
		}
		all = append(all, text)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Socket returns the file of a unix socket if that is what a URL names: unix://, or unixs:// with TLS.
func Socket(text string) (file string, is bool) {
	scheme, file, _ := strings.Cut(text, "://")
	return file, scheme == "unix" || scheme == "unixs"
}
