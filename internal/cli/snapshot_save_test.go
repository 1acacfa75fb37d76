package cli

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestSave: the file gets its name only when the backup is complete. Until then, an older file with this name stays.
func TestSave(t *testing.T) {
	for _, c := range []struct {
		name, sent string
		alone      bool
		status     int
		want       string
	}{
		{"whole", "all of it", false, 0, "saved the whole cluster to "},
		{"of a member alone", "all of it", true, 0, "has no leader"},
		{"cut off", "all", false, 1, "received only 0.0 kB of 0.0 kB: "},
	} {
		t.Run(c.name, func(t *testing.T) {
			member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Length", "9")
				w.Header().Set("Content-Type", admin.BackupType)
				if c.alone {
					w.Header().Set(admin.AloneHeader, "true")
				}
				_, _ = w.Write([]byte(c.sent)) // The client notices an error.
			}))
			defer member.Close()
			folder := t.TempDir()
			name := filepath.Join(folder, "backup")
			if err := os.WriteFile(name, []byte("of yesterday"), 0o600); err != nil {
				t.Fatal(err)
			}
			status, out, errs := call(never, "snapshot", "save", name, "--endpoints", strings.TrimPrefix(member.URL, "http://"))
			if status != c.status || !strings.Contains(out+errs, c.want) {
				t.Errorf("status %d, it says %q, %q; want %q", status, out, errs, c.want)
			}
			want := c.sent
			if c.status != 0 {
				want = "of yesterday"
			}
			if have, err := os.ReadFile(name); err != nil || string(have) != want {
				t.Errorf("the file has %q (%v), want %q", have, err, want)
			}
			if left, err := os.ReadDir(folder); err != nil || len(left) != 1 {
				t.Errorf("%v is left (%v), want the backup alone", left, err)
			}
		})
	}
}

// TestSaveTakesBackupsAlone: there is no file if the answer is not a backup, or has no length.
func TestSaveTakesBackupsAlone(t *testing.T) {
	for _, c := range []struct{ kind, length string }{{"text/html", "9"}, {admin.BackupType, ""}} {
		stranger := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", c.kind)
			if c.length != "" {
				w.Header().Set("Content-Length", c.length)
			}
			_, _ = w.Write([]byte("all of it")) // The client notices an error.
			w.(http.Flusher).Flush()
		}))
		name := filepath.Join(t.TempDir(), "backup")
		status, out, errs := call(never, "snapshot", "save", name, "--endpoints", stranger.URL)
		stranger.Close()
		if _, err := os.Stat(name); status != 1 || err == nil || !strings.Contains(errs, "has not sent a backup") {
			t.Errorf("%v: status %d, %q, %q", c, status, out, errs)
		}
	}
}

// TestSaveInVain: a command that is stopped leaves no part of a backup. If the name is that of a folder, the command
// fails before it requests a backup.
func TestSaveInVain(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "9")
		w.Header().Set("Content-Type", admin.BackupType)
		if !strings.HasSuffix(r.URL.Path, "/snapshot") {
			_, _ = w.Write([]byte("[members]")) // The client notices an error.
			return
		}
		w.(http.Flusher).Flush()
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			t.Error(err)
		}
		<-r.Context().Done()
	}))
	defer member.Close()
	folder := t.TempDir()
	for name, want := range map[string]string{filepath.Join(folder, "backup"): "terminated signal received", folder: "is a directory", folder + "/none/backup": "no such file"} {
		if status, _, errs := call(never, "snapshot", "save", name, "--endpoints", member.URL); status != 1 || !strings.Contains(errs, want) {
			t.Errorf("status %d, %q, want %q", status, errs, want)
		}
	}
	if left, err := os.ReadDir(folder); err != nil || len(left) > 0 {
		t.Errorf("%v is left (%v)", left, err)
	}
}

// TestWriteWhole: after a power failure, the file has the new contents if it was written, and otherwise the old ones.
func TestWriteWhole(t *testing.T) {
	disk := vfs.NewMem(1)
	for _, text := range []string{"of yesterday", "of today"} {
		err := vfs.WriteAtomic(disk, "backup", func(to io.Writer) error {
			_, err := io.WriteString(to, text)
			return err
		})
		if have, lost := disk.Clone(vfs.Survival{}).ReadFile("backup"); err != nil || lost != nil || string(have) != text {
			t.Errorf("%v: %q is left (%v), want %q", err, have, lost, text)
		}
	}
	full := errors.New("no room")
	if err := vfs.WriteAtomic(disk, "backup", func(io.Writer) error { return full }); !errors.Is(err, full) || len(disk.Files()) != 1 {
		t.Errorf("%v, %q are left", err, disk.Files())
	}
}

// TestSaveKeeps: with --keep, each backup has its own name in the folder, and the oldest ones are removed. A backup
// that failed removes none.
func TestSaveKeeps(t *testing.T) {
	whole := true
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "200000")
		w.Header().Set("Content-Type", admin.BackupType)
		if whole {
			_, _ = w.Write(make([]byte, 200_000)) // The client notices an error.
		}
	}))
	defer member.Close()
	folder := t.TempDir()
	for i := range 3 {
		if err := os.WriteFile(folder+time.Date(2020, 1, i+1, 0, 0, 0, 0, time.UTC).Format("/okapi-20060102T150405Z.backup"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	status, out, errs := call(never, "snapshot", "save", folder, "--keep", "2", "--endpoints", member.URL)
	left, err := filepath.Glob(folder + "/*")
	if err != nil || status != 0 || errs != "" || !strings.Contains(out, " (0.2 MB); ") || strings.Count(out, "because only 2 backups are kept\n") != 2 ||
		len(left) != 2 || filepath.Base(left[0]) != "okapi-20200103T000000Z.backup" || !strings.HasPrefix(filepath.Base(left[1]), "okapi-2") {
		t.Errorf("status %d, %q, %q; there are %q, %v", status, out, errs, left, err)
	}
	whole = false
	status, _, errs = call(never, "snapshot", "save", folder, "--keep", "1", "--endpoints", member.URL)
	if after, err := filepath.Glob(folder + "/*"); err != nil || status != 1 || !strings.Contains(errs, "received only 0.0 kB of 0.2 MB: ") || !slices.Equal(after, left) {
		t.Errorf("half a backup: status %d, %q; there are %q, %v", status, errs, after, err)
	}
}

func TestSaveRefusesBadKeep(t *testing.T) {
	folder := t.TempDir()
	if status, _, errs := call(never, "snapshot", "save", folder, "--keep", "0"); status != 1 || !strings.Contains(errs, "--keep 0: want the number of backups to keep") {
		t.Errorf("--keep 0: status %d, %s", status, errs)
	}
	if status, _, errs := call(never, "snapshot", "save", folder+"/missing", "--keep", "1"); status != 1 || !strings.Contains(errs, "--keep needs a directory") {
		t.Errorf("a missing folder: status %d, %s", status, errs)
	}
}
