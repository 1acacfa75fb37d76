package certtest

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Issuer signs the certificates of a test, and writes them to files.
type Issuer struct {
	Dir string
	CA  tls.Certificate
}

// NewIssuer returns a new CA, whose certificate is ca.pem in Dir.
func NewIssuer(t *testing.T) *Issuer {
	t.Helper()
	i := &Issuer{t.TempDir(), Sign(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil)}
	i.Write(t, "ca.pem", "CERTIFICATE", i.CA.Leaf.Raw)
	return i
}

// Issue writes name.pem and name-key.pem, for the loopback interface, valid until the given time.
func (i *Issuer) Issue(t *testing.T, name string, until time.Time) (cert, key string) {
	t.Helper()
	signed := Sign(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: until, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, &i.CA)
	secret, err := x509.MarshalPKCS8PrivateKey(signed.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return i.Write(t, name+".pem", "CERTIFICATE", signed.Leaf.Raw), i.Write(t, name+"-key.pem", "PRIVATE KEY", secret)
}

// Write writes a PEM file into Dir, and returns its path.
func (i *Issuer) Write(t *testing.T, name, kind string, der []byte) string {
	t.Helper()
	name = filepath.Join(i.Dir, name)
	if err := os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
