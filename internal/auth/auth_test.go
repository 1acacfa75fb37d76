package auth

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// member is a member whose users are outdated until ReadIndex is called.
type member struct {
	users, next *state.Auth
	caughtUp    int
	err         error
	silent      bool // no answer comes from the cluster
}

func (m *member) Users() *state.Auth { return m.users }

func (m *member) ReadIndex(ctx context.Context) error {
	m.caughtUp++
	if m.silent {
		<-ctx.Done()
		return ctx.Err()
	}
	if m.next != nil {
		m.users, m.next = m.next, nil
	}
	return m.err
}

func deskOf(m *member, c clock.Clock) *Authenticator {
	return NewAuthenticator(Options{Replica: m, Clock: c, TokenTTL: 5 * time.Minute, BcryptCost: 4})
}

// withAnn are users. The user ann has the password "secret".
func withAnn(t *testing.T) *state.Auth {
	t.Helper()
	hash, err := newPasswords(4).hash(t.Context(), "secret")
	if err != nil {
		t.Fatal(err)
	}
	return &state.Auth{
		Enabled: true, Revision: 7, TokenKey: [command.TokenKeySize]byte{1},
		Users: []state.User{{Name: "ann", PasswordHash: hash}, {Name: "cert", NoPassword: true}, {Name: "shut"}},
	}
}

var ann = command.Caller{Protocol: command.Etcd, User: "ann", AuthRevision: 7}

func (d *Authenticator) expect(t *testing.T, what, token string, want command.Caller, wantErr error) {
	t.Helper()
	got, err := d.Caller(t.Context(), token)
	if got.User != want.User || got.AuthRevision != want.AuthRevision || got.Protocol != command.Etcd || !errors.Is(err, wantErr) {
		t.Errorf("%s: %+v, %v, want %+v, %v", what, got, err, want, wantErr)
	}
}

func TestAuthenticate(t *testing.T) {
	m := &member{users: withAnn(t)}
	d := deskOf(m, clock.NewManual(time.Unix(1000, 0)))
	for range 2 { // the second time without bcrypt
		for _, c := range []struct {
			name, password string
			want           error
		}{
			{"ann", "secret", nil}, {"ann", "Secret", ErrPassword}, {"ann", "", ErrPassword}, {"bob", "secret", ErrPassword},
			{"cert", "", ErrNoPassword}, {"shut", "", ErrPassword},
		} {
			token, err := d.Authenticate(t.Context(), c.name, c.password)
			if !errors.Is(err, c.want) || (token != "") != (c.want == nil) {
				t.Errorf("%s with %q: %q, %v", c.name, c.password, token, err)
			}
			who, err := d.Login(t.Context(), c.name, c.password)
			if !errors.Is(err, c.want) || (who.User != "") != (c.want == nil) || who.Protocol != command.Etcd {
				t.Errorf("login of %s with %q: %+v, %v", c.name, c.password, who, err)
			}
		}
	}
	m.users = &state.Auth{}
	if _, err := d.Authenticate(t.Context(), "ann", "secret"); !errors.Is(err, ErrOff) {
		t.Errorf("while it is off: %v", err)
	}
	if who, err := d.Login(t.Context(), "ann", "secret"); err != nil || who.User != "" {
		t.Errorf("login while it is off: %+v, %v", who, err)
	}
	m.err = context.DeadlineExceeded
	if _, err := d.Authenticate(t.Context(), "ann", "secret"); !errors.Is(err, m.err) {
		t.Errorf("without a quorum: %v", err)
	}
	if _, err := d.Hash(t.Context(), strings.Repeat("x", 73)); err == nil {
		t.Error("a password of which bcrypt would ignore the end is taken")
	}
}

// TestTokens: every member accepts them, until they have not been used there for their time to live.
func TestTokens(t *testing.T) {
	users, now := withAnn(t), clock.NewManual(time.Unix(1000, 0))
	here, there := deskOf(&member{users: users}, now), deskOf(&member{users: users}, now)
	token, err := here.Authenticate(t.Context(), "ann", "secret")
	if err != nil {
		t.Fatal(err)
	}
	here.expect(t, "here", token, ann, nil)
	there.expect(t, "there", token, ann, nil)
	now.Advance(4 * time.Minute)
	here.expect(t, "used here", token, ann, nil)
	restarted := deskOf(&member{users: users}, now)
	restarted.expect(t, "after a restart", token, ann, nil)
	now.Advance(4 * time.Minute)
	restarted.expect(t, "renewed by its first use", token, ann, nil)
	here.expect(t, "used here again", token, ann, nil)
	there.expect(t, "not used there", token, anonymous, ErrToken)
	deskOf(&member{users: users}, now).expect(t, "after a restart, too old", token, anonymous, ErrToken)
	now.Advance(5*time.Minute + time.Second)
	here.expect(t, "not used any more", token, anonymous, ErrToken)
}

