package boot

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestPackedBackups: a snapshot of the AdminServer that was packed by a script can be read. For other packed files, the
// error says what to do.
func TestPackedBackups(t *testing.T) {
	for _, name := range []string{"snapshot.0.gz", "snapshot.19.snappy"} {
		if m, _, err := ReadBackup(config.Backup{Path: "../../interop/zkfile/testdata/version-2/" + name}); err != nil || m.View().Count().Nodes == 0 {
			t.Errorf("%s: %v", name, err)
		}
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte("a database of etcd"))
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	file := writeFile(t, filepath.Join(t.TempDir(), "backup.db.gz"), packed.Bytes())
	if _, _, err := ReadBackup(config.Backup{Path: file}); err == nil || !strings.Contains(err.Error(), "unpack it first, with gunzip") {
		t.Error(err)
	}
}

// TestUnfinishedRestore: only an interrupted restore may begin again in a folder that has files.
func TestUnfinishedRestore(t *testing.T) {
	for err, want := range map[error]bool{&cluster.OccupiedError{Found: "snap", Unfinished: true}: true, &cluster.OccupiedError{Found: "snap"}: false, cluster.ErrNoIdentity: false} {
		if got := unfinished(err); got != want {
			t.Errorf("%v: %v", err, got)
		}
	}
}

// TestReadWithoutIdentity: the data of a member that has lost its identity can be read, because its log says whose they
// are.
func TestReadWithoutIdentity(t *testing.T) {
	disk, _, identity, _ := lived(t)
	for _, lost := range []bool{false, true} {
		if lost && disk.Erase("/data/okapi.identity") != nil {
			t.Fatal("the file cannot be removed")
		}
		m, err := openMember("/data", disk)
		if err != nil {
			t.Fatal(err)
		}
		if m.Identity.ClusterID != identity.ClusterID || m.Identity.MemberID != identity.MemberID {
			t.Errorf("without its identity (%v), it is %+v, want %+v", lost, m.Identity, identity)
		}
		if _, err := openMember("/data", disk); !errors.Is(err, vfs.ErrLocked) {
			t.Errorf("without its identity (%v), a second process may read it: %v", lost, err)
		}
		_ = m.Disk.Log.Close()
		m.close()
	}
	if _, err := openMember("/data", vfs.NewMem(1)); !errors.Is(err, cluster.ErrNoIdentity) || !strings.HasPrefix(err.Error(), "/data: ") {
		t.Errorf("an empty directory: %v", err)
	}
}

// TestEtcdWithoutLog: the data directory of an etcd that has lost its log is refused, with the way to do without.
func TestEtcdWithoutLog(t *testing.T) {
	dir, wal := t.TempDir(), t.TempDir()+"/wal"
	if err := errors.Join(os.CopyFS(dir, os.DirFS("../../interop/etcdfile/testdata/stopped")), os.Rename(dir+"/member/wal", wal)); err != nil {
		t.Fatal(err)
	}
	want := dir + "/member/wal with a symbolic link to that directory. If the log is lost, restore " + etcdfile.Database(dir) +
		" with --skip-hash-check; if that etcd was killed, its last writes are missing then"
	if _, _, err := ReadBackup(config.Backup{Path: dir}); !errors.Is(err, etcdfile.ErrNoLog) || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("%v, want …%s", err, want)
	}
	if err := os.Symlink(wal, dir+"/member/wal"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := ReadBackup(config.Backup{Path: dir}); err != nil {
		t.Errorf("with the link: %v", err)
	}
}

// TestDamagedBackup: a damaged backup has nothing to do with a member, whatever its name is. The error says that
// another backup is needed.
func TestDamagedBackup(t *testing.T) {
	var whole bytes.Buffer
	if err := apply.WriteBackup(&whole, apply.NewStore(state.New(1), nil, 1)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"monday.snap", "monday", filepath.Base(snapshot.Name("", 0, 0))} {
		for _, at := range []int{20, whole.Len() / 2} { // in the header, and in a frame
			damaged := bytes.Clone(whole.Bytes())
			damaged[at] ^= 1
			file := writeFile(t, filepath.Join(t.TempDir(), name), damaged)
			_, _, err := ReadBackup(config.Backup{Path: file})
			if err == nil || !strings.Contains(err.Error(), "backup "+file+" is damaged at offset ") || !strings.HasSuffix(err.Error(), "; use another backup") {
				t.Errorf("byte %d of %s is damaged: %v", at, name, err)
			}
		}
	}
}

// TestZooKeeperFilesBesideOkapi: reading a dataDir names the data that okapi has in it.
func TestZooKeeperFilesBesideOkapi(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.CopyFS(dir, os.DirFS("../../interop/zkfile/testdata")), os.Mkdir(dir+"/okapi", 0o700)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{false, true} {
		_, notes, err := ReadBackup(config.Backup{Path: dir})
		if err != nil || strings.Contains(strings.Join(notes, " "), dir+"/okapi") != want {
			t.Errorf("with okapi's data %t: %q, %v", want, notes, err)
		}
		if err := os.WriteFile(filepath.Join(dir, "okapi", cluster.IdentityFile), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
