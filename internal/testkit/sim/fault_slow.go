package sim

import "math/rand/v2"

// slowness delays the goroutines of a member. Its loop takes an input only after more have arrived, and its applier may
// lag far behind. It has its own random source; see diskClockFaults.
type slowness struct {
	world *World
	rng   *rand.Rand
}

func newSlowness(w *World) *slowness {
	return &slowness{world: w, rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x62757379))}
}

// loop returns how long the raft node takes to get to an input.
func (b *slowness) loop() int64 { return b.late(200, 20*millisecond) }

// applier returns how long the applier of a member takes to get to new entries.
func (b *slowness) applier(n *node) int64 {
	late := b.late(2*millisecond, 2*second)
	if late >= 2*millisecond {
		n.behindUntil = b.world.now + late
	}
	return late
}

func (b *slowness) late(usual, long int64) int64 {
	if !b.world.healed && b.rng.Float64() < b.world.cfg.Slow {
		return b.rng.Int64N(long)
	}
	return b.rng.Int64N(usual)
}
