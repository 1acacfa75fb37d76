package sim

import (
	"runtime/debug"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// checks has one checker for each promise, each in its own file. The checkers do not trust the members: they keep their
// own records of what was applied, acknowledged and synced.
type checks struct {
	world *World

	leaders   oneLeader
	answers   answers
	log       sameLog
	state     sameState
	progress  progress
	acked     acknowledged
	history   history
	order     realTime
	registers registers
	leases    leaseCheck
	quorums   quorums
	service   service
	levels    levels
	tree      znodes
	sessions  sessionOrder
	events    watchEvents
	bounds    bounds
	rights    authCheck
	restores  restores

	crashes, changed, watched int // for the report
}

func newChecks(w *World) *checks {
	c := &checks{world: w}
	c.leaders = newOneLeader(w)
	c.answers = newAnswers(w)
	c.log = newSameLog(w)
	c.state = newSameState(w)
	c.progress = newProgress(w)
	c.acked = newAcknowledged(w)
	c.history = history{world: w}
	c.order = realTime{world: w}
	c.registers = registers{world: w}
	c.leases = newLeaseCheck(w)
	c.quorums = quorums{world: w}
	c.service = newService(w)
	c.levels = levels{world: w}
	c.tree = newZnodes(w)
	c.sessions = newSessionOrder(w)
	c.events = watchEvents{world: w}
	c.bounds = bounds{world: w}
	c.rights = newAuthCheck(w)
	c.restores = restores{world: w, own: map[int64]bool{}}
	return c
}

// stepped checks a member after each step of its raft node.
func (c *checks) stepped(n *node) {
	if c.leaders.stepped(n) {
		c.leases.newLeader()
		c.world.electionCrashes.elected(n)
	}
	c.progress.stepped(n)
	c.state.stepped(n)
}

// end checks what must be true after the cluster has healed.
func (c *checks) end() {
	w := c.world
	c.service.end()
	if w.failure != nil {
		return
	}
	if w.cfg.Seed%10 == 0 {
		c.registers.linearizable()
	}
	c.levels.end()
	c.state.end()
	c.quorums.settled()
	c.acked.end()
	c.events.end()
	c.tree.end()
	c.rights.end()
	w.following.end()
	c.history.editsAreWhole()
	w.current()[0].store.Read(func(v state.View) {
		c.order.readsMatch(v)
		c.leases.sessionsMatch(v)
		c.leases.leasesMatch(v)
		c.leases.leaseKeysGoTogether()
		c.watchesMatch(v)
	})
}

func stack() []byte { return debug.Stack() }
