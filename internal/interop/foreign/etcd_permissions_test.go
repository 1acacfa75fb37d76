package foreign

import (
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// withUsers turns on authentication, and returns a connection of a user. It may read and write what begins with a/,
// read c, and write d.
func (e *etcd) withUsers(t *testing.T) *etcd {
	t.Helper()
	conn, err := e.connection(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	auth := pb.NewAuthClient(conn)
	for _, user := range []string{"root", "ann"} {
		if _, err := auth.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: user, Password: "pw"}); err != nil {
			t.Fatal(err)
		}
		if _, err := auth.RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: user}); err != nil {
			t.Fatal(err)
		}
		if _, err := auth.UserGrantRole(t.Context(), &pb.AuthUserGrantRoleRequest{User: user, Role: user}); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range []*authpb.Permission{
		{PermType: authpb.READWRITE, Key: []byte("a/"), RangeEnd: []byte("a0")}, {PermType: authpb.READ, Key: []byte("c")}, {PermType: authpb.WRITE, Key: []byte("d")},
	} {
		if _, err := auth.RoleGrantPermission(t.Context(), &pb.AuthRoleGrantPermissionRequest{Name: "ann", Perm: p}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := auth.AuthEnable(t.Context(), &pb.AuthEnableRequest{}); err != nil {
		t.Fatal(err)
	}
	return e.as(t, "ann:pw")
}

// as returns a connection to the same etcd as a user.
func (e *etcd) as(t *testing.T, user string) *etcd {
	t.Helper()
	cluster, err := OpenEtcd(t.Context(), Options{Servers: e.options.Servers, User: user})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	return cluster.ForeignData.(*etcd)
}

// TestEtcdPermissions: a user reads what its roles allow, and learns that this is not all.
func TestEtcdPermissions(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a/1", "a/2", "b", "c", "d")
	ann := e.withUsers(t)
	if got := ann.names(t, admin.Walk{Scope: state.Scope{Below: "a"}}); got != "a/1 a/2" {
		t.Errorf("below a: %s", got)
	}
	for _, c := range []struct {
		depth       int
		names, want string
	}{
		{0, "a/1 a/2 c", "below key:, you may read only key:a/, key:c"},
		{1, "a/ c", "below key:, you may read only key:a/, key:c"},
	} {
		names := ""
		err := ann.Items(t.Context(), admin.Walk{Scope: state.Scope{Depth: c.depth}}, func(it *state.Item) bool {
			names += " " + it.Name
			return true
		})
		if names = strings.TrimSpace(names); names != c.names || err == nil || err.Error() != c.want {
			t.Errorf("got %s, %v; want %s, %s", names, err, c.names, c.want)
		}
	}
	_, err := ann.Edit(t.Context(), &command.Edit{Items: []command.EditItem{{Name: "a/3"}, {Name: "d"}, {Name: "c"}}})
	if err == nil || err.Error() != "you may not change key:c" {
		t.Errorf("a change that is not permitted: %v", err)
	}
	for user, want := range map[string]string{
		"":         "this etcd requires a login: give --user name:password",
		"ann:none": "the etcd does not accept this user and password: check --user",
	} {
		if err := e.as(t, user).Items(t.Context(), admin.Walk{}, nil); err == nil || err.Error() != want {
			t.Errorf("as %q: %v, want %s", user, err, want)
		}
	}
}
