package certs

import (
	"crypto/tls"
	"log/slog"
	"net"
	"slices"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/etcd"
)

// ForEtcd returns the settings for etcd clients that use TLS. It is nil if no port does.
func ForEtcd(cfg config.Config, log *slog.Logger) (*tls.Config, error) {
	if !slices.ContainsFunc(slices.Concat(cfg.ListenClientURLs, cfg.ListenMetricsURLs), config.IsSecure) {
		return nil, nil
	}
	base := cfg.ClientTLS()
	base.NextProtos = etcd.ApplicationProtocols()
	if cfg.TrustedCAFile != "" || cfg.ClientCertAuth {
		base.ClientAuth = tls.RequireAndVerifyClientCert
		base.VerifyConnection = wantNames(cfg.ClientCertHostnames, cfg.ClientCertNames, "client-cert-allowed-hostname", "client-cert-allowed-cn")
	}
	c := &certificates{
		cert: namedFile{flag: "cert-file", name: cfg.CertFile}, key: namedFile{flag: "key-file", name: cfg.KeyFile},
		authorities: namedFile{flag: "trusted-ca-file", name: cfg.TrustedCAFile}, revoked: namedFile{flag: "client-crl-file", name: cfg.ClientCRLFile},
		base: base, log: log,
	}
	if cfg.CertFile == "" {
		own, err := selfSigned()
		if err != nil {
			return nil, err
		}
		c.own = &own
	}
	return c.forClients(), c.load()
}

// ForZooKeeper returns the settings for ZooKeeper clients that use TLS. It is nil if no port does.
func ForZooKeeper(cfg config.Config, log *slog.Logger) (*tls.Config, error) {
	if len(cfg.ListenSecureZooKeeper) == 0 {
		return nil, nil
	}
	c := &certificates{
		cert: namedFile{flag: "cert-file", name: cfg.CertFile}, key: namedFile{flag: "key-file", name: cfg.KeyFile},
		authorities: namedFile{flag: "trusted-ca-file", name: cfg.TrustedCAFile}, revoked: namedFile{flag: "client-crl-file", name: cfg.ClientCRLFile},
		base: cfg.ZooKeeperTLS(), log: log,
	}
	if store := cfg.ZooKeeperKeyStore; store != "" {
		c.cert = namedFile{"zookeeper-ssl-keystore-location", store, cfg.ZooKeeperKeyPassword}
		c.key = c.cert
	}
	if store := cfg.ZooKeeperTrustStore; store != "" {
		c.authorities = namedFile{"zookeeper-ssl-truststore-location", store, cfg.ZooKeeperTrustPassword}
		if cfg.TrustedCAFile != "" {
			c.revoked = namedFile{} // The list is for the authorities in --trusted-ca-file.
		}
	}
	out := c.forClients()
	if cfg.ZooKeeperClientHostnames {
		out = requireClientHost(out, net.DefaultResolver.LookupHost)
	}
	return out, c.load()
}

// ForAdminServer returns the settings for the port of ZooKeeper's AdminServer. It is nil if that port uses only clear
// text.
func ForAdminServer(cfg config.Config, log *slog.Logger) (*tls.Config, error) {
	a := cfg.AdminServer
	if a.TLS == config.AdminClear {
		return nil, nil
	}
	c := &certificates{
		cert: namedFile{flag: "cert-file", name: cfg.CertFile}, key: namedFile{flag: "key-file", name: cfg.KeyFile}, base: cfg.ClientTLS(), log: log,
	}
	if a.KeyStore != "" {
		c.cert = namedFile{"zookeeper-admin-keystore-location", a.KeyStore, a.KeyPassword}
		c.key = c.cert
	}
	c.base.NextProtos, c.base.ClientAuth = []string{"http/1.1"}, tls.NoClientCert
	if a.ClientAuth {
		c.base.ClientAuth = tls.RequireAndVerifyClientCert
		c.authorities = namedFile{flag: "trusted-ca-file", name: cfg.TrustedCAFile}
		if a.TrustStore != "" {
			c.authorities = namedFile{"zookeeper-admin-truststore-location", a.TrustStore, a.TrustPassword}
		}
		if a.TrustStore == "" || cfg.TrustedCAFile == "" { // With both, the list is for the CAs in --trusted-ca-file.
			c.revoked = namedFile{flag: "client-crl-file", name: cfg.ClientCRLFile}
		}
	}
	return c.forClients(), c.load()
}
