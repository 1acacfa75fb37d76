package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
)

var errRevoked = errors.New("certificate is revoked")

// refuseRevoked returns a check that refuses revoked certificates by their serial numbers. file is one list in DER
// form, or several in PEM form, because each authority has its own. All other certificates are passed to next, if there
// is one. The file is read again for each handshake (certificates in certificates.go).
func refuseRevoked(file []byte, next func(tls.ConnectionState) error) (func(tls.ConnectionState) error, error) {
	var lists [][]byte
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		lists = append(lists, block.Bytes)
	}
	if lists == nil {
		lists = [][]byte{file}
	}
	revoked := make(map[string]bool)
	for _, list := range lists {
		parsed, err := x509.ParseRevocationList(list)
		if err != nil {
			return nil, err
		}
		for _, entry := range parsed.RevokedCertificateEntries {
			revoked[entry.SerialNumber.String()] = true
		}
	}
	return func(s tls.ConnectionState) error {
		for _, certificate := range s.PeerCertificates {
			if revoked[certificate.SerialNumber.String()] {
				return fmt.Errorf("%w: %v, serial number %v", errRevoked, certificate.Subject, certificate.SerialNumber)
			}
		}
		if next == nil {
			return nil
		}
		return next(s)
	}, nil
}
