package auth

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Replica is what this package needs of the member. It must be safe for concurrent use.
type Replica interface {
	// Users returns the present users and roles. It is called for each call of a client, so it must be cheap.
	Users() *state.Auth
	// ReadIndex returns when the local state has everything that was acknowledged anywhere before the call.
	ReadIndex(ctx context.Context) error
}

// Errors of an Authenticator. It also returns errors of the replica, of the context, and of bcrypt.
var (
	// ErrToken says that a token is not from this cluster, or has expired.
	ErrToken = errors.New("invalid token")
	// ErrPassword says that no such user has such a password.
	ErrPassword = errors.New("wrong user or password")
	// ErrNoPassword says that the user has no password.
	ErrNoPassword = errors.New("user without password")
	// ErrOff says that authentication is off.
	ErrOff = errors.New("authentication is off")
)

// Options configure an Authenticator.
type Options struct {
	Replica Replica
	Clock   clock.Clock
	// TokenTTL is how long an unused token is valid.
	TokenTTL time.Duration
	// Signer is another program whose tokens are valid too; nil for none.
	Signer *Signer
	// RequestTimeout bounds the wait for the newest state when a token is not known here; 7 s by default.
	RequestTimeout time.Duration
	// Level returns the feature level of the cluster. Without it, WithOrigin adds no identities to callers.
	Level func() uint64
	// Certificates says that a client certificate names the user.
	Certificates bool
	// BcryptCost is the logarithm of the work for hashing a password.
	BcryptCost int
}

// Authenticator finds out who the caller is. It is safe for concurrent use.
type Authenticator struct {
	options   Options
	passwords *passwords
	origins   atomic.Bool // see WithOrigin

	mu sync.Mutex
	// tokens are those that were read before. They were signed with key, or by the Signer. When their number reaches
	// sweepAt, expired ones are removed.
	tokens  map[string]*cachedToken
	key     [command.TokenKeySize]byte
	sweepAt int
}

// sweepMin is the smallest value of sweepAt.
const sweepMin = 1024

// NewAuthenticator makes an Authenticator.
func NewAuthenticator(o Options) *Authenticator {
	invariant.Assert(o.Replica != nil && o.Clock != nil && o.TokenTTL > 0, "who asks for tokens knows users and the time")
	if o.RequestTimeout == 0 {
		o.RequestTimeout = 7 * time.Second
	}
	return &Authenticator{options: o, passwords: newPasswords(o.BcryptCost), tokens: make(map[string]*cachedToken), sweepAt: sweepMin}
}

// anonymous is a caller without a login.
var anonymous = command.Caller{Protocol: command.Etcd}

// On reports whether authentication is on.
func (d *Authenticator) On() bool { return d.options.Replica.Users().Enabled }

// Caller returns the caller that a token belongs to. Without a token, or while authentication is off, the caller is
// anonymous.
func (d *Authenticator) Caller(ctx context.Context, token string) (command.Caller, error) {
	users := d.options.Replica.Users()
	if !users.Enabled || token == "" {
		return anonymous, nil
	}
	c, ok := d.read(token, users)
	if !ok || c.revision > users.Revision {
		// The token may be newer than the users or the key that are known here. Without a leader there is no newer
		// state, and some callers would wait without a limit.
		limited, cancel := context.WithTimeout(ctx, d.options.RequestTimeout)
		defer cancel()
		if err := d.options.Replica.ReadIndex(limited); err != nil {
			return anonymous, err
		}
		if c, ok = d.read(token, d.options.Replica.Users()); !ok {
			return anonymous, ErrToken
		}
	}
	return c.caller(), nil
}

// CallerNow is Caller for callers that cannot wait. If it returns false, call Caller.
func (d *Authenticator) CallerNow(token string) (command.Caller, bool) {
	users := d.options.Replica.Users()
	c, ok := d.read(token, users)
	return c.caller(), ok && users.Enabled && c.revision <= users.Revision
}

// Certified returns the caller that a certificate names, or an anonymous one. A certificate does not depend on a
// password, so changes of the users do not make it invalid.
func (d *Authenticator) Certified(name string) command.Caller {
	if !d.options.Certificates || name == "" {
		return anonymous
	}
	return command.Caller{Protocol: command.Etcd, User: name, AuthRevision: math.MaxUint64}
}

// Authenticate checks the password of a user, and returns a token.
func (d *Authenticator) Authenticate(ctx context.Context, name, password string) (token string, err error) {
	if err := d.options.Replica.ReadIndex(ctx); err != nil {
		return "", err
	}
	return d.AuthenticateLocally(ctx, name, password)
}

// AuthenticateLocally is Authenticate by the users that this member knows. If the password was changed elsewhere, the
// token ends when the member learns of that.
func (d *Authenticator) AuthenticateLocally(ctx context.Context, name, password string) (token string, err error) {
	c, users, err := d.check(ctx, name, password)
	if err != nil {
		return "", err
	}
	return c.sign(&users.TokenKey), nil
}

// Login checks the password of a user, and returns the caller, without a token. While authentication is off, the caller
// is anonymous.
func (d *Authenticator) Login(ctx context.Context, name, password string) (command.Caller, error) {
	c, _, err := d.check(ctx, name, password)
	switch {
	case errors.Is(err, ErrOff):
		return anonymous, nil
	case err != nil:
		return anonymous, err
	}
	return c.caller(), nil
}

// check checks a password. It also returns the users at that time.
func (d *Authenticator) check(ctx context.Context, name, password string) (claim, *state.Auth, error) {
	users := d.options.Replica.Users()
	if !users.Enabled {
		return claim{}, nil, ErrOff
	}
	user := users.User(name)
	switch {
	case user == nil:
		return claim{}, nil, ErrPassword
	case user.NoPassword:
		return claim{}, nil, ErrNoPassword
	}
	fits, err := d.passwords.matches(ctx, user.PasswordHash, password)
	if err == nil && !fits {
		err = ErrPassword
	}
	return claim{user: user.Name, revision: users.Revision, issued: d.options.Clock.Now().Unix()}, users, err
}

// Hash returns the hash of a new password, for storing.
func (d *Authenticator) Hash(ctx context.Context, password string) (string, error) {
	return d.passwords.hash(ctx, password)
}
