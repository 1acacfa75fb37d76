package follow

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestFormerLeaderLeavesUndo: a member that has led when it began to give the keys back does not end what the next
// leader has begun.
func TestFormerLeaderLeavesUndo(t *testing.T) {
	a := newAlone()
	f := NewEtcd(EtcdOptions{Member: a, Log: slog.New(slog.DiscardHandler)})
	for _, phase := range []command.FollowPhase{command.Copying, command.Following, command.NotFollowing, command.GivingBack, command.GivenBack} {
		a.must(&command.FollowEtcd{Phase: phase, Servers: []string{"http://etcd1:2379"}, Term: 1})
		if phase == command.Copying {
			a.must(&command.ReplayKeys{Revision: 9, Term: 1})
		}
	}
	err := f.settle(t.Context(), &attempt{term: 0})
	a.Read(func(v state.View) {
		if now := v.FollowedEtcd(); !errors.Is(err, errStale) || now.Phase != command.GivenBack {
			t.Errorf("the phase is %d: %v", now.Phase, err)
		}
	})
}
