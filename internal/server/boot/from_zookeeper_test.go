package boot

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// TestZooKeeperRunsAgain: a member whose data were imported does not start if the ZooKeeper has written since. The
// folders may move together, and the files of the ZooKeeper may be removed.
func TestZooKeeperRunsAgain(t *testing.T) {
	t.Parallel()
	top := t.TempDir()
	dir, logs := top+"/data", top+"/logs"
	err := errors.Join(os.CopyFS(dir, os.DirFS("../../interop/zkfile/testdata")), os.MkdirAll(logs+"/version-2", 0o700))
	for _, name := range []string{"log.1", "log.1a"} {
		err = errors.Join(err, os.Rename(dir+"/version-2/"+name, logs+"/version-2/"+name))
	}
	if err != nil {
		t.Fatal(err)
	}
	cfg := load(t, "data-dir="+logs+"/okapi", "listen-zookeeper="+freeAddress(t), "listen-client-urls=")
	if err := Restore(cfg, config.Backup{Path: dir, ZooKeeperLogDir: logs, InPlace: true}, io.Discard); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(top, top+".moved"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(top + ".moved") }) // A folder that is left does no harm.
	dir, logs = top+".moved/data", top+".moved/logs"
	m := startingMember{Member: Member{Directory: cluster.Directory{Path: logs + "/okapi"}}}
	newLog, election := logs+"/version-2/log.35", dir+"/version-2/snapshot.200000000"
	old, err := os.ReadFile(logs + "/version-2/log.1a")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, file string
		content    []byte
		want       string
	}{
		{"nothing has changed", filepath.Join(dir, "other"), nil, ""},
		{"a start without writes", election, old, ""},
		{"a log that was only begun", newLog, old[:16], ""},
		{"a new log", newLog, old, "to go on with those of okapi, move version-2 out of " + dir + " and " + logs + "; to go on with those of the ZooKeeper, move " + logs + "/okapi"},
	} {
		if err := os.WriteFile(c.file, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := m.requireZooKeeperUnchanged(); (err != nil) != (c.want != "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
	check := preflight{cfg: config.Config{DataDir: m.Directory.Path}}
	if check.directory(); !strings.Contains(fmt.Sprint(check.found), "has run again") {
		t.Errorf("the check of a start finds %v", check.found)
	}
	if err := errors.Join(os.RemoveAll(logs+"/version-2"), os.RemoveAll(dir+"/version-2")); err != nil {
		t.Fatal(err)
	}
	if err := m.requireZooKeeperUnchanged(); err != nil {
		t.Errorf("the files of the ZooKeeper were removed: %v", err)
	}
}

// TestZooKeeperRunsAfterBackup: a server of a zoo.cfg began with a backup. It does not start if a ZooKeeper has written
// to the dataDir since. What was there before the backup was restored does not matter.
func TestZooKeeperRunsAfterBackup(t *testing.T) {
	t.Parallel()
	dir, backup := t.TempDir(), t.TempDir()
	zooFile := filepath.Join(dir, "zoo.cfg")
	err := errors.Join(os.CopyFS(dir, os.DirFS("../../interop/zkfile/testdata")), os.CopyFS(backup, os.DirFS("../../interop/zkfile/testdata")), os.Remove(backup+"/version-2/log.1a"),
		os.WriteFile(zooFile, []byte("dataDir="+dir+"\nclientPort=2181\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	cfg, from, err := config.ImportZooKeeper(zooFile, backup, nil, os.ReadFile)
	if err != nil {
		t.Fatal(err)
	}
	if err := Restore(cfg, from, io.Discard); err != nil {
		t.Fatal(err)
	}
	m := startingMember{Member: Member{Directory: cluster.Directory{Path: dir + "/okapi"}}}
	if err := m.requireZooKeeperUnchanged(); err != nil {
		t.Errorf("no ZooKeeper has run: %v", err)
	}
	old, err := os.ReadFile(dir + "/version-2/log.1a")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir+"/version-2/log.35", old, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := m.requireZooKeeperUnchanged(); err == nil || !strings.Contains(err.Error(), "has run again") {
		t.Errorf("a ZooKeeper has written since: %v", err)
	}
}

// TestZooKeeperRunsBesideNewMember: a server of a zoo.cfg that began without data does not start either if a ZooKeeper
// has written to the dataDir since.
func TestZooKeeperRunsBesideNewMember(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	zooFile := filepath.Join(dir, "zoo.cfg")
	if err := os.WriteFile(zooFile, []byte("dataDir="+dir+"\nclientPort=2181\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.LoadZooKeeper(zooFile, nil, os.ReadFile)
	if err != nil {
		t.Fatal(err)
	}
	m := startingMember{Member: Member{Config: cfg, Directory: cluster.Directory{FS: vfs.OS(), Path: dir + "/okapi"}, Identity: newIdentity(cfg, 2, 3)}}
	if err := errors.Join(m.makeDirectory(), m.lock.Close(), m.requireZooKeeperUnchanged()); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS("../../interop/zkfile/testdata")); err != nil {
		t.Fatal(err)
	}
	if err := m.requireZooKeeperUnchanged(); err == nil || !strings.Contains(err.Error(), "has run again") {
		t.Errorf("a ZooKeeper has written since: %v", err)
	}
}

// TestImportWithoutNote: an import fails because it cannot write down what it has imported, as on a full disk. Then
// there are no data that could be used without that file, and the import can be repeated.
func TestImportWithoutNote(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	inTheWay := filepath.Join(dir, "okapi", cluster.ImportedFile)
	if err := errors.Join(os.CopyFS(dir, os.DirFS("../../interop/zkfile/testdata")), os.MkdirAll(inTheWay, 0o700)); err != nil {
		t.Fatal(err)
	}
	cfg, from := load(t, "data-dir="+dir+"/okapi", "listen-zookeeper="+freeAddress(t), "listen-client-urls="), config.Backup{Path: dir, InPlace: true}
	if err := Restore(cfg, from, io.Discard); err == nil {
		t.Fatal("the import does not report that it could not write the file")
	}
	if err := os.Remove(inTheWay); err != nil {
		t.Fatal(err)
	}
	if err := Restore(cfg, from, io.Discard); err != nil {
		t.Errorf("the import cannot be repeated: %v", err)
	}
}

// ZooKeeper's old files must not be served because its dataLogDir is not mounted, or has changed after the import.
func TestChangedDataLogDir(t *testing.T) {
	t.Parallel()
	dir, logs := t.TempDir(), t.TempDir()
	err := errors.Join(os.CopyFS(dir, os.DirFS("../../interop/zkfile/testdata")), os.Mkdir(logs+"/version-2", 0o700),
		os.Rename(dir+"/version-2/log.1", logs+"/version-2/log.1"), os.Rename(dir+"/version-2/log.1a", logs+"/version-2/log.1a"))
	if err != nil {
		t.Fatal(err)
	}
	start := func(logDir, want string) {
		t.Helper()
		cfg, from, err := config.ImportZooKeeper("zoo.cfg", dir, nil, func(name string) ([]byte, error) {
			if name != "zoo.cfg" {
				return nil, os.ErrNotExist
			}
			return []byte("dataDir=" + dir + "\nclientPort=2181\ndataLogDir=" + logDir + "\n"), nil
		})
		if cfg.ListenZooKeeper = []string{freeAddress(t)}; err == nil && from.InPlace {
			err = Restore(cfg, from, io.Discard)
		}
		m := startingMember{Member: Member{Config: cfg, Directory: cluster.Directory{FS: vfs.OS(), Path: cfg.DataDir}}}
		if m.Log = slog.New(slog.DiscardHandler); err == nil {
			err = m.prepareDirectory()
		}
		if m.lock != nil {
			err = errors.Join(err, m.lock.Close())
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("dataLogDir=%s: %v, want %q", logDir, err, want)
		}
	}
	other := t.TempDir()
	start("", "has no transaction log")
	start(other, "has no transaction log")
	start(logs, "<nil>")
	start("", "okapi's data are in "+logs)
	servertest.Must(t, os.CopyFS(other+"/okapi", os.DirFS(logs+"/okapi")))
	start(other, "may be an old copy")
	servertest.Must(t, os.RemoveAll(logs+"/okapi"))
	start("", "mount its disk")
	start(other, "<nil>")
	servertest.Must(t, os.Rename(other+"/okapi", dir+"/okapi"))
	start("", "<nil>")
	servertest.Must(t, os.CopyFS(other+"/okapi", os.DirFS(dir+"/okapi")))
	start(other, "may be an old copy")
	servertest.Must(t, os.RemoveAll(dir+"/okapi"))
	servertest.Must(t, os.Link(logs+"/version-2/log.1a", logs+"/version-2/log.35"))
	start(other, "has run again")
}

// A backup with a higher zxid than the ZooKeeper's must not hide its later writes.
func TestZooKeeperRunsAfterNewerBackup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg, err := loadZoo(dir, "")
	m := startingMember{Member: Member{Directory: cluster.Directory{FS: vfs.OS(), Path: t.TempDir()}}}
	must(t, err, noteReplaced(m.Directory, cfg, config.Backup{}, 0x1000), os.CopyFS(dir, os.DirFS("../../interop/zkfile/testdata")))
	if err, got := m.requireZooKeeperUnchanged(), m.ImportedData().Zxid; err == nil || got != "zxid 0x1000" {
		t.Errorf("%v with %s, want a refusal with zxid 0x1000", err, got)
	}
}
