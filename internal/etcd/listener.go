package etcd

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// preface is the first bytes of every HTTP/2 connection (RFC 9113, 3.4), and so of every gRPC connection. No HTTP/1
// request begins like that, because the method "PRI" is reserved.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// front accepts the connections of the client ports, and passes each to the server of its protocol. Like etcd, okapi
// answers gRPC and HTTP/1 on one port.
//
// A connection is half open until its protocol is known. That may take as long as the handshake timeout. When there are
// too many connections, the oldest half-open one is closed. Clients send at once, so a real one is half open only for a
// round trip.
type front struct {
	grpc, http *handoff
	// health serves HTTP clients above the connection limit. It only answers health checks.
	health *handoff
	// clients counts the connections.
	clients *budget.Port
	tls     *tls.Config
	records sync.Pool // for ports.RecordConn

	// refusals counts and logs refused clients.
	refusals *telemetry.Refusals

	handshake time.Duration
	clock     clock.Clock
	log       *slog.Logger
}

// runAccept accepts the connections of one port until ctx is done and the listener is closed. An error means that the
// port can no longer be served.
func (f *front) runAccept(ctx context.Context, l ports.Port) error {
	var opening sync.WaitGroup
	defer opening.Wait()
	warn := func(err error, _ time.Duration) {
		f.log.Warn("cannot accept client connections for a moment", "address", l.Addr().String(), "error", err)
	}
	for ctx.Err() == nil {
		raw, err := ports.Accept(ctx, l, f.clock, warn)
		switch {
		case err == nil:
			conn := f.clients.Accept(ports.NewSocket(raw))
			opening.Go(func() { f.serveHandshake(ctx, l, conn) })
		case ctx.Err() == nil:
			return fmt.Errorf("accept clients on %s: %w", l.Addr(), err)
		}
	}
	return nil
}

// serveHandshake passes one half-open connection to the server of its protocol, or closes it.
func (f *front) serveHandshake(ctx context.Context, l ports.Port, conn *budget.Conn) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	target, ready, err := f.detect(l, conn)
	if target != nil && !conn.Admit() {
		target = f.overflow(conn, target)
	}
	var rejected *rejection
	switch {
	case errors.As(err, &rejected):
		f.refusals.Happened(conn.RemoteAddr().String(), rejected.cause, rejected.error)
	case err != nil:
		f.log.Debug("a connection ended before the client sent anything", "remote", conn.RemoteAddr().String(), "error", err)
	}
	if target == nil {
		conn.Close()
		return
	}
	if !stop() || !target.pass(ready) {
		conn.Close()
	}
}

// detect reads as much of a connection as it needs to know its protocol, after a TLS handshake if the client starts
// one. It returns the server for the connection, or nil, and the connection with those bytes still unread.
func (f *front) detect(l ports.Port, conn net.Conn) (*handoff, net.Conn, error) {
	begun, http2, err := f.readStart(conn)
	if err != nil {
		return nil, nil, err
	}
	switch usesTLS := begun.Head[0] == ports.RecordHandshake; {
	case usesTLS && !l.Secure:
		return f.http, begun, errSecure // an answer in clear text tells the client what is wrong
	case usesTLS:
		if begun, http2, err = f.handshakeTLS(begun); err != nil {
			return nil, nil, err
		}
	case !l.Clear:
		f.refuseClear(conn, http2)
		return nil, nil, errClear
	}
	if http2 {
		return f.grpc, begun, nil
	}
	return f.http, begun, nil
}

// readStart waits for the first bytes of a connection, and reports whether they are those of HTTP/2.
func (f *front) readStart(conn net.Conn) (begun *ports.PrefixedConn, http2 bool, err error) {
	if err := conn.SetReadDeadline(f.clock.Now().Add(f.handshake)); err != nil {
		return nil, false, fmt.Errorf("limit the handshake: %w", err)
	}
	head, http2, err := sniff(conn)
	if err != nil {
		return nil, false, fmt.Errorf("read the first bytes: %w", err)
	}
	if err := conn.SetReadDeadline(time.Time{}); err != nil {
		return nil, false, fmt.Errorf("lift the limit of the handshake: %w", err)
	}
	return &ports.PrefixedConn{Conn: conn, Head: head}, http2, nil
}

// sniff reads from the start of a connection until it is the preface of HTTP/2 or cannot be. It returns what it read,
// at most the length of the preface.
func sniff(r io.Reader) (head []byte, http2 bool, err error) {
	buffer := make([]byte, len(preface))
	have := 0
	for have < len(buffer) {
		n, err := r.Read(buffer[have:])
		have += n
		if !bytes.HasPrefix([]byte(preface), buffer[:have]) {
			return buffer[:have], false, nil
		}
		if err != nil && have < len(buffer) {
			return nil, false, err
		}
	}
	return buffer, true, nil
}

// handoff is the listener of a server behind the front. It has no queue: pass waits until the server accepts the
// connection.
type handoff struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// newHandoff makes a handoff with the address addr.
func newHandoff(addr net.Addr) *handoff {
	return &handoff{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// pass hands a connection to the server. It returns false if the server accepts none any more.
func (h *handoff) pass(conn net.Conn) bool {
	select {
	case h.conns <- conn:
		return true
	case <-h.closed:
		return false
	}
}

// Accept implements net.Listener.
func (h *handoff) Accept() (net.Conn, error) {
	select {
	case conn := <-h.conns:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (h *handoff) Close() error {
	h.once.Do(func() { close(h.closed) })
	return nil
}

// Addr implements net.Listener.
func (h *handoff) Addr() net.Addr { return h.addr }
