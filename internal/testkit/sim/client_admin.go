package sim

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// administrator is etcd's user root. It creates the users and roles that clients need, takes them away again, changes
// passwords, and turns authentication on and off while faults go on. At the end authentication is off, so that the last
// checks need no login. It has its own random source, as watchers have.
type administrator struct {
	world *World
	login *login
	rng   *rand.Rand
}

// etcdRoles are the roles that clients need, each for some keys.
var etcdRoles = []state.Role{
	{Name: "plain", Permissions: []state.Permission{{Key: "k", End: "o", Use: command.UseReadWrite}}},
	{Name: "tree", Permissions: []state.Permission{{Key: "/zk/", End: "/zk0", Use: command.UseReadWrite}}},
}

func newAdministrator(w *World) *administrator {
	return &administrator{world: w, login: newLogin(w, "root"), rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x726f6f74))}
}

// begin starts the administrator, if this run has users.
func (a *administrator) begin() {
	if a.login != nil {
		a.world.after(0, a.work)
	}
}

// work makes one change now and then.
func (a *administrator) work() {
	w := a.world
	if w.now > w.cfg.FaultTime+w.cfg.HealTime-6*second {
		return
	}
	w.after(50*millisecond+a.rng.Int64N(second/4), func() { w.afterQuiet(a.work) })
	n := w.nodes[a.rng.IntN(len(w.nodes))]
	if !n.up || !n.serving || n.pausedUntil > w.now {
		return
	}
	next := a.next(n.store.Users())
	if next == nil {
		return
	}
	a.login.callAt(n, func(who command.Caller, err error) {
		if err != nil {
			return
		}
		a.hash(n, next)
		n.propose(who, next, func(r state.Result, err error) {
			w.note("n%d is asked for %T %+v by %q: %v %v", n.id, next, next, who.User, r.Code, err)
			if err == nil {
				a.login.sawCode(r.Code)
				w.check.rights.count(&who, r.Code)
			}
		})
	})
}

// next returns the next change: something that is missing, or a random change; nil for none.
func (a *administrator) next(users *state.Auth) command.Command {
	w := a.world
	if w.now > w.cfg.FaultTime+5*second {
		return &command.SetAuth{}
	}
	if missing := a.missing(users); missing != nil && a.rng.IntN(3) > 0 {
		return missing
	}
	if a.rng.Float64() < w.cfg.Users {
		return a.any()
	}
	return nil
}

// missing returns the next step towards users that can work; nil if nothing is missing.
func (a *administrator) missing(users *state.Auth) command.Command {
	root := users.User("root")
	switch {
	case root == nil:
		return a.add("root")
	case !root.Has("root"):
		return &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"}
	}
	for _, want := range etcdRoles {
		p := want.Permissions[0]
		switch role := users.Role(want.Name); {
		case role == nil:
			return &command.ChangeRole{Action: command.AddRole, Name: want.Name}
		case len(role.Permissions) == 0:
			return &command.ChangeRole{Action: command.GrantPermission, Name: want.Name, Key: p.Key, End: p.End, Use: p.Use}
		}
	}
	for _, name := range etcdUsers {
		user := users.User(name)
		if user == nil {
			return a.add(name)
		}
		for _, role := range etcdRoles {
			if !user.Has(role.Name) {
				return &command.ChangeUser{Action: command.GrantRole, Name: name, Role: role.Name}
			}
		}
	}
	if !users.Enabled {
		return a.enable()
	}
	return nil
}

func (a *administrator) add(name string) command.Command {
	return &command.ChangeUser{Action: command.AddUser, Name: name}
}

func (a *administrator) enable() command.Command {
	c := &command.SetAuth{Enabled: true}
	for i := range c.TokenKey {
		c.TokenKey[i] = byte(a.rng.Uint32())
	}
	return c
}

// any returns a random change, possible or not.
func (a *administrator) any() command.Command {
	name, role := append(etcdUsers, "root")[a.rng.IntN(3)], etcdRoles[a.rng.IntN(2)]
	p := role.Permissions[0]
	switch a.rng.IntN(9) {
	case 0:
		return a.add(name)
	case 1:
		return &command.ChangeUser{Action: command.DeleteUser, Name: name}
	case 2, 3:
		return &command.ChangeUser{Action: command.SetPassword, Name: name}
	case 4:
		return &command.ChangeUser{Action: command.RevokeRole, Name: name, Role: role.Name}
	case 5:
		return &command.ChangeRole{Action: command.DeleteRole, Name: role.Name}
	case 6:
		return &command.ChangeRole{Action: command.RevokePermission, Name: role.Name, Key: p.Key, End: p.End}
	case 7:
		at := a.rng.IntN(5)
		return &command.ChangeRole{
			Action: command.GrantPermission,
			Name:   role.Name,
			Key:    fmt.Sprintf("k%d", at),
			End:    fmt.Sprintf("k%d", at+1+a.rng.IntN(3)),
			Use:    command.KeyUse(a.rng.IntN(3)),
		}
	default:
		if a.rng.IntN(2) == 0 {
			return a.enable()
		}
		return &command.SetAuth{}
	}
}

// hash draws a password for a command that needs one, and lets the member hash it.
func (a *administrator) hash(n *node, c command.Command) {
	change, ok := c.(*command.ChangeUser)
	if !ok || change.Action != command.AddUser && change.Action != command.SetPassword {
		return
	}
	password := secrets[a.rng.IntN(len(secrets))]
	hash, err := n.authenticator.Hash(context.Background(), password)
	if err != nil {
		a.world.fail("member %d does not hash a password: %v", n.id, err)
	}
	change.PasswordHash, a.world.check.rights.secrets[hash] = hash, password
}
