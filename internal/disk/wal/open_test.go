package wal_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

func TestIdentityAndVersion(t *testing.T) {
	m := newMem(t)
	l, _ := open(t, m, small())
	must(t, l.Close())

	_, _, err := wal.Open(m, dir, wal.Identity{ClusterID: 0xc1, MemberID: 0xa2}, small())
	var identity *wal.IdentityError
	if !errors.As(err, &identity) || identity.Found != owner() {
		t.Errorf("other member: %v", err)
	}
	raw, err := m.ReadFile(lastSegment(m))
	must(t, err)
	raw[8] = 9
	wal.SealHeaderForTest(raw)
	must(t, m.WriteFile(lastSegment(m), raw))
	_, _, err = wal.Open(m, dir, owner(), small())
	var version *wal.VersionError
	if !errors.As(err, &version) || version.Found != 9 {
		t.Errorf("newer version: %v", err)
	}
}

// TestOwner checks that the owner of a log is found without opening the log, also if the newest segments are damaged.
func TestOwner(t *testing.T) {
	m := filled(t)
	all := segments(m)
	for i, name := range slices.Backward(all) {
		if id, err := wal.Owner(m, dir); err != nil || id != owner() {
			t.Errorf("with %d of %d segments: %+v, %v", i+1, len(all), id, err)
		}
		must(t, m.FlipBit(name, 100))
	}
	var corrupt *wal.CorruptError
	if id, err := wal.Owner(m, dir); !errors.As(err, &corrupt) || id != (wal.Identity{}) {
		t.Errorf("without a whole header: %+v, %v", id, err)
	}
	must(t, m.MkdirAll("empty"))
	for name, want := range map[string]string{"empty": "empty holds no log", "none": "read log: "} {
		if id, err := wal.Owner(m, name); err == nil || !strings.Contains(err.Error(), want) || id != (wal.Identity{}) {
			t.Errorf("in %s: %+v, %v", name, id, err)
		}
	}
	for _, name := range all {
		must(t, m.FlipBit(name, 100))
	}
	l, _ := open(t, m, small()) // nothing has changed, and nobody holds the lock
	must(t, l.Close())
}

// TestOlderCopyOverNewerFiles copies a backup of the folder over it, and leaves what is newer. The message must say how
// to use the copy.
func TestOlderCopyOverNewerFiles(t *testing.T) {
	m := newMem(t)
	l, _ := open(t, m, small())
	appendSync(t, l, wal.HardState{Term: 1}, span(1, 1, 1))
	backup := m.Clone(vfs.Survival{})
	appendSync(t, l, wal.HardState{Term: 1}, span(2, 20, 1))
	for i := uint64(21); len(segments(m)) < 3; i++ {
		appendSync(t, l, wal.HardState{Term: 1}, span(i, i, 1))
	}
	must(t, l.Close())
	for _, name := range segments(backup) {
		raw, err := backup.ReadFile(name)
		must(t, err)
		must(t, m.WriteFile(name, raw))
	}
	_, _, err := wal.Open(m, dir, owner(), small())
	if err == nil || !strings.Contains(err.Error(), "to use a copy, move the present data directory away first") {
		t.Errorf("Open = %v", err)
	}
}
