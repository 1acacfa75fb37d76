package etcdclient

import "testing"

// TestPrefixEnd: the end of a prefix comes after all keys that begin with it, also after those with the highest byte.
func TestPrefixEnd(t *testing.T) {
	for prefix, want := range map[string]string{"/app/": "/app0", "a\xff": "b", "\xff\xff": ToLast} {
		if got := PrefixEnd(prefix); got != want {
			t.Errorf("%q ends at %q, want %q", prefix, got, want)
		}
	}
}
