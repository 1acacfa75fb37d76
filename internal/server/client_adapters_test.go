package server

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/internal/zk"
)

// TestReplicaForClients: ZooKeeper's clients may add members without an id. With other members, the leader is no longer
// alone. A transfer of the leadership that does not succeed ends with its caller.
func TestReplicaForClients(t *testing.T) {
	t.Parallel()
	m := running(t)
	z, e := zkReplica{m.replica, m.clusterAdmin(), m.forwarder}, newEtcdReplica(m)
	if s := z.Status(); s.Role != zk.RoleStandalone || s.Leader != m.Identity.MemberID || s.Voters != 1 {
		t.Errorf("alone it is %+v", s)
	}
	done := make(chan state.Result, 1)
	change := &command.ChangeMembers{Changes: []command.MemberChange{{Action: command.AddMember, Role: command.Learner, PeerURLs: []string{"http://127.0.0.1:4"}}}}
	if err := z.Submit(command.Caller{}, change, func(r state.Result, _ error) { done <- r }); err != nil {
		t.Fatal(err)
	}
	if r := <-done; r.Code != state.OK || len(m.replica.Members().Members) != 2 {
		t.Fatalf("a new member: %v", r.Code)
	}
	waittest.Until(t, "its status has the new member", func() bool { return z.Status().Role == zk.RoleLeader })
	s := m.replica.Status()
	want := etcd.Status{ClusterID: m.Agreed.Derived, MemberID: m.Identity.MemberID, LeaderID: m.Identity.MemberID, Term: s.Term, CommitIndex: s.Commit, AppliedIndex: s.Applied}
	if got := e.Status(); got != want {
		t.Errorf("etcd's clients see %+v, want %+v", got, want)
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	if err := e.MoveLeader(ctx, 99); !errors.Is(err, context.Canceled) {
		t.Errorf("the leadership of nobody: %v", err)
	}
	read := false
	if e.ReadHistory(func(v state.View) { read = v.Revision() == 1 }); !read {
		t.Error("the history is not read")
	}
}

// TestStatusForZooKeeper: a member without a leader has no role. Sizes of proposals are -1 until there was one.
func TestStatusForZooKeeper(t *testing.T) {
	m := assembled(t, load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4"), nil)
	want := zk.Status{Member: m.Identity.MemberID, Role: zk.RoleNone, Voters: 2, Committed: 1, Proposals: zk.Proposals{BytesLast: -1, BytesMin: -1, BytesMax: -1}}
	if diff := cmp.Diff(want, zkReplica{m.replica, m.clusterAdmin(), m.forwarder}.Status()); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}
	proposals := zk.Proposals{BytesLast: 5, BytesMin: 2, BytesMax: 9, Committed: 3, TotalMS: 7, LongestMS: 4}
	if diff := cmp.Diff(proposals, proposalsOf(&consensus.Proposals{BytesLast: 5, BytesMin: 2, BytesMax: 9, Committed: 3, TotalMS: 7, LongestMS: 4})); diff != "" {
		t.Errorf("proposals (-want +got):\n%s", diff)
	}
}
