package sim

import (
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// program is the program on a machine, and what its process knows of its peers.
type program struct {
	// understands is the highest feature level that the program knows. What the levels bring is not simulated. The
	// entry that raises the level is the first one that an older program must not apply.
	understands uint64
	// newest is the highest level that any program on this machine has understood.
	newest uint64
	// said is the level that each peer understood at the last handshake, and met is the epoch of the peer's process.
	said map[uint64]uint64
	met  map[uint64]int
	// starts counts the starts from this data directory. peerDirectories is what the member remembers about the
	// directories of its peers; see dataDamage.
	starts          uint64
	peerDirectories *cluster.PeerDirectories
}

// begin resets what the last process knew of its peers.
func (p *program) begin() {
	p.newest = max(p.newest, p.understands)
	p.said, p.met = make(map[uint64]uint64), make(map[uint64]int)
}

// upgrades replaces the programs of members by newer ones, one by one and in random order, and sometimes by older ones
// again. It has its own random source; see diskClockFaults.
type upgrades struct {
	world *World
	rng   *rand.Rand
}

func newUpgrades(w *World) *upgrades {
	return &upgrades{world: w, rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x75706772616465))}
}

// installed returns the program of a new machine.
func (u *upgrades) installed() program {
	if u.world.cfg.Upgrade == 0 {
		return program{understands: command.LevelNewest}
	}
	return program{understands: command.LevelFirst + uint64(u.rng.IntN(2))}
}

// begin starts the upgrades, if this run has any. The feature level rises in every run.
func (u *upgrades) begin() {
	u.world.after(second, u.raise)
	if u.world.cfg.Upgrade > 0 {
		u.world.after(second, u.exchange)
	}
}

// exchange replaces the program of a member now and then, until the cluster is healed.
func (u *upgrades) exchange() {
	w := u.world
	if w.healed {
		return
	}
	w.after(second/4+u.rng.Int64N(second), u.exchange)
	n := w.nodes[u.rng.IntN(len(w.nodes))]
	if !n.up || u.rng.Float64() >= w.cfg.Upgrade {
		return
	}
	next := min(n.program.understands+1, command.LevelNewest)
	if u.rng.IntN(4) == 0 {
		next = max(n.program.understands-1, command.LevelFirst) // a downgrade
	}
	u.restart(n, next)
}

// restart ends a process and starts another program on the same directory. The machine stays up.
func (u *upgrades) restart(n *node, next uint64) {
	w := u.world
	w.note("n%d ends, for a program that understands level %d instead of %d", n.id, next, n.program.understands)
	if n.up {
		_ = n.disk.Log.Close() // what it has written stays, synced or not
		n.end()
		w.net.spreadEnd(n)
	}
	epoch := n.epoch
	w.after(u.rng.Int64N(second), func() {
		if n.epoch == epoch && !n.up && !n.left {
			n.program.understands = next
			n.start()
		}
	})
}

// outdated upgrades a member that has stopped because its program is too old. Its error message says to do that.
func (u *upgrades) outdated(n *node) { u.restart(n, command.LevelNewest) }

// raise lets leaders raise the feature level each second, as in production.
func (u *upgrades) raise() {
	w := u.world
	w.after(second, u.raise)
	for _, n := range w.nodes {
		if !n.up || n.pausedUntil > w.now || !n.member.Status().Leads {
			continue
		}
		common := cluster.CommonLevel(n.id, n.program.understands, n.member.Status().Members, n.program.said)
		if common > n.levelAt() {
			w.check.levels.rises(n, common)
			n.propose(command.Caller{}, &command.SetLevel{Level: uint64(common)}, func(state.Result, error) {})
		}
	}
}

// levelAt returns the feature level that a member has applied.
func (n *node) levelAt() (level uint64) {
	n.store.Read(func(v state.View) { level = v.Level() })
	return level
}

// handshake exchanges the feature levels of two processes that meet for the first time. It refuses a program that is
// too old.
func (n *network) handshake(to, from *node) bool {
	// A late frame comes from a process that was admitted.
	if epoch, met := to.program.met[from.id]; met && epoch == from.epoch || !from.up {
		return true
	}
	if from.program.understands < to.levelAt() {
		from.deliver(func() { n.world.upgrades.outdated(from) })
		return false
	}
	if !n.world.dataDamage.recognizes(to, from) {
		return false
	}
	to.program.met[from.id] = from.epoch
	to.program.said[from.id] = from.program.understands
	from.program.said[to.id] = to.program.understands
	return true
}
