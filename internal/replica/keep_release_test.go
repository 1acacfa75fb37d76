package replica

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	datadir "github.com/okapi-kv/okapi/internal/replica/cluster"
)

var keepLevel = flag.Uint64("keep.level", 0, "the feature level whose data directory TestKeepDescription describes")

// TestKeepDescription describes a data directory that was just put into testdata, and prints its row for legacies.
// `dev/show finished-level` calls it. Run it with the last program of the level: later ones must find the same.
func TestKeepDescription(t *testing.T) {
	if *keepLevel == 0 {
		t.Skip("dev/show finished-level")
	}
	name := fmt.Sprintf("level-%d", *keepLevel)
	disk := unpack(t, "testdata/"+name+".tar.gz")
	stored, err := datadir.Directory{FS: disk, Path: "data"}.Load()
	if err != nil {
		t.Fatal(err)
	}
	id := wal.Identity{ClusterID: stored.ClusterID, MemberID: stored.MemberID}
	d, err := OpenDisk(DiskOptions{FS: disk, Dir: "data", Identity: id, Feature: *keepLevel, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Log.Close()
	boot, first := d.Boot.SnapshotIndex, d.Machine.Digest()
	m, err := d.Replay()
	if err != nil {
		t.Fatal(err)
	}
	if got := m.View().Level(); got != *keepLevel {
		t.Fatalf("the directory has feature level %d", got)
	}
	if err := os.WriteFile("testdata/"+name+".txt", []byte(describe(m.View())), 0o644); err != nil {
		t.Fatal(err)
	}
	last, _ := m.Index()
	t.Logf(`add to legacies:
		{
			name: %q, level: %d, identity: wal.Identity{ClusterID: %#x, MemberID: %#x},
			boot: %#x, digests: map[uint64]uint64{%#x: %#x, %d: %#x},
		},`, name, *keepLevel, id.ClusterID, id.MemberID, boot, boot, first, last, m.Digest())
}
