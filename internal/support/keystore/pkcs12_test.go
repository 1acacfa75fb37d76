package keystore

import (
	"bytes"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"slices"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// sealed is a text that is encrypted by PBES2.
type sealed struct {
	scheme, derivation asn1.ObjectIdentifier
	// function and cipher are the last numbers of identifiers. Without a function, it is SHA-1.
	function, cipher, iterations int
	begin, plain                 []byte
	cut                          int // bytes that are missing at the end
}

func (s *sealed) encrypt(t *testing.T) (algorithm pkix.AlgorithmIdentifier, encrypted []byte) {
	t.Helper()
	part := func(oid asn1.ObjectIdentifier, parameters any) pkix.AlgorithmIdentifier {
		der, err := asn1.Marshal(parameters)
		if err != nil {
			t.Fatal(err)
		}
		return pkix.AlgorithmIdentifier{Algorithm: oid, Parameters: asn1.RawValue{FullBytes: der}}
	}
	d, digest := derivation{Salt: []byte("salt"), Iterations: s.iterations}, sha1.New
	if s.function != 0 {
		d.Function.Algorithm = asn1.ObjectIdentifier{1, 2, 840, 113549, 2, s.function}
		digest = hashes[s.function]
	}
	if digest == nil {
		digest = sha256.New
	}
	key, err := pbkdf2.Key(digest, password, d.Salt, min(max(s.iterations, 1), 10), max(aesKeys[s.cipher], 16))
	if err != nil {
		t.Fatal(err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		t.Fatal(err)
	}
	encrypted = make([]byte, len(s.plain))
	cipher.NewCBCEncrypter(block, append(bytes.Clone(s.begin), make([]byte, 16)...)[:16]).CryptBlocks(encrypted, s.plain)
	return part(s.scheme, pbes2{part(s.derivation, d), part(asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 1, s.cipher}, s.begin)}), encrypted[:len(encrypted)-s.cut]
}

// TestDecrypt has each kind of encryption that is supported, and each limit. A text with a wrong padding has another
// password.
func TestDecrypt(t *testing.T) {
	same := func(*sealed) {}
	for name, c := range map[string]struct {
		change func(*sealed)
		want   error
	}{
		"SHA-1": {func(s *sealed) { s.function = 7 }, nil}, "SHA-256": {same, nil}, "SHA-384": {func(s *sealed) { s.function = 10 }, nil}, "SHA-512": {func(s *sealed) { s.function = 11 }, nil},
		"no function": {func(s *sealed) { s.function = 0 }, nil}, "AES-128": {func(s *sealed) { s.cipher = 2 }, nil}, "AES-192": {func(s *sealed) { s.cipher = 22 }, nil},
		"one iteration":     {func(s *sealed) { s.iterations = 1 }, nil},
		"no iteration":      {func(s *sealed) { s.iterations = 0 }, errOtherCipher},
		"many iterations":   {func(s *sealed) { s.iterations = iterationsMax + 1 }, errOtherCipher},
		"another scheme":    {func(s *sealed) { s.scheme = oidPBKDF2 }, errOtherCipher},
		"another key":       {func(s *sealed) { s.derivation = oidPBES2 }, errOtherCipher},
		"another function":  {func(s *sealed) { s.function = 8 }, errOtherCipher},
		"another cipher":    {func(s *sealed) { s.cipher = 3 }, errOtherCipher},
		"a short beginning": {func(s *sealed) { s.begin = s.begin[:8] }, errOtherCipher},
		"nothing":           {func(s *sealed) { s.plain = nil }, errOtherCipher},
		"half a block":      {func(s *sealed) { s.cut = 8 }, errOtherCipher},
		"no padding":        {func(s *sealed) { s.plain[15] = 0 }, pkcs12.ErrIncorrectPassword},
		"a long padding":    {func(s *sealed) { s.plain = bytes.Repeat([]byte{17}, 32) }, pkcs12.ErrIncorrectPassword},
		"another padding":   {func(s *sealed) { s.plain[14]++ }, pkcs12.ErrIncorrectPassword},
	} {
		s := sealed{oidPBES2, oidPBKDF2, 9, 42, 3, []byte("sixteen bytes...")[:16], slices.Concat([]byte("a text"), bytes.Repeat([]byte{10}, 10)), 0}
		c.change(&s)
		algorithm, encrypted := s.encrypt(t)
		got, err := decrypt(algorithm, encrypted, password)
		if !errors.Is(err, c.want) || err == nil && string(got) != "a text" {
			t.Errorf("%s: %q, %v, want %v", name, got, err, c.want)
		}
	}
	s := sealed{oidPBES2, oidPBKDF2, 9, 42, 3, make([]byte, 16), bytes.Repeat([]byte{16}, 16), 0}
	algorithm, encrypted := s.encrypt(t)
	if got, err := decrypt(algorithm, encrypted, password); len(got) != 0 || err != nil {
		t.Errorf("a padding that is a whole block: %q, %v", got, err)
	}
}

// TestChooseKey: the names of the keys decide, and not their order in the store. A key without a certificate does not
// count.
func TestChooseKey(t *testing.T) {
	type entry struct {
		name            string
		valid, withCert bool
	}
	for _, c := range []struct {
		entries []entry
		want    string
	}{
		{[]entry{{"c", true, true}, {"b", true, true}, {"a", false, true}}, "b"},
		{[]entry{{"b", false, true}, {"a", false, true}}, "a"},
		{[]entry{{"b", true, true}, {"a", true, false}}, "b"},
		{[]entry{{"a", true, false}}, ""},
	} {
		var bags []bag
		keys := map[string]any{}
		for _, e := range c.entries {
			template := x509.Certificate{Subject: pkix.Name{CommonName: e.name}}
			if !e.valid {
				template.NotAfter = time.Now().Add(-time.Hour)
			}
			own := certtest.Sign(t, &template, nil)
			keys[e.name] = own.PrivateKey
			if bags = append(bags, bag{key: own.PrivateKey, name: e.name}); e.withCert {
				bags = append(bags, bag{cert: own.Leaf, name: e.name})
			}
		}
		key, chain := chooseKey(bags)
		name := ""
		if len(chain) > 0 {
			name = chain[0].Subject.CommonName
		}
		if name != c.want || key != keys[c.want] {
			t.Errorf("of %v it takes %q, want %q", c.entries, name, c.want)
		}
	}
}

// TestAuthoritiesInACircle: two authorities have signed each other. The chain of a key ends nevertheless.
func TestAuthoritiesInACircle(t *testing.T) {
	authority := func(name string) (x509.Certificate, *ecdsa.PrivateKey) {
		own := certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
		return *own.Leaf, own.PrivateKey.(*ecdsa.PrivateKey)
	}
	signedBy := func(of, by x509.Certificate, public crypto.PublicKey, key crypto.Signer) *x509.Certificate {
		der, err := x509.CreateCertificate(rand.Reader, &of, &by, public, key)
		if err != nil {
			t.Fatal(err)
		}
		c, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	one, oneKey := authority("one")
	two, twoKey := authority("two")
	oneByTwo, twoByOne := signedBy(one, two, oneKey.Public(), twoKey), signedBy(two, one, twoKey.Public(), oneKey)
	if got := chainOf(oneKey, []*x509.Certificate{twoByOne, oneByTwo}); !slices.Equal(got, []*x509.Certificate{oneByTwo, twoByOne}) {
		t.Errorf("the chain has %d certificates, want 2", len(got))
	}
}

// TestNamesInStore: entries have the names that keytool gave them. A store with more data behind it is damaged.
func TestNamesInStore(t *testing.T) {
	store := read(t, "own.p12")
	bags, err := openBags(store, password)
	var names []string
	for _, b := range bags {
		if b.key != nil {
			names = append(names, b.name)
		}
	}
	if slices.Sort(names); err != nil || !slices.Equal(names, []string{"expired", "member"}) {
		t.Errorf("the keys are %q, %v", names, err)
	}
	if _, err := openBags(append(store, 0), password); err == nil {
		t.Error("more data is ignored")
	}
}
