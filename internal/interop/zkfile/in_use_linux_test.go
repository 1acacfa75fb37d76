package zkfile

import (
	"os"
	"testing"
)

// TestWritten: a running ZooKeeper has its newest log open.
func TestWritten(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(testdata)); err != nil {
		t.Fatal(err)
	}
	newest := dir + "/" + folder + "/log.1a"
	f, err := os.OpenFile(newest, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := OpenForWriting(dir, ""); got != newest {
		t.Errorf("while a process writes to it: %q, want %q", got, newest)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if got := OpenForWriting(dir, dir); got != "" {
		t.Errorf("when nobody writes: %q", got)
	}
	snapshot := dir + "/" + folder + "/" + newestSnapshot
	if f, err = os.OpenFile(snapshot, os.O_WRONLY, 0); err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got := OpenForWriting(dir, t.TempDir()); got != snapshot {
		t.Errorf("while a process writes a snapshot: %q, want %q", got, snapshot)
	}
}
