package etcdfollow

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// TestFormerLeaderLeavesUndo: a member that has led when it began to give the keys back does not end what the next
// leader has begun.
func TestFormerLeaderLeavesUndo(t *testing.T) {
	a := followtest.NewMember()
	f := New(Options{Member: a, Records: follow.NewRecords(a, command.SourceEtcd, 1, follow.Flags{}), Log: slog.New(slog.DiscardHandler)})
	for _, phase := range []command.FollowPhase{command.Copying, command.Following, command.NotFollowing, command.GivingBack, command.GivenBack} {
		a.Must(&command.FollowEtcd{Phase: phase, Servers: []string{"http://etcd1:2379"}, Term: 1})
		if phase == command.Copying {
			a.Must(&command.ReplayKeys{Revision: 9, Term: 1})
		}
	}
	err := f.settle(t.Context(), &follow.ActiveAttempt{Term: 0})
	a.Read(func(v state.View) {
		if now := v.FollowedEtcd(); !errors.Is(err, follow.ErrStale) || now.Phase != command.GivenBack {
			t.Errorf("the phase is %d: %v", now.Phase, err)
		}
	})
}

// An undo has failed, and this cluster has compacted what it has sent. A key that it cannot explain is foreign.
func TestForeignWriteInCompactedHistory(t *testing.T) {
	for _, c := range []struct {
		there   []string
		reached int64
		want    bool
	}{
		{[]string{"a1"}, 0, false},
		{[]string{"a1", "b1"}, 3, false},
		{[]string{"a1", "b1"}, 0, true},
		{[]string{"a1", "b1", "x1"}, 3, true},
	} {
		here := written("a1", "b1", "b", "a2")
		here.Must(&command.Compact{Revision: 5})
		source, revision, err := connectEtcd(t.Context(), &Servers{URLs: []string{(&playedEtcd{keys: written(c.there...)}).serve(t)}})
		if err != nil {
			t.Fatal(err)
		}
		defer source.close()
		f := New(Options{Member: here, Records: follow.NewRecords(here, command.SourceEtcd, 1, follow.Flags{})})
		if got, err := f.hasForeignWrites(t.Context(), source, revision, c.reached); got != c.want || err != nil {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}
