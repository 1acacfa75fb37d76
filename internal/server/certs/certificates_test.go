package certs

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// openCertificates loads certificates, and returns them with their log.
func openCertificates(cert, key string) (*certificates, *bytes.Buffer, error) {
	var log bytes.Buffer
	c := &certificates{
		cert: namedFile{flag: "cert-file", name: cert}, key: namedFile{flag: "key-file", name: key},
		base: &tls.Config{MinVersion: tls.VersionTLS13}, log: slog.New(slog.NewTextHandler(&log, nil)),
	}
	return c, &log, c.load()
}

// Files that were replaced are used from the next handshake on. While the new files do not match, the former ones stay
// in use, and the log says so once.
func TestCertificatesAreRenewed(t *testing.T) {
	i := certtest.NewIssuer(t)
	cert, key := i.Issue(t, "first", time.Now().Add(time.Hour))
	c, log, err := openCertificates(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	want := func(name string) {
		t.Helper()
		got := c.current()
		if in := got.Certificates[0].Leaf.Subject.CommonName; in != name || got.MinVersion != tls.VersionTLS13 {
			t.Errorf("in use is the certificate of %s with TLS %x, want that of %s with 1.3", in, got.MinVersion, name)
		}
	}
	want("first")
	if before := c.current(); before != c.current() {
		t.Error("settings are made anew though nothing has changed")
	}
	nextCert, nextKey := i.Issue(t, "second", time.Now().Add(time.Hour))
	servertest.WriteFile(t, cert, servertest.ReadFile(t, nextCert))
	want("first")
	want("first")
	if n := strings.Count(log.String(), "level=WARN"); n != 1 {
		t.Errorf("the log complains %d times of a certificate without its key, want 1:\n%s", n, log)
	}
	servertest.WriteFile(t, key, servertest.ReadFile(t, nextKey))
	want("second")
	if err := os.Remove(cert); err != nil {
		t.Fatal(err)
	}
	want("second")
	if n := strings.Count(log.String(), "level=WARN"); n != 2 {
		t.Errorf("the log has %d warnings after the file has gone, want 2:\n%s", n, log)
	}
}

// Java's key and trust stores of a ZooKeeper can be used as they are.
func TestStoresOfJava(t *testing.T) {
	own := namedFile{"peer-cert-file", "../../support/keystore/testdata/own.jks", "open sesame"}
	c := &certificates{
		cert: own, key: own, authorities: namedFile{"peer-trusted-ca-file", "../../support/keystore/testdata/trusted.p12", "open sesame"},
		base: &tls.Config{MinVersion: tls.VersionTLS13}, log: slog.New(slog.DiscardHandler),
	}
	if err := c.load(); err != nil {
		t.Fatal(err)
	}
	used := c.current()
	if _, err := used.Certificates[0].Leaf.Verify(x509.VerifyOptions{Roots: used.RootCAs}); err != nil {
		t.Errorf("the certificate of one store is not trusted by the other: %v", err)
	}
}

// An expired certificate is logged, and does not keep the member from starting.
func TestExpiredCertificateIsTold(t *testing.T) {
	cert, key := certtest.NewIssuer(t).Issue(t, "late", time.Now().Add(-time.Minute))
	_, log, err := openCertificates(cert, key)
	if err != nil || !strings.Contains(log.String(), "level=ERROR") || !strings.Contains(log.String(), "has expired") {
		t.Errorf("error %v, want none, and a line that says so:\n%s", err, log)
	}
}

// A certificate that expires while the member runs is logged too, once.
func TestCertificateThatExpiresIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cert, key := certtest.NewIssuer(t).Issue(t, "member", time.Now().Add(time.Hour))
		c, log, err := openCertificates(cert, key)
		if c.current(); err != nil || strings.Contains(log.String(), "level=ERROR") {
			t.Fatalf("%v, and it says %q", err, log)
		}
		time.Sleep(2 * time.Hour)
		c.current()
		c.current()
		if n := strings.Count(log.String(), "has expired"); n != 1 {
			t.Errorf("it says %d times that the certificate has expired: %q", n, log)
		}
	})
}

