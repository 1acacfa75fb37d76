package apply

import "slices"

// Stamp tells an entry from that with the same index in another history. It has nothing of the entry's commands.
type Stamp struct {
	Term uint64
	// TimeMS is the time of the state after the entry.
	TimeMS int64
}

// stampsKept is how many stamps stay at least. A busy cluster uses one each millisecond.
const stampsKept = 1 << 14

// stampLog has the stamps of the entries that were applied last.
type stampLog []stampRun

// stampRun are entries with the same stamp.
type stampRun struct {
	Stamp
	first, last uint64
}

func (l *stampLog) note(index uint64, stamp Stamp) {
	runs := *l
	if n := len(runs); n > 0 && runs[n-1].Stamp == stamp && runs[n-1].last+1 == index {
		runs[n-1].last = index
		return
	}
	if len(runs) == 2*stampsKept {
		runs = slices.Delete(runs, 0, stampsKept)
	}
	runs = append(runs, stampRun{stamp, index, index})
	*l = runs
}

// noteStamp notes the stamp of the head.
func (s *Store) noteStamp() {
	index, term := s.head.Index()
	s.stamps.note(index, Stamp{term, s.head.Time()})
}

// StampOf returns the stamp of an entry that was applied lately, even if no file has the entry any more.
func (s *Store) StampOf(index uint64) (_ Stamp, isKnown bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, run := range slices.Backward(s.stamps) {
		if run.first <= index && index <= run.last {
			return run.Stamp, true
		}
	}
	return Stamp{}, false
}
