package wal_test

import (
	"errors"
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/wal"
)

// TestScan: Scan gives what Entries gives, also with overwritten entries, several segments and a long range.
func TestScan(t *testing.T) {
	l, _ := open(t, newMem(t), small())
	appendSync(t, l, wal.HardState{Term: 1}, span(1, 50, 1))
	appendSync(t, l, wal.HardState{Term: 2}, append(span(40, 45, 1), span(46, 60, 2)...))
	for first := uint64(61); first < 5000; first += 700 {
		appendSync(t, l, wal.HardState{Term: 2}, span(first, first+699, 2))
	}
	want, err := l.Entries(7, 5003, math.MaxUint64)
	must(t, err)
	var got []string
	must(t, l.Scan(7, 5003, func(page []*raftpb.Entry) error {
		got = append(got, show(page)...)
		return nil
	}))
	if diff := cmp.Diff(show(want), got); diff != "" {
		t.Errorf("entries differ (-Entries +Scan):\n%s", diff)
	}
	if err := l.Scan(7, 9000, func([]*raftpb.Entry) error { return nil }); !errors.Is(err, raft.ErrUnavailable) {
		t.Errorf("beyond the end: %v", err)
	}
}
