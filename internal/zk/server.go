package zk

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Options configure a Server. Unless a field says otherwise, 0 stands for the default.
type Options struct {
	// Listeners take clients in clear text, and Secure those with TLS (secureClientPort). A listener that is in both
	// takes either. There must be at least one. The server closes them.
	Listeners, Secure []net.Listener
	// TLS is the configuration for Secure.
	TLS *tls.Config
	// Replica is the member behind the server.
	Replica Replica
	// Publisher reports what is applied there.
	Publisher Publisher
	// Pin keeps the history of the tree that connections may still read. Without it nothing is kept, and a read may
	// come too late.
	Pin Pin
	// Serving is closed when clients may connect; nil if they always may. Until then, clients are disconnected, and
	// four-letter words are answered as by a ZooKeeper that does not serve.
	Serving <-chan struct{}
	// AwaitsCopy reports whether the cluster is to follow another ZooKeeper and has not begun to. Until then, clients
	// are disconnected: what they write would keep it from beginning. AwaitsCopy is nil if there is nothing to follow.
	AwaitsCopy func() bool
	// IsFork reports whether a client has got a zxid from a replaced ZooKeeper after the cutover. It may be nil.
	IsFork func(zxid int64) bool
	// ReadOnlyMode lets a member that has had no leader for two election timeouts serve reads, to clients that accept
	// this (readonlymode.enabled).
	ReadOnlyMode bool
	// LocalSessions keeps a session on this member alone until it writes (localSessionsEnabled). Below feature level 7,
	// every member knows it at once. In addition, NoEphemerals refuses ephemeral nodes, like a ZooKeeper that must not
	// upgrade such sessions (localSessionsUpgradingEnabled).
	LocalSessions, NoEphemerals bool
	// ElectionTimeout is how long the members wait for their leader before they elect another one; 1 s by default.
	// After two of these timeouts without a leader, new clients are disconnected.
	ElectionTimeout time.Duration
	// MemberNumber returns the high byte of the ids of new sessions, or 0 once the member was removed from the cluster.
	// Members of one cluster have different numbers. 255 is reserved: ZooKeeper marks TTL nodes with it. MemberNumber
	// is not called before clients may connect.
	MemberNumber func() byte
	// Clock is for ids and latencies. The deadlines of sockets use the system's clock.
	Clock clock.Clock
	// Random is the source of session passwords, in production crypto/rand.Reader.
	Random io.Reader
	// Password returns the password of a new session instead, so that other servers know it too; nil if they need not.
	Password func(session int64) [command.PasswordSize]byte
	// Logger gets what an operator may act on and, at debug, the end of each connection.
	Logger *slog.Logger
	// Refusals records the clients that are refused. By default they are only logged.
	Refusals *telemetry.Refusals
	// Version and Built are shown by srvr, as "3.9.4-abc" and a time.
	Version string
	Built   time.Time

	// FourLetterWords are the words that are answered; DefaultWords by default. AllWords stands for all.
	FourLetterWords []string
	// Host has the figures about the process and its machine that four-letter words show. Without it, they are left
	// out.
	Host Host
	// LogSyncs has how long it takes to make a batch of commands durable, Snapshots to write a snapshot, and Elections
	// until a leader is known. They are nil if nothing measures them.
	LogSyncs, Snapshots, Elections *telemetry.Summary
	// Loads has how long it took to read the data at the start; nil if nothing measures that.
	Loads *telemetry.Summary
	// ZxidDigests returns digests of the state, the oldest first; nil if there are none.
	ZxidDigests func() []ZxidDigest
	// Traffic gets the requests while an operator watches them; nil if none can.
	Traffic *telemetry.Traffic
	// Digests check the passwords of clients, and know the super user.
	Digests auth.Digests
	// SuperSubject is the subject of the super user's certificate (zookeeper.X509AuthenticationProvider.superUser), as
	// whoAmI shows it; empty for none.
	SuperSubject string
	// Standalone says that no other server can reach this member, so reconfig must not add a server.
	Standalone bool
	// SASL configures logins by SASL.
	SASL SASL
	// RequiredSchemes are authentication schemes. A client must have an identity of one of them before its other
	// requests are served (zookeeper.enforce.auth.schemes). Without schemes, no login is required.
	RequiredSchemes []string
	// EnsembleNames are the names by which clients may ask for this ensemble (zookeeper.ensembleAuthName). Clients that
	// ask for another name are disconnected. Without names, all clients that ask are.
	EnsembleNames []string

	// TickTimeMS is the unit of the session timeouts, in milliseconds; 2000 by default.
	TickTimeMS int32
	// SessionTimeoutMinMS and SessionTimeoutMaxMS clamp what clients ask for, in milliseconds; 2 and 20 ticks by
	// default.
	SessionTimeoutMinMS, SessionTimeoutMaxMS int32
	// MaxFrameBytes is the largest request (jute.maxbuffer); 1048575 by default. A larger one ends the connection.
	MaxFrameBytes int
	// MaxConnections bounds the connections of the server, 65536 by default. MaxConnectionsPerIP bounds those from one
	// address (maxClientCnxns), 60 by default; a negative value is no limit. Connections above a limit are closed,
	// except for four-letter words.
	MaxConnections, MaxConnectionsPerIP int
	// Budget is what all clients of the member share; by default the server has its own.
	Budget *budget.Budget
	// MaxRequests bounds the unanswered requests of one connection, 1000 by default, and MaxRequestBytes their size, 4
	// MiB by default. MaxReplyBytes bounds the replies that wait to be sent, 1 MiB by default; one reply may go beyond.
	// When a limit is reached, the server stops reading the socket.
	MaxRequests, MaxRequestBytes, MaxReplyBytes int
	// MaxEventBytes bounds the events that wait for one connection, in bytes; 16 MiB by default. If more have to wait,
	// the connection is closed.
	MaxEventBytes int
	// MaxWatchesPerConnection bounds the watches of one connection, 1048576 by default, and MaxWatches those of all
	// connections, 4194304 by default. A watch with a long path counts for more, see watch.Limits. A request that would
	// exceed a limit is refused. A client that sets too many watches again after a reconnection is disconnected.
	MaxWatchesPerConnection, MaxWatches int
	// Audit records a command that is refused before the replica gets it; nil if nothing does.
	Audit func(caller command.Caller, cmd command.Command, why error)
	// MaxSessions bounds the sessions of the cluster, 1048576 by default. At the limit, clients that ask for a new
	// session are disconnected.
	MaxSessions int
	// MaxServerBytes bounds the size of the unanswered requests of all connections; 256 MiB by default.
	MaxServerBytes int64
	// MaxInputBytes bounds the memory for incomplete requests of more than 64 KiB, for all connections together; 128
	// MiB by default. A connection that would exceed it is closed. If it waited instead, a few hundred clients that
	// never complete a request could block all others.
	MaxInputBytes int64
	// HandshakeTimeout is how long a client has for its connect request; 10 s by default.
	HandshakeTimeout time.Duration
	// DrainTimeout is how long Run waits for pending requests when it has to stop; 5 s by default.
	DrainTimeout time.Duration
}

