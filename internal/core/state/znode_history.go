package state

import "github.com/okapi-kv/okapi/internal/core/command"

// history decides how far back the znode tree can be read. Clients compact etcd's keys on request; the tree forgets by
// itself. It drops what was replaced longer ago than the settings say, and more if the history takes too much memory.
//
// The floor moves from mark to mark. Each mark stores how many bytes had ever been replaced, so the size of the history
// is a subtraction. It does not depend on what this member has freed, because all members must refuse the same writes.
// The spaces count history too, but they count the data of a znode again for each child that it got.
type history struct {
	total      int64 // bytes ever superseded
	floor      int64 // lowest revision that can be read; in a tree without keys, lowest sequence number
	floorTotal int64 // total when the floor's mark was made
	marks      []floorMark
	largest    int64 // the highest live of all marks
}

// floorMark is a point to which the floor can move.
type floorMark struct {
	time  int64 // of the entry after which it was made: steady time, in ms
	rev   int64 // newest revision then; in a tree without keys, newest sequence number
	total int64
	live  int64 // largest size of the live tree from then on; from feature level 6 on
	// cut is the sequence number before that entry, if the mark before has the same revision. Otherwise it is 0.
	cut uint64
}

const (
	// markMS is the shortest time between two marks, and markBytes the history after which one is made anyway. marksMax
	// limits the marks that are made because of the time, however long the history is kept. Below feature level 3 there
	// is no such limit.
	markMS    = 1000
	markBytes = 1 << 20
	marksMax  = 1024

	// historyBytes is what history may always take. It may also take a quarter of the size of the live tree. From
	// feature level 6 on, it may take as much as was deleted since its oldest mark. So a tree that was removed by
	// mistake takes no more memory than before, and can be restored.
	historyBytes = 64 << 20
)

// bytes returns the size of the history above the floor.
func (h *history) bytes() int64 { return h.total - h.floorTotal }

// addMark makes a mark if one is due. every is the shortest time between two marks, in ms.
func (h *history) addMark(time, rev, every int64) {
	if n := len(h.marks); n > 0 {
		last := &h.marks[n-1]
		if rev == last.rev || time < last.time+every && h.total < last.total+markBytes {
			return
		}
	}
	h.marks = append(h.marks, floorMark{time: time, rev: rev, total: h.total})
}

// lastMark returns the newest mark, or else that of the floor without its time.
func (h *history) lastMark() floorMark {
	if n := len(h.marks); n > 0 {
		return h.marks[n-1]
	}
	return floorMark{rev: h.floor, total: h.floorTotal}
}

// noteSize notes the size of the live tree.
func (h *history) noteSize(live int64) {
	if n := len(h.marks); n > 0 {
		last := &h.marks[n-1]
		last.live = max(last.live, live)
		h.largest = max(h.largest, live)
	}
}

// forget moves the floor to the newest mark at or before the time until. It moves it on while more than limit bytes are
// above it. It returns the cut of that mark, or 0.
func (h *history) forget(until, limit int64) (cut uint64) {
	n := 0
	for n < len(h.marks) && (h.marks[n].time <= until || h.bytes() > limit) {
		h.floor, h.floorTotal, cut = h.marks[n].rev, h.marks[n].total, h.marks[n].cut
		n++
	}
	if h.marks = h.marks[n:]; n > 0 {
		h.findLargest()
	}
	return cut
}

// findLargest computes the highest live of all marks.
func (h *history) findLargest() {
	h.largest = 0
	for i := range h.marks {
		h.largest = max(h.largest, h.marks[i].live)
	}
}

// limit returns how large the history may be if the live tree has the given size.
func (h *history) limit(live int64) int64 {
	return max(historyBytes, live/4, h.largest/4*5-live)
}

// forgetBefore moves the floor to a revision that has no mark, and forgets everything before.
func (h *history) forgetBefore(rev int64) {
	h.floor, h.floorTotal, h.marks, h.largest = rev, h.total, nil, 0
}

// moveTreeFloor moves the floor of the tree at the end of each entry. before is the sequence number at its beginning.
//
// What was replaced at the present revision can only be forgotten when the revision moves. Writes of znodes without
// keys, and of access lists, do not move it. So from feature level 4 on, the revision also moves by itself. It does
// when the floor has reached it and there is too much history above. Otherwise writes that the quota refuses would be
// refused for ever.
//
// While the cluster follows an etcd, only that etcd moves the revision. So from feature level 17 on, too much history
// at one revision gets a further mark, and the floor moves within the revision. Like a floor between
// revisions, it keeps the changes of the mark's own entry, so that they can be undone.
func (m *Machine) moveTreeFloor(before uint64) {
	if !m.bootstrapped {
		return
	}
	h := &m.treeHistory
	now := m.clock.steady()
	every := int64(markMS)
	if m.level >= command.LevelLongHistory {
		every = max(every, m.settings.TreeHistory/marksMax)
	}
	stamp, live := m.treeStamp(), treeOf(m).Sizes().Live
	limit := h.limit(live)
	if m.level >= command.LevelDeclarations && m.checkTreeQuota(int(m.settings.TreeQuotaBytes/8)) != OK {
		every, limit = 0, 0 // in a nearly full tree, deletions make room at once
	}
	if m.level < command.LevelCommandBounds || stamp != h.floor {
		h.addMark(now, stamp, every)
	}
	if m.followedEtcd.IsCopy() && m.level >= command.LevelCutFloor {
		if last := h.lastMark(); last.rev == stamp && m.isTooMuchHistory(h.total-last.total) {
			h.marks = append(h.marks, floorMark{time: now, rev: stamp, total: h.total, cut: before})
		}
	}
	if m.level >= command.LevelEdits {
		h.noteSize(live)
	}
	cut := h.forget(now-m.settings.TreeHistory, limit)
	if !m.followedEtcd.IsCopy() && m.level >= command.LevelCommandBounds && stamp == h.floor && m.isTooMuchHistory(h.bytes()) {
		m.revision++
	}
	treeOf(m).SetFloor(h.floor)
	treeOf(m).SetCut(cut)
}

// isTooMuchHistory reports whether one revision has more history than markBytes, or any in a nearly full tree.
func (m *Machine) isTooMuchHistory(bytes int64) bool {
	return bytes > markBytes || bytes > 0 && m.checkTreeQuota(markBytes) != OK
}
