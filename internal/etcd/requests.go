package etcd

import (
	"net/http"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/etcd/recipepb"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Requests returns what each gRPC call requires, by its full name. The JSON gateway makes the same calls.
func Requests() map[string]auth.Request {
	read, write := auth.Request{Who: auth.PerItem, Cost: auth.Found, Budget: auth.Answers},
		auth.Request{Who: auth.PerItem, Cost: auth.Write, Budget: auth.Commands}
	own, wait := auth.Request{
		Who:    auth.PerItem,
		Cost:   auth.Little,
		Budget: auth.Unbounded,
	}, auth.Request{Who: auth.PerItem, Cost: auth.Waits, Budget: auth.Places}
	manage, look := auth.Request{Who: auth.Managers, Cost: auth.Write, Budget: auth.Commands}, auth.Request{
		Who:    auth.Managers,
		Cost:   auth.Little,
		Budget: auth.Unbounded,
	}
	ask, walk := auth.Request{
		Who:    auth.AnyUser,
		Cost:   auth.Little,
		Budget: auth.Unbounded,
	}, auth.Request{Who: auth.Managers, Cost: auth.Whole, Budget: auth.Turn}
	open := auth.Request{Who: auth.Everybody, Cost: auth.Little, Budget: auth.Unbounded}
	return map[string]auth.Request{
		pb.KV_Range_FullMethodName:       read,
		pb.KV_RangeStream_FullMethodName: read,
		pb.KV_Put_FullMethodName:         write,
		pb.KV_DeleteRange_FullMethodName: write,
		pb.KV_Txn_FullMethodName:         write,
		pb.KV_Compact_FullMethodName:     manage,
		pb.Watch_Watch_FullMethodName:    wait,

		pb.Lease_LeaseGrant_FullMethodName:      {Who: auth.AnyUser, Cost: auth.Write, Budget: auth.Leases},
		pb.Lease_LeaseRevoke_FullMethodName:     write,
		pb.Lease_LeaseKeepAlive_FullMethodName:  own,
		pb.Lease_LeaseTimeToLive_FullMethodName: own,
		pb.Lease_LeaseLeases_FullMethodName:     own,

		pb.Cluster_MemberAdd_FullMethodName:     manage,
		pb.Cluster_MemberRemove_FullMethodName:  manage,
		pb.Cluster_MemberUpdate_FullMethodName:  manage,
		pb.Cluster_MemberPromote_FullMethodName: manage,
		pb.Cluster_MemberList_FullMethodName:    ask,

		pb.Maintenance_Alarm_FullMethodName:      ask,
		pb.Maintenance_Status_FullMethodName:     ask,
		pb.Maintenance_Defragment_FullMethodName: look,
		pb.Maintenance_Hash_FullMethodName:       look,
		pb.Maintenance_HashKV_FullMethodName:     walk,
		pb.Maintenance_Snapshot_FullMethodName:   {Who: auth.Managers, Cost: auth.Whole, Budget: auth.Copies},
		pb.Maintenance_MoveLeader_FullMethodName: look,
		pb.Maintenance_Downgrade_FullMethodName:  look,

		pb.Auth_AuthEnable_FullMethodName:           manage,
		pb.Auth_AuthDisable_FullMethodName:          manage,
		pb.Auth_AuthStatus_FullMethodName:           open,
		pb.Auth_Authenticate_FullMethodName:         {Who: auth.Everybody, Cost: auth.Hash, Budget: auth.Processors},
		pb.Auth_UserAdd_FullMethodName:              manage,
		pb.Auth_UserDelete_FullMethodName:           manage,
		pb.Auth_UserChangePassword_FullMethodName:   manage,
		pb.Auth_UserGrantRole_FullMethodName:        manage,
		pb.Auth_UserRevokeRole_FullMethodName:       manage,
		pb.Auth_UserGet_FullMethodName:              {Who: auth.Own, Cost: auth.Little, Budget: auth.Unbounded},
		pb.Auth_UserList_FullMethodName:             look,
		pb.Auth_RoleAdd_FullMethodName:              manage,
		pb.Auth_RoleDelete_FullMethodName:           manage,
		pb.Auth_RoleGrantPermission_FullMethodName:  manage,
		pb.Auth_RoleRevokePermission_FullMethodName: manage,
		pb.Auth_RoleGet_FullMethodName:              {Who: auth.Own, Cost: auth.Little, Budget: auth.Unbounded},
		pb.Auth_RoleList_FullMethodName:             look,

		recipepb.Lock_Lock_FullMethodName:         write,
		recipepb.Lock_Unlock_FullMethodName:       write,
		recipepb.Election_Campaign_FullMethodName: write,
		recipepb.Election_Proclaim_FullMethodName: write,
		recipepb.Election_Resign_FullMethodName:   write,
		recipepb.Election_Leader_FullMethodName:   read,
		recipepb.Election_Observe_FullMethodName:  wait,

		healthpb.Health_Check_FullMethodName:                             open,
		healthpb.Health_List_FullMethodName:                              open,
		healthpb.Health_Watch_FullMethodName:                             open,
		"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      open,
		"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": open,
	}
}

// Routes returns what each path of the HTTP server requires, except those under /okapi/v1.
func Routes() map[string]auth.Request {
	open := auth.Request{Who: auth.Everybody, Cost: auth.Little, Budget: auth.Unbounded}
	profile, ask := auth.Request{Who: auth.Everybody, Cost: auth.Found, Budget: auth.Buffer}, auth.Request{
		Who:    auth.AnyUser,
		Cost:   auth.Little,
		Budget: auth.Unbounded,
	}
	own := auth.Request{Who: "as the call that it makes", Cost: "as the call that it makes", Budget: "as the call that it makes"}
	return map[string]auth.Request{
		"/health":          open,
		"/livez":           open,
		"/readyz":          open,
		"/version":         open,
		"/metrics":         open,
		consolePath:        open,
		"/debug/vars":      open,
		"/debug/pprof/":    profile,
		"/v3/":             own,
		"/v3beta/":         own,
		"/okapi/":          own,
		"/v2/keys":         {Who: auth.PerItem, Cost: auth.Write, Budget: auth.Commands},
		"/v2/machines":     ask,
		"/v2/members":      own,
		"/v2/stats/self":   ask,
		"/v2/stats/leader": ask,
		"/v2/stats/store":  ask,
	}
}

// handle registers a path. The path, or one above it, must be in Routes.
func handle(mux *http.ServeMux, path string, serve http.HandlerFunc) {
	known := false
	for row := range Routes() {
		known = known || path == row || strings.HasPrefix(path, strings.TrimSuffix(row, "/")+"/")
	}
	invariant.Assert(known, "each path has a row that says who may use it", path)
	mux.HandleFunc(path, serve)
}