// withDefaults fills in the defaults.
func (o Options) withDefaults() Options {
	setDefault(&o.TickTimeMS, DefaultTickTimeMS)
	setDefault(&o.SessionTimeoutMinMS, 2*o.TickTimeMS)
	setDefault(&o.SessionTimeoutMaxMS, 20*o.TickTimeMS)
	setDefault(&o.MaxFrameBytes, DefaultMaxFrameBytes)
	setDefault(&o.MaxConnections, DefaultMaxConnections)
	setDefault(&o.MaxConnectionsPerIP, DefaultMaxConnectionsPerIP)
	setDefault(&o.MaxRequests, defaultMaxRequests)
	setDefault(&o.MaxRequestBytes, defaultMaxRequestBytes)
	setDefault(&o.MaxReplyBytes, defaultMaxReplyBytes)
	setDefault(&o.MaxEventBytes, defaultMaxEventBytes)
	setDefault(&o.MaxWatchesPerConnection, DefaultMaxWatchesPerConnection)
	setDefault(&o.MaxWatches, DefaultMaxWatches)
	setDefault(&o.MaxSessions, DefaultMaxSessions)
	setDefault(&o.MaxServerBytes, defaultMaxServerBytes)
	setDefault(&o.MaxInputBytes, defaultMaxInputBytes)
	setDefault(&o.HandshakeTimeout, defaultHandshakeTimeout)
	setDefault(&o.ElectionTimeout, time.Second)
	setDefault(&o.DrainTimeout, defaultDrainTimeout)
	setDefault(&o.Version, defaultVersion)
	setDefault(&o.Host, Host(noHost{}))
	if o.Budget == nil {
		o.Budget = budget.New(budget.Options{})
	}
	if o.Refusals == nil {
		o.Refusals = telemetry.NewRefusals(o.Logger, RefusalText, o.Clock.Now, nil)
	}
	if o.MemberNumber == nil {
		o.MemberNumber = func() byte { return 0 }
	}
	if o.FourLetterWords == nil {
		o.FourLetterWords = DefaultWords()
	}
	if o.ReadOnlyMode {
		// Clients in read-only mode send it to other members, to find one that takes writes.
		o.FourLetterWords = append(slices.Clone(o.FourLetterWords), "isro")
	}
	return o
}

