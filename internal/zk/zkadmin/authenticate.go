package zkadmin

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// refusal returns why a caller may not use a command; empty if it may. open says that the command is open to every
// caller. ZooKeeper answers every caller that reaches the port, even web pages that send requests through the browsers
// of their readers.
func (s *Server) refusal(open bool, r *http.Request) string {
	if host := hostname(r.Host); len(s.Hosts) > 0 && !slices.Contains(s.Hosts, "*") && !slices.Contains(s.Hosts, host) {
		return fmt.Sprintf("the host name %q is not in --host-whitelist", telemetry.Short(host))
	}
	if open {
		return ""
	}
	if !s.AllowRemote && !isLocal(r) {
		return "this command is answered on the server's own machine only: to allow it from elsewhere, set admin.serverAddress (--zookeeper-admin-everywhere)"
	}
	change := *r
	change.Method = http.MethodPost // A web page could not read the answer, but the command would run.
	if s.crossOrigin.Check(&change) != nil {
		return "pages of other web sites may not do this"
	}
	return ""
}

// isLocal reports whether a request comes from a program on this machine, for itself. It excludes requests through a
// proxy, which adds a header, and those of a web page whose host name leads here.
func isLocal(r *http.Request) bool {
	for _, proxied := range []string{"X-Forwarded-For", "Forwarded", "Via"} {
		if len(r.Header.Values(proxied)) > 0 {
			return false
		}
	}
	host := hostname(r.Host)
	_, noName := netip.ParseAddr(strings.Trim(host, "[]"))
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && from.Addr().Unmap().IsLoopback() && (noName == nil || strings.EqualFold(host, "localhost"))
}

// hostname returns the host of a Host header, without the port if it has one.
func hostname(header string) string {
	if host, _, err := net.SplitHostPort(header); err == nil {
		return host
	}
	return header
}

// admit authenticates the caller, and checks that it has all permissions on the root znode, as ZooKeeper requires. It
// returns nil if the caller may go on.
func (s *Server) admit(r *http.Request, caller *command.Caller) *answer {
	text := r.Header.Get("Authorization")
	if text == "" {
		return &answer{err: "Auth info is missing for the command", status: http.StatusUnauthorized}
	}
	scheme, proof, more := strings.Cut(strings.TrimRight(text, " "), " ")
	proven := false
	switch {
	case strings.Contains(proof, " "):
	case scheme == "digest" && more:
		caller.Identities, proven = s.Digests.Prove(nil, proof)
	case scheme == "ip": // A header such as X-Forwarded-For proves nothing.
		caller.Identities = auth.Origin(r.RemoteAddr)
		proven = caller.Identities != nil
	case scheme == "x509" && s.Certified != nil:
		caller.Identities = s.Certified(peerCertificates(r))
		proven = caller.Identities != nil
	}
	if !proven {
		return &answer{err: "Not authenticated", status: http.StatusUnauthorized}
	}
	allowed := false
	s.Member.Read(func(v state.View) {
		list, _, _ := v.ACL(&command.Caller{Protocol: command.Internal}, "/") // The root always exists.
		allowed = v.AllowsAll(caller, list)
	})
	if !allowed {
		return &answer{err: "Not authorized", status: http.StatusForbidden}
	}
	return nil
}
