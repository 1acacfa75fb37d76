package etcd

import (
	"bytes"
	"context"
	"encoding/base64"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// guarded is a server with authentication on. It has the users root:r and tom:t. Tom's role may read and write the keys
// from a to c.
type guarded struct {
	*running
	auth pb.AuthClient
	peer string // the peer URL of a member, for callOn
}

func serveGuarded(t *testing.T) *guarded {
	t.Helper()
	r := serve(t, nil)
	r.apply(t, &command.SetLevel{Level: command.LevelUsers})
	return guard(t, r)
}

// guard creates the users on a server that has none, and turns authentication on.
func guard(t *testing.T, r *running) *guarded {
	t.Helper()
	g := &guarded{running: r, auth: pb.NewAuthClient(r.conn)}
	ctx := t.Context()
	for _, call := range []func() error{
		func() error {
			_, err := g.auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "r"})
			return err
		},
		func() error {
			_, err := g.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
			return err
		},
		func() error {
			_, err := g.auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "tom", Password: "t"})
			return err
		},
		func() error { _, err := g.auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "some"}); return err },
		func() error {
			_, err := g.auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{
				Name: "some", Perm: &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte("a"), RangeEnd: []byte("c")},
			})
			return err
		},
		func() error {
			_, err := g.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "tom", Role: "some"})
			return err
		},
		func() error { _, err := g.auth.AuthEnable(ctx, &pb.AuthEnableRequest{}); return err },
	} {
		if err := call(); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

// as returns a context with the token of a user.
func (g *guarded) as(t *testing.T, user, password string) context.Context {
	t.Helper()
	r, err := g.auth.Authenticate(t.Context(), &pb.AuthenticateRequest{Name: user, Password: password})
	if err != nil || r.Header.GetMemberId() == 0 || r.Header.GetRevision() == 0 {
		t.Fatalf("authenticate %s: %v, %v", user, r, err)
	}
	return metadata.AppendToOutgoingContext(t.Context(), "token", r.Token)
}

// TestWhoMayCall makes the calls of all services as each kind of caller.
func TestWhoMayCall(t *testing.T) {
	g := serveGuarded(t)
	m, c := pb.NewMaintenanceClient(g.conn), pb.NewClusterClient(g.conn)
	tom, root := g.as(t, "tom", "t"), g.as(t, "root", "r")
	if _, err := g.lease.LeaseGrant(root, &pb.LeaseGrantRequest{ID: 1, TTL: 60}); err != nil {
		t.Fatal(err)
	}
	if _, err := g.kv.Put(root, &pb.PutRequest{Key: []byte("x"), Lease: 1}); err != nil {
		t.Fatal(err)
	}
	const ok = ""
	const denied, empty, bad = "etcdserver: permission denied", "etcdserver: user name is empty", "etcdserver: invalid auth token"
	for _, tt := range []struct {
		name                string
		call                func(ctx context.Context) error
		tom, nobody, forged string
	}{
		{"put", func(ctx context.Context) error {
			_, err := g.kv.Put(ctx, &pb.PutRequest{Key: []byte("a")})
			return err
		}, ok, empty, bad},
		{"put elsewhere", func(ctx context.Context) error {
			_, err := g.kv.Put(ctx, &pb.PutRequest{Key: []byte("c")})
			return err
		}, denied, empty, bad},
		{"range", func(ctx context.Context) error {
			_, err := g.kv.Range(ctx, &pb.RangeRequest{Key: []byte("a")})
			return err
		}, ok, empty, bad},
		{"range elsewhere", func(ctx context.Context) error {
			_, err := g.kv.Range(ctx, &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte{0}, Serializable: true})
			return err
		}, denied, empty, bad},
		{"txn that reads", func(ctx context.Context) error {
			_, err := g.kv.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte("x")}}})
			return err
		}, denied, empty, bad},
		{"compact", func(ctx context.Context) error {
			_, err := g.kv.Compact(ctx, &pb.CompactionRequest{})
			return err
		}, denied, empty, bad},
		{"lease", func(ctx context.Context) error {
			_, err := g.lease.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60})
			return err
		}, ok, empty, bad},
		{"time to live", func(ctx context.Context) error {
			_, err := g.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: 1})
			return err
		}, ok, empty, bad},
		{"keys of a lease", func(ctx context.Context) error {
			_, err := g.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: 1, Keys: true})
			return err
		}, denied, empty, bad},
		{"leases", func(ctx context.Context) error {
			_, err := g.lease.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
			return err
		}, denied, empty, bad},
		{"keep alive", func(ctx context.Context) error { return keepAlive(ctx, g.lease, 1) }, denied, empty, bad},
		{"status", func(ctx context.Context) error { _, err := m.Status(ctx, &pb.StatusRequest{}); return err }, ok, empty, bad},
		{"alarms", func(ctx context.Context) error { _, err := m.Alarm(ctx, &pb.AlarmRequest{}); return err }, ok, empty, bad},
		{"clear alarm", func(ctx context.Context) error {
			_, err := m.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE})
			return err
		}, denied, empty, bad},
		{"hash", func(ctx context.Context) error { _, err := m.Hash(ctx, &pb.HashRequest{}); return err }, denied, empty, bad},
		{"hash of keys", func(ctx context.Context) error { _, err := m.HashKV(ctx, &pb.HashKVRequest{}); return err }, denied, empty, bad},
		{"defragment", func(ctx context.Context) error {
			_, err := m.Defragment(ctx, &pb.DefragmentRequest{})
			return err
		}, denied, empty, bad},
		{"move leader", func(ctx context.Context) error {
			_, err := m.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: 3})
			return err
		}, denied, empty, bad},
		{"members", func(ctx context.Context) error { _, err := c.MemberList(ctx, &pb.MemberListRequest{}); return err }, ok, empty, bad},
		{"auth status", func(ctx context.Context) error {
			_, err := g.auth.AuthStatus(ctx, &pb.AuthStatusRequest{})
			return err
		}, ok, ok, bad},
		{"users", func(ctx context.Context) error { _, err := g.auth.UserList(ctx, &pb.AuthUserListRequest{}); return err }, denied, empty, bad},
		{"roles", func(ctx context.Context) error { _, err := g.auth.RoleList(ctx, &pb.AuthRoleListRequest{}); return err }, denied, empty, bad},
		{"himself", func(ctx context.Context) error {
			_, err := g.auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: "tom"})
			return err
		}, ok, empty, bad},
		{"another", func(ctx context.Context) error {
			_, err := g.auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: "root"})
			return err
		}, denied, empty, bad},
		{"his role", func(ctx context.Context) error {
			_, err := g.auth.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: "some"})
			return err
		}, ok, empty, bad},
		{"another role", func(ctx context.Context) error {
			_, err := g.auth.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: "x"})
			return err
		}, denied, empty, bad},
		{"new user", func(ctx context.Context) error {
			_, err := g.auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root"})
			return err
		}, denied, empty, bad},
		{"permission without keys", func(ctx context.Context) error {
			_, err := g.auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "some"})
			return err
		}, denied, empty, bad},
		{"turn off", func(ctx context.Context) error {
			_, err := g.auth.AuthDisable(ctx, &pb.AuthDisableRequest{})
			return err
		}, denied, empty, bad},
	} {
		forged := metadata.AppendToOutgoingContext(t.Context(), "token", "abcdefghijklmnop.17")
		for who, by := range map[string]struct {
			ctx  context.Context
			want string
		}{"tom": {tom, tt.tom}, "nobody": {t.Context(), tt.nobody}, "a forger": {forged, tt.forged}} {
			if got := text(tt.call(by.ctx)); got != by.want {
				t.Errorf("%s by %s: got %q, want %q", tt.name, who, got, by.want)
			}
		}
		switch got := text(tt.call(root)); got {
		case denied, empty, bad:
			t.Errorf("%s by root: %s", tt.name, got)
		}
	}
}

