package wal_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// deletedLog returns an open log with the entries 1 to 20, whose files are deleted.
func deletedLog(t *testing.T) (*vfs.Mem, *wal.Log) {
	t.Helper()
	m := newMem(t)
	l, _ := open(t, m, small())
	t.Cleanup(func() { _ = l.Close() })
	for i := uint64(1); i <= 20; i++ {
		appendSync(t, l, wal.HardState{Term: 1, Vote: 7, Commit: i - 1}, span(i, i, 1))
	}
	for _, name := range segments(m) {
		must(t, m.Remove(name))
	}
	must(t, m.SyncDir(dir))
	must(t, l.NoteEnd())
	return m, l
}

// restoreAndAppend restores all segments, with a batch after each. It returns the last entry that was synced.
func restoreAndAppend(l *wal.Log) (last uint64, err error) {
	for last = 20; l.Missing() != ""; last++ {
		_, _ = l.RestoreMissing() // After a failure, the log either goes on or refuses the batch.
		if err := errors.Join(l.Append(wal.HardState{Term: 1, Vote: 7, Commit: last}, span(last+1, last+1, 1)), l.Sync()); err != nil {
			return last, err
		}
	}
	return last, nil
}

// Whichever operation fails while deleted segments are restored, the log never opens without a synced entry. If the
// restore has ended, it opens.
func TestEveryFaultOfRestore(t *testing.T) {
	m, l := deletedLog(t)
	m.SetFaults(vfs.Faults{})
	_, err := restoreAndAppend(l)
	must(t, err)
	if len(segments(m)) < 3 {
		t.Fatalf("only %d segments", len(segments(m)))
	}
	all := []vfs.Faults{{}}
	for n := 1; n <= m.Counts().Changes; n++ {
		all = append(all, vfs.Faults{StopAt: n}, vfs.Faults{FailSync: n}, vfs.Faults{FailWrite: n}, vfs.Faults{FailRead: n})
	}
	for _, faults := range all {
		m, l := deletedLog(t)
		m.SetFaults(faults)
		last, failed := restoreAndAppend(l)
		for _, survival := range []vfs.Survival{{Percent: 0}, {Percent: 100}} {
			again, found, err := wal.Open(m.Clone(survival), dir, owner(), small())
			if _, isRefused := errors.AsType[*wal.CorruptError](err); isRefused && failed != nil {
				continue
			}
			if err != nil {
				t.Fatalf("%+v: %v", faults, err)
			}
			got, err := again.Entries(1, last+1, 1<<30)
			if err != nil || found.HardState.Vote != 7 {
				t.Fatalf("%+v: found %+v, and %v", faults, found, err)
			}
			wantEntries(t, span(1, last, 1), got)
			must(t, again.Close())
		}
	}
}

// Without space for the copy, the log goes on. It can drop segments that are deleted already.
func TestRestoreWithoutSpace(t *testing.T) {
	m, l := deletedLog(t)
	m.SetFaults(vfs.Faults{LimitBytes: 30 << 10})
	if restored, err := l.RestoreMissing(); restored || !errors.Is(err, vfs.ErrNoSpace) {
		t.Fatalf("got %v and %v, want no space", restored, err)
	}
	m.SetFaults(vfs.Faults{})
	must(t, l.Mark(wal.Mark{Index: 19, Term: 1}))
	must(t, l.Sync())
	must(t, release(l, 19))
	last, err := restoreAndAppend(l)
	must(t, err)
	again, _ := open(t, m.Clone(vfs.Survival{Percent: 0}), small())
	got, err := again.Entries(20, last+1, 1<<30)
	must(t, errors.Join(err, again.Close()))
	wantEntries(t, span(20, last, 1), got)
}

// A segment is moved away, restored, and then put back. It is outdated by then, and must not pass for the log.
func TestOutdatedSegmentPutBack(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "wal")
	l, _, err := wal.Open(vfs.OS(), folder, owner(), small())
	must(t, err)
	name, moved := filepath.Join(folder, "0000000000000001.wal"), filepath.Join(t.TempDir(), "moved")
	for i, rename := range [][2]string{{name, moved}, {moved, name}} {
		must(t, os.Rename(rename[0], rename[1]))
		appendSync(t, l, wal.HardState{Term: 1}, span(uint64(i+1), uint64(i+1), 1))
		if restored, err := l.RestoreMissing(); !restored || err != nil {
			t.Fatalf("after rename %d: %v, %v", i+1, restored, err)
		}
	}
	must(t, l.Close())
	l, _, err = wal.Open(vfs.OS(), folder, owner(), small())
	must(t, err)
	got, err := l.Entries(1, 3, 1<<30)
	must(t, errors.Join(err, l.Close(), os.Remove(name+".replaced-1")))
	wantEntries(t, span(1, 2, 1), got)
}
