package transport

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// authority signs the certificates of members.
type authority struct{ tls.Certificate }

func newAuthority(t *testing.T) *authority {
	t.Helper()
	return &authority{certtest.Sign(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: "test authority"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil)}
}

// config returns the settings of a member whose certificate has these names: URIs, IP addresses and host names.
func (ca *authority) config(t *testing.T, names ...string) *tls.Config {
	t.Helper()
	template := &x509.Certificate{
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, name := range names {
		if u, err := url.Parse(name); err == nil && u.Scheme != "" {
			template.URIs = append(template.URIs, u)
		} else if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return &tls.Config{Certificates: []tls.Certificate{certtest.Sign(t, template, &ca.Certificate)}, RootCAs: certtest.Pool(ca.Certificate)}
}

// always returns a function for Options.TLS that returns the same settings for every handshake. It returns nil if there
// are none.
func always(config *tls.Config) func() *tls.Config {
	if config == nil {
		return nil
	}
	return func() *tls.Config { return config }
}

// securePair runs members 1 and 2 with these settings. They dial each other by 127.0.0.1.
func securePair(t *testing.T, one, two *tls.Config) (a, b *node) {
	t.Helper()
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	scheme := func(config *tls.Config) string {
		if config == nil {
			return "http://"
		}
		return "https://"
	}
	a = start(t, 1, la, func(o *Options) {
		o.TLS = always(one)
		o.Peers = map[uint64][]string{2: {scheme(one) + lb.Addr().String()}}
	})
	b = start(t, 2, lb, func(o *Options) {
		o.TLS = always(two)
		o.Peers = map[uint64][]string{1: {scheme(two) + la.Addr().String()}}
	})
	return a, b
}

func TestMutualTLS(t *testing.T) {
	ca := newAuthority(t)
	for name, certificate := range map[string]func(id int) []string{
		"by address": func(int) []string { return []string{"127.0.0.1"} },
		"by name":    func(id int) []string { return []string{"127.0.0.1", fmt.Sprintf("okapi://member/%x", id)} },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := securePair(t, ca.config(t, certificate(1)...), ca.config(t, certificate(2)...))
			a.waitLinked(t, 2)
			b.waitLinked(t, 1)
			a.Send(2, noise(1<<20))
			if got := await(t, b.frames, "frame"); len(got.frame) != 1<<20 {
				t.Errorf("%d bytes", len(got.frame))
			}
		})
	}
}

// TestGoingOverToTLS: a member that accepts both uses clear text with a member that has no TLS, and TLS with one that
// accepts nothing else.
func TestGoingOverToTLS(t *testing.T) {
	ca := newAuthority(t)
	for scheme, other := range map[string]*tls.Config{"http://": nil, "https://": ca.config(t, "127.0.0.1")} {
		la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
		a := start(t, 1, la, func(o *Options) {
			o.TLS, o.AllowClearText = always(ca.config(t, "127.0.0.1")), true
			o.Peers = map[uint64][]string{2: {scheme + lb.Addr().String()}}
		})
		b := start(t, 2, lb, func(o *Options) {
			o.TLS = always(other)
			o.Peers = map[uint64][]string{1: {scheme + la.Addr().String()}}
		})
		a.waitLinked(t, 2)
		b.waitLinked(t, 1)
	}
}

// Members with self-signed certificates connect to each other, and accept any certificate. A member that must verify
// certificates refuses them.
func TestOwnCertificates(t *testing.T) {
	own := func() *tls.Config {
		config := newAuthority(t).config(t, "nobody.example")
		config.RootCAs, config.InsecureSkipVerify = nil, true
		return config
	}
	a, b := securePair(t, own(), own())
	a.waitLinked(t, 2)
	b.waitLinked(t, 1)
	a, b = securePair(t, own(), newAuthority(t).config(t, "127.0.0.1"))
	a.waitLog(t, "certificate")
	b.waitLog(t, "certificate")
	if len(b.frames) > 0 {
		t.Error("frames got through")
	}
}

