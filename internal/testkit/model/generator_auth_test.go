package model

import "github.com/okapi-kv/okapi/internal/core/command"

var (
	userUniverse = []string{"root", "root", "ann", "bob", "bob", "eve", ""}
	roleUniverse = []string{"root", "all", "some", "few", ""}
)

// identified draws an etcd caller. Mostly it is an existing user with a recent login.
func (g *generator) identified() command.Caller {
	c := command.Caller{Protocol: command.Etcd, User: pick(g, userUniverse), AuthRevision: g.model.authData.revision}
	if g.oneIn(4) {
		c.AuthRevision -= uint64(g.r.IntN(int(min(c.AuthRevision, 12))))
	}
	return c
}

// authChange draws a change of users and roles, or turns authentication on or off.
func (g *generator) authChange() scripted {
	caller := g.identified()
	if !g.oneIn(6) {
		caller.User, caller.AuthRevision = "root", g.model.authData.revision
	}
	s := scripted{proposal: command.Proposal{Caller: caller}}
	switch n := g.r.IntN(20); {
	case n == 0:
		s.proposal.Command = &command.SetAuth{}
	case n < 5:
		s.proposal.Command = &command.SetAuth{Enabled: true, TokenKey: [command.TokenKeySize]byte{byte(g.r.IntN(256))}}
	case n < 12:
		c := &command.ChangeUser{
			Action: command.UserAction(g.r.IntN(6)), Name: pick(g, userUniverse), PasswordHash: pick(g, []string{"", "x", "y"}),
			NoPassword: g.oneIn(6), Role: pick(g, roleUniverse),
		}
		if g.oneIn(3) {
			c.Action = command.GrantRole
		}
		s.proposal.Command = c
	default:
		c := &command.ChangeRole{Action: command.RoleAction(g.r.IntN(5)), Name: pick(g, roleUniverse), Use: command.KeyUse(g.r.IntN(4))}
		c.Key, c.End = g.span()
		switch {
		case g.oneIn(2):
			c.Action = command.GrantPermission
		case c.Action == command.RevokePermission:
			for _, role := range g.model.Auth().Roles {
				if role.Name == c.Name && len(role.Permissions) > 0 {
					granted := pick(g, role.Permissions)
					c.Key, c.End = granted.Key, granted.End
				}
			}
		}
		if g.oneIn(8) {
			c.Key, c.End = "\x00", "\x00"
		}
		s.proposal.Command = c
	}
	return s
}
