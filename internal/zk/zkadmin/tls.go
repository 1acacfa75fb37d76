package zkadmin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/okapi-kv/okapi/internal/support/ports"
)

// mixedListener is a port that takes TLS and clear text (org.apache.zookeeper.server.admin.UnifiedConnectionFactory).
type mixedListener struct {
	net.Listener
	tls *tls.Config
}

// Accept implements net.Listener. The first read of a connection finds out which of the two it uses.
func (e mixedListener) Accept() (net.Conn, error) {
	conn, err := e.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &mixedConn{Conn: conn, tls: e.tls}, nil
}

// mixedConn is a connection of such a port. Nothing is written before the first read.
type mixedConn struct {
	net.Conn
	tls  *tls.Config
	once sync.Once
	in   net.Conn // the connection in clear text
	err  error
}

// begin reads the first byte, which shows whether the caller uses TLS.
func (s *mixedConn) begin() {
	first := make([]byte, 1)
	if _, s.err = io.ReadFull(s.Conn, first); s.err != nil {
		return
	}
	conn := &ports.PrefixedConn{Conn: s.Conn, Head: first}
	if s.in = conn; first[0] == ports.RecordHandshake {
		s.in = tls.Server(conn, s.tls)
	}
}

// Read implements net.Conn.
func (s *mixedConn) Read(b []byte) (int, error) {
	if s.once.Do(s.begin); s.err != nil {
		return 0, s.err
	}
	return s.in.Read(b)
}

// Write implements net.Conn.
func (s *mixedConn) Write(b []byte) (int, error) {
	if s.once.Do(s.begin); s.err != nil {
		return 0, s.err
	}
	return s.in.Write(b)
}

// connKey is the key of the connection in the context of a request.
type connKey struct{}

// withConn stores the connection for peerCertificates.
func withConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// peerCertificates returns the certificates that a caller has sent.
func peerCertificates(r *http.Request) []*x509.Certificate {
	if r.TLS != nil {
		return r.TLS.PeerCertificates
	}
	if s, ok := r.Context().Value(connKey{}).(*mixedConn); ok {
		if secured, ok := s.in.(*tls.Conn); ok {
			return secured.ConnectionState().PeerCertificates
		}
	}
	return nil
}
