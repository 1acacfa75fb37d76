package state

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// addRoot adds the user root with the role root.
func (w *world) addRoot() {
	w.t.Helper()
	w.must(OK, etcdCaller(), &command.ChangeUser{Action: command.AddUser, Name: "root", PasswordHash: "r"})
	w.must(OK, etcdCaller(), &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"})
}

// as returns an etcd caller that has just logged in as a user.
func (w *world) as(user string) command.Caller {
	return command.Caller{Protocol: command.Etcd, User: user, AuthRevision: w.m.auth.Revision}
}

// newGuarded is a store with authentication on. The role "tom" of the user tom may use the keys from b to d, but read c
// alone.
func newGuarded(t failer) *store { t.Helper(); return newGuardedWith(t, zkSettings()) }

func newGuardedWith(t failer, settings command.Settings) *store {
	t.Helper()
	s := newStoreWith(t, settings)
	s.addRoot()
	for _, c := range (ops{
		&command.ChangeUser{Name: "tom", PasswordHash: "t"},
		&command.ChangeUser{Name: "idle", PasswordHash: "i"},
		&command.ChangeRole{Name: "tom"},
		&command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "b", End: "c", Use: command.UseReadWrite},
		&command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "c", Use: command.UseRead},
		&command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "c\x00", End: "d", Use: command.UseReadWrite},
		&command.ChangeUser{Action: command.GrantRole, Name: "tom", Role: "tom"},
		&command.SetAuth{Enabled: true, TokenKey: [command.TokenKeySize]byte{7}},
	}) {
		s.must(OK, etcdCaller(), c)
	}
	return s
}

// TestRights goes through the requests of etcd's API and the callers that may make them.
func TestRights(t *testing.T) {
	s := newGuarded(t)
	s.must(OK, s.as("tom"), &command.LeaseGrant{ID: 11, TTL: 5})
	s.must(OK, s.as("root"), &command.LeaseGrant{ID: 12, TTL: 5})
	s.must(OK, s.as("root"), &command.Put{Key: "x", Lease: 12})
	for _, c := range []struct {
		name string
		req  command.Command
		tom  Code
	}{
		{"read", get("b1"), OK},
		{"read over three permissions", &command.Range{Key: "b", End: "d"}, OK},
		{"read too far", &command.Range{Key: "b", End: "d\x00"}, PermissionDenied},
		{"read from too early", &command.Range{Key: "a", End: "c"}, PermissionDenied},
		{"read to the end", &command.Range{Key: "b", End: "\x00"}, PermissionDenied},
		{"read nothing", &command.Range{Key: "b", End: "a"}, OK},
		{"write", put("b1", ""), OK},
		{"write what may be read", put("c", ""), PermissionDenied},
		{"write with another's lease", &command.Put{Key: "b1", Lease: 12}, PermissionDenied},
		{"write with a lease", &command.Put{Key: "b1", Lease: 11}, OK},
		{"delete", del("b1"), OK},
		{"delete over a gap", &command.DeleteRange{Key: "b", End: "d"}, PermissionDenied},
		{"txn", &command.Txn{Compares: []command.Compare{{Key: "c"}}, Success: ops{put("b", "")}, Failure: ops{get("c")}}, OK},
		{"txn that compares", &command.Txn{Compares: []command.Compare{{Key: "x"}}}, PermissionDenied},
		{"txn with the other branch", &command.Txn{Success: ops{get("b")}, Failure: ops{put("x", "")}}, PermissionDenied},
		{"txn in a txn", &command.Txn{Success: ops{&command.Txn{Failure: ops{del("x")}}}}, PermissionDenied},
		{"grant", &command.LeaseGrant{ID: 13}, OK},
		{"revoke", &command.LeaseRevoke{ID: 11}, OK},
		{"revoke another's", &command.LeaseRevoke{ID: 12}, PermissionDenied},
		{"compact", &command.Compact{}, PermissionDenied},
		{"alarm", &command.Alarm{}, PermissionDenied},
		{"turn off", &command.SetAuth{}, PermissionDenied},
		{"change user", &command.ChangeUser{Action: command.GrantRole, Name: "tom", Role: "root"}, PermissionDenied},
		{"change role", &command.ChangeRole{Name: "new"}, PermissionDenied},
		{"change members", &command.ChangeMembers{}, PermissionDenied},
	} {
		for _, by := range []struct {
			name   string
			caller command.Caller
			want   Code
		}{
			{"tom", s.as("tom"), c.tom},
			{"root", s.as("root"), OK},
			{"nobody", etcdCaller(), UserEmpty},
			{"a ghost with a certificate", s.as("ghost"), ghostMay(c.req)},
			{"somebody who was there", command.Caller{Protocol: command.Etcd, User: "ghost", AuthRevision: 1}, AuthOld},
			{"tom with his last password", command.Caller{Protocol: command.Etcd, User: "tom", AuthRevision: 1}, AuthOld},
			{"okapi", command.Caller{}, OK},
			{"a ZooKeeper client", command.Caller{Protocol: command.ZooKeeper}, OK},
		} {
			if got := s.m.authorize(&by.caller, c.req); got != by.want {
				t.Errorf("%s by %s: %v, want %v", c.name, by.name, got, by.want)
			}
		}
	}
	s.audit()
}

