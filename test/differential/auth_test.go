package differential

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/test/harness"
)

// rightsSteps is the number of changes and requests.
const rightsSteps = 4000

// rights is one server with authentication on, and its users.
type rights struct {
	*side
	auth pb.AuthClient
	as   map[string]context.Context
}

var (
	guardedKeys = []string{"a", "a\x00", "ab", "b", "b\x00", "c", "d", "\xff"}
	guardedEnds = []string{"", "\x00", "b", "b\x00", "c", "d", "a"}
	guardRoles  = []string{"one", "two", "three"}
)

// TestRights grants and revokes permissions at random, while a user with three roles reads, writes and deletes ranges
// of keys. okapi must refuse what etcd refuses, and give the same answers.
func TestRights(t *testing.T) {
	harness.RequireEtcd(t, tools)
	etcd := newRights(t, &side{name: "etcd", member: harness.NewEtcd(t, tools, "--bcrypt-cost", "4")})
	okapi := newRights(t, &side{name: "okapi", member: harness.NewCluster(t, tools, 1, "--log-level", "info", "--bcrypt-cost", "4").Members[0]})
	r, outcomes := rand.New(rand.NewPCG(seedFlag(), 0)), map[string]int{}
	for step := range rightsSteps {
		what, call := drawGuarded(r)
		want, got := outcome(call(etcd)), outcome(call(okapi))
		if want != got {
			t.Fatalf("seed %d, step %d, %s: okapi says %s, etcd %s", seedFlag(), step, what, got, want)
		}
		kind, _, _ := strings.Cut(what, " ")
		how, _, _ := strings.Cut(want, " ") // "ok" or the code
		outcomes[kind+": "+how]++
	}
	for _, kind := range sortedKeys(outcomes) {
		t.Logf("%7d  %s", outcomes[kind], kind)
	}
}

// outcome returns an answer as text, without its header, which the scripts compare.
func outcome(a answer) string {
	if a.text != "" {
		return fmt.Sprintf("%v %s", a.code, a.text)
	}
	text := "ok"
	for _, m := range a.messages {
		m = proto.Clone(m)
		reflected := m.ProtoReflect()
		reflected.Clear(reflected.Descriptor().Fields().ByName("header"))
		data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		text += fmt.Sprintf(" %q", data)
	}
	return text
}

func newRights(t *testing.T, s *side) *rights {
	s.start(t)
	t.Cleanup(s.stop)
	g := &rights{side: s, auth: pb.NewAuthClient(s.conn), as: map[string]context.Context{"nobody": t.Context()}}
	ok := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v: %v", s, err)
		}
	}
	ctx := t.Context()
	for _, user := range []string{"root", "tom"} {
		ok(g.auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: user, Password: user}))
	}
	ok(g.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}))
	for _, role := range guardRoles {
		ok(g.auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: role}))
		ok(g.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "tom", Role: role}))
	}
	ok(g.auth.AuthEnable(ctx, &pb.AuthEnableRequest{}))
	for _, user := range []string{"root", "tom"} {
		r, err := g.auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: user})
		ok(r, err)
		g.as[user] = metadata.AppendToOutgoingContext(ctx, "token", r.GetToken())
	}
	return g
}

// drawGuarded draws a change of the roles, or a request.
func drawGuarded(r *rand.Rand) (what string, call func(*rights) answer) {
	key, end := guardedKeys[r.IntN(len(guardedKeys))], guardedEnds[r.IntN(len(guardedEnds))]
	if end > "\x00" && end <= key {
		end = "" // whether an empty range is permitted depends on the shape of etcd's tree of permissions
	}
	role := r.IntN(len(guardRoles))
	// A role has only one range for each key. If there are two that begin with the same key, etcd sometimes keeps the
	// old permission beside the new one.
	granted, name := guardedEnds[(slices.Index(guardedKeys, key)+2*role)%len(guardedEnds)], guardRoles[role]
	use := authpb.Permission_Type(r.IntN(3))
	user := []string{"tom", "tom", "tom", "tom", "tom", "root", "nobody"}[r.IntN(7)]
	switch r.IntN(10) {
	case 0:
		return fmt.Sprintf("grant %s %q %q %v", name, key, granted, use), func(s *rights) answer {
			return answered(s.auth.RoleGrantPermission(s.as["root"], &pb.AuthRoleGrantPermissionRequest{
				Name: name, Perm: &authpb.Permission{PermType: use, Key: []byte(key), RangeEnd: []byte(granted)},
			}))
		}
	case 1, 2: // otherwise everything would soon be permitted
		return fmt.Sprintf("revoke %s %q %q", name, key, granted), func(s *rights) answer {
			return answered(s.auth.RoleRevokePermission(s.as["root"], &pb.AuthRoleRevokePermissionRequest{Role: name, Key: []byte(key), RangeEnd: []byte(granted)}))
		}
	case 3:
		return "role " + name, func(s *rights) answer {
			return answered(s.auth.RoleGet(s.as["tom"], &pb.AuthRoleGetRequest{Role: name}))
		}
	case 4, 5:
		return fmt.Sprintf("put %q by %s", key, user), func(s *rights) answer {
			return answered(s.kv.Put(s.as[user], &pb.PutRequest{Key: []byte(key), PrevKv: use == authpb.Permission_READ}))
		}
	case 6:
		return fmt.Sprintf("delete %q %q by %s", key, end, user), func(s *rights) answer {
			return answered(s.kv.DeleteRange(s.as[user], &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end), PrevKv: use == authpb.Permission_READ}))
		}
	default:
		return fmt.Sprintf("range %q %q by %s", key, end, user), func(s *rights) answer {
			return answered(s.kv.Range(s.as[user], &pb.RangeRequest{Key: []byte(key), RangeEnd: []byte(end), Serializable: use == authpb.Permission_READ}))
		}
	}
}
