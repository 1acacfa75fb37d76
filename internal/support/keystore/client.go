package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
)

// ClientFiles are the PEM files of a TLS client. Each may be empty.
type ClientFiles struct {
	// FlagPrefix stands before cacert, cert and key in the names of their flags.
	FlagPrefix    string
	CA, Cert, Key string
}

// Config reads the files. Its errors name the flags.
func (f ClientFiles) Config() (*tls.Config, error) {
	pool, err := ReadCAs(f.FlagPrefix+"cacert", f.CA)
	if err != nil {
		return nil, err
	}
	c := &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	if f.Cert == "" {
		return c, nil
	}
	cert, key := "--"+f.FlagPrefix+"cert "+f.Cert, "--"+f.FlagPrefix+"key "+f.Key
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil && strings.Contains(err.Error(), "does not match public key") {
		return nil, fmt.Errorf("the key in %s does not belong to the certificate in %s: name the key of that certificate", key, cert)
	}
	if err != nil {
		return nil, fmt.Errorf("%s and %s cannot be used: %w", cert, key, err)
	}
	c.Certificates = []tls.Certificate{pair}
	return c, nil
}

// ReadCAs reads the PEM file that a flag names. Without a file it returns nil, which stands for the system's CAs.
func ReadCAs(flag, file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("--%s: %w: name a file that this user can read", flag, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("--%s %s holds no certificate in PEM form", flag, file)
	}
	return pool, nil
}
