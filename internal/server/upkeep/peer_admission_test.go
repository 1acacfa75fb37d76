package upkeep

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/boottest"
)

// TestPeerAdmission: a member that does not serve tells another one without data only what it knows for sure. It gives
// a link to unknown members, and remembers their data directories.
func TestPeerAdmission(t *testing.T) {
	const other = "http://127.0.0.1:4"
	m := assembled(t, load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2="+other), nil)
	g := &peerAdmission{surveyor: newSurveyor(m), self: m.Identity.MemberID, agreed: m.Agreed, replica: m.replica, transport: m.transport, peerDirectories: m.PeerDirectories, level: m.Level, joins: &automaticJoins{m: m, requests: map[uint64]joinRequest{}}, founds: true}
	second := m.Founding.Members[slices.IndexFunc(m.Founding.Members, func(one state.Member) bool { return one.Name == "n2" })].ID
	if all := g.others().Members; len(all) != 1 || all[0].ID != second || g.linked(second) {
		t.Errorf("the others are %+v, want member %x, without a link", all, second)
	}
	if said := g.answerJoin("n2", []string{other}); !cmp.Equal(said, transport.JoinResponse{Status: transport.JoinUnsure}) {
		t.Errorf("a founder that has never connected hears %+v", said)
	}
	if said := g.answerJoin("n2", []string{"nonsense"}); said.Status != transport.JoinUnknown || said.Text != `bad URL "nonsense": write http://host:port or https://host:port` {
		t.Errorf("a member without an address hears %+v", said)
	}
	if a, err := cluster.DecodeAcceptor(g.answerFounding(nil)); err != nil || !cmp.Equal(a, m.Agreed) {
		t.Errorf("the cluster was founded by %+v, %v; want %+v", a, err, m.Agreed)
	}
	for _, c := range []struct {
		name   string
		caller transport.Caller
		want   error
		peers  int // afterwards
	}{
		{"a founder", transport.Caller{ID: second, Known: true, Directory: 9, Starts: 3 << 24, Feature: command.LevelNewest}, nil, 1},
		{"the same with older data", transport.Caller{ID: second, Known: true, Directory: 9, Starts: 2 << 24, Feature: command.LevelNewest}, transport.ErrConflict, 1},
		{"an old program", transport.Caller{ID: second, Known: true, Directory: 9, Starts: 3 << 24, Feature: 1}, transport.ErrFeature, 1},
		{"an unknown member", transport.Caller{ID: 99, URLs: []string{"http://127.0.0.1:5"}, Directory: 9, Starts: 1 << 24, Feature: command.LevelNewest}, nil, 2},
	} {
		if err := g.admit(c.caller); !errors.Is(err, c.want) || len(m.transport.Status()) != c.peers {
			t.Errorf("%s: %v and %d peers, want %v and %d", c.name, err, len(m.transport.Status()), c.want, c.peers)
		}
	}
	if n := g.unknownPeers(m.replica.Status().Members); n != 1 {
		t.Errorf("%d peers are unknown, want 1", n)
	}
	if said := g.answerJoin("n2", []string{other}); !cmp.Equal(said, transport.JoinResponse{Status: transport.JoinTaken, Member: second, Text: "n2"}) {
		t.Errorf("a founder that has connected hears %+v", said)
	}
}

// TestFoundersHearOfTheFounding: as long as a cluster has no data, other founders hear that it was founded, and whether
// its id is the one from the flags.
func TestFoundersHearOfTheFounding(t *testing.T) {
	cfg := load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4")
	m := newMember(t, boottest.Start(t, cfg, clock.NewManual(time.Unix(1000, 0))))
	g := &peerAdmission{surveyor: newSurveyor(m), self: m.Identity.MemberID, agreed: m.Agreed, replica: m.replica, transport: m.transport, peerDirectories: m.PeerDirectories, joins: &automaticJoins{m: m, requests: map[uint64]joinRequest{}}, founds: true}
	for cluster, want := range map[uint64]transport.JoinStatus{77: transport.JoinFoundingAccepted, m.Agreed.Derived: transport.JoinFounding} {
		g.agreed.Value.Cluster = cluster
		if said := g.answerJoin("n2", []string{"http://127.0.0.1:4"}); !cmp.Equal(said, transport.JoinResponse{Status: want, Member: g.self, Text: join.BegunText}) {
			t.Errorf("cluster %x was founded, and another founder hears %+v, want status %d", cluster, said, want)
		}
	}
	if g.founds = false; !g.hasData() {
		t.Error("a member that has joined has no data")
	}
}

// TestServingMemberAnswers: a member that serves tells one without data its id. With --auto-join it first adds a new
// one, unless another member has its name.
func TestServingMemberAnswers(t *testing.T) {
	t.Parallel()
	for _, automatic := range []string{"false", "true"} {
		m := running(t, "auto-join="+automatic)
		g := &peerAdmission{surveyor: newSurveyor(m), self: m.Identity.MemberID, agreed: m.Agreed, replica: m.replica, transport: m.transport, peerDirectories: m.PeerDirectories, joins: &automaticJoins{m: m, requests: map[uint64]joinRequest{}}, founds: true}
		unknown := transport.JoinResponse{Status: transport.JoinUnknown, Text: "no member has the peer URLs http://127.0.0.1:4"}
		if said := g.answerJoin("n1", []string{"http://127.0.0.1:4"}); !cmp.Equal(said, unknown) {
			t.Errorf("--auto-join=%s: one with the name of another hears %+v", automatic, said)
		}
		said := g.answerJoin("n2", []string{"http://127.0.0.1:4"})
		if automatic == "false" {
			if !cmp.Equal(said, unknown) {
				t.Errorf("a new member hears %+v", said)
			}
			if !m.tryChanges(t.Context(), command.MemberChange{Action: command.AddMember, ID: 9, Role: command.Learner, PeerURLs: []string{"http://127.0.0.1:4"}}) {
				t.Fatal("there is no second member")
			}
			said = g.answerJoin("n2", []string{"http://127.0.0.1:4"})
		}
		all := m.replica.Members().Members
		at := slices.IndexFunc(all, func(one state.Member) bool { return one.ID != g.self })
		if at < 0 || !cmp.Equal(said, transport.JoinResponse{Status: transport.JoinExpected, Member: all[at].ID}) {
			t.Errorf("--auto-join=%s: a member that was added hears %+v; the members are %+v", automatic, said, all)
		}
	}
}
