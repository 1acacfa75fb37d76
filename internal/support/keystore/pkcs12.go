package keystore

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"hash"
	"slices"
	"unicode/utf16"

	"software.sslmate.com/src/go-pkcs12"
)

// A PKCS12 store (RFC 7292) is a list of bags, each with a key or a certificate. The library reads only stores with one
// key, or with nothing but authorities, but Java also makes others. Java marks trusted certificates with an attribute,
// which counts here too: a certificate is not trusted only because it is in the chain of a key.
//
// So this file decodes stores that are encrypted as by Java since 2021 (PBES2). All others are left to the library.

// bag is a key or a certificate in a store.
type bag struct {
	key  any // nil for a certificate
	cert *x509.Certificate
	name string
	// trusted says that Java trusts the certificate as an authority.
	trusted bool
}

var (
	oidData          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidEncryptedData = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 6}
	oidKeyBag        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 1}
	oidShroudedBag   = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}
	oidCertBag       = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 3}
	oidFriendlyName  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 20}
	oidTrusted       = asn1.ObjectIdentifier{2, 16, 840, 1, 113894, 746875, 1, 1}
	oidPBES2         = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 13}
	oidPBKDF2        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}
)

// The records of RFC 7292, RFC 5652 and RFC 8018, as far as they are needed.
type (
	contentInfo struct {
		Type    asn1.ObjectIdentifier
		Content asn1.RawValue `asn1:"tag:0,explicit,optional"`
	}
	pfx struct {
		Version  int
		AuthSafe contentInfo
		Mac      asn1.RawValue `asn1:"optional"`
	}
	encryptedData struct {
		Version int
		Content struct {
			Type      asn1.ObjectIdentifier
			Algorithm pkix.AlgorithmIdentifier
			Encrypted []byte `asn1:"tag:0,optional"`
		}
	}
	safeBag struct {
		Type       asn1.ObjectIdentifier
		Value      asn1.RawValue `asn1:"tag:0,explicit"`
		Attributes []struct {
			Type  asn1.ObjectIdentifier
			Value asn1.RawValue `asn1:"set"`
		} `asn1:"set,optional"`
	}
	certBag struct {
		Type asn1.ObjectIdentifier
		Data []byte `asn1:"tag:0,explicit"`
	}
	encryptedKey struct {
		Algorithm pkix.AlgorithmIdentifier
		Encrypted []byte
	}
	pbes2      struct{ Derivation, Encryption pkix.AlgorithmIdentifier }
	derivation struct {
		Salt       []byte
		Iterations int
		KeyBytes   int                      `asn1:"optional"`
		Function   pkix.AlgorithmIdentifier `asn1:"optional"`
	}
)

// errOtherCipher says that the library has to read the store.
var errOtherCipher = errors.New("the encryption of the store is not supported")

// parse decodes one value. It returns an error if anything follows.
func parse(der []byte, to any) error {
	rest, err := asn1.Unmarshal(der, to)
	if err == nil && len(rest) > 0 {
		err = errors.New("there is more data after it")
	}
	return err
}

// openBags decodes a store. For a wrong password, it returns pkcs12.ErrIncorrectPassword.
func openBags(store []byte, password string) (all []bag, err error) {
	if _, _, _, err := pkcs12.DecodeChain(store, password); errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return nil, err // The library has checked the store's MAC, which depends on the password.
	}
	var whole pfx
	var inside []byte
	var parts []contentInfo
	if err := errors.Join(parse(store, &whole), parse(whole.AuthSafe.Content.Bytes, &inside), parse(inside, &parts)); err != nil {
		return nil, fmt.Errorf("read PKCS12 store: %w", err)
	}
	for _, part := range parts {
		content, err := openPart(part, password)
		if err != nil {
			return nil, err
		}
		var bags []safeBag
		if err := parse(content, &bags); err != nil {
			return nil, fmt.Errorf("read PKCS12 store: %w: check its password", err)
		}
		for _, b := range bags {
			one, err := openBag(b, password)
			if err != nil {
				return nil, err
			}
			if one.key != nil || one.cert != nil {
				all = append(all, one)
			}
		}
	}
	return all, nil
}

