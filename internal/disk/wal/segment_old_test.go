package wal_test

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestEndOld: the open segment ends once the entry is known to be committed. Then it can be deleted, and the log opens
// without it after a power cut.
func TestEndOld(t *testing.T) {
	m := newMem(t)
	l, _ := open(t, m, small())
	wantOld := func(want wal.Old) {
		t.Helper()
		must(t, l.RollIfOld(5))
		if got := l.Old(5); got != want {
			t.Fatalf("old segments %+v, want %+v", got, want)
		}
	}
	appendSync(t, l, wal.HardState{Term: 1, Commit: 4}, span(1, 7, 1))
	wantOld(wal.Old{Segments: 1, Open: true, Last: 7})
	appendSync(t, l, wal.HardState{Term: 1, Commit: 5}, nil)
	wantOld(wal.Old{Segments: 1, Last: 7})
	appendSync(t, l, wal.HardState{Term: 1, Commit: 7}, span(8, 9, 1))
	wantOld(wal.Old{Segments: 1, Last: 7})
	must(t, l.Mark(wal.Mark{Index: 7, Term: 1}))
	must(t, l.Sync())
	must(t, release(l, 7))
	wantOld(wal.Old{})

	again, found := open(t, m.Clone(vfs.Survival{Percent: 0}), small())
	if first, last := again.Bounds(); first != 8 || last != 9 || found.Cut != nil || found.HardState.Commit != 7 || len(segments(m)) != 1 {
		t.Errorf("entries %d to %d in %d segments, found %+v", first, last, len(segments(m)), found)
	}
	must(t, again.Close())
	must(t, l.Close())
}
