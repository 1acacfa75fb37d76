package boot

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestLogOnADiskOfItsOwn: the log of a new member is put into --wal-dir, and stays there whatever the flag says later.
func TestLogOnADiskOfItsOwn(t *testing.T) {
	data, fast := t.TempDir(), t.TempDir()
	place := func(walDir string) (string, error) {
		var log strings.Builder
		m := &startingMember{Member: Member{
			Config: config.Config{DataDir: data, WALDir: walDir}, Log: slog.New(slog.NewTextHandler(&log, nil)), Directory: cluster.Directory{FS: vfs.OS(), Path: data},
		}}
		err := m.placeLog()
		return log.String(), err
	}
	if log, err := place(filepath.Join(data, cluster.LogFolder)); err != nil || log != "" || isFolder(filepath.Join(data, cluster.LogFolder)) {
		t.Errorf("the folder where the log is anyway: %v, and the log says %q", err, log)
	}
	for _, walDir := range []string{fast, fast, ""} { // The second start continues after a crash.
		if log, err := place(walDir); err != nil || log != "" {
			t.Fatalf("--wal-dir %q: %v, and the log says %q", walDir, err, log)
		}
	}
	writeFile(t, filepath.Join(data, cluster.LogFolder, "1.wal"), nil)
	if _, err := os.Stat(filepath.Join(fast, "okapi", "1.wal")); err != nil {
		t.Errorf("the log is not in --wal-dir: %v", err)
	}
	if log, err := place(t.TempDir()); err != nil || !strings.Contains(log, "the log stays where it is") {
		t.Errorf("another --wal-dir later: %v, and the log says %q", err, log)
	}
	if err := os.Remove(filepath.Join(data, cluster.LogFolder)); err != nil {
		t.Fatal(err)
	}
	if _, err := place(fast); err == nil || !strings.Contains(err.Error(), "holds the log of another member") {
		t.Errorf("the --wal-dir of another member: %v", err)
	}
}

// TestReserveFits: a disk that is smaller than --disk-reserve still has space for data.
func TestReserveFits(t *testing.T) {
	dir := t.TempDir()
	all := vfs.DiskBytes(dir)
	if all == 0 {
		t.Skip("this system does not tell the size of a disk")
	}
	for _, c := range []struct{ reserve, want int64 }{{0, 0}, {1 << 20, 1 << 20}, {2 * all, all / reserveShare}} {
		cfg := config.Config{DataDir: filepath.Join(dir, "not", "there"), DiskReserveBytes: c.reserve}
		if got, fits := FitReserve(&cfg); got != c.want || fits != (c.want == c.reserve) {
			t.Errorf("of %d bytes, %d to be kept free are %d, %v, want %d", all, c.reserve, got, fits, c.want)
		}
	}
}
