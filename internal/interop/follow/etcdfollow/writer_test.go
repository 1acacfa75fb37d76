package etcdfollow

import (
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// slow is a member that applies each command some time after it was submitted.
type slow struct {
	*followtest.Member
	queue chan func()
}

func (s slow) Submit(caller command.Caller, c command.Command, done func(state.Result, error)) error {
	s.queue <- func() { done(s.Apply(caller, c), nil) }
	return nil
}

func (s slow) run() {
	for step := range s.queue {
		time.Sleep(time.Second)
		step()
	}
}

// TestLeaseOfPendingKey: a lease that is missing in an older list of the etcd stays, because a command that is not
// applied yet attaches a key to it.
func TestLeaseOfPendingKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := slow{followtest.NewMember(), make(chan func(), follow.PendingMax)}
		defer close(s.queue)
		go s.run()
		s.Must(&command.FollowEtcd{Phase: command.Copying, Term: 1, Servers: []string{"http://etcd1:2379"}})
		s.Must(&command.LeaseGrant{ID: 7, TTL: 60})
		w := &writer{f: New(Options{Member: s}), proposer: follow.NewProposer(s), term: 1, leases: map[int64]int64{7: 0}}
		versions := []command.KeyVersion{{Key: "a", Revision: 9, Created: 9, Version: 1, Lease: 7}}
		if err := w.propose(t.Context(), 9, versions); err != nil {
			t.Fatal(err)
		}
		w.listed = &pb.LeaseLeasesResponse{Header: &pb.ResponseHeader{Revision: 8}}
		if err := w.copyLeases(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := w.proposer.Settle(t.Context()); err != nil {
			t.Errorf("the connection would end: %v", err)
		}
		if !hasKeys(s, 7) {
			t.Error("the lease has lost its key")
		}
	})
}
