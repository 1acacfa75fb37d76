package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
)

// mutualTLS derives the settings of both sides of a link. Each side shows a certificate, and verifies the other one's
// against the same roots. Without roots, the accepting side does not ask for a certificate.
func mutualTLS(base *tls.Config) (server, client *tls.Config) {
	client = base.Clone()
	if client.MinVersion == 0 {
		client.MinVersion = tls.VersionTLS13
	}
	server = client.Clone()
	switch {
	case !asksCertificates(base):
		server.ClientAuth = tls.NoClientCert
		return server, client
	case server.ClientAuth != tls.RequireAnyClientCert:
		server.ClientAuth = tls.RequireAndVerifyClientCert
	}
	if server.ClientCAs == nil {
		server.ClientCAs = base.RootCAs
	}
	return server, client
}

// asksCertificates reports whether a caller must prove with a certificate that it is a member.
func asksCertificates(base *tls.Config) bool {
	return base.RootCAs != nil || base.ClientCAs != nil || base.ClientAuth != tls.NoClientCert
}

var (
	errCertificateMember = errors.New("certificate names another member")
	errCertificateHost   = errors.New("certificate is valid for none of the member's peer hosts")
	errNoTLS             = errors.New("peer URL is https, but no certificate for peers is configured")
	errOnlyTLS           = errors.New("peer URL is http, but a certificate for peers is configured: write https")
	errLoopback          = errors.New("peer URL leads back to this machine, but the member was on another one")
	errAddress           = errors.New("peer address is not host:port, http://host:port or https://host:port")
)

// verifyCertificate is the default check of a peer's certificate. A signature by an authority is not enough: the
// certificate must be for this member.
func verifyCertificate(member uint64, hosts []string, leaf *x509.Certificate) error {
	named := false
	for _, u := range leaf.URIs {
		if u.Scheme != "okapi" {
			continue
		}
		if u.Host == "member" && u.Path == fmt.Sprintf("/%x", member) {
			return nil
		}
		named = true
	}
	if named {
		return fmt.Errorf("%w than %x", errCertificateMember, member)
	}
	for _, host := range hosts {
		if leaf.VerifyHostname(host) == nil {
			return nil
		}
	}
	return fmt.Errorf("%w (%s); if it has moved, set its new address in --initial-cluster here", errCertificateHost, strings.Join(hosts, ", "))
}

// verifyPeer checks the certificate of the other side of conn, if the link uses TLS.
func (t *Transport) verifyPeer(conn net.Conn, member uint64, hosts []string) error {
	secure, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	certificates := secure.ConnectionState().PeerCertificates
	switch {
	case t.anyCertificate, len(certificates) == 0 && !t.wantsCertificate:
		return nil
	case len(certificates) == 0:
		return errCertificateMember
	}
	verify := t.options.VerifyPeer
	if verify == nil {
		verify = verifyCertificate
	}
	return verify(member, hosts, certificates[0])
}

// verifyCaller checks the certificate of a caller. The hosts of a known member come from the membership and the
// configuration, not from the caller.
//
// But the member may have moved, or got a certificate for another host, while this member was down. Then its data
// directory identifies it: the id of the directory is random, and only members know it.
func (a *acceptor) verifyCaller(conn net.Conn, h *hello) error {
	p := a.t.peer(h.from)
	if p == nil {
		return a.t.verifyPeer(conn, h.from, hostsOf(h.urls))
	}
	err := a.t.verifyPeer(conn, h.from, p.hosts())
	if recalls := a.t.options.KnowsDirectory; err != nil && recalls != nil && recalls(h.from, h.directory) {
		return a.t.verifyPeer(conn, h.from, hostsOf(h.urls))
	}
	return err
}
