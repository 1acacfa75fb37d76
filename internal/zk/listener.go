package zk

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Pauses after accept has failed for lack of resources.
const (
	acceptPauseMin = 5 * time.Millisecond
	acceptPauseMax = time.Second
)

// servePort accepts connections until the port is closed.
func (s *Server) servePort(ctx context.Context, p ports.Port) error {
	pause := acceptPauseMin
	for {
		socket, err := p.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return nil
		case isShortage(err):
			s.logger.Warn("cannot accept ZooKeeper connections for a while", "error", err, "pause", pause)
			wait.SleepOn(ctx, s.srv.clock, pause)
			pause = min(2*pause, acceptPauseMax)
			continue
		case err != nil:
			return fmt.Errorf("accept: %w", err)
		}
		pause = acceptPauseMin
		link := newSocketConn(s.srv, receive(p, socket))
		if !s.enter(link) {
			_ = socket.Close()
			continue
		}
		s.serving.Go(func() { s.serveConn(link) })
	}
}

// isShortage reports whether accept failed because of a single connection, or for lack of resources that may be free
// again later.
func isShortage(err error) bool {
	for _, shortage := range []error{syscall.ECONNABORTED, syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM} {
		if errors.Is(err, shortage) {
			return true
		}
	}
	return false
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
