// Package lessor counts down the sessions and leases of a cluster on its leader.
//
// Nothing here is durable or replicated. The state machine knows the sessions and leases. Only the leader's Lessor
// knows when each was last touched. It never ends one itself: it says whose time is up. The leader then confirms that
// it still leads and proposes the expiry, and the state machine checks it again.
//
// # Idea
//
// Time is a count of ticks. Every id has a deadline and a place in one bucket of a wheel. A touch only stores a new
// deadline. When the bucket comes up, an id whose deadline has moved goes into a later bucket. So a touch costs one map
// look-up, however many ids there are. A member that does not lead keeps deadlines but no wheel.
//
// An id that is forgotten, or that gets an earlier deadline, leaves a stale place in the wheel. Stale places are
// skipped when their bucket comes up. All of them are removed as soon as they outnumber the others: otherwise a lease
// of a hundred years that is granted and revoked again and again would fill the memory.
//
// # Invariants
//
//   - An id is never due before its whole TTL has passed since the last touch, because deadlines are rounded up and a
//     tick never counts for more than one. Only Shorten is an exception.
//   - A touch counts from the tick in which it happened. That may be an earlier tick, because reports of touches take
//     time. A touch never shortens the time that is left.
//   - A process that was paused advances by one tick when it wakes, however long the pause was. So it does not expire
//     clients whose touches it could not receive.
//   - An id that was returned as due is frozen: it is not returned again, and touches do not renew it, until the state
//     machine has decided.
package lessor

import "slices"

// Due is a session or lease whose time is up.
type Due struct {
	ID         int64
	Generation uint64
}

// entry is one session or lease.
type entry struct {
	ttl        int64 // ticks
	deadline   int64 // tick
	bucket     int64 // the tick in whose bucket the id is; 0 for none
	generation uint64
	frozen     bool
}

// Lessor holds the deadlines. It is not safe for concurrent use.
type Lessor struct {
	tickMS  int64
	now     int64 // ticks since the start
	leading bool
	ids     map[int64]*entry
	// wheel has ids by tick, only while leading. armed counts the ids in a bucket, stale the places without an id.
	wheel        map[int64][]int64
	armed, stale int
}

// New returns an empty Lessor whose ticks are tickMS milliseconds apart.
func New(tickMS int64) *Lessor {
	return &Lessor{tickMS: tickMS, ids: make(map[int64]*entry), wheel: make(map[int64][]int64)}
}

// Set adds or changes a session or lease. It gets its whole TTL from now on and is not frozen.
func (l *Lessor) Set(id, ttlMS int64, generation uint64) {
	e := l.ids[id]
	if e == nil {
		e = &entry{}
		l.ids[id] = e
	}
	e.generation, e.frozen = generation, false
	e.ttl = (ttlMS+l.tickMS-1)/l.tickMS + 1 // part of the present tick has already passed
	l.arm(id, e, l.now+e.ttl)
	l.sweep()
}

// Forget drops an id that has ended.
func (l *Lessor) Forget(id int64) {
	if e := l.ids[id]; e != nil {
		l.disarm(e)
		delete(l.ids, id)
		l.sweep()
	}
}

// Reset drops everything. Call Set again for all sessions and leases of the state machine.
func (l *Lessor) Reset() {
	clear(l.ids)
	l.clearWheel()
}

// Now returns the present tick, counted from the start of the Lessor.
func (l *Lessor) Now() int64 { return l.now }

// Touch renews id: its whole TTL counts from the tick at, or from the present tick if at is later. It ignores an id
// that is unknown or frozen.
func (l *Lessor) Touch(id, at int64) {
	if e := l.ids[id]; e != nil && !e.frozen {
		e.deadline = max(e.deadline, min(at, l.now)+e.ttl) // a deadline that Promote has set stays if it is later
	}
}

// TTLPassed says whether the TTL of id is known and shorter than the given number of ticks. A touch that is this old
// does not renew the id.
func (l *Lessor) TTLPassed(id, ticks int64) bool {
	e := l.ids[id]
	return e != nil && ticks > e.ttl
}

