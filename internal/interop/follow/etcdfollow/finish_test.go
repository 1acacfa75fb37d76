package etcdfollow

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// One answer of the etcd must not have a thousand large values.
func TestCountWithin(t *testing.T) {
	kvs := []state.KeyValue{{Key: "a", Value: make([]byte, 9)}, {Key: "b", Value: make([]byte, 9)}, {Key: "c", Value: make([]byte, 9)}}
	for size, want := range map[int]int{1: 1, 10: 1, 19: 1, 20: 2, 29: 2, 30: 3, 100: 3} {
		if got := countWithin(kvs, size); got != want {
			t.Errorf("%d keys have at most %d bytes, want %d", got, size, want)
		}
	}
}
