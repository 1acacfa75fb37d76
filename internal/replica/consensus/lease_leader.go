package consensus

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/lessor"
)

// leaseLeader is the leader's part of keeping sessions and leases. Other members only follow the TTLs, in case they
// become leader.
type leaseLeader struct {
	lessor *lessor.Lessor

	// By member: the newest report that is not confirmed, and the oldest confirmed one with unanswered questions.
	reports   map[uint64]*touch
	deferred  map[uint64]deferredAnswer
	newest    map[uint64]deferredAnswer // like deferred, but the last one of this tick
	wanted    bool                      // a confirmation must be sent, and so leadership checked
	checks    []leadershipCheck         // open, in order
	ticked    bool                      // since the last of them began
	expiring  map[uint64][]lessor.Due   // by the read that checks leadership for them
	due       []lessor.Due              // leadership was confirmed; to be proposed
	lastCheck uint64
}

// leadershipCheck is a read index round with which a leader makes sure that it still leads, before it confirms reports.
type leadershipCheck struct {
	id      uint64 // of the read
	reports map[uint64]*touch
}

// deferredAnswer is a report with questions that the leader cannot answer yet. It has not applied everything that was
// committed when leadership was confirmed, and one of these entries may create or end what is asked about.
type deferredAnswer struct {
	report *touch
	index  uint64 // that the leader must have applied
}

// confirmation is the answer to a member's report.
type confirmation struct {
	member uint64
	ack    *touchAck
}

func newLeaseLeader(tickMS int64) leaseLeader {
	return leaseLeader{
		lessor: lessor.New(tickMS), reports: make(map[uint64]*touch), deferred: make(map[uint64]deferredAnswer),
		newest: make(map[uint64]deferredAnswer), expiring: make(map[uint64][]lessor.Due), lastCheck: checkBit,
	}
}

// checkBit marks the reads with which a leader checks its leadership.
const checkBit uint64 = 1 << 63

// receive takes a member's report. A newer report repeats the unanswered questions of the ones before it.
func (k *leaseLeader) receive(from uint64, t *touch) {
	t.heard = k.lessor.Now()
	k.renew(t, t.ids)
	k.renew(t, t.renew)
	if last := k.reports[from]; last == nil || last.report < t.report {
		k.reports[from] = t
	}
	k.wanted = k.wanted || t.hasQuestions()
}

// renew renews sessions and leases from the time when they were touched.
func (k *leaseLeader) renew(t *touch, ids []agedID) {
	for _, d := range ids {
		k.lessor.Touch(d.id, t.at(d))
	}
}

// beginCheck begins the leadership check for all reports so far, and returns its read; 0 if it is too early for one.
// While a check is open, the next one waits for it, or on slow links for a tick. How long a confirmation takes decides
// how short a session may be (Replica.Touch).
func (k *leaseLeader) beginCheck() (proof uint64) {
	if !k.wanted || len(k.checks) > 0 && !k.ticked {
		return 0
	}
	k.lastCheck++
	k.checks = append(k.checks, leadershipCheck{id: k.lastCheck, reports: k.reports})
	k.reports = make(map[uint64]*touch)
	k.wanted, k.ticked = false, false
	return k.lastCheck
}

// checked continues what waited for a leadership check. Everything up to index was committed before the check began,
// and known is the entry up to which this leader knows sessions and leases. It returns confirmations of reports, or
// releases sessions and leases that had run out before the check began.
func (k *leaseLeader) checked(proof, index, known uint64) []confirmation {
	if at := slices.IndexFunc(k.checks, func(v leadershipCheck) bool { return v.id == proof }); at >= 0 {
		reports := k.checks[at].reports
		k.checks = slices.Delete(k.checks, at, at+1)
		return k.confirmReports(reports, index, known)
	}
	k.due = append(k.due, k.expiring[proof]...)
	delete(k.expiring, proof)
	return nil
}

// confirmReports confirms the reports that arrived before a check began. Questions that cannot be answered yet are
// answered later.
func (k *leaseLeader) confirmReports(reports map[uint64]*touch, index, known uint64) (all []confirmation) {
	for _, member := range slices.Sorted(maps.Keys(reports)) {
		t := reports[member]
		a := k.answer(t, index, known)
		if a == nil {
			a = &touchAck{term: t.term, report: t.report, heard: t.heard}
			k.newest[member] = deferredAnswer{t, index}
			if _, waits := k.deferred[member]; !waits { // A busy applier would never reach the newest index.
				k.deferred[member] = deferredAnswer{t, index}
			}
		}
		all = append(all, confirmation{member, a})
	}
	return all
}

// answer answers the questions of a report; nil if that is too early. Other clients may know everything up to index
// already, so that must be applied first.
//
// An id that is known and not frozen has its whole TTL since the client asked: either its renewal counts, or it was
// created later.
func (k *leaseLeader) answer(t *touch, index, known uint64) *touchAck {
	if t.hasQuestions() && known < index {
		return nil
	}
	a := &touchAck{term: t.term, report: t.report, heard: t.heard, decided: true}
	for _, id := range t.look {
		if ms, known := k.lessor.Remaining(id); known {
			a.left = append(a.left, timeLeft{id, ms})
		} else {
			a.gone = append(a.gone, id)
		}
	}
	for _, d := range t.renew {
		if _, known := k.lessor.Remaining(d.id); !known {
			a.gone = append(a.gone, d.id)
		} else if k.lessor.Frozen(d.id) {
			a.open = append(a.open, d.id)
		}
	}
	return a
}

// answerDeferred answers the reports whose answers have become known.
func (k *leaseLeader) answerDeferred(known uint64) (all []confirmation) {
	for _, member := range slices.Sorted(maps.Keys(k.deferred)) {
		u := k.deferred[member]
		if a := k.answer(u.report, u.index, known); a != nil {
			delete(k.deferred, member)
			all = append(all, confirmation{member, a})
		}
	}
	return all
}

// stepDown drops the unfinished work of a leader.
func (k *leaseLeader) stepDown() {
	k.lessor.Demote()
	clear(k.expiring)
	clear(k.reports)
	clear(k.deferred)
	clear(k.newest)
	k.checks, k.wanted, k.due = nil, false, nil
}

// follow follows the changes that the state machine made to sessions and leases.
func (k *leaseLeader) follow(changes []state.LeaseChange) {
	for _, c := range changes {
		if c.Gone {
			k.lessor.Forget(c.ID)
		} else {
			k.lessor.Set(c.ID, c.TTLMS, c.Generation)
		}
	}
}

// receiveTouch takes a member's report.
func (m *Node) receiveTouch(from uint64, t *touch) {
	if m.leads() && t.term == m.term() {
		m.disks.receive(from, t.low)
		m.leases.receive(from, t)
	}
}

// confirm sends the answers to reports. One of them may be for the leader itself.
func (m *Node) confirm(all []confirmation) {
	for _, c := range all {
		if c.ack.full = m.disks.full; c.member == m.id {
			m.receiveTouchAck(c.ack)
		} else {
			m.send(c.member, c.ack.encode())
		}
	}
}

// checkLeadership starts a read that confirms that this member still leads; 0 is none.
func (m *Node) checkLeadership(read uint64) {
	if read != 0 {
		m.reads.add(read)
	}
}

// knownUpTo is the entry up to which this member knows the changes of sessions and leases; 0 if its state is wrong.
func (m *Node) knownUpTo() uint64 {
	if m.isWrong() {
		return 0
	}
	return m.applied
}
