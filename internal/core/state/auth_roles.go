package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Access is decided here and nowhere else: for commands, for reads, and for the delivery of events. There are two
// rules:
//
//   - Roles: may an etcd user read or write a range of keys? This is checked once for each range that a request names,
//     before the request runs, and in both branches of a txn. Requests about the whole cluster need the role root.
//   - Access lists: may a caller do something to one znode? This is checked when the znode is used, because access
//     lists are part of the state.
//
// The first rule applies to etcd calls, the second to ZooKeeper calls, and both to an etcd call that uses the tree.
// Commands of okapi itself pass.

// access says what a request does with a range of keys.
type access uint8

const (
	accessRead access = 1 << iota
	accessWrite
)

// authorize decides by roles whether the caller of an etcd request may make it at all. While etcd's authentication is
// off, which is the default, everybody may. It is for commands; reads use authorizeRead.
func (m *Machine) authorize(c *command.Caller, req command.Command) Code {
	if !m.auth.Enabled || c.Protocol != command.Etcd {
		return OK
	}
	r, code := m.rightsOf(c)
	if code != OK || r.root {
		return code
	}
	r.steps, r.inApply = &m.steps, true
	return r.request(req)
}

// Authorize says whether the roles of a caller allow a command that another server will execute. An etcd does not
// know the znodes of a lease, so their ACLs count too.
func (v View) Authorize(c *command.Caller, req command.Command) Code {
	code := v.authorizeRead(c, req)
	if revoke, is := req.(*command.LeaseRevoke); is && code == OK {
		return v.mayDeleteNodes(c, revoke.ID)
	}
	return code
}

// authorizeRead is authorize for a request that only reads.
func (v View) authorizeRead(c *command.Caller, req command.Command) Code {
	r, code := v.rightsAt(c)
	if code != OK || r.root {
		return code
	}
	return r.request(req)
}

// rights are the rights of one etcd caller while authentication is on.
type rights struct {
	machine *Machine
	user    *User
	root    bool
	steps   *stepper // divides the walk through the keys of a lease into steps
	// inApply is set if the check is a part of Apply. Otherwise a reader checks, and must write nothing to the machine,
	// not even a clearance: keys and roles can change between its steps.
	inApply bool
}

// rightsOf returns what a caller may do. The code is AuthOld if its user has got another password since it logged in,
// or is gone.
func (m *Machine) rightsOf(c *command.Caller) (rights, Code) {
	if c.User == "" {
		return rights{}, UserEmpty
	}
	u := m.auth.User(c.User)
	switch {
	case u != nil && c.AuthRevision >= u.Since:
		return rights{machine: m, user: u, root: u.Has(rootName)}, OK
	case u == nil && c.AuthRevision >= m.auth.Revision:
		// the caller has a certificate whose name is no user, and so no role
		return rights{machine: m, user: &User{}}, OK
	default:
		return rights{}, AuthOld
	}
}

// request decides about a request of a user without the role root, as etcd's server/etcdserver/apply/auth.go does.
func (r *rights) request(req command.Command) Code {
	switch req := req.(type) {
	case *command.Range:
		return r.keys(accessRead, req.Key, req.End)
	case *command.Put:
		return r.put(req)
	case *command.DeleteRange:
		want := accessWrite
		if req.PrevKV {
			want |= accessRead
		}
		return r.keys(want, req.Key, req.End)
	case *command.Txn:
		return r.txn(req)
	case *command.Edit:
		return r.edit(req)
	case *command.LeaseGrant:
		return OK
	case *command.LeaseRevoke:
		return r.lease(accessWrite, req.ID)
	default:
		return r.needsRoot()
	}
}

// needsRoot returns the refusal of a request that needs the role root.
func (r *rights) needsRoot() Code {
	if r.user.Name == "" {
		return UserNotFound
	}
	return PermissionDenied
}

