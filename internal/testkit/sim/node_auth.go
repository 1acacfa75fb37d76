package sim

import (
	"context"
	"errors"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// authenticator is what etcd's protocol server uses to log clients in, for one process of a member.
type authenticator struct {
	*auth.Authenticator
	node *node
	// current is true when the member has applied everything that was acknowledged before this call.
	current bool
}

// tokenTTL is the same as in production. Tokens only get that old where clocks jump.
const tokenTTL = 300 * time.Second

// bcryptCost is the lowest cost that bcrypt accepts, because a run hashes many passwords.
const bcryptCost = 4

// newAuthenticator returns the authenticator for a new process of a member; nil if this run has no users.
func newAuthenticator(n *node) *authenticator {
	if n.world.cfg.Users == 0 {
		return nil
	}
	d := &authenticator{node: n}
	d.Authenticator = auth.NewAuthenticator(auth.Options{Replica: d, Clock: wallClock{node: n}, TokenTTL: tokenTTL, BcryptCost: bcryptCost})
	return d
}

// wallClock is the wall clock of a machine. It has no timers, because an authenticator needs none.
type wallClock struct {
	clock.Clock
	node *node
}

// Now implements clock.Clock.
func (c wallClock) Now() time.Time { return time.UnixMilli(c.node.clock().WallMS) }

// Users implements auth.Replica.
func (d *authenticator) Users() *state.Auth { return d.node.store.Users() }

// errBehind means that the member must catch up before the call.
var errBehind = errors.New("the member has yet to catch up")

// ReadIndex implements auth.Replica. In production it waits; here it returns an error, and call repeats the same call
// later.
func (d *authenticator) ReadIndex(context.Context) error {
	if !d.current {
		return errBehind
	}
	return nil
}

// call calls fn, and repeats it after the member has caught up if that is necessary. done gets its error.
func (d *authenticator) call(fn func() error, done func(error)) {
	err := fn()
	if !errors.Is(err, errBehind) {
		done(err)
		return
	}
	d.node.readIndex(func(err error) {
		if err == nil {
			d.current = true
			err = fn()
			d.current = false
		}
		done(err)
	})
}