// TestPreviousValuesNeedTheRightToRead: a client that may only write cannot read by asking for the previous value.
func TestPreviousValuesNeedTheRightToRead(t *testing.T) {
	s := newGuarded(t)
	s.must(OK, s.as("root"), &command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "w", Use: command.UseWrite})
	tom := s.as("tom")
	s.must(OK, tom, put("w", "1"))
	s.must(PermissionDenied, tom, &command.Put{Key: "w", PrevKV: true})
	s.must(PermissionDenied, tom, &command.DeleteRange{Key: "w", PrevKV: true})
	s.must(PermissionDenied, tom, &command.Txn{Compares: []command.Compare{{Key: "w"}}})
	s.must(OK, tom, del("w"))
}

// TestOtherRights goes through the checks that are not about one request for keys.
func TestOtherRights(t *testing.T) {
	for _, prefix := range []string{"/zk", ""} {
		settings := zkSettings()
		settings.TreePrefix = prefix
		s := newGuardedWith(t, settings)
		root := s.as("root")
		s.must(OK, root, &command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "/zk/app/", End: "/zk/app0", Use: command.UseReadWrite})
		for id, key := range map[int64]string{11: "b", 12: "x", 13: "c", 14: "/zk/app/e", 15: "/zk/e"} {
			s.must(OK, root, &command.LeaseGrant{ID: id, TTL: 60})
			s.must(OK, root, &command.Put{Key: key, Lease: id})
		}
		callers := []command.Caller{s.as("tom"), root, etcdCaller(), {Protocol: command.Etcd, User: "tom", AuthRevision: 1}, s.as("ghost"), {Protocol: command.ZooKeeper}, {}}
		inTree := PermissionDenied // roles name keys, and only a tree with a prefix has some
		if prefix != "" {
			inTree = OK
		}
		for _, c := range []struct {
			name       string
			may        func(v View, c *command.Caller) Code
			tom, ghost Code
		}{
			{"be here", View.IsLoggedIn, OK, OK},
			{"manage the cluster", View.MayManage, PermissionDenied, UserNotFound},
			{"read the keys of no lease", func(v View, c *command.Caller) Code { return v.MayReadLeases(c) }, OK, OK},
			{"read those of a lease", func(v View, c *command.Caller) Code { return v.MayReadLeases(c, 11, 13, 14) }, OK, PermissionDenied},
			{"read those of another one too", func(v View, c *command.Caller) Code { return v.MayReadLeases(c, 11, 12) }, PermissionDenied, PermissionDenied},
			{"read those of another one first", func(v View, c *command.Caller) Code { return v.MayReadLeases(c, 12, 11) }, PermissionDenied, PermissionDenied},
			{"read those of a znode's lease", func(v View, c *command.Caller) Code { return v.MayReadLeases(c, 15) }, PermissionDenied, PermissionDenied},
			{"renew a lease", func(v View, c *command.Caller) Code { return v.MayRenewLeases(c, 11, 14, 99) }, OK, PermissionDenied},
			{"renew one whose key it may read", func(v View, c *command.Caller) Code { return v.MayRenewLeases(c, 13) }, PermissionDenied, PermissionDenied},
			{"lock a key", func(v View, c *command.Caller) Code { return v.MayLock(c, "b1", false) }, OK, PermissionDenied},
			{"lock another key", func(v View, c *command.Caller) Code { return v.MayLock(c, "x", false) }, PermissionDenied, PermissionDenied},
			{"lock what it may read", func(v View, c *command.Caller) Code { return v.MayLock(c, "/app", false) }, PermissionDenied, PermissionDenied},
			{"lock a znode", func(v View, c *command.Caller) Code { return v.MayLock(c, "/app", true) }, inTree, PermissionDenied},
			{"lock another znode", func(v View, c *command.Caller) Code { return v.MayLock(c, "/ap", true) }, PermissionDenied, PermissionDenied},
			{"watch keys", func(v View, c *command.Caller) Code { return v.MayWatch(c, "b", "d") }, OK, PermissionDenied},
			{"watch more keys", func(v View, c *command.Caller) Code { return v.MayWatch(c, "b", "e") }, PermissionDenied, PermissionDenied},
		} {
			for i, want := range []Code{c.tom, OK, UserEmpty, AuthOld, c.ghost, OK, OK} {
				if got := c.may(s.m.View(), &callers[i]); got != want {
					t.Errorf("prefix %q: may %+v %s: %v, want %v", prefix, callers[i], c.name, got, want)
				}
			}
		}
		s.must(OK, root, &command.SetAuth{})
		if code := cmp.Or(s.m.View().MayManage(&callers[2]), s.m.View().MayLock(&callers[2], "/x", true), s.m.View().IsLoggedIn(&callers[3])); code != OK {
			t.Errorf("prefix %q: without authentication: %v", prefix, code)
		}
	}
}

