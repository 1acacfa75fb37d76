package etcdfollow

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

func TestIdleFollowerListsNoLeases(t *testing.T) {
	m := followtest.NewMember()
	f := New(Options{Member: m, Records: follow.NewRecords(m, command.SourceEtcd, 1, follow.Flags{})})
	poll := func() {
		if err := f.runConnection(t.Context(), t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	want := testing.AllocsPerRun(100, poll)
	for id := range int64(1000) {
		m.Must(&command.LeaseGrant{ID: id + 1, TTL: 60})
	}
	if got := testing.AllocsPerRun(100, poll); got > want {
		t.Errorf("a poll makes %v allocations, want %v as without leases", got, want)
	}
}
