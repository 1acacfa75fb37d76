package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow/etcdfollow"
	"github.com/okapi-kv/okapi/internal/interop/follow/zkfollow"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/upkeep"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// clusterAdmin does what operators ask of the cluster. It implements admin.Cluster and etcd.Members.
type clusterAdmin struct {
	etcdReplica
	clock clock.Clock
	links func() []transport.PeerStatus
	// forwarder makes edits while the cluster follows a ZooKeeper.
	forwarder *zkfollow.Forwarder
	// etcdForwarder does what clients ask for with keys while the cluster follows an etcd.
	etcdForwarder *etcdfollow.Forwarder
	upkeep        *upkeep.Member
}

// proposeTree proposes a command. A followed ZooKeeper gets edits of its znodes.
func (c clusterAdmin) proposeTree(ctx context.Context, caller command.Caller, cmd command.Command) (state.Result, error) {
	edit, is := cmd.(*command.Edit)
	if is && c.Store().FollowsZooKeeper() && slices.ContainsFunc(edit.Items, func(it command.EditItem) bool { return it.Node }) {
		if c.Replica.Status().DiskFull {
			return state.Result{}, command.DiskFull
		}
		return c.forwarder.Edit(ctx, caller, edit)
	}
	return c.Replica.Propose(ctx, caller, cmd)
}

func (m *member) clusterAdmin() clusterAdmin {
	return clusterAdmin{newEtcdReplica(m), m.Clock, m.transport.Status, m.forwarder, m.etcdForwarder, m.upkeep}
}

// Connected implements etcd.Members.
func (c clusterAdmin) Connected() map[uint64]time.Duration {
	out := map[uint64]time.Duration{}
	for _, p := range c.links() {
		if p.Linked {
			out[p.ID] = c.clock.Now().Sub(p.Since)
		}
	}
	return out
}

// Describe implements admin.Cluster. It takes the members from the state. The status of the replica shows a change only
// after the caller that made it has its result.
func (c clusterAdmin) Describe() api.Members {
	s := c.Replica.Status()
	out := api.Members{Cluster: api.ID(c.cluster), AnsweredBy: api.ID(c.member), Leader: api.ID(s.Leader)}
	if last := s.Compared; last.Number > 0 {
		out.Compared = &api.Comparison{Result: last.Verdict.String(), Index: last.Index, Digest: fmt.Sprintf("%016x", last.Digest)}
	}
	c.Store().Read(func(v state.View) { out.Members, out.Level = shownMembers(v), v.Level() })
	for i := range out.Members {
		one := &out.Members[i]
		for _, p := range s.Following.Members {
			if p.ID == uint64(one.ID) {
				one.Missing, one.Present = new(p.Missing), new(p.Present)
			}
		}
	}
	return out
}

// shownMembers returns the members in a view, for the HTTP API.
func shownMembers(v state.View) (out []api.Member) {
	for _, m := range v.Members().Members {
		out = append(out, api.Member{ID: api.ID(m.ID), Name: m.Name, Role: m.Role.String(), PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
	return out
}

// MayManage implements admin.Cluster.
func (c clusterAdmin) MayManage(caller command.Caller) (code state.Code) {
	c.Store().Read(func(v state.View) { code = v.MayManage(&caller) })
	return code
}

// ChangeMembers implements admin.Cluster and etcd.Members.
func (c clusterAdmin) ChangeMembers(ctx context.Context, caller command.Caller, changes []command.MemberChange) (state.Result, error) {
	return c.upkeep.ChangeMembers(ctx, caller, changes)
}
