package replica

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// change makes a change through a member, again and again until it ends as wanted: leaders change, and on a busy
// machine one may not have heard of somebody for a moment.
func (c *cluster) change(through uint64, want state.Code, changes ...command.MemberChange) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Deadline)
	defer cancel()
	waittest.Until(c.t, fmt.Sprintf("change %v ends with %v", changes, want), func() bool {
		r, err := c.member(through).Propose(ctx, command.Caller{}, &command.ChangeMembers{Changes: changes})
		if err == nil && r.Code == state.OK && want != state.OK {
			c.t.Fatalf("change %v is made, want %v", changes, want)
		}
		return err == nil && r.Code == want
	})
}

// promote gives a member a vote once it has caught up.
func (c *cluster) promote(through, id uint64) {
	c.t.Helper()
	waittest.Until(c.t, fmt.Sprintf("member %d has a vote", id), func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), waittest.Deadline)
		defer cancel()
		r, err := c.member(through).Propose(ctx, command.Caller{}, &command.ChangeMembers{Changes: []command.MemberChange{role(id, command.Voter)}})
		if err == nil && r.Code != state.OK && r.Code != state.NotCaughtUp {
			c.t.Fatalf("promote %d: %v", id, r.Code)
		}
		return err == nil && r.Code == state.OK
	})
}

// left waits until a member has stopped because it was removed.
func (c *cluster) left(id uint64) {
	c.t.Helper()
	m := c.member(id)
	select {
	case err := <-m.ended:
		if !errors.Is(err, ErrRemoved) {
			c.t.Fatalf("member %d ends with %v, want %v", id, err, ErrRemoved)
		}
	case <-time.After(waittest.Deadline):
		c.t.Fatalf("member %d was removed and does not stop", id)
	}
	c.mu.Lock()
	delete(c.members, id)
	c.mu.Unlock()
}

// newCluster starts n founders and stops everybody at the end.
func newCluster(t *testing.T, n uint64) (c *cluster, stop func()) {
	c = &cluster{t: t, founders: n, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}}
	return c, c.found()
}

// found starts the founders, each with a new disk, and returns how to stop everybody.
func (c *cluster) found() (stop func()) {
	for id := uint64(1); id <= c.founders; id++ {
		c.disks[id] = vfs.NewMem(id)
		c.start(id)
	}
	return func() {
		for id := range c.members {
			c.stop(id)
		}
		c.streams.Wait()
	}
}

// TestGrowAndShrink takes a cluster from one member to three, replaces one, removes the leader and ends with one.
func TestGrowAndShrink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := newCluster(t, 1)
		defer stop()
		<-c.member(1).Serving()
		c.put(1, "k1", 10)
		for _, id := range []uint64{2, 3} {
			c.change(1, state.OK, add(id, command.Learner))
			c.change(1, state.NotCaughtUp, role(id, command.Voter)) // it does not run
			c.disks[id] = vfs.NewMem(id)
			c.start(id)
			c.promote(1, id)
		}
		c.wantKeys(3, 1)
		c.change(2, state.OK, add(4, command.Observer))
		c.disks[4] = vfs.NewMem(4)
		c.start(4)
		<-c.member(4).Serving()
		c.put(4, "k2", 10)

		// Member 3 is lost, and replaced.
		c.stop(3)
		c.change(4, state.OK, removal(3), add(5, command.Learner))
		c.disks[5] = vfs.NewMem(5)
		c.start(5)
		c.promote(4, 5)

		// The leader goes: it transfers the leadership before.
		old := c.leader()
		c.change(4, state.OK, removal(old))
		c.left(old)
		c.put(5, "k3", 10)
		rest := uint64(1)
		if old == 1 {
			rest = 2
		}
		c.change(4, state.OK, removal(rest))
		c.left(rest)
		c.wantKeys(5, 3)
		c.change(5, state.OK, removal(4))
		c.left(4)
		c.change(5, state.BadMemberChange, removal(5))
		c.put(5, "k4", 10)

		// After a restart all is as it was.
		c.stop(5)
		c.start(5)
		c.wantKeys(5, 4)
		if ms := c.member(5).Status().Members; len(ms.Members) != 1 || ms.Members[0].ID != 5 || len(ms.Removed) != 4 {
			t.Errorf("members after a restart: %+v", ms)
		}
	})
}

