package etcd

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	grpchealth "google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/etcd/recipepb"
	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/rounds"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Options configure a Server. A comment that ends with a value names the default for zero.
type Options struct {
	// Listeners are the client ports without TLS, and Secure those with TLS. A listener in both takes either. Probes
	// are ports that only serve metrics and health checks, over HTTP. The server owns them all: Run closes them.
	Listeners, Secure, Probes []net.Listener
	// Web are those client ports that serve HTTP. If there are none, all do. All ports serve health checks and Admin.
	Web []net.Listener
	// TLS is the configuration of the ports in Secure. Its NextProtos must be ApplicationProtocols.
	TLS *tls.Config
	// Listing is closed when the member lists services. That can be before it serves. It may be nil.
	Listing <-chan struct{}
	// Serving is closed when the member starts to serve clients; nil if it serves from the start. Until then calls
	// wait, and HTTP requests about the member's health get the reason from NotServingReason.
	Serving          <-chan struct{}
	NotServingReason func() string
	// IsStalled reports whether the keys are a copy that misses the changes of its source. It may be nil.
	IsStalled func() bool
	// Replica is the member that the server works on.
	Replica Replica
	// Authenticator identifies callers.
	Authenticator *auth.Authenticator
	// Maintenance is the same member, for the calls of the service Maintenance.
	Maintenance Maintenance
	// Members is the same member, for membership changes.
	Members Members
	// Admin serves HTTP requests under /okapi/; nil for none.
	Admin http.Handler
	// Console serves the web console under /console/; nil if it is off.
	Console http.Handler
	// Gateway turns on the JSON form of the API, under /v3/.
	Gateway bool
	// V2 turns on etcd's version 2 API, under /v2/.
	V2 bool
	// Profiles turns on profiles of the member, under /debug/pprof/.
	Profiles bool
	// Origins are the web pages whose scripts may read HTTP answers, such as "http://console.example:8080". None or "*"
	// allows all.
	Origins []string
	// Hosts are the host names that clients without TLS may use for this server. None or "*" allows all.
	Hosts []string
	// Proxies are the proxies whose X-Forwarded-For is trusted.
	Proxies auth.Proxies
	// Metrics has the server's counters, and is what /metrics shows. nil gives the server its own.
	Metrics *telemetry.Metrics

	// Leases keeps leases alive.
	Leases Leases

	// MaxRequestBytes limits what a request adds to the log, in bytes of etcd's encoding. It is also the size that
	// chunks of a RangeStream aim at. 1.5 MiB, etcd's max-request-bytes.
	MaxRequestBytes int
	// MaxTxnOps limits the longest list of a txn. 128, etcd's max-txn-ops.
	MaxTxnOps int
	// MaxConnections limits client connections. A connection above the limit is counted and refused, after its first
	// bytes have shown its protocol. 65536.
	MaxConnections int
	// Audit logs a change that did not become a command: it was refused before, or it moves the leader. fields are
	// names and values, the operation first. nil logs nothing.
	Audit func(who command.Caller, err error, fields ...string)
	// Budget limits what all clients of the member can use of it. nil gives the server its own.
	Budget *budget.Budget
	// MaxConcurrentStreams limits the running calls of one connection, with its watches and keep-alives. Further calls
	// wait at the client. Unlimited, as etcd's max-concurrent-streams.
	MaxConcurrentStreams uint32
	// KeepaliveMinTime is the shortest time between two pings of a client. KeepaliveInterval is how long a client may
	// be silent before it is pinged, and KeepaliveTimeout how long it has to answer. 5 s, 2 h and 20 s, as in etcd.
	KeepaliveMinTime, KeepaliveInterval, KeepaliveTimeout time.Duration
	// MaxLearners limits the learners that the cluster may have at a time. 1, etcd's max-learners.
	MaxLearners int
	// StrictReconfig also applies the rules of etcd's --strict-reconfig-check to membership changes.
	StrictReconfig bool
	// MinLeaseTTL is the shortest TTL of a lease, in seconds. Shorter ones are raised to it. 2: etcd's one and a half
	// election timeouts.
	MinLeaseTTL int64
	// RequestTimeout limits how long a request waits for consensus. 7 s: etcd's five seconds plus two of its election
	// timeouts.
	RequestTimeout time.Duration
	// WatchProgressInterval is how long a watch without events waits for a progress notification, if it asked for them.
	// 10 min, etcd's watch-progress-notify-interval.
	WatchProgressInterval time.Duration
	// MaxWatchesPerStream limits the watches of one stream; most clients have one stream. A watch with long keys counts
	// as several, see docs/compat/etcd.md. 100,000.
	MaxWatchesPerStream int
	// ElectionTimeout is how long members wait for a heartbeat before they campaign. After three of them without a
	// leader, streams that require one end. 1 s.
	ElectionTimeout time.Duration
	// HandshakeTimeout limits each step of a new connection until its protocol is known. 10 s.
	HandshakeTimeout time.Duration
	// DrainTimeout limits how long Run waits for running calls when it stops. 5 s.
	DrainTimeout time.Duration
	// Workers is the number of idle goroutines kept for calls, because their stacks have grown already. 1024.
	Workers int

	// Clock is for the deadlines of handshakes, the checks for a leader, progress notifications and measured times.
	// RequestTimeout and DrainTimeout use the real clock. The real clock.
	Clock clock.Clock
	// Random is the source of lease ids. crypto/rand.
	Random io.Reader
	// Logger gets messages for the operator. nil logs nothing.
	Logger *slog.Logger
}

