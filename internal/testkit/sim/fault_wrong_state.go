package sim

import (
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// wrongState makes the state of a machine look wrong, because its digests differ, until the member has got the state of
// another one. The real state stays right, so that all checks go on.
type wrongState struct {
	on bool
	// detected is true when this process knows that its state is wrong and has asked for another one. It writes no more
	// snapshots.
	detected bool
	repairs  int
}

// digest returns the digest that the member sees.
func (s *wrongState) digest(right uint64) uint64 {
	if s.on {
		return right + 1
	}
	return right
}

// follow does what package replica does for a member that finds its state wrong.
func (s *wrongState) follow(n *node) {
	if !s.on || s.detected || n.member.Status().Compared.Verdict != consensus.Outvoted {
		return
	}
	s.detected = true
	n.world.note("n%d has a wrong state and knows it", n.id)
	n.later(0, func() { n.step(consensus.RepairState{Index: n.applied}) })
}

// repaired is called when the snapshot from another member is stored. It starts the member again a little later, so a
// crash may come first.
func (s *wrongState) repaired(n *node) {
	s.on = false
	s.repairs++
	n.later(n.world.between(0, 300*millisecond), func() {
		n.abandon()
		err := snapshot.Purge(n.fs, n.disk.SnapshotDir(), ^uint64(0), 1)
		if err == nil {
			err = n.disk.Log.Close()
		}
		if err != nil {
			n.diskFailed("start again", err)
			return
		}
		n.world.note("n%d starts again with the state of another member", n.id)
		n.end()
		n.start()
	})
}