// Files that cannot be used are refused at the start. The error has the flag, and says what to do.
func TestBadCertificates(t *testing.T) {
	i := certtest.NewIssuer(t)
	cert, key := i.Issue(t, "one", time.Now().Add(time.Hour))
	_, otherKey := i.Issue(t, "two", time.Now().Add(time.Hour))
	junk := servertest.WriteFile(t, filepath.Join(i.Dir, "junk"), []byte("junk"))
	for _, c := range []struct {
		name string
		set  func(*certificates)
		want string
	}{
		{"another's key", func(c *certificates) { c.key.name = otherKey }, "does not match"},
		{"no certificate", func(c *certificates) { c.cert.name = junk }, "--cert-file " + junk + " and --key-file " + key + " cannot be used"},
		{"no file", func(c *certificates) { c.cert.name = junk + "x" }, "--cert-file: open " + junk + "x: no such file or directory: name a file"},
		{"another password", func(c *certificates) {
			c.cert = namedFile{"cert-file", "../../support/keystore/testdata/own.jks", "sesame"}
			c.key = c.cert
		}, "--cert-file ../../support/keystore/testdata/own.jks cannot be used: read JKS store"},
		{"no authorities", func(c *certificates) { c.authorities = namedFile{flag: "trusted-ca-file", name: junk} }, "--trusted-ca-file " + junk + " holds no certificate"},
		{"no list", func(c *certificates) { c.revoked = namedFile{flag: "client-crl-file", name: junk} }, "--client-crl-file " + junk + " is not a list of revoked certificates"},
	} {
		certificates, _, _ := openCertificates("", "")
		certificates.cert.name, certificates.key.name = cert, key
		c.set(certificates)
		if err := certificates.load(); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: error %v, want one line with %q", c.name, err, c.want)
		}
	}
}

// crlOf writes a list of revoked certificates with these serial numbers.
func crlOf(t *testing.T, i *certtest.Issuer, serials ...*big.Int) (der []byte) {
	t.Helper()
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour)}
	for _, serial := range serials {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: serial, RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, i.CA.Leaf, i.CA.PrivateKey.(crypto.Signer))
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// shake does a handshake, and returns the error of the server.
func shake(t *testing.T, server, client *tls.Config) error {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0") // not a pipe, because both sides may write at the same time
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	two, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer two.Close()
	one, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer one.Close()
	go func() {
		conn := tls.Client(two, client)
		_, _ = conn.Read(make([]byte, 1)) // The server checks the certificate after that.
		conn.Close()
	}()
	return tls.Server(fromHere{one}, server).Handshake()
}

// fromHere is a connection from the loopback interface.
type fromHere struct{ net.Conn }

func (fromHere) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// Clients may connect as the flags say. If there is an authority for them, they need a certificate from it that is not
// revoked. The list of revoked certificates may have either form, and may change while the member runs.
func TestClientTLS(t *testing.T) {
	i := certtest.NewIssuer(t)
	cert, key := i.Issue(t, "member", time.Now().Add(time.Hour))
	own, err := tls.LoadX509KeyPair(i.Issue(t, "client", time.Now().Add(time.Hour)))
	if err != nil {
		t.Fatal(err)
	}
	anybody := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}
	known := anybody.Clone()
	known.Certificates = []tls.Certificate{own}
	old := known.Clone()
	old.MaxVersion = tls.VersionTLS12
	crl := servertest.WriteFile(t, filepath.Join(i.Dir, "crl"), crlOf(t, i))
	mutual := []string{"cert-file=" + cert, "key-file=" + key, "trusted-ca-file=" + filepath.Join(i.Dir, "ca.pem")}
	for _, c := range []struct {
		name   string
		flags  []string
		client *tls.Config
		want   string
	}{
		{"nothing but a certificate", mutual[:2:2], anybody, ""},
		{"a made one", []string{"auto-tls=true"}, anybody, ""},
		{"a made one, without", []string{"auto-tls=true", mutual[2]}, anybody, "didn't provide a certificate"},
		{"a made one, with", []string{"auto-tls=true", mutual[2]}, known, ""},
		{"without", mutual, anybody, "didn't provide a certificate"},
		{"with", mutual, known, ""},
		{"of an allowed host", append(mutual, "client-cert-allowed-hostname=a.example,127.0.0.1"), known, ""},
		{"of another host", append(mutual, "client-cert-allowed-hostname=a.example", "client-crl-file="+crl), known, "has none of the hosts"},
		{"with an allowed name", append(mutual, "client-cert-allowed-cn=a,client"), known, ""},
		{"with another name", append(mutual, "client-cert-allowed-cn=a"), known, "has none of the names in --client-cert-allowed-cn"},
		{"old", append(mutual, "tls-min-version=TLS1.3"), old, "unsupported versions"},
	} {
		server, err := ForEtcd(servertest.Load(t, append(slices.Clip(c.flags), "listen-client-urls=https://127.0.0.1:1")...), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if err := shake(t, server, c.client); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", c.name, err, c.want)
		}
	}
	server, err := ForEtcd(servertest.Load(t, append(mutual, "client-crl-file="+crl, "listen-client-urls=https://127.0.0.1:1")...), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := shake(t, server, known); err != nil {
		t.Errorf("before it is revoked: %v", err)
	}
	revoked := crlOf(t, i, own.Leaf.SerialNumber)
	text := pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: revoked})
	other := pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: crlOf(t, i)})
	for form, list := range map[string][]byte{"DER": revoked, "PEM": text, "PEM behind the list of another authority": slices.Concat(other, text)} {
		servertest.WriteFile(t, crl, list)
		if err := shake(t, server, known); !errors.Is(err, errRevoked) || !strings.Contains(err.Error(), "CN=client") {
			t.Errorf("%s: a revoked certificate: %v", form, err)
		}
	}
}

