package consensus

import (
	"cmp"
	"slices"

	"github.com/okapi-kv/okapi/internal/replica/lessor"
)

// touchReporter is a member's part of keeping sessions and leases. It has the touches of its clients, and their
// questions to the leader. Every member has one, the leader too.
type touchReporter struct {
	tickMS      int64
	touched     map[int64]lastTouch
	queries     leaseQueries
	last        uint64 // number of the last report
	touchedUpTo int64  // Touched.UpToMS
	sent        map[uint64]sentReport
	confirmedAt int64    // a MonotonicMS: the leader knows of all touches before it
	sync        tickSync // the newest confirmed report
}

// sentReport is when a report was sent, and the MonotonicMS up to which it has all touches. That is the time of the
// last tick: a report that is sent between two ticks, because clients wait for it, lacks the touches since then.
type sentReport struct {
	at   Time
	upTo int64
}

// lastTouch is when a client was last active here, and the first report that said so; 0 if none yet.
type lastTouch struct {
	at    Time
	first uint64
}

// newReporter starts with a report number that no other run of this member uses. So an answer to a report of an earlier
// run is ignored.
func newReporter(o *Options) touchReporter {
	return touchReporter{
		tickMS: o.TickMS, queries: leaseQueries{most: o.Limits.Questions}, last: o.Incarnation << requestBits,
		touched: make(map[int64]lastTouch), sent: make(map[uint64]sentReport), touchedUpTo: -1 << 62, confirmedAt: -1 << 62,
	}
}

// reportsKept is how many reports back an answer still counts.
const reportsKept = 64

// touch notes touched sessions and leases.
func (r *touchReporter) touch(in Touched, now Time) {
	for _, id := range in.IDs {
		r.touched[id] = lastTouch{at: now}
	}
	r.touchedUpTo = in.UpToMS
}

// report makes the next report to the leader of a term. A touch stays in every report until one of them is confirmed,
// or until the session or lease has certainly run out. So none is lost with a frame or a leader. An empty report is
// sent too, because this member needs the answer to confirm sessions.
func (r *touchReporter) report(now Time, term uint64, l *lessor.Lessor) *touch {
	r.last++
	r.sent[r.last] = sentReport{now, r.touchedUpTo}
	delete(r.sent, r.last-reportsKept)
	date := r.estimate(now, term)
	t := &touch{term: term, report: r.last, tick: date.tick, ids: r.touches(&date, l)}
	t.renew, t.look = r.queries.report(r.last, date)
	return t
}

// touches returns the touches for the present report, in the order of their ids.
func (r *touchReporter) touches(date *tickEstimate, l *lessor.Lessor) []agedID {
	if len(r.touched) == 0 {
		return nil
	}
	all := make([]agedID, 0, len(r.touched))
	for id, h := range r.touched {
		if l.TTLPassed(id, date.passed(h.at)) {
			delete(r.touched, id)
			continue
		}
		if h.first == 0 {
			h.first = r.last
			r.touched[id] = h
		}
		all = append(all, agedID{id, date.age(h.at)})
	}
	slices.SortFunc(all, func(a, b agedID) int { return cmp.Compare(a.id, b.id) })
	return all
}

// confirmed takes the leader's confirmation of a report, and returns its answers to clients. newest is false if a later
// report was confirmed before.
func (r *touchReporter) confirmed(a *touchAck) (answers []LeaseAnswer, newest bool) {
	sent, ok := r.sent[a.report]
	if !ok {
		return nil, false
	}
	newest = sent.at.MonotonicMS >= r.sync.sent.MonotonicMS
	r.confirmedAt = max(r.confirmedAt, sent.upTo)
	if r.sync.term != a.term || sent.at.MonotonicMS > r.sync.sent.MonotonicMS {
		r.sync = tickSync{a.term, sent.at, a.heard}
	}
	for id, h := range r.touched {
		if h.first != 0 && h.first <= a.report {
			delete(r.touched, id)
		}
	}
	if a.decided || len(a.left) > 0 {
		answers = r.queries.settle(a)
	}
	return answers, newest
}

// sendReport makes a report, if there is a leader. A leader reports to itself.
func (m *Node) sendReport() {
	if !m.leads() && !m.followsLeader() {
		return
	}
	t := m.reporter.report(m.now, m.term(), m.leases.lessor)
	t.low = m.disks.low
	if m.leads() {
		m.leases.wanted = true
		m.receiveTouch(m.id, t)
		return
	}
	m.send(m.soft.Lead, t.encode())
}

// receiveTouchAck takes the leader's confirmation of a report, and its answers.
func (m *Node) receiveTouchAck(a *touchAck) {
	if a.term != m.term() {
		return
	}
	answers, newest := m.reporter.confirmed(a)
	m.fx.Answers = append(m.fx.Answers, answers...)
	if newest {
		m.setDiskFull(a.full)
	}
}
