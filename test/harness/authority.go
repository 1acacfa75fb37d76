package harness

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Authority issues certificates. Its files are deleted at the end of the test.
type Authority struct {
	// Cert is the file (PEM) with its own certificate.
	Cert string
	// Lifetime is how long the next certificates are valid: an hour at first.
	Lifetime time.Duration

	t    testing.TB
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	last int64 // serial number
}

// Credentials are a certificate and its key, as PEM files.
type Credentials struct{ Cert, Key string }

// NewAuthority makes an authority.
func NewAuthority(t testing.TB) *Authority {
	t.Helper()
	a := &Authority{Lifetime: time.Hour, t: t, dir: t.TempDir()}
	a.key, a.cert = a.sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	})
	a.Cert = a.write("authority.pem", "CERTIFICATE", a.cert.Raw)
	return a
}

// Issue issues a certificate for 127.0.0.1 and localhost. It is valid for servers and clients.
func (a *Authority) Issue(subject pkix.Name) Credentials {
	a.t.Helper()
	return a.issue(&x509.Certificate{Subject: subject, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, DNSNames: []string{"localhost"}})
}

// IssueWithoutHost is Issue for a certificate that names no host.
func (a *Authority) IssueWithoutHost(subject pkix.Name) Credentials {
	a.t.Helper()
	return a.issue(&x509.Certificate{Subject: subject})
}

func (a *Authority) issue(template *x509.Certificate) Credentials {
	a.t.Helper()
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	key, cert := a.sign(template)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	name := cert.SerialNumber.String()
	return Credentials{a.write(name+".pem", "CERTIFICATE", cert.Raw), a.write(name+"-key.pem", "PRIVATE KEY", secret)}
}

// sign makes a key and a certificate for it.
func (a *Authority) sign(template *x509.Certificate) (*ecdsa.PrivateKey, *x509.Certificate) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	a.last++
	template.SerialNumber, template.NotBefore, template.NotAfter = big.NewInt(a.last), time.Now().Add(-time.Hour), time.Now().Add(a.Lifetime)
	parent, by := a.cert, a.key
	if parent == nil {
		parent, by = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, by)
	if err != nil {
		a.t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return key, cert
}

func (a *Authority) write(name, kind string, der []byte) string {
	a.t.Helper()
	name = filepath.Join(a.dir, name)
	if err := os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		a.t.Fatal(err)
	}
	return name
}

// SecureClients makes a member accept TLS at its client port, beside clear text, from clients with a certificate of the
// authority, and makes etcdctl use TLS. Call it before the start, of okapi or of the real etcd.
func (a *Authority) SecureClients(m *Member) {
	own, client := a.Issue(pkix.Name{CommonName: m.Name}), a.Issue(pkix.Name{CommonName: "etcdctl"})
	m.args = append(m.args, "--listen-client-urls", "http://"+m.Client+",https://"+m.Client, "--advertise-client-urls", "https://"+m.Client,
		"--cert-file", own.Cert, "--key-file", own.Key, "--trusted-ca-file", a.Cert, "--client-cert-auth")
	m.etcdctl = []string{"--endpoints=https://" + m.Client, "--cacert=" + a.Cert, "--cert=" + client.Cert, "--key=" + client.Key}
}

// EtcdctlFlags returns the flags for etcdctl to reach a member.
func EtcdctlFlags(m *Member) []string {
	if m.etcdctl != nil {
		return m.etcdctl
	}
	return []string{"--endpoints=http://" + m.Client}
}

// SecureZooKeeper gives a member, of okapi or of the real ZooKeeper, a second port for ZooKeeper clients, with TLS, and
// returns its address. The first port accepts TLS too. store is the keystore with the member's key and certificate, and
// trust the truststore for the certificates of clients. Call it before the start.
func SecureZooKeeper(m *Member, store, trust string) string {
	m.t.Helper()
	address := freePorts(m.t, 1)[0]
	if m.Program != "java" {
		m.args = append(m.args, "--listen-zookeeper-secure", address+","+m.ZooKeeper, "--zookeeper-ssl-keystore-location", store, "--zookeeper-ssl-truststore-location", trust)
		return address
	}
	config := m.args[len(m.args)-1]
	file, err := os.OpenFile(config, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		m.t.Fatal(err)
	}
	defer file.Close()
	host, port, _ := strings.Cut(address, ":")
	if _, err := fmt.Fprintf(file, "secureClientPortAddress=%s\nsecureClientPort=%s\n", host, port); err != nil {
		m.t.Fatal(err)
	}
	// The configuration file would set these too late for the scheme x509, which NewZooKeeper turns on.
	m.args = append([]string{
		"-Dzookeeper.serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory", "-Dzookeeper.client.portUnification=true",
		"-Dzookeeper.ssl.keyStore.location=" + store, "-Dzookeeper.ssl.trustStore.location=" + trust,
	}, m.args...)
	return address
}
