package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"

	"github.com/okapi-kv/okapi/internal/config"
)

// clientFiles are the PEM files with which this member is a client of another cluster. Each comes from the flag with
// the prefix and -cacert, -cert or -key.
type clientFiles struct {
	prefix               string
	authority, cert, key string
}

// config returns the settings for TLS.
func (f *clientFiles) config() (*tls.Config, error) {
	secured := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.authority != "" {
		authorities, err := os.ReadFile(f.authority)
		if err != nil {
			return nil, fmt.Errorf("--%s-cacert: %w", f.prefix, err)
		}
		if secured.RootCAs = x509.NewCertPool(); !secured.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, fmt.Errorf("--%s-cacert %s holds no certificate in PEM form", f.prefix, f.authority)
		}
	}
	if f.cert != "" {
		pair, err := tls.LoadX509KeyPair(f.cert, f.key)
		if err != nil {
			return nil, fmt.Errorf("--%s-cert %s and --%s-key %s cannot be used: %w", f.prefix, f.cert, f.prefix, f.key, err)
		}
		secured.Certificates = []tls.Certificate{pair}
		secured.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if renewed, err := tls.LoadX509KeyPair(f.cert, f.key); err == nil {
				return &renewed, nil
			}
			return &pair, nil // The files are being replaced.
		}
	}
	return secured, nil
}

// ForFollowedEtcd returns the settings for connections to a followed etcd, or nil for clear text.
func ForFollowedEtcd(cfg *config.Config) (*tls.Config, error) {
	if !slices.ContainsFunc(cfg.FollowEtcd, config.IsSecure) && cfg.FollowEtcdCAFile+cfg.FollowEtcdCertFile == "" {
		return nil, nil
	}
	files := clientFiles{"follow-etcd", cfg.FollowEtcdCAFile, cfg.FollowEtcdCertFile, cfg.FollowEtcdKeyFile}
	return files.config()
}

// ForDiscovery returns the TLS settings for the endpoints. It is nil if they are used without TLS.
func ForDiscovery(cfg *config.Config) (*tls.Config, error) {
	needed := slices.ContainsFunc(cfg.DiscoveryEndpoints, config.IsSecure)
	if !needed && cfg.DiscoveryInsecureTransport && !cfg.DiscoverySkipVerify && cfg.DiscoveryCAFile+cfg.DiscoveryCertFile == "" {
		return nil, nil
	}
	files := clientFiles{"discovery", cfg.DiscoveryCAFile, cfg.DiscoveryCertFile, cfg.DiscoveryKeyFile}
	secured, err := files.config()
	if err == nil {
		secured.InsecureSkipVerify = cfg.DiscoverySkipVerify
	}
	return secured, err
}