// TestClientsFromTheirHosts: with this check, a certificate is accepted only from its own host. A revoked one is never
// accepted.
func TestClientsFromTheirHosts(t *testing.T) {
	i := certtest.NewIssuer(t)
	cert, key := i.Issue(t, "member", time.Now().Add(time.Hour))
	hosts := map[string][]string{"here.example": {"::1", "127.0.0.1"}, "there.example": {"10.0.0.1"}}
	lookUp := func(_ context.Context, host string) ([]string, error) {
		if have := hosts[host]; have != nil {
			return have, nil
		}
		return nil, errors.New("no such host")
	}
	crl := filepath.Join(i.Dir, "crl")
	for _, c := range []struct {
		name    string
		address net.IP
		hosts   []string
		want    string
	}{
		{"here", net.IPv4(127, 0, 0, 1), nil, ""},
		{"there", net.IPv4(10, 0, 0, 1), nil, "is not for 127.0.0.1"},
		{"host here", net.IPv4(10, 0, 0, 1), []string{"unknown.example", "here.example"}, ""},
		{"host there", nil, []string{"there.example"}, "is not for 127.0.0.1"},
		{"here.example", nil, nil, ""}, // The common name counts if there is no other name.
		{"there.example", nil, nil, "is not for 127.0.0.1"},
		{"revoked", net.IPv4(127, 0, 0, 1), nil, errRevoked.Error()},
	} {
		template := &x509.Certificate{Subject: pkix.Name{CommonName: c.name}, DNSNames: c.hosts, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		if c.address != nil {
			template.IPAddresses = []net.IP{c.address}
		}
		client := certtest.Sign(t, template, &i.CA)
		var revoked []*big.Int
		if c.name == "revoked" {
			revoked = append(revoked, client.Leaf.SerialNumber)
		}
		servertest.WriteFile(t, crl, crlOf(t, i, revoked...))
		port, err := ForZooKeeper(servertest.Load(t, "cert-file="+cert, "key-file="+key, "trusted-ca-file="+filepath.Join(i.Dir, "ca.pem"), "client-crl-file="+crl, "listen-zookeeper-secure=127.0.0.1:1"), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		err = shake(t, requireClientHost(port, lookUp), &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{client}})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", c.name, err, c.want)
		}
	}
}

