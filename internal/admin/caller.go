package admin

import (
	"context"
	"errors"
	"net/http"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// caller answers with the user that has sent the request. It needs no leader.
func (d handlers) caller(w http.ResponseWriter, _ *http.Request, caller command.Caller) {
	out := api.Caller{ClusterName: d.clusterName, Manages: d.cluster.MayManage(caller) == state.OK, Monitors: d.mayMonitor(caller) == state.OK}
	d.data.Read(func(v state.View) {
		b := state.Browse(v, &caller)
		out.Readable = allReadable(b)
		out.Limited = !b.MayWalk(state.Scope{})
		users := v.Auth()
		out.Authentication = users.Enabled && !d.open
		if u := users.User(caller.User); u != nil && out.Authentication {
			out.User, out.Roles = u.Name, u.Roles
		}
	})
	answer(w, http.StatusOK, out)
}

// loginBytesMax limits the body of a login, which everybody may send.
const loginBytesMax = 64 << 10

// login answers with a token for a name and password. As etcd's Authenticate, it ignores the token of the request,
// which may be the one that the client wants to replace, and it leaves no line in the audit log.
func (d handlers) login(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	var l api.Login
	if !decodeUpTo(w, r, loginBytesMax, &l) {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	token, err := "", auth.ErrOff
	switch {
	case d.open:
	case d.cluster.Describe().Leader == 0: // The console is needed most now.
		token, err = d.authenticator.AuthenticateLocally(ctx, l.Name, l.Password)
	default:
		token, err = d.authenticator.Authenticate(ctx, l.Name, l.Password)
	}
	switch {
	case errors.Is(err, auth.ErrPassword), errors.Is(err, auth.ErrNoPassword):
		answerUnauthenticated(w, r, auth.ErrPassword.Error())
	case errors.Is(err, auth.ErrOff):
		answer(w, http.StatusConflict, Problem{Error: "authentication is off: send requests without a login", Code: "authentication-off"})
	case err != nil:
		answer(w, http.StatusServiceUnavailable, uncheckedUser(err))
	default:
		w.Header().Set("Cache-Control", "no-store")
		answer(w, http.StatusOK, api.Token{Token: token})
	}
}
