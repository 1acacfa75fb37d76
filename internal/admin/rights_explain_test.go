package admin

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// drawnRights returns a store with /p, /p/n and the user ann, with drawn roles and access lists.
func drawnRights(t *testing.T, seed uint64) *store {
	r, s := rand.New(rand.NewPCG(seed, 0)), newStore(t)
	s.must(t, itself, &command.SetLevel{Level: command.LevelFollowing})
	for _, path := range []string{"/p", "/p/n"} {
		var list []command.ACL
		for range 1 + r.IntN(4) {
			scheme, id, _ := strings.Cut([]string{"world:anyone", "etcd:ann", "digest:bob:hash", "digest:eve:hash", "ip:10.0.0.0/8", "sasl:bob"}[r.IntN(6)], ":")
			list = append(list, command.ACL{Perms: command.Permission(r.IntN(32)), Scheme: scheme, ID: id})
		}
		s.must(t, itself, &command.Edit{Items: []command.EditItem{{Node: true, Name: path, ACL: list}}})
	}
	for _, c := range []command.Command{
		&command.Put{Key: "p/n"}, &command.ChangeUser{Name: "root"}, &command.ChangeRole{Name: "root"}, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"}, &command.ChangeUser{Name: "ann"},
	} {
		s.must(t, itself, c)
	}
	for _, role := range []string{"a", "b", "c"} {
		s.must(t, itself, &command.ChangeRole{Name: role})
		for range r.IntN(4) {
			keys := [][2]string{{"/zk/p/n"}, {"/zk/p"}, {"/zk/p/", "/zk/p0"}, {"/zk/p/n/", "/zk/p/n0"}, {"p/n"}, {"p", "q"}, {"/", "\x00"}}[r.IntN(7)]
			s.must(t, itself, &command.ChangeRole{Action: command.GrantPermission, Name: role, Key: keys[0], End: keys[1], Use: command.KeyUse(r.IntN(3))})
		}
		if r.IntN(3) > 0 {
			s.must(t, itself, &command.ChangeUser{Action: command.GrantRole, Name: "ann", Role: role})
		}
	}
	if r.IntN(5) > 0 {
		s.must(t, itself, &command.SetAuth{Enabled: true, TokenKey: [command.TokenKeySize]byte{7}})
	}
	return s
}

// attempt makes the request that a client of the caller's protocol sends for an action.
func attempt(t *testing.T, s *store, c command.Caller, name, action string) state.Code {
	key, list := strings.TrimPrefix(name, "key:"), []command.ACL{{Perms: command.PermAll, Scheme: "sasl", ID: "new"}}
	if key == name {
		key = "/zk" + name
	}
	request := map[string]command.Command{
		"read": &command.Txn{Success: []command.Command{&command.Range{Key: key}}}, "write": &command.Put{Key: key}, "delete": &command.DeleteRange{Key: key}, "create": &command.Put{Key: key + "/new"},
		"admin": &command.Edit{Items: []command.EditItem{{Node: true, Name: "/p/n", KeepData: true, ACL: list}}},
	}[action]
	if c.Protocol == command.ZooKeeper {
		s.sessions(t, 0x51)
		if c = s.machine.View().CallerInSession(&c, 0x51); action == "read" {
			_, _, code := s.machine.View().Data(&c, name)
			return code
		}
		request = map[string]command.Command{
			"write": &command.SetData{Path: name, Version: -1}, "delete": &command.Delete{Path: name, Version: -1},
			"create": &command.Create{Path: name + "/new", ACL: list, TTL: command.NoTTL}, "admin": &command.SetACL{Path: name, ACL: list, Version: -1},
		}[action]
	}
	result, _ := s.Propose(t.Context(), c, request)
	return result.Code
}

