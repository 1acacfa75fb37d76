package sim

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// prepareEvery is how many entries apart a member prepares a deletion.
const prepareEvery = 4

// maybePrepare prepares the end of a lease before some entries, whether it will end or not. Members choose
// different entries and leases. So the same command is applied with a fresh preparation, an old one, or none.
func (n *node) maybePrepare(index uint64) {
	turn := index + n.id
	if turn%prepareEvery != 0 {
		return
	}
	var leases []int64
	if n.store.Read(func(v state.View) { leases = v.LargeLeases() }); len(leases) > 0 {
		slices.Sort(leases)
		n.store.Prepare(state.Deletion{Lease: leases[turn/prepareEvery%uint64(len(leases))]})
	}
}