const defaultHandshakeTimeout = 10 * time.Second

// withDefaults replaces zero values by their defaults.
func (o Options) withDefaults() Options {
	invariant.Assert(len(o.Secure) == 0 || o.TLS != nil, "a port with TLS has certificates")
	invariant.Assert(o.Replica != nil && o.Authenticator != nil && o.Leases != nil && o.Maintenance != nil, "the etcd server has a replica behind it")
	setDefault(&o.MaxRequestBytes, 3<<19)
	setDefault(&o.MaxTxnOps, 128)
	setDefault(&o.MaxConnections, 1<<16)
	setDefault(&o.MaxConcurrentStreams, math.MaxUint32)
	setDefault(&o.KeepaliveMinTime, 5*time.Second)
	setDefault(&o.KeepaliveInterval, 2*time.Hour)
	setDefault(&o.KeepaliveTimeout, 20*time.Second)
	setDefault(&o.MaxLearners, 1)
	setDefault(&o.MinLeaseTTL, 2)
	setDefault(&o.RequestTimeout, 7*time.Second)
	setDefault(&o.WatchProgressInterval, 10*time.Minute)
	setDefault(&o.MaxWatchesPerStream, 100_000)
	setDefault(&o.ElectionTimeout, time.Second)
	setDefault(&o.HandshakeTimeout, defaultHandshakeTimeout)
	setDefault(&o.DrainTimeout, drainTimeout)
	setDefault(&o.Workers, 1024)
	if o.Serving == nil {
		opened := make(chan struct{})
		close(opened)
		o.Serving = opened
	}
	if o.Budget == nil {
		o.Budget = budget.New(budget.Options{})
	}
	if o.Clock == nil {
		o.Clock = clock.Real{}
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = telemetry.NewMetrics(telemetry.Labels{})
	}
	return o
}

// setDefault sets a field to its default if it is zero.
func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Server is the etcd protocol server of one member.
type Server struct {
	options  Options
	ports    []ports.Port
	front    *front
	gateway  http.Handler // nil if not served
	grpc     *rpc.Server
	health   *grpchealth.Server
	http     *http.Server
	probes   *http.Server // for the ports in Probes
	overflow *http.Server // answers health checks on client ports above the connection limit
	// draining is closed when the server stops; streams that would never end by themselves end then.
	draining chan struct{}
	watch    *watchServer
	leader   *leaderWatch
	serving  *servingWait
	leases   *leaseServer
	direct   *direct
}

