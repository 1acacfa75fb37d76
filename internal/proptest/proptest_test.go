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
