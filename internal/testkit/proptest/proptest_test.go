package proptest

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestCheck checks that two runs of a property get the same inputs.
func TestCheck(t *testing.T) {
	var runs [2][]uint64
	for i := range runs {
		Check(t, func(t *rapid.T) { runs[i] = append(runs[i], rapid.Uint64().Draw(t, "input")) })
	}
	if len(runs[0]) == 0 || !slices.Equal(runs[0], runs[1]) {
		t.Errorf("the first run had the inputs %d, the second %d", runs[0], runs[1])
	}
}

// TestSlice checks that a slice limits the cases of its own test only.
func TestSlice(t *testing.T) {
	t.Setenv("OKAPI_LONG", "")
	count := func(t *testing.T) (cases int) {
		Check(t, func(*rapid.T) { cases++ })
		return cases
	}
	whole := count(t)
	t.Run("slice", func(t *testing.T) {
		Slice(t, 7)
		if got := count(t); got != 7 {
			t.Errorf("%d cases, want 7", got)
		}
	})
	if got := count(t); got != whole {
		t.Errorf("%d cases after the slice, want %d", got, whole)
	}
}