// New makes a server. It owns the listeners of o from then on. It accepts nothing before Run.
func New(o Options) *Server {
	o = o.withDefaults()
	kv := &kvServer{
		scans:           o.Budget.Scans,
		sharedScans:     newScanPlaces(),
		replica:         o.Replica,
		authn:           o.Authenticator,
		maxRequestBytes: o.MaxRequestBytes,
		maxTxnOps:       o.MaxTxnOps,
		minLeaseTTL:     o.MinLeaseTTL,
		random:          o.Random,
		requestTimeout:  o.RequestTimeout,
		metrics:         o.Metrics,
		clock:           o.Clock,
		audit:           o.Audit,
	}
	leader := newLeaderWatch(o)
	serving := newServingWait(&o)
	// the message is etcd's
	refusals := telemetry.NewRefusals(o.Logger, "rejected connection on client endpoint", o.Clock.Now, o.Metrics.EtcdRefused)
	counted := &calls{
		guard: &callGuard{
			replica:  o.Replica,
			authn:    o.Authenticator,
			leader:   leader,
			serving:  serving,
			metrics:  o.Metrics,
			requests: Requests(),
			audit:    o.Audit,
		},
		clock: o.Clock,
	}
	draining := make(chan struct{})
	var addr net.Addr
	if all := slices.Concat(o.Listeners, o.Secure, o.Probes); len(all) > 0 {
		addr = all[0].Addr()
	}
	server, pages := newGRPC(o, counted, serving.ready), &probes{
		kv:       kv,
		admin:    o.Admin,
		console:  o.Console,
		metrics:  o.Metrics,
		log:      o.Logger,
		profiles: o.Profiles,
	}
	if o.Gateway {
		pages.gateway = newGateway(o, server.Local(), serving)
	}
	if o.V2 {
		pages.v2 = newV2(o, kv, server.Local()).handler()
	}
	s := &Server{
		options: o,
		gateway: pages.gateway,
		ports:   ports.Of(o.Listeners, o.Secure),
		front: &front{
			grpc:      newHandoff(addr),
			http:      newHandoff(addr),
			health:    newHandoff(addr),
			clients:   o.Budget.Connections.Port(o.MaxConnections),
			handshake: o.HandshakeTimeout,
			clock:     o.Clock,
			log:       o.Logger,
			tls:       o.TLS,
			refusals:  refusals,
		},
		grpc:     server,
		health:   grpchealth.NewServer(), // the service "" is SERVING
		http:     newHTTP(o, untilServing{serving, newAccess(&o, refusals, pages.handler())}),
		probes:   newHTTP(o, untilServing{serving, pages.healthHandler()}),
		overflow: newHTTP(o, untilServing{serving, newAccess(&o, refusals, healthOnly(pages.healthHandler(), refusals))}),

		watch:    newWatchServer(o, draining),
		leader:   leader,
		serving:  serving,
		draining: draining,
	}
	s.overflow.SetKeepAlivesEnabled(false)
	s.grpc.ServeWeb(s.http)
	s.register(kv)
	counted.resolve(s.grpc.GetServiceInfo(), o.Metrics)
	s.direct = &direct{calls: counted, kv: kv, rounds: rounds.New(func(e *directCall) bool { return e.call.Done() })}
	s.direct.serve(s.grpc)
	return s
}

// register adds the services to the gRPC server. Calls of other services get Unimplemented.
func (s *Server) register(kv *kvServer) {
	o := &s.options
	s.grpc.RegisterService(kv.service(pb.KV_ServiceDesc), kv)
	pb.RegisterClusterServer(s.grpc, &clusterServer{kv: kv, members: o.Members, maxLearners: o.MaxLearners, strict: o.StrictReconfig})
	pb.RegisterMaintenanceServer(s.grpc, &maintenanceServer{
		kv: kv, maintenance: o.Maintenance, metrics: o.Metrics, clock: o.Clock, walking: make(chan struct{}, 1),
	})
	pb.RegisterAuthServer(s.grpc, &authServer{kv: kv, authn: o.Authenticator, log: o.Logger})
	pb.RegisterWatchServer(s.grpc, s.watch)
	s.leases = &leaseServer{
		kv: kv, leases: o.Leases, draining: s.draining,
	}
	s.grpc.RegisterService(kv.service(pb.Lease_ServiceDesc), s.leases)
	queues := &lockQueues{kv: kv, watch: s.watch}
	recipepb.RegisterLockServer(s.grpc, &lockServer{lockQueues: queues})
	recipepb.RegisterElectionServer(s.grpc, &electionServer{lockQueues: queues})
	healthpb.RegisterHealthServer(s.grpc, healthService{s.health, s.serving, s.draining})
	registerReflection(untilDrain{s.grpc, s.draining})
}

// The limits of etcd's gRPC server (server/embed/config.go, server/config/config.go).
const (
	// receiveOverheadBytes is how much larger a message may be than the limit of a request. So a request slightly above
	// the limit gets etcd's error, not gRPC's.
	receiveOverheadBytes = 512 << 10
)

