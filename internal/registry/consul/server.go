// Package consul serves clients of Consul: services and their checks, KV, sessions and locks.
//
// # Idea
//
// There are no agents. The node of a request is the caller's IP address, so each member answers alike. A service is an
// entry of okapi's registry that has the statuses of its checks. One member at a time keeps these true (checker.go).
// A KV pair is a plain key, and a session is a lease (kv_pair.go). ADR 0049 has the reasons.
//
// # Invariants
//
//   - A report or probe that changes no status writes nothing, except the first output.
//   - The index of a response rises with each change of its content, deletions included.
//   - KV and sessions are linearizable, unless a request says stale.
package consul

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/probe"
)

// Server serves the port.
type Server struct {
	*registry.Server
	options Options
	routes  map[string]route
	counts  countCache
}

// Options are what New needs.
type Options struct {
	registry.Options
	Port       net.Listener
	Datacenter string
	Reach      probe.Reach
	// LacksLeases reports whether --max-leases is reached.
	LacksLeases func() bool
}

const protocol = services.ProtocolConsul

// New returns a server. It owns the listener.
func New(o Options) *Server {
	return &Server{Server: registry.New(protocol, o.Options), options: o, routes: routes()}
}

// Run serves until ctx ends or the port fails.
func (s *Server) Run(ctx context.Context) error {
	var checks sync.WaitGroup
	defer checks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	checks.Go(func() { s.runChecks(ctx) })
	return s.RunHTTP(ctx, s.options.Port, s.serve)
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) (string, error) {
	name, subject := s.routeOf(r.Method + " " + r.URL.Path)
	if r.Method == http.MethodGet && r.URL.Path == "/v1/kv" { // Consul redirects it.
		name = "GET /v1/kv/"
	}
	if name == "" {
		return registry.UnknownRequest, s.refuseUnknown(r)
	}
	if subject == "" && strings.HasSuffix(name, "/") && !strings.HasSuffix(name, "/kv/") { // In a script, a variable is not set.
		return name, registry.Invalid("%s needs a name or an ID at its end", r.URL.Path)
	}
	err := (&call{Server: s, w: w, r: r, subject: subject}).serve(r.Context(), name, s.routes[name])
	if admin.StatusOf(err) == http.StatusServiceUnavailable && !strings.Contains(name, "/agent/") {
		// Patroni and api.Lock retry only this status. From an agent, it makes Spring register again.
		err = registry.Refuse(http.StatusInternalServerError, "%v", err)
	}
	return name, err
}

// routeOf returns the name of a route, and the rest of the path. Keys and IDs have slashes, so nothing is cleaned.
func (s *Server) routeOf(request string) (name, subject string) {
	const nameBytesMax = 64
	for n := min(len(request), nameBytesMax); n > 0; n-- {
		if (n == len(request) || request[n-1] == '/') && s.routes[request[:n]].serve != nil {
			return request[:n], request[n:]
		}
	}
	return "", ""
}

func (s *Server) refuseUnknown(r *http.Request) error {
	for _, method := range []string{http.MethodPut, http.MethodGet} {
		if name, _ := s.routeOf(method + " " + r.URL.Path); name != "" {
			return registry.Refuse(http.StatusMethodNotAllowed, "%.20s is not allowed here: use %s", r.Method, method)
		}
	}
	return unsupported(r.Method + " " + r.URL.Path)
}

func unsupported(what string) error { return registry.Unsupported(protocol, what) }
