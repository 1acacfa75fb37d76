package admin

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// rights answers what the caller, another user, or a ZooKeeper client with some identities may do with an item now.
func (d handlers) rights(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	q, ok := d.query(w, r)
	if !ok {
		return
	}
	about, err := d.readOtherCaller(r.URL.Query(), q.name)
	if q.moment != (moment{}) {
		err = errors.New("only the present permissions are known: leave out rev, at and before")
	}
	if err != nil {
		answerBadRequest(w, err)
		return
	}
	manages := d.cluster.MayManage(caller) == state.OK
	if about != nil && !manages {
		answer(w, http.StatusForbidden, Problem{Error: "only a user with the role root may ask about others", Code: api.CodePermissionDenied})
		return
	}
	var out api.Rights
	code := state.OK
	d.data.Read(func(v state.View) {
		out, code = wireRights(v, &caller, state.RightsQuestion{Name: q.text, Node: q.name.Node(), About: about})
		if manages && code == state.OK {
			out.Roles = wireRoles(v.RolesOf(q.text, q.name.Node()), v.Auth())
		}
	})
	switch code {
	case state.OK:
		answer(w, http.StatusOK, out)
	case state.UserNotFound:
		answer(w, http.StatusNotFound, Problem{
			Error: fmt.Sprintf("there is no user %q: see okapi user list", r.URL.Query().Get("user")),
			Code:  "user-not-found",
		})
	default:
		status, p := d.refusal(code, &q, &caller)
		answer(w, status, p)
	}
}

// readOtherCaller reads the parameters user and identity. It returns nil if there are none. Without a user, the caller
// is a ZooKeeper client, unless the question is about a key: only etcd clients reach those.
func (d handlers) readOtherCaller(values url.Values, name api.Name) (c *command.Caller, err error) {
	user, identities := values.Get("user"), values["identity"]
	switch {
	case user == "" && len(identities) == 0:
		return nil, nil
	case len(identities) > auth.IdentitiesMax:
		return nil, fmt.Errorf("identity: want at most %d", auth.IdentitiesMax)
	case user == "" && name.Node():
		c = &command.Caller{Protocol: command.ZooKeeper}
	default:
		c = &command.Caller{Protocol: command.Etcd, User: user, AuthRevision: math.MaxUint64}
	}
	for _, text := range identities {
		var id command.Identity
		if id.Scheme, id.ID, _ = strings.Cut(text, ":"); !state.IsClientIdentity(id) {
			return nil, errors.New("identity: want digest:NAME without a password, sasl:NAME, ip:ADDRESS or x509:SUBJECT")
		}
		c.Identities = append(c.Identities, id)
		if d.implied != nil {
			c.Identities = append(c.Identities, d.implied(id)...)
		}
	}
	return c, nil
}

// wireRights answers a question in JSON's type. The code is UserNotFound, or one of state.Explain.
func wireRights(v state.View, asker *command.Caller, q state.RightsQuestion) (out api.Rights, _ state.Code) {
	if users := v.Auth(); q.About != nil && q.About.User != "" {
		if users.User(q.About.User) == nil {
			return out, state.UserNotFound
		}
		if !users.Enabled { // Nobody can log in, so access lists do not know the user either.
			q.About.User = ""
		}
	}
	decisions, code := v.Explain(asker, q)
	actions := [...]string{
		state.ActionRead:   "read",
		state.ActionWrite:  "write",
		state.ActionDelete: "delete",
		state.ActionCreate: "create",
		state.ActionAdmin:  "admin",
	}
	refusers := [...]string{state.ByRoles: "roles", state.ByAccessList: "access list", state.ByReservation: "reserved"}
	for _, d := range decisions {
		one := api.Right{Action: actions[d.Action], Allowed: d.Refused == state.ByNothing, Role: d.Role, RefusedBy: refusers[d.Refused]}
		if d.Entry != nil {
			one.Entry = new(wireACL(*d.Entry))
		}
		out.Actions = append(out.Actions, one)
	}
	return out, code
}

// wireRoles converts roles, which are sorted by name, to JSON's type.
func wireRoles(roles []state.RoleAccess, users *state.Auth) (out []api.RoleRight) {
	for _, r := range roles {
		out = append(out, api.RoleRight{Role: r.Role, Read: r.Read, Write: r.Write, Users: []string{}})
	}
	for _, u := range users.Users {
		for _, role := range u.Roles {
			if i, found := slices.BinarySearchFunc(out, role, func(r api.RoleRight, name string) int { return strings.Compare(r.Role, name) }); found {
				out[i].Users = append(out[i].Users, u.Name)
			}
		}
	}
	return out
}
