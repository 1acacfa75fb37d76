package zk

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/ports"
)

// servePort accepts connections until the port is closed.
func (s *Server) servePort(ctx context.Context, p ports.Port) error {
	warn := func(err error, pause time.Duration) {
		s.logger.Warn("cannot accept ZooKeeper connections for a while", "error", err, "pause", pause)
	}
	for {
		socket, err := ports.Accept(ctx, p, s.srv.clock, warn)
		switch {
		case errors.Is(err, net.ErrClosed):
			return nil
		case err != nil:
			return fmt.Errorf("accept: %w", err)
		}
		link := newSocketConn(s.srv, receive(p, socket))
		if !s.enter(link) {
			_ = socket.Close()
			continue
		}
		s.serving.Go(func() { s.serveConn(link) })
	}
}

// serveConn serves one connection to its end. This goroutine reads. A second one sends the answers that become ready
// later.
func (s *Server) serveConn(l *socketConn) {
	defer s.leave(l)
	var writing sync.WaitGroup
	writing.Go(l.runWriter)
	l.serveReader()
	l.input.close()
	l.abort(nil)
	writing.Wait()
	s.srv.forget(l.conn)
	s.report(l.conn)
}