func TestTLSRefusals(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	good := func() *tls.Config { return ca.config(t, "127.0.0.1") }
	bare := func() *tls.Config { return &tls.Config{RootCAs: certtest.Pool(ca.Certificate)} }
	for _, c := range []struct {
		name     string
		one, two *tls.Config
		log      [2]string
	}{
		// Each member logs what it sees. Member 1 is the caller with the wrong certificate.
		{"certificate of another member", ca.config(t, "127.0.0.1", "okapi://member/9"), good(), [2]string{refusedCertificate.String(), "another member than 1"}},
		{"certificate of another host", ca.config(t, "10.9.9.9"), good(), [2]string{refusedCertificate.String(), "none of the member's peer hosts"}},
		{"callee of another host", good(), ca.config(t, "10.9.9.9"), [2]string{"or set --peer-skip-hostname-verification on all members", "bad certificate"}},
		{"other authority", other.config(t, "127.0.0.1"), good(), [2]string{"unknown authority", "unknown authority"}},
		{"no certificate", bare(), good(), [2]string{"certificate", "certificate"}},
		{"clear caller", nil, good(), [2]string{"TLS", "does not look like a TLS handshake"}},
		{"clear callee", good(), nil, [2]string{"does not look like a TLS handshake", "TLS hello"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, b := securePair(t, c.one, c.two)
			a.waitLog(t, c.log[0])
			b.waitLog(t, c.log[1])
			for _, n := range []*node{a, b} {
				for _, s := range n.Status() {
					if n == a && s.Linked {
						t.Errorf("linked: %+v", s)
					}
				}
			}
			if len(b.frames) > 0 {
				t.Error("frames got through")
			}
		})
	}
}

// The certificate and the authority may be replaced while the members run. The next link uses the new ones.
func TestCertificatesAreReplaced(t *testing.T) {
	var now atomic.Pointer[tls.Config]
	now.Store(newAuthority(t).config(t, "127.0.0.1"))
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	next := newAuthority(t)
	a := start(t, 1, la, func(o *Options) {
		o.TLS, o.Peers = now.Load, map[uint64][]string{2: {"https://" + lb.Addr().String()}}
	})
	b := start(t, 2, lb, func(o *Options) {
		o.TLS, o.Peers = always(next.config(t, "127.0.0.1")), map[uint64][]string{1: {"https://" + la.Addr().String()}}
	})
	a.waitLog(t, "unknown authority")
	now.Store(next.config(t, "127.0.0.1"))
	a.waitLinked(t, 2)
	b.waitLinked(t, 1)
}

// A member does not know the new host of another one that has moved, or got another certificate, while it was down. It
// accepts a certificate for the new host only from a caller with the data directory that the other member had.
func TestMovedMemberIsKnownByItsData(t *testing.T) {
	t.Parallel()
	for name, directory := range map[string]uint64{"its own": 7, "another one": 8} {
		t.Run(name, func(t *testing.T) {
			ca := newAuthority(t)
			la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
			_, port, _ := net.SplitHostPort(la.Addr().String())
			back := start(t, 2, lb, func(o *Options) {
				o.TLS, o.Peers = always(ca.config(t, "127.0.0.1")), map[uint64][]string{1: {"https://" + la.Addr().String()}}
				o.KnowsDirectory = func(member, with uint64) bool { return member == 1 && with == 7 }
			})
			moved := start(t, 1, la, func(o *Options) {
				o.TLS, o.Peers = always(ca.config(t, "localhost")), map[uint64][]string{2: {"https://" + lb.Addr().String()}}
				o.AdvertiseURLs, o.Directory = []string{"https://localhost:" + port}, directory
			})
			if directory == 7 {
				moved.waitLinked(t, 2)
				back.waitLinked(t, 1)
				return
			}
			back.waitLog(t, errCertificateHost.Error())
			attempts := moved.attempts.Load()
			waittest.Until(t, "more attempts", func() bool { return moved.attempts.Load() > attempts+5 })
			if s, _ := moved.statusOf(2); s.Linked {
				t.Error("linked")
			}
		})
	}
}

func TestTLSAddressMustSaySo(t *testing.T) {
	ca := newAuthority(t)
	a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) {
		o.TLS = always(ca.config(t, "127.0.0.1"))
		o.Peers = map[uint64][]string{2: {nowhere(t)}}
	})
	a.waitLog(t, errOnlyTLS.Error())
}

