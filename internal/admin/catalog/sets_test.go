package catalog

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestSetsAreSets compares one key with a map, whose values come and go.
func TestSetsAreSets(t *testing.T) {
	random, got, want := rand.New(rand.NewPCG(1, 2)), sets[string, int]{}, map[int]bool{}
	for step := range 2000 {
		if value := 1 + random.IntN(3); random.IntN(2) == 0 {
			got.add("k", value)
			want[value] = true
		} else {
			got.remove("k", value)
			delete(want, value)
		}
		if values := slices.Sorted(got.of("k")); !slices.Equal(values, slices.Sorted(maps.Keys(want))) || got.has("k") != (len(want) > 0) {
			t.Fatalf("step %d: %v, and the key is there: %t; want %v", step, values, got.has("k"), want)
		}
	}
}
