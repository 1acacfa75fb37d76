package auth

import (
	"strconv"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

// TestTokensInUseAreKept checks that expired tokens are looked for more rarely when many are in use. Otherwise each new
// token would cost a search through all of them.
func TestTokensInUseAreKept(t *testing.T) {
	m, now := &member{users: withAnn(t)}, clock.NewManual(time.Unix(1000, 0))
	d := deskOf(m, now)
	d.key = m.users.TokenKey
	for i := range sweepMin {
		d.tokens[strconv.Itoa(i)] = &cachedToken{ends: 1000}
	}
	d.expect(t, "one more", claim{"ann", 7, 1000}.sign(&m.users.TokenKey), ann, nil)
	if len(d.tokens) != sweepMin+1 || d.sweepAt != 2*sweepMin {
		t.Errorf("%d tokens are kept, and searched again at %d; want %d and %d", len(d.tokens), d.sweepAt, sweepMin+1, 2*sweepMin)
	}
	now.Advance(time.Second)
	d.sweepAt = len(d.tokens)
	d.expect(t, "when most have expired", claim{"ann", 7, 1001}.sign(&m.users.TokenKey), ann, nil)
	if len(d.tokens) != 2 || d.sweepAt != sweepMin {
		t.Errorf("%d tokens are kept, and searched again at %d; want 2 and %d", len(d.tokens), d.sweepAt, sweepMin)
	}
}