// TestSnapshotNewerThanTheChange brings a member in whose cluster has dropped the log before it, and only has a
// snapshot in which it does not occur.
func TestSnapshotNewerThanTheChange(t *testing.T) {
	defer goleak.VerifyNone(t)
	c, stop := newCluster(t, 1)
	defer stop()
	<-c.member(1).Serving()
	for i := range 20 {
		c.put(1, fmt.Sprintf("k%d", i), 4000)
	}
	c.change(1, state.OK, add(2, command.Learner))
	c.disks[2] = vfs.NewMem(2)
	c.start(2)
	c.wantKeys(2, 20)
	c.streams.Wait() // who receives one may be ready before it is counted
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.snaps == 0 {
		t.Error("nobody needed a snapshot: the test does not test")
	}
}

// TestExpelled: a member that another one refuses for good stops, and says what to do.
func TestExpelled(t *testing.T) {
	defer goleak.VerifyNone(t)
	c, stop := newCluster(t, 1)
	defer stop()
	reason := errors.New("look at it")
	m := c.member(1)
	m.Refused(reason)
	m.Refused(errors.New("another"))
	if err := <-m.ended; !errors.Is(err, reason) {
		t.Errorf("ended with %v, want %v", err, reason)
	}
	delete(c.members, 1)
}

// TestOnlyVoterIsReplaced gives the vote of a single member to a learner, as when a server moves, and takes the old one
// away as soon as that is answered.
func TestOnlyVoterIsReplaced(t *testing.T) {
	defer goleak.VerifyNone(t)
	for _, leaves := range []command.MemberChange{role(1, command.Observer), removal(1)} {
		c, stop := newCluster(t, 1)
		<-c.member(1).Serving()
		c.put(1, "k1", 10)
		c.change(1, state.OK, add(2, command.Learner))
		c.disks[2] = vfs.NewMem(2)
		c.start(2)
		<-c.member(2).Serving()
		c.change(1, state.OK, leaves, role(2, command.Voter))
		if leaves.Action == command.RemoveMember {
			c.left(1)
		} else {
			c.stop(1)
		}
		c.put(2, "k2", 10)
		c.wantKeys(2, 2)
		stop()
	}
}

// TestRemovedAnswersWhenRemoved: a member that does not hear of the end of its own removal is told by others. Then it
// answers who asked it for that.
func TestRemovedAnswersWhenRemoved(t *testing.T) {
	c, stop := newCluster(t, 0)
	defer stop()
	c.founders = 3
	c.disks[1] = vfs.NewMem(1)
	r := c.open(1)
	var err error = command.Stopped
	p := command.Proposal{Command: &command.ChangeMembers{Changes: []command.MemberChange{removal(1)}, Verdict: command.Proceed}}
	p.ID = command.ID{Member: 1, Number: r.waiters.Add(func(_ state.Result, is error) { err = is })}
	removes, encodeErr := proto.Marshal(&raftpb.ConfChangeV2{
		Transition: raftpb.ConfChangeTransition_ConfChangeTransitionJointImplicit.Enum(),
		Changes:    []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(1))}},
		Context:    command.AppendBatch(nil, &command.Batch{Proposals: []command.Proposal{p}}),
	})
	if encodeErr != nil {
		t.Fatal(encodeErr)
	}
	founds := command.AppendBatch(nil, &command.Batch{Proposals: []command.Proposal{{Command: &command.Bootstrap{}}}})
	_, applyErr := r.applier.Apply(&consensus.Apply{Entries: []*raftpb.Entry{
		{Index: new(uint64(bootIndex + 1)), Term: new(uint64(bootTerm)), Data: founds},
		{Index: new(uint64(bootIndex + 2)), Term: new(uint64(bootTerm)), Type: new(raftpb.EntryConfChangeV2), Data: removes},
	}})
	if applyErr != nil || err != command.Stopped {
		t.Fatalf("the removal is answered with %v while raft still counts on the member; %v", err, applyErr)
	}
	r.Refused(transport.ErrRemoved)
	c.run(1, r)
	c.left(1)
	if err != nil {
		t.Errorf("who asked for the removal is told %v", err)
	}
}

func add(id uint64, role command.Role) command.MemberChange {
	return command.MemberChange{Action: command.AddMember, ID: id, Role: role, PeerURLs: []string{fmt.Sprintf("http://p%d:1", id)}}
}

func role(id uint64, r command.Role) command.MemberChange {
	return command.MemberChange{Action: command.SetRole, ID: id, Role: r}
}

func removal(id uint64) command.MemberChange {
	return command.MemberChange{Action: command.RemoveMember, ID: id}
}
