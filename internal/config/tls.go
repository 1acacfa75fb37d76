package config

import (
	"crypto/tls"
	"net/url"
	"os"
	"slices"

	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// tlsVersions are the TLS versions that can be set, by etcd's names. With an empty name, Go's default counts.
var tlsVersions = []struct {
	name   string
	number uint16
}{{"", 0}, {"TLS1.2", tls.VersionTLS12}, {"TLS1.3", tls.VersionTLS13}}

// tlsVersion finds a TLS version by its name.
func tlsVersion(name string) (number uint16, ok bool) {
	for _, v := range tlsVersions {
		if v.name == name {
			return v.number, true
		}
	}
	return 0, false
}

// cipherSuite finds a cipher suite of TLS 1.2 by its name. The end of the name may be missing, as in older names of Go.
// As in etcd, insecure suites are allowed too: an operator who names one wants it.
func cipherSuite(name string) (id uint16, ok bool) {
	for _, c := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if c.Name == name || c.Name == name+"_SHA256" {
			return c.ID, true
		}
	}
	return 0, false
}

// isTLS13 reports whether this is the name of a cipher suite of TLS 1.3.
func isTLS13(name string) bool {
	return slices.ContainsFunc(tls.CipherSuites(), func(c *tls.CipherSuite) bool {
		return c.Name == name && slices.Contains(c.SupportedVersions, tls.VersionTLS13)
	})
}

// ClientTLS returns the TLS settings for clients, without certificates and keys. The Config must have been validated.
func (c *Config) ClientTLS() *tls.Config {
	out := &tls.Config{DynamicRecordSizingDisabled: true} // Answers are written in one piece.
	out.MinVersion, _ = tlsVersion(c.TLSMinVersion)
	out.MaxVersion, _ = tlsVersion(c.TLSMaxVersion)
	for _, name := range c.CipherSuites {
		id, _ := cipherSuite(name)
		out.CipherSuites = append(out.CipherSuites, id)
	}
	return out
}

// NewClientTLS is ClientTLS for a program that has only these settings. suitesFlag is its flag for cipher suites.
func NewClientTLS(oldest, newest string, suites []string, suitesFlag string) (*tls.Config, error) {
	c := &Config{TLSMinVersion: oldest, TLSMaxVersion: newest, CipherSuites: suites, flagNames: map[string]string{"cipher-suites": "--" + suitesFlag}}
	v := &validator{config: c}
	if v.versions(); len(v.problems) > 0 {
		return nil, v.problems
	}
	return c.ClientTLS(), nil
}

// PeerTLS reports whether connections between members are encrypted. The listen URLs decide it.
func (c *Config) PeerTLS() bool { return slices.ContainsFunc(c.ListenPeerURLs, IsSecure) }

// EitherScheme reports whether the same port is given with http and https, and so accepts both.
func EitherScheme(urls []string) bool {
	return slices.ContainsFunc(urls, func(url string) bool { return slices.Contains(urls, OtherScheme(url)) })
}

// tls checks the TLS settings, and that their files can be read. The contents are checked when they are used, because
// the files may be replaced later. As in etcd, settings that no port uses are not checked.
func (v *validator) tls() {
	c := v.config
	v.checksNeedTLS()
	if c.PeerTLS() {
		v.peerTLS()
	} else if c.PeerCertFile != "" || c.PeerAutoTLS {
		v.warn(false, pick(c.PeerCertFile != "", "peer-cert-file", "peer-auto-tls"),
			"is not used, because --listen-peer-urls has no https URL: connections between members are not encrypted")
	}
	secure := slices.ContainsFunc(slices.Concat(c.ListenClientURLs, c.ListenMetricsURLs), IsSecure)
	if secure || len(c.ListenSecureZooKeeper) > 0 && (c.ZooKeeperKeyStore == "" || c.ZooKeeperTrustStore == "") {
		v.clientTLS()
	} else if c.CertFile != "" || c.TrustedCAFile != "" || c.ClientCertAuth {
		v.warn(false, pick(c.CertFile != "", "cert-file", pick(c.TrustedCAFile != "", "trusted-ca-file", "client-cert-auth")),
			"is not used, because --listen-client-urls has no https URL: connections of etcd clients are not encrypted")
	}
	v.zooKeeperTLS()
	v.versions()
}

