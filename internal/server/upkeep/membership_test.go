package upkeep

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestNewMemberID: a member that is added again in the second in which it was removed gets another id.
func TestNewMemberID(t *testing.T) {
	urls, now := []string{"http://a:1"}, time.Unix(1_700_000_000, 0)
	first := newMemberID(state.Membership{}, "t", urls, now)
	second := newMemberID(state.Membership{Removed: []uint64{first}}, "t", urls, now)
	third := newMemberID(state.Membership{Members: []state.Member{{ID: second}}, Removed: []uint64{first}}, "t", urls, now)
	if first == second || second == third || first == third {
		t.Errorf("ids %x, %x and %x, want three", first, second, third)
	}
}
