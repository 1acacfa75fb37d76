package boot

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestRequireHistory: a member that has finished its first start must have its log and its snapshots.
func TestRequireHistory(t *testing.T) {
	mem := vfs.NewMem(1)
	d := cluster.Directory{FS: mem, Path: "/data"}
	write := func(name string) {
		t.Helper()
		if err := mem.WriteFile("/data/"+name, []byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	want := func(when, text string) {
		t.Helper()
		err := requireHistory(d)
		if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v, want %q", when, err, text)
		}
	}
	if err := d.Create(cluster.Identity{ClusterID: 1, MemberID: 2, Name: "n", MadeBy: "1", Directory: 3}); err != nil {
		t.Fatal(err)
	}
	want("not finished", "")
	if err := d.Finish(); err != nil {
		t.Fatal(err)
	}
	want("finished, and empty", "/data has lost its log (no file in /data/wal): restore")
	for _, folder := range []string{"wal", "snap"} {
		if err := mem.MkdirAll("/data/" + folder); err != nil {
			t.Fatal(err)
		}
	}
	write("wal/lock")
	want("a lock is no log", "has lost its log")
	write("wal/0000000000000001.wal")
	write("snap/0000000000000001-0000000000000001.snap.tmp")
	want("half a snapshot is none", "has lost its snapshots")
	write("snap/0000000000000001-0000000000000001.snap")
	want("both", "")
}