// openPart returns a list of bags, which may be encrypted as a whole.
func openPart(part contentInfo, password string) (content []byte, err error) {
	if part.Type.Equal(oidData) {
		err = parse(part.Content.Bytes, &content)
		return content, err
	}
	var e encryptedData
	if !part.Type.Equal(oidEncryptedData) || parse(part.Content.Bytes, &e) != nil {
		return nil, errOtherCipher
	}
	return decrypt(e.Content.Algorithm, e.Content.Encrypted, password)
}

// openBag decodes a bag. The result is empty if it is neither a key nor a certificate.
func openBag(b safeBag, password string) (one bag, err error) {
	for _, a := range b.Attributes {
		switch {
		case a.Type.Equal(oidTrusted):
			one.trusted = true
		case a.Type.Equal(oidFriendlyName):
			one.name = wideText(a.Value.Bytes)
		}
	}
	switch {
	case b.Type.Equal(oidCertBag):
		var c certBag
		if err := parse(b.Value.Bytes, &c); err != nil {
			return one, fmt.Errorf("read certificate %q: %w", one.name, err)
		}
		one.cert, err = x509.ParseCertificate(c.Data)
	case b.Type.Equal(oidKeyBag):
		one.key, err = x509.ParsePKCS8PrivateKey(b.Value.Bytes)
	case b.Type.Equal(oidShroudedBag):
		one.key, err = decryptKey(b.Value.Bytes, password)
	}
	return one, err
}

// wideText decodes a text with two bytes for each character (BMPString).
func wideText(der []byte) string {
	var raw asn1.RawValue
	if parse(der, &raw) != nil {
		return ""
	}
	var units []uint16
	for i := 0; i+1 < len(raw.Bytes); i += 2 {
		units = append(units, uint16(raw.Bytes[i])<<8|uint16(raw.Bytes[i+1]))
	}
	return string(utf16.Decode(units))
}

// decryptKey decrypts a key in the format PKCS #8.
func decryptKey(der []byte, password string) (any, error) {
	var e encryptedKey
	if err := parse(der, &e); err != nil {
		return nil, fmt.Errorf("read key: %w", err)
	}
	plain, err := decrypt(e.Algorithm, e.Encrypted, password)
	if err != nil {
		return nil, err
	}
	key, err := x509.ParsePKCS8PrivateKey(plain)
	if err != nil {
		return nil, fmt.Errorf("read key: %w: check its password", err)
	}
	return key, nil
}

// hashes are the functions that derive a key from a password (RFC 8018, B.1.2), by the last number of their
// identifiers.
var hashes = map[int]func() hash.Hash{7: sha1.New, 9: sha256.New, 10: sha512.New384, 11: sha512.New}

// aesKeys are the lengths of the keys of AES in CBC mode, by the last number of their identifiers.
var aesKeys = map[int]int{2: 16, 22: 24, 42: 32}

