package certs

import (
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Set has the TLS settings of a member's ports. A field is nil if its ports use no TLS.
type Set struct {
	Etcd, ZooKeeper *tls.Config
	// Peers returns the current settings for links between members.
	Peers func() *tls.Config
}

// Ends returns when the certificates in use expire.
func (s Set) Ends() (ends []telemetry.Certificate) {
	s.EachShown(func(port string, leaf *x509.Certificate) {
		ends = append(ends, telemetry.Certificate{Port: port, Ends: leaf.NotAfter})
	})
	return ends
}

// EachShown calls fn with each certificate in use, and the port that shows it. It leaves out certificates that
// the member has made itself, because they do not expire while it runs.
func (s Set) EachShown(fn func(port string, leaf *x509.Certificate)) {
	look := func(port string, c *tls.Config) {
		if c != nil && c.GetConfigForClient != nil {
			c, _ = c.GetConfigForClient(nil) // It returns the current settings, and never an error.
		}
		if c != nil && len(c.Certificates) > 0 && c.Certificates[0].Leaf != nil {
			fn(port, c.Certificates[0].Leaf)
		}
	}
	look("etcd", s.Etcd)
	look("zookeeper", s.ZooKeeper)
	if s.Peers != nil {
		look("peers", s.Peers())
	}
}

// logLocked logs a certificate that is used from now on, or that has expired. An expired certificate does not prevent a
// start: clients that do not check it still need the member, and the file can be replaced while the member runs.
func (c *certificates) logLocked(leaf *x509.Certificate) {
	now := time.Now()
	c.ends = leaf.NotAfter
	log := c.log.With("file", c.cert.name, "from", leaf.NotBefore, "until", leaf.NotAfter)
	switch {
	case now.After(leaf.NotAfter):
		c.ends = time.Time{}
		log.Error("the certificate has expired, so clients that check it cannot connect: replace the file; no restart is needed")
	case now.Before(leaf.NotBefore):
		log.Error("the certificate is not valid yet, so clients that check it cannot connect: correct the clock, or replace the file")
	default:
		log.Info("certificate in use")
	}
}
