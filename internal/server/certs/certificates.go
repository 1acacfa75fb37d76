// Package certs makes the TLS settings of a member from its files, and reloads them when the files change.
package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/keystore"
)

// certificates are the TLS settings for one kind of link, as far as they come from files.
//
// The files are read again for each handshake, as in etcd, so the member need not restart when they are replaced. They
// are parsed only if they have changed. While the files cannot be used, for example because only one of two is new, the
// former settings stay in use.
type certificates struct {
	cert, key namedFile
	// own is a certificate that does not come from files. It is nil if cert and key have names.
	own *tls.Certificate
	// authorities must have signed the certificates of the other side. revoked lists the certificates that are no
	// longer valid. Either may have no name.
	authorities, revoked namedFile
	// caller has the certificate for connections that this side opens, if that is another one.
	caller *certificates
	// base has the settings that do not come from files.
	base *tls.Config
	log  *slog.Logger

	mu     sync.Mutex
	held   [4][]byte   // the contents of the files
	config *tls.Config // made from held
	wrong  string      // why newer files are not used, as logged
	ends   time.Time   // when the certificate in use expires; zero if that has been logged
}

// namedFile is a file, and the flag that names it. If the file is a store, it has a password.
type namedFile struct{ flag, name, password string }

// String returns the flag and the name, for messages.
func (f namedFile) String() string { return "--" + f.flag + " " + f.name }

// load reads the files for the first time. The error says what to do.
func (c *certificates) load() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.renewLocked()
}

// current returns the settings for the next handshake. They are shared, so they must not be changed.
func (c *certificates) current() *tls.Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.renewLocked()
	switch {
	case err == nil:
		c.wrong = ""
	case err.Error() != c.wrong:
		c.wrong = err.Error()
		c.log.Warn("new certificates cannot be used: the old ones stay in use", "reason", err)
	}
	if !c.ends.IsZero() && time.Now().After(c.ends) {
		c.logLocked(c.config.Certificates[0].Leaf)
	}
	return c.config
}

// forClients returns the settings of a port for clients.
func (c *certificates) forClients() *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return c.current(), nil }}
}

// renewLocked reads the files, and makes new settings if they have changed.
func (c *certificates) renewLocked() error {
	var held [len(c.held)][]byte
	changed := c.config == nil
	for i, f := range [...]namedFile{c.cert, c.key, c.authorities, c.revoked} {
		if f.name == "" {
			continue
		}
		content, err := os.ReadFile(f.name)
		if err != nil {
			return fmt.Errorf("--%s: %w: name a file that this user can read", f.flag, err)
		}
		held[i] = content
		changed = changed || !bytes.Equal(content, c.held[i])
	}
	if !changed {
		return nil
	}
	made, err := c.parse(held)
	if err != nil {
		return err
	}
	c.held, c.config = held, made
	if c.own == nil {
		c.logLocked(made.Certificates[0].Leaf)
	}
	return nil
}

// parse makes settings from the contents of the files.
func (c *certificates) parse(held [4][]byte) (*tls.Config, error) {
	revoked := held[3]
	pair, err := c.pair(held[0], held[1])
	if err != nil {
		return nil, err
	}
	made := c.base.Clone()
	made.Certificates = []tls.Certificate{pair}
	if c.caller != nil {
		made.GetClientCertificate = c.caller.show
	}
	if c.authorities.name != "" {
		authorities, err := keystore.Authorities(held[2], c.authorities.password)
		if err != nil {
			return nil, fmt.Errorf("%v cannot be used: %w", c.authorities, err)
		}
		made.RootCAs = x509.NewCertPool()
		if !made.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, fmt.Errorf("%v holds no certificate in PEM form", c.authorities)
		}
		made.ClientCAs = made.RootCAs
		if made.InsecureSkipVerify {
			made.VerifyConnection = fromAuthority(made.RootCAs, made.VerifyConnection)
		}
	}
	if c.revoked.name != "" {
		if made.VerifyConnection, err = refuseRevoked(revoked, made.VerifyConnection); err != nil {
			return nil, fmt.Errorf("%v is not a list of revoked certificates: %w", c.revoked, err)
		}
	}
	return made, nil
}

// pair returns the certificate with its key, from the contents of their files.
func (c *certificates) pair(cert, key []byte) (tls.Certificate, error) {
	if c.own != nil {
		return *c.own, nil
	}
	pair, err := keystore.Pair(cert, key, c.cert.password, c.key.password)
	if err != nil {
		from := c.cert.String()
		if c.key != c.cert {
			from += " and " + c.key.String()
		}
		return pair, fmt.Errorf("%s cannot be used: %w: "+
			"give a certificate and its key in PEM form without a password, or a store (JKS or PKCS12) with its password", from, err)
	}
	return pair, nil
}

// show returns the certificate for a connection that this side opens.
func (c *certificates) show(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return &c.current().Certificates[0], nil
}

// fromAuthority returns a check that one of these authorities has signed the certificate of the other side, whatever
// host it is for. Such certificates are passed to next, if there is one.
func fromAuthority(authorities *x509.CertPool, next func(tls.ConnectionState) error) func(tls.ConnectionState) error {
	return func(s tls.ConnectionState) error {
		others := x509.NewCertPool()
		for _, c := range s.PeerCertificates[1:] {
			others.AddCert(c)
		}
		if _, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{
			Roots:         authorities,
			Intermediates: others,
			KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
		}); err != nil {
			return err
		}
		if next == nil {
			return nil
		}
		return next(s)
	}
}

// wantNames returns a check that the certificate of the other side is valid for one of these hosts, and that its common
// name is one of these names. An empty list allows everything. It returns nil if both are empty.
func wantNames(hosts, names []string, hostsFlag, namesFlag string) func(tls.ConnectionState) error {
	if len(hosts)+len(names) == 0 {
		return nil
	}
	return func(s tls.ConnectionState) error {
		shown := s.PeerCertificates[0]
		if len(names) > 0 && !slices.Contains(names, shown.Subject.CommonName) {
			return fmt.Errorf("certificate of %v has none of the names in --%s", shown.Subject, namesFlag)
		}
		if len(hosts) > 0 && !slices.ContainsFunc(hosts, func(host string) bool { return shown.VerifyHostname(host) == nil }) {
			return fmt.Errorf("certificate of %v has none of the hosts in --%s", shown.Subject, hostsFlag)
		}
		return nil
	}
}