// decrypt decrypts data that was encrypted by PBES2 with AES.
func decrypt(algorithm pkix.AlgorithmIdentifier, encrypted []byte, password string) ([]byte, error) {
	var scheme pbes2
	var d derivation
	var begin []byte
	if !algorithm.Algorithm.Equal(oidPBES2) || parse(algorithm.Parameters.FullBytes, &scheme) != nil || !scheme.Derivation.Algorithm.Equal(oidPBKDF2) ||
		parse(scheme.Derivation.Parameters.FullBytes, &d) != nil || parse(scheme.Encryption.Parameters.FullBytes, &begin) != nil {
		return nil, errOtherCipher
	}
	last := func(oid asn1.ObjectIdentifier) int { return oid[len(oid)-1] }
	digest := sha1.New
	if len(d.Function.Algorithm) > 0 {
		digest = hashes[last(d.Function.Algorithm)]
	}
	keyBytes := aesKeys[last(scheme.Encryption.Algorithm)]
	if digest == nil || keyBytes == 0 || len(begin) != aes.BlockSize || len(encrypted) == 0 ||
		len(encrypted)%aes.BlockSize != 0 || d.Iterations < 1 || d.Iterations > iterationsMax {
		return nil, errOtherCipher
	}
	key, err := pbkdf2.Key(digest, password, d.Salt, d.Iterations, keyBytes)
	if err != nil {
		return nil, fmt.Errorf("make the key of the store: %w", err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("make the key of the store: %w", err)
	}
	plain := make([]byte, len(encrypted))
	cipher.NewCBCDecrypter(block, begin).CryptBlocks(plain, encrypted)
	filled := int(plain[len(plain)-1])
	if filled == 0 || filled > aes.BlockSize || !bytes.HasSuffix(plain, bytes.Repeat([]byte{byte(filled)}, filled)) {
		return nil, pkcs12.ErrIncorrectPassword
	}
	return plain[:len(plain)-filled], nil
}

// iterationsMax bounds the work that a file can cause. Java uses 10,000.
const iterationsMax = 10_000_000

// certificatesOf returns the certificates in all bags.
func certificatesOf(bags []bag) (all []*x509.Certificate) {
	for _, b := range bags {
		if b.cert != nil {
			all = append(all, b.cert)
		}
	}
	return all
}

// chooseKey returns the key to use, with its chain: the first one by name whose certificate is valid now. If there is
// none, it is the first one by name with a certificate.
func chooseKey(bags []bag) (key any, chain []*x509.Certificate) {
	slices.SortStableFunc(bags, func(a, b bag) int { return cmp.Compare(a.name, b.name) })
	for _, b := range bags {
		if b.key == nil {
			continue
		}
		own := chainOf(b.key, certificatesOf(bags))
		if len(own) > 0 && (chain == nil || !isValid(chain[0]) && isValid(own[0])) {
			key, chain = b.key, own
		}
	}
	return key, chain
}

// trustedOf returns the certificates that a store trusts.
func trustedOf(bags []bag) (all []*x509.Certificate) {
	marked := slices.ContainsFunc(bags, func(b bag) bool { return b.trusted || b.key != nil })
	for _, b := range bags {
		if b.cert != nil && (b.trusted || !marked) { // OpenSSL does not mark certificates.
			all = append(all, b.cert)
		}
		if own := chainOf(b.key, certificatesOf(bags)); len(own) > 0 {
			all = append(all, own[0])
		}
	}
	return all
}

func keyPairOfPKCS12(store []byte, password string) ([]byte, error) {
	bags, err := openBags(store, password)
	if errors.Is(err, errOtherCipher) {
		key, first, more, libraryErr := pkcs12.DecodeChain(store, password)
		bags, err = []bag{{key: key}, {cert: first}}, libraryErr
		for _, c := range more {
			bags = append(bags, bag{cert: c})
		}
	}
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(bags, func(b bag) bool { return b.key != nil }) {
		return nil, errNoKey
	}
	key, chain := chooseKey(bags)
	if len(chain) == 0 {
		return nil, errNoOwn
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode the key: %w", err)
	}
	return encode(appendBlock(nil, typeKey, encoded), chain), nil
}

// chainOf returns the certificate of a key and, behind each certificate, that of the authority that signed it, as far
// as they are in among. A PKCS12 store has them in any order.
func chainOf(key any, among []*x509.Certificate) (chain []*x509.Certificate) {
	take := func(fits func(*x509.Certificate) bool) bool {
		i := slices.IndexFunc(among, fits)
		if i >= 0 {
			chain = append(chain, among[i])
			among = slices.Delete(among, i, i+1)
		}
		return i >= 0
	}
	signer, _ := key.(crypto.Signer)
	found := signer != nil && take(func(c *x509.Certificate) bool {
		public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(signer.Public())
	})
	for found {
		last := chain[len(chain)-1]
		rooted := bytes.Equal(last.RawIssuer, last.RawSubject)
		found = !rooted && take(func(c *x509.Certificate) bool { return last.CheckSignatureFrom(c) == nil })
	}
	return chain
}