func TestBadTokens(t *testing.T) {
	m := &member{users: withAnn(t)}
	d := deskOf(m, clock.NewManual(time.Unix(1000, 0)))
	good := claim{"ann", 7, 1000}.sign(&m.users.TokenKey)
	d.expect(t, "good", good, ann, nil)
	d.expect(t, "none", "", anonymous, nil)
	for i := range good {
		other := byte('A')
		if good[i] == other {
			other = 'B'
		}
		if c, ok := parseToken(good[:i]+string(other)+good[i+1:], &m.users.TokenKey); ok && c != (claim{"ann", 7, 1000}) {
			t.Errorf("letter %d changed: %+v", i, c)
		}
		if _, ok := parseToken(good[:i], &m.users.TokenKey); ok {
			t.Errorf("cut to %d letters it is good", i)
		}
	}
	m.users = &state.Auth{Enabled: true, Revision: 8, TokenKey: [command.TokenKeySize]byte{2}}
	d.expect(t, "of another key", good, anonymous, ErrToken)
	m.users = &state.Auth{TokenKey: m.users.TokenKey}
	d.expect(t, "while it is off", good, anonymous, nil)
}

// TestCatchUp: a member that lags gets the newest users before it refuses the token of another member.
func TestCatchUp(t *testing.T) {
	users := withAnn(t)
	token := claim{"ann", 7, 1000}.sign(&users.TokenKey)
	for name, old := range map[string]*state.Auth{
		"other key": {Enabled: true, Revision: 7}, "older users": {Enabled: true, Revision: 6, TokenKey: users.TokenKey},
	} {
		m := &member{users: old, next: users}
		d := deskOf(m, clock.NewManual(time.Unix(1000, 0)))
		d.expect(t, name, token, ann, nil)
		d.expect(t, name+", again", token, ann, nil)
		if m.caughtUp != 1 {
			t.Errorf("%s: caught up %d times", name, m.caughtUp)
		}
		m = &member{users: old, err: context.DeadlineExceeded}
		deskOf(m, clock.NewManual(time.Unix(1000, 0))).expect(t, name+", without a quorum", token, anonymous, m.err)
	}
}

// TestTokensAreForgotten: expired tokens do not take memory for long.
func TestTokensAreForgotten(t *testing.T) {
	m, now := &member{users: withAnn(t)}, clock.NewManual(time.Unix(1000, 0))
	d := deskOf(m, now)
	for i := range 10 * sweepMin {
		now.Advance(time.Second)
		d.expect(t, "new", claim{"ann", 7, int64(1001 + i)}.sign(&m.users.TokenKey), ann, nil)
	}
	if len(d.tokens) > 2*sweepMin {
		t.Errorf("%d tokens are kept", len(d.tokens))
	}
}

func BenchmarkCaller(b *testing.B) {
	m := &member{users: &state.Auth{Enabled: true, Revision: 7}}
	d := deskOf(m, clock.Real{})
	token := claim{"ann", 7, time.Now().Unix()}.sign(&m.users.TokenKey)
	b.ReportAllocs()
	for b.Loop() {
		if who, err := d.Caller(b.Context(), token); err != nil || who.User != "ann" {
			b.Fatal(who, err)
		}
	}
}

// TestTokenOfASilentCluster: a caller with a token that is not known here waits for the newest state, but not for ever.
func TestTokenOfASilentCluster(t *testing.T) {
	m := &member{users: withAnn(t), silent: true}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		deskOf(m, clock.Real{}).expect(t, "without a leader", "forged", anonymous, context.DeadlineExceeded)
		if waited := time.Since(began); waited != 7*time.Second {
			t.Errorf("he has waited for %v, want 7s", waited)
		}
	})
}
