package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"time"
)

// hostNamesMax limits the names of a certificate that are looked up, and hostTimeout the time for that.
const (
	hostNamesMax = 10
	hostTimeout  = 5 * time.Second
)

// requireClientHost adds a check to the settings of a port: the certificate of a client must be for the host from which
// the client connects. It must have that address, or a host name that resolves to it.
//
// The documentation of ZooKeeper promises this check. But ZooKeeper does not know the address of the client. It
// compares the certificate with its own address, or refuses all clients (org.apache.zookeeper.common.ClientX509Util,
// createNettySslContextForServer).
func requireClientHost(port *tls.Config, lookUp func(context.Context, string) ([]string, error)) *tls.Config {
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		base, err := port.GetConfigForClient(hello)
		if err != nil || hello == nil { // Set.EachShown asks without a client.
			return base, err
		}
		address, _, err := net.SplitHostPort(hello.Conn.RemoteAddr().String())
		if err != nil {
			return nil, err
		}
		own := base.Clone()
		own.VerifyConnection = func(s tls.ConnectionState) error {
			ctx, cancel := context.WithTimeout(hello.Context(), hostTimeout)
			defer cancel()
			if len(s.PeerCertificates) > 0 {
				if err := checkClientHost(ctx, s.PeerCertificates[0], address, lookUp); err != nil {
					return err
				}
			}
			if base.VerifyConnection != nil {
				return base.VerifyConnection(s)
			}
			return nil
		}
		return own, nil
	}}
}

// checkClientHost returns an error if a certificate is not for the host with this address.
func checkClientHost(ctx context.Context, certificate *x509.Certificate, address string, lookUp func(context.Context, string) ([]string, error)) error {
	if certificate.VerifyHostname(address) == nil {
		return nil
	}
	names := certificate.DNSNames
	if len(names)+len(certificate.IPAddresses) == 0 {
		names = []string{certificate.Subject.CommonName} // as Java does it
	}
	for _, name := range names[:min(len(names), hostNamesMax)] {
		if have, err := lookUp(ctx, name); err == nil && slices.Contains(have, address) {
			return nil
		}
	}
	return fmt.Errorf("certificate of %v is not for %s, where the client connects from (see --zookeeper-ssl-client-hostname-verification)",
		certificate.Subject, address)
}
