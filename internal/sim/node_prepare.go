package sim

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// prepareEvery is how many entries apart a member prepares a deletion.
const prepareEvery = 4

// maybePrepare prepares the end of a lease before some entries, whether it will end or not. Each member does so at
// other entries and for other leases. So the same command meets fresh preparations, old ones, and none.
func (n *node) maybePrepare(index uint64) {
	turn := index + n.id
	if turn%prepareEvery != 0 {
		return
	}
	var leases []int64
	if n.store.Read(func(v state.View) { leases = state.LargeLeases(v) }); len(leases) > 0 {
		slices.Sort(leases)
		n.store.Prepare(state.Deletion{Lease: leases[turn/prepareEvery%uint64(len(leases))]})
	}
}
