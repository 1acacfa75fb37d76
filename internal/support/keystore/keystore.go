// Package keystore reads the keys and certificates of Java programs such as ZooKeeper, from stores in the formats JKS
// and PKCS12. It returns them in PEM form. It also reads the PEM files of a TLS client.
package keystore

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"time"

	"software.sslmate.com/src/go-pkcs12"
)

// The first bytes of stores. Any other file is taken to be in PEM form.
var (
	beginJKS    = []byte{0xfe, 0xed, 0xfe, 0xed}
	beginPKCS12 = []byte{0x30} // as with everything in DER form
)

// The types of blocks in PEM form.
const (
	typeKey          = "PRIVATE KEY"
	typeEncryptedKey = "ENCRYPTED PRIVATE KEY"
	typeCertificate  = "CERTIFICATE"
)

// Errors for stores that can be read but lack something.
var (
	errNoKey = errors.New("the store has no key")
	errNoOwn = errors.New("the store has no certificate for its key")

	errNoAuthority = errors.New("the store has no trusted certificates")
)

// KeyPair returns the key of a store, its certificate, and the certificates of the authorities that signed it, in this
// order. As in ZooKeeper, the key must have the password of the store. If there are several keys, it takes the first
// one by name whose certificate is valid. A file in PEM form is returned as it is, but with its key decrypted.
func KeyPair(store []byte, password string) ([]byte, error) {
	switch {
	case bytes.HasPrefix(store, beginJKS):
		return keyPairOfJKS(store, password)
	case bytes.HasPrefix(store, beginPKCS12):
		return keyPairOfPKCS12(store, password)
	}
	return openPEM(store, password)
}

// Pair makes a certificate with its key from the contents of their files, which may be the same file. The certificate
// need not be the first one in its file.
func Pair(cert, key []byte, certPassword, keyPassword string) (tls.Certificate, error) {
	cert, err := KeyPair(cert, certPassword)
	if err != nil {
		return tls.Certificate{}, err
	}
	if key, err = KeyPair(key, keyPassword); err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err == nil {
		return pair, nil
	}
	var all []*x509.Certificate
	for block, rest := pem.Decode(cert); block != nil; block, rest = pem.Decode(rest) {
		if one, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, one)
		}
	}
	for _, one := range all { // Trying is the way to find the one that belongs to the key.
		if sorted, sortedErr := tls.X509KeyPair(encode(nil, []*x509.Certificate{one}), key); sortedErr == nil {
			return tls.X509KeyPair(encode(nil, chainOf(sorted.PrivateKey, all)), key)
		}
	}
	return pair, err
}

// openPEM decrypts the key among blocks in PEM form, if it is encrypted. It removes a byte order mark.
func openPEM(text []byte, password string) ([]byte, error) {
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	if !bytes.Contains(text, []byte(typeEncryptedKey)) {
		return text, nil
	}
	var out []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == typeEncryptedKey {
			key, err := decryptKey(block.Bytes, password)
			if err != nil {
				return nil, err
			}
			encoded, err := x509.MarshalPKCS8PrivateKey(key)
			if err != nil {
				return nil, fmt.Errorf("encode the key: %w", err)
			}
			block = &pem.Block{Type: typeKey, Bytes: encoded}
		}
		out = append(out, pem.EncodeToMemory(block)...)
	}
	return out, nil
}

// Authorities returns the certificates of the authorities that a store trusts. The certificates of its keys are among
// them, as in Java (sun.security.validator.TrustStoreUtil). A file in PEM form is returned as it is.
func Authorities(store []byte, password string) ([]byte, error) {
	switch {
	case bytes.HasPrefix(store, beginJKS):
		return authoritiesOfJKS(store, password)
	case bytes.HasPrefix(store, beginPKCS12):
		bags, err := openBags(store, password)
		if errors.Is(err, errOtherCipher) {
			trusted, err := pkcs12.DecodeTrustStore(store, password)
			return encode(nil, trusted), err
		}
		if trusted := trustedOf(bags); err != nil || len(trusted) > 0 {
			return encode(nil, trusted), err
		}
		return nil, errNoAuthority
	}
	return bytes.TrimPrefix(store, []byte("\ufeff")), nil
}

func isValid(c *x509.Certificate) bool {
	now := time.Now()
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}

func encode(out []byte, certificates []*x509.Certificate) []byte {
	for _, c := range certificates {
		out = appendBlock(out, typeCertificate, c.Raw)
	}
	return out
}

func appendBlock(out []byte, kind string, content []byte) []byte {
	return append(out, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content})...)
}
