package model

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// authData has etcd's users and roles.
type authData struct {
	enabled  bool
	revision uint64
	tokenKey [command.TokenKeySize]byte
	users    map[string]user
	roles    map[string]permissions
}

type user struct {
	hash       string
	noPassword bool
	since      uint64
	roles      []string
}

// permissions has the allowed use of key ranges.
type permissions map[[2]string]command.KeyUse

func newAuthData() authData {
	return authData{revision: 1, users: map[string]user{}, roles: map[string]permissions{}}
}

// changeAuth applies a change to a copy of the users and roles, which takes effect at the end of the command. If change
// returns an error code, nothing changes.
func (m *Model) changeAuth(change func(p *authData) state.Code) state.Code {
	next := m.authData
	next.users, next.roles = maps.Clone(next.users), maps.Clone(next.roles)
	code := change(&next)
	if code == state.OK {
		m.current.atEnd = append(m.current.atEnd, func() { m.authData = next })
	}
	return code
}

func (m *Model) setAuth(c *command.SetAuth) state.Code {
	return m.changeAuth(func(p *authData) state.Code {
		if c.Enabled == p.enabled {
			return state.OK
		}
		p.enabled = c.Enabled
		if !c.Enabled {
			p.revision++
			return state.OK
		}
		p.tokenKey = c.TokenKey
		root, exists := p.users["root"]
		if !exists {
			return state.NoRootUser
		}
		if !slices.Contains(root.roles, "root") {
			return state.NoRootRole
		}
		return state.OK
	})
}

func (m *Model) changeUser(c *command.ChangeUser) state.Code {
	return m.changeAuth(func(p *authData) state.Code {
		u, exists := p.users[c.Name]
		vital := p.enabled && c.Name == "root"
		p.revision++
		switch {
		case c.Action == command.AddUser && c.Name == "":
			return state.UserEmpty
		case c.Action == command.AddUser && exists:
			return state.UserExists
		case c.Action == command.AddUser:
			u = user{hash: c.PasswordHash, noPassword: c.NoPassword, since: p.revision}
			if c.NoPassword {
				u.hash = ""
			}
		case vital && c.Action == command.DeleteUser, vital && c.Action == command.RevokeRole && c.Role == "root":
			return state.InvalidAuthChange
		case !exists:
			return state.UserNotFound
		case c.Action == command.DeleteUser:
			delete(p.users, c.Name)
			return state.OK
		case c.Action == command.SetPassword && !u.noPassword:
			u.hash, u.since = c.PasswordHash, p.revision
		case c.Action == command.SetPassword:
		case c.Action == command.GrantRole:
			if _, known := p.roles[c.Role]; !known && c.Role != "root" {
				return state.RoleNotFound
			}
			if slices.Contains(u.roles, c.Role) {
				p.revision--
				return state.OK
			}
			u.roles = slices.Sorted(slices.Values(append([]string{c.Role}, u.roles...)))
		case c.Action == command.RevokeRole:
			if !slices.Contains(u.roles, c.Role) {
				return state.RoleNotGranted
			}
			u.roles = without(u.roles, c.Role)
		default:
			return state.InvalidAuthChange
		}
		p.users[c.Name] = u
		return state.OK
	})
}

// without returns a list of names without one of them.
func without(names []string, name string) (out []string) {
	for _, n := range names {
		if n != name {
			out = append(out, n)
		}
	}
	return out
}

func (m *Model) changeRole(c *command.ChangeRole) state.Code {
	return m.changeAuth(func(p *authData) state.Code {
		granted, exists := p.roles[c.Name]
		granted = maps.Clone(granted)
		at := [2]string{c.Key, c.End}
		p.revision++
		switch c.Action {
		case command.AddRole:
			if c.Name == "" {
				return state.RoleEmpty
			}
			if exists {
				return state.RoleExists
			}
			granted = permissions{}
		case command.DeleteRole:
			if p.enabled && c.Name == "root" {
				return state.InvalidAuthChange
			}
			if !exists {
				return state.RoleNotFound
			}
			delete(p.roles, c.Name)
			for name, u := range p.users {
				u.roles = without(u.roles, c.Name)
				p.users[name] = u
			}
			return state.OK
		case command.GrantPermission:
			if c.Key == "" || c.End != "" && c.End != "\x00" && c.End <= c.Key {
				return state.InvalidAuthChange
			}
			if !exists {
				return state.RoleNotFound
			}
			granted[at] = c.Use
		case command.RevokePermission:
			if !exists {
				return state.RoleNotFound
			}
			if _, is := granted[at]; !is {
				return state.PermissionNotGranted
			}
			delete(granted, at)
		default:
			if exists {
				return state.InvalidAuthChange
			}
			return state.RoleNotFound
		}
		p.roles[c.Name] = granted
		return state.OK
	})
}

// need is a range of keys that a request reads or writes.
type need struct {
	key, end string
	use      command.KeyUse
}