// setDefault sets v unless it is set.
func setDefault[T comparable](v *T, value T) {
	var zero T
	if *v == zero {
		*v = value
	}
}

// services is what the connections of a server share. After New, only fields with their own synchronisation change.
type services struct {
	replica Replica
	serving servingState
	ids     func() *sessionIDs
	random  io.Reader
	// awaitsCopy and isFork are as in Options.
	awaitsCopy func() bool
	isFork     func(zxid int64) bool
	// password is as in Options; nil for random ones.
	password      func(session int64) [command.PasswordSize]byte
	clock         clock.Clock
	limits        limits
	budget        *pendingBytes
	inputs        *sharedBytes
	memory        *budget.Memory
	lists         budget.Turns
	memories      memoryQueue
	syncs         *syncs
	children      childrenCache
	notifier      *notifier
	sessions      sessions
	localSessions *localSessions
	// clickHouse says that all members understand the writes that only ClickHouse Keeper's clients send; see
	// allowsClickHouse.
	clickHouse atomic.Bool
	stats      stats
	// conns returns the open connections. admit decides whether one more client may connect.
	conns func() []*socketConn
	admit func(*socketConn) error
	// words are those of the whitelist. turns limits how many large answers are made at a time.
	words                          map[string]bool
	turns                          chan struct{}
	host                           Host
	logSyncs, snapshots, elections *telemetry.Summary
	loads                          *telemetry.Summary
	zxidDigests                    func() []ZxidDigest
	traceMask                      atomic.Int64 // see stmk
	traffic                        *telemetry.Traffic
	settings                       settings
	digests                        auth.Digests
	// superSubject is Options.SuperSubject.
	superSubject string
	isStandalone bool
	// sasl and required are as in Options.
	sasl     SASL
	required []string
	// ensembles are Options.EnsembleNames.
	ensembles []string
	tls       *tls.Config
	refusals  *telemetry.Refusals
	audit     func(caller command.Caller, cmd command.Command, why error) // see Options.Audit
	logger    *slog.Logger
	// version is the first line of srvr without its label.
	version string
	// epoch is when the server was made.
	epoch time.Time
}

// nowNS returns the nanoseconds since the server was made. Steps of the wall clock do not change it.
func (s *services) nowNS() int64 { return int64(s.clock.Now().Sub(s.epoch)) }

// newServices returns what the connections share. The options must be complete.
func newServices(o Options) *services {
	now := o.Clock.Now()
	s := &services{
		memories:   memoryQueue{added: make(chan struct{}, 1)},
		replica:    o.Replica,
		serving:    servingState{replica: o.Replica, opened: o.Serving, readOnlyMode: o.ReadOnlyMode},
		ids:        sync.OnceValue(func() *sessionIDs { return newSessionIDs(o.MemberNumber(), now) }),
		random:     o.Random,
		awaitsCopy: o.AwaitsCopy,
		isFork:     o.IsFork,
		password:   o.Password,
		clock:      o.Clock,
		epoch:      now,
		limits: limits{
			frameBytes: o.MaxFrameBytes,
			requests:   o.MaxRequests, requestBytes: o.MaxRequestBytes, replyBytes: o.MaxReplyBytes, eventBytes: o.MaxEventBytes,
			sessions:     o.MaxSessions,
			timeoutMinMS: o.SessionTimeoutMinMS, timeoutMaxMS: o.SessionTimeoutMaxMS,
			handshake: o.HandshakeTimeout,
		},
		budget:        newPendingBytes(o.MaxServerBytes),
		inputs:        newSharedBytes(o.MaxInputBytes),
		memory:        o.Budget.Memory,
		lists:         o.Budget.Lists,
		syncs:         newSyncs(o.Replica),
		notifier:      newNotifier(o.Replica, newReadHistory(o.Pin, o.Clock), watch.Limits{PerConnection: o.MaxWatchesPerConnection, All: o.MaxWatches}),
		sessions:      sessions{conns: map[int64]*conn{}},
		localSessions: newLocalSessions(&o),
		// The form of the date is the one that go-zookeeper and older tools parse.
		version:      fmt.Sprintf("%s, built on %s", o.Version, o.Built.UTC().Format("01/02/2006 15:04 MST")),
		words:        whitelist(o.FourLetterWords),
		turns:        make(chan struct{}, largeAnswers),
		host:         o.Host,
		logSyncs:     o.LogSyncs,
		snapshots:    o.Snapshots,
		elections:    o.Elections,
		loads:        o.Loads,
		traffic:      o.Traffic,
		digests:      o.Digests,
		superSubject: o.SuperSubject,
		isStandalone: o.Standalone,
		logger:       o.Logger,
		sasl:         o.SASL,
		required:     o.RequiredSchemes,
		ensembles:    o.EnsembleNames,
		tls:          o.TLS,
		refusals:     o.Refusals,
		audit:        o.Audit,
		settings:     settings{connectionsPerIP: o.MaxConnectionsPerIP, tickTimeMS: o.TickTimeMS, memberNumber: o.MemberNumber},
		zxidDigests:  o.ZxidDigests,
	}
	s.traceMask.Store(traceMaskDefault)
	return s
}

