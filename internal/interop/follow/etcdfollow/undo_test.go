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
