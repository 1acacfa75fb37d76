package consensus

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/replica/lessor"
)

// expiriesMax is how many expiries go into one batch. When very many sessions and leases expire at once, clients must
// not wait for all of them.
const expiriesMax = 128

// tick lets one tick pass. If sessions or leases have run out, it returns the read that must confirm leadership before
// they may expire; 0 if there are none.
func (k *leaseLeader) tick() (proof uint64) {
	k.ticked = true
	return k.beginExpiry(k.lessor.Tick())
}

// beginExpiry returns the read that must confirm leadership before due may expire; 0 if due is empty.
func (k *leaseLeader) beginExpiry(due []lessor.Due) (proof uint64) {
	if len(due) == 0 {
		return 0
	}
	k.lastCheck++
	k.expiring[k.lastCheck] = due
	return k.lastCheck
}

// nextExpiries removes and returns those whose expiry is to be proposed next, most of them at most.
func (k *leaseLeader) nextExpiries(most int) []lessor.Due {
	n := min(len(k.due), most)
	next := k.due[:n]
	if k.due = k.due[n:]; len(k.due) == 0 {
		k.due = nil
	}
	return next
}

// expireSome queues expiries behind the commands that wait for the next batch.
func (m *Node) expireSome() {
	for _, d := range m.leases.nextExpiries(m.opts.Limits.Expiries) {
		// A delay is safe: the id stays frozen, and the state machine refuses the command in another term.
		c := internalCommand(&command.Expire{ID: d.ID, Generation: d.Generation, Term: m.term()})
		if m.opts.HoldExpiry == nil || !m.opts.HoldExpiry(d.ID, c) {
			m.enqueue([]EncodedCommand{c})
		}
	}
}

// shortenLeases takes time from sessions and leases, if this member leads. Touches that it has not reported yet are
// older than that, so they count first, and not again.
func (m *Node) shortenLeases(in ShortenLeases) {
	if !m.leads() {
		return
	}
	m.sendReport()
	clear(m.reporter.touched)
	m.checkLeadership(m.leases.beginExpiry(m.leases.lessor.Shorten(in.IDs, in.Ticks)))
}
