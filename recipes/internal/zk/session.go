package zk

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// dialTimeMax limits a connection attempt of a client with a long TTL.
const dialTimeMax = 10 * time.Second

// session is one session at the servers. It has one connection after the other.
type session struct {
	// id and password belong to the goroutine that connects. id is 0 before the first handshake.
	id       int64
	password []byte
	validity validity
	// ctx ends with the cause store.ErrExpired.
	ctx    context.Context
	expire context.CancelCauseFunc

	mu sync.Mutex
	// owners has the lease that may own each ephemeral znode with a fixed name. The servers know only the session, so
	// without it one lease could delete the znode of another.
	owners map[string]*lease
}

func newSession() *session {
	s := &session{password: make([]byte, 16), owners: map[string]*lease{}}
	s.ctx, s.expire = context.WithCancelCause(context.Background())
	return s
}

// runSessions keeps the store connected until ctx ends. It begins a new session when one has expired.
func (s *Store) runSessions(ctx context.Context) {
	current := newSession()
	timeout := s.config.TTL
	// Servers that start again give each session its whole timeout. Several attempts fit into that.
	backoff := store.Backoff{Max: timeout / 4}
	for next := rand.N(len(s.config.Servers)); ; next++ {
		server := s.config.Servers[next%len(s.config.Servers)]
		c, err := s.dial(ctx, server, current, timeout/3)
		if err == nil {
			timeout = min(c.timeout, s.config.TTL)
			backoff.Max = timeout / 4
			began := time.Now()
			if err = s.serveConn(ctx, c); time.Since(began) > backoff.Max {
				backoff.Reset()
			}
		}
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, codeSessionExpired) {
			s.config.Logger.Warn("the session has expired: a new one begins", "session", fmt.Sprintf("%#x", current.id))
			current.expire(store.ErrExpired)
			current = newSession()
		}
		s.setConn(nil, fmt.Errorf("ZooKeeper at %s: %w", server, err))
		if backoff.Wait(ctx) != nil {
			return
		}
	}
}

// serveConn offers a connection to callers until it ends, and returns the reason.
func (s *Store) serveConn(ctx context.Context, c *conn) error {
	var login sync.WaitGroup
	defer login.Wait()
	login.Go(func() {
		if s.config.User != "" {
			request := record(nil).int32(0).text("digest").text(s.config.User + ":" + s.config.Password)
			if _, err := c.call(ctx, opAuth, request); err != nil {
				c.end(err)
				return
			}
		}
		s.setConn(c, nil)
	})
	return c.run(ctx)
}

// dial connects to a server, and begins or continues the session there.
func (s *Store) dial(ctx context.Context, server string, current *session, limit time.Duration) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, min(limit, dialTimeMax))
	defer cancel()
	dial := new(net.Dialer).DialContext
	if s.config.TLS != nil {
		dial = (&tls.Dialer{Config: s.config.TLS}).DialContext
	}
	socket, err := dial(ctx, "tcp", server)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	timeout, err := current.handshake(socket, s.config.TTL)
	if !stop() {
		err = errors.New("the server does not answer the handshake")
	}
	if err != nil {
		_ = socket.Close() // Nothing is left to send.
		return nil, err
	}
	return newConn(socket, current, timeout), nil
}

// handshake returns the timeout that the server grants.
//
// It names no last zxid, although that would keep a server with old data from accepting the session. A restored
// cluster would refuse the client for ever. Each read begins with a sync instead.
func (s *session) handshake(socket net.Conn, ttl time.Duration) (time.Duration, error) {
	request := record(nil).int32(0).int64(0).int32(int32(ttl.Milliseconds())).int64(s.id).bytes(s.password).bool(false)
	sent := time.Now()
	if _, err := socket.Write(record(nil).bytes(request)); err != nil {
		return 0, err
	}
	r, err := readFrame(socket)
	if err != nil {
		return 0, fmt.Errorf("handshake: %w", err)
	}
	_, timeout, id, password := r.int32(), time.Duration(r.int32())*time.Millisecond, r.int64(), r.bytes()
	if r.err != nil {
		return 0, r.err
	}
	// ClickHouse Keeper answers with a new session where ZooKeeper says that the old one has expired.
	if timeout <= 0 || s.id != 0 && id != s.id {
		return 0, codeSessionExpired
	}
	s.id, s.password = id, password
	s.validity.connected(sent, timeout)
	return timeout, nil
}

// setConn sets the current connection, or nil and the reason why there is none.
func (s *Store) setConn(c *conn, reason error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closing:
	case c == nil && (s.conn != nil || s.reason == nil):
		s.config.Logger.Warn("no contact with the servers", "error", reason)
	case c != nil && s.reason != nil:
		s.config.Logger.Info("contact with the servers is back")
	}
	s.conn, s.reason, s.hadSession = c, reason, s.hadSession || c != nil
	close(s.changed)
	s.changed = make(chan struct{})
}

// ContactError implements store.Store.
func (s *Store) ContactError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == nil && s.reason == nil {
		return fmt.Errorf("no ZooKeeper has answered at %s", strings.Join(s.config.Servers, ", "))
	}
	return s.reason
}

// connection waits for a connection.
func (s *Store) connection(ctx context.Context) (*conn, error) {
	for ctx.Err() == nil {
		s.mu.Lock()
		c, changed := s.conn, s.changed
		s.mu.Unlock()
		if c != nil && c.ctx.Err() == nil {
			return c, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// repeat calls attempt with one connection after the other, until its error is not errDisconnected.
func (s *Store) repeat(ctx context.Context, attempt func(*conn) error) error {
	for {
		c, err := s.connection(ctx)
		if err != nil {
			return err
		}
		if err := attempt(c); !errors.Is(err, errDisconnected) {
			return err
		}
	}
}
