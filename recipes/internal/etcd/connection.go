package etcd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// pingInterval is the shortest time between pings that gRPC allows. They find a server that hangs.
const pingInterval = 10 * time.Second

const (
	// bufferBytes fits most messages, which are small.
	bufferBytes = 4 << 10
	// windowBytes is fixed. Otherwise gRPC measures the link with a ping after each answer.
	windowBytes = 4 << 20
)

// loginTimeMax limits a login.
const loginTimeMax = time.Minute

// newClient returns a client that is not connected yet.
func (s *Store) newClient() (*clientv3.Client, error) {
	reconnect := grpc.ConnectParams{
		// Servers that start again give each lease its whole TTL. Several attempts fit into that.
		Backoff:           backoff.Config{BaseDelay: s.config.TTL / 100, Multiplier: 2, Jitter: 0.8, MaxDelay: s.config.TTL / 6},
		MinConnectTimeout: s.config.TTL,
	}
	config := clientv3.Config{
		Context: s.ctx, Endpoints: []string{s.config.Servers[s.server]}, TLS: s.config.TLS,
		DialKeepAliveTime: pingInterval, DialKeepAliveTimeout: s.config.TTL / 2,
		DialOptions: []grpc.DialOption{
			grpc.WithConnectParams(reconnect), grpc.WithReadBufferSize(bufferBytes), grpc.WithWriteBufferSize(bufferBytes),
			grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(windowBytes),
			grpc.WithChainStreamInterceptor(failOnRefusedWatch()),
		},
		// The retries of repeat take the place of the client's, which do not slow down.
		MaxUnaryRetries: 2, Logger: zap.NewNop(),
	}
	if tls := s.config.TLS; tls != nil && tls.ServerName != "" { // etcd's client would check the address instead.
		config.DialOptions = append(config.DialOptions, grpc.WithAuthority(tls.ServerName))
	}
	if !slices.ContainsFunc(s.config.Servers, hasProxy) {
		config.DialOptions = append(config.DialOptions, grpc.WithContextDialer(func(ctx context.Context, server string) (net.Conn, error) {
			return s.contact.Dial(ctx, server, s.config.TTL/3)
		}))
	}
	return clientv3.New(config)
}

// hasProxy reports whether HTTPS_PROXY applies to a server. Only gRPC's own dialer uses a proxy.
func hasProxy(server string) bool {
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: server}}) // nil after an error
	return proxy != nil
}

// keepConnected makes one link after the other. It goes on to the next server whenever the current one fails.
//
// The client knows one server at a time. With all of them it would keep a connection to each, and send each third call
// to a server that hangs.
func (s *Store) keepConnected() {
	token, connectTime, loginTime := "", s.config.TTL/3, s.config.TTL/3
	pause, refusedPause := store.Backoff{Max: s.config.TTL / 4}, store.Backoff{Max: s.config.TTL}
	for conn := s.client.ActiveConnection(); ; {
		began := time.Now()
		err := s.connect(conn, connectTime)
		isConnected := err == nil
		if isConnected {
			ctx, cancel := context.WithTimeout(s.ctx, loginTime)
			token, err = s.logIn(ctx, token)
			cancel()
			connectTime = s.config.TTL / 3
		} else if len(s.config.Servers) == 1 { // The only server may just be slow.
			connectTime = min(connectTime+connectTime/2, s.config.TTL)
		}
		if errors.Is(err, context.DeadlineExceeded) { // Checking a password may take longer than a short TTL.
			loginTime = min(2*loginTime, loginTimeMax)
		}
		switch {
		case s.ctx.Err() != nil:
			return
		case err == nil:
			pause.Reset()
			l := newLink(s.ctx, token)
			s.contact.Connected(l.ctx, l)
			l.serve(conn)
		case errors.Is(err, store.ErrPermission):
			s.contact.Refused(err)
			_ = refusedPause.Wait(s.ctx) // The next round sees if the context has ended.
		default:
			s.contact.Failed(fmt.Errorf("etcd at %s: %w", s.currentServer(), err))
			if isConnected {
				_ = pause.Wait(s.ctx)
			} else if awaitReconnect(s.ctx, conn, pause.Next()) {
				continue
			}
			s.leaveServer(began)
		}
	}
}

// connect waits for the result of gRPC's attempt at the current server.
func (s *Store) connect(conn *grpc.ClientConn, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	defer cancel()
	for {
		s.mu.Lock() // leaveServer passes through a failed state.
		state := conn.GetState()
		s.mu.Unlock()
		if state == connectivity.Ready {
			return nil
		}
		if state == connectivity.TransientFailure {
			return connectError(ctx, conn)
		}
		if conn.Connect(); !conn.WaitForStateChange(ctx, state) {
			return errors.New("the server does not answer")
		}
	}
}

// connectError returns why a connection has failed. gRPC tells that only to a call that does not wait for one.
func connectError(ctx context.Context, conn *grpc.ClientConn) error {
	_, err := etcdserverpb.NewLeaseClient(conn).LeaseKeepAlive(ctx, grpc.WaitForReady(false))
	if err == nil {
		return nil
	}
	text := strings.Trim(strings.TrimPrefix(status.Convert(err).Message(), "connection error: desc = "), `"`)
	if strings.Contains(text, "server preface") && !strings.Contains(text, "tls:") {
		text += " (is it a port for etcd clients, and does it need WithTLS?)"
	}
	return errors.New(text)
}

// awaitReconnect reports whether one of gRPC's own attempts at the current server succeeds within a time.
func awaitReconnect(ctx context.Context, conn *grpc.ClientConn, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if !conn.WaitForStateChange(ctx, state) {
			return false
		}
	}
	return true
}

func (s *Store) currentServer() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.config.Servers[s.server]
}

// leaveServer goes on to the next server, unless that has happened since a time.
func (s *Store) leaveServer(since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.switched.After(since) {
		s.server = (s.server + 1) % len(s.config.Servers)
		s.client.SetEndpoints() // So gRPC dials again even if the name is the same. It may have another address.
		s.client.SetEndpoints(s.config.Servers[s.server])
		s.switched = time.Now()
	}
}

// noteFailure ends a link whose token is no longer valid. It leaves a server at which a call has failed for a fifth of
// the TTL. That may hang, or be cut off from the others. An election takes less time, so that it does not make all
// clients connect again.
func (s *Store) noteFailure(l *link, began time.Time, err error) {
	if isTokenError(err) {
		l.end()
	} else if before := time.Now().Add(-s.config.TTL / 5); !began.After(before) {
		s.leaveServer(before)
	}
}

// ContactError implements store.Store.
func (s *Store) ContactError() error { return s.contact.Err() }

// repeat makes a call that is safe to repeat, until a server has answered it. The first attempts have little time,
// because the next one goes to another server.
func (s *Store) repeat(ctx context.Context, call func(context.Context, *link) error) error {
	began, pause := time.Now(), store.Backoff{Max: s.config.TTL / 4}
	for limit := s.config.TTL / 5; ; limit = min(limit+limit/2, time.Minute) {
		l, err := s.contact.Await(ctx)
		if err != nil {
			return err
		}
		attempt, cancel := context.WithTimeout(l.callContext(ctx), limit)
		err = call(attempt, l)
		cancel()
		if err == nil || isRefusal(err) {
			return markPermission(err)
		}
		if s.noteFailure(l, began, err); pause.Wait(ctx) != nil {
			if errors.Is(err, ctx.Err()) {
				return err
			}
			return fmt.Errorf("%w: %v", ctx.Err(), err)
		}
	}
}
