package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Auth has the users and roles of etcd's API. It is replaced and never changed: do not change it, nor anything that it
// refers to.
type Auth struct {
	// Enabled says that etcd clients must log in. While it is off, everybody may do everything.
	Enabled bool
	// Revision is 1 in a new cluster. It moves with each change of a user or role, and when authentication is turned
	// off.
	Revision uint64
	// TokenKey signs tokens. There is another one each time authentication is turned on.
	TokenKey [command.TokenKeySize]byte
	// Users and Roles are sorted by name.
	Users []User
	Roles []Role

	digest uint64
	bytes  int // size of users and roles together
}

// rightsMax is how large users and roles may be together when one of them grows, in bytes, from feature level 5 on. No
// quota counts them, and each change goes through all of them. With names as long as a request may be, a few hundred
// small changes would block all clients.
const rightsMax = 4 << 20

// rightBytes is counted for each user, role and permission, in addition to its texts.
const rightBytes = 64

// User is a user of etcd's API.
type User struct {
	Name string
	// PasswordHash is the bcrypt hash of the password. An empty one fits no password.
	PasswordHash string
	// NoPassword says that the user has no password and can get none.
	NoPassword bool
	// Roles are the names of the user's roles, sorted.
	Roles []string
	// Since is the revision at which the user got the password. Earlier logins are no longer valid.
	Since uint64
}

// Role is a set of permissions.
type Role struct {
	Name string
	// Permissions are sorted by Key and End.
	Permissions []Permission

	read, write []span // the keys that they permit; see join
}

// Permission lets a role use the keys [Key, End), which are as in command.Range.
type Permission struct {
	Key, End string
	Use      command.KeyUse
}

// rootName is the name of a user and of a role. Without the user root, authentication cannot be turned on. The role
// root passes every check.
const rootName = "root"

// Auth returns the present users and roles.
func (v View) Auth() *Auth { return v.m.auth }

// newAuth returns the Auth of a new cluster.
func newAuth() *Auth { return &Auth{Revision: 1} }

// User returns a user; nil if there is none of that name.
func (a *Auth) User(name string) *User {
	i, known := slices.BinarySearchFunc(a.Users, name, func(u User, name string) int { return cmp.Compare(u.Name, name) })
	if !known {
		return nil
	}
	return &a.Users[i]
}

// Role returns a role; nil if there is none of that name.
func (a *Auth) Role(name string) *Role {
	i, known := slices.BinarySearchFunc(a.Roles, name, func(r Role, name string) int { return cmp.Compare(r.Name, name) })
	if !known {
		return nil
	}
	return &a.Roles[i]
}

// Has says whether the user has a role.
func (u *User) Has(role string) bool {
	_, has := slices.BinarySearch(u.Roles, role)
	return has
}

// next returns a copy of a with the next revision, for a change.
func (a *Auth) next() *Auth {
	n := *a
	n.Revision++
	return &n
}

// with returns a copy in which u replaces the user of that name, or is added.
func (a *Auth) with(u User) *Auth {
	n := a.next()
	n.Users = replaceOrInsert(a.Users, u, func(x, y User) int { return cmp.Compare(x.Name, y.Name) })
	return n
}

// withRole is with for a role.
func (a *Auth) withRole(r Role) *Auth {
	r.read, r.write = join(r.Permissions, command.UseRead), join(r.Permissions, command.UseWrite)
	n := a.next()
	n.Roles = replaceOrInsert(a.Roles, r, func(x, y Role) int { return cmp.Compare(x.Name, y.Name) })
	return n
}

// replaceOrInsert returns a copy of a sorted list with x in it. If an element is equal to x, x replaces it.
func replaceOrInsert[T any](list []T, x T, compare func(x, y T) int) []T {
	i, found := slices.BinarySearchFunc(list, x, compare)
	if found {
		list = slices.Clone(list)
		list[i] = x
		return list
	}
	return slices.Insert(slices.Clone(list), i, x)
}

// setAuth turns authentication on or off, as etcd's authStore.AuthEnable and AuthDisable do (server/auth/store.go,
// where the rules of the other changes are too).
func (m *Machine) setAuth(c *command.SetAuth) (Code, any) {
	a := m.auth
	root := a.User(rootName)
	switch {
	case c.Enabled == a.Enabled:
		return OK, nil
	case !c.Enabled:
		n := a.next()
		n.Enabled = false
		m.auth = n.withSums()
	case root == nil:
		return NoRootUser, nil
	case !root.Has(rootName):
		return NoRootRole, nil
	default:
		n := *a
		n.Enabled, n.TokenKey = true, c.TokenKey
		m.auth = n.withSums()
	}
	return OK, nil
}

