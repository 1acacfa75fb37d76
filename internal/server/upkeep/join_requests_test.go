package upkeep

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

func no() bool { return false }

// A member without data asks for its id. If it replaces a lost member at the same address, it gets its own id, even
// from a member that does not know of the change yet.
func TestJoinRequests(t *testing.T) {
	const taken, expected, unknown = transport.JoinTaken, transport.JoinExpected, transport.JoinUnknown
	urls := []string{"http://n3:2380"}
	lost, heir, absent := state.Member{ID: 3, Name: "n3", PeerURLs: urls}, state.Member{ID: 4, PeerURLs: urls}, state.Member{ID: 5, Name: "n5"}
	moved := state.Member{ID: 3, Name: "n3", PeerURLs: []string{"http://elsewhere:2380"}}
	for _, c := range []struct {
		name          string
		known, learnt state.Member
		recalls       uint64 // the member that has connected with a data directory
		linked        bool
		status        transport.JoinStatus
		id            uint64
		learns        bool
	}{
		{"one that was added", heir, heir, 3, false, expected, 4, true},
		{"one in the place of a lost one", lost, heir, 3, false, expected, 4, true},
		{"one that has lost its data", lost, lost, 3, false, taken, 3, true},
		{"a founder that has never started", lost, lost, 0, false, expected, 3, true},
		{"one that was removed", lost, absent, 3, false, unknown, 0, true},
		{"one that nobody has added", absent, absent, 3, false, unknown, 0, false},
		{"one that is at another address without its data", moved, moved, 3, false, taken, 3, true},
		{"one with the name of another", moved, moved, 3, true, unknown, 0, false},
		{"a founder that comes at another address", moved, moved, 0, false, expected, 3, true},
	} {
		third, learns := c.known, false
		r := memberLookup{
			hasData: true, serves: true, catchUp: func() bool { third, learns = c.learnt, true; return true }, halfConnected: no,
			members: func() state.Membership {
				return state.NewMembership([]state.Member{{ID: 1, Name: "n1", PeerURLs: []string{"http://n1:2380"}}, third})
			},
			hadDirectory: func(id uint64) bool { return id == c.recalls && id != 0 }, linked: func(uint64) bool { return c.linked },
		}
		got := r.find("n3", urls)
		if got.Status != c.status || got.Member != c.id || learns != c.learns {
			t.Errorf("%s: %+v, after a read index: %v; want status %d, id %d, a read index: %v", c.name, got, learns, c.status, c.id, c.learns)
		}
	}
}

// A member that does not serve answers only with facts that cannot have changed meanwhile.
func TestJoinRequestsWithoutQuorum(t *testing.T) {
	urls := []string{"http://n3:2380"}
	for _, c := range []struct {
		founded, recalls bool
		want             transport.JoinStatus
	}{
		{false, false, transport.JoinFounding}, {true, false, transport.JoinUnsure}, {true, true, transport.JoinTaken},
	} {
		r := memberLookup{
			hasData: c.founded, catchUp: no, halfConnected: no, hadDirectory: func(uint64) bool { return c.recalls }, linked: func(uint64) bool { return false },
			members: func() state.Membership { return state.NewMembership([]state.Member{{ID: 3, PeerURLs: urls}}) },
		}
		if got := r.find("n3", urls).Status; got != c.want {
			t.Errorf("founded: %v, comes back: %v: status %d, want %d", c.founded, c.recalls, got, c.want)
		}
	}
}

// A server of a zoo.cfg may have 0.0.0.0 as its own address. It is found by its number.
func TestJoinRequestsByNumber(t *testing.T) {
	added, founder := state.Member{ID: 4, Number: 4, PeerURLs: []string{"http://n4:2888"}}, state.Member{ID: 2, Number: 2, Name: "server.2", PeerURLs: []string{"http://server.2:2888"}}
	r := memberLookup{
		hasData: true, serves: true, catchUp: func() bool { return true }, halfConnected: no, hadDirectory: func(uint64) bool { return false }, linked: func(uint64) bool { return false },
		members: func() state.Membership { return state.NewMembership([]state.Member{founder, added}) },
	}
	for name, want := range map[string]uint64{"server.2": 2, "server.4": 4, "server.3": 0, "server.x": 0, "4": 0} {
		if got := r.find(name, []string{"http://0.0.0.0:2888"}); got.Member != want || (got.Status == transport.JoinExpected) != (want != 0) {
			t.Errorf("%s: %+v, want member %d", name, got, want)
		}
	}
}
