package consensus

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3/tracker"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// # Idea
//
// Members with the same log have the same state, unless a defect of memory, disk or program made one of them differ.
// Nothing else would show that. So each member regularly asks the voters for the digest of their state after one entry,
// which is about to be applied everywhere. The state that a majority of the voters has is the right one. A member with
// another state finds that out by itself, even if it leads, and repairs it; see state_repair.go. If no state has a
// majority, nobody can tell which one is right. Then the leader raises etcd's CORRUPT alarm for all that took part.
//
// # Why not simpler
//
// If only the leader compared, a leader with a wrong state would judge the others, and its findings would have to be
// stored for the next leader. A question is a few bytes for each pair of members.

// CompareResult is the result of a comparison.
type CompareResult uint8

const (
	// Undecided: too few voters have told their digests.
	Undecided CompareResult = iota
	// Alike: a majority of the voters has the state of this member.
	Alike
	// Outvoted: a majority of the voters has another state than this member.
	Outvoted
	// Divided: a majority has told, and no state has one.
	Divided
)

// String returns the name of the result in metrics.
func (v CompareResult) String() string {
	return [...]string{"undecided", "alike", "outvoted", "divided"}[v]
}

// Comparison is the last comparison of a member's state with those of the voters.
type Comparison struct {
	// Number counts the comparisons since the start; 0: none has ended.
	Number  uint64
	Verdict CompareResult
	// Index is the entry after which states were compared, and Digest this member's digest there.
	Index, Digest uint64
	// With are the voters that have the right state. If the result is Divided, they are the ones that differ.
	With []uint64
}

// compareDigests compares the digests of voters with that of this member.
func compareDigests(c tracker.Config, told map[uint64]uint64, own uint64) (v CompareResult, with []uint64) {
	ids := slices.Sorted(maps.Keys(told))
	all := make(map[uint64]bool)
	for _, id := range ids {
		all[id] = true
		same := make(map[uint64]bool)
		with = with[:0]
		for _, other := range ids {
			if told[other] == told[id] {
				same[other], with = true, append(with, other)
			}
		}
		if !hasQuorum(c, same) {
			continue
		}
		if told[id] == own {
			return Alike, with
		}
		return Outvoted, with
	}
	if hasQuorum(c, all) {
		return Divided, ids
	}
	return Undecided, nil
}

// digestsKept is for how many entries a member remembers its digests. It may be that far ahead of a member that asks.
const digestsKept = 4096

// recentDigests has the digests after the newest entries.
type recentDigests [digestsKept]struct{ index, digest uint64 }

func (p *recentDigests) add(index, digest uint64) {
	at := &p[index%digestsKept]
	at.index, at.digest = index, digest
}

func (p *recentDigests) at(index uint64) (digest uint64, known bool) {
	at := &p[index%digestsKept]
	return at.digest, at.index == index
}

// comparison is what a Node knows of whether its state is right.
type comparison struct {
	recent *recentDigests
	asked  map[uint64]uint64 // by member, the entry whose digest it wants, and which is not applied here yet

	ticks   int               // since the comparison began
	open    bool              // it has no result yet
	index   uint64            // the entry after which states are compared
	digests map[uint64]uint64 // by voter, the digest there
	last    Comparison
	since   int64 // the MonotonicMS since which comparisons have had this result
	stateRepair
}

// absentMS is how long the cluster waits for a missing voter when no state has a majority. It may be restarting, and
// decide.
const absentMS = 20_000

func newComparison(b *Boot) comparison {
	c := comparison{
		recent:      new(recentDigests),
		asked:       make(map[uint64]uint64),
		digests:     make(map[uint64]uint64),
		stateRepair: stateRepair{sending: make(map[uint64]bool)},
	}
	c.recent.add(b.SnapshotIndex, b.Digest)
	return c
}

// tickComparison lets one tick pass.
func (m *Node) tickComparison() {
	c := &m.compare
	if c.index == 0 {
		return
	}
	c.ticks++
	again := c.ticks%m.opts.ElectionTicks == 0
	switch {
	case m.isWrong():
		if again {
			m.requestState()
		}
	case c.ticks >= m.opts.CompareTicks:
		if c.open {
			m.countDigests(true)
		}
		m.beginComparison()
	case c.open && again:
		m.askDigests()
	}
}

