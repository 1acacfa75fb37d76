package wal_test

import (
	"errors"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestDamageBelowTheMark damages each segment of a log whose first entries a snapshot covers. If the snapshot has all
// entries of the damaged segment, the log opens without it and reports that, also after a crash during Open. If not,
// the log is refused.
func TestDamageBelowTheMark(t *testing.T) {
	const mark, last = 40, 60
	whole := newMem(t)
	l, _ := open(t, whole, small())
	begins := map[string]uint64{} // the first entry of each segment
	for i := uint64(1); i <= last; i++ {
		appendSync(t, l, wal.HardState{Term: 1, Vote: 5, Commit: i}, span(i, i, 1))
		if name := lastSegment(whole); begins[name] == 0 {
			begins[name] = i
		}
	}
	must(t, l.Mark(wal.Mark{Index: mark, Term: 1}))
	must(t, l.Sync())
	must(t, l.NoteEnd())
	must(t, l.Close())
	opts, names, dropped := covered(mark), segments(whole), 0
	for i, name := range names {
		for damage, do := range map[string]func(m *vfs.Mem) error{
			"a bit of the header": func(m *vfs.Mem) error { return m.FlipBit(name, 300) },
			"a bit of an entry":   func(m *vfs.Mem) error { return m.FlipBit(name, (4096+600)*8) },
			"this and the first": func(m *vfs.Mem) error {
				return errors.Join(m.FlipBit(name, (4096+600)*8), m.FlipBit(names[0], 500*8))
			},
			"removed": func(m *vfs.Mem) error { return m.Erase(name) },
		} {
			m := whole.Clone(vfs.Survival{})
			must(t, do(m))
			if i == len(names)-1 || begins[names[i+1]] > mark+1 {
				wantUntouched(t, m, opts, name)
				continue
			}
			dropped++
			if damage != "removed" {
				wantUntouched(t, m, covered(mark-1), name) // the snapshot of the mark could not be read
			}
			for stop := 1; ; stop++ {
				c := m.Clone(vfs.Survival{})
				c.SetFaults(vfs.Faults{StopAt: stop})
				l, found, err := wal.Open(c, dir, owner(), opts)
				if err == nil {
					if d := found.Dropped; damage != "removed" && (d == nil || d.File != name && d.File != names[0]) {
						t.Errorf("%s of %s: dropped %v", damage, name, d)
					}
					must(t, l.Close())
				}
				l, found = open(t, c.Clone(vfs.Survival{Percent: 50, Seed: uint64(stop)}), opts)
				wantEntries(t, span(mark+1, last, 1), behindMark(l, found))
				if found.HardState != (wal.HardState{Term: 1, Vote: 5, Commit: last}) || found.Cut != nil {
					t.Errorf("%s of %s, stop %d: %+v", damage, name, stop, found)
				}
				must(t, l.Close())
				if err == nil {
					break
				}
			}
		}
	}
	if dropped < 8 {
		t.Errorf("%d times a segment was dropped: the test does not test", dropped)
	}
}

// covered returns options for a caller whose snapshot covers the entries up to index.
func covered(index uint64) wal.Options {
	opts := small()
	opts.Covered = index
	return opts
}

// wantUntouched checks that the log is refused because of damage in this file, and that no file was removed.
func wantUntouched(t *testing.T, m *vfs.Mem, opts wal.Options, name string) {
	t.Helper()
	before := m.Files()
	_, _, err := wal.Open(m, dir, owner(), opts)
	var corrupt *wal.CorruptError
	if !errors.As(err, &corrupt) || corrupt.File != name {
		t.Errorf("Open = %v, want damage of %s", err, name)
	}
	if diff := cmp.Diff(before, m.Files()); diff != "" {
		t.Errorf("a log that is refused for %s was changed: %s", name, diff)
	}
}

// TestUnreadableSector checks that a sector that the disk cannot read counts as damage, never as the end of the log.
func TestUnreadableSector(t *testing.T) {
	whole := filled(t)
	names := segments(whole)
	for _, name := range names {
		for at := int64(0); at < 3*4096; at += 4096 {
			m := whole.Clone(vfs.Survival{})
			m.SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
				if op.Kind == vfs.OpRead && op.Name == name && op.Offset <= at && at < op.Offset+int64(op.Bytes) {
					return syscall.EIO
				}
				return nil
			}})
			_, _, err := wal.Open(m, dir, owner(), small())
			var corrupt *wal.CorruptError
			if !errors.As(err, &corrupt) || !errors.Is(err, syscall.EIO) || corrupt.File != name || corrupt.Offset > at {
				t.Errorf("%s at %d: Open = %v, want an error that names it", name, at, err)
			}
		}
	}
	m := whole.Clone(vfs.Survival{})
	l, _ := open(t, m, small())
	must(t, l.Mark(wal.Mark{Index: 19, Term: 2}))
	must(t, l.Sync())
	must(t, l.Close())
	m.SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && op.Name == names[0] {
			return syscall.EIO
		}
		return nil
	}})
	l, found := open(t, m, covered(19))
	if found.Dropped == nil || found.Dropped.File != names[0] {
		t.Errorf("an unreadable segment that the mark covers: dropped %v", found.Dropped)
	}
	wantEntries(t, span(20, 20, 3), behindMark(l, found))
	must(t, l.Close())
}