// changeUser changes a user.
func (m *Machine) changeUser(c *command.ChangeUser) (Code, any) {
	next, code := m.auth.changeUser(c)
	return m.replaceAuth(next, code), nil
}

// replaceAuth makes next, the result of a change, the present users and roles, unless they are too large.
func (m *Machine) replaceAuth(next *Auth, code Code) Code {
	if next == m.auth {
		return code
	}
	next.withSums()
	m.steps.count(next.bytes)
	if next.bytes > max(rightsMax, m.auth.bytes) && m.level >= command.LevelDeclarations {
		return TooManyRights
	}
	m.auth = next
	return code
}

func (a *Auth) changeUser(c *command.ChangeUser) (*Auth, Code) {
	if c.Action == command.AddUser {
		return a.addUser(c)
	}
	kept := a.Enabled && c.Name == rootName // root must stay able to turn authentication off
	if kept && (c.Action == command.DeleteUser || c.Action == command.RevokeRole && c.Role == rootName) {
		return a, InvalidAuthChange
	}
	old := a.User(c.Name)
	if old == nil {
		return a, UserNotFound
	}
	u := *old
	switch c.Action {
	case command.DeleteUser:
		n := a.next()
		n.Users = slices.DeleteFunc(slices.Clone(a.Users), func(u User) bool { return u.Name == c.Name })
		return n, OK
	case command.SetPassword:
		if !u.NoPassword {
			u.PasswordHash, u.Since = strings.Clone(c.PasswordHash), a.Revision+1
		}
	case command.GrantRole:
		switch {
		case c.Role != rootName && a.Role(c.Role) == nil:
			return a, RoleNotFound
		case u.Has(c.Role):
			return a, OK
		}
		u.Roles = replaceOrInsert(u.Roles, strings.Clone(c.Role), cmp.Compare[string])
	case command.RevokeRole:
		if !u.Has(c.Role) {
			return a, RoleNotGranted
		}
		u.Roles = without(u.Roles, c.Role)
	default:
		return a, InvalidAuthChange
	}
	return a.with(u), OK
}

func (a *Auth) addUser(c *command.ChangeUser) (*Auth, Code) {
	switch {
	case c.Name == "":
		return a, UserEmpty
	case a.User(c.Name) != nil:
		return a, UserExists
	}
	u := User{Name: strings.Clone(c.Name), NoPassword: c.NoPassword, Since: a.Revision + 1}
	if !c.NoPassword {
		u.PasswordHash = strings.Clone(c.PasswordHash)
	}
	return a.with(u), OK
}

// without returns a copy of a list of names without one of them.
func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == name })
}

// changeRole changes a role.
func (m *Machine) changeRole(c *command.ChangeRole) (Code, any) {
	next, code := m.auth.changeRole(c)
	return m.replaceAuth(next, code), nil
}

func (a *Auth) changeRole(c *command.ChangeRole) (*Auth, Code) {
	old := a.Role(c.Name)
	switch {
	case c.Action == command.AddRole && c.Name == "":
		return a, RoleEmpty
	case c.Action == command.AddRole && old != nil:
		return a, RoleExists
	case c.Action == command.AddRole:
		return a.withRole(Role{Name: strings.Clone(c.Name)}), OK
	case c.Action == command.DeleteRole && a.Enabled && c.Name == rootName,
		c.Action == command.GrantPermission && !validPermission(c.Key, c.End):
		return a, InvalidAuthChange
	case old == nil:
		return a, RoleNotFound
	}
	r, p := *old, Permission{Key: strings.Clone(c.Key), End: strings.Clone(c.End), Use: c.Use}
	switch c.Action {
	case command.DeleteRole:
		return a.withoutRole(c.Name), OK
	case command.GrantPermission:
		r.Permissions = replaceOrInsert(r.Permissions, p, comparePermissions)
	case command.RevokePermission:
		i, granted := slices.BinarySearchFunc(r.Permissions, p, comparePermissions)
		if !granted {
			return a, PermissionNotGranted
		}
		r.Permissions = slices.Delete(slices.Clone(r.Permissions), i, i+1)
	default:
		return a, InvalidAuthChange
	}
	return a.withRole(r), OK
}

// withoutRole removes a role, and takes it from all users.
func (a *Auth) withoutRole(name string) *Auth {
	n := a.next()
	n.Roles = slices.DeleteFunc(slices.Clone(a.Roles), func(r Role) bool { return r.Name == name })
	n.Users = slices.Clone(a.Users)
	for i := range n.Users {
		if u := &n.Users[i]; u.Has(name) {
			u.Roles = without(u.Roles, name)
		}
	}
	return n
}

