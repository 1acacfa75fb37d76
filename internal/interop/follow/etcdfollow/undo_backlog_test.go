package etcdfollow

import (
	"testing"
	"time"
)

func TestBacklog(t *testing.T) {
	for name, c := range map[string]struct {
		sizes      []int64 // ten seconds apart
		mayCatchUp bool    // at the last one
	}{
		"shrinking":       {[]int64{9, 8, 7, 6, 5, 4}, true},
		"one burst":       {[]int64{1, 9, 8, 7, 6, 5}, true},
		"a late burst":    {[]int64{9, 8, 7, 6, 5, 20, 19}, true},
		"growing":         {[]int64{1, 2, 3, 4, 5}, false},
		"constant":        {[]int64{5, 5, 5, 5, 5}, false},
		"stuck later":     {[]int64{1, 9, 5, 5, 6, 5, 5}, false},
		"repeated bursts": {[]int64{1, 9, 8, 7, 6, 14}, false},
	} {
		var b backlog
		for i, size := range c.sizes {
			want := c.mayCatchUp || i < len(c.sizes)-1
			if got := b.note(size, time.Unix(int64(10*i), 0)); got != want {
				t.Errorf("%s, after %v: got %t, want %t", name, c.sizes[:i+1], got, want)
			}
		}
	}
}
