package consensus

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// Status is what a Node knows of itself and its cluster.
type Status struct {
	ID, Leader, Term      uint64
	Commit, Applied, Last uint64
	Leads                 bool
	// Transferee is the member to which this leader is transferring leadership; 0 if to none. Commands wait until that
	// ends, for an election timeout at most.
	Transferee uint64
	// Serving says that an entry of the current term has been applied here.
	Serving bool
	// Cut says that a torn end of this member's log was cut off, and that this member does not vote for every candidate
	// yet.
	Cut bool
	// ConfirmedMS is a MonotonicMS. The leader knows of all sessions and leases that were touched here before it.
	ConfirmedMS int64
	// Members are the members at entry Applied. ConfMembers are those in raft's configuration; during a change, these
	// include the ones that are leaving. Neither may be changed.
	Members     state.Membership
	ConfMembers []uint64
	// ReleasesRemoved says that this member may tell removed members that they are not needed any more.
	ReleasesRemoved bool
	Following       Followers
	CatchUps        CatchUps
	// DiskLow says that this member's disk has less free space than its reserve. DiskFull says that the cluster takes
	// nothing that needs more space. LowDisks are, at the leader, the members whose disks are low.
	DiskLow, DiskFull bool
	LowDisks          []uint64
	// DiskHangs says that this member's disk has not responded for two election timeouts while another member leads.
	// Clients are better off there. Installs says that the disk is busy with a snapshot from another member, which may
	// be the only reason.
	DiskHangs, Installs bool
	// DiskIsSilent is DiskHangs, also without another leader.
	DiskIsSilent bool
	// Compared is the last comparison of this member's state with that of others.
	Compared Comparison
	// Proposals are those that this member made as a leader.
	Proposals Proposals
	// DiskFree is how many bytes were free on this member's disk when last checked; -1 if that is not known. The
	// Replica fills it in, not the Node.
	DiskFree int64
}

// Status describes the node after its last Step.
func (m *Node) Status() Status {
	s := m.raft.BasicStatus()
	return Status{
		ID: m.id, Leader: s.Lead, Term: s.GetTerm(), Commit: s.GetCommit(), Applied: m.applied, Last: m.store.last(),
		Leads: m.leads(), Transferee: s.LeadTransferee, Serving: m.mayRead(), Cut: m.cut.open, ConfirmedMS: m.reporter.confirmedAt,
		Members: m.changes.members, ConfMembers: m.changes.confMembers,
		ReleasesRemoved: len(m.changes.members.Removed) > 0 && m.releasesRemoved(), Following: m.followers, CatchUps: m.catchUps.CatchUps,
		DiskHangs: m.diskHangs(), Installs: m.restores(), Compared: m.compare.last, Proposals: m.proposals.Proposals,
		DiskIsSilent: m.diskIsSilent(), DiskLow: m.disks.low, DiskFull: m.disks.full, LowDisks: slices.Clone(m.disks.lowIDs),
	}
}

// Bootstrapped tells whether the cluster has its settings.
func (m *Node) Bootstrapped() bool { return m.bootstrapped }

// SnapshotIndex returns the index of the newest snapshot that the node knows of.
func (m *Node) SnapshotIndex() uint64 { return m.store.snap.Index }