// put decides about a put. The user must be allowed to write all keys of the lease that the put names: by letting the
// lease expire, it could delete them.
func (r *rights) put(p *command.Put) Code {
	want := accessWrite
	if p.PrevKV {
		want |= accessRead
	}
	if code := r.keys(want, p.Key, ""); code != OK || p.Lease == 0 {
		return code
	}
	code := r.lease(accessWrite, p.Lease)
	if l := r.machine.leases.get(p.Lease); l != nil && code == OK && r.inApply {
		l.cleared = withClearance(l.cleared, r.clearance())
	}
	return code
}

// clearance says that a user may write all keys of a lease, with the users and roles of one revision. The keys of a
// lease may be many, and each put names the lease, so they are not checked every time. A clearance ends when somebody
// else attaches a key that the user may not write. It follows from the state, so it is in no snapshot and no digest.
type clearance struct {
	user     string
	revision uint64 // of Auth, which is never 0
}

func (r *rights) clearance() clearance { return clearance{r.user.Name, r.machine.auth.Revision} }

// clearedMax is how many users a lease remembers. Usually fewer share one.
const clearedMax = 8

func withClearance(list []clearance, c clearance) []clearance {
	switch {
	case slices.Contains(list, c):
		return list
	case len(list) == clearedMax:
		list = nil
	}
	return append(list, c)
}

// stillCleared returns the users that may write all keys of a lease after the present command has attached another one.
func (m *Machine) stillCleared(list []clearance, k *leaseLink) []clearance {
	key := k.name
	if k.node {
		key = m.mount.prefix + k.name
	}
	return slices.DeleteFunc(list, func(c clearance) bool {
		u := m.auth.User(c.user)
		if c.user == m.cmd.caller.User && c.revision == m.auth.Revision {
			return false // this was checked before the command
		}
		r := rights{machine: m, user: u}
		return u == nil || c.revision != m.auth.Revision || r.keys(accessWrite, key, "") != OK
	})
}

// txn checks the compares and both branches, taken or not, as etcd does.
func (r *rights) txn(t *command.Txn) Code {
	for i := range t.Compares {
		if code := r.keys(accessRead, t.Compares[i].Key, t.Compares[i].End); code != OK {
			return code
		}
	}
	for _, branch := range [2][]command.Command{t.Success, t.Failure} {
		for _, op := range branch {
			if code := r.request(op); code != OK {
				return code
			}
		}
	}
	return OK
}

// edit checks each key that an Edit names.
func (r *rights) edit(e *command.Edit) Code {
	for i := range e.Items {
		switch code := r.item(&e.Items[i]); {
		case code != OK && r.inApply:
			return r.machine.refuseItem(i, code)
		case code != OK:
			return code
		}
		r.steps.step(0)
	}
	return OK
}

// item checks the key of one item. For a znode it is the key that the znode has, or would have if the tree had keys. A
// condition on the last change is a compare, which needs the right to read.
func (r *rights) item(it *command.EditItem) Code {
	key, want := it.Name, accessWrite
	if it.If == command.IfUnchanged {
		want |= accessRead
	}
	if it.Node {
		if r.machine.mount.prefix == "" {
			return PermissionDenied // roles name keys, and this tree has none
		}
		key = r.machine.mount.prefix + it.Name
	}
	return r.keys(want, key, "")
}

// lease checks every key that is attached to a lease. A lease that does not exist has none.
func (r *rights) lease(want access, id int64) Code {
	l := r.machine.leases.get(id)
	if l == nil || want == accessWrite && slices.Contains(l.cleared, r.clearance()) {
		return OK
	}
	for key := range l.keys { // in any order: one that is refused refuses all
		if code := r.keys(want, key, ""); code != OK {
			return code
		}
		r.steps.step(0)
	}
	for path := range l.nodes { // in any order, as above
		if !r.machine.hasKey(path) {
			continue
		}
		if code := r.keys(want, r.machine.mount.prefix+path, ""); code != OK {
			return code
		}
		r.steps.step(0)
	}
	return OK
}