// TestClientHostnames: with --zookeeper-ssl-client-hostname-verification, a certificate for another host is refused.
func TestClientHostnames(t *testing.T) {
	i := certtest.NewIssuer(t)
	cert, key := i.Issue(t, "member", time.Now().Add(time.Hour))
	elsewhere := certtest.Sign(t, &x509.Certificate{IPAddresses: []net.IP{net.IPv4(10, 0, 0, 1)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, &i.CA)
	for _, verified := range []string{"false", "true"} {
		port, err := ForZooKeeper(servertest.Load(t, "cert-file="+cert, "key-file="+key, "trusted-ca-file="+filepath.Join(i.Dir, "ca.pem"), "listen-zookeeper-secure=127.0.0.1:1", "zookeeper-ssl-client-hostname-verification="+verified), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if err := shake(t, port, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{elsewhere}}); (err != nil) != (verified == "true") {
			t.Errorf("verification %s: %v", verified, err)
		}
	}
}

// TestCallersOfOtherHosts: a transport checks the hosts of callers unless --peer-skip-client-san-verification is set.
func TestCallersOfOtherHosts(t *testing.T) {
	if judge := VerifyPeers(&config.Config{}); judge != nil {
		t.Error("by default, members have a check of their own")
	}
	if judge := VerifyPeers(&config.Config{PeerSkipClientSAN: true}); judge == nil || judge(1, nil, nil) != nil {
		t.Error("a caller is refused because of its host")
	}
}

// TestCertificateOfIntermediate: an authority may have signed another one, which has signed the certificate.
func TestCertificateOfIntermediate(t *testing.T) {
	i := certtest.NewIssuer(t)
	between := certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: "between"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, &i.CA)
	leaf := certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: "leaf"}}, &between)
	passed := errors.New("passed on")
	check := fromAuthority(certtest.Pool(i.CA), func(tls.ConnectionState) error { return passed })
	for name, c := range map[string]struct {
		shown  []*x509.Certificate
		passes bool
	}{
		"with the one between": {[]*x509.Certificate{leaf.Leaf, between.Leaf}, true}, "alone": {[]*x509.Certificate{leaf.Leaf}, false},
	} {
		if err := check(tls.ConnectionState{PeerCertificates: c.shown}); (err == passed) != c.passes || err == nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestPeerTLS: members accept only certificates that the flags allow. They show the certificate for outgoing
// connections where they dial.
func TestPeerTLS(t *testing.T) {
	i, strange, until := certtest.NewIssuer(t), certtest.NewIssuer(t), time.Now().Add(time.Hour)
	files := func(of *certtest.Issuer) []string {
		cert, key := of.Issue(t, "member", until)
		return []string{"listen-peer-urls=https://127.0.0.1:1", "peer-cert-file=" + cert, "peer-key-file=" + key, "peer-trusted-ca-file=" + filepath.Join(i.Dir, "ca.pem")}
	}
	cert, key := i.Issue(t, "caller", until)
	caller, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	crl := servertest.WriteFile(t, filepath.Join(i.Dir, "crl"), crlOf(t, i, caller.Leaf.SerialNumber))
	own, stranger := slices.Clip(files(i)), slices.Clip(files(strange))
	calls := append(own, "peer-client-cert-file="+cert, "peer-client-key-file="+key)
	settings := func(flags []string) *tls.Config {
		current, err := ForPeers(servertest.Load(t, flags...), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return current().Clone()
	}
	const here, skip = "127.0.0.1", "peer-skip-hostname-verification=true"
	for _, c := range []struct {
		name           string
		server, client []string
		host           string // with which the client reaches the server
		want           string
	}{
		{"a member", own, own, here, ""},
		{"a caller of another authority", own, stranger, here, "unknown authority"},
		{"another host", own, own, "a.example", "bad certificate"},
		{"another host, which does not matter", own, append(own, skip), "a.example", ""},
		{"another authority, which matters all the same", stranger, append(own, skip), here, "bad certificate"},
		{"an allowed name", append(own, "peer-cert-allowed-cn=a,member"), own, here, ""},
		{"another name", append(own, "peer-cert-allowed-cn=a"), own, here, "has none of the names in --peer-cert-allowed-cn"},
		{"an allowed host", append(own, "peer-cert-allowed-hostname=a.example,127.0.0.1"), own, here, ""},
		{"no allowed host", append(own, "peer-cert-allowed-hostname=a.example"), own, here, "has none of the hosts in --peer-cert-allowed-hostname"},
		{"a certificate for calls", append(own, "peer-cert-allowed-cn=caller"), calls, here, ""},
		{"a revoked certificate", append(own, "peer-crl-file="+crl), calls, here, errRevoked.Error()},
	} {
		server, client := settings(c.server), settings(c.client)
		server.ClientAuth, client.ServerName = tls.RequireAndVerifyClientCert, c.host // as for links
		if err := shake(t, server, client); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", c.name, err, c.want)
		}
	}
}

// TestZooKeeperTLS: the ports for ZooKeeper clients and that of the AdminServer show the certificates that the flags
// set for them, and check clients as the flags say.
func TestZooKeeperTLS(t *testing.T) {
	i, second, until := certtest.NewIssuer(t), certtest.NewIssuer(t), time.Now().Add(time.Hour)
	cert, key := i.Issue(t, "member", until)
	storeCert, storeKey := second.Issue(t, "store", until)
	store := servertest.WriteFile(t, filepath.Join(second.Dir, "store.pem"), slices.Concat(servertest.ReadFile(t, storeCert), servertest.ReadFile(t, storeKey)))
	trust := filepath.Join(second.Dir, "ca.pem")
	base := []string{
		"cert-file=" + cert, "key-file=" + key, "trusted-ca-file=" + filepath.Join(i.Dir, "ca.pem"), "listen-zookeeper-secure=127.0.0.1:1", "listen-zookeeper-admin=127.0.0.1:2",
		"zookeeper-admin-tls=only",
	}
	const none, unknown, ask = "didn't provide a certificate", "unknown authority", "zookeeper-admin-client-auth=true"
	for _, c := range []struct {
		make        func(config.Config, *slog.Logger) (*tls.Config, error)
		flags       []string
		caller      *certtest.Issuer // the issuer of the client's certificate; nil for none
		shown, want string
	}{
		{ForZooKeeper, nil, nil, "member", none},
		{ForZooKeeper, []string{"zookeeper-ssl-client-auth=none"}, nil, "member", ""},
		{ForZooKeeper, []string{"zookeeper-ssl-client-auth=want"}, nil, "member", ""},
		{ForZooKeeper, nil, i, "member", ""},
		{ForZooKeeper, nil, second, "member", unknown},
		{ForZooKeeper, []string{"zookeeper-ssl-keystore-location=" + store, "zookeeper-ssl-truststore-location=" + trust}, second, "store", ""},
		{ForAdminServer, nil, nil, "member", ""},
		{ForAdminServer, []string{ask}, nil, "member", none},
		{ForAdminServer, []string{ask}, i, "member", ""},
		{ForAdminServer, []string{ask, "zookeeper-admin-truststore-location=" + trust}, i, "member", unknown},
		{ForAdminServer, []string{ask, "zookeeper-admin-keystore-location=" + store, "zookeeper-admin-truststore-location=" + trust}, second, "store", ""},
	} {
		server, err := c.make(servertest.Load(t, append(slices.Clip(base), c.flags...)...), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		shown := ""
		client := &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
			shown = s.PeerCertificates[0].Subject.CommonName
			return nil
		}}
		if c.caller != nil {
			own, err := tls.LoadX509KeyPair(c.caller.Issue(t, "caller", until))
			if err != nil {
				t.Fatal(err)
			}
			client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil }
		}
		if err := shake(t, server, client); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) || shown != c.shown {
			t.Errorf("with %q the port shows the certificate of %s, and the caller gets %v; want %s and %q", c.flags, shown, err, c.shown, c.want)
		}
	}
}

