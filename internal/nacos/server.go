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
//   - A connection removes only entries that name it, and none once the member has sent its client away.
//   - Nothing is queued for a slow client. It gets the newest state when it reads again.
package nacos

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Server serves the two ports.
type Server struct {
	Options
	registry admin.Registry
	configs  *configWatches
	calls    map[string]route
}

// Options are what New needs. All must be set.
type Options struct {
	HTTP, GRPC net.Listener
	// Member has the state, the catalog and the logins.
	Member admin.Options
	// Serving is closed when the member lists services. Until then, connections are closed.
	Serving <-chan struct{}
	// NewWebServer returns a server with the limits of okapi's HTTP API, and its protection against other web pages.
	NewWebServer   func(http.Handler) *http.Server
	Budget         *budget.Budget
	ConnectionsMax int
	TokenTTL       time.Duration
	Metrics        *telemetry.Metrics
	Log            *slog.Logger
}

const (
	// drainTime is how long clients have to move when the member stops.
	drainTime = time.Second
	// leaderWait is how long a read waits for the leader. Clients give up after 3 s.
	leaderWait = time.Second
)

// New returns a server. It owns the listeners.
func New(o Options) *Server {
	return &Server{Options: o, registry: admin.NewRegistry(o.Member), configs: newConfigWatches(o.Member.Data), calls: grpcRoutes()}
}

// Run serves until ctx ends or a port fails.
func (s *Server) Run(ctx context.Context) error {
	parts, ctx := errgroup.WithContext(ctx)
	places, web, calls := s.Budget.Connections.Port(s.ConnectionsMax), s.newHTTP(), s.newGRPC()
	serve := func(run func(net.Listener) error, l net.Listener) error {
		if err := run(listener{l, places, s.Serving}); ctx.Err() == nil {
			return fmt.Errorf("serve Nacos clients at %s: %w", l.Addr(), err)
		}
		return nil
	}
	parts.Go(func() error { return serve(web.Serve, s.HTTP) })
	parts.Go(func() error { return serve(calls.Serve, s.GRPC) })
	s.configs.run(ctx, s.registry.IsCutOff)

	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTime)
	defer cancel()
	// These errors only say that clients are left, and they are cut off next.
	_ = errors.Join(s.GRPC.Close(), web.Shutdown(drain), wait.Until(drain, func() bool { return places.Clients() == 0 }), web.Close())
	calls.Stop()
	calls.GracefulStop()
	return parts.Wait()
}

// catchUp waits for what the cluster has acknowledged. Without a leader, reads go on with the member's state.
func (s *Server) catchUp(ctx context.Context) {
	if !s.registry.IsCutOff() {
		ctx, cancel := context.WithTimeout(ctx, leaderWait)
		defer cancel()
		_ = s.Member.Data.ReadIndex(ctx)
	}
}

// requireQuorum lets a write fail at once, so that its client has time to try another member.
func (s *Server) requireQuorum() error {
	if s.registry.IsCutOff() {
		return errors.New("this member has no contact with a quorum: try again, or use another member")
	}
	return nil
}

// listener gives each connection a place in the budget.
type listener struct {
	net.Listener
	places  *budget.Port
	serving <-chan struct{}
}

// Accept implements net.Listener. It returns a *link.
func (l listener) Accept() (net.Conn, error) {
	for {
		raw, err := ports.Accept(context.Background(), l.Listener, clock.Real{}, nil)
		if err != nil {
			return nil, err
		}
		if wait.IsClosed(l.serving) {
			conn := l.places.Accept(raw)
			return &link{Conn: conn, admit: sync.OnceValue(conn.Admit)}, nil
		}
		_ = raw.Close() // The client tries another member.
	}
}

// link is a TCP connection. gRPC calls carry no id: they belong to the newest session of their link.
type link struct {
	net.Conn
	admit   func() bool
	session atomic.Pointer[session]
	// hadSession keeps calls from waiting for a session that has ended. If Python's client reconnects while a call
	// waits, its listeners stop for good.
	hadSession atomic.Bool
}

// AuthType implements credentials.AuthInfo, which is how gRPC calls get their link.
func (*link) AuthType() string { return "insecure" }

var errTooManyClients = errors.New("there are too many client connections: see --max-client-connections, and the limit of open files")