// TestRightsAreThoseOfAttempts: for drawn roles and access lists, an action is allowed if and only if it succeeds.
func TestRightsAreThoseOfAttempts(t *testing.T) {
	bob, near := command.Identity{Scheme: "digest", ID: "bob:hash"}, command.Identity{Scheme: "ip", ID: "10.0.0.7"}
	seen := map[string]bool{}
	for seed := range effort.Pick[uint64](15, 60) {
		for query, c := range map[string]command.Caller{
			"user=ann": {Protocol: command.Etcd, User: "ann"}, "user=root": {Protocol: command.Etcd, User: "root"},
			"user=ann&identity=digest:bob":             {Protocol: command.Etcd, User: "ann", Identities: []command.Identity{bob}},
			"identity=digest:bob&identity=ip:10.0.0.7": {Protocol: command.ZooKeeper, Identities: []command.Identity{bob, near}},
			"identity=sasl:bob":                        {Protocol: command.ZooKeeper, Identities: []command.Identity{{Scheme: "sasl", ID: "bob"}}},
		} {
			s := drawnRights(t, seed)
			if c.AuthRevision = math.MaxUint64; !s.machine.View().Auth().Enabled {
				c.User = "" // as auth.Authenticator has it
			}
			for _, name := range []string{"/p/n", "key:p/n", "key:/zk/p/n"} {
				if name != "/p/n" && c.Protocol == command.ZooKeeper {
					continue
				}
				w := askHandler(t, New(Options{Cluster: &fakeCluster{}, Data: s, Open: true}), "rights?name="+name+"&"+query)
				for _, right := range decoded[api.Rights](t, w.Body.String())[0].Actions {
					seen[right.Action+right.RefusedBy] = true
					if code := attempt(t, drawnRights(t, seed), c, name, right.Action); (code == state.OK) != right.Allowed {
						t.Errorf("seed %d, %s, %s: %+v, but an attempt ends with %v", seed, query, name, right, code)
					}
				}
			}
		}
	}
	if len(seen) != 5*3 {
		t.Errorf("not each action was allowed, refused by roles and refused by an access list: %v", seen)
	}
}

func TestRightsSayWhy(t *testing.T) {
	g := newGuardedDoor(t)
	ann, root := g.token("ann", "old"), g.token("root", "pw")
	const roles = " [{part true true [ann]} {root true true [root]}]"
	for _, c := range []struct {
		manager     bool
		query, want string
	}{
		{false, "name=/open/reduced", "read part world:anyone; write access list; delete part world:anyone; create access list; admin access list; []"},
		{false, "name=/shut/none", "read roles; write roles; delete roles; create roles; admin roles; []"},
		{false, "name=key:open/none", "read part; write part; delete part; []"},
		{true, "name=key:open/a&identity=ip:10.0.0.7", "read roles; write roles; delete roles;" + roles},
		{true, "name=/open/locked&identity=digest:bob", "read digest:bob:x; write digest:bob:x; delete world:anyone; create digest:bob:x; admin digest:bob:x;" + roles},
		{true, "name=/", "read root world:anyone; write root world:anyone; delete reserved; create root world:anyone; admin root world:anyone; [{root true true [root]}]"},
		{false, "name=/open/none", "no-node"},
		{false, "name=/open&user=ann", "permission-denied"},
		{true, "name=/open&user=eve", "user-not-found"},
		{true, "name=/open&identity=digest:bob:pw", "bad-request"},
		{true, "name=/open&identity=super:", "bad-request"},
		{true, "name=/open&rev=2", "bad-request"},
	} {
		sign := ann
		if c.manager {
			sign = root
		}
		body := g.ask("GET rights", "rights?"+c.query, sign).Body.String()
		got, rights := problem(t, body).Code, decoded[api.Rights](t, body)[0]
		for _, a := range rights.Actions {
			if a.Entry != nil {
				a.Role += " " + a.Entry.Scheme + ":" + a.Entry.ID
			}
			got += strings.Join(strings.Fields(a.Action+" "+a.Role+a.RefusedBy), " ") + "; "
		}
		if rights.Actions != nil {
			got += fmt.Sprint(rights.Roles)
		}
		if got != c.want {
			t.Errorf("%s:\n%s, want\n%s", c.query, got, c.want)
		}
	}
	// Without authentication everybody manages, and must not learn an access list this way.
	if status, body := withAllKinds(t).get(t, "rights?name=/app/shut&identity=digest:ann"); status != 403 {
		t.Errorf("about a znode that the caller may not read: status %d, %s", status, body)
	}
	if w := askHandler(t, NewForeign(Foreign{}), "rights?name=/"); w.Code != 501 {
		t.Errorf("at another server: status %d", w.Code)
	}
}