// headerListBytesMax limits the metadata of a call. It is net/http's default; gRPC's would be 16 MiB.
const headerListBytesMax = 1 << 20

// newGRPC makes the gRPC server, with etcd's limits.
func newGRPC(o Options, counted *calls, ready <-chan struct{}) *rpc.Server {
	return rpc.NewServer(rpc.Options{
		Credentials:       connCredentials{insecure.NewCredentials(), o.Proxies},
		Codec:             codec{o.Metrics},
		Unary:             counted.unary,
		Stream:            counted.stream,
		MessageBytesMax:   o.MaxRequestBytes + receiveOverheadBytes,
		HeaderBytesMax:    headerListBytesMax,
		StreamsMax:        o.MaxConcurrentStreams,
		HandshakeTimeout:  o.HandshakeTimeout,
		PingMin:           o.KeepaliveMinTime,
		KeepaliveInterval: o.KeepaliveInterval,
		KeepaliveTimeout:  o.KeepaliveTimeout,
		ReadMeta:          counted.readMeta,
		CallTimeout:       o.RequestTimeout,
		TimeoutError:      rpctypes.ErrGRPCTimeout,
		Workers:           o.Workers,
		Memory:            o.Budget.Memory,
		Ready:             ready,
		Clock:             clock.Real{}, // sockets only know the real clock
		Logger:            o.Logger,
	})
}

// The limits of the HTTP server. Its requests have small bodies or none.
const (
	httpIdleTimeout    = 2 * time.Minute
	httpHeaderBytesMax = 64 << 10
)

// newHTTP makes the HTTP server.
func newHTTP(o Options, next http.Handler) *http.Server {
	// Handlers wait for consensus, and net/http reads the connection meanwhile to see it end. No timeout may end before
	// that.
	exchange := o.RequestTimeout + o.HandshakeTimeout
	return o.Budget.Memory.Serve(&http.Server{
		Handler:           failStop{next},
		ReadHeaderTimeout: o.HandshakeTimeout,
		ReadTimeout:       exchange,
		WriteTimeout:      exchange,
		IdleTimeout:       httpIdleTimeout,
		MaxHeaderBytes:    httpHeaderBytesMax,
		ConnContext:       withCommonName,
		ErrorLog:          slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
	})
}

// Run serves until ctx is done. Then it accepts nothing more, ends watches, and waits for other running calls until the
// drain timeout, after which it cancels them. It returns nil when all its goroutines have ended. An error means that a
// port can no longer be served. Call it once.
func (s *Server) Run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var parts sync.WaitGroup
	run := func(part func() error) {
		parts.Go(func() {
			if err := part(); err != nil {
				stop(&partError{err})
			}
		})
	}
	run(func() error { return s.serving.runReady(ctx) })
	run(s.runGRPC)
	run(func() error { return runHTTP(s.http, s.front.http) })
	run(func() error { return runHTTP(s.overflow, s.front.health) })
	probeConns := s.options.Budget.Connections.Port(0)
	for _, l := range s.options.Probes {
		run(func() error { return runHTTP(s.probes, probeConns.Listener(l)) })
	}
	run(func() error { return s.watch.hub.runHub(ctx) })
	run(func() error { return s.leader.runLeaderChecks(ctx) })
	reading, ended := context.WithCancel(context.WithoutCancel(ctx)) // calls that drain still need their reads
	defer ended()
	run(func() error { return s.direct.runRounds(reading) })
	for _, l := range s.ports {
		run(func() error { return s.front.runAccept(ctx, l) })
	}
	<-ctx.Done()
	s.runDrain(ctx)
	ended()
	s.watch.readers.Wait()
	parts.Wait()
	var failed *partError
	if errors.As(context.Cause(ctx), &failed) {
		return failed.error
	}
	return nil
}

// partError marks the error that made Run end. So it differs from the cause with which the caller cancelled.
type partError struct{ error }

// runGRPC serves the HTTP/2 connections until the server is stopped.
func (s *Server) runGRPC() error {
	if err := s.grpc.Serve(s.front.grpc); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serve grpc: %w", err)
	}
	return nil
}

// runHTTP serves the connections of a listener until the server is stopped.
func runHTTP(server *http.Server, l net.Listener) error {
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve http: %w", err)
	}
	return nil
}
