package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/okapi-kv/okapi/internal/support/ports"
)

// dialTimeout is the time for a TCP connection.
const dialTimeout = 2 * time.Second

// outbound is a connection that this member has dialed and the other side has accepted.
type outbound struct {
	net.Conn
	// version is the version of the protocol on this connection.
	version uint16
	// address is the address that was dialed, as in the peer URLs.
	address string
	// release closes the connection. It may be called early, and must be called at the end.
	release func()
}

// parseUsable parses an address. It returns an error if the address needs TLS and this member has none, or the reverse.
func (t *Transport) parseUsable(address string) (target, error) {
	to, err := parseAddress(address)
	switch {
	case err != nil:
		return to, err
	case to.scheme == "https" && t.options.TLS == nil:
		return to, fmt.Errorf("%w: %s", errNoTLS, address)
	case to.scheme == "http" && t.options.TLS != nil && !t.options.AllowClearText:
		return to, fmt.Errorf("%w: %s", errOnlyTLS, address)
	}
	return to, nil
}

// dial opens a connection to one address of p, and does the handshake.
func (t *Transport) dial(ctx context.Context, p *peer, kind linkKind) (*outbound, error) {
	address := p.nextAddress()
	if address == "" {
		return nil, errNoAddress
	}
	return t.dialAt(ctx, p, address, kind)
}

// dialAt is dial for a given address.
func (t *Transport) dialAt(ctx context.Context, p *peer, address string, kind linkKind) (*outbound, error) {
	to, err := t.parseUsable(address)
	if err != nil {
		return nil, err
	}
	dialCtx, cancel := context.WithTimeout(ctx, t.options.DialTimeout)
	raw, err := t.options.Dial(dialCtx, to.network, to.hostPort)
	cancel()
	switch {
	case err != nil && p.isHint(address):
		return nil, fmt.Errorf("dial: %v", err) // A closed port there says nothing about the member.
	case err != nil:
		return nil, wrap("dial", err)
	}
	raw = ports.NewSocket(raw)
	release := guard(ctx, raw)
	if p.leadsBack(address, raw.RemoteAddr()) {
		release()
		return nil, fmt.Errorf("%w: %s", errLoopback, address)
	}
	conn, err := t.introduce(ctx, raw, introduction{peer: p, host: to.host, secured: t.options.TLS != nil && to.scheme != "http", kind: kind})
	if err != nil {
		release()
		var refused *RefusedError
		if errors.As(err, &refused) {
			t.noteAddress(address, refused)
		}
		if errors.As(err, new(x509.HostnameError)) { // ZooKeeper 3.9 accepts such a certificate.
			err = fmt.Errorf("%w: have a certificate made that names this host (subjectAltName), or set --peer-skip-hostname-verification on all members", err)
		}
		if errors.Is(err, io.EOF) { // A ZooKeeper may just hang up.
			err = fmt.Errorf("what listens there has hung up; a ZooKeeper or an etcd cannot be a member beside okapi: %w", err)
		}
		return nil, fmt.Errorf("shake hands with %s: %w", address, err)
	}
	p.dialed(address)
	conn.address, conn.release = address, release
	return conn, nil
}

// introduction says which member a new connection is for, and its kind.
type introduction struct {
	peer    *peer
	host    string
	secured bool
	kind    linkKind
}

// introduce does the dialing side of the handshake, with TLS if the link has it.
func (t *Transport) introduce(ctx context.Context, raw net.Conn, to introduction) (*outbound, error) {
	if err := raw.SetDeadline(time.Now().Add(t.options.HandshakeTimeout)); err != nil {
		return nil, err
	}
	conn := raw
	if to.secured {
		_, config := mutualTLS(t.options.TLS())
		if config.ServerName == "" {
			config.ServerName = to.host
		}
		secure := tls.Client(&ports.RecordConn{Conn: raw, Buffers: &t.records}, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		if err := t.verifyPeer(secure, to.peer.id, []string{to.host, config.ServerName}); err != nil {
			return nil, err
		}
		conn = secure
	}
	h := hello{
		versionOldest: versionOldest,
		versionNewest: versionNewest,
		cluster:       t.options.Identity.ClusterID,
		from:          t.options.Identity.MemberID,
		to:            to.peer.id,
		incarnation:   t.incarnation,
		attempt:       t.attempts.Add(1),
		directory:     t.options.Directory,
		starts:        t.options.Starts,
		feature:       t.options.Feature,
		kind:          to.kind,
	}
	if _, err := conn.Write(h.encode(t.urls)); err != nil {
		return nil, err
	}
	a, err := readAnswer(conn)
	if err != nil {
		return nil, err
	}
	if err := a.check(&h); err != nil {
		return nil, err
	}
	to.peer.feature.Store(a.feature)
	return &outbound{Conn: conn, version: a.version}, conn.SetDeadline(time.Time{})
}
