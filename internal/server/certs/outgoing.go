package certs

import (
	"crypto/tls"
	"slices"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/keystore"
)

// reloading returns the settings of a client that reads its certificate again for each connection.
func reloading(f keystore.ClientFiles) (*tls.Config, error) {
	secured, err := f.Config()
	if err != nil || f.Cert == "" {
		return secured, err
	}
	secured.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if renewed, err := tls.LoadX509KeyPair(f.Cert, f.Key); err == nil {
			return &renewed, nil
		}
		return &secured.Certificates[0], nil // The files are being replaced.
	}
	return secured, nil
}

// ForFollowedEtcd returns the settings for connections to a followed etcd, or nil for clear text.
func ForFollowedEtcd(cfg *config.Config) (*tls.Config, error) {
	if !slices.ContainsFunc(cfg.FollowEtcd, config.IsSecure) && cfg.FollowEtcdCAFile+cfg.FollowEtcdCertFile == "" {
		return nil, nil
	}
	files := keystore.ClientFiles{FlagPrefix: "follow-etcd-", CA: cfg.FollowEtcdCAFile, Cert: cfg.FollowEtcdCertFile, Key: cfg.FollowEtcdKeyFile}
	return reloading(files)
}

// ForDiscovery returns the TLS settings for the endpoints. It is nil if they are used without TLS.
func ForDiscovery(cfg *config.Config) (*tls.Config, error) {
	needed := slices.ContainsFunc(cfg.DiscoveryEndpoints, config.IsSecure)
	if !needed && cfg.DiscoveryInsecureTransport && !cfg.DiscoverySkipVerify && cfg.DiscoveryCAFile+cfg.DiscoveryCertFile == "" {
		return nil, nil
	}
	files := keystore.ClientFiles{FlagPrefix: "discovery-", CA: cfg.DiscoveryCAFile, Cert: cfg.DiscoveryCertFile, Key: cfg.DiscoveryKeyFile}
	secured, err := reloading(files)
	if err == nil {
		secured.InsecureSkipVerify = cfg.DiscoverySkipVerify
	}
	return secured, err
}