// keys decides about the keys [key, end), which are as in command.Range. Some role of the user must permit each of
// them.
func (r *rights) keys(want access, key, end string) Code {
	s := interval(spanOf(key, end))
	if want&accessRead != 0 && !r.covers(s, func(role *Role) []span { return role.read }) ||
		want&accessWrite != 0 && !r.covers(s, func(role *Role) []span { return role.write }) {
		return PermissionDenied
	}
	return OK
}

// covers says whether the permissions of all roles together cover a span. An empty span counts as its first key, as in
// etcd.
func (r *rights) covers(s span, permitted func(*Role) []span) bool {
	for at := s.from; ; {
		furthest := at
		for _, name := range r.user.Roles {
			role := r.machine.auth.Role(name)
			if role == nil {
				continue // root, which need not exist
			}
			switch end, found := spanEndAt(permitted(role), at); {
			case found && end == "":
				return true
			case found:
				furthest = max(furthest, end)
			}
		}
		if furthest == at {
			return false
		}
		if at = furthest; s.to != "" && at >= s.to {
			return true
		}
	}
}

// These checks are not about one request for keys. While etcd's authentication is off, all of them return OK.

// IsLoggedIn says whether the caller has logged in, if it has to.
func (v View) IsLoggedIn(c *command.Caller) Code {
	_, code := v.rightsAt(c)
	return code
}

// MayManage says whether the caller may make requests about the whole cluster.
func (v View) MayManage(c *command.Caller) Code {
	r, code := v.rightsAt(c)
	if code != OK || r.root {
		return code
	}
	return r.needsRoot()
}

// MonitorRole is the role whose users may see the health of the cluster. It needs no permissions.
const MonitorRole = "okapi-monitor"

// MayMonitor says whether the caller may see the health of the cluster.
func (v View) MayMonitor(c *command.Caller) Code {
	r, code := v.rightsAt(c)
	if code != OK || r.root || r.user.Has(MonitorRole) {
		return code
	}
	return r.needsRoot()
}

// MayReadLeases says whether the caller may learn the keys of leases.
func (v View) MayReadLeases(c *command.Caller, ids ...int64) Code {
	return v.mayUseLeases(c, accessRead, ids)
}

// MayRenewLeases says whether the caller may renew leases.
func (v View) MayRenewLeases(c *command.Caller, ids ...int64) Code {
	return v.mayUseLeases(c, accessWrite, ids)
}

// MayLock says whether the roles of the caller let it read and write everything below a znode, or else below a key.
// To wait for a lock there, it must.
func (v View) MayLock(c *command.Caller, name string, node bool) Code {
	r, code := v.rightsAt(c)
	if code != OK || r.root {
		return code
	}
	if node {
		if v.m.mount.prefix == "" { // roles name keys only
			return PermissionDenied
		}
		name = v.m.mount.prefix + name
	}
	name += "/"
	return r.keys(accessRead|accessWrite, name, mountAt(name).end)
}

func (v View) mayUseLeases(c *command.Caller, want access, ids []int64) Code {
	r, code := v.rightsAt(c)
	for i := 0; i < len(ids) && code == OK && !r.root; i++ {
		code = r.lease(want, ids[i])
	}
	return code
}

// rightsAt is rightsOf for a view. A caller that need not log in has the role root.
func (v View) rightsAt(c *command.Caller) (rights, Code) {
	m := v.latest()
	if !m.auth.Enabled || c.Protocol != command.Etcd {
		return rights{root: true}, OK
	}
	r, code := m.rightsOf(c)
	p := v.stepper()
	r.steps = &p
	return r, code
}

// nodeAllows decides by the access list of a znode. A refusal has the code of the caller's protocol.
func (m *Machine) nodeAllows(c *command.Caller, acl *accessList, perm command.Permission) Code {
	switch {
	case c.Protocol == command.Internal || m.aclAllows(c, acl, perm):
		return OK
	case c.Protocol == command.Etcd:
		return PermissionDenied
	default:
		return NoAuth
	}
}
