package etcd

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestFieldsOfRefusedChanges: the audit line of a refused change has the same fields as that of an accepted one. See
// fieldsOf in internal/server/audit/fields.go. A refused read has no line.
func TestFieldsOfRefusedChanges(t *testing.T) {
	for _, c := range []struct {
		request proto.Message
		want    string
	}{
		{&pb.PutRequest{Key: []byte("a"), Lease: 5}, "operation=put key=a"},
		{&pb.DeleteRangeRequest{Key: []byte("a"), RangeEnd: []byte("b")}, "operation=delete key=a range_end=b"},
		{&pb.CompactionRequest{Revision: 12}, "operation=compact revision=12"},
		{&pb.LeaseGrantRequest{ID: 0x1f}, "operation=grantLease lease=1f"},
		{&pb.LeaseGrantRequest{TTL: 5}, "operation=grantLease"}, // it gets its id when it is accepted
		{&pb.LeaseRevokeRequest{ID: -1}, "operation=revokeLease lease=ffffffffffffffff"},
		{&pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: 0xab}, "operation=alarm member=ab"},
		{&pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE}, "operation=alarm member=0"},
		{&pb.MemberAddRequest{PeerURLs: []string{"http://a:1", "http://b:1"}}, "operation=addMember peer_urls=http://a:1,http://b:1"},
		{&pb.MemberRemoveRequest{ID: 0xab}, "operation=removeMember member=ab"},
		{&pb.MemberUpdateRequest{ID: 0xab, PeerURLs: []string{"http://a:1"}}, "operation=setPeerURLs member=ab peer_urls=http://a:1"},
		{&pb.MoveLeaderRequest{TargetID: 0xab}, "operation=moveLeader member=ab"},
		{&pb.AuthUserGrantRoleRequest{User: "ann", Role: "dev"}, "operation=grantRole name=ann role=dev"},
		{&pb.AuthUserRevokeRoleRequest{Name: "ann", Role: "dev"}, "operation=revokeRole name=ann role=dev"},
		{&pb.AuthRoleDeleteRequest{Role: "dev"}, "operation=deleteRole name=dev"},
		{&pb.AuthRoleGrantPermissionRequest{Name: "dev", Perm: &authpb.Permission{Key: []byte("a"), RangeEnd: []byte("b")}}, "operation=grantPermission name=dev key=a range_end=b"},
		{&pb.AuthRoleRevokePermissionRequest{Role: "dev", Key: []byte("a")}, "operation=revokePermission name=dev key=a"},
		{&pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{}}}}}, "operation=txn"},
		{&pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{}}}}}, ""},
		{&pb.AlarmRequest{Action: pb.AlarmRequest_GET}, ""},
		{&pb.RangeRequest{Key: []byte("a")}, ""},
	} {
		var got []string
		auditor(func(_ command.Caller, _ error, fields ...string) {
			for i := 0; i < len(fields); i += 2 {
				got = append(got, fields[i]+"="+fields[i+1])
			}
		}).note(command.Caller{}, c.request, errors.New("no"))
		if line := strings.Join(got, " "); line != c.want {
			t.Errorf("%T: %q, want %q", c.request, line, c.want)
		}
	}
}