// checksNeedTLS refuses settings that check certificates if the ports have no TLS. As in etcd, the URLs decide whether
// a port has TLS. But if the operator wants certificates, other machines must not connect without one.
func (v *validator) checksNeedTLS() {
	c := v.config
	// ZooKeeper's ports can use these files too.
	otherUse := len(c.ListenSecureZooKeeper) > 0 || c.AdminServer.ClientAuth
	for _, check := range []struct {
		set        bool
		flag, urls string
		listen     []string
	}{
		{c.ClientCertAuth, "client-cert-auth", "listen-client-urls", c.ListenClientURLs},
		{len(c.ClientCertHostnames) > 0, "client-cert-allowed-hostname", "listen-client-urls", c.ListenClientURLs},
		{len(c.ClientCertNames) > 0, "client-cert-allowed-cn", "listen-client-urls", c.ListenClientURLs},
		{c.TrustedCAFile != "" && !otherUse, "trusted-ca-file", "listen-client-urls", c.ListenClientURLs},
		{c.ClientCRLFile != "" && !otherUse, "client-crl-file", "listen-client-urls", c.ListenClientURLs},
		{c.PeerTrustedCAFile != "", "peer-trusted-ca-file", "listen-peer-urls", c.ListenPeerURLs},
		{c.PeerCRLFile != "", "peer-crl-file", "listen-peer-urls", c.ListenPeerURLs},
		{len(c.PeerCertNames) > 0, "peer-cert-allowed-cn", "listen-peer-urls", c.ListenPeerURLs},
		{len(c.PeerCertHostnames) > 0, "peer-cert-allowed-hostname", "listen-peer-urls", c.ListenPeerURLs},
	} {
		if open := slices.IndexFunc(check.listen, isReachable); check.set && open >= 0 && !slices.ContainsFunc(check.listen, IsSecure) {
			v.problem(false, check.flag, "certificates are not checked at %s, which has no TLS: write https in --%s, or remove this setting",
				check.listen[open], check.urls)
		}
	}
}

// isReachable reports whether other machines may reach the port of a URL.
func isReachable(raw string) bool {
	u, err := url.Parse(raw)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && (isEverywhere(u.Hostname()) || !netaddr.IsLocalHost(u.Hostname()))
}

// versions checks the TLS versions and cipher suites for clients.
func (v *validator) versions() {
	c := v.config
	least, known := tlsVersion(c.TLSMinVersion)
	v.problem(known, "tls-min-version", "%q: want TLS1.2 or TLS1.3", c.TLSMinVersion)
	most, known := tlsVersion(c.TLSMaxVersion)
	v.problem(known, "tls-max-version", "%q: want TLS1.2, TLS1.3 or an empty value", c.TLSMaxVersion)
	v.problem(most == 0 || least <= most, "tls-max-version", "%s is below --tls-min-version (%s)", c.TLSMaxVersion, c.TLSMinVersion)
	for _, name := range c.CipherSuites {
		_, known := cipherSuite(name)
		v.problem(known, "cipher-suites", "%q: want Go's names, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", name)
	}
	v.problem(len(c.CipherSuites) == 0 || least < tls.VersionTLS13, "cipher-suites",
		"applies only to TLS 1.2, which --tls-min-version does not allow: remove one of the two")
}

func pick(first bool, a, b string) string {
	if first {
		return a
	}
	return b
}

// readable checks that files can be read.
func (v *validator) readable(flags ...string) {
	for _, r := range v.config.rows() {
		file, is := r.value.(text)
		if !is || !slices.Contains(flags, r.flag) || *file.to == "" {
			continue
		}
		_, err := os.ReadFile(*file.to)
		v.problem(err == nil, r.flag, "%v: name a file that this user can read", err)
	}
}

