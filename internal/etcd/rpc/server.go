package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Options configure a Server. All must be set, except the interceptors, Memory, ReadMeta and Ready.
type Options struct {
	// Credentials do the handshake of each connection, and identify its client.
	Credentials credentials.TransportCredentials
	// Codec encodes and decodes the messages of all calls, whatever content type they name.
	Codec Codec
	// Unary and Stream are interceptors around the handlers. nil for none.
	Unary  grpc.UnaryServerInterceptor
	Stream grpc.StreamServerInterceptor

	// MessageBytesMax limits a received message, both compressed and decompressed.
	MessageBytesMax int
	// HeaderBytesMax limits the header list of a call, as HTTP/2 counts it, and also its encoded form.
	HeaderBytesMax uint32
	// StreamsMax limits the streams of a connection. Clients are told the limit, and further streams are refused. It
	// also limits the running handlers: a handler may outlive its stream, and then the connection is not read until one
	// has returned.
	StreamsMax uint32
	// HandshakeTimeout is how long a connection may take until its first frame.
	HandshakeTimeout time.Duration
	// PingMin is the shortest time between two pings of a client. A client that pings more often loses its connection,
	// unless it uses TLS.
	PingMin time.Duration
	// KeepaliveInterval is how long a client may be silent before it is pinged. KeepaliveTimeout is how long it has to
	// answer.
	KeepaliveInterval, KeepaliveTimeout time.Duration
	// ReadMeta reads the metadata in the context of a direct call. Its result is Call.Meta, for all calls with the same
	// metadata. nil for none.
	ReadMeta func(context.Context) any
	// CallTimeout is how long a direct call may take after its message has arrived. TimeoutError is the error of one
	// that takes longer.
	CallTimeout  time.Duration
	TimeoutError error
	// Workers is how many idle goroutines are kept for further calls.
	Workers int

	// Memory limits what clients leave unread, for all protocols together. nil gives this server a limit of its own.
	Memory *budget.Memory

	// Ready is closed when the server can serve; nil if it always can. Until then the server sends nothing on a
	// connection before its client has made a call. gRPC's clients take a server that sends its settings for one that
	// serves; otherwise they send their calls to another server.
	Ready <-chan struct{}

	// Clock is for pings and keep-alives.
	Clock clock.Clock
	// Logger gets the reasons why connections end, at debug level.
	Logger *slog.Logger
}

// Server is a gRPC server. Its methods are safe for concurrent use, except RegisterService, which must be called first.
type Server struct {
	opts     Options
	methods  map[string]*method // by path
	services map[string]grpc.ServiceInfo
	web      *web // nil if only gRPC is served

	// work passes a call to an idle worker; see runCall.
	work    chan *stream
	idle    atomic.Int32 // idle workers
	workers sync.WaitGroup
	// buffers has memory for output, so that an idle connection needs none.
	buffers     sync.Pool
	stopWorkers sync.Once
	started     time.Time
	// hasWaiters says that some answer waits for a place in a send budget. starving says that some wait only because of
	// other connections. nextStall is the earliest time at which another client may lose its unread answers. Only
	// runDue uses the last two.
	hasWaiters atomic.Bool
	starving   bool
	nextStall  int64
	// due is the earliest time at which a direct call may be overdue, as now counts it.
	due atomic.Int64
	// dueWake has a token after due was lowered or hasWaiters was set. It wakes runDue.
	dueWake chan struct{}
	// closed is closed when no more connections are accepted, and served when the last one has ended.
	closed, served chan struct{}
	serving        sync.WaitGroup // connections, and the goroutines that check them

	mu       sync.Mutex
	conns    map[*conn]struct{}
	listener net.Listener
	draining bool
}

// method is a registered method.
type method struct {
	path    string
	service any
	unary   *grpc.MethodDesc
	stream  *grpc.StreamDesc
	direct  Begin // nil if all its calls go to the handler
	// What interceptors get: one of the two is set.
	unaryInfo  *grpc.UnaryServerInfo
	streamInfo *grpc.StreamServerInfo
	// clientStreams says that the client may send any number of messages. Otherwise it sends one, and the call starts
	// when that is complete.
	clientStreams bool
}

// NewServer returns a server without services.
func NewServer(o Options) *Server {
	invariant.Assert(o.Credentials != nil && o.Codec != nil && o.Clock != nil && o.Logger != nil, "a server is given all that it needs")
	s := &Server{
		opts: o, started: o.Clock.Now(), methods: make(map[string]*method), services: make(map[string]grpc.ServiceInfo),
		work: make(chan *stream), closed: make(chan struct{}), served: make(chan struct{}), conns: make(map[*conn]struct{}),
		dueWake: make(chan struct{}, 1),
	}
	s.due.Store(math.MaxInt64)
	if o.Memory == nil {
		s.opts.Memory = budget.New(budget.Options{}).Memory
	}
	return s
}

// now returns the nanoseconds since the server was made, by a monotonic clock.
func (s *Server) now() int64 { return int64(s.opts.Clock.Now().Sub(s.started)) }