// TestEditsNeedRoles: roles decide about a znode by the key that it has.
func TestEditsNeedRoles(t *testing.T) {
	for _, prefix := range []string{"/zk", ""} {
		settings := zkSettings()
		settings.TreePrefix = prefix
		s := newGuardedWith(t, settings)
		s.raise(command.LevelEdits)
		s.must(OK, s.as("root"), &command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "/zk/app", Use: command.UseReadWrite})
		inTree := OK
		if prefix == "" {
			inTree = PermissionDenied
		}
		s.must(inTree, s.as("tom"), editOf(setNode("/app", "1")))
		s.must(PermissionDenied, s.as("tom"), editOf(setNode("/other", "1")))
		s.must(PermissionDenied, s.as("tom"), editOf(setKey("/app", "1")))
		if r := s.must(PermissionDenied, s.as("tom"), editOf(setKey("b", "1"), setKey("x", "1"))); r.Detail != "1" {
			t.Errorf("the refused item is %q, want 1", r.Detail)
		}
		s.must(OK, s.as("root"), editOf(setNode("/other", "1"), setKey("x", "1")))
	}
}

// ghostMay returns the code for a caller with a certificate that names no user.
func ghostMay(req command.Command) Code {
	switch req := req.(type) {
	case *command.LeaseGrant:
		return OK
	case *command.LeaseRevoke:
		if req.ID == 11 { // it has no keys
			return OK
		}
	case *command.Compact, *command.Alarm, *command.SetAuth, *command.ChangeUser, *command.ChangeRole, *command.ChangeMembers:
		return UserNotFound
	}
	return PermissionDenied
}

