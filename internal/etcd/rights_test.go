package etcd

import (
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/etcd/recipepb"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// The groups of callers that may make a call.
const (
	forAll   = "everybody"
	forUsers = "users"
	forKeys  = "users with a role for the keys"
	forRoot  = "root"
)

// callRights has a row for each call of each service: a request, and who may make it. In a request, $key is a key,
// $below is one below it, and $peer is the peer URL of a member. Lease 1 is that of $key. The effect of root's request
// must not change the result of another one.
var callRights = map[string]struct{ request, who string }{
	"etcdserverpb.KV/Range":       {`{"key": "$key"}`, forKeys},
	"etcdserverpb.KV/RangeStream": {`{"key": "$key"}`, forKeys},
	"etcdserverpb.KV/Put":         {`{"key": "$key", "ignoreValue": true, "ignoreLease": true, "prevKv": true}`, forKeys},
	"etcdserverpb.KV/DeleteRange": {`{"key": "$key", "rangeEnd": "$key", "prevKv": true}`, forKeys},
	"etcdserverpb.KV/Txn":         {`{"success": [{"requestRange": {"key": "$key"}}]}`, forKeys},
	"etcdserverpb.KV/Compact":     {`{}`, forRoot},

	"etcdserverpb.Watch/Watch": {`{"createRequest": {"key": "$key", "startRevision": 1, "prevKv": true}}`, forKeys},

	"etcdserverpb.Lease/LeaseGrant":      {`{"TTL": 60}`, forUsers},
	"etcdserverpb.Lease/LeaseRevoke":     {`{"ID": 2}`, forUsers}, // without keys, or not there
	"etcdserverpb.Lease/LeaseKeepAlive":  {`{"ID": 1}`, forKeys},
	"etcdserverpb.Lease/LeaseTimeToLive": {`{"ID": 1, "keys": true}`, forKeys},
	"etcdserverpb.Lease/LeaseLeases":     {`{}`, forKeys},

	"etcdserverpb.Cluster/MemberAdd":     {`{"peerURLs": ["$peer"]}`, forRoot},
	"etcdserverpb.Cluster/MemberRemove":  {`{"ID": 77}`, forRoot},
	"etcdserverpb.Cluster/MemberUpdate":  {`{"ID": 77, "peerURLs": [":"]}`, forRoot},
	"etcdserverpb.Cluster/MemberPromote": {`{"ID": 77}`, forRoot},
	"etcdserverpb.Cluster/MemberList":    {`{}`, forUsers},

	"etcdserverpb.Maintenance/Alarm":      {`{}`, forUsers},
	"etcdserverpb.Maintenance/Status":     {`{}`, forUsers},
	"etcdserverpb.Maintenance/Defragment": {`{}`, forRoot},
	"etcdserverpb.Maintenance/Hash":       {`{}`, forRoot},
	"etcdserverpb.Maintenance/HashKV":     {`{}`, forRoot},
	"etcdserverpb.Maintenance/Snapshot":   {`{}`, forRoot},
	"etcdserverpb.Maintenance/MoveLeader": {`{"targetID": 3}`, forRoot},
	"etcdserverpb.Maintenance/Downgrade":  {`{}`, forRoot},

	"etcdserverpb.Auth/AuthEnable":           {`{}`, forRoot},
	"etcdserverpb.Auth/AuthDisable":          {`{}`, forRoot},
	"etcdserverpb.Auth/AuthStatus":           {`{}`, forAll},
	"etcdserverpb.Auth/Authenticate":         {`{"name": "none"}`, forAll},
	"etcdserverpb.Auth/UserAdd":              {`{"name": "root", "password": "x"}`, forRoot},
	"etcdserverpb.Auth/UserGet":              {`{"name": "root"}`, forRoot}, // TestWhoMayCall reads a user's own record
	"etcdserverpb.Auth/UserList":             {`{}`, forRoot},
	"etcdserverpb.Auth/UserDelete":           {`{"name": "none"}`, forRoot},
	"etcdserverpb.Auth/UserChangePassword":   {`{"name": "none", "password": "x"}`, forRoot},
	"etcdserverpb.Auth/UserGrantRole":        {`{"user": "none", "role": "some"}`, forRoot},
	"etcdserverpb.Auth/UserRevokeRole":       {`{"name": "none", "role": "some"}`, forRoot},
	"etcdserverpb.Auth/RoleAdd":              {`{"name": "some"}`, forRoot},
	"etcdserverpb.Auth/RoleGet":              {`{"role": "some"}`, forKeys}, // it is tom's own role
	"etcdserverpb.Auth/RoleList":             {`{}`, forRoot},
	"etcdserverpb.Auth/RoleDelete":           {`{"role": "none"}`, forRoot},
	"etcdserverpb.Auth/RoleGrantPermission":  {`{"name": "none", "perm": {"key": "$key"}}`, forRoot},
	"etcdserverpb.Auth/RoleRevokePermission": {`{"role": "none", "key": "$key"}`, forRoot},

	"v3lockpb.Lock/Lock":             {`{"name": "$key", "lease": 99}`, forKeys},
	"v3lockpb.Lock/Unlock":           {`{"key": "$below"}`, forKeys},
	"v3electionpb.Election/Campaign": {`{"name": "$key", "lease": 99}`, forKeys},
	"v3electionpb.Election/Proclaim": {`{"leader": {"name": "$key", "key": "$below", "rev": 1, "lease": 99}}`, forKeys},
	"v3electionpb.Election/Leader":   {`{"name": "$key"}`, forKeys},
	"v3electionpb.Election/Observe":  {`{"name": "$key"}`, forKeys},
	"v3electionpb.Election/Resign":   {`{"leader": {"name": "$key", "key": "$below", "rev": 1, "lease": 99}}`, forKeys},

	"grpc.health.v1.Health/Check": {`{}`, forAll},
	"grpc.health.v1.Health/List":  {`{}`, forAll},
	"grpc.health.v1.Health/Watch": {`{}`, forAll},

	"grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      {`{"listServices": ""}`, forAll},
	"grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": {`{"listServices": ""}`, forAll},
}

// rightsAt makes TestEveryCallHasItsRights use another server. A real etcd must do what the table says.
var rightsAt = flag.String("rights.at", "", "the address of a server with nothing in it, to go through the rights there")

// guardAt returns a server elsewhere on this machine.
func guardAt(t *testing.T, address string) *guarded {
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return guard(t, &running{conn: conn, kv: pb.NewKVClient(conn), lease: pb.NewLeaseClient(conn)})
}

// callOn makes a call with the request of its row for a key, and returns the first message of the answer.
func (g *guarded) callOn(ctx context.Context, t *testing.T, method, key string) (proto.Message, error) {
	t.Helper()
	service, name, _ := strings.Cut(method, "/")
	found, err := recipepb.Files{}.FindDescriptorByName(protoreflect.FullName(service))
	if err != nil {
		t.Fatal(err)
	}
	described := found.(protoreflect.ServiceDescriptor).Methods().ByName(protoreflect.Name(name))
	make := func(d protoreflect.MessageDescriptor) proto.Message {
		typ, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
		if err != nil { // It is of package recipepb.
			return dynamicpb.NewMessage(d)
		}
		return typ.New().Interface()
	}
	request, answer := make(described.Input()), make(described.Output())
	keys := strings.NewReplacer("$peer", g.peer, "$key", base64.StdEncoding.EncodeToString([]byte(key)), "$below", base64.StdEncoding.EncodeToString([]byte(key+"/x")))
	text := keys.Replace(callRights[method].request)
	if err := protojson.Unmarshal([]byte(text), request); err != nil {
		t.Fatalf("%s: %v", method, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := g.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/"+method)
	if err != nil {
		return nil, err
	}
	if err := stream.SendMsg(request); err != nil && err != io.EOF {
		return nil, err
	}
	if !described.IsStreamingClient() {
		_ = stream.CloseSend() // errors show below
	}
	err = stream.RecvMsg(answer)
	if w, ok := answer.(*pb.WatchResponse); ok && err == nil && w.Canceled {
		return nil, fmt.Errorf("%s", w.CancelReason)
	}
	return answer, err
}

// TestEveryCallHasItsRights makes all calls of the server as all kinds of callers, before and after the user tom loses
// his role. A new call without a row is refused until somebody has decided who may make it.
func TestEveryCallHasItsRights(t *testing.T) {
	var g *guarded
	if *rightsAt != "" {
		g = guardAt(t, *rightsAt)
	} else {
		g = serveGuarded(t)
		for service, has := range g.server.grpc.GetServiceInfo() {
			for _, m := range has.Methods {
				if _, known := callRights[service+"/"+m.Name]; !known {
					t.Errorf("%s/%s has no row: who may call it?", service, m.Name)
				}
			}
		}
	}
	root := g.as(t, "root", "r")
	for _, prepare := range []func() error{
		func() error { _, err := g.lease.LeaseGrant(root, &pb.LeaseGrantRequest{ID: 1, TTL: 6000}); return err },
		func() error { _, err := g.kv.Put(root, &pb.PutRequest{Key: []byte("a"), Lease: 1}); return err },
		func() error { _, err := g.kv.Put(root, &pb.PutRequest{Key: []byte("a/1")}); return err },
		func() error {
			_, err := g.auth.UserAdd(root, &pb.AuthUserAddRequest{Name: "idle", Password: "i"})
			return err
		},
	} {
		if err := prepare(); err != nil {
			t.Fatal(err)
		}
	}
	members, err := pb.NewClusterClient(g.conn).MemberList(root, &pb.MemberListRequest{})
	if err != nil {
		t.Fatal(err)
	}
	g.peer = members.Members[0].PeerURLs[0]
	cells := 0
	for _, hasRole := range []bool{true, false} {
		for method, row := range callRights {
			for caller, may := range map[string]bool{
				"nobody": row.who == forAll, "idle": row.who == forAll || row.who == forUsers,
				"tom": row.who == forAll || row.who == forUsers || row.who == forKeys && hasRole, "root": true,
			} {
				ctx := t.Context()
				if caller != "nobody" {
					ctx = g.as(t, caller, caller[:1])
				}
				ctx, cancel := context.WithTimeout(ctx, waittest.Deadline)
				_, err := g.callOn(ctx, t, method, "a")
				cancel()
				refused := strings.Contains(text(err), "permission denied") || strings.Contains(text(err), "user name is empty") ||
					err == io.EOF // etcd's Observe ends without a status
				if refused == may {
					t.Errorf("%s by %s, whose role is there: %v: %v; it is for %s", method, caller, hasRole, err, row.who)
				}
				if cells++; method == "etcdserverpb.Auth/AuthDisable" && caller == "root" {
					if _, err := g.auth.AuthEnable(t.Context(), &pb.AuthEnableRequest{}); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		if _, err := g.auth.UserRevokeRole(g.as(t, "root", "r"), &pb.AuthUserRevokeRoleRequest{Name: "tom", Role: "some"}); hasRole && err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d cells", cells)
}

// TestNoCallTellsOfHiddenNodes has a user whose role covers all keys, and a znode whose access list hides it from this
// user. No call may show anything of the znode.
func TestNoCallTellsOfHiddenNodes(t *testing.T) {
	g := serveGuarded(t)
	root := g.as(t, "root", "r")
	hidden := []command.ACL{{Perms: command.PermAll, Scheme: "etcd", ID: "ann"}}
	for _, c := range []command.Command{
		&command.LeaseGrant{ID: 1, TTL: 60}, &command.Put{Key: "/zk/box/hidden", Value: []byte("secret"), Lease: 1},
		&command.SetACL{Path: "/box/hidden", ACL: hidden, Version: -1}, &command.SetACL{Path: "/box", ACL: hidden, Version: -1},
		&command.ChangeRole{Action: command.GrantPermission, Name: "some", Key: "\x00", End: "\x00", Use: command.UseReadWrite},
	} {
		g.replica.set(func() { g.replica.applyAs(command.Caller{}, c) })
	}
	for method, row := range callRights {
		// These two wait for events; see TestWatchTheTree.
		if row.who != forKeys || method == "etcdserverpb.Watch/Watch" || method == "v3electionpb.Election/Observe" {
			continue
		}
		answer, err := g.callOn(g.as(t, "tom", "t"), t, method, "/zk/box/hidden")
		if said := fmt.Sprint(answer); strings.Contains(said, "secret") || strings.Contains(said, "hidden") {
			t.Errorf("%s tells %s, %v", method, said, err)
		}
	}
	if r, err := g.kv.Range(root, &pb.RangeRequest{Key: []byte("/zk/box/hidden")}); err != nil || len(r.Kvs) != 1 || r.Kvs[0].Version != 1 {
		t.Errorf("the node is %v, %v, want it as it was", r, err)
	}
}
