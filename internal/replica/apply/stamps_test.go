package apply

import "testing"

func TestOnlyRecentStampsAreKnown(t *testing.T) {
	const last, skipped = 20 * stampsKept, 19*stampsKept + 1
	var s Store
	stamp := func(index uint64) Stamp { return Stamp{Term: 2, TimeMS: int64(index / 4)} }
	for index := range uint64(last + 1) {
		if index != skipped {
			s.stamps.note(index, stamp(index))
		}
	}
	for index, want := range map[uint64]bool{1: false, last - 3*stampsKept: true, skipped: false, skipped + 2: true, last: true, last + 1: false} {
		if got, isKnown := s.StampOf(index); isKnown != want || isKnown && got != stamp(index) {
			t.Errorf("entry %d has the stamp %+v, %v", index, got, isKnown)
		}
	}
}
