package zkfollow

import (
	"slices"
	"testing"
)

// A connection is open until its leader stores its end, or a later leader has waited for it. A resume does not end it.
func TestOpenConnections(t *testing.T) {
	f := New(withRecords(Options{}))
	for id, epoch := range map[int64]int64{1: 1, 2: 2, 3: 2} {
		end, err := f.Admit(t.Context(), id, 0, epoch)
		if err != nil {
			t.Fatal(err)
		}
		if id == 3 {
			end(epoch<<32 + 1)
		}
	}
	f.o.Records.Reject(t.Context(), errRanAlone)
	if err := resume(t, f); err != nil {
		t.Fatal(err)
	}
	before := slices.Sorted(slices.Values(f.Open()))
	if err := f.CloseBefore(t.Context(), 2); err != nil || !slices.Equal(before, []int64{1, 2}) || !slices.Equal(f.Open(), []int64{2}) {
		t.Errorf("open are %v, and then %v: %v", before, f.Open(), err)
	}
}