// forget removes a connection that has ended, and its watches.
func (s *services) forget(c *conn) {
	s.sessions.remove(c)
	s.notifier.leave(c)
	c.unread.close()
	if c.opening != nil {
		s.localSessions.disconnected(c.caller.Session, c.caller.Generation, c.touchedNS)
	}
}

// limits are the bounds of one connection.
type limits struct {
	frameBytes                         int
	requests, requestBytes, replyBytes int
	eventBytes                         int
	sessions                           int
	timeoutMinMS, timeoutMaxMS         int32
	handshake                          time.Duration
}

// Server serves the ZooKeeper protocol.
type Server struct {
	options Options
	srv     *services
	logger  *slog.Logger
	clients *budget.Port

	mu sync.Mutex
	// conns are the open connections, and perIP is the number of clients by address. draining is set when the server
	// stops; then no more connections are accepted.
	conns    map[*socketConn]struct{}
	perIP    map[netip.Addr]int
	accepted uint64
	draining bool
	// empty is closed when the server drains and no connection is left.
	empty chan struct{}
	// serving counts the goroutines that serve connections.
	serving sync.WaitGroup
}

// New returns a server. It does nothing before Run.
func New(o Options) *Server {
	o = o.withDefaults()
	invariant.Assert(len(o.Listeners)+len(o.Secure) > 0 && o.Replica != nil && o.Publisher != nil, "a server has listeners and a member behind it")
	invariant.Assert(len(o.Secure) == 0 || o.TLS != nil, "a port with TLS has certificates")
	invariant.Assert(o.Clock != nil && o.Random != nil && o.Logger != nil, "a server has a clock, a source of passwords and a logger")
	s := &Server{
		options: o, logger: o.Logger, srv: newServices(o), clients: o.Budget.Connections.Port(o.MaxConnections),
		conns: map[*socketConn]struct{}{}, perIP: map[netip.Addr]int{}, empty: make(chan struct{}),
	}
	s.srv.conns, s.srv.admit, s.srv.settings.port, s.srv.settings.securePort = s.open, s.admit, portOf(o.Listeners), portOf(o.Secure)
	return s
}

// Run serves until ctx ends. Then it stops accepting and reading, waits for pending requests for at most the
// DrainTimeout, closes everything and returns nil. The sessions of its clients go on, at other members. If a listener
// fails, Run returns the error. All goroutines of the server have ended when it returns. Call it only once.
func (s *Server) Run(ctx context.Context) error {
	defer s.srv.notifier.start(s.options.Publisher, &s.srv.sessions)()
	all := ports.Of(s.options.Listeners, s.options.Secure)
	failed := make(chan error, len(all))
	var accepting, looking sync.WaitGroup
	for _, p := range all {
		accepting.Go(func() { failed <- s.servePort(ctx, p) })
	}
	syncCtx, stopSyncs := context.WithCancel(context.WithoutCancel(ctx))
	defer stopSyncs()
	looks := func(ctx context.Context) { s.runLeaderChecks(ctx, s.options.ElectionTimeout) }
	wakers := slices.Repeat([]func(context.Context){s.srv.notifier.waker.run}, runtime.GOMAXPROCS(0))
	for _, run := range append(wakers, s.srv.syncs.run, looks, s.srv.runMemory) {
		looking.Go(func() { run(syncCtx) })
	}

	var err error
	select {
	case <-ctx.Done():
	case err = <-failed:
	}
	for _, p := range all {
		_ = p.Close() // Nothing can be done about an error here.
	}
	accepting.Wait()
	s.drain(stopSyncs)
	stopSyncs()
	looking.Wait()
	return err
}

// open returns the open connections.
func (s *Server) open() []*socketConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	links := make([]*socketConn, 0, len(s.conns))
	for l := range s.conns {
		links = append(links, l)
	}
	return links
}
