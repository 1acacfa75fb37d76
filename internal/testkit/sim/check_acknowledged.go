package sim

import (
	"github.com/okapi-kv/okapi/internal/core/command"
)

// acknowledged proves that the outcome that a client gets stays true. Before a command is reported as done, its entry
// is durable on a majority and on the member that reports it. Every later leader has the entry, and all members have it
// at the end. A command that is reported as not done is never applied.
type acknowledged struct {
	world   *World
	highest uint64              // index of the newest entry with a command that was reported as done
	gone    map[command.ID]bool // reported as not done

	done, notDone, unknown, refused int
}

func newAcknowledged(w *World) acknowledged {
	return acknowledged{world: w, gone: map[command.ID]bool{}}
}

// outcome checks the outcome that a client gets for its command.
func (a *acknowledged) outcome(n *node, id command.ID, err error) {
	index, ordered := a.world.check.log.where[id]
	switch {
	case err == nil:
		a.done++
		if n.drive.hangs() {
			a.world.fail("member %d acknowledges a command while its disk hangs", n.id)
		}
		a.highest = max(a.highest, index)
		a.durable(n, index)
	case command.OutcomeOf(err).MayHaveTakenEffect():
		a.unknown++
	default:
		if err == command.DiskFull {
			a.refused++
		} else {
			a.notDone++
		}
		a.gone[id] = true
		if ordered {
			a.world.fail("command %v is in entry %d, but its client is told that it was not done: %v", id, index, err)
		}
	}
}

// durable checks that an entry survives the loss of any minority, and of all members but this one.
func (a *acknowledged) durable(n *node, index uint64) {
	term := a.world.check.log.applied[index].term
	if !a.world.check.quorums.hold(index, term) {
		a.world.fail("entry %d is acknowledged but not durable on a quorum", index)
	}
	if !n.log.holds(index, term) {
		a.world.fail("entry %d is acknowledged by member %d, where it is not durable", index, n.id)
	}
}

// mustHold checks that the log of a new leader has the newest acknowledged entry, and so all entries before it.
func (a *acknowledged) mustHold(leader *node) {
	if term := a.world.check.log.applied[a.highest].term; !leader.log.willHold(a.highest, term, leader.appends) {
		a.world.fail("member %d leads without entry %d of term %d, which was acknowledged", leader.id, a.highest, term)
	}
}

// end checks that all members have applied everything that was acknowledged.
func (a *acknowledged) end() {
	for _, n := range a.world.current() {
		if n.up && n.applied < a.highest {
			a.world.fail("member %d has applied %d entries, but entry %d was acknowledged", n.id, n.applied, a.highest)
		}
	}
}
