package admin

import (
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// TestTurnsThatMakeNoSense: a place in a queue needs an owner, a name, a password for a znode, and a TTL that is longer
// than a change of leader.
func TestTurnsThatMakeNoSense(t *testing.T) {
	good := func() *lockRequest {
		return &lockRequest{LockRequest: api.LockRequest{Name: api.Name{Path: "/lock"}, Owner: "4a", Password: strings.Repeat("0", 32), TTLMS: (2 * time.Second).Milliseconds()}}
	}
	for name, c := range map[string]struct {
		change func(*lockRequest)
		want   string
	}{
		"good": {func(*lockRequest) {}, ""}, "the longest TTL": {func(t *lockRequest) { t.TTLMS = time.Hour.Milliseconds() }, ""},
		"a short TTL": {func(t *lockRequest) { t.TTLMS-- }, "want 2s to 1h0m0s"}, "a long TTL": {func(t *lockRequest) { t.TTLMS = time.Hour.Milliseconds() + 1 }, "want 2s to 1h0m0s"},
		"no owner": {func(t *lockRequest) { t.Owner = "" }, "want a number of 63 bits"}, "an owner of 64 bits": {func(t *lockRequest) { t.Owner = "ffffffffffffffff" }, "want a number of 63 bits"},
		"a short password": {func(t *lockRequest) { t.Password = "00" }, "want 32 hexadecimal digits"}, "no password of a key": {func(t *lockRequest) { t.Name, t.Password = api.Name{Key: "lock"}, "" }, ""},
		"the root": {func(t *lockRequest) { t.Name.Path = "/" }, "is no name for a lock"}, "all keys": {func(t *lockRequest) { t.Name = api.Name{Key: "//"} }, "is no name for a lock"},
	} {
		turn := good()
		c.change(turn)
		if err := turn.read(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
