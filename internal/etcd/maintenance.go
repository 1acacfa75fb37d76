package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Maintenance is what the service Maintenance needs of the member, besides Replica.
type Maintenance interface {
	// ReadHistory is Replica.Read for a long walk through the history. All history of the view stays readable until fn
	// returns.
	ReadHistory(fn func(v state.View))
	// Hash returns the hash of the whole state between two commands, and the revision there.
	Hash() (hash uint32, revision int64)
	// MoveLeader transfers leadership to another voter. It returns once that one leads, or with the error of ctx.
	MoveLeader(ctx context.Context, to uint64) error
	// FreeMemory returns unused memory to the operating system.
	FreeMemory()
	// Backup writes a file with the data that an etcd would have. It ends early when ctx does. If the disk has too
	// little space, vfs.IsNoSpace is true for the error, and its text says how much is needed.
	Backup(ctx context.Context) (Backup, error)
}

// maintenanceServer serves etcdserverpb.Maintenance (etcd: server/etcdserver/api/v3rpc/maintenance.go).
type maintenanceServer struct {
	pb.UnimplementedMaintenanceServer

	kv          *kvServer
	maintenance Maintenance
	metrics     *telemetry.Metrics
	clock       clock.Clock
	// walking holds a token while a call walks over all keys, as HashKV and Snapshot do. A walk takes long and keeps
	// history in memory, so there is only one at a time.
	walking chan struct{}
}

// beginWalk waits until no other call walks over all keys. If ctx ends first, it returns the status for that. endWalk
// lets the next call start.
func (m *maintenanceServer) beginWalk(ctx context.Context) error {
	select {
	case m.walking <- struct{}{}:
		return nil
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
}

func (m *maintenanceServer) endWalk() { <-m.walking }

// Status implements etcdserverpb.MaintenanceServer. It only needs this member, so it works without a leader.
func (m *maintenanceServer) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	s := m.kv.replica.Status()
	var out *pb.StatusResponse
	m.kv.replica.Read(func(v state.View) { out = replyStatus(s, v) })
	role, _ := m.kv.role(s.MemberID)
	out.IsLearner = role != command.Voter
	return out, nil
}

// Alarm implements etcdserverpb.MaintenanceServer. etcd sends the request for the active alarms through its log; here
// it is a linearizable read. An unknown action crashes etcd; here it does nothing.
func (m *maintenanceServer) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	switch r.GetAction() {
	case pb.AlarmRequest_GET:
		return m.alarms(ctx, r.GetAlarm())
	case pb.AlarmRequest_ACTIVATE, pb.AlarmRequest_DEACTIVATE:
		result, err := m.kv.propose(ctx, r, translateAlarm(r))
		if err != nil {
			return nil, err
		}
		return replyAlarm(m.kv.header(result.Revision), bodyOf[state.AlarmResult](&result).Alarms), nil
	}
	return replyAlarm(m.kv.header(m.kv.revision()), nil), nil
}

// alarms returns the active alarms of a type; NONE stands for all types. As in etcd, it ignores the member in the
// request.
func (m *maintenanceServer) alarms(ctx context.Context, of pb.AlarmType) (*pb.AlarmResponse, error) {
	if err := m.kv.readIndex(ctx, m.kv.replica.OwnReadIndex); err != nil {
		return nil, err
	}
	var found []state.Alarm
	revision := int64(0)
	m.kv.replica.Read(func(v state.View) {
		revision = v.Revision()
		for _, a := range v.Alarms() {
			if of == pb.AlarmType_NONE || of == pb.AlarmType(a.Type) {
				found = append(found, a)
			}
		}
	})
	return replyAlarm(m.kv.header(revision), found), nil
}

// Hash implements etcdserverpb.MaintenanceServer.
func (m *maintenanceServer) Hash(context.Context, *pb.HashRequest) (*pb.HashResponse, error) {
	began := m.clock.Now()
	hash, revision := m.maintenance.Hash()
	m.metrics.Hash.Observe(sinceSeconds(m.clock, began))
	return &pb.HashResponse{Header: m.kv.header(revision), Hash: hash}, nil
}

// HashKV implements etcdserverpb.MaintenanceServer. It reads only this member: to compare members, ask each of them.
func (m *maintenanceServer) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if err := m.beginWalk(ctx); err != nil {
		return nil, err
	}
	defer m.endWalk()
	began := m.clock.Now()
	var hash state.KVHash
	revision, code := int64(0), state.OK
	m.maintenance.ReadHistory(func(v state.View) {
		revision = v.Revision()
		hash, code = v.HashKV(r.GetRevision())
	})
	if err := refusal(code, ""); err != nil {
		return nil, err
	}
	m.metrics.HashKV.Observe(sinceSeconds(m.clock, began))
	return &pb.HashKVResponse{
		Header: m.kv.header(revision), Hash: hash.Hash, CompactRevision: hash.CompactRevision, HashRevision: hash.Revision,
	}, nil
}

// Defragment implements etcdserverpb.MaintenanceServer.
//
// In etcd it copies the database into a new file, without the pages that compactions have emptied. Nothing like that
// exists here. The store is in memory, and what a compaction drops is free memory at once. The files are a log and
// snapshots, which are deleted whole. The only useful effect is to return free memory to the operating system. That
// happens by itself after work; this call does it now.
func (m *maintenanceServer) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	began := m.clock.Now()
	m.metrics.Defragmenting.Inc()
	defer m.metrics.Defragmenting.Dec()
	m.maintenance.FreeMemory()
	m.metrics.Defragment.Observe(sinceSeconds(m.clock, began))
	return &pb.DefragmentResponse{}, nil
}

// MoveLeader implements etcdserverpb.MaintenanceServer. etcd waits as long as its client does. Here the limit is the
// request timeout, because a transfer that has not happened within an election timeout never will.
func (m *maintenanceServer) MoveLeader(ctx context.Context, r *pb.MoveLeaderRequest) (out *pb.MoveLeaderResponse, err error) {
	who, err := identify(ctx, m.kv.authn)
	if err != nil {
		return nil, err
	}
	defer func() { m.kv.audit.note(who, r, err) }()
	if s := m.kv.replica.Status(); s.MemberID != s.LeaderID {
		return nil, rpctypes.ErrGRPCNotLeader
	}
	if role, known := m.kv.role(r.GetTargetID()); !known || role != command.Voter {
		return nil, rpctypes.ErrGRPCBadLeaderTransferee
	}
	limited, cancel := context.WithTimeout(ctx, m.kv.requestTimeout)
	defer cancel()
	if m.maintenance.MoveLeader(limited, r.GetTargetID()) != nil {
		return nil, errTransferTimeout
	}
	return &pb.MoveLeaderResponse{}, nil
}

// sinceSeconds returns the seconds since began, for histograms.
func sinceSeconds(c clock.Clock, began time.Time) float64 { return c.Now().Sub(began).Seconds() }
