package upkeep

import (
	"log/slog"
	"net"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/boottest"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestHintsOf: the flags of a member have addresses for other members, which it finds by their names.
func TestHintsOf(t *testing.T) {
	cfg := config.Config{Name: "n1", InitialCluster: []config.Member{{Name: "n2", PeerURLs: []string{"http://B:2", "http://b:1"}}, {Name: "n1", PeerURLs: []string{"http://a:1"}}, {Name: "n3", PeerURLs: []string{"nonsense"}}, {Name: "n5", PeerURLs: []string{"http://e:1"}}}}
	members := state.NewMembership([]state.Member{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}, {ID: 3, Name: "n3"}, {ID: 4, Name: "n4"}})
	if diff := cmp.Diff(map[uint64][]string{2: {"http://b:1", "http://b:2"}}, hintsOf(cfg, members)); diff != "" {
		t.Errorf("addresses (-want +got):\n%s", diff)
	}
}

// TestMovedMember: the cluster takes the new address of a member. If it refuses, there is a reason for the log.
func TestMovedMember(t *testing.T) {
	t.Parallel()
	m := running(t)
	if !m.tryChanges(t.Context(), command.MemberChange{Action: command.AddMember, ID: 9, Role: command.Learner, PeerURLs: []string{"http://127.0.0.1:4"}}) {
		t.Fatal("there is no second member")
	}
	for id, want := range map[uint64]string{9: "", 8: state.MemberNotFound.String()} {
		if got := m.readdress(t.Context(), transport.PeerStatus{ID: id, Moved: []string{"http://127.0.0.1:5"}}); got != want {
			t.Errorf("member %d is refused because of %q, want %q", id, got, want)
		}
	}
	if one, _ := m.replica.Members().ByID(9); !slices.Equal(one.PeerURLs, []string{"http://127.0.0.1:5"}) {
		t.Errorf("the member is at %q", one.PeerURLs)
	}
}

// TestMoveIsTakenAtOnce: the cluster takes the new address of a member when the member is found there. This member gets
// no ticks, so it cannot find out by looking from time to time.
func TestMoveIsTakenAtOnce(t *testing.T) {
	t.Parallel()
	cfg := load(t, "data-dir="+t.TempDir()+"/none", "name=n1", "listen-peer-urls=http://127.0.0.1:3")
	m := newMember(t, boottest.Start(t, cfg, clock.Real{}))
	ctx, parts := t.Context(), runParts(t, m)
	parts.Go(func() error { return m.followAddresses(ctx, nil) })
	parts.Go(func() error { return m.surveyor.run(ctx) })
	<-m.replica.Serving()
	if !m.tryChanges(t.Context(), command.MemberChange{Action: command.AddMember, ID: 9, Role: command.Learner, PeerURLs: []string{"http://" + freeAddress(t)}}) {
		t.Fatal("there is no second member")
	}
	// A member that calls before the transport has its old address is only found by a tick.
	waittest.Until(t, "the transport knows the member", func() bool { return len(m.transport.Status()) == 1 })
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	now := "http://" + listener.Addr().String()
	moved := transport.New(transport.Options{
		Identity: transport.Identity{ClusterID: m.Identity.ClusterID, MemberID: 9}, Listener: listener, AdvertiseURLs: []string{now},
		Peers: map[uint64][]string{m.Identity.MemberID: {m.Ports.Peer.Addr().String()}}, Feature: command.LevelNewest, Directory: 9, Starts: 1,
		Handler: servertest.SilentHandler{}, Logger: slog.New(slog.DiscardHandler),
	})
	parts.Go(func() error { return moved.Run(ctx) })
	waittest.Eventually(t, "the cluster has the new address", func() string {
		one, _ := m.replica.Members().ByID(9)
		return cmp.Diff([]string{now}, one.PeerURLs)
	})
}

// Members that have taken each other's addresses get them in the cluster by one command. Its changes are applied in
// order.
func TestSwapOfAddresses(t *testing.T) {
	const one, two, three = "http://10.0.0.1:2380", "http://10.0.0.2:2380", "http://10.0.0.3:2380"
	members := state.NewMembership([]state.Member{{ID: 1, PeerURLs: []string{one}}, {ID: 2, PeerURLs: []string{two}}, {ID: 3, PeerURLs: []string{three}}})
	places := map[uint64][]string{1: {two}, 2: {three}, 3: {one}}
	after, code := members.Change(&command.ChangeMembers{Changes: swapAddresses(places)})
	if code != state.OK {
		t.Fatalf("the change is refused: %v", code)
	}
	for _, m := range after.Members {
		if diff := cmp.Diff(places[m.ID], m.PeerURLs); diff != "" {
			t.Errorf("member %d (-want +got):\n%s", m.ID, diff)
		}
	}
}
