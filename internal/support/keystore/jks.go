package keystore

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

func openJKS(store []byte, password string) (jks.KeyStore, error) {
	opened := jks.New(jks.WithOrderedAliases())
	if err := opened.Load(bytes.NewReader(store), []byte(password)); err != nil {
		return opened, fmt.Errorf("read JKS store: %w: check its password", err)
	}
	return opened, nil
}

func keyPairOfJKS(store []byte, password string) ([]byte, error) {
	opened, err := openJKS(store, password)
	if err != nil {
		return nil, err
	}
	var own jks.PrivateKeyEntry
	for _, name := range opened.Aliases() {
		if !opened.IsPrivateKeyEntry(name) {
			continue
		}
		one, keyErr := opened.GetPrivateKeyEntry(name, []byte(password))
		if keyErr != nil {
			err = errors.Join(err, fmt.Errorf("key %q: %w", name, keyErr))
			continue
		}
		if own.PrivateKey == nil || !hasValidCertificate(own) && hasValidCertificate(one) {
			own = one
		}
	}
	if own.PrivateKey == nil {
		return nil, cmp.Or(err, errNoKey)
	}
	out := appendBlock(nil, typeKey, own.PrivateKey)
	for _, c := range own.CertificateChain {
		out = appendBlock(out, typeCertificate, c.Content)
	}
	return out, nil
}

func authoritiesOfJKS(store []byte, password string) (out []byte, err error) {
	opened, err := openJKS(store, password)
	if err != nil {
		return nil, err
	}
	for _, name := range opened.Aliases() {
		if chain, err := opened.GetPrivateKeyEntryCertificateChain(name); err == nil && len(chain) > 0 {
			out = appendBlock(out, typeCertificate, chain[0].Content)
		} else if one, err := opened.GetTrustedCertificateEntry(name); err == nil {
			out = appendBlock(out, typeCertificate, one.Certificate.Content)
		}
	}
	if out == nil {
		return nil, errNoAuthority
	}
	return out, nil
}

// hasValidCertificate reports whether the certificate of a key is valid now.
func hasValidCertificate(own jks.PrivateKeyEntry) bool {
	if len(own.CertificateChain) == 0 {
		return false
	}
	c, err := x509.ParseCertificate(own.CertificateChain[0].Content)
	return err == nil && isValid(c)
}
