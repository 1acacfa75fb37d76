// Package eureka serves clients of Eureka: registration, heartbeats, status overrides, and full and delta lists, in
// JSON and XML.
//
// # Idea
//
// An instance is an entry of okapi's registry, with a lease that each heartbeat renews. Lists come from the catalog. A
// delta is the difference between the lists that this member has seen (delta.go).
//
// # Invariants
//
//   - A list and its hash code are from one state, and have only what the caller may read.
//   - 404 makes a client register again. So only a member with a quorum gives it to a heartbeat.
package eureka

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/registry"
)

// Server serves the port.
type Server struct {
	*registry.Server
	port   net.Listener
	routes map[string]route
	deltas deltas
}

const protocol = services.ProtocolEureka

// New returns a server. It owns the listener.
func New(port net.Listener, o registry.Options) *Server {
	return &Server{Server: registry.New(protocol, o), port: port, routes: routes(), deltas: deltas{byViewer: map[string]*delta{}}}
}

// Run serves until ctx ends or the port fails.
func (s *Server) Run(ctx context.Context) error { return s.RunHTTP(ctx, s.port, s.serve) }

// call is one request.
type call struct {
	*Server
	w      http.ResponseWriter
	r      *http.Request
	caller command.Caller
	// name and id are NAME and ID of the route.
	name, id string
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) (name string, err error) {
	c := &call{Server: s, w: w, r: r}
	name = c.readPath()
	route, isKnown := s.routes[name]
	if !strings.Contains(name, " /eureka") {
		return registry.UnknownRequest, registry.Refuse(http.StatusNotFound, "the service URL must end with /eureka/")
	}
	if !isKnown {
		return registry.UnknownRequest, registry.Unsupported(protocol, r.Method+" "+r.URL.Path)
	}
	login := registry.Login{Advice: "put USER:PASSWORD@ of an etcd user into the service URL"}
	login.User, login.Password, _ = r.BasicAuth()
	if c.caller, err = s.Identify(r.Context(), name, route.Request, r.RemoteAddr, login); admin.StatusOf(err) == http.StatusForbidden {
		w.Header().Set("WWW-Authenticate", `Basic realm="okapi"`)
		return name, registry.Refuse(http.StatusUnauthorized, "%v", err)
	}
	if err != nil {
		return name, err
	}
	if err = route.serve(c, r.Context()); admin.StatusOf(err) == http.StatusNotFound {
		w.Header().Set("Okapi-Error", err.Error()) // Clients may try to decode a body as an instance.
		err = registry.Refuse(http.StatusNotFound, "")
	}
	return name, err
}

// readPath sets name and id, and returns the name of the route. Clients add and double slashes.
func (c *call) readPath() string {
	parts := strings.FieldsFunc(c.r.URL.EscapedPath(), func(r rune) bool { return r == '/' })
	if len(parts) > 1 && parts[1] == "v2" {
		parts = slices.Delete(parts, 1, 2)
	}
	route := func() string { return c.r.Method + " /" + strings.Join(parts, "/") }
	take := func(i int, placeholder string) (text string) {
		if i < len(parts) {
			text, _ = url.PathUnescape(parts[i]) // It was parsed before.
			parts[i] = placeholder
		}
		return text
	}
	if route() != deltaRoute {
		c.name, c.id = take(2, "NAME"), take(3, "ID")
	}
	return route()
}
