package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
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

// connect sets the client, and keeps it connected. Only a login needs a server before the client is set.
func (s *Store) connect() {
	reconnect := grpc.ConnectParams{
		// Servers that start again give each lease its whole TTL. Several attempts fit into that.
		Backoff:           backoff.Config{BaseDelay: s.config.TTL / 100, Multiplier: 2, Jitter: 0.8, MaxDelay: s.config.TTL / 6},
		MinConnectTimeout: s.config.TTL,
	}
	config := clientv3.Config{
		Context: s.ctx, Endpoints: s.config.Servers, TLS: s.config.TLS, Username: s.config.User, Password: s.config.Password,
		DialKeepAliveTime: pingInterval, DialKeepAliveTimeout: s.config.TTL / 2,
		DialOptions: []grpc.DialOption{
			grpc.WithConnectParams(reconnect), grpc.WithReadBufferSize(bufferBytes), grpc.WithWriteBufferSize(bufferBytes),
			grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(windowBytes),
		},
		// The retries of repeat take the place of the client's, which do not slow down.
		MaxUnaryRetries: 2, Logger: zap.NewNop(),
	}
	for pause := (store.Backoff{Max: s.config.TTL}); ; {
		client, err := clientv3.New(config)
		if err == nil {
			s.client = client
			s.leaveServer(time.Time{})
			close(s.connected)
			s.keepConnected()
			return
		}
		s.mu.Lock()
		s.loginErr = fmt.Errorf("log in as %s: %w", s.config.User, err)
		s.mu.Unlock()
		if pause.Wait(s.ctx) != nil {
			return
		}
	}
}

// keepConnected goes on to the next server whenever the current one cannot be reached.
//
// The client knows one server at a time. With all of them it would keep a connection to each, and send each third call
// to a server that hangs.
func (s *Store) keepConnected() {
	conn := s.client.ActiveConnection()
	hasWarned := false
	for pause := (store.Backoff{Max: s.config.TTL / 4}); s.ctx.Err() == nil; {
		began := time.Now()
		connecting, cancel := context.WithTimeout(s.ctx, s.config.TTL/3)
		state := conn.GetState()
		for ; state != connectivity.Ready && state != connectivity.TransientFailure; state = conn.GetState() {
			if conn.Connect(); !conn.WaitForStateChange(connecting, state) {
				break
			}
		}
		cancel()
		if state == connectivity.Ready {
			if hasWarned {
				s.config.Logger.Info("contact with the servers is back")
			}
			hasWarned = false
			pause.Reset()
			conn.WaitForStateChange(s.ctx, state)
		} else if pause.Wait(s.ctx) == nil && conn.GetState() != connectivity.Ready {
			if !hasWarned {
				s.config.Logger.Warn("no contact with the servers", "error", "no etcd answers at "+s.client.Endpoints()[0])
			}
			hasWarned = true
			s.leaveServer(began)
		}
	}
}

// leaveServer goes on to the next server, unless that has happened since a time.
func (s *Store) leaveServer(since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.switched.After(since) {
		s.server = (s.server + 1) % len(s.config.Servers)
		s.client.SetEndpoints(s.config.Servers[s.server])
		s.switched = time.Now()
	}
}

// noteFailure leaves a server at which a call has failed for a fifth of the TTL. It may hang, or be cut off from the
// others. An election takes less time, so that it does not make all clients connect again.
func (s *Store) noteFailure(began time.Time) {
	if before := time.Now().Add(-s.config.TTL / 5); !began.After(before) {
		s.leaveServer(before)
	}
}

// awaitConnection waits until there is a connection to a server. It fails at once if the login is refused.
func (s *Store) awaitConnection(ctx context.Context) error {
	if err := s.awaitClient(ctx); err != nil {
		return err
	}
	conn := s.client.ActiveConnection()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if !conn.WaitForStateChange(ctx, state) {
			return ctx.Err()
		}
	}
	return ctx.Err()
}

// awaitClient waits until the client is set, or its login is refused.
func (s *Store) awaitClient(ctx context.Context) error {
	for !s.hasClient() {
		select {
		case <-s.connected:
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(s.config.TTL / 100):
			s.mu.Lock()
			err := s.loginErr
			s.mu.Unlock()
			if isRefusal(err) {
				return markPermission(err)
			}
		}
	}
	return nil
}

func (s *Store) hasClient() bool {
	select {
	case <-s.connected:
		return true
	default:
		return false
	}
}

// ContactError implements store.Store.
func (s *Store) ContactError() error {
	if s.hasClient() && s.client.ActiveConnection().GetState() == connectivity.Ready {
		return nil
	}
	return fmt.Errorf("no etcd answers at %s", strings.Join(s.config.Servers, ", "))
}

// repeat makes a call that is safe to repeat, until a server has answered it. The first attempts have little time,
// because the next one goes to another server.
func (s *Store) repeat(ctx context.Context, call func(context.Context) error) error {
	began, pause := time.Now(), store.Backoff{Max: s.config.TTL / 4}
	for limit := s.config.TTL / 5; ; limit = min(limit+limit/2, time.Minute) {
		if err := s.awaitConnection(ctx); err != nil {
			return err
		}
		attempt, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), limit)
		err := call(attempt)
		cancel()
		if err == nil || isRefusal(err) {
			return markPermission(err)
		}
		if s.noteFailure(began); pause.Wait(ctx) != nil {
			if errors.Is(err, ctx.Err()) {
				return err
			}
			return fmt.Errorf("%w: %v", ctx.Err(), err)
		}
	}
}

// isRefusal reports whether a server has answered that it does not do a request.
func isRefusal(err error) bool {
	code := status.Code(err)
	if known, is := errors.AsType[rpctypes.EtcdError](err); is {
		code = known.Code()
	}
	switch code {
	case codes.OK, codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unknown, codes.Internal:
		return false
	}
	return !errors.Is(err, rpctypes.ErrTooManyRequests)
}

// markPermission makes a refusal wrap store.ErrPermission if it is about a login or a right.
func markPermission(err error) error {
	for _, cause := range []error{rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed, rpctypes.ErrUserEmpty, rpctypes.ErrInvalidAuthToken} {
		if errors.Is(err, cause) {
			return fmt.Errorf("%w: %w", store.ErrPermission, err)
		}
	}
	return err
}