// Raft does not make a change of members that the state refuses.
func TestRefusedChangeOfMembers(t *testing.T) {
	s := newGuarded(t)
	add := &command.ChangeMembers{Verdict: command.Proceed, Changes: []command.MemberChange{{ID: 9, PeerURLs: []string{"http://p:9"}}}}
	for _, user := range []string{"tom", "", "root"} {
		who := s.as(user)
		would := s.m.View().WouldChange(&who, add)
		if did := s.apply(who, add).Code == OK; would != did || did != (user == "root") {
			t.Errorf("%q: would change %v, did %v", user, would, did)
		}
	}
}

// A login stays valid when the roles of the user change, and ends when its password does.
func TestProofLasts(t *testing.T) {
	s := newGuarded(t)
	tom := s.as("tom")
	s.must(OK, s.as("root"), &command.ChangeRole{Action: command.RevokePermission, Name: "tom", Key: "c"})
	s.must(OK, tom, put("b", ""))
	s.must(PermissionDenied, tom, &command.Txn{Success: ops{get("c")}})
	s.must(OK, s.as("root"), &command.ChangeUser{Action: command.SetPassword, Name: "tom", PasswordHash: "new"})
	s.must(AuthOld, tom, put("b", ""))
	s.must(OK, s.as("tom"), put("b", ""))
	tom = s.as("tom")
	s.must(OK, s.as("root"), &command.ChangeUser{Action: command.DeleteUser, Name: "tom"})
	s.must(AuthOld, tom, put("b", ""))
	s.must(OK, s.as("root"), &command.ChangeUser{Name: "tom"})
	s.must(AuthOld, tom, put("b", ""))
	s.must(PermissionDenied, s.as("tom"), put("b", ""))
}

// A put checks all keys of its lease once. It does so again when somebody else has added one that the user may not
// write, or when users or roles have changed.
func TestKeysOfLeaseAreAskedOnce(t *testing.T) {
	const keys = 1000
	s := newGuarded(t)
	s.m.SetBounds(Bounds{StepKeys: math.MaxInt, StepBytes: math.MaxInt})
	tom := s.as("tom")
	s.must(OK, tom, &command.LeaseGrant{ID: 7, TTL: 5})
	with := func(key string) command.Command { return &command.Put{Key: key, Lease: 7} }
	looks := func(want Code, who command.Caller) int {
		t.Helper()
		before := s.m.steps.keys
		s.must(want, who, with("b"))
		return s.m.steps.keys - before
	}
	for i := range keys {
		s.must(OK, tom, with(fmt.Sprintf("b%04d", i)))
	}
	if n := looks(OK, tom); n > 10 {
		t.Errorf("a put of who has added all keys looks at %d", n)
	}
	s.must(OK, s.as(rootName), with("b9999"))
	s.must(OK, s.as(rootName), &command.ChangeUser{Name: "ann"})
	s.must(OK, s.as(rootName), &command.ChangeUser{Name: "ann", Action: command.GrantRole, Role: "tom"})
	ann := s.as("ann")
	for turn := range 3 {
		for _, who := range []command.Caller{tom, ann} {
			if n := looks(OK, who); n < keys && turn == 0 || n > 10 && turn > 0 {
				t.Errorf("turn %d of %s: a put looks at %d keys of %d", turn, who.User, n, keys)
			}
		}
	}
	s.must(OK, s.as(rootName), with("secret"))
	looks(PermissionDenied, ann)
	looks(PermissionDenied, tom)
	s.must(OK, s.as(rootName), del("secret"))
	looks(OK, tom)
	s.must(OK, s.as(rootName), &command.ChangeRole{Name: "b", Action: command.AddRole})
	s.must(OK, s.as(rootName), &command.ChangeRole{Name: "b", Action: command.GrantPermission, Key: "b", Use: command.UseReadWrite})
	s.must(OK, s.as(rootName), &command.ChangeUser{Name: "tom", Action: command.GrantRole, Role: "b"})
	s.must(OK, s.as(rootName), &command.ChangeUser{Name: "tom", Action: command.RevokeRole, Role: "tom"})
	looks(PermissionDenied, tom)
	s.audit()
}