// keepAlive renews a lease once.
func keepAlive(ctx context.Context, c pb.LeaseClient, id int64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: id}); err != nil {
		return err
	}
	_, err = stream.Recv()
	return err
}

// TestUsersAndRoles reads back the users and roles that it has created.
func TestUsersAndRoles(t *testing.T) {
	g := serveGuarded(t)
	root := g.as(t, "root", "r")
	h := func(r interface{ GetHeader() *pb.ResponseHeader }) *pb.ResponseHeader { return r.GetHeader() }
	users, err := g.auth.UserList(root, &pb.AuthUserListRequest{})
	same(t, "users", users, &pb.AuthUserListResponse{Header: h(users), Users: []string{"root", "tom"}}, err)
	user, err := g.auth.UserGet(root, &pb.AuthUserGetRequest{Name: "tom"})
	same(t, "user", user, &pb.AuthUserGetResponse{Header: h(user), Roles: []string{"some"}}, err)
	role, err := g.auth.RoleGet(root, &pb.AuthRoleGetRequest{Role: "some"})
	same(t, "role", role, &pb.AuthRoleGetResponse{Header: h(role), Perm: []*authpb.Permission{
		{PermType: authpb.Permission_READWRITE, Key: []byte("a"), RangeEnd: []byte("c")},
	}}, err)
	for _, p := range []*authpb.Permission{{PermType: authpb.Permission_READ, Key: []byte("d")}, {PermType: authpb.Permission_WRITE, Key: []byte("e"), RangeEnd: []byte("f")}, {PermType: authpb.Permission_READ, Key: []byte("g"), RangeEnd: []byte("h")}} {
		if _, err := g.auth.RoleGrantPermission(root, &pb.AuthRoleGrantPermissionRequest{Name: "some", Perm: p}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := g.auth.RoleRevokePermission(root, &pb.AuthRoleRevokePermissionRequest{Role: "some", Key: []byte("g"), RangeEnd: []byte("h")}); err != nil {
		t.Errorf("revoke: %v", err)
	}
	role, err = g.auth.RoleGet(root, &pb.AuthRoleGetRequest{Role: "some"})
	same(t, "role with more", role, &pb.AuthRoleGetResponse{Header: h(role), Perm: []*authpb.Permission{
		{PermType: authpb.Permission_READWRITE, Key: []byte("a"), RangeEnd: []byte("c")}, {PermType: authpb.Permission_READ, Key: []byte("d")},
		{PermType: authpb.Permission_WRITE, Key: []byte("e"), RangeEnd: []byte("f")},
	}}, err)
	_, err = g.auth.RoleGet(root, &pb.AuthRoleGetRequest{Role: "root"})
	sameStatus(t, "the role root was not made", err, codes.FailedPrecondition, "etcdserver: role name not found")
	if _, err = g.auth.RoleAdd(root, &pb.AuthRoleAddRequest{Name: "root"}); err != nil {
		t.Fatal(err)
	}
	role, err = g.auth.RoleGet(root, &pb.AuthRoleGetRequest{Role: "root"})
	same(t, "root", role, &pb.AuthRoleGetResponse{Header: h(role), Perm: []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte{0}}}}, err)
	status, err := g.auth.AuthStatus(t.Context(), &pb.AuthStatusRequest{})
	same(t, "status", status, &pb.AuthStatusResponse{Header: h(status), Enabled: true, AuthRevision: 12}, err)

	// The JSON API, and programs that treat gRPC like HTTP, send the token in another header.
	token := strings.Join(metadata.ValueFromIncomingContext(incoming(root), "token"), "")
	for _, prefix := range []string{"", "Bearer "} {
		if _, err := g.auth.UserList(metadata.AppendToOutgoingContext(t.Context(), "authorization", prefix+token), &pb.AuthUserListRequest{}); err != nil {
			t.Errorf("authorization: %sTOKEN: %v", prefix, err)
		}
	}
}

