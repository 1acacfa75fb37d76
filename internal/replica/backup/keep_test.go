package backup

import (
	"slices"
	"testing"
	"time"
)

func TestWrongClockKeepsTheWeeks(t *testing.T) {
	for _, wrong := range []int{400, -400} {
		var snapshots []File
		for i, day := range []int{0, 7, 14, 21, wrong, 21, wrong, 21} {
			var f File
			f.Index, f.TimeMS = uint64(i+1), time.Date(2026, 12, 7+day, 0, i, 0, 0, time.UTC).UnixMilli()
			snapshots = append(snapshots, f)
		}
		if old, _ := (Keep{Weekly: 4}).prunable(snapshots, nil); slices.ContainsFunc(old, func(f File) bool { return f.Index <= 4 }) {
			t.Errorf("a clock that is %d days off prunes %v", wrong, old)
		}
	}
}
