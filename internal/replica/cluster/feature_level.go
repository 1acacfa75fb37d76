package cluster

import "github.com/okapi-kv/okapi/internal/core/state"

// CommonLevel returns the highest feature level that all members understand. reported has the level that each member
// has reported about itself, and newest is that of this member, self. A member that has reported nothing counts as
// level 0, because it may be older. Processes that are not in the membership do not count.
func CommonLevel(self, newest uint64, members state.Membership, reported map[uint64]uint64) uint64 {
	for _, other := range members.Members {
		if other.ID != self {
			newest = min(newest, reported[other.ID])
		}
	}
	return newest
}
