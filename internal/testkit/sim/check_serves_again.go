package sim

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// service proves that the cluster serves again after the faults. Every member accepts writes, reads and questions about
// leases, has applied all entries, and has answered everything. Every ZooKeeper client has a session and gets answers.
type service struct {
	world  *World
	probes map[uint64]int
}

func newService(w *World) service { return service{world: w, probes: map[uint64]int{}} }

// probe sends each member a write, a read, and a question about a lease that does not exist. All must succeed before
// the run ends.
func (s *service) probe() {
	w := s.world
	for _, n := range w.current() {
		if !n.up {
			w.fail("member %d is down although nothing harms it", n.id)
			return
		}
		n.propose(command.Caller{Protocol: command.Etcd}, &command.Put{Key: "probe"}, func(r state.Result, err error) {
			if err == nil && r.Code == state.OK {
				s.probes[n.id] |= 1
			}
		})
		n.readIndex(func(err error) {
			if err == nil {
				s.probes[n.id] |= 2
			}
		})
		n.leaseQueries.ask(1, true, func(a consensus.LeaseAnswer, err error) {
			if err == nil && !a.Known {
				s.probes[n.id] |= 4
			}
		})
	}
}

// end checks that every member has answered and has caught up, and that ZooKeeper clients got answers: they ping until
// the end.
func (s *service) end() {
	w := s.world
	for _, n := range w.current() {
		if s.probes[n.id] != 7 && w.cfg.Bug != LocalKeepAlive {
			w.fail("member %d does not serve after the faults have ended (probe %d)", n.id, s.probes[n.id])
		}
		if n.up && n.applied != w.check.log.last {
			w.fail("member %d has applied %d of %d entries after the faults have ended", n.id, n.applied, w.check.log.last)
		}
		if commands, reads := n.waiters.All(), len(n.reads)+len(n.waiting); len(commands)+reads > 0 {
			w.fail("member %d still owes answers to commands %v and to %d reads after the faults have ended", n.id, commands, reads)
		}
	}
	for _, c := range w.zkClients {
		if silent := w.cfg.FaultTime + w.cfg.HealTime - c.answeredAt; !c.dead && silent > 10*second {
			c.fail("is not served after the faults have ended: the last answer came %s before the rest", stamp(silent))
		}
	}
}
