package upkeep

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// TestMayLink: a removed or too old member learns why it is refused, and there are few links to unknown peers.
func TestMayLink(t *testing.T) {
	status := consensus.Status{Members: state.NewMembership([]state.Member{{ID: 1}, {ID: 2}}), ConfMembers: []uint64{1, 2, 7}, ReleasesRemoved: true}
	status.Members.Removed = []uint64{7, 8, 9}
	settling := status
	settling.ReleasesRemoved = false
	for _, c := range []struct {
		name         string
		caller       transport.Caller
		unknownPeers int
		want         error
	}{
		{"a member", transport.Caller{ID: 2, Known: true, Feature: 3}, 0, nil},
		{"a newer member", transport.Caller{ID: 2, Known: true, Feature: 4}, 0, nil},
		{"an older member", transport.Caller{ID: 2, Known: true, Feature: 2}, 0, transport.ErrFeature},
		{"a member of before there were levels", transport.Caller{ID: 2, Known: true}, 0, transport.ErrFeature},
		{"a member, and many strangers", transport.Caller{ID: 2, Known: true, Feature: 3}, unknownPeersMax, nil},
		{"one that was removed", transport.Caller{ID: 9, Feature: 3}, 0, transport.ErrRemoved},
		{"one that was removed and is old", transport.Caller{ID: 9, Feature: 1}, 0, transport.ErrRemoved},
		{"one that was removed and is still among the peers", transport.Caller{ID: 9, Known: true, Feature: 3}, 0, transport.ErrRemoved},
		{"one that was removed, from whom raft wants a vote", transport.Caller{ID: 7, Feature: 3}, 0, nil},
		{"a stranger that is among the peers, and many others", transport.Caller{ID: 5, Known: true, Feature: 3}, unknownPeersMax, nil},
		{"a stranger", transport.Caller{ID: 5, Feature: 3}, unknownPeersMax - 1, nil},
		{"one stranger too many", transport.Caller{ID: 5, Feature: 3}, unknownPeersMax, errUnknownPeers},
		{"an old stranger", transport.Caller{ID: 5, Feature: 2}, 0, transport.ErrFeature},
	} {
		if got := mayLink(c.caller, &status, 3, c.unknownPeers); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
	if got := mayLink(transport.Caller{ID: 9, Feature: 3}, &settling, 3, 0); got != errLeaving {
		t.Errorf("one that was removed and may still be needed: %v, want %v", got, errLeaving)
	}
}

// TestLevelAtFounding: founders that have agreed about the cluster understand level 7, even if they do not answer.
func TestLevelAtFounding(t *testing.T) {
	m := &Member{Member: &boot.Member{}}
	if got := m.levelAtFounding(); got != 0 {
		t.Errorf("without an agreement it is %d", got)
	}
	m.Agreed.Value.Founders = []cluster.FounderDirectory{{Member: 1}}
	if got := m.levelAtFounding(); got != 7 {
		t.Errorf("with an agreement it is %d", got)
	}
}

// The level rises only to what all members answer when they are asked at the same time. Earlier handshakes do not
// count.
func TestCommonLevel(t *testing.T) {
	members := state.NewMembership([]state.Member{{ID: 1}, {ID: 2}, {ID: 3}})
	newest := command.LevelNewest
	for _, c := range []struct {
		name        string
		silent      uint64
		linked, now map[uint64]uint64
		want        uint64
		asks        bool
	}{
		{"all are new", 0, map[uint64]uint64{2: newest, 3: newest}, map[uint64]uint64{2: newest, 3: newest}, newest, true},
		{"one is down", 0, map[uint64]uint64{2: newest}, nil, 0, false},
		{"one has ended since its handshake", 0, map[uint64]uint64{2: newest, 3: newest}, map[uint64]uint64{2: newest}, 0, true},
		{"one has the old program again", 0, map[uint64]uint64{2: newest, 3: newest}, map[uint64]uint64{2: newest, 3: 4}, 4, true},
		{"one is old", 0, map[uint64]uint64{2: newest, 3: 4}, nil, 4, false},
		{"a new cluster has begun without one", 5, map[uint64]uint64{2: newest}, map[uint64]uint64{2: newest}, 5, true},
		{"in a new cluster, the last one has an old program", 5, map[uint64]uint64{2: newest, 3: 4}, nil, 4, false},
	} {
		asked := false
		got := (&reportedLevels{c.silent, c.linked, func() map[uint64]uint64 { asked = true; return c.now }}).common(1, members, 4)
		if got != c.want || asked != c.asks {
			t.Errorf("%s: level %d, asked %v; want %d, %v", c.name, got, asked, c.want, c.asks)
		}
	}
}