// TestAdminServerRevocation: the CRL applies as on the ports for ZooKeeper clients.
func TestAdminServerRevocation(t *testing.T) {
	i, until := certtest.NewIssuer(t), time.Now().Add(time.Hour)
	cert, key := i.Issue(t, "member", until)
	own, err := tls.LoadX509KeyPair(i.Issue(t, "caller", until))
	if err != nil {
		t.Fatal(err)
	}
	ca, store := "trusted-ca-file="+filepath.Join(i.Dir, "ca.pem"), "zookeeper-admin-truststore-location="+filepath.Join(i.Dir, "ca.pem")
	empty := "client-crl-file=" + servertest.WriteFile(t, filepath.Join(i.Dir, "empty"), crlOf(t, i))
	revoked := "client-crl-file=" + servertest.WriteFile(t, filepath.Join(i.Dir, "crl"), crlOf(t, i, own.Leaf.SerialNumber))
	base := []string{"cert-file=" + cert, "key-file=" + key, "listen-zookeeper-admin=127.0.0.1:2", "zookeeper-admin-tls=only", "zookeeper-admin-client-auth=true"}
	for _, c := range []struct {
		flags []string
		want  error
	}{
		{[]string{ca, empty}, nil},
		{[]string{ca, revoked}, errRevoked},
		{[]string{store, revoked, "client-cert-auth=true"}, errRevoked},
		{[]string{ca, store, revoked}, nil},
	} {
		server, err := ForAdminServer(servertest.Load(t, slices.Concat(base, c.flags)...), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if err := shake(t, server, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{own}}); !errors.Is(err, c.want) {
			t.Errorf("with %q: error %v, want %v", c.flags, err, c.want)
		}
	}
}
