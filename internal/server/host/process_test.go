package host

import (
	"cmp"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

func TestProcess(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	p := &Process{SnapshotFolder: filepath.Join("data", "snap"), LogFolder: filepath.Join("data", "wal")}
	if snapshots, log := p.Sizes(); snapshots != 0 || log != 0 {
		t.Errorf("without folders there are %d and %d bytes", snapshots, log)
	}
	for name, bytes := range map[string]int{"snap/a": 10, "snap/b": 5, "wal/c": 7, "wal/folder/d": 100} {
		name = filepath.Join("data", name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, make([]byte, bytes), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if snapshots, log := p.Sizes(); snapshots != 15 || log != 7 {
		t.Errorf("there are %d and %d bytes, want 15 and 7", snapshots, log)
	}
	snapshots, log := p.Folders()
	if snapshots != filepath.Join(dir, "data", "snap") || log != filepath.Join(dir, "data", "wal") {
		t.Errorf("folders %s and %s", snapshots, log)
	}
}

// TestEnvironment: the ZooKeeper server shows what this process knows about itself and its machine, in ZooKeeper's
// order.
func TestEnvironment(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	me, err := user.Current()
	if err != nil {
		t.Skipf("this user has no name: %v", err)
	}
	release, _ := os.ReadFile("/proc/sys/kernel/osrelease") // Other systems do not have it.
	system := map[string]string{"linux": "Linux", "darwin": "Darwin", "freebsd": "Freebsd"}[runtime.GOOS]
	want := [][2]string{
		{"host.name", host}, {"go.version", runtime.Version()}, {"os.name", system}, {"os.arch", runtime.GOARCH}, {"os.version", cmp.Or(strings.TrimSpace(string(release)), "<NA>")},
		{"user.name", me.Username}, {"user.home", cmp.Or(me.HomeDir, "<NA>")}, {"user.dir", dir},
	}
	if got := new(Process).Environment(); !slices.Equal(got, want) {
		t.Errorf("the environment is %q, want %q", got, want)
	}
}

// TestDescriptors: the count includes new open files, but only after countInterval.
func TestDescriptors(t *testing.T) {
	c := clock.NewManual(time.Unix(1000, 0))
	p := &Process{Clock: c}
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		t.Skip("this system does not show open files")
	}
	const more = 150 // more than OpenFiles reads at a time
	before, most := p.Descriptors()
	for range more {
		f, err := os.Open(".")
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
	}
	if again, _ := p.Descriptors(); again != before {
		t.Errorf("%d descriptors, and %d at the same time", before, again)
	}
	c.Advance(countInterval)
	if after, _ := p.Descriptors(); before < 0 || after < before+more || most >= 0 && most < after {
		t.Errorf("%d descriptors, then %d with %d more, of %d", before, after, more, most)
	}
}

// TestBuildTime: a program without a recorded commit was not built in the year 1. "go install" of a tag records none.
func TestBuildTime(t *testing.T) {
	commit := time.Date(2026, 12, 1, 10, 20, 30, 0, time.UTC)
	if got := BuildTime(commit); !got.Equal(commit) {
		t.Errorf("built at %v, want %v", got, commit)
	}
	if got := BuildTime(time.Time{}); got.Before(commit.AddDate(-10, 0, 0)) || got.After(time.Now().Add(time.Hour)) {
		t.Errorf("without a commit, built at %v", got)
	}
}