// incoming returns a context with metadata as a server receives it.
func incoming(ctx context.Context) context.Context {
	sent, _ := metadata.FromOutgoingContext(ctx)
	return metadata.NewIncomingContext(ctx, sent)
}

// TestAuthenticateErrors checks etcd's errors for users who cannot log in.
func TestAuthenticateErrors(t *testing.T) {
	g := serveGuarded(t)
	root := g.as(t, "root", "r")
	if _, err := g.auth.UserAdd(root, &pb.AuthUserAddRequest{Name: "cert", Options: &authpb.UserAddOptions{NoPassword: true}}); err != nil {
		t.Fatal(err)
	}
	come := func(ctx context.Context, name, password string) error {
		_, err := g.auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: name, Password: password})
		return err
	}
	const failed = "etcdserver: authentication failed, invalid user ID or password"
	sameStatus(t, "wrong password", come(t.Context(), "tom", "x"), codes.InvalidArgument, failed)
	sameStatus(t, "unknown user", come(t.Context(), "bob", "t"), codes.InvalidArgument, failed)
	sameStatus(t, "without password", come(t.Context(), "cert", ""), codes.Unknown, "auth: authentication failed, password was given for no password user")
	if err := come(metadata.AppendToOutgoingContext(t.Context(), "token", "old"), "tom", "t"); err != nil {
		t.Errorf("with a token that is over: %v", err)
	}
	if _, err := g.auth.AuthDisable(root, &pb.AuthDisableRequest{}); err != nil {
		t.Fatal(err)
	}
	sameStatus(t, "while it is off", come(t.Context(), "tom", "t"), codes.FailedPrecondition, "etcdserver: authentication is not enabled")
}

