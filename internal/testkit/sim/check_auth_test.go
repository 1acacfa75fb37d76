package sim

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// addUsers creates user ann at entry 2, who has the first password and may read the keys from a to c. Entry 3 changes
// the token key.
func addUsers(w *World) {
	p, m := &w.check.rights, w.check.tree.model
	p.secrets["hash"] = secrets[0]
	for at, cmds := range [][]command.Command{
		2: {
			&command.Bootstrap{Settings: settings()},
			&command.ChangeUser{Name: "root"}, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"},
			&command.ChangeRole{Name: "some"}, &command.ChangeRole{Action: command.GrantPermission, Name: "some", Key: "a", End: "c"},
			&command.ChangeUser{Name: "ann", PasswordHash: "hash"}, &command.ChangeUser{Action: command.GrantRole, Name: "ann", Role: "some"},
			&command.SetAuth{Enabled: true, TokenKey: [32]byte{1}},
		},
		3: {&command.SetAuth{}, &command.SetAuth{Enabled: true, TokenKey: [32]byte{2}}},
	} {
		b := new(command.Batch)
		for _, c := range cmds {
			b.Proposals = append(b.Proposals, command.Proposal{Command: c})
		}
		m.Apply(uint64(at), 1, 0, b.Proposals)
		p.applied(uint64(at), b)
	}
}

// TestPermitted gives the checker of etcd's rights true and false answers.
func TestPermitted(t *testing.T) {
	ann := command.Caller{Protocol: command.Etcd, User: "ann", AuthRevision: 9}
	good := token{text: "x", user: "ann", revision: 9, key: [32]byte{2}, wallMS: newTestNode(&World{}, 1).clock().WallMS}
	reads := func(key string, got state.Code) func(*authCheck, *node) {
		return func(p *authCheck, _ *node) { p.decided(&ann, got, p.at(3).rights.MayRead(&ann, key, "")) }
	}
	enters := func(floor uint64, password int, err error) func(*authCheck, *node) {
		return func(p *authCheck, n *node) { p.loggedIn(n, floor, "ann", secrets[password], err) }
	}
	shows := func(t token, who command.Caller, err error) func(*authCheck, *node) {
		return func(p *authCheck, n *node) { p.tokenTaken(n, 3, t, who, err) }
	}
	older, newer, aged := good, ann, good
	older.key, newer.AuthRevision, aged.wallMS = [32]byte{1}, 10, 0
	for name, c := range map[string]struct {
		run    func(*authCheck, *node)
		broken bool
	}{
		"reads what it may":           {reads("b", state.OK), false},
		"refused what it may":         {reads("b", state.PermissionDenied), true},
		"reads what it may not":       {reads("d", state.OK), true},
		"refused what it may not":     {reads("d", state.PermissionDenied), false},
		"refused for a wrong reason":  {reads("d", state.AuthOld), true},
		"password":                    {enters(3, 0, nil), false},
		"password refused":            {enters(3, 0, auth.ErrPassword), true},
		"wrong password":              {enters(3, 1, nil), true},
		"wrong password refused":      {enters(3, 1, auth.ErrPassword), false},
		"refused before it caught up": {enters(4, 1, auth.ErrPassword), true},
		"token":                       {shows(good, ann, nil), false},
		"token of another":            {shows(good, command.Caller{User: "bob", AuthRevision: 9}, nil), true},
		"token of another time":       {shows(good, newer, nil), true},
		"token forgotten":             {shows(good, command.Caller{}, auth.ErrToken), true},
		"old token refused":           {shows(aged, command.Caller{}, auth.ErrToken), false},
		"token of an older key":       {shows(older, ann, nil), true},
		"no token":                    {shows(token{}, command.Caller{}, nil), false},
		"told the truth": {func(p *authCheck, _ *node) {
			p.world.check.tree.done = []doneCommand{{zxid: 7, code: state.PermissionDenied, by: ann}}
			p.writes(ann, "v", state.Result{Zxid: 7, Code: state.PermissionDenied})
			p.end()
		}, false},
		"done for another": {func(p *authCheck, _ *node) {
			p.world.check.tree.done = []doneCommand{{zxid: 7, by: command.Caller{User: "bob"}}}
			p.writes(ann, "v", state.Result{Zxid: 7})
			p.end()
		}, true},
		"refused and done": {func(p *authCheck, _ *node) {
			p.refusedValues["v"], p.world.check.history.plain = true, []watchEvent{{Key: "d", Value: "v"}}
			p.end()
		}, true},
	} {
		broken := judged(func(w *World) {
			addUsers(w)
			w.nodes[0].applied = 3
			c.run(&w.check.rights, w.nodes[0])
		})
		if broken != c.broken {
			t.Errorf("%s: broken %v, want %v", name, broken, c.broken)
		}
	}
}
