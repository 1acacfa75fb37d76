package sim

import (
	"fmt"
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// What etcd's clients do with leases, and the rules that must hold.

// leaseQueries are the open questions about leases at one member.
type leaseQueries struct {
	node *node
	last uint64
	open map[uint64]func(consensus.LeaseAnswer, error)
}

// ask asks the leader about one lease, and renews it if renew is true.
func (q *leaseQueries) ask(id int64, renew bool, done func(consensus.LeaseAnswer, error)) {
	n := q.node
	if n.world.cfg.Bug == LocalKeepAlive && renew {
		n.later(0, func() { done(consensus.LeaseAnswer{Known: true}, nil) })
		return
	}
	q.last++
	number := q.last
	q.open[number] = done
	n.later(clientTimeout, func() {
		if q.open[number] != nil {
			delete(q.open, number)
			n.step(consensus.CancelLeaseQuery{Number: number})
			done(consensus.LeaseAnswer{}, command.TimedOut)
		}
	})
	if renew {
		n.world.check.leases.alive(id)
	}
	n.step(consensus.LeaseQuery{Number: number, IDs: []int64{id}, Renew: renew})
}

// answered gives answers to the clients that wait for them.
func (q *leaseQueries) answered(answers []consensus.LeaseAnswer) {
	for _, a := range answers {
		if done := q.open[a.Number]; done != nil {
			delete(q.open, a.Number)
			done(a, nil)
		}
	}
}

// fail ends all open questions with an error.
func (q *leaseQueries) fail(err error) {
	open := q.open
	q.open = make(map[uint64]func(consensus.LeaseAnswer, error))
	for _, number := range sortedKeys(open) {
		open[number](consensus.LeaseAnswer{}, err)
	}
}

// leaseKeys is how many keys a client attaches to its lease. No client deletes them.
const leaseKeys = 3

// leaseOp does one random operation with leases.
func (c *client) leaseOp(op int, n *node) {
	w := c.world
	switch {
	case c.lease == 0 || w.chance(0.3):
		c.grant(op, n)
	case w.chance(0.1):
		w.check.leases.sessions[c.lease].closing = true
		c.write(op, n, &command.LeaseRevoke{ID: c.lease}, "", "")
		c.lease = 0
	default:
		key := fmt.Sprintf("l%d.%d", c.name, w.rng.IntN(leaseKeys))
		c.write(op, n, &command.Put{Key: key, Value: c.value(), Lease: c.lease}, "", "")
	}
}

// grant makes a lease. The client keeps it alive until it makes another one, or stops by chance.
func (c *client) grant(op int, n *node) {
	w := c.world
	id, ttl := int64(w.rng.Uint64()>>1), 1+w.rng.Int64N(4)
	s := &sessionCheck{timeoutMS: ttl * 1000, heardAt: w.now, lease: true}
	w.check.leases.sessions[id] = s
	granted := func(r state.Result, err error) {
		if err == nil && r.Code == state.OK {
			s.granted, c.lease = true, id
			wait := w.between(0, ttl*second/2)
			if w.chance(0.5) {
				wait = 0 // the leader may not have applied the grant yet
			}
			w.after(wait, func() { c.keepAlive(id) })
		}
		c.login.sawCode(r.Code)
		c.answered(op)
	}
	c.login.callAt(n, func(who command.Caller, err error) {
		if err != nil || c.op != op {
			c.answered(op)
			return
		}
		s.heardAt = w.now
		n.propose(who, &command.LeaseGrant{ID: id, TTL: ttl}, granted)
	})
}

// keepAlive renews a lease as long as the client has it, through any member.
func (c *client) keepAlive(id int64) {
	w := c.world
	s := w.check.leases.sessions[id]
	if c.dead || c.lease != id || w.now > w.cfg.FaultTime+w.cfg.HealTime-17*second || w.chance(0.02) {
		return
	}
	w.after(s.timeoutMS*millisecond/3, func() { c.keepAlive(id) })
	if n := c.pickNode(); n != nil {
		c.login.callAt(n, func(who command.Caller, err error) {
			if err == nil && c.mayRenew(n, &who, id) {
				c.queryLease(n, id)
			}
		})
	}
}

// mayRenew returns whether the client may renew a lease, by the rights at the member that it asks.
func (c *client) mayRenew(n *node, who *command.Caller, id int64) bool {
	code := state.OK
	n.store.Read(func(v state.View) {
		code = v.MayRenewLeases(who, id)
		c.world.check.rights.keeps(v, who, id, code)
	})
	c.login.sawCode(code)
	return code == state.OK
}

// queryLease lets a member ask the leader to renew a lease, or how much time the lease has left.
func (c *client) queryLease(n *node, id int64) {
	w := c.world
	asked := w.now
	if w.chance(0.2) {
		n.leaseQueries.ask(id, false, func(a consensus.LeaseAnswer, err error) { w.check.leases.looked(id, asked, a, err) })
		return
	}
	if w.chance(0.05) {
		unknown := int64(w.rng.Uint64() >> 1)
		n.leaseQueries.ask(unknown, true, func(a consensus.LeaseAnswer, err error) {
			if err == nil && a.Known {
				w.fail("lease %x was never granted, but is kept alive", unknown)
			}
		})
	}
	n.leaseQueries.ask(id, true, func(a consensus.LeaseAnswer, err error) { w.check.leases.renewed(id, asked, a, err) })
}

// renewed checks the answer to a keep-alive that was sent at the time asked.
func (m *leaseCheck) renewed(id, asked int64, a consensus.LeaseAnswer, err error) {
	s := m.sessions[id]
	switch {
	case err != nil:
	case !a.Known:
		m.mustHaveEnded(id, s)
	default:
		m.wasThere(id, asked, s)
		s.heardAt = max(s.heardAt, asked)
		m.endedInTime(id, s)
	}
}

// looked checks the answer to a question for the remaining time.
func (m *leaseCheck) looked(id, asked int64, a consensus.LeaseAnswer, err error) {
	s := m.sessions[id]
	switch {
	case err != nil:
	case !a.Known:
		m.mustHaveEnded(id, s)
	case a.LeftMS < 0 || a.LeftMS > s.timeoutMS:
		m.world.fail("lease %x with TTL %d ms is said to have %d ms left", id, s.timeoutMS, a.LeftMS)
	default:
		m.wasThere(id, asked, s)
		s.left, s.leftAt = a.LeftMS, asked
		m.endedInTime(id, s)
	}
}

// mustHaveEnded checks that a lease has ended when a client hears that it does not exist.
func (m *leaseCheck) mustHaveEnded(id int64, s *sessionCheck) {
	if s.granted && s.endedAt == 0 {
		m.world.fail("a client is told that lease %x is gone, but nothing has ended it", id)
	}
}

// wasThere checks that a lease existed when the client asked, if the client hears that it lives.
func (m *leaseCheck) wasThere(id, asked int64, s *sessionCheck) {
	if s.endedAt != 0 && s.endedAt < asked {
		m.world.fail("a client is told that lease %x lives, which had ended %s before that was asked", id, stamp(asked-s.endedAt))
	}
}

// endedInTime checks that a lease did not expire too early. It must last its whole TTL from when the client sent the
// last confirmed keep-alive, and as long as the leader said when the client asked for the remaining time. Clocks differ
// by at most a twentieth. Revoked leases are not checked.
func (m *leaseCheck) endedInTime(id int64, s *sessionCheck) {
	if s.endedAt == 0 || s.closing {
		return
	}
	if s.endedAt-s.heardAt < s.timeoutMS*millisecond*94/100 {
		m.world.fail("lease %x with TTL %d ms ends %s after the keep-alive that was confirmed was asked for", id, s.timeoutMS, stamp(s.endedAt-s.heardAt))
	}
	if s.endedAt-s.leftAt < s.left*millisecond*94/100 {
		m.world.fail("lease %x ends %s after it was said to have %d ms left", id, stamp(s.endedAt-s.leftAt), s.left)
	}
}

// leaseKeysGoTogether checks in the history that all keys of an ended lease are deleted at one revision.
func (m *leaseCheck) leaseKeysGoTogether() {
	leaseOf := map[string]int64{}
	ending := map[int64]string{} // leases whose keys are deleted at the current revision, each with one of its keys
	at := int64(0)
	settle := func() {
		for _, key := range slices.Sorted(maps.Keys(leaseOf)) {
			if first, ends := ending[leaseOf[key]]; ends {
				m.world.fail("key %q of lease %x goes at revision %d, but key %q stays", first, leaseOf[key], at, key)
			}
		}
		clear(ending)
	}
	for _, change := range m.world.check.history.plain {
		if change.Revision != at {
			settle()
			at = change.Revision
		}
		switch {
		case change.Key[0] != 'l':
		case change.Deleted:
			ending[leaseOf[change.Key]] = change.Key
			delete(leaseOf, change.Key)
		default:
			leaseOf[change.Key] = change.Lease
		}
	}
	settle()
}
