package load

import (
	"math"
	"slices"
	"testing"
)

// TestDraws: each way to draw gives only keys that exist, as often as it says. With Zipf, some keys have the places of
// two, so the others come a little more often than the formula says.
func TestDraws(t *testing.T) {
	const keys, draws = 100, 200_000
	sum := 0.0
	for k := 1; k <= keys; k++ {
		sum += math.Pow(float64(k), -zipfPower)
	}
	even := func(int) float64 { return draws / keys }
	for name, c := range map[string]struct {
		draw func(int64) int
		// want is how often the k-th most popular key comes, give or take off.
		want func(k int) float64
		off  float64
	}{
		"sequential": {Sequential(keys), even, 0}, "uniform": {Uniform(keys), even, 0.1},
		"zipf": {Zipf(keys), func(k int) float64 { return draws / sum * math.Pow(float64(k), -zipfPower) }, 0.4},
	} {
		counts := make([]int, keys)
		for n := range int64(draws) {
			counts[c.draw(n)]++
		}
		first := c.draw(0)
		slices.SortFunc(counts, func(a, b int) int { return b - a })
		for _, k := range []int{1, 2, 3, 5, 10, 30} {
			if got := float64(counts[k-1]); math.Abs(got-c.want(k)) > c.off*c.want(k) {
				t.Errorf("%s: the key at place %d comes %v times, want about %.0f", name, k, got, c.want(k))
			}
		}
		if name == "sequential" && (first != 0 || c.draw(1) != 1 || c.draw(keys) != 0) {
			t.Errorf("%s begins with %d, %d", name, first, c.draw(1))
		}
	}
}
