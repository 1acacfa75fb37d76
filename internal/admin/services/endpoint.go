package services

import (
	"cmp"
	"net"
	"strconv"
	"strings"
)

// Endpoint has the parts of an endpoint of an api.Instance.
type Endpoint struct {
	Scheme, Host string
	// Port is 0 if there is none, and the scheme implies none.
	Port uint16
}

// ParseEndpoint splits an endpoint. It returns false if the port is invalid.
func ParseEndpoint(text string) (e Endpoint, ok bool) {
	if scheme, _, is := strings.Cut(text, "://"); is {
		e.Scheme, text = strings.ToLower(scheme), addressOf(text)
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"), map[string]string{"http": "80", "https": "443"}[e.Scheme]
	}
	n, err := strconv.ParseUint(cmp.Or(port, "0"), 10, 16)
	e.Host, e.Port = host, uint16(n)
	return e, err == nil
}
