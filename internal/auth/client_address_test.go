package auth

import (
	"net/netip"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// The headers of a client do not count. Those that trusted proxies add do.
func TestClientBehindProxies(t *testing.T) {
	named := Proxies{netip.MustParsePrefix("10.0.0.5/32"), netip.MustParsePrefix("10.1.0.0/16"), netip.MustParsePrefix("fd00::/8")}
	for _, tt := range []struct {
		remote    string
		forwarded []string
		want      string
	}{
		{"1.2.3.4:5", []string{"9.9.9.9"}, "1.2.3.4:5"},
		{"10.0.0.5:5", nil, "10.0.0.5:5"},
		{"10.0.0.5:5", []string{"8.8.8.8, 9.9.9.9"}, "9.9.9.9:0"},
		{"10.0.0.5:5", []string{"8.8.8.8", "9.9.9.9", "10.1.2.3"}, "9.9.9.9:0"},
		{"[::ffff:10.0.0.5]:5", []string{"9.9.9.9:80"}, "9.9.9.9:0"},
		{"[fd00::1]:5", []string{"[2001:db8::1]"}, "[2001:db8::1]:0"},
		{"10.0.0.5:5", []string{"9.9.9.9, unknown"}, "10.0.0.5:5"},
		{"10.0.0.5:5", []string{"10.1.0.1"}, "10.1.0.1:0"},
		{"@", []string{"9.9.9.9"}, "@"},
	} {
		if got := named.Client(tt.remote, tt.forwarded); got != tt.want {
			t.Errorf("%s with %q: %s, want %s", tt.remote, tt.forwarded, got, tt.want)
		}
	}
	if got := (Proxies)(nil).Client("10.0.0.5:5", []string{"9.9.9.9"}); got != "10.0.0.5:5" {
		t.Errorf("without proxies: %s", got)
	}
}

// TestWhereCallersAre: the log always has the address of a caller. The address is an identity for access lists once all
// members understand that.
func TestWhereCallersAre(t *testing.T) {
	level := uint64(5)
	d := NewAuthenticator(Options{Replica: &member{users: &state.Auth{}}, Clock: clock.Real{}, TokenTTL: time.Minute, Level: func() uint64 { return level }})
	from := Origin("[::ffff:10.0.0.1]:5")
	if who := d.WithOrigin(from, command.Caller{User: "ann"}); who.User != "ann" || who.Remote != "10.0.0.1" || len(who.Identities) != 0 {
		t.Errorf("at level 5: %+v", who)
	}
	level = 6
	if who := d.WithOrigin(from, command.Caller{}); len(who.Identities) != 1 || who.Identities[0] != (command.Identity{Scheme: "ip", ID: "10.0.0.1"}) {
		t.Errorf("at level 6: %+v", who)
	}
	level = 5
	if who := d.WithOrigin(from, command.Caller{}); len(who.Identities) != 1 {
		t.Errorf("the level is asked for again, although it never falls: %+v", who)
	}
	proven := []command.Identity{{Scheme: "x509", ID: "CN=ann"}}
	if who := d.WithOrigin(from, command.Caller{Identities: proven}); len(who.Identities) != 1 || who.Identities[0] != proven[0] {
		t.Errorf("a caller that has proven more: %+v", who)
	}
	if who := d.WithOrigin(Origin("@"), command.Caller{}); who.Remote != Socket || len(who.Identities) != 0 {
		t.Errorf("at a unix socket: %+v", who)
	}
}

// TestCostOfPasswords: the hash of a password has the cost from the options.
func TestCostOfPasswords(t *testing.T) {
	hash, err := NewAuthenticator(Options{Replica: &member{users: &state.Auth{}}, Clock: clock.Real{}, TokenTTL: time.Minute, BcryptCost: 5}).Hash(t.Context(), "secret")
	if cost, costErr := bcrypt.Cost([]byte(hash)); err != nil || costErr != nil || cost != 5 {
		t.Errorf("cost %d, %v, %v", cost, err, costErr)
	}
}
