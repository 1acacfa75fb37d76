package etcd

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// ApplicationProtocols returns the protocols of client ports with TLS, the preferred one first, for
// tls.Config.NextProtos. A proxy that offers both may have gRPC calls to pass on, which need HTTP/2. Everything else
// works over either.
func ApplicationProtocols() []string { return []string{"h2", "http/1.1"} }

// ProbeTLS returns the TLS configuration of a port for probes, made from that of the client ports. It only offers
// HTTP/1.1.
func ProbeTLS(clients *tls.Config) *tls.Config {
	c := clients.Clone()
	c.NextProtos = []string{"http/1.1"}
	if current := clients.GetConfigForClient; current != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			now, err := current(hello)
			if err != nil {
				return nil, err
			}
			return ProbeTLS(now), nil
		}
	}
	return c
}

// rejection is the error of a client that wants this server but was refused.
type rejection struct {
	error
	cause telemetry.Cause
}

var (
	errClear  = &rejection{errors.New("the client does not use TLS, but this port requires it"), telemetry.ClearText}
	errSecure = &rejection{errors.New("the client uses TLS, but this port does not"), telemetry.UnexpectedTLS}
)

// handshakeTLS does the TLS handshake that a client has started, and finds out the protocol inside.
func (f *front) handshakeTLS(conn net.Conn) (*ports.PrefixedConn, bool, error) {
	if err := conn.SetDeadline(f.clock.Now().Add(f.handshake)); err != nil {
		return nil, false, fmt.Errorf("limit the TLS handshake: %w", err)
	}
	secured := tls.Server(&ports.RecordConn{Conn: conn, Buffers: &f.records}, f.tls)
	switch err := secured.Handshake(); {
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		// Clients that only check whether the port is open do this.
		return nil, false, fmt.Errorf("the client disconnected during the TLS handshake: %w", err)
	case err != nil:
		return nil, false, &rejection{err, telemetry.TLSFailed}
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return nil, false, fmt.Errorf("lift the limit of the TLS handshake: %w", err)
	}
	return f.readStart(secured)
}

// refuseClear tells an HTTP/1 client without TLS what is wrong, in the words of net/http.
func (f *front) refuseClear(conn net.Conn, http2 bool) {
	if !http2 && conn.SetWriteDeadline(f.clock.Now().Add(f.handshake)) == nil {
		_, _ = io.WriteString(conn, "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
	}
}

// clientInfo returns what gRPC's own credentials would return for a client with TLS, including its certificates.
// Without TLS it returns info.
func clientInfo(conn net.Conn, info credentials.AuthInfo) credentials.AuthInfo {
	secured, ok := conn.(*tls.Conn)
	if !ok {
		return info
	}
	return credentials.TLSInfo{
		State: secured.ConnectionState(), CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}
}
