package sim

import "github.com/okapi-kv/okapi/internal/disk/wal"

// oneLeader proves that a term has at most one leader. No two members lead in it, and no member leads in it with two
// processes, because the second would not know what the first has sent. To prove that, it also checks that no member
// votes twice in a term. So it remembers what each member had stored before a crash.
type oneLeader struct {
	world *World
	// byTerm has the process that has led in each term.
	byTerm map[uint64]process
	// elected is when a new term last got a leader, and newest is that term.
	elected int64
	newest  uint64
	// promised is the term and vote that each member has stored last. They must not go back.
	promised map[uint64]wal.HardState
}

// process is one of the processes that a member has had.
type process struct {
	member uint64
	epoch  int
}

func newOneLeader(w *World) oneLeader {
	return oneLeader{world: w, byTerm: map[uint64]process{}, promised: map[uint64]wal.HardState{}}
}

// stepped checks that no term has two leaders. It returns whether this member has just become leader.
func (l *oneLeader) stepped(n *node) bool {
	s := n.member.Status()
	if !s.Leads || !l.leads(n, s.Term) {
		return false
	}
	// An elected member that learns it late may lack entries that later leaders acknowledged, but nobody follows it.
	if s.Term == l.newest {
		l.world.check.acked.mustHold(n)
	}
	return true
}

// leads notes that a member leads a term, and returns whether that is new.
func (l *oneLeader) leads(n *node, term uint64) bool {
	leader, known := l.byTerm[term]
	switch {
	case !known:
		l.world.note("n%d leads term %d", n.id, term)
		l.elected, l.newest = l.world.now, max(l.newest, term)
		l.byTerm[term] = process{n.id, n.epoch}
	case leader.member != n.id:
		l.world.fail("term %d has two leaders: members %d and %d", term, leader.member, n.id)
	case leader.epoch != n.epoch:
		l.world.fail("term %d has two leaders: two processes of member %d", term, n.id)
	}
	return !known
}

// synced notes the term and vote that a member has stored.
func (l *oneLeader) synced(n *node, hs wal.HardState) {
	l.keeps(n, hs, "stores")
	l.promised[n.id] = hs
}

// recovered checks the term and vote that a member finds on its disk. They count as stored from now on, even if they
// were not synced before the crash.
func (l *oneLeader) recovered(n *node, hs wal.HardState) {
	l.keeps(n, hs, "finds on its disk")
	l.promised[n.id] = hs
}

func (l *oneLeader) keeps(n *node, hs wal.HardState, how string) {
	was := l.promised[n.id]
	if hs.Term < was.Term || hs.Term == was.Term && was.Vote != 0 && hs.Vote != was.Vote {
		l.world.fail("member %d %s term %d with its vote for %d, after term %d with its vote for %d", n.id, how, hs.Term, hs.Vote, was.Term, was.Vote)
	}
}
