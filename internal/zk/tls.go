package zk

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/ports"
)

// portConn is a connection to a port that takes TLS. Its first byte shows whether the client uses TLS. Nothing is sent
// before.
//
// Close does not send the closing message of TLS. Sending it could wait for a client that does not read, and the
// goroutine that closes the connection may hold locks. CloseWrite sends it.
type portConn struct {
	*ports.PrefixedConn
	port ports.Port
	tls  *tls.Conn // nil for clear text
}

// Read implements net.Conn.
func (s *portConn) Read(b []byte) (int, error) {
	if s.tls != nil {
		return s.tls.Read(b)
	}
	return s.PrefixedConn.Read(b)
}

// Write implements net.Conn.
func (s *portConn) Write(b []byte) (int, error) {
	if s.tls != nil {
		return s.tls.Write(b)
	}
	return s.PrefixedConn.Write(b)
}

// unwrapClear returns the connection that sends bytes as they are. For a client that uses clear text at a port with
// TLS, that is the connection below socket, otherwise socket itself.
func unwrapClear(socket net.Conn) net.Conn {
	if s, ok := socket.(*portConn); ok && s.tls == nil {
		return s.Conn
	}
	return socket
}

// halfCloser is a connection that can end its output and go on reading.
type halfCloser interface{ CloseWrite() error }

// CloseWrite tells the client that nothing more comes.
func (s *portConn) CloseWrite() error {
	if s.tls != nil {
		return s.tls.CloseWrite()
	}
	if half, ok := s.Conn.(halfCloser); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// receive prepares a new connection for TLS, if its port takes that. The handshake comes later, and delays only its own
// client.
func receive(p ports.Port, socket net.Conn) net.Conn {
	if tcp, ok := socket.(*net.TCPConn); ok {
		// An error means that the socket is closed. The next call reports that.
		_ = tcp.SetWriteBuffer(socketBufferBytes)
	}
	socket = ports.NewSocket(socket)
	if !p.Secure {
		return socket
	}
	return &portConn{PrefixedConn: &ports.PrefixedConn{Conn: socket}, port: p}
}

var (
	errNoTLS     = errors.New("no TLS with the client")
	errClearText = errors.New("the client does not use TLS, but this port requires it")
	errTLS       = errors.New("the client uses TLS, but this port does not (see --listen-zookeeper-secure)")
)

// handshakeTLS finds out whether the client uses TLS, at a port that takes it, and does the handshake. The handshake
// has to end within the time for the connect request. The client's certificate becomes one of its identities.
func (s *services) handshakeTLS(l *socketConn) error {
	socket, ok := l.socket.(*portConn)
	if !ok {
		return nil
	}
	first := make([]byte, 1)
	if _, err := io.ReadFull(socket.PrefixedConn, first); err != nil {
		return fmt.Errorf("read: %w", err)
	}
	socket.Head = first
	if first[0] != ports.RecordHandshake {
		if !socket.port.Clear {
			return errClearText
		}
		return nil
	}
	// An error means that the socket is closed. The next call reports that.
	_ = socket.SetWriteDeadline(s.clock.Now().Add(s.limits.handshake))
	client := tls.Server(socket.PrefixedConn, s.tls)
	switch err := client.Handshake(); {
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return fmt.Errorf("client disconnected during the TLS handshake: %w", err) // health checks of the port do that
	case err != nil:
		s.stats.authFailed.Add(1)
		return fmt.Errorf("%w: %w", errNoTLS, err)
	}
	socket.tls = client
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.conn.caller.Identities = certified(l.conn.caller.Identities, client.ConnectionState().PeerCertificates, s.superSubject)
	return nil
}

// certified adds the subject of a client's certificate to its identities, if it has sent one
// (org.apache.zookeeper.server.auth.X509AuthenticationProvider). A client with superSubject passes every check. If
// superSubject is empty, no client does.
func certified(have []command.Identity, certs []*x509.Certificate, superSubject string) []command.Identity {
	if len(certs) == 0 {
		return have
	}
	subject, err := subjectName(certs[0].RawSubject)
	if err != nil {
		return have // This cannot happen, since crypto/x509 has read it. If it does, the client gets no identity.
	}
	return auth.Proven(have, command.Identity{Scheme: schemeX509, ID: subject}, superSubject != "" && subject == superSubject)
}

// Certified returns the identities of a client that has sent these certificates; none if there are none. superSubject
// is as in Options.
func Certified(certs []*x509.Certificate, superSubject string) []command.Identity {
	return certified(nil, certs, superSubject)
}

// schemeX509 is the scheme of identities from certificates.
const schemeX509 = "x509"

// isCertified reports whether one of the identities is from a certificate.
func isCertified(have []command.Identity) bool {
	return slices.ContainsFunc(have, func(id command.Identity) bool { return id.Scheme == schemeX509 })
}
