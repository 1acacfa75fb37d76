package keystore

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"slices"
	"testing"
)

// testdata/make has written the stores, with Java's keytool and OpenSSL.
const password = "open sesame"

func read(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestKeyPair(t *testing.T) {
	for _, name := range []string{"own.jks", "own.p12", "legacy.p12"} {
		both, err := KeyPair(read(t, name), password)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		pair, err := tls.X509KeyPair(both, both)
		if err != nil || len(pair.Certificate) != 2 || pair.Leaf.Subject.CommonName != "member" {
			t.Errorf("%s: %v, with %d certificates: %s", name, err, len(pair.Certificate), both)
		}
		if again, err := KeyPair(both, ""); err != nil || !slices.Equal(again, both) {
			t.Errorf("%s: in PEM form it becomes %s, %v", name, again, err)
		}
	}
}

// TestPair: the certificate of a key is found anywhere in its file, and the key may have a password of its own.
func TestPair(t *testing.T) {
	plain, err := KeyPair(read(t, "own.p12"), password)
	if err != nil {
		t.Fatal(err)
	}
	var blocks [][]byte
	for block, rest := pem.Decode(plain); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, pem.EncodeToMemory(block))
	}
	slices.Reverse(blocks) // the authority, the member, its key
	backwards := append([]byte("\ufeff"), bytes.ReplaceAll(bytes.Join(blocks, nil), []byte("\n"), []byte("\r\n"))...)
	for name, c := range map[string]struct{ cert, key []byte }{
		"one store": {read(t, "own.jks"), read(t, "own.jks")}, "backwards": {backwards, backwards}, "locked": {read(t, "locked.pem"), read(t, "locked.pem")}, "apart": {backwards, blocks[2]},
	} {
		pair, err := Pair(c.cert, c.key, password, password)
		if err != nil || len(pair.Certificate) < 2 || pair.Leaf.Subject.CommonName != "member" {
			t.Errorf("%s: %v, with %d certificates", name, err, len(pair.Certificate))
		}
	}
	if _, err := Pair(backwards, read(t, "locked.pem"), "", password); err != nil {
		t.Errorf("with a password for the key alone: %v", err)
	}
	if _, err := Pair(read(t, "own.p12"), blocks[2], password, ""); err != nil {
		t.Errorf("with a password for the certificate alone: %v", err)
	}
	if _, err := Pair(read(t, "locked.pem"), read(t, "locked.pem"), "", ""); err == nil {
		t.Error("locked.pem opens without its password")
	}
	if _, err := Pair(blocks[0], blocks[2], "", ""); err == nil {
		t.Error("the certificate of another key is taken")
	}
}

func TestAuthorities(t *testing.T) {
	for name, want := range map[string][]string{
		"trusted.jks": {"authority"}, "trusted.p12": {"authority"}, "own.jks": {"authority", "expired", "member"}, "own.p12": {"authority", "expired", "member"}, "nobody.p12": {"authority"},
	} {
		secret := password
		if name == "nobody.p12" {
			secret = ""
		}
		all, err := Authorities(read(t, name), secret)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		var got []string
		for block, rest := pem.Decode(all); block != nil; block, rest = pem.Decode(rest) {
			c, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, c.Subject.CommonName)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s: %q are trusted, want %q", name, got, want)
		}
	}
}

// Editors on Windows add a byte order mark before the first line. It must not hide the first certificate.
func TestAuthoritiesBehindAMark(t *testing.T) {
	text := []byte("-----BEGIN CERTIFICATE-----\n")
	if got, err := Authorities(append([]byte("\ufeff"), text...), ""); err != nil || !bytes.Equal(got, text) {
		t.Errorf("%q, %v", got, err)
	}
}

// A store that cannot be read, or lacks what is needed, is an error and not an empty result.
func TestErrors(t *testing.T) {
	for _, name := range []string{"own.jks", "own.p12", "trusted.jks", "trusted.p12"} {
		store := read(t, name)
		for what, c := range map[string]struct {
			store    []byte
			password string
		}{"another password": {store, "sesame"}, "no password": {store, ""}, "the half": {store[:len(store)/2], password}} {
			if out, err := KeyPair(c.store, c.password); err == nil {
				t.Errorf("%s with %s has the key %s", name, what, out)
			}
			if out, err := Authorities(c.store, c.password); err == nil {
				t.Errorf("%s with %s trusts %s", name, what, out)
			}
		}
	}
	for _, name := range []string{"trusted.jks", "trusted.p12"} {
		if out, err := KeyPair(read(t, name), password); err == nil {
			t.Errorf("%s has the key %s", name, out)
		}
	}
}
