package keystore

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
	"time"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// TestSeveralKeys: of several keys in a store, the first by name with a valid certificate counts. If there is none, the
// first by name does.
func TestSeveralKeys(t *testing.T) {
	now := time.Now()
	for want, keys := range map[string][]struct {
		name        string
		begins, end time.Time
	}{
		"b": {{"a", now.Add(-2 * time.Hour), now.Add(-time.Hour)}, {"b", now.Add(-time.Hour), now.Add(time.Hour)}, {"c", now.Add(-time.Hour), now.Add(time.Hour)}},
		"c": {{"b", now.Add(time.Hour), now.Add(2 * time.Hour)}, {"c", now.Add(-time.Hour), now.Add(time.Hour)}},
		"a": {{"a", now.Add(-2 * time.Hour), now.Add(-time.Hour)}, {"b", now.Add(-2 * time.Hour), now.Add(-time.Hour)}},
	} {
		store := jks.New()
		for _, k := range keys {
			own := certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: k.name}, NotBefore: k.begins, NotAfter: k.end}, nil)
			secret, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
			if err != nil {
				t.Fatal(err)
			}
			entry := jks.PrivateKeyEntry{CreationTime: now, PrivateKey: secret, CertificateChain: []jks.Certificate{{Type: "X509", Content: own.Certificate[0]}}}
			if err := store.SetPrivateKeyEntry(k.name, entry, []byte(password)); err != nil {
				t.Fatal(err)
			}
		}
		var file bytes.Buffer
		if err := store.Store(&file, []byte(password)); err != nil {
			t.Fatal(err)
		}
		both, err := KeyPair(file.Bytes(), password)
		if err != nil {
			t.Fatal(err)
		}
		pair, err := tls.X509KeyPair(both, both)
		if err != nil || pair.Leaf.Subject.CommonName != want {
			t.Errorf("the key is that of %v (%v), want %s", pair.Leaf, err, want)
		}
	}
}

// TestKeyWithoutPassword: a store may have a key that is not encrypted.
func TestKeyWithoutPassword(t *testing.T) {
	own := certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: "open"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}, nil)
	leaf, err := x509.ParseCertificate(own.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	store, err := pkcs12.Passwordless.Encode(own.PrivateKey, leaf, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	both, err := KeyPair(store, "")
	if err != nil {
		t.Fatal(err)
	}
	if pair, err := tls.X509KeyPair(both, both); err != nil || pair.Leaf.Subject.CommonName != "open" {
		t.Errorf("the key is that of %v, %v", pair.Leaf, err)
	}
}

// TestStoresThatLackSomething: a store without a key or an authority says so. A key with a password of its own is only
// a fault if there is no other key.
func TestStoresThatLackSomething(t *testing.T) {
	own := certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: "own"}}, nil)
	secret, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	withKeys := func(passwords map[string]string, chain ...jks.Certificate) []byte {
		store := jks.New()
		for name, one := range passwords {
			if err := store.SetPrivateKeyEntry(name, jks.PrivateKeyEntry{CreationTime: time.Now(), PrivateKey: secret, CertificateChain: chain}, []byte(one)); err != nil {
				t.Fatal(err)
			}
		}
		var file bytes.Buffer
		if err := store.Store(&file, []byte(password)); err != nil {
			t.Fatal(err)
		}
		return file.Bytes()
	}
	nobody, err := pkcs12.Modern.EncodeTrustStore(nil, password)
	if err != nil {
		t.Fatal(err)
	}
	cert := jks.Certificate{Type: "X509", Content: own.Certificate[0]}
	for name, c := range map[string]struct {
		store            []byte
		key, authorities string // errors
	}{
		"an empty JKS store":          {withKeys(nil), errNoKey.Error(), errNoAuthority.Error()},
		"an empty PKCS12 store":       {nobody, errNoKey.Error(), errNoAuthority.Error()},
		"a key without a certificate": {withKeys(map[string]string{"a": password}), "", errNoAuthority.Error()},
		"a key with another password": {withKeys(map[string]string{"a": "another one"}, cert), `key "a"`, ""},
		"two keys":                    {withKeys(map[string]string{"a": "another one", "b": password}, cert), "", ""},
	} {
		_, keyErr := KeyPair(c.store, password)
		_, authoritiesErr := Authorities(c.store, password)
		for _, one := range []struct {
			err  error
			want string
		}{{keyErr, c.key}, {authoritiesErr, c.authorities}} {
			if (one.err == nil) != (one.want == "") || one.err != nil && !strings.Contains(one.err.Error(), one.want) {
				t.Errorf("%s: %v, want %q", name, one.err, one.want)
			}
		}
	}
}
