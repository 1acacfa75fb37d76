package sim

import (
	"context"
	"errors"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// login is the identity of an etcd client. It behaves as etcd's Go client: it gets a token for its name and password,
// sends the token with each call, to any member, and gets another one when a member refuses the token. A nil login is
// for runs without users.
type login struct {
	world *World
	name  string
	// secret is the index in secrets of the password that it tries.
	secret int
	// unknown is true when it needs a new token.
	unknown bool
	token   token
}

// token is what a login got for its password. The zero value is no token.
type token struct {
	text string
	// user is the user whose token it is.
	user string
	// revision and key are the auth revision and the token key of that moment. wallMS is the time by the clock of the
	// member that made the token.
	revision uint64
	key      [command.TokenKeySize]byte
	wallMS   int64
}

// etcdUsers are the names of clients and watchers. secrets are the passwords that users may have. A client that is
// refused with one password tries the next.
var (
	etcdUsers = []string{"ann", "bob"}
	secrets   = []string{"open sesame", "open barley"}
)

// newLogin returns a login for the user with this name.
func newLogin(w *World, name string) *login {
	if w.cfg.Users == 0 {
		return nil
	}
	return &login{world: w, name: name, unknown: true}
}

// callAt finds the caller of a call at a member, as etcd's protocol server does before each call, and then calls then.
// The error says why the call is refused.
func (v *login) callAt(n *node, then func(who command.Caller, err error)) {
	switch {
	case v == nil:
		then(command.Caller{Protocol: command.Etcd}, nil)
	case v.unknown:
		v.logIn(n, func(err error) {
			if err != nil {
				then(command.Caller{}, err)
				return
			}
			v.sendToken(n, then)
		})
	default:
		v.sendToken(n, then)
	}
}

// logIn gets a token. While authentication is off, none is necessary.
func (v *login) logIn(n *node, done func(error)) {
	check := &v.world.check.rights
	floor, password, text := check.began(), secrets[v.secret], ""
	n.authenticator.call(func() (err error) {
		text, err = n.authenticator.Authenticate(context.Background(), v.name, password)
		return err
	}, func(err error) {
		check.loggedIn(n, floor, v.name, password, err)
		switch {
		case err == nil:
			users := n.store.Users()
			v.unknown, v.token = false, token{text, v.name, users.Revision, users.TokenKey, n.clock().WallMS}
		case errors.Is(err, auth.ErrOff):
			v.unknown, v.token, err = false, token{}, nil
		case errors.Is(err, auth.ErrPassword):
			v.secret = (v.secret + 1) % len(secrets)
		}
		done(err)
	})
}

// sendToken asks the member whose token it is.
func (v *login) sendToken(n *node, then func(command.Caller, error)) {
	check := &v.world.check.rights
	floor, shown, who := check.began(), v.token, command.Caller{}
	n.authenticator.call(func() (err error) {
		who, err = n.authenticator.Caller(context.Background(), shown.text)
		return err
	}, func(err error) {
		check.tokenTaken(n, floor, shown, who, err)
		v.unknown = v.unknown || errors.Is(err, auth.ErrToken)
		then(who, err)
	})
}

// sawCode notes the result of a call. Some results mean that a new token is necessary.
func (v *login) sawCode(code state.Code) {
	if v != nil && (code == state.UserEmpty || code == state.AuthOld) {
		v.unknown = true
	}
}
