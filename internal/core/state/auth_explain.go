package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// This file answers the question what a caller may do with an item. It has no rules of its own: it asks the functions
// that decide about requests.

// Action is something that a caller does with an item.
type Action uint8

// The actions. Only a znode has the last two.
const (
	ActionRead Action = iota
	ActionWrite
	ActionDelete
	ActionCreate // of a child with any name
	ActionAdmin  // a change of the access list
)

// Refuser is what refuses an action.
type Refuser uint8

// The refusers. ByReservation is for the removal of the root znode.
const (
	ByNothing Refuser = iota
	ByRoles
	ByAccessList
	ByReservation
)

// Decision says whether an action is allowed, and why.
type Decision struct {
	Action  Action
	Refused Refuser
	// Role is a role of the caller that allows the action by itself, and Entry an entry of an access list that does.
	// Entry has no hash of a password. They are empty if the action is refused, or allowed in another way.
	Role  string
	Entry *command.ACL
}

// RightsQuestion asks what a caller may do with a znode or key.
type RightsQuestion struct {
	Name string
	Node bool
	// About is the caller that the question is about; nil for the one that asks. An identity digest:name without a hash
	// stands for a caller that knows the passwords which the access lists have for that name.
	About *command.Caller
}

// Explain answers a question of a caller, with a Decision for each action. A key need not exist. Codes are those of
// IsLoggedIn and Browser.Item. To ask about another caller, the one that asks must manage the cluster and be allowed to
// read the item.
func (v View) Explain(asker *command.Caller, q RightsQuestion) ([]Decision, Code) {
	e := explanation{m: v.m, asker: asker, caller: cmp.Or(q.About, asker), name: q.Name, node: q.Node}
	if !e.node && v.m.inTree(e.name) {
		e.name, e.node = e.name[len(v.m.mount.prefix):], true
	}
	if q.About != nil {
		if code := v.MayManage(asker); code != OK {
			return nil, code
		}
		if _, code := Browse(v, asker).Item(e.name, e.node); code != OK && code != KeyNotFound {
			return nil, code
		}
	}
	r, code := v.rightsAt(e.caller)
	if code != OK && code != UserEmpty {
		return nil, code
	}
	all := []Decision{{Action: ActionRead}, {Action: ActionWrite}, {Action: ActionDelete}}
	if e.node {
		all = append(all, Decision{Action: ActionCreate}, Decision{Action: ActionAdmin})
	}
	for i := range all {
		d := &all[i]
		if code != OK || !r.root && r.action(d.Action, e.name, e.node) != OK {
			d.Refused = ByRoles
			continue // The caller does not learn whether the znode exists.
		}
		if e.node && v.m.node(e.name) == nil {
			return nil, NoNode
		}
		if e.node {
			d.Refused, d.Entry = e.byAccessList(d.Action)
		}
		if d.Refused == ByNothing && r.user != nil {
			d.Role = e.firstRole(r.user, d.Action)
		}
	}
	return all, OK
}

// explanation is one call of Explain.
type explanation struct {
	m             *Machine
	asker, caller *command.Caller
	name          string
	node          bool
}

// byAccessList decides about an action with an existing znode.
func (e *explanation) byAccessList(a Action) (Refuser, *command.ACL) {
	path := e.name
	if a == ActionDelete {
		if path == rootPath {
			return ByReservation, nil
		}
		path = ParentOf(path)
	}
	acl := e.m.node(path).acl
	perm := [...]command.Permission{
		ActionRead:   command.PermRead,
		ActionWrite:  command.PermWrite,
		ActionDelete: command.PermDelete,
		ActionCreate: command.PermCreate,
		ActionAdmin:  command.PermAdmin,
	}[a]
	c := e.caller
	if c != e.asker {
		c = withPasswords(c, acl.entries)
	}
	if e.m.nodeAllows(c, acl, perm) != OK {
		return ByAccessList, nil
	}
	i := slices.IndexFunc(acl.entries, func(entry command.ACL) bool { return entry.Perms&perm != 0 && matches(c, &entry, e.m.level) })
	if i < 0 || e.caller != e.asker && e.m.nodeAllows(e.asker, acl, command.PermRead) != OK {
		return ByNothing, nil
	}
	return ByNothing, &maskDigests(acl.entries[i : i+1])[0]
}

// withPasswords returns a caller that also has the digests which a list has for the names of its digests.
func withPasswords(c *command.Caller, list []command.ACL) *command.Caller {
	out := *c
	out.Identities = slices.Clone(c.Identities)
	for _, entry := range list {
		name, _, _ := strings.Cut(entry.ID, ":")
		if entry.Scheme == schemeDigest && slices.Contains(c.Identities, command.Identity{Scheme: schemeDigest, ID: name}) {
			out.Identities = append(out.Identities, command.Identity{Scheme: schemeDigest, ID: entry.ID})
		}
	}
	return &out
}

// firstRole returns a role of a user that allows an action by itself, or the empty text.
func (e *explanation) firstRole(u *User, a Action) string {
	for _, role := range u.Roles {
		if e.m.roleAllows(role, a, e.name, e.node) {
			return role
		}
	}
	return ""
}

// RoleAccess says what a role allows for an item.
type RoleAccess struct {
	Role        string
	Read, Write bool
}

// RolesOf returns the roles that allow reading or writing a znode or key, by name. It calls Yield between steps.
func (v View) RolesOf(name string, node bool) (all []RoleAccess) {
	p := v.stepper()
	for _, role := range v.m.auth.Roles {
		if one := (RoleAccess{role.Name, v.m.roleAllows(role.Name, ActionRead, name, node), v.m.roleAllows(role.Name, ActionWrite, name, node)}); one.Read ||
			one.Write {
			all = append(all, one)
		}
		p.step(0)
	}
	return all
}

// roleAllows says whether the roles of a user with only this one allow an action.
func (m *Machine) roleAllows(role string, a Action, name string, node bool) bool {
	r := rights{machine: m, user: &User{Roles: []string{role}}}
	return role == rootName || r.action(a, name, node) == OK
}

// action decides by roles about an action of a user without the role root.
func (r *rights) action(a Action, name string, node bool) Code {
	switch a {
	case ActionRead:
		return r.names(accessRead, name, "", node)
	case ActionCreate:
		below := (&Subtree{Name: name}).prefix()
		return r.names(accessWrite, below, mountAt(below).end, node)
	default:
		return r.item(&command.EditItem{Name: name, Node: node})
	}
}

// IsClientIdentity says whether a ZooKeeper client can have an identity. A digest is a name without a hash.
func IsClientIdentity(id command.Identity) bool {
	switch id.Scheme {
	case schemeDigest:
		return id.ID != "" && !strings.Contains(id.ID, ":")
	case schemeIP:
		_, ok := parseAddress(id.ID)
		return ok
	}
	return authenticated(id.Scheme) && id.ID != "" && validIdentity(id.Scheme, id.ID)
}