func TestVerifyPeerReplacesTheRule(t *testing.T) {
	ca := newAuthority(t)
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	allow := func(member uint64, hosts []string, leaf *x509.Certificate) error {
		if len(hosts) == 0 || leaf == nil || member == 0 {
			return fmt.Errorf("judged without facts")
		}
		return nil
	}
	config := ca.config(t, "okapi://member/77", "127.0.0.1")
	peers := map[uint64][]string{1: {la.Addr().String()}, 2: {lb.Addr().String()}}
	a := start(t, 1, la, func(o *Options) { o.TLS, o.Peers, o.VerifyPeer = always(config), peers, allow })
	start(t, 2, lb, func(o *Options) { o.TLS, o.Peers, o.VerifyPeer = always(config), peers, allow })
	a.waitLinked(t, 2)
}

func TestMutualTLSSettings(t *testing.T) {
	server, client := mutualTLS(&tls.Config{RootCAs: x509.NewCertPool()})
	if server.ClientAuth != tls.RequireAndVerifyClientCert || server.ClientCAs == nil || server.MinVersion != tls.VersionTLS13 || client.MinVersion != tls.VersionTLS13 {
		t.Errorf("server = %v %v %x", server.ClientAuth, server.ClientCAs, server.MinVersion)
	}
	if server, _ = mutualTLS(&tls.Config{}); server.ClientAuth != tls.NoClientCert {
		t.Errorf("without roots clients are asked for %v", server.ClientAuth)
	}
	server, _ = mutualTLS(&tls.Config{MinVersion: tls.VersionTLS12, ClientAuth: tls.VerifyClientCertIfGiven})
	if server.ClientAuth != tls.RequireAndVerifyClientCert || server.MinVersion != tls.VersionTLS12 {
		t.Errorf("server = %v %x", server.ClientAuth, server.MinVersion)
	}
	roots, callers := certtest.Pool(newAuthority(t).Certificate), certtest.Pool(newAuthority(t).Certificate)
	if server, _ = mutualTLS(&tls.Config{RootCAs: roots, ClientCAs: callers}); server.ClientCAs != callers {
		t.Error("callers are checked by other authorities than those for them")
	}
	if server, _ = mutualTLS(&tls.Config{RootCAs: roots}); server.ClientCAs != roots {
		t.Error("without authorities for callers, theirs are not those of the others")
	}
}

// TestVerifyCertificate: a certificate that names a member is for this one alone. Another one is for the member's
// hosts.
func TestVerifyCertificate(t *testing.T) {
	for _, c := range []struct {
		names []string
		want  error
	}{
		{[]string{"okapi://member/ab"}, nil}, {[]string{"okapi://member/1", "okapi://member/ab"}, nil}, {[]string{"n1", "https://member/1"}, nil}, {[]string{"127.0.0.1"}, nil},
		{[]string{"okapi://member/1", "n1"}, errCertificateMember}, {[]string{"okapi://node/ab"}, errCertificateMember}, {[]string{"https://member/ab"}, errCertificateHost}, {[]string{"n3"}, errCertificateHost}, {nil, errCertificateHost},
	} {
		leaf := newAuthority(t).config(t, c.names...).Certificates[0].Leaf
		if err := verifyCertificate(0xab, []string{"127.0.0.1", "n1"}, leaf); !errors.Is(err, c.want) {
			t.Errorf("a certificate for %v: %v, want %v", c.names, err, c.want)
		}
	}
}

func TestParseAddress(t *testing.T) {
	for address, want := range map[string]target{
		"a:1":               {"tcp", "", "a", "a:1"},
		"http://a:1":        {"tcp", "http", "a", "a:1"},
		"https://[::1]:2":   {"tcp", "https", "::1", "[::1]:2"},
		"[fe80::1%eth0]:3":  {"tcp", "", "fe80::1%eth0", "[fe80::1%eth0]:3"},
		"http://10.0.0.1:4": {"tcp", "http", "10.0.0.1", "10.0.0.1:4"},
		"unix:///run/Okapi": {"unix", "http", "localhost", "/run/Okapi"},
		"unixs://a:1":       {"unix", "https", "localhost", "a:1"},
	} {
		if got, err := parseAddress(address); err != nil || got != want {
			t.Errorf("parseAddress(%q) = %+v, %v", address, got, err)
		}
	}
	for _, address := range []string{"", "a", ":1", "a:", "http://", "http://a", "unix://", "http://a:1/path", "http://a b:1"} {
		if got, err := parseAddress(address); err == nil || !strings.Contains(err.Error(), "host:port") {
			t.Errorf("parseAddress(%q) = %+v, %v", address, got, err)
		}
	}
}
