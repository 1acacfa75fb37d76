package consensus

// PendingCommands are the commands of this member whose callers wait for an outcome, by number. apply.Waiters has them.
type PendingCommands interface {
	// Sent notes that commands were handed to the leader of a term.
	Sent(term uint64, numbers []uint64)
	// Has tells whether a command still waits for its outcome.
	Has(number uint64) bool
	// All returns all numbers, in order.
	All() []uint64
	// Work returns what the next command of a connection is expected to cost the applier, in bytes.
	Work(connection string, scanWork int64) int64
}

// appendsUnderWay is how many appends a leader has that are not synced yet: one that the disk is writing, and the next
// one. Further commands wait and form the next batch.
const appendsUnderWay = 2

// appliesUnderWay is how many committed entries the leader's applier may have waiting. More would not make anything
// faster, and many small entries cost all members more than a few large ones.
const appliesUnderWay = 2

// proposeBatch proposes the waiting commands as one entry, if this member leads and its log is ready for one. It
// returns whether it did.
func (m *Node) proposeBatch() bool {
	if !m.leads() || m.hung() || m.unsynced() >= appendsUnderWay {
		return false
	}
	now := m.raft.BasicStatus()
	if applierIsBusy := now.GetCommit() >= m.applied+appliesUnderWay; applierIsBusy && !m.queue.full() {
		return false
	}
	// Raft refuses proposals during a leadership transfer. The commands stay in the queue.
	if now.LeadTransferee != 0 {
		return false
	}
	if len(m.leases.due) > 0 {
		m.expireSome()
	}
	m.dropAbandoned()
	batch := m.queue.batch()
	if len(batch) == 0 {
		return false
	}
	entry := m.queue.entry(batch, m.now)
	if m.raft.Propose(entry) != nil {
		return false
	}
	m.proposals.propose(m.store.last()+1, len(entry), m.now.MonotonicMS) // raft has no newer entry: it has been drained
	m.waiters.Sent(m.term(), ownNumbers(batch))
	m.dequeue(batch)
	return true
}

// unsynced counts the unfinished appends that have entries.
func (m *Node) unsynced() int {
	n := 0
	for _, a := range m.appends {
		if len(a.Entries) > 0 {
			n++
		}
	}
	return n
}

// ownNumbers returns the numbers of the commands that were submitted at this member.
func ownNumbers(batch []EncodedCommand) []uint64 {
	numbers := make([]uint64, 0, len(batch))
	for _, p := range batch {
		if !p.forwarded {
			numbers = append(numbers, p.Number)
		}
	}
	return numbers
}

// maybeBootstrap proposes the Bootstrap of a new cluster, once in each term.
func (m *Node) maybeBootstrap() {
	if !m.leads() || m.appliedTerm != m.term() || m.bootstrapTerm == m.term() {
		return
	}
	m.bootstrapTerm = m.term()
	m.enqueueInternal(&m.opts.Bootstrap)
}
