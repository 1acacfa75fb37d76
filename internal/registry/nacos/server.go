// Package nacos serves clients of Nacos: naming and configuration, over gRPC (2.x, 3.x) and the HTTP API of 1.x.
//
// # Idea
//
// The package stores nothing. An instance is an entry of okapi's registry, and lists come from the catalog. A
// configuration is a znode. Both transports decode a request into a call, and share naming.go and config.go.
//
// # Invariants
//
//   - Each request has a row in requests.go, and is checked with its own token.
//   - A closing connection removes only entries that name it, and none once the member has sent its client away.
//   - Nothing is queued for a slow client. It gets the newest state when it reads again.
package nacos

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/registry"
)

// Server serves the two ports.
type Server struct {
	*registry.Server
	options Options
	calls   map[string]route
	routes  map[string]httpRoute
}

// Options are what New needs. All must be set.
type Options struct {
	registry.Options
	HTTP, GRPC net.Listener
	TokenTTL   time.Duration
}

const protocol = services.ProtocolNacos

// New returns a server. It owns the listeners.
func New(o Options) *Server {
	return &Server{registry.New(protocol, o.Options), o, grpcRoutes(), httpRoutes()}
}

// Run serves until ctx ends or a port fails.
func (s *Server) Run(ctx context.Context) error {
	parts, ctx := errgroup.WithContext(ctx)
	calls, port := s.newGRPC(), s.options.GRPC
	context.AfterFunc(ctx, func() { _ = port.Close() }) // Clients that are sent away must not come back.
	parts.Go(func() error {
		if err := calls.Serve(s.Listener(port)); ctx.Err() == nil {
			return fmt.Errorf("serve --listen-nacos at %s: %w", port.Addr(), err)
		}
		return nil
	})
	parts.Go(func() error {
		defer calls.GracefulStop()
		defer calls.Stop()
		return s.RunHTTP(ctx, s.options.HTTP, s.serveHTTP)
	})
	return parts.Wait()
}

// link is a TCP connection. gRPC calls carry no id: they belong to the newest session of their link.
type link struct {
	*registry.Conn
	session atomic.Pointer[session]
	// hadSession keeps calls from waiting for a session that has ended. If Python's client reconnects while a call
	// waits, its listeners stop for good.
	hadSession atomic.Bool
}

// AuthType implements credentials.AuthInfo, which is how gRPC calls get their link.
func (*link) AuthType() string { return "insecure" }