// validPermission says whether a permission may name these keys. The range must not be empty, nor go backwards.
func validPermission(key, end string) bool {
	return key != "" && (end == "" || end == fromKey || key < end)
}

func comparePermissions(a, b Permission) int {
	return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.End, b.End))
}

// join returns the keys that permissions let a role read, or write. The spans are in order, and there is a gap between
// any two.
func join(permissions []Permission, use command.KeyUse) []span {
	var out []span
	for _, p := range permissions { // by their first keys
		if p.Use != use && p.Use != command.UseReadWrite {
			continue
		}
		s := interval(spanOf(p.Key, p.End))
		if n := len(out); n > 0 && (out[n-1].to == "" || s.from <= out[n-1].to) {
			if last := &out[n-1]; last.to != "" && (s.to == "" || s.to > last.to) {
				last.to = s.to
			}
			continue
		}
		out = append(out, s)
	}
	return out
}

// interval returns the span of a single key as one with an end.
func interval(s span) span {
	if s.single {
		return span{from: s.from, to: s.from + "\x00"}
	}
	return s
}

// spanEndAt returns the end of the span that has a key, in a list made by join. found is false if none has it.
func spanEndAt(spans []span, key string) (end string, found bool) {
	i, exact := slices.BinarySearchFunc(spans, key, func(s span, key string) int { return cmp.Compare(s.from, key) })
	if !exact {
		i--
	}
	if i < 0 || spans[i].beyond(key) {
		return "", false
	}
	return spans[i].to, true
}

// withSums computes the digest and the size of a, and returns a. In a new cluster the digest is 0, as it was before
// there were users.
func (a *Auth) withSums() *Auth {
	s := newSum(sumAuth).pair(flag(a.Enabled), a.Revision).pair(uint64(len(a.Users)), uint64(len(a.Roles)))
	s = fold(s, a.TokenKey[:])
	a.bytes = 0
	for i := range a.Users {
		u := &a.Users[i]
		a.bytes += rightBytes + len(u.Name) + len(u.PasswordHash)
		s = fold(fold(s.pair(flag(u.NoPassword), u.Since).pair(uint64(len(u.Roles)), 0), u.Name), u.PasswordHash)
		for _, r := range u.Roles {
			s = fold(s, r)
			a.bytes += rightBytes + len(r)
		}
	}
	for i := range a.Roles {
		r := &a.Roles[i]
		a.bytes += rightBytes + len(r.Name)
		s = fold(s.pair(uint64(len(r.Permissions)), 0), r.Name)
		for _, p := range r.Permissions {
			a.bytes += rightBytes + len(p.Key) + len(p.End)
			s = fold(fold(s.ints(int64(p.Use), 0), p.Key), p.End)
		}
	}
	a.digest = uint64(s)
	return a
}

func (e *encoder) auth(a *Auth) {
	e.bool(a.Enabled)
	e.uint(a.Revision)
	e.b = append(e.b, a.TokenKey[:]...)
	e.uint(uint64(len(a.Users)))
	for i := range a.Users {
		u := &a.Users[i]
		e.string(u.Name)
		e.string(u.PasswordHash)
		e.bool(u.NoPassword)
		e.texts(u.Roles)
		e.uint(u.Since)
	}
	e.uint(uint64(len(a.Roles)))
	for i := range a.Roles {
		r := &a.Roles[i]
		e.string(r.Name)
		e.uint(uint64(len(r.Permissions)))
		for _, p := range r.Permissions {
			e.string(p.Key)
			e.string(p.End)
			e.ints(int64(p.Use))
		}
	}
}

func (d *decoder) auth() *Auth {
	a := &Auth{Enabled: d.bool(), Revision: d.uint()}
	if len(d.b) < len(a.TokenKey) {
		d.fail()
		return a
	}
	d.b = d.b[copy(a.TokenKey[:], d.b):]
	for range d.count() {
		u := User{Name: d.string(), PasswordHash: d.string(), NoPassword: d.bool(), Roles: d.texts(), Since: d.uint()}
		a.Users = append(a.Users, u)
	}
	for range d.count() {
		r := Role{Name: d.string()}
		for range d.count() {
			r.Permissions = append(r.Permissions, Permission{Key: d.string(), End: d.string(), Use: command.KeyUse(d.int32())})
		}
		r.read, r.write = join(r.Permissions, command.UseRead), join(r.Permissions, command.UseWrite)
		a.Roles = append(a.Roles, r)
	}
	if a.Revision == newAuth().Revision {
		return newAuth() // its digest is 0
	}
	return a.withSums()
}