// A znode that somebody else attaches to a lease is a key of the lease too, under its own name.
func TestForeignNodeEndsClearance(t *testing.T) {
	s := newGuarded(t)
	s.must(OK, s.as("root"), &command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "/secret", Use: command.UseReadWrite})
	tom, with := s.as("tom"), func(key string) command.Command { return &command.Put{Key: key, Lease: 7} }
	s.must(OK, tom, &command.LeaseGrant{ID: 7, TTL: 5})
	s.must(OK, tom, with("b"))
	s.must(OK, s.as("root"), with("/zk/secret"))
	s.must(PermissionDenied, tom, with("b"))
	s.must(PermissionDenied, tom, &command.LeaseRevoke{ID: 7})
}

// Only commands store a clearance. A reader runs on one member, and commands are applied between its steps. So its
// result may be out of date when it ends. If it stored a clearance, that member would allow what the others refuse.
func TestReaderLeavesNoClearance(t *testing.T) {
	txn := &command.Txn{Success: ops{&command.Put{Key: "b", Lease: 7}, &command.DeleteRange{Key: "b", End: "c"}}}
	for name, read := range map[string]func(View, *command.Caller){
		"LargeDeletion": func(v View, c *command.Caller) { v.LargeDeletion(c, txn) },
		"Authorize":     func(v View, c *command.Caller) { v.Authorize(c, txn) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newGuarded(t)
			s.m.SetBounds(Bounds{StepKeys: 1})
			s.must(OK, s.as(rootName), &command.LeaseGrant{ID: 7, TTL: 5})
			s.must(OK, s.as(rootName), &command.Put{Key: "c1", Lease: 7})
			v := s.m.View()
			v.Yield = sync.OnceFunc(func() {
				s.must(OK, s.as(rootName), &command.ChangeRole{Action: command.RevokePermission, Name: "tom", Key: "c\x00", End: "d"})
			})
			read(v, new(s.as("tom")))
			other, revoke := reload(t, s.m), command.Proposal{Caller: s.as("tom"), Command: &command.LeaseRevoke{ID: 7}}
			for _, m := range []*Machine{other, s.m} {
				m.Apply(next(m, revoke), &s.out, nil)
				if got := s.out.Results[0].Code; got != PermissionDenied {
					t.Errorf("the revoke returns %v, want %v; the member had the reader: %v", got, PermissionDenied, m == s.m)
				}
			}
			same(t, "digest", s.m.Digest(), other.Digest())
		})
	}
}

// A reader that checks an edit must not write the reason into the command that is being applied.
func TestReaderLeavesNoReason(t *testing.T) {
	s := newGuarded(t)
	code := s.m.View().Authorize(new(s.as("tom")), &command.Edit{Items: []command.EditItem{{Name: "zzz"}}})
	if code != PermissionDenied || s.m.cmd.detail != "" {
		t.Errorf("the check returns %v, and leaves the reason %q", code, s.m.cmd.detail)
	}
}

// A lease remembers a few users, so that it does not grow with them.
func TestClearancesHaveABound(t *testing.T) {
	var list []clearance
	for i := range 3 * clearedMax {
		one := clearance{fmt.Sprint(i), 1}
		if list = withClearance(list, one); len(list) > clearedMax || list[len(list)-1] != one {
			t.Fatalf("after %d users: %v", i+1, list)
		}
		same(t, "when the user comes again", len(withClearance(list, list[0])), len(list))
	}
}

