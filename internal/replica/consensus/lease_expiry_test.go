package consensus

import (
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/lessor"
)

// TestExpiriesInBatches: sessions and leases that run out at the same time are ended in order and in parts. Then
// nothing is left of them.
func TestExpiriesInBatches(t *testing.T) {
	k := newLeaseLeader(100)
	for id := range int64(5) {
		k.due = append(k.due, lessor.Due{ID: id})
	}
	var got []int64
	for _, want := range []int{2, 2, 1, 0} {
		next := k.nextExpiries(2)
		if len(next) != want {
			t.Errorf("a batch has %d, want %d", len(next), want)
		}
		for _, d := range next {
			got = append(got, d.ID)
		}
	}
	if !slices.Equal(got, []int64{0, 1, 2, 3, 4}) || cap(k.due) > 0 {
		t.Errorf("ended are %d; there is memory for %d more", got, cap(k.due))
	}
}
