package server

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// wantRestoreSays checks the output and error of a restore. An empty want means success without a warning.
func wantRestoreSays(t *testing.T, path, want string) {
	t.Helper()
	var out strings.Builder
	if err := boot.Restore(load(t, "data-dir="+t.TempDir()), config.Backup{Path: path, SkipHashCheck: true}, &out); err != nil {
		fmt.Fprintln(&out, "error:", err)
	}
	if got := out.String(); !strings.Contains(got, want) || want == "" && (strings.Contains(got, "warning:") || strings.Contains(got, "error:")) {
		t.Errorf("%s: want %q in\n%s", path, want, got)
	}
}

func TestRestoreBesideEtcd(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	dir, flags := ofEtcd(t, address)
	own := filepath.Join(dir, config.FolderInMember)
	wantRestoreSays(t, dir, "")
	runMember(t, address, flags, func(*grpc.ClientConn) {})
	wantRestoreSays(t, dir, "")
	wantRestoreSays(t, etcdfile.Database(dir), "warning: this is etcd's data")
	aside := filepath.Join(t.TempDir(), "aside")
	must(t, os.Rename(own, aside))
	wantRestoreSays(t, dir, "warning: this is etcd's data")
	must(t, os.Truncate(filepath.Join(dir, takenMark), 0))
	wantRestoreSays(t, dir, "warning: this is etcd's data")

	// The etcd runs again, so it has more entries than were taken over.
	must(t, os.WriteFile(filepath.Join(dir, takenMark), fmt.Appendln(nil, 12, etcdfile.MetaChecksum(dir)), 0o600))
	wantRestoreSays(t, dir, "")
	must(t, os.Rename(aside, own))
	wantRestoreSays(t, dir, "error: the files of the etcd")
	wantRestoreSays(t, own, "warning: this is okapi's data")
	must(t, cluster.Directory{FS: vfs.OS(), Path: own}.MarkStale("rolled back"))
	wantRestoreSays(t, own, "marked as stale")
}

func TestRestoreBesideZooKeeper(t *testing.T) {
	t.Parallel()
	dir, later := t.TempDir(), t.TempDir()
	files, own := filepath.Join(dir, "version-2"), filepath.Join(dir, "okapi")
	move := func(from, to string) {
		for _, name := range []string{"log.1a", "snapshot.19.snappy"} {
			must(t, os.Rename(filepath.Join(from, name), filepath.Join(to, name)))
		}
	}
	must(t, os.CopyFS(files, os.DirFS("../interop/zkfile/testdata/version-2")))
	move(files, later)
	must(t, boot.Restore(load(t, "data-dir="+own, "listen-zookeeper="+freeAddress(t)), config.Backup{Path: dir, InPlace: true}, io.Discard))
	wantRestoreSays(t, own, "")
	move(later, files)
	wantRestoreSays(t, own, "warning: this is okapi's data")
}