// RegisterService implements grpc.ServiceRegistrar.
func (s *Server) RegisterService(d *grpc.ServiceDesc, impl any) {
	info := grpc.ServiceInfo{Metadata: d.Metadata}
	for i := range d.Methods {
		m := &d.Methods[i]
		path := "/" + d.ServiceName + "/" + m.MethodName
		s.methods[path] = &method{
			path: path, service: impl, unary: m, unaryInfo: &grpc.UnaryServerInfo{Server: impl, FullMethod: path},
		}
		info.Methods = append(info.Methods, grpc.MethodInfo{Name: m.MethodName})
	}
	for i := range d.Streams {
		m := &d.Streams[i]
		path := "/" + d.ServiceName + "/" + m.StreamName
		s.methods[path] = &method{
			path: path, service: impl, stream: m, clientStreams: m.ClientStreams,
			streamInfo: &grpc.StreamServerInfo{FullMethod: path, IsClientStream: m.ClientStreams, IsServerStream: m.ServerStreams},
		}
		info.Methods = append(info.Methods, grpc.MethodInfo{
			Name: m.StreamName, IsClientStream: m.ClientStreams, IsServerStream: m.ServerStreams,
		})
	}
	s.services[d.ServiceName] = info
}

// GetServiceInfo returns the registered services by name.
func (s *Server) GetServiceInfo() map[string]grpc.ServiceInfo { return s.services }

// Serve accepts connections from l until Stop or GracefulStop is called. Then it returns grpc.ErrServerStopped. Call it
// once.
func (s *Server) Serve(l net.Listener) error {
	s.mu.Lock()
	if !s.runLocked(s.runKeepalive) || !s.runLocked(s.runReady) {
		s.mu.Unlock()
		l.Close() // the server has stopped; nobody needs the error
		return grpc.ErrServerStopped
	}
	s.listener = l
	s.workers.Go(s.runDue) // calls also end in time while connections drain
	s.mu.Unlock()
	for {
		raw, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return grpc.ErrServerStopped
		}
		if err != nil {
			return fmt.Errorf("accept: %w", err)
		}
		s.serveRaw(raw)
	}
}

// serveRaw starts the goroutine of a connection, unless the server has stopped.
func (s *Server) serveRaw(raw net.Conn) {
	c := newConn(s, raw)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.runLocked(func() {
		c.serve()
		s.mu.Lock()
		delete(s.conns, c)
		s.mu.Unlock()
	}) {
		raw.Close() // nothing was sent on it
		return
	}
	s.conns[c] = struct{}{}
}

// runLocked runs a function in a goroutine that GracefulStop waits for. It returns false if the server is stopping.
func (s *Server) runLocked(part func()) bool {
	if !s.draining {
		s.serving.Go(part)
	}
	return !s.draining
}

// GracefulStop accepts no more connections and calls. It returns when the running ones and all goroutines of the server
// have ended.
func (s *Server) GracefulStop() {
	s.end((*conn).drain)
	s.serving.Wait()
	s.stopWorkers.Do(func() { // no connection is left that could start a call
		close(s.work)
		close(s.served)
	})
	s.workers.Wait()
}

// Stop accepts no more connections, closes the open ones and cancels their calls. It does not wait for them;
// GracefulStop does.
func (s *Server) Stop() { s.end(func(c *conn) { c.socket.Close() }) }

// end stops accepting, and calls a function for each connection.
func (s *Server) end(how func(*conn)) {
	s.mu.Lock()
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns { // in any order
		conns = append(conns, c)
	}
	if !s.draining {
		s.draining = true
		close(s.closed)
		if s.listener != nil {
			s.listener.Close() // which ends Accept
		}
	}
	s.mu.Unlock()
	for _, c := range conns {
		how(c)
	}
}

// runCall passes a call to an idle worker, or to a new one. Workers are reused because their stacks have grown: a new
// goroutine starts with a small stack, and has to copy it several times on the way to the store.
func (s *Server) runCall(st *stream) {
	select {
	case s.work <- st:
	default:
		s.workers.Go(func() { s.runWorker(st) })
	}
}

// runWorker runs a call, and then further ones.
func (s *Server) runWorker(st *stream) {
	for ok := true; ok; st, ok = s.await() {
		st.run()
	}
}

// await waits for the next call of a worker. It returns false if there are enough idle workers, or no more calls.
func (s *Server) await() (st *stream, ok bool) {
	defer s.idle.Add(-1)
	if s.idle.Add(1) > int32(s.opts.Workers) {
		return nil, false
	}
	st, ok = <-s.work
	return st, ok
}

// runReady wakes the connections when the server can serve, so that they send their settings.
func (s *Server) runReady() {
	select {
	case <-s.opts.Ready:
	case <-s.closed:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns { // in any order
		wait.Signal(c.wake)
	}
}

// isReady reports whether the server can serve.
func isReady(s *Server) bool {
	if s.opts.Ready == nil {
		return true
	}
	select {
	case <-s.opts.Ready:
		return true
	default:
		return false
	}
}

// runKeepalive checks at intervals whether the clients are alive.
func (s *Server) runKeepalive() {
	every := min(s.opts.KeepaliveInterval, s.opts.KeepaliveTimeout) / 2
	timer := s.opts.Clock.NewTimer(every)
	defer timer.Stop()
	for {
		select {
		case <-s.closed:
			return
		case <-timer.C():
		}
		s.mu.Lock()
		for c := range s.conns { // in any order
			c.checkAlive()
		}
		s.mu.Unlock()
		timer.Reset(every)
	}
}
