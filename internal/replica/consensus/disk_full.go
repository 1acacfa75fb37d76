package consensus

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3/tracker"
)

// Disks fill up. A member calls its disk low when there is less free space than its reserve, and says so in its reports
// of touches. The leader counts. While a quorum of voters has space, the cluster goes on as usual, and a leader whose
// own disk is low transfers leadership to one that has space. Otherwise the cluster is full, and the leader says so
// with its confirmations. Then no member takes commands that make the state grow (command.Grows). So the reserve is
// left for commands that shrink it, for sessions and expiry, and for the snapshot that lets old log go. It ends by
// itself when there is space again.
//
// A command that grows may still reach the leader of a full cluster, from a member that does not know yet. The leader
// leaves it out of its frame and lists it in the answer (propose_forward.go). The rest of the frame goes on.

// diskReports is what a Node knows of the free space on disks.
type diskReports struct {
	member      uint64 // this one
	reportTicks int    // for how many ticks a member's report counts

	low        bool   // this member's disk
	keepFrom   uint64 // see DiskSpace
	backupFrom uint64 // see SnapshotTaken
	// full says that the cluster takes nothing that grows. The leader counts it, and tells the others.
	full bool

	// At the leader: the last report of each member, the ticks since the change of leader, and the members whose disk
	// is low, in order.
	reports map[uint64]diskReport
	ticks   int
	lowIDs  []uint64
}

// diskReport is what a member reported, and in which tick of this leader.
type diskReport struct {
	low  bool
	tick int
}

// leaderChanged forgets the reports after a change of leader. What the old leader said of the whole cluster stays true
// until the new one says otherwise.
func (s *diskReports) leaderChanged() {
	s.reports, s.ticks, s.lowIDs = make(map[uint64]diskReport), 0, nil
}

// receive takes the report of a member.
func (s *diskReports) receive(from uint64, low bool) {
	s.reports[from] = diskReport{low, s.ticks}
}

// isLow tells whether the disk of a member is low, if that is known.
func (s *diskReports) isLow(id uint64) (low, known bool) {
	if id == s.member {
		return s.low, true
	}
	said, heard := s.reports[id]
	return said.low, heard && s.ticks-said.tick < s.reportTicks
}

// hasSpace tells whether the disk of a member is known to have space.
func (s *diskReports) hasSpace(id uint64) bool {
	low, known := s.isLow(id)
	return known && !low
}

// count tells whether the disks of too many voters are low.
//
// A voter that has not reported since the change of leader counts as one with space for an election timeout, and after
// that as one without. Nothing can be stored there, so the others must have the space.
func (s *diskReports) count(c tracker.Config) (full bool) {
	all, room := c.Voters.IDs(), make(map[uint64]bool)
	maps.Copy(all, c.Learners)
	s.lowIDs = s.lowIDs[:0]
	for id := range all { // in any order: the ids are sorted below
		low, known := s.isLow(id)
		if known && low {
			s.lowIDs = append(s.lowIDs, id)
		}
		room[id] = known && !low || !known && s.ticks < s.reportTicks
	}
	slices.Sort(s.lowIDs)
	return len(s.lowIDs) > 0 && !hasQuorum(c, room)
}

// countLowDisks lets one tick pass at the leader.
func (m *Node) countLowDisks() {
	if !m.leads() {
		return
	}
	m.disks.ticks++
	if m.disks.full && m.disks.ticks < m.opts.ElectionTicks/2 {
		return // not before the others have had time to report
	}
	m.setDiskFull(m.disks.count(m.raft.Status().Config))
	if m.disks.low {
		m.transferIfDue(m.disks.hasSpace)
	}
}

// setDiskFull notes whether the cluster is full. From then on, waiting commands that grow are refused.
func (m *Node) setDiskFull(full bool) {
	if full && !m.disks.full {
		m.refuseGrowing()
	}
	m.disks.full = full
}

// hasQuorum tells whether a set of members has a quorum of the configuration.
func hasQuorum(c tracker.Config, set map[uint64]bool) bool {
	for _, half := range c.Voters {
		n := 0
		for id := range half { // counted: the order does not show
			if set[id] {
				n++
			}
		}
		if len(half) > 0 && n <= len(half)/2 {
			return false
		}
	}
	return true
}