// TestAuditOfV2Refusals: a change over the version 2 API has a line if its caller cannot log in, or may not even read
// what it wants to change. A refused read has none.
func TestAuditOfV2Refusals(t *testing.T) {
	noted := make(chan string, 10)
	r := serve(t, func(o *Options) {
		o.V2 = true
		o.Audit = func(who command.Caller, err error, fields ...string) {
			noted <- strings.TrimSpace(who.User + " " + strings.Join(fields, " ") + ": " + err.Error())
		}
	})
	r.apply(t, &command.SetLevel{Level: command.LevelUsers})
	r.apply(t, &command.Put{Key: "/zk/file", Value: []byte("1")})
	g := guard(t, r)
	const wrong, denied = "authentication failed, invalid user ID or password", "permission denied"
	for _, c := range []struct{ user, method, path, want string }{
		{"wrong", "PUT", "/keys/file", "operation put key /zk/file: " + wrong},
		{"wrong", "POST", "/keys/queue/", "operation put key /zk/queue: " + wrong},
		{"wrong", "DELETE", "/keys/file?prevValue=1", "operation delete key /zk/file: " + wrong},
		{"wrong", "POST", "/members", "operation addMember: " + wrong},
		{"wrong", "PUT", "/members/4d", "operation setPeerURLs member 4d: " + wrong},
		{"wrong", "DELETE", "/members/4d", "operation removeMember member 4d: " + wrong},
		{"tom", "DELETE", "/members/4d", "tom operation removeMember member 4d: " + denied},
		{"tom", "PUT", "/keys/file", "tom operation put key /zk/file: " + denied},
		{"nobody", "DELETE", "/keys/file", "operation delete key /zk/file: " + denied},
		{"wrong", "GET", "/keys/file", ""},
		{"tom", "GET", "/keys/file", ""},
		{"wrong", "GET", "/members", ""},
	} {
		if status, body := g.askAs(t, c.user, c.method, c.path, "value=2"); status != http.StatusUnauthorized {
			t.Errorf("%s %s by %s: %d %s", c.method, c.path, c.user, status, body)
		}
		got := "" // The line comes before the answer.
		for len(noted) > 0 {
			got += <-noted
		}
		if got != c.want {
			t.Errorf("%s %s by %s: the line is %q, want %q", c.method, c.path, c.user, got, c.want)
		}
	}
}

// TestRefusedChangesAreAudited has changes that are refused before they become commands: by the rights of their
// callers, and by their size. Changes that become commands are logged elsewhere.
func TestRefusedChangesAreAudited(t *testing.T) {
	var mu sync.Mutex
	var lines []string
	r := serve(t, func(o *Options) {
		o.MaxRequestBytes = 1000
		o.Audit = func(who command.Caller, err error, fields ...string) {
			mu.Lock()
			defer mu.Unlock()
			lines = append(lines, fmt.Sprintf("%s: %v: %s", who.User, err, strings.Join(fields, " ")))
		}
	})
	r.apply(t, &command.SetLevel{Level: command.LevelUsers})
	g := guard(t, r)
	tom, forged := g.as(t, "tom", "t"), metadata.AppendToOutgoingContext(t.Context(), "token", "abcdefghijklmnop.17")
	large := &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1000)}
	inside, members := pb.NewKVClient(r.server.grpc.Local()), pb.NewClusterClient(r.conn)
	for _, c := range []struct {
		call func() error
		want []string
	}{
		{func() error { _, err := members.MemberRemove(tom, &pb.MemberRemoveRequest{ID: 4}); return err }, []string{"tom: permission denied: operation removeMember member 4"}},
		{func() error { _, err := members.MemberRemove(forged, &pb.MemberRemoveRequest{ID: 4}); return err }, []string{": invalid auth token: operation removeMember member 4"}},
		{func() error { _, err := g.kv.Put(forged, &pb.PutRequest{Key: []byte("a")}); return err }, []string{": invalid auth token: operation put key a"}},
		{func() error { _, err := g.kv.Put(tom, large); return err }, []string{"tom: request is too large: operation put key a"}},
		{func() error { _, err := inside.Put(tom, large); return err }, []string{"tom: request is too large: operation put key a"}},
		{func() error { _, err := g.auth.UserList(tom, &pb.AuthUserListRequest{}); return err }, nil},
		{func() error {
			if _, err := g.kv.Put(tom, &pb.PutRequest{Key: []byte("a")}); err != nil {
				return err
			}
			return errors.New("done")
		}, nil},
	} {
		mu.Lock()
		lines = nil
		mu.Unlock()
		err := c.call()
		mu.Lock()
		if diff := cmp.Diff(c.want, lines); diff != "" || err == nil {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
		mu.Unlock()
	}
}
