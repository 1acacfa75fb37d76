package wal_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// lostLog returns an open log with the entries 1 to 20. It has lost the segments that a function picks.
func lostLog(t *testing.T, pick func(all []string) []string) (*vfs.Mem, *wal.Log) {
	t.Helper()
	m := newMem(t)
	l, _ := open(t, m, small())
	t.Cleanup(func() { _ = l.Close() })
	for i := uint64(1); i <= 20; i++ {
		appendSync(t, l, wal.HardState{Term: 1, Vote: 7, Commit: i - 1}, span(i, i, 1))
	}
	lost := pick(segments(m))
	for _, name := range lost {
		must(t, m.Remove(name))
	}
	must(t, errors.Join(m.SyncDir(dir), l.NoteEnd()))
	if first, second := l.FindLost(), l.FindLost(); first != lost[len(lost)-1] || second != "" || !l.HasBad() {
		t.Fatalf("found %q, and then %q", first, second)
	}
	return m, l
}

// Whichever operation fails while lost segments are dropped, the log never opens without its vote or an entry behind
// the snapshot. If they are dropped, it opens.
func TestEveryFaultOfDropBad(t *testing.T) {
	mark, options := wal.Mark{Index: 17, Term: 1}, small()
	options.Covered = mark.Index
	for _, pick := range []func([]string) []string{
		func(all []string) []string { return all },
		func(all []string) []string { return all[1:2] },
		func(all []string) []string { return all[len(all)-1:] },
	} {
		m, l := lostLog(t, pick)
		m.SetFaults(vfs.Faults{})
		if err := l.DropBad(mark); err != nil || l.HasBad() {
			t.Fatalf("without a fault: %v, and HasBad is %t", err, l.HasBad())
		}
		all := []vfs.Faults{{}}
		for n := 1; n <= m.Counts().Changes; n++ {
			all = append(all, vfs.Faults{StopAt: n}, vfs.Faults{FailSync: n}, vfs.Faults{FailWrite: n}, vfs.Faults{FailRead: n})
		}
		for _, faults := range all {
			m, l := lostLog(t, pick)
			m.SetFaults(faults)
			failed := l.DropBad(mark)
			again, found, err := wal.Open(m.Clone(vfs.Survival{Percent: 0}), dir, owner(), options)
			if _, isRefused := errors.AsType[*wal.CorruptError](err); isRefused && (failed != nil || l.HasBad()) {
				continue
			}
			must(t, err)
			got, err := again.Entries(18, 21, 1<<30)
			if err != nil || found.HardState.Vote != 7 {
				t.Fatalf("%+v: found %+v, and %v", faults, found, err)
			}
			wantEntries(t, span(18, 20, 1), got)
			must(t, again.Close())
		}
	}
}

// A segment is moved away, and put back after the log has gone on. That overwrites nothing.
func TestLostSegmentPutBack(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "wal")
	l, _, err := wal.Open(vfs.OS(), folder, owner(), small())
	must(t, err)
	name, moved := filepath.Join(folder, "0000000000000001.wal"), filepath.Join(t.TempDir(), "moved")
	must(t, os.Rename(name, moved))
	appendSync(t, l, wal.HardState{Term: 1}, span(1, 1, 1))
	must(t, os.WriteFile(name, []byte("another file"), 0o600))
	if l.FindLost() != name {
		t.Fatal("another file passes for the segment")
	}
	must(t, l.DropBad(wal.Mark{Index: 1, Term: 1}))
	appendSync(t, l, wal.HardState{Term: 1}, span(2, 2, 1))
	must(t, errors.Join(l.Close(), os.Remove(name), os.Rename(moved, name)))
	l, _, err = wal.Open(vfs.OS(), folder, owner(), small())
	must(t, err)
	got, err := l.Entries(1, 3, 1<<30)
	must(t, errors.Join(err, l.Close()))
	wantEntries(t, span(1, 2, 1), got)
}

// The log goes on while its directory is gone, and forgets the loss when it is back. A segment that is put back after
// the log has dropped it is deleted.
func TestLostDirectoryReturns(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "wal")
	l, _, err := wal.Open(vfs.OS(), folder, owner(), small())
	must(t, err)
	defer l.Close()
	must(t, os.Rename(folder, folder+".moved"))
	name := l.FindLost()
	must(t, l.RollIfOld(0))
	appendSync(t, l, wal.HardState{Term: 1}, span(1, 1, 1))
	must(t, os.Rename(folder+".moved", folder))
	if l.FindLost(); name == "" || l.HasBad() {
		t.Fatalf("it has found %q, and HasBad is %t", name, l.HasBad())
	}

	must(t, os.Rename(name, name+".moved"))
	l.FindLost()
	must(t, errors.Join(l.DropBad(wal.Mark{Index: 1, Term: 1}), os.Rename(name+".moved", name)))
	l.RemoveStrays()
	if left, _ := filepath.Glob(filepath.Join(folder, "*.wal")); len(left) != 1 || left[0] == name {
		t.Errorf("the segments are %q", left)
	}
}

// A move to another file system and back leaves a copy, which lacks what the log has written since. If that is only the
// seal, the log opens.
func TestLostSegmentReturnsAsCopy(t *testing.T) {
	for _, writesMeanwhile := range []bool{false, true} {
		folder := filepath.Join(t.TempDir(), "wal")
		l, _, err := wal.Open(vfs.OS(), folder, owner(), small())
		must(t, err)
		appendSync(t, l, wal.HardState{Term: 1, Vote: 7}, span(1, 1, 1))
		name := filepath.Join(folder, "0000000000000001.wal")
		copied, err := os.ReadFile(name)
		must(t, errors.Join(err, os.Remove(name)))
		if writesMeanwhile {
			appendSync(t, l, wal.HardState{Term: 1, Vote: 8}, nil)
		}
		l.FindLost()
		must(t, l.RollIfOld(0))
		for last := uint64(2); last <= 3; last++ {
			appendSync(t, l, wal.HardState{Term: 2, Vote: 9}, span(last, last, 1))
			must(t, errors.Join(l.NoteEnd(), l.Close(), os.WriteFile(name, copied, 0o600)))
			l, _, err = wal.Open(vfs.OS(), folder, owner(), small())
			if writesMeanwhile {
				if _, isRefused := errors.AsType[*wal.CorruptError](err); !isRefused {
					t.Errorf("a copy without a batch: %v", err)
				}
				return
			}
			must(t, err)
			got, err := l.Entries(1, last+1, 1<<30)
			must(t, err)
			wantEntries(t, span(1, last, 1), got)
		}
		must(t, l.Close())
	}
}