// TestTokenEndsWithPassword checks that a token is valid until the password of its user changes.
func TestTokenEndsWithPassword(t *testing.T) {
	g := serveGuarded(t)
	root, tom := g.as(t, "root", "r"), g.as(t, "tom", "t")
	read := func() error { _, err := g.kv.Range(tom, &pb.RangeRequest{Key: []byte("a")}); return err }
	if _, err := g.auth.RoleAdd(root, &pb.AuthRoleAddRequest{Name: "more"}); err != nil || read() != nil {
		t.Errorf("after a change of others: %v, %v", err, read())
	}
	if _, err := g.auth.UserChangePassword(root, &pb.AuthUserChangePasswordRequest{Name: "tom", Password: "new"}); err != nil {
		t.Fatal(err)
	}
	sameStatus(t, "after his own", read(), codes.Unauthenticated, "etcdserver: invalid auth token")
	tom = g.as(t, "tom", "new")
	if err := read(); err != nil {
		t.Errorf("with the new one: %v", err)
	}
}

// TestWatchNeedsRights checks that a refused watch does not end its stream, and gets the reason in etcd's long form.
func TestWatchNeedsRights(t *testing.T) {
	g := serveGuarded(t)
	for _, c := range []struct {
		name, token, key, want string
	}{
		{"his key", "", "a", ""},
		{"another", "", "x", "rpc error: code = PermissionDenied desc = etcdserver: permission denied"},
		{"bad token", "x", "a", "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"},
		{"nobody", "-", "a", "rpc error: code = InvalidArgument desc = etcdserver: user name is empty"},
	} {
		ctx := g.as(t, "tom", "t")
		switch c.token {
		case "x":
			ctx = metadata.AppendToOutgoingContext(t.Context(), "token", "x")
		case "-":
			ctx = t.Context()
		}
		ctx, cancel := context.WithTimeout(ctx, waittest.Deadline)
		stream, err := pb.NewWatchClient(g.conn).Watch(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(c.key)}}}); err != nil {
				t.Fatal(err)
			}
			r, err := stream.Recv()
			if err != nil || !r.Created || r.Canceled != (c.want != "") || r.CancelReason != c.want {
				t.Errorf("%s: %v, %v, want %q", c.name, r, err, c.want)
			}
		}
		cancel()
	}
}

// TestUsersWaitForTheLevel checks that no user is created while some member would not understand it.
func TestUsersWaitForTheLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, func(o *Options) { o.RequestTimeout = 100 * time.Millisecond })
		s.replica.set(func() { s.replica.machine = state.New(1) })
		s.apply(t, &command.Bootstrap{})
		_, err := pb.NewAuthClient(s.conn).RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: "a"})
		sameStatus(t, "at level 1", err, codes.FailedPrecondition, "etcdserver: not capable")
		s.apply(t, &command.SetLevel{Level: command.LevelUsers})
		if _, err := pb.NewAuthClient(s.conn).RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: "a"}); err != nil {
			t.Errorf("at level 2: %v", err)
		}
	})
}