// Promote starts the countdown on a new leader. Every id gets its whole TTL and graceMS more, because touches may be
// lost while the leader changes.
func (l *Lessor) Promote(graceMS int64) {
	l.leading = true
	l.clearWheel()
	grace := (graceMS + l.tickMS - 1) / l.tickMS
	for id, e := range l.ids { // buckets are sorted when they come up
		e.frozen = false
		l.arm(id, e, l.now+e.ttl+grace)
	}
}

// Demote stops the countdown on a member that no longer leads.
func (l *Lessor) Demote() {
	l.leading = false
	l.clearWheel()
}

// Tick advances time by one tick and returns the ids whose time is up, in order. They are frozen.
func (l *Lessor) Tick() []Due {
	l.now++
	if !l.leading {
		return nil
	}
	ids := l.wheel[l.now]
	delete(l.wheel, l.now)
	slices.Sort(ids)
	var due []Due
	for _, id := range ids {
		e := l.ids[id]
		if e == nil || e.bucket != l.now {
			l.stale--
			continue
		}
		e.bucket = 0
		l.armed--
		if e.deadline > l.now {
			l.arm(id, e, e.deadline)
			continue
		}
		e.frozen = true
		due = append(due, Due{ID: id, Generation: e.generation})
	}
	return due
}

// Shorten takes ticks from the time that ids have left, as if these ticks had passed without a touch. It returns the
// ids for which Remaining is 0 then, in the order given. They are frozen. It does nothing on a member that does not
// lead.
//
// Shorten is for tests that move the clock of a member. It ends ids before their TTL has passed on a real clock.
func (l *Lessor) Shorten(ids []int64, ticks int64) (due []Due) {
	for _, id := range ids {
		e := l.ids[id]
		if !l.leading || e == nil || e.frozen {
			continue
		}
		l.arm(id, e, min(e.deadline, l.now+e.ttl)-ticks) // without the extra time of Promote
		if left, _ := l.Remaining(id); left == 0 {
			l.disarm(e)
			e.frozen = true
			due = append(due, Due{ID: id, Generation: e.generation})
		}
	}
	l.sweep()
	return due
}

// Remaining returns how many milliseconds of its TTL id has left at least, and false if it is unknown. An id does not
// expire sooner than this says.
//
// The tick of the last touch and the present one count as passed, because it is not known how much of them has. So the
// result is always less than the whole TTL. The extra time that Promote gives does not count: the next leader may give
// only the TTL, if it learns of the id after its election.
func (l *Lessor) Remaining(id int64) (ms int64, ok bool) {
	e := l.ids[id]
	if e == nil {
		return 0, false
	}
	return max(0, min(e.deadline-l.now, e.ttl)-2) * l.tickMS, true
}

// Frozen says whether id was returned as due and the state machine has not decided yet.
func (l *Lessor) Frozen(id int64) bool {
	e := l.ids[id]
	return e != nil && e.frozen
}

// arm sets the deadline and makes sure that the id is in a bucket no later than that. An earlier bucket is good enough:
// when it comes up, the id moves on.
func (l *Lessor) arm(id int64, e *entry, deadline int64) {
	e.deadline = deadline
	if !l.leading || e.bucket != 0 && e.bucket <= deadline {
		return
	}
	l.disarm(e)
	e.bucket = max(deadline, l.now+1)
	l.wheel[e.bucket] = append(l.wheel[e.bucket], id)
	l.armed++
}

// disarm takes an id out of its bucket. Its place becomes stale.
func (l *Lessor) disarm(e *entry) {
	if e.bucket != 0 {
		e.bucket = 0
		l.armed--
		l.stale++
	}
}

// staleMax is how many stale places may stay at least: removing fewer is not worth the work.
const staleMax = 1024

// sweep builds the wheel again when most of its places are stale, so the cost for each stale place is constant. It must
// not run while a bucket is being emptied.
func (l *Lessor) sweep() {
	if l.stale <= staleMax || l.stale <= l.armed {
		return
	}
	clear(l.wheel)
	l.stale = 0
	for id, e := range l.ids { // buckets are sorted when they come up
		if e.bucket != 0 {
			l.wheel[e.bucket] = append(l.wheel[e.bucket], id)
		}
	}
}

func (l *Lessor) clearWheel() {
	clear(l.wheel)
	l.armed, l.stale = 0, 0
	for _, e := range l.ids { // the order does not matter
		e.bucket = 0
	}
}
