package sim

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// leaseCheck proves that sessions and leases live as long as they should and no longer, together with the keys and
// znodes that they own. The rules for leases are in client_lease.go, those for late ends in check_lease_late.go.
type leaseCheck struct {
	world    *World
	sessions map[int64]*sessionCheck
	// commit is the commit index of the leader at its last tick.
	commit uint64
}

func newLeaseCheck(w *World) leaseCheck {
	return leaseCheck{world: w, sessions: map[int64]*sessionCheck{}}
}

// sessionCheck is what the client of a session or lease knows about it.
type sessionCheck struct {
	timeoutMS int64
	heardAt   int64 // when the member last confirmed the session, or the client last renewed the lease
	closing   bool  // the client has ended it
	lease     bool  // it is an etcd lease
	granted   bool  // the client knows that the lease was granted
	// leftAt is when the client asked for the remaining time of its lease, and left the answer, in ms.
	left, leftAt int64
	endedAt      int64 // when it was first seen to end; 0 if it lives
	exists       bool  // it was created
	waited       int64 // ticks of leaders that count against its TTL; negative for the extra time from a new leader
}

// changed checks that no session expires while its client is confirmed to be alive, and no lease too early. counts is
// true if this member is the first to apply the changes, or the leader: a leader gives the whole TTL again to what it
// learns of.
func (m *leaseCheck) changed(changes []state.LeaseChange, counts bool) {
	for _, l := range changes {
		s := m.sessions[l.ID]
		if s == nil || s.endedAt != 0 {
			continue
		}
		if !l.Gone {
			if counts {
				s.exists, s.waited = true, min(s.waited, 0)
			}
			continue
		}
		m.world.note("session or lease %x ends", l.ID)
		s.endedAt = m.world.now
		if s.lease {
			m.endedInTime(l.ID, s)
			continue
		}
		// A member may confirm a session for a third of its timeout after a report that the leader has confirmed. The
		// report covers the pings up to it, and there are four pings in a timeout. Clocks differ by at most a twentieth
		// each, and ticks are rounded.
		if !s.closing && m.world.now-s.heardAt < s.timeoutMS*millisecond*35/100 {
			m.world.fail("session %x with timeout %d ms ends %s after its client was vouched for",
				l.ID, s.timeoutMS, stamp(m.world.now-s.heardAt))
		}
	}
}

// sessionsMatch checks that the sessions of living clients live. Those of dead ones must be gone, with everything that
// they owned.
func (m *leaseCheck) sessionsMatch(v state.View) {
	for _, p := range m.world.zkClients {
		m.sessionMatches(v, p.session, p.dead)
	}
}

// sessionMatches checks the session of one client. An id of 0 is for none.
func (m *leaseCheck) sessionMatches(v state.View, id int64, dead bool) {
	if id == 0 {
		return
	}
	s := m.sessions[id]
	_, lives := v.Session(id)
	owned := v.Ephemerals(id)
	switch {
	case s == nil: // It has never written, so only its member knows it.
		if lives {
			m.world.fail("session %x has never written, but is known", id)
		}
	case dead && lives && m.world.now-s.heardAt > 3*s.timeoutMS*millisecond:
		m.world.fail("session %x of a client that is gone still lives after %s", id, stamp(m.world.now-s.heardAt))
	case !lives && len(owned) > 0:
		m.world.fail("nodes %v outlive their session %x", owned, id)
	case lives && s.endedAt != 0:
		m.world.fail("session %x lives again", id)
	case !lives && s.exists && s.endedAt == 0:
		m.world.fail("session %x is gone, but nothing ended it", id)
	}
}

// leasesMatch checks that leases that nobody renewed are gone, and that no key outlives its lease.
func (m *leaseCheck) leasesMatch(v state.View) {
	for _, id := range slices.Sorted(maps.Keys(m.sessions)) {
		s := m.sessions[id]
		_, lives := v.Lease(id)
		if s.lease && lives && m.world.now-s.heardAt > 15*second {
			m.world.fail("lease %x with TTL %d ms lives %s after it was last heard of", id, s.timeoutMS, stamp(m.world.now-s.heardAt))
		}
	}
	var res state.RangeResult
	v.Range(&command.Caller{Protocol: command.Internal}, &command.Range{Key: "\x00", End: "\x00"}, &res)
	for _, kv := range res.KVs {
		if _, ok := v.Lease(kv.Lease); kv.Lease != 0 && !ok {
			m.world.fail("key %q outlives its lease %x", kv.Key, kv.Lease)
		}
	}
}
