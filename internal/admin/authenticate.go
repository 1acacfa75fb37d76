package admin

import (
	"context"
	"errors"
	"net/http"
	"path"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// serve answers a request of a known caller.
type serve func(w http.ResponseWriter, r *http.Request, caller command.Caller)

// forManagers lets only callers use a handler that may manage the cluster.
func (d handlers) forManagers(inside serve) http.HandlerFunc {
	return d.admitted(d.cluster.MayManage, "root", inside)
}

// forMonitors lets only callers use a handler that may see the health of the cluster.
func (d handlers) forMonitors(inside serve) http.HandlerFunc {
	return d.admitted(d.mayMonitor, "root or "+state.MonitorRole, inside)
}

// forAnyCaller lets all callers use a handler that have logged in, if authentication is on. The handler checks what
// they may see and do.
func (d handlers) forAnyCaller(inside serve) http.HandlerFunc {
	return d.admitted(func(caller command.Caller) (code state.Code) {
		d.data.Read(func(v state.View) { code = v.IsLoggedIn(&caller) })
		return code
	}, "", inside)
}

// forEverybody lets all callers use a handler, and does not identify them.
func forEverybody(inside serve) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { inside(w, r, command.Caller{Protocol: command.Etcd}) }
}

// admitted lets the callers use a handler that may allows. Others are told which role they need.
func (d handlers) admitted(may func(caller command.Caller) state.Code, role string, inside serve) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		caller, err := d.identify(r)
		var refusal error
		switch code := may(caller); {
		case errors.Is(err, auth.ErrToken), errors.Is(err, auth.ErrPassword):
			refusal = err
		case err != nil:
			answer(w, http.StatusServiceUnavailable, uncheckedUser(err))
			return
		case code == state.OK:
			if r.Method == http.MethodGet {
				_ = r.Body.Close() // Otherwise the answer would wait for a body that was announced and may never come.
			}
			inside(w, r, caller)
			begin(w) // This is for what is sent when the handler returns, such as the last lines or an empty answer.
			return
		case code == state.PermissionDenied:
			d.noteRefusal(r, caller, errors.New(code.String()))
			answer(w, http.StatusForbidden, Problem{Error: "only a user with the role " + role + " may do this", Code: api.CodePermissionDenied})
			return
		default:
			refusal = errors.New("authentication is on")
		}
		d.noteRefusal(r, caller, refusal)
		answerUnauthenticated(w, r, refusal.Error()+": give --user name:password")
	}
}

// answerUnauthenticated answers a request that needs a login. A script that sends X-Requested-With gets no challenge,
// because its browser would open a dialog for the password.
func answerUnauthenticated(w http.ResponseWriter, r *http.Request, text string) {
	if len(r.Header.Values("X-Requested-With")) == 0 {
		w.Header().Set("WWW-Authenticate", `Basic realm="okapi"`)
	}
	answer(w, http.StatusUnauthorized, Problem{Error: text, Code: api.CodeUnauthenticated})
}

// uncheckedUser returns the problem for a password or token that could not be checked.
func uncheckedUser(err error) Problem {
	return Problem{Error: "the user could not be checked in time (" + err.Error() + "): try again", Code: api.CodeTimeout}
}

// noteRefusal records a refused change in the audit log. Its operation is the name of the request, or one of
// moveLeader, register and deregister.
func (d handlers) noteRefusal(r *http.Request, caller command.Caller, why error) {
	operation := path.Base(r.URL.Path)
	if operation == "leader" {
		operation = "moveLeader"
	}
	switch r.Method {
	case http.MethodPost:
		d.audit(caller, why, "operation", operation)
	case http.MethodPut:
		d.audit(caller, why, "operation", "register")
	case http.MethodDelete:
		d.audit(caller, why, "operation", "deregister")
	}
}

// identify returns the caller of a request: the user, if authentication is on, and the identities for the access lists
// of znodes.
func (d handlers) identify(r *http.Request) (command.Caller, error) {
	if d.servesPeers {
		return forwardedCaller(r)
	}
	if d.open {
		return socketCaller(r), nil
	}
	caller, err := d.user(r)
	caller = d.authenticator.WithOrigin(auth.Origin(r.RemoteAddr), caller)
	caller.Connection = r.RemoteAddr
	for _, line := range r.Header.Values(api.AccessHeader) {
		if proof, is := strings.CutPrefix(line, "digest "); is {
			// Identities beyond the limit do not count.
			caller.Identities, _ = d.digests.Prove(caller.Identities, proof)
		}
	}
	return caller, err
}

// user returns the user that sent a request. Without authentication, there may be none.
func (d handlers) user(r *http.Request) (command.Caller, error) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	if name, password, given := r.BasicAuth(); given {
		caller, err := d.authenticator.Login(ctx, name, password)
		if errors.Is(err, auth.ErrNoPassword) {
			err = auth.ErrPassword
		}
		return caller, err
	}
	return d.authenticator.Caller(ctx, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
}