// TestOpenTreeIsTold checks the warning after authentication was turned on: ZooKeeper clients can still read the tree.
// It says how to protect the tree, and does not come if the tree is protected.
func TestOpenTreeIsTold(t *testing.T) {
	for _, closed := range []bool{false, true} {
		var log bytes.Buffer
		r := serve(t, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		r.apply(t, &command.SetLevel{Level: command.LevelUsers})
		r.apply(t, &command.ChangeUser{Name: "root"})
		r.apply(t, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"})
		if closed {
			list := []command.ACL{{Perms: command.PermAll, Scheme: "etcd", ID: "ann"}}
			r.replica.set(func() { r.replica.applyAs(command.Caller{}, &command.SetACL{Path: "/", ACL: list, Version: -1}) })
		}
		if _, err := pb.NewAuthClient(r.conn).AuthEnable(t.Context(), &pb.AuthEnableRequest{}); err != nil {
			t.Fatal(err)
		}
		r.end()
		if told := strings.Contains(log.String(), "setAcl -R /ann etcd:ann:cdrwa"); told == closed {
			t.Errorf("the tree is closed: %v, and the log says %q", closed, log.String())
		}
	}
}

// TestHashedPassword checks that a user manager may send the bcrypt hash of a password, so that the password itself is
// never sent.
func TestHashedPassword(t *testing.T) {
	g := serveGuarded(t)
	root := g.as(t, "root", "r")
	hashed := func(password string) string {
		hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
		if err != nil {
			t.Fatal(err)
		}
		return base64.StdEncoding.EncodeToString(hash)
	}
	if _, err := g.auth.UserAdd(root, &pb.AuthUserAddRequest{Name: "ann", HashedPassword: hashed("a")}); err != nil {
		t.Fatal(err)
	}
	g.as(t, "ann", "a")
	if _, err := g.auth.UserChangePassword(root, &pb.AuthUserChangePasswordRequest{Name: "ann", HashedPassword: hashed("b")}); err != nil {
		t.Fatal(err)
	}
	g.as(t, "ann", "b")
	for _, wrong := range []string{"a", "YQ==", hashed("c")[:40]} {
		_, err := g.auth.UserChangePassword(root, &pb.AuthUserChangePasswordRequest{Name: "ann", HashedPassword: wrong})
		sameStatus(t, wrong, err, codes.InvalidArgument, "okapi: hashed_password must be what bcrypt makes of the password, in base64")
	}
	g.as(t, "ann", "b")
}

// TestAnswersOfUserChanges compares the whole answers of the calls that change users and roles, and their errors.
func TestAnswersOfUserChanges(t *testing.T) {
	r := serve(t, nil)
	r.apply(t, &command.SetLevel{Level: command.LevelUsers})
	a, ctx, h := pb.NewAuthClient(r.conn), t.Context(), at(1)
	perm := &authpb.Permission{PermType: authpb.Permission_READ, Key: []byte("a"), RangeEnd: []byte("b")}
	for _, c := range []struct {
		name string
		call func() (proto.Message, error)
		want proto.Message
		text string // of the error
	}{
		{"a user", func() (proto.Message, error) {
			return a.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "ann", Password: "a"})
		}, &pb.AuthUserAddResponse{Header: h}, ""},
		{"the same user", func() (proto.Message, error) {
			return a.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "ann", Password: "a"})
		}, nil, "etcdserver: user name already exists"},
		{"a role", func() (proto.Message, error) { return a.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "r"}) }, &pb.AuthRoleAddResponse{Header: h}, ""},
		{"the same role", func() (proto.Message, error) { return a.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "r"}) }, nil, "etcdserver: role name already exists"},
		{"a role for the user", func() (proto.Message, error) {
			return a.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "ann", Role: "r"})
		}, &pb.AuthUserGrantRoleResponse{Header: h}, ""},
		{"no such role", func() (proto.Message, error) {
			return a.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "ann", Role: "x"})
		}, nil, "etcdserver: role name not found"},
		{"keys for the role", func() (proto.Message, error) {
			return a.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "r", Perm: perm})
		}, &pb.AuthRoleGrantPermissionResponse{Header: h}, ""},
		{"no keys", func() (proto.Message, error) {
			return a.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "r"})
		}, nil, "etcdserver: permission not given"},
		{"the user", func() (proto.Message, error) { return a.UserGet(ctx, &pb.AuthUserGetRequest{Name: "ann"}) }, &pb.AuthUserGetResponse{Header: h, Roles: []string{"r"}}, ""},
		{"no such user", func() (proto.Message, error) { return a.UserGet(ctx, &pb.AuthUserGetRequest{Name: "bob"}) }, nil, "etcdserver: user name not found"},
		{"all users", func() (proto.Message, error) { return a.UserList(ctx, &pb.AuthUserListRequest{}) }, &pb.AuthUserListResponse{Header: h, Users: []string{"ann"}}, ""},
		{"the role", func() (proto.Message, error) { return a.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: "r"}) }, &pb.AuthRoleGetResponse{Header: h, Perm: []*authpb.Permission{perm}}, ""},
		{"all roles", func() (proto.Message, error) { return a.RoleList(ctx, &pb.AuthRoleListRequest{}) }, &pb.AuthRoleListResponse{Header: h, Roles: []string{"r"}}, ""},
		{"other keys taken from the role", func() (proto.Message, error) {
			return a.RoleRevokePermission(ctx, &pb.AuthRoleRevokePermissionRequest{Role: "r", Key: []byte("a")})
		}, nil, "etcdserver: permission is not granted to the role"},
		{"its keys taken from the role", func() (proto.Message, error) {
			return a.RoleRevokePermission(ctx, &pb.AuthRoleRevokePermissionRequest{Role: "r", Key: []byte("a"), RangeEnd: []byte("b")})
		}, &pb.AuthRoleRevokePermissionResponse{Header: h}, ""},
		{"the role taken from the user", func() (proto.Message, error) {
			return a.UserRevokeRole(ctx, &pb.AuthUserRevokeRoleRequest{Name: "ann", Role: "r"})
		}, &pb.AuthUserRevokeRoleResponse{Header: h}, ""},
		{"once more", func() (proto.Message, error) {
			return a.UserRevokeRole(ctx, &pb.AuthUserRevokeRoleRequest{Name: "ann", Role: "r"})
		}, nil, "etcdserver: role is not granted to the user"},
		{"a password", func() (proto.Message, error) {
			return a.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: "ann", Password: "b"})
		}, &pb.AuthUserChangePasswordResponse{Header: h}, ""},
		{"a password for nobody", func() (proto.Message, error) {
			return a.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: "bob", Password: "b"})
		}, nil, "etcdserver: user name not found"},
		{"on without root", func() (proto.Message, error) { return a.AuthEnable(ctx, &pb.AuthEnableRequest{}) }, nil, "etcdserver: root user does not exist"},
		{"no role", func() (proto.Message, error) { return a.RoleDelete(ctx, &pb.AuthRoleDeleteRequest{Role: "r"}) }, &pb.AuthRoleDeleteResponse{Header: h}, ""},
		{"no role to delete", func() (proto.Message, error) { return a.RoleDelete(ctx, &pb.AuthRoleDeleteRequest{Role: "r"}) }, nil, "etcdserver: role name not found"},
		{"no user", func() (proto.Message, error) { return a.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: "ann"}) }, &pb.AuthUserDeleteResponse{Header: h}, ""},
		{"no user to delete", func() (proto.Message, error) { return a.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: "ann"}) }, nil, "etcdserver: user name not found"},
		{"off", func() (proto.Message, error) { return a.AuthDisable(ctx, &pb.AuthDisableRequest{}) }, &pb.AuthDisableResponse{Header: h}, ""},
	} {
		got, err := c.call()
		if c.text != "" {
			if text(err) != c.text {
				t.Errorf("%s: %v, want %s", c.name, err, c.text)
			}
			continue
		}
		same(t, c.name, got, c.want, err)
	}
}
