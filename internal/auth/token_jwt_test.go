package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

// keyFile writes a key as openssl does.
func keyFile(t *testing.T, kind string, der []byte, err error) string {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "key.pem")
	if err := os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestTokensOfOthers: tokens that another program signs for etcd are valid until they expire, with each kind of key.
func TestTokensOfOthers(t *testing.T) {
	rsaKey, _ := rsa.GenerateKey(rand.Reader, 2048)
	ecKey, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	_, edKey, _ := ed25519.GenerateKey(rand.Reader)
	for method, key := range map[string]crypto.Signer{"RS256": rsaKey, "PS512": rsaKey, "ES256": ecKey, "EdDSA": edKey} {
		public, err := x509.MarshalPKIXPublicKey(key.Public())
		pub := keyFile(t, "PUBLIC KEY", public, err)
		private, err := x509.MarshalPKCS8PrivateKey(key)
		priv := keyFile(t, "PRIVATE KEY", private, err)
		for _, options := range []string{",pub-key=" + pub + ",sign-method=" + method, ",sign-method=" + method + ",ttl=10m,priv-key=" + priv} {
			tryTokens(t, options, method, key)
		}
	}
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("shared"), 0o600); err != nil {
		t.Fatal(err)
	}
	tryTokens(t, ",sign-method=HS256,priv-key="+secret, "HS256", []byte("shared"))
}

func tryTokens(t *testing.T, options, method string, key any) {
	t.Helper()
	signer, err := NewSigner(options)
	if err != nil {
		t.Fatalf("%s: %v", options, err)
	}
	now := clock.NewManual(time.Unix(1000, 0))
	d := deskOf(&member{users: withAnn(t)}, now)
	d.options.Signer = signer
	token := func(says jwt.MapClaims) string {
		text, err := jwt.NewWithClaims(jwt.GetSigningMethod(method), says).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	hour := token(jwt.MapClaims{"username": "ann", "revision": 7, "exp": 1000 + 3600})
	endless := token(jwt.MapClaims{"username": "ann", "revision": 7})
	d.expect(t, method, hour, ann, nil)
	d.expect(t, "without an end", endless, ann, nil)
	d.expect(t, "changed", hour[:len(hour)-6]+"AAAAAA", anonymous, ErrToken)
	d.expect(t, "without a name", token(jwt.MapClaims{"revision": 7}), anonymous, ErrToken)
	d.expect(t, "without a revision", token(jwt.MapClaims{"username": "ann"}), anonymous, ErrToken)
	unsigned, err := jwt.NewWithClaims(jwt.SigningMethodNone, jwt.MapClaims{"username": "ann", "revision": 7}).SignedString(jwt.UnsafeAllowNoneSignatureType)
	if err != nil {
		t.Fatal(err)
	}
	d.expect(t, "unsigned", unsigned, anonymous, ErrToken)
	own, err := d.Authenticate(t.Context(), "ann", "secret")
	if err != nil {
		t.Fatal(err)
	}
	d.expect(t, "a token of the cluster", own, ann, nil)
	now.Advance(59 * time.Minute) // longer than a token of the cluster lives unused
	d.expect(t, "unused for long", hour, ann, nil)
	now.Advance(time.Minute)
	d.expect(t, "at its end", hour, anonymous, ErrToken)
	d.expect(t, "without an end, later", endless, ann, nil)
	if _, known := deskOf(&member{users: withAnn(t)}, now).CallerNow(endless); known {
		t.Error("a member that knows of no signer takes its tokens")
	}
}

func TestSignerThatIsWrong(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for options, want := range map[string]string{
		"": "sign-method", ",sign-method=none": "sign-method", ",sign-method=RS1": "sign-method", ",sign-method=RS256": "pub-key is missing",
		",sign-method=RS256,pub-key=/nowhere": "/nowhere", ",sign-method=ES256,pub-key=token_jwt_test.go": "ES256 in PEM form",
		",sign-method=HS256,priv-key=" + empty: "empty",
	} {
		if _, err := NewSigner(options); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", options, err, want)
		}
	}
}
