package state

import (
	"slices"
	"testing"
)

func TestTimeSearch(t *testing.T) {
	const year = 365 * 24
	for name, c := range map[string]struct {
		hours []int64
		want  []int // places count from 1
	}{
		"no history":           {nil, []int{0}},
		"ordinary":             {[]int64{-1, 0, 0, 1}, []int{3}},
		"too old":              {[]int64{1, 2}, []int{0}},
		"idle since":           {[]int64{-year}, []int{1}},
		"once behind":          {[]int64{-1, 1, -7, 2}, []int{1, 3}},
		"still behind":         {[]int64{-1, 1, -7}, []int{1, 3}},
		"too old, once behind": {[]int64{1, -7, 2}, []int{0, 2}},
		"once a year ahead":    {[]int64{-9, year, -1, 1}, []int{3}},
		"once a year behind":   {[]int64{-1, 1, -year, 2}, []int{1}},
		"idle, once behind":    {[]int64{-50, 1, -7, 2}, []int{1, 3}},
		"idle, a year behind":  {[]int64{-50, 1, -year, 2}, []int{1, 3}},
	} {
		var search TimeSearch[int]
		for i, hour := range c.hours {
			search.Add(hour*3600*1000, i+1)
		}
		if got := search.Places(); !slices.Equal(got, c.want) {
			t.Errorf("%s: the time 0 is after the places %v, want %v", name, got, c.want)
		}
	}
}
