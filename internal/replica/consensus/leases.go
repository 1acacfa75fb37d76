package consensus

// Sessions and leases stay alive by touches: signs that their clients are active. Each member reports the touches to
// the leader, whose Lessor counts down. Reports are numbered. The leader's answer says that the touches up to a time
// count, and until then the member may confirm to its clients that their sessions live. A member that hears nothing
// from the leader must disconnect its clients before the leader lets their sessions expire. A report can take long, so
// it says how old each touch is; see lease_age.go.
//
// The leader answers, and confirms the sessions of its own clients, only after a read index round that began when it
// had the reports. A leader that was paused may still believe that it leads while another one lets the sessions expire.
//
// A report also carries questions of clients that only the leader can answer, and the confirmation has the answers; see
// lease_queries.go.
//
// The member's part is touchReporter, the leader's part leaseLeader.

// tickLeases lets one tick pass for sessions and leases.
func (m *Node) tickLeases() {
	m.answerAheadOfApplier()
	m.reporter.queries.tick()
	m.sendReport()
	m.checkLeadership(m.leases.tick())
}

// flushLeases sends what need not wait for a tick.
func (m *Node) flushLeases() {
	if m.reporter.queries.ready() {
		m.sendReport()
	}
	m.checkLeadership(m.leases.beginCheck())
}