// beginComparison begins a comparison after the newest entry that is known to be committed.
func (m *Node) beginComparison() {
	c := &m.compare
	c.ticks, c.open, c.index = 0, true, max(m.applied, m.raft.BasicStatus().GetCommit())
	clear(c.digests)
	m.askDigests()
	m.countDigests(false)
}

// askDigests asks the voters that have not sent their digest.
func (m *Node) askDigests() {
	for _, id := range m.voters() {
		if _, told := m.compare.digests[id]; !told && id != m.id {
			m.send(id, appendUvarints([]byte{byte(frameDigestQuery)}, state.DigestVersion, m.compare.index))
		}
	}
}

// receiveDigestQuery takes the question of another member.
func (m *Node) receiveDigestQuery(from uint64, body []byte) {
	r := frameReader{rest: body}
	version, index := r.uvarint(), r.uvarint()
	if r.done() != nil || version != state.DigestVersion {
		return // a program that makes its digests in another way
	}
	if m.isWrong() {
		// This is settled; with one more member away, two digests that differ would look as if nobody could tell which
		// is right.
		return
	}
	m.compare.asked[from] = index
	m.answerDigests()
}

// answerDigests answers the questions whose entry is applied. If the digest is not remembered any more, the other
// member lags far, and asks again.
func (m *Node) answerDigests() {
	c := &m.compare
	for _, id := range slices.Sorted(maps.Keys(c.asked)) {
		index := c.asked[id]
		if index > m.applied {
			continue
		}
		delete(c.asked, id)
		if digest, known := c.recent.at(index); known {
			m.send(id, appendUvarints([]byte{byte(frameDigest)}, state.DigestVersion, index, digest))
		}
	}
}

// receiveDigest takes the digest of another member.
func (m *Node) receiveDigest(from uint64, body []byte) {
	c := &m.compare
	r := frameReader{rest: body}
	version, index, digest := r.uvarint(), r.uvarint(), r.uvarint()
	if r.done() != nil || version != state.DigestVersion || !c.open || index != c.index {
		return
	}
	c.digests[from] = digest
	m.countDigests(false)
}

// noteDigests takes the digests after applied entries, from first on, or after an installed snapshot.
func (m *Node) noteDigests(first uint64, digests ...uint64) {
	for i, digest := range digests {
		m.compare.recent.add(first+uint64(i), digest)
	}
	if len(m.compare.asked) > 0 {
		m.answerDigests()
	}
	if m.compare.open {
		m.countDigests(false)
	}
}

// countDigests ends the open comparison if there is a result. over says that its time is up, so that it ends in any
// case.
func (m *Node) countDigests(over bool) {
	c := &m.compare
	own, known := c.recent.at(c.index)
	if !known && !over {
		return
	}
	verdict, with := Undecided, []uint64(nil)
	voters := m.voters()
	if known {
		if slices.Contains(voters, m.id) {
			c.digests[m.id] = own
		}
		verdict, with = compareDigests(m.raft.Status().Config, c.digests, own)
	}
	complete := len(c.digests) >= len(voters)
	if !over && (verdict == Undecided || verdict == Divided && !complete) {
		return
	}
	if c.last.Verdict != verdict {
		c.since = m.now.MonotonicMS
	}
	c.open = false
	c.last = Comparison{Number: c.last.Number + 1, Verdict: verdict, Index: c.index, Digest: own, With: with}
	switch {
	case verdict == Outvoted:
		m.requestState()
	case verdict == Divided && (complete || m.now.MonotonicMS-c.since >= absentMS):
		m.raiseCorrupt()
	}
}

// raiseCorrupt has the leader raise the CORRUPT alarm for the members that differ.
func (m *Node) raiseCorrupt() {
	if !m.leads() {
		return
	}
	for _, id := range m.compare.last.With {
		m.enqueueInternal(&command.Alarm{Action: command.AlarmActivate, Member: id, Alarm: command.AlarmCorrupt})
	}
}
