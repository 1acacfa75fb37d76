package auth

import (
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// TestSignedTokenEnds: a token of another program ends at its own expiry time, however often it is used.
func TestSignedTokenEnds(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte("a key"), 0o600); err != nil {
		t.Fatal(err)
	}
	signer, err := NewSigner(",sign-method=HS256,priv-key=" + file)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"username": "ann", "revision": 7, "exp": 1000 + 120}).SignedString([]byte("a key"))
	if err != nil {
		t.Fatal(err)
	}
	other, err := jwt.NewWithClaims(jwt.SigningMethodHS512, jwt.MapClaims{"username": "ann", "revision": 7}).SignedString([]byte("a key"))
	if err != nil {
		t.Fatal(err)
	}
	now := clock.NewManual(time.Unix(1000, 0))
	d := deskOf(&member{users: withAnn(t)}, now)
	d.options.Signer = signer
	d.expect(t, "signed by another method", other, anonymous, ErrToken)
	for range 12 {
		d.expect(t, "used all the time", token, ann, nil)
		now.Advance(10 * time.Second)
	}
	d.expect(t, "at its end", token, anonymous, ErrToken)
}

// TestKnownAtOnce: a caller that cannot wait gets the user of a token, unless the token is newer than the users that
// this member knows.
func TestKnownAtOnce(t *testing.T) {
	users := withAnn(t)
	d := deskOf(&member{users: users}, clock.NewManual(time.Unix(1000, 0)))
	for revision, want := range map[uint64]bool{6: true, 7: true, 8: false} {
		if _, known := d.CallerNow(claim{"ann", revision, 1000}.sign(&users.TokenKey)); known != want {
			t.Errorf("a token of revision %d while the users have %d: %v, want %v", revision, users.Revision, known, want)
		}
	}
	users.Enabled = false
	if _, known := d.CallerNow(claim{"ann", 7, 1000}.sign(&users.TokenKey)); known {
		t.Error("a token is known while authentication is off")
	}
}

// TestCertified: the name in a certificate is a user only if the operator wants that.
func TestCertified(t *testing.T) {
	for _, certificates := range []bool{false, true} {
		d := NewAuthenticator(Options{Replica: &member{users: withAnn(t)}, Clock: clock.NewManual(time.Unix(1000, 0)), TokenTTL: time.Minute, BcryptCost: 4, Certificates: certificates})
		who := d.Certified("ann")
		if (who.User == "ann") != certificates || (who.AuthRevision == math.MaxUint64) != certificates || who.Protocol != command.Etcd {
			t.Errorf("with certificates %v, the one of ann is %+v", certificates, who)
		}
		if who := d.Certified(""); who.User != "" || who.AuthRevision != 0 {
			t.Errorf("a certificate without a name is %+v", who)
		}
	}
}
