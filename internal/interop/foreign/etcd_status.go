package foreign

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
)

// Members implements admin.ForeignServers.
func (e *etcd) Members(ctx context.Context) (m api.Members, err error) {
	err = e.read(ctx, func(ctx context.Context, conn *etcdclient.Conn) error {
		m, _, err = membersAt(ctx, conn)
		return err
	})
	return m, apiError(err, api.Name{})
}

// membersAt returns the members as one of them sees them, and its status.
func membersAt(ctx context.Context, conn grpc.ClientConnInterface) (m api.Members, s *pb.StatusResponse, err error) {
	if s, err = pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}); err != nil {
		return m, nil, err
	}
	list, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return m, nil, err
	}
	m = api.Members{Cluster: api.ID(s.Header.ClusterId), AnsweredBy: api.ID(s.Header.MemberId), Leader: api.ID(s.Leader)}
	for _, one := range list.Members {
		role := "voter"
		if one.IsLearner {
			role = "learner"
		}
		m.Members = append(m.Members, api.Member{ID: api.ID(one.ID), Name: one.Name, Role: role, PeerURLs: one.PeerURLs, ClientURLs: one.ClientURLs})
	}
	return m, s, nil
}

// Status implements admin.ForeignServers. What only the metrics say is missing if they cannot be read.
func (e *etcd) Status(ctx context.Context, server string) (api.Status, error) {
	at := e.options.server(server)
	conn, err := dialEtcd(at)
	if err != nil {
		return api.Status{}, err
	}
	defer conn.Close()
	if e.user != "" {
		known, err := e.connection(ctx)
		if err != nil {
			return api.Status{}, apiError(err, api.Name{})
		}
		conn.LoginLike(known)
	}
	ctx, cancel := context.WithTimeout(conn.LocalContext(ctx), etcdclient.RequestTimeout)
	defer cancel()
	members, s, err := membersAt(ctx, conn)
	if err != nil {
		return api.Status{}, apiError(err, api.Name{})
	}
	sample, unread := readMetrics(ctx, at)
	out := api.Status{Time: time.Now(), Member: api.MemberStatus{
		ID: members.AnsweredBy, Version: s.Version, Committed: s.RaftIndex, Applied: s.RaftAppliedIndex,
		Disk: api.DiskStatus{Free: -1}, EtcdClients: -1,
	}, Cluster: api.ClusterStatus{
		ID: members.Cluster, Leader: members.Leader, Members: members.Members, Alarms: alarmsOf(s),
		Keys: -1, Revision: s.Header.Revision, Compacted: -1,
		Quotas: []api.Quota{{For: "keys", Flag: "quota-backend-bytes", Used: s.DbSize, InUse: s.DbSizeInUse, Max: cmp.Or(s.DbSizeQuota, -1)}},
	}}
	for i := range members.Members {
		one := &members.Members[i]
		if one.ID == members.AnsweredBy {
			out.Member.Name = one.Name
		} else if unread == nil { // Each server knows to which others it has a connection.
			connected := sample[fmt.Sprintf(`etcd_network_active_peers{Local="%v",Remote="%v"}`, members.AnsweredBy, one.ID)] > 0
			one.Present = &connected
		}
	}
	if unread != nil {
		out.Member.Incomplete = "Its metrics have the rest, and cannot be read: " + unread.Error() + "."
	} else {
		out.Member.Memory.Used = int64(sample["process_resident_memory_bytes"])
		out.Member.Started = time.UnixMilli(int64(sample["process_start_time_seconds"] * 1000))
		out.Member.Limits = []api.Limit{{Flag: api.OpenFiles, Used: int64(sample["process_open_fds"]), Max: int64(sample["process_max_fds"])}}
		out.Cluster.Compacted = int64(sample["etcd_debugging_mvcc_compact_revision"])
		out.Cluster.Keys = int(sample["etcd_debugging_mvcc_keys_total"])
		out.Cluster.Quotas[0].Max = int64(sample["etcd_server_quota_backend_bytes"])
	}
	if leases, err := pb.NewLeaseClient(conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{}); err == nil {
		out.Cluster.Leases = len(leases.Leases)
	}
	return out, nil
}

// alarmsOf returns the alarms in a status, where each is a text such as "memberID:123 alarm:NOSPACE".
func alarmsOf(s *pb.StatusResponse) (all []api.Alarm) {
	for _, text := range s.Errors {
		for _, kind := range []string{"NOSPACE", "CORRUPT"} {
			if strings.Contains(text, kind) {
				all = append(all, api.Alarm{Member: api.ID(s.Header.MemberId), Type: kind})
			}
		}
	}
	return all
}