// needs returns the permissions that a request of etcd's API needs. managing says that the request is about the
// cluster, which needs the role root.
func (m *Model) needs(req command.Command) (list []need, managing bool) {
	switch req := req.(type) {
	case *command.Range:
		return []need{{req.Key, req.End, command.UseRead}}, false
	case *command.Put:
		list = append(m.leaseNeeds(req.Lease, command.UseWrite), need{req.Key, "", command.UseWrite})
		if req.PrevKV {
			list = append(list, need{req.Key, "", command.UseRead})
		}
		return list, false
	case *command.DeleteRange:
		list = []need{{req.Key, req.End, command.UseWrite}}
		if req.PrevKV {
			list = append(list, need{req.Key, req.End, command.UseRead})
		}
		return list, false
	case *command.Txn:
		for _, c := range req.Compares {
			list = append(list, need{c.Key, c.End, command.UseRead})
		}
		for _, op := range slices.Concat(req.Success, req.Failure) {
			more, _ := m.needs(op)
			list = append(list, more...)
		}
		return list, false
	case *command.Edit:
		for _, it := range req.Items {
			list = append(list, need{m.keyOf(it), "", command.UseWrite})
			if it.If == command.IfUnchanged {
				list = append(list, need{m.keyOf(it), "", command.UseRead})
			}
		}
		return list, false
	case *command.LeaseGrant:
		return nil, false
	case *command.LeaseRevoke:
		return m.leaseNeeds(req.ID, command.UseWrite), false
	default:
		return nil, true
	}
}

func (m *Model) leaseNeeds(id int64, use command.KeyUse) (list []need) {
	for _, key := range m.LeaseKeys(id) {
		list = append(list, need{key, "", use})
	}
	return list
}

// caller checks who an etcd caller is. root says whether it has the role root.
func (p *authData) caller(c *command.Caller) (u user, root bool, code state.Code) {
	if !p.enabled || c.Protocol != command.Etcd {
		return u, true, state.OK
	}
	u, exists := p.users[c.User]
	switch {
	case c.User == "":
		return u, false, state.UserEmpty
	case !exists && c.AuthRevision >= p.revision:
		return u, false, state.OK
	case !exists || c.AuthRevision < u.since:
		return u, false, state.AuthOld
	}
	return u, slices.Contains(u.roles, "root"), state.OK
}

// authorize decides whether a caller of etcd's API may make a request.
func (m *Model) authorize(c *command.Caller, req command.Command) state.Code {
	list, managing := m.needs(req)
	return m.authData.decide(c, list, managing)
}

func (p *authData) decide(c *command.Caller, list []need, managing bool) state.Code {
	u, root, code := p.caller(c)
	if code != state.OK || root {
		return code
	}
	if _, exists := p.users[c.User]; managing && !exists {
		return state.UserNotFound
	}
	if managing || slices.ContainsFunc(list, func(n need) bool { return !p.permitted(&u, n) }) {
		return state.PermissionDenied
	}
	return state.OK
}

// permitted returns whether the roles of a user allow all keys of a range. The result can change only where a
// permission begins or ends. So it is enough to check these keys and the first one.
func (p *authData) permitted(u *user, n need) bool {
	var granted [][2]string
	for _, role := range u.roles {
		for keys, use := range p.roles[role] {
			if use == n.use || use == command.UseReadWrite {
				granted = append(granted, keys)
			}
		}
	}
	points := []string{n.key}
	for _, g := range granted {
		behind := g[1]
		if behind == "" {
			behind = g[0] + "\x00"
		}
		for _, at := range []string{g[0], behind} {
			if n.end != "" && inRange(at, n.key, n.end) {
				points = append(points, at)
			}
		}
	}
	for _, at := range points {
		if !slices.ContainsFunc(granted, func(g [2]string) bool { return inRange(at, g[0], g[1]) }) {
			return false
		}
	}
	return true
}

// Rights has the users and roles at one point in time. Later changes of the model do not affect it.
type Rights struct{ authData authData }

// Rights returns the current users and roles.
func (m *Model) Rights() Rights { return Rights{m.authData} }

// MayRead decides whether an etcd caller may read or watch the keys [key, end), which are as in command.Range.
func (r *Rights) MayRead(c *command.Caller, key, end string) state.Code {
	return r.authData.decide(c, []need{{key, end, command.UseRead}}, false)
}

// MayWrite decides whether an etcd caller may write all of these keys. Without keys, it only checks that the caller is
// logged in.
func (r *Rights) MayWrite(c *command.Caller, keys ...string) state.Code {
	var list []need
	for _, key := range keys {
		list = append(list, need{key, "", command.UseWrite})
	}
	return r.authData.decide(c, list, false)
}

// Auth returns the current users and roles.
func (m *Model) Auth() *state.Auth {
	r := m.Rights()
	return r.Auth()
}

// Auth returns the users and roles as a value of package state.
func (r *Rights) Auth() *state.Auth {
	p := &r.authData
	out := &state.Auth{Enabled: p.enabled, Revision: p.revision, TokenKey: p.tokenKey}
	for _, name := range slices.Sorted(maps.Keys(p.users)) {
		u := p.users[name]
		out.Users = append(out.Users, state.User{Name: name, PasswordHash: u.hash, NoPassword: u.noPassword, Roles: u.roles, Since: u.since})
	}
	for _, name := range slices.Sorted(maps.Keys(p.roles)) {
		r := state.Role{Name: name}
		for keys, use := range p.roles[name] {
			r.Permissions = append(r.Permissions, state.Permission{Key: keys[0], End: keys[1], Use: use})
		}
		slices.SortFunc(r.Permissions, func(a, b state.Permission) int { return slices.Compare([]string{a.Key, a.End}, []string{b.Key, b.End}) })
		out.Roles = append(out.Roles, r)
	}
	return out
}
