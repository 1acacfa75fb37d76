package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
)

// StartQuorumTLS returns a function that begins TLS with a server of a ZooKeeper, as its other servers do. The server's
// certificate must be for its host, unless a.SkipHostnames is set. As in Java, an old certificate without host names
// has the host as its common name.
func StartQuorumTLS(a *config.FollowAccess, log *slog.Logger) func(context.Context, net.Conn, string) (net.Conn, error) {
	own := namedFile{"follow-zookeeper-ssl-keystore-location", a.KeyStore, a.KeyPassword}
	files := &certificates{
		cert: own, key: own, authorities: namedFile{"follow-zookeeper-ssl-truststore-location", a.TrustStore, a.TrustPassword},
		base: &tls.Config{InsecureSkipVerify: true}, log: log, // Go refuses such old certificates. So the two checks are below.
	}
	return func(ctx context.Context, conn net.Conn, address string) (net.Conn, error) {
		if err := files.load(); err != nil {
			return nil, err
		}
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		settings := files.current().Clone()
		isTrusted := settings.VerifyConnection
		settings.ServerName = host
		settings.VerifyConnection = func(s tls.ConnectionState) error {
			if err := isTrusted(s); err != nil || a.SkipHostnames {
				return err
			}
			return checkServerHost(ctx, s.PeerCertificates[0], host, conn.RemoteAddr())
		}
		secured := tls.Client(conn, settings)
		return secured, secured.HandshakeContext(ctx)
	}
}

// checkServerHost returns an error if a certificate is neither for the host to which okapi has connected, nor for the
// address of that host.
func checkServerHost(ctx context.Context, certificate *x509.Certificate, host string, remote net.Addr) error {
	isOld := len(certificate.DNSNames)+len(certificate.IPAddresses) == 0
	if certificate.VerifyHostname(host) == nil || isOld && strings.EqualFold(certificate.Subject.CommonName, host) {
		return nil
	}
	address, _, err := net.SplitHostPort(remote.String())
	if err == nil {
		err = checkClientHost(ctx, certificate, address, net.DefaultResolver.LookupHost)
	}
	if err != nil {
		return fmt.Errorf("the certificate of %v is not for %s: if the servers have ssl.quorum.hostnameVerification=false, "+
			"set --follow-zookeeper-ssl-skip-hostname-verification", certificate.Subject, host)
	}
	return nil
}
