package mvcc

import (
	"fmt"
	"slices"
	"testing"
)

// checkAscendLive compares AscendLive with Ascend.
func checkAscendLive(t interface{ Fatalf(string, ...any) }, s *Space[string], from string) {
	var want, got []*Version[string]
	s.Ascend(from, func(v *Version[string]) bool {
		if !v.Deleted() {
			want = append(want, v)
		}
		return true
	})
	s.AscendLive(from, func(v *Version[string]) bool {
		got = append(got, v)
		return true
	})
	if !slices.Equal(want, got) {
		t.Fatalf("from %q on, AscendLive finds %d keys, want %d", from, len(got), len(want))
	}
}

// TestAscendLive uses an index of three levels. Some of its leaves and inner nodes have no live key.
func TestAscendLive(t *testing.T) {
	const keys = 4 * fanout * fanout
	s, seq := NewSpace(Shape[string]{Size: func(string, *string) int64 { return 1 }}, 1), uint64(0)
	key := func(i int) string { return fmt.Sprintf("key-%05d", i) }
	for i := range keys {
		seq++
		s.Write(key(i), seq, 1, "")
	}
	for i := range keys {
		if i%97 > 2 || i > keys/8 && i < keys*7/8 {
			seq++
			s.Delete(s.Get(key(i)), seq, 2, "")
		}
	}
	for _, from := range []string{"", "a", key(1), key(3), key(97) + "x", key(keys / 2), key(keys - 1), "z"} {
		checkAscendLive(t, s, from)
	}
	calls := 0
	s.AscendLive("", func(*Version[string]) bool { calls++; return false })
	if calls != 1 {
		t.Errorf("fn is called %d times although it returns false, want once", calls)
	}
}