// peerTLS checks the certificates between members.
func (v *validator) peerTLS() {
	c := v.config
	v.warn(!EitherScheme(c.ListenPeerURLs), "listen-peer-urls", "members may still connect without TLS: remove the http URL when all members use https")
	v.problem(c.PeerCertFile != "" || c.PeerAutoTLS, "listen-peer-urls", "https needs --peer-cert-file and --peer-key-file, or --peer-auto-tls")
	v.problem((c.PeerCertFile == "") == (c.PeerKeyFile == ""), "peer-cert-file", "goes together with --peer-key-file: set both or none")
	v.problem((c.PeerClientCertFile == "") == (c.PeerClientKeyFile == ""),
		"peer-client-cert-file", "goes together with --peer-client-key-file: set both or none")
	const unproven = "members do not check each other's certificates, so anyone who reaches the peer port can pose as a member: "
	v.warn(c.PeerCertFile == "" || c.PeerTrustedCAFile != "", "peer-cert-file", "%sset --peer-trusted-ca-file", unproven)
	v.warn(!c.PeerAutoTLS || c.PeerCertFile != "", "peer-auto-tls", "%sset --peer-cert-file, --peer-key-file and --peer-trusted-ca-file", unproven)
	v.problem(c.PeerTrustedCAFile == "" || c.PeerCertFile != "", "peer-trusted-ca-file", "needs --peer-cert-file and --peer-key-file: set them too")
	for _, check := range []struct {
		flag string
		set  bool
	}{
		{"peer-cert-allowed-cn", len(c.PeerCertNames) > 0},
		{"peer-cert-allowed-hostname", len(c.PeerCertHostnames) > 0},
		{"peer-crl-file", c.PeerCRLFile != ""},
	} {
		v.problem(!check.set || c.PeerTrustedCAFile != "", check.flag, "needs --peer-trusted-ca-file: without it, members do not check certificates")
	}
	v.readable("peer-cert-file", "peer-key-file", "peer-trusted-ca-file", "peer-crl-file", "peer-client-cert-file", "peer-client-key-file")
}

// zooKeeperAuth converts ZooKeeper's name for what is required of client certificates.
func zooKeeperAuth(name string) (auth tls.ClientAuthType, ok bool) {
	switch name {
	case "need":
		return tls.RequireAndVerifyClientCert, true
	case "want":
		return tls.VerifyClientCertIfGiven, true
	}
	return tls.NoClientCert, name == "none"
}

// ZooKeeperTLS is ClientTLS for ZooKeeper clients.
func (c *Config) ZooKeeperTLS() *tls.Config {
	out := c.ClientTLS()
	out.ClientAuth, _ = zooKeeperAuth(c.ZooKeeperClientAuth)
	return out
}

func (v *validator) zooKeeperTLS() {
	c := v.config
	auth, known := zooKeeperAuth(c.ZooKeeperClientAuth)
	v.problem(known, "zookeeper-ssl-client-auth", "%q: want need, want or none", c.ZooKeeperClientAuth)
	if len(c.ListenSecureZooKeeper) == 0 {
		return
	}
	v.problem(c.ZooKeeperKeyStore != "" || c.CertFile != "", "listen-zookeeper-secure",
		"needs --zookeeper-ssl-keystore-location, or --cert-file and --key-file")
	v.warn(auth == tls.NoClientCert || c.ZooKeeperTrustStore != "" || c.TrustedCAFile != "", "listen-zookeeper-secure",
		"any client certificate of a CA that this machine trusts is accepted: "+
			"to accept only those of your own CA, set --zookeeper-ssl-truststore-location or --trusted-ca-file")
	v.readable("zookeeper-ssl-keystore-location", "zookeeper-ssl-truststore-location")
}

func (v *validator) clientTLS() {
	c := v.config
	v.problem((c.CertFile == "") == (c.KeyFile == ""), "cert-file", "goes together with --key-file: set both or none")
	const unasked = "clients need no certificate, so there is nothing to check: set --trusted-ca-file, or remove this setting"
	asks := c.TrustedCAFile != "" || c.ClientCertAuth
	v.problem(asks || c.ClientCRLFile == "", "client-crl-file", unasked)
	v.problem(asks || len(c.ClientCertHostnames) == 0, "client-cert-allowed-hostname", unasked)
	v.problem(asks || len(c.ClientCertNames) == 0, "client-cert-allowed-cn", unasked)
	v.warn(!c.ClientCertAuth || c.TrustedCAFile != "", "client-cert-auth",
		"any client certificate of a CA that this machine trusts is accepted: to accept only those of your own CA, set --trusted-ca-file")
	v.readable("cert-file", "key-file", "trusted-ca-file", "client-crl-file")
}