// The permissions of a role are joined, whatever they have in common, so that a range over several of them is found.
func TestJoinedPermissions(t *testing.T) {
	p := func(key, end string, use command.KeyUse) Permission { return Permission{Key: key, End: end, Use: use} }
	const read, write, both = command.UseRead, command.UseWrite, command.UseReadWrite
	for name, c := range map[string]struct {
		permissions []Permission
		want        string // the spans that may be read
	}{
		"none":              {nil, ""},
		"one key":           {[]Permission{p("a", "", read)}, "a-a\x00"},
		"another use":       {[]Permission{p("a", "b", write)}, ""},
		"a gap":             {[]Permission{p("a", "b", read), p("c", "d", both)}, "a-b c-d"},
		"neighbours":        {[]Permission{p("a", "b", read), p("b", "c", both)}, "a-c"},
		"an overlap":        {[]Permission{p("a", "c", read), p("b", "d", read)}, "a-d"},
		"one in another":    {[]Permission{p("a", "z", read), p("b", "c", read), p("d", "", read)}, "a-z"},
		"equal ends":        {[]Permission{p("a", "c", read), p("b", "c", read)}, "a-c"},
		"without an end":    {[]Permission{p("a", "c", read), p("b", fromKey, read), p("x", "y", read)}, "a-"},
		"all from a gap on": {[]Permission{p("a", "b", read), p("c", fromKey, both)}, "a-b c-"},
	} {
		var got []string
		for _, s := range join(c.permissions, read) {
			got = append(got, s.from+"-"+s.to)
		}
		same(t, name, strings.Join(got, " "), c.want)
	}
	same(t, "all keys from one on may be granted", validPermission("b", fromKey), true)
}

