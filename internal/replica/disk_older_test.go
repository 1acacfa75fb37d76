package replica

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestOlderSnapshot: an older snapshot stands in for a bad one only if the log leads from it to that one. The log has
// the entries 2 to 9 of term 2.
func TestOlderSnapshot(t *testing.T) {
	for _, c := range []struct {
		what        string
		index, term uint64
		isReached   bool
	}{{"of this log", 6, 2, true}, {"of another history", 6, 4, false}, {"far ahead", 100, 5, false}} {
		for _, fault := range []string{"damaged before its mark", "damaged", "removed"} {
			m := bootWorld(t)
			addSnapshot(t, m, c.index, c.term)
			if fault != "damaged before its mark" {
				markAndAppend(t, m)
			}
			name := snapshot.Name("data/snap", c.index, c.term)
			err := m.FlipBit(name, 900)
			if fault == "removed" {
				err = m.Remove(name)
			}
			if err != nil {
				t.Fatal(err)
			}
			d, err := OpenDisk(DiskOptions{FS: m, Dir: "data", Identity: testIdentity, MayUseOlder: true})
			if !c.isReached {
				if !IsBadSnapshot(err) {
					t.Errorf("a snapshot %s, %s: %v", c.what, fault, err)
				}
				continue
			}
			if err != nil {
				t.Fatalf("a snapshot %s, %s: %v", c.what, fault, err)
			}
			if entries := behindSnapshot(t, d); d.Boot.SnapshotIndex != bootIndex || d.Skipped == nil || len(entries) < 8 {
				t.Errorf("a snapshot %s, %s: it begins at %d with %d entries, and skips %v", c.what, fault, d.Boot.SnapshotIndex, len(entries), d.Skipped)
			}
		}
	}
}

// markAndAppend notes the newest snapshot in the log, as a start does, and appends an entry.
func markAndAppend(t *testing.T, m *vfs.Mem) {
	t.Helper()
	d, err := openTestDisk(m)
	if err != nil {
		t.Fatal(err)
	}
	_, last := d.Log.Bounds()
	if err := errors.Join(d.Log.Append(wal.HardState{Term: 5, Commit: last}, []*raftpb.Entry{makeEntry(last+1, 5, 0)}), d.Log.Sync(), d.Log.Close()); err != nil {
		t.Fatal(err)
	}
}
