package load

import (
	"bytes"
	"testing"
)

// TestRangeOfMoreThanAllKeys checks that a page that is larger than the number of keys returns all keys.
func TestRangeOfMoreThanAllKeys(t *testing.T) {
	d := &Data{Prefix: "f/", Keys: 100, KeyBytes: 10, Page: 1e12}
	var r Request
	d.rangeOf(7, &r)
	if r.Want != d.Keys || !bytes.Equal(r.Key, d.addKey(nil, 0)) || !bytes.Equal(r.End, d.addKey(nil, d.Keys)) {
		t.Errorf("%d keys from %q to %q, want all %d", r.Want, r.Key, r.End, d.Keys)
	}
}