// authText returns users and roles as text: "revision (on); user:hash [roles] since; role key-end:use".
func authText(a *Auth) string {
	parts := []string{fmt.Sprint(a.Revision)}
	if a.Enabled {
		parts[0] += " on"
	}
	for _, u := range a.Users {
		parts = append(parts, strings.TrimSpace(fmt.Sprintf("%s:%s %v since %d %s", u.Name, u.PasswordHash, u.Roles, u.Since, map[bool]string{true: "without a password"}[u.NoPassword])))
	}
	for _, r := range a.Roles {
		text := "role " + r.Name
		for _, p := range r.Permissions {
			text += fmt.Sprintf(" %q-%q:%d", p.Key, p.End, p.Use)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// TestChangesOfUsersAndRoles compares all users and roles after each change, and that nothing changes with a refusal.
func TestChangesOfUsersAndRoles(t *testing.T) {
	s := newStore(t)
	user := func(a command.UserAction, name, role string) *command.ChangeUser {
		return &command.ChangeUser{Action: a, Name: name, Role: role, PasswordHash: map[bool]string{true: "h"}[a == command.AddUser]}
	}
	role := func(a command.RoleAction, name string) *command.ChangeRole {
		return &command.ChangeRole{Action: a, Name: name}
	}
	keys := func(a command.RoleAction, name, key, end string, use command.KeyUse) *command.ChangeRole {
		return &command.ChangeRole{Action: a, Name: name, Key: key, End: end, Use: use}
	}
	const (
		grant, revoke = command.GrantPermission, command.RevokePermission
		read, write   = command.UseRead, command.UseWrite
	)
	for i, c := range []struct {
		do   command.Command
		code Code
		want string // as authText; empty if nothing changes
	}{
		{user(command.AddUser, "", ""), UserEmpty, ""},
		{user(command.AddUser, "tom", ""), OK, "2; tom:h [] since 2"},
		{user(command.AddUser, "tom", ""), UserExists, ""},
		{&command.ChangeUser{Name: "ann", PasswordHash: "h", NoPassword: true}, OK, "3; ann: [] since 3 without a password; tom:h [] since 2"},
		{&command.ChangeUser{Action: command.SetPassword, Name: "ann", PasswordHash: "x"}, OK, "4; ann: [] since 3 without a password; tom:h [] since 2"},
		{&command.ChangeUser{Action: command.SetPassword, Name: "tom", PasswordHash: "x"}, OK, "5; ann: [] since 3 without a password; tom:x [] since 5"},
		{&command.ChangeUser{Action: command.SetPassword, Name: "bob", PasswordHash: "x"}, UserNotFound, ""},
		{user(command.DeleteUser, "ann", ""), OK, "6; tom:x [] since 5"},
		{user(command.DeleteUser, "ann", ""), UserNotFound, ""},
		{user(command.RevokeRole+1, "tom", ""), InvalidAuthChange, ""},

		{role(command.AddRole, ""), RoleEmpty, ""},
		{role(command.AddRole, "r"), OK, "7; tom:x [] since 5; role r"},
		{role(command.AddRole, "r"), RoleExists, ""},
		{role(command.AddRole, "q"), OK, "8; tom:x [] since 5; role q; role r"},
		{user(command.GrantRole, "tom", "none"), RoleNotFound, ""},
		{user(command.GrantRole, "tom", "r"), OK, "9; tom:x [r] since 5; role q; role r"},
		{user(command.GrantRole, "tom", "r"), OK, ""},
		{user(command.GrantRole, "tom", "q"), OK, "10; tom:x [q r] since 5; role q; role r"},
		{user(command.RevokeRole, "tom", "none"), RoleNotGranted, ""},
		{keys(grant, "r", "b", "c", read), OK, `11; tom:x [q r] since 5; role q; role r "b"-"c":0`},
		{keys(grant, "r", "a", "", read), OK, `12; tom:x [q r] since 5; role q; role r "a"-"":0 "b"-"c":0`},
		{keys(grant, "r", "a", "", write), OK, `13; tom:x [q r] since 5; role q; role r "a"-"":1 "b"-"c":0`},
		{keys(grant, "r", "c", "b", write), InvalidAuthChange, ""},
		{keys(grant, "r", "c", "c", write), InvalidAuthChange, ""},
		{keys(grant, "r", "", "b", write), InvalidAuthChange, ""},
		{keys(grant, "none", "a", "", write), RoleNotFound, ""},
		{keys(revoke, "r", "a", "b", 0), PermissionNotGranted, ""},
		{keys(revoke, "r", "b", "c", 0), OK, `14; tom:x [q r] since 5; role q; role r "a"-"":1`},
		{role(revoke+1, "r"), InvalidAuthChange, ""},
		{role(command.DeleteRole, "none"), RoleNotFound, ""},
		{role(command.DeleteRole, "r"), OK, "15; tom:x [q] since 5; role q"},
		{user(command.RevokeRole, "tom", "q"), OK, "16; tom:x [] since 5; role q"},

		{&command.SetAuth{}, OK, ""},
		{&command.SetAuth{Enabled: true}, NoRootUser, ""},
		{user(command.AddUser, "root", ""), OK, "17; root:h [] since 17; tom:x [] since 5; role q"},
		{&command.SetAuth{Enabled: true}, NoRootRole, ""},
		{user(command.GrantRole, "root", "root"), OK, "18; root:h [root] since 17; tom:x [] since 5; role q"},
		{user(command.GrantRole, "root", "q"), OK, "19; root:h [q root] since 17; tom:x [] since 5; role q"},
		{role(command.AddRole, "root"), OK, "20; root:h [q root] since 17; tom:x [] since 5; role q; role root"},
		{&command.SetAuth{Enabled: true, TokenKey: [command.TokenKeySize]byte{7}}, OK, "20 on; root:h [q root] since 17; tom:x [] since 5; role q; role root"},
		{user(command.DeleteUser, "root", ""), InvalidAuthChange, ""},
		{user(command.RevokeRole, "root", "root"), InvalidAuthChange, ""},
		{role(command.DeleteRole, "root"), InvalidAuthChange, ""},
		{user(command.RevokeRole, "root", "q"), OK, "21 on; root:h [root] since 17; tom:x [] since 5; role q; role root"},
		{&command.SetAuth{}, OK, "22; root:h [root] since 17; tom:x [] since 5; role q; role root"},
		{role(command.DeleteRole, "root"), OK, "23; root:h [] since 17; tom:x [] since 5; role q"},
		{user(command.DeleteUser, "root", ""), OK, "24; tom:x [] since 5; role q"},
	} {
		before, held, was := s.m.auth, authText(s.m.auth), s.m.digest
		if r := s.apply(command.Caller{}, c.do); r.Code != c.code {
			t.Fatalf("%d, %+v: %v, want %v", i, c.do, r.Code, c.code)
		}
		if got, want := authText(s.m.View().Auth()), cmp.Or(c.want, held); got != want || c.want == "" && s.m.auth != before || s.m.digest != was {
			t.Fatalf("%d, %+v:\n got %s\nwant %s", i, c.do, got, want)
		}
		same(t, "what a reader holds", authText(before), held)
		same(t, "in a snapshot", authText(reload(t, s.m).auth), authText(s.m.auth))
	}
}

// A caller that may not write cannot fill the store, and so cannot raise the alarm for all.
func TestUnknownUsersRaiseNoAlarm(t *testing.T) {
	settings := zkSettings()
	settings.QuotaBytes = 5000
	s := newStoreWith(t, settings)
	s.addRoot()
	s.must(OK, etcdCaller(), &command.SetAuth{Enabled: true})
	large := &command.Put{Key: "a", Value: make([]byte, 5000)}
	s.must(UserEmpty, etcdCaller(), large)
	s.must(OK, s.as("root"), put("a", ""))
	s.must(NoSpace, s.as("root"), large)
}

// A cluster that never had users writes snapshots that older members can read, and has their digest.
func TestSnapshotWithUsers(t *testing.T) {
	s := newStore(t)
	if format := snapshot(t, s.m).data[0][0]; uint64(format) != firstFormat || s.m.auth.digest != 0 {
		t.Errorf("without users: format %d, digest %x", format, s.m.auth.digest)
	}
	s = newGuarded(t)
	if format := snapshot(t, s.m).data[0][0]; uint64(format) != formatMembers {
		t.Errorf("with users: format %d", format)
	}
	again := reload(t, s.m)
	if diff := gocmp.Diff(s.m.auth, again.auth, gocmp.AllowUnexported(Auth{}, Role{}, span{}), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("users and roles (-want +got):\n%s", diff)
	}
	sameState(t, "reloaded", again, s.m)
}

// The digest tells all fields apart.
func TestDigestCoversUsers(t *testing.T) {
	seen := map[uint64]int{}
	for i, a := range []Auth{
		{}, {Enabled: true}, {Revision: 1}, {TokenKey: [command.TokenKeySize]byte{31: 1}}, {Users: []User{{}}}, {Roles: []Role{{}}},
		{Users: []User{{Name: "a"}}}, {Users: []User{{PasswordHash: "a"}}}, {Users: []User{{NoPassword: true}}}, {Users: []User{{Since: 1}}},
		{Users: []User{{Roles: []string{"a"}}}}, {Users: []User{{Roles: []string{"a", ""}}}},
		{Roles: []Role{{Name: "a"}}}, {Roles: []Role{{Permissions: []Permission{{}}}}}, {Roles: []Role{{Permissions: []Permission{{Key: "a"}}}}},
		{Roles: []Role{{Permissions: []Permission{{End: "a"}}}}}, {Roles: []Role{{Permissions: []Permission{{Use: 1}}}}},
	} {
		d := a.withSums().digest
		if other, twice := seen[d]; twice {
			t.Errorf("%d and %d have one digest", other, i)
		}
		seen[d] = i
	}
}

// TestRightsHaveABound: no quota counts users and roles, and each change goes through all of them. So their size is
// limited.
func TestRightsHaveABound(t *testing.T) {
	s := newStore(t)
	role := func(name string) *command.ChangeRole { return &command.ChangeRole{Name: name} }
	permission := func(action command.RoleAction, key string) *command.ChangeRole {
		return &command.ChangeRole{Action: action, Name: "old", Key: key}
	}
	s.ok(role("old"))
	s.ok(permission(command.GrantPermission, long(rightsMax)))
	s.raise(command.LevelDeclarations)
	s.refused(TooManyRights, role("r"))
	s.refused(TooManyRights, &command.ChangeUser{Name: "u"})
	s.refused(TooManyRights, permission(command.GrantPermission, "k"))
	s.m = reload(t, s.m)
	s.refused(TooManyRights, role("r"))
	s.ok(permission(command.RevokePermission, long(rightsMax)))
	s.ok(role("r"))
	s.refused(TooManyRights, &command.ChangeUser{Name: long(rightsMax)})
	s.audit()
}
