package sim

import (
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// diskClockFaults makes disks fail an operation, and wall clocks jump. It has its own random source, so that a change
// to one kind of fault does not change everything else that a seed does.
type diskClockFaults struct {
	world *World
	rng   *rand.Rand
}

func newDiskClockFaults(w *World) *diskClockFaults {
	return &diskClockFaults{world: w, rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x74726f75626c65))}
}

// between draws a duration or size.
func (t *diskClockFaults) between(lo, hi int64) int64 { return lo + t.rng.Int64N(hi-lo) }

// make makes faults now and then, until the cluster is healed.
func (t *diskClockFaults) make() {
	w := t.world
	if w.healed {
		return
	}
	n := w.nodes[t.rng.IntN(len(w.nodes))]
	if t.rng.Float64() < w.cfg.FailIO && n.up {
		t.failIO(n)
	}
	if t.rng.Float64() < w.cfg.Jump {
		t.jumpClock(n)
	}
	w.after(t.between(200*millisecond, second), t.make)
}

// failIO makes one of the next writes or syncs fail. A failed sync loses what it should store, as on Linux. The process
// must stop: a later sync could succeed without storing that data.
func (t *diskClockFaults) failIO(n *node) {
	f := vfs.Faults{PartialBytes: int(t.between(0, 600))}
	if t.rng.IntN(2) == 0 {
		f.FailWrite = 1 + t.rng.IntN(30)
	} else {
		f.FailSync = 1 + t.rng.IntN(15)
	}
	t.world.note("n%d disk will fail write %d or sync %d", n.id, f.FailWrite, f.FailSync)
	n.drive.setFaults(f)
}

// jumpClock moves the wall clock of a member by up to an hour. That may only affect the times in entries.
func (t *diskClockFaults) jumpClock(n *node) {
	by := t.between(-3600*second, 3600*second)
	n.offset += by
	t.world.note("n%d wall clock jumps by %s", n.id, stamp(by))
}
