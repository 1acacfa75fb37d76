package wal_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/okapi-kv/okapi/internal/disk/wal"
)

// TestCheck damages each written sector of an open log in turn.
func TestCheck(t *testing.T) {
	m := filled(t) // Some segments are from an earlier run.
	l, _ := open(t, m, small())
	for i := uint64(21); i <= 30; i++ {
		appendSync(t, l, wal.HardState{Term: 3, Vote: 3, Commit: i - 1}, span(i, i, 3))
		appendSync(t, l, wal.HardState{Term: 3, Vote: 3, Commit: i}, nil)
	}
	must(t, l.Check(t.Context()))
	for n, name := range segments(m) {
		content, err := m.ReadFile(name)
		must(t, err)
		written := len(bytes.TrimRight(content, "\x00")) // The zeros behind the end are for the writer.
		for offset := int64(0); offset < int64(written); offset += 512 {
			must(t, m.FlipBit(name, offset*8))
			damage, is := errors.AsType[*wal.CorruptError](l.Check(t.Context()))
			if !is || damage.File != name || damage.Offset != offset {
				t.Fatalf("damage in %s at %d: Check finds %#v", name, offset, damage)
			}
			if l.NoteDamage(damage); l.Old(0).Segments != n+1 {
				t.Fatalf("damage in %s at %d: %d segments are old, want %d", name, offset, l.Old(0).Segments, n+1)
			}
			must(t, m.FlipBit(name, offset*8))
		}
	}
	must(t, l.Close())
}
