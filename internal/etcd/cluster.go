package etcd

import (
	"context"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// Members changes the members of the cluster.
type Members interface {
	// ChangeMembers applies all changes or none, and returns the result. Its errors are those of Replica.Propose. A new
	// member with id 0 gets a random id, which is written into changes.
	ChangeMembers(ctx context.Context, c command.Caller, changes []command.MemberChange) (state.Result, error)
	// Connected returns for how long this member has been connected to each other member without a break. It leaves out
	// members without a connection.
	Connected() map[uint64]time.Duration
}

// clusterServer serves etcdserverpb.Cluster (etcd: server/etcdserver/api/v3rpc/member.go). The leader and the state
// machine decide whether a change is possible, as for changes by "okapi member". This type translates their errors into
// etcd's, and adds the checks that only etcd has (cluster_strict.go).
type clusterServer struct {
	pb.UnimplementedClusterServer

	kv          *kvServer
	members     Members
	maxLearners int
	strict      bool // --strict-reconfig-check
}

// MemberList implements etcdserverpb.ClusterServer.
func (c *clusterServer) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if r.GetLinearizable() {
		if err := c.kv.readIndex(ctx, c.kv.replica.OwnReadIndex); err != nil {
			return nil, err
		}
	}
	out := &pb.MemberListResponse{}
	c.kv.replica.Read(func(v state.View) { out.Members = replyMembers(v.Members()) })
	out.Header = c.header()
	return out, nil
}

// MemberAdd implements etcdserverpb.ClusterServer. A member that is not added as a learner is a voter at once, even
// before it has started.
func (c *clusterServer) MemberAdd(ctx context.Context, r *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	change := command.MemberChange{Action: command.AddMember, Role: command.Voter}
	if r.GetIsLearner() {
		change.Role = command.Learner
	}
	after, err := c.changeURLs(ctx, &change, r.GetPeerURLs())
	if err != nil {
		return nil, err
	}
	return &pb.MemberAddResponse{
		Header: c.header(), Members: after,
		Member: &pb.Member{ID: change.ID, PeerURLs: change.PeerURLs, IsLearner: r.GetIsLearner()},
	}, nil
}

// MemberRemove implements etcdserverpb.ClusterServer.
func (c *clusterServer) MemberRemove(ctx context.Context, r *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	after, err := c.change(ctx, &command.MemberChange{Action: command.RemoveMember, ID: r.GetID()})
	if err != nil {
		return nil, err
	}
	return &pb.MemberRemoveResponse{Header: c.header(), Members: after}, nil
}

// MemberUpdate implements etcdserverpb.ClusterServer.
func (c *clusterServer) MemberUpdate(ctx context.Context, r *pb.MemberUpdateRequest) (*pb.MemberUpdateResponse, error) {
	after, err := c.changeURLs(ctx, &command.MemberChange{Action: command.SetPeerURLs, ID: r.GetID()}, r.GetPeerURLs())
	if err != nil {
		return nil, err
	}
	return &pb.MemberUpdateResponse{Header: c.header(), Members: after}, nil
}

// MemberPromote implements etcdserverpb.ClusterServer.
func (c *clusterServer) MemberPromote(ctx context.Context, r *pb.MemberPromoteRequest) (*pb.MemberPromoteResponse, error) {
	after, err := c.change(ctx, &command.MemberChange{Action: command.SetRole, ID: r.GetID(), Role: command.Voter})
	if err != nil {
		return nil, err
	}
	return &pb.MemberPromoteResponse{Header: c.header(), Members: after}, nil
}

// header returns a header without a revision, as in etcd.
func (c *clusterServer) header() *pb.ResponseHeader { return c.kv.header(0) }

// learners counts the learners that this member knows. Observers do not count.
func (c *clusterServer) learners() (n int) {
	for _, m := range c.known().Members {
		if m.Role == command.Learner {
			n++
		}
	}
	return n
}

// known returns the members that this member knows.
func (c *clusterServer) known() (ms state.Membership) {
	c.kv.replica.Read(func(v state.View) { ms = v.Members() })
	return ms
}

// changeURLs is change for a change with peer URLs.
func (c *clusterServer) changeURLs(ctx context.Context, change *command.MemberChange, urls []string) ([]*pb.Member, error) {
	var err error
	if change.PeerURLs, err = netaddr.ParseURLs(strings.Join(urls, ",")); err != nil {
		return nil, rpctypes.ErrGRPCMemberBadURLs
	}
	return c.change(ctx, change)
}

// change makes one membership change, waits for it, at most for the request timeout, and returns the members after it.
// Its error is the status for the client.
func (c *clusterServer) change(ctx context.Context, change *command.MemberChange) ([]*pb.Member, error) {
	who, err := identify(ctx, c.kv.authn)
	if err != nil {
		return nil, err
	}
	if err := c.check(change); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.kv.requestTimeout)
	defer cancel()
	changes := []command.MemberChange{*change}
	result, err := c.members.ChangeMembers(ctx, who, changes)
	if err != nil {
		return nil, writeError(err)
	}
	*change = changes[0]
	members := c.known()
	if result.Code != state.OK {
		return nil, memberRefusal(members, change, &result)
	}
	return replyMembers(members), nil
}

// check refuses what etcd refuses before consensus.
func (c *clusterServer) check(change *command.MemberChange) error {
	if c.strict {
		if err := checkStrictly(c.known(), change, c.kv.replica.Status().MemberID, c.members.Connected()); err != nil {
			return err
		}
	}
	if change.Action == command.AddMember && change.Role == command.Learner && c.learners() >= c.maxLearners {
		return rpctypes.ErrGRPCTooManyLearners
	}
	return nil
}

// errNotEnoughStarted has the code Unknown for the same reason as errTooManyRequests.
var errNotEnoughStarted = status.Error(codes.Unknown, rpctypes.ErrorDesc(rpctypes.ErrGRPCMemberNotEnoughStarted))

// memberRefusal returns the status for a refused change. For a quorum at risk, etcd has two errors: one if too few
// members have ever started, and one if started members are missing (server/etcdserver/server.go, mayAddMember and
// mayRemoveMember).
func memberRefusal(members state.Membership, change *command.MemberChange, result *state.Result) error {
	switch {
	case result.Code == state.QuorumAtRisk:
		next, _ := members.Change(&command.ChangeMembers{Changes: []command.MemberChange{*change}})
		if voters := next.Voters(); started(next, voters) < majority(len(voters)) {
			return errNotEnoughStarted
		}
		return rpctypes.ErrGRPCUnhealthy
	case result.Code == state.BadMemberChange && change.Action == command.SetRole:
		return rpctypes.ErrGRPCMemberNotLearner
	case result.Code == state.BadMemberChange && change.Action == command.RemoveMember: // the last voter
		return errNotEnoughStarted
	}
	return refusal(result.Code, result.Detail)
}
