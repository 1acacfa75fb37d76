package certs

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"

	"github.com/okapi-kv/okapi/internal/config"
)

// ForPeers returns a function for the current settings of links between members. It is nil for clear text.
func ForPeers(cfg config.Config, log *slog.Logger) (func() *tls.Config, error) {
	if !cfg.PeerTLS() {
		return nil, nil
	}
	if cfg.PeerCertFile == "" {
		own, err := selfSigned()
		base := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{own}, InsecureSkipVerify: true}
		return func() *tls.Config { return base }, err
	}
	c := &certificates{
		cert: namedFile{"peer-cert-file", cfg.PeerCertFile, cfg.PeerKeyPassword}, key: namedFile{"peer-key-file", cfg.PeerKeyFile, cfg.PeerKeyPassword},
		authorities: namedFile{"peer-trusted-ca-file", cfg.PeerTrustedCAFile, cfg.PeerTrustedCAPassword},
		revoked:     namedFile{flag: "peer-crl-file", name: cfg.PeerCRLFile}, log: log,
		base: &tls.Config{
			MinVersion: tls.VersionTLS13, InsecureSkipVerify: cfg.PeerSkipHostnames && cfg.PeerTrustedCAFile != "",
			VerifyConnection: wantNames(cfg.PeerCertHostnames, cfg.PeerCertNames, "peer-cert-allowed-hostname", "peer-cert-allowed-cn"),
		},
	}
	if cfg.PeerClientCertFile != "" {
		c.caller = &certificates{
			cert: namedFile{flag: "peer-client-cert-file", name: cfg.PeerClientCertFile},
			key:  namedFile{flag: "peer-client-key-file", name: cfg.PeerClientKeyFile},
			base: &tls.Config{},
			log:  log,
		}
		if err := c.caller.load(); err != nil {
			return nil, err
		}
	}
	return c.current, c.load()
}

// VerifyPeers returns how a transport checks the certificates of members, besides their signatures. Nil means the
// default of the transport. When this member dials another one, the host is checked in any case.
func VerifyPeers(cfg *config.Config) func(uint64, []string, *x509.Certificate) error {
	if !cfg.PeerSkipClientSAN {
		return nil
	}
	return func(uint64, []string, *x509.Certificate) error { return nil }
}
