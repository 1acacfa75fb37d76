package boot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

func TestOldCopyInDataDir(t *testing.T) {
	t.Parallel()
	dir, logs, away := t.TempDir(), t.TempDir(), t.TempDir()+"/okapi"
	wantFolder := func(want string) {
		t.Helper()
		if got := config.FindDataFolder(dir); got != want+"/okapi" {
			t.Errorf("data in %s, want %s/okapi", got, want)
		}
	}
	must(t, runZoo(dir, logs, nil), os.CopyFS(dir+"/okapi", os.DirFS(logs+"/okapi")), runZoo(dir, logs, nil))
	wantFolder(logs)
	must(t, os.Rename(logs+"/okapi", away))
	wantFolder(logs)
	if err := runZoo(dir, "", nil); !strings.Contains(fmt.Sprint(err), "old copy") {
		t.Errorf("%v, want a refusal of the old copy", err)
	}
	must(t, os.RemoveAll(dir+"/okapi"), os.Rename(away, dir+"/okapi"))
	wantFolder(dir)
	must(t, runZoo(dir, "", nil), os.RemoveAll(dir+"/okapi"), runZoo(dir, "", nil))
}

func TestUnmountedDataLogDir(t *testing.T) {
	t.Parallel()
	dir, logs, away := t.TempDir(), t.TempDir(), t.TempDir()+"/okapi"
	if err := runZoo(dir, logs, ErrIsUnused); !errors.Is(err, ErrIsUnused) { // Discarded data are not missing.
		t.Fatal(err)
	}
	must(t, runZoo(dir, logs, nil), os.Rename(logs+"/okapi", away))
	for range 2 {
		if err := runZoo(dir, logs, nil); !strings.Contains(fmt.Sprint(err), "mount the disk") {
			t.Fatalf("%v, want a refusal to bootstrap", err)
		}
	}
	cfg, err := loadZoo(dir, logs)
	check := preflight{cfg: cfg}
	if check.directory(); !strings.Contains(fmt.Sprint(check.found), "mount the disk") {
		t.Errorf("the check finds %v, want a refusal", check.found)
	}
	must(t, err, Restore(cfg, config.Backup{Path: away}, io.Discard), runZoo(dir, logs, nil))
	must(t, os.RemoveAll(logs+"/okapi"), os.Remove(dir+"/okapi.location"), runZoo(dir, logs, nil))
}

// As ZooKeeper does, okapi creates a missing dataDir. Only its note there shows that dataLogDir has changed.
func TestChangedDataLogDirWithNewDataDir(t *testing.T) {
	t.Parallel()
	dir, logs := t.TempDir()+"/new/zookeeper", t.TempDir()
	must(t, runZoo(dir, logs, nil))
	if err := runZoo(dir, t.TempDir(), nil); !strings.Contains(fmt.Sprint(err), "okapi's data are in "+logs) {
		t.Errorf("%v, want a refusal that names %s", err, logs)
	}
}

func TestLocationKeepsItsFormat(t *testing.T) {
	t.Parallel()
	dir, logs := t.TempDir(), t.TempDir()
	must(t, runZoo(dir, logs, nil))
	if got, want := string(readFile(t, dir+"/okapi.location")), dir+"\n"+logs+"/okapi\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestRestoreIntoNewDataLogDir(t *testing.T) {
	t.Parallel()
	for _, startsFirst := range []bool{false, true} {
		dir, logs, away := t.TempDir(), t.TempDir(), t.TempDir()+"/okapi"
		must(t, runZoo(dir, "", nil), os.Rename(dir+"/okapi", away))
		cfg, err := loadZoo(dir, logs)
		must(t, err)
		if config.RefuseBootstrap(&cfg) == nil || startsFirst && runZoo(dir, logs, nil) == nil {
			t.Fatal("the server may bootstrap, want a refusal")
		}
		must(t, Restore(cfg, config.Backup{Path: away}, io.Discard), runZoo(dir, logs, nil))
	}
}

func TestRestoredDataAreNoOldCopy(t *testing.T) {
	t.Parallel()
	for _, hasZooFile := range []bool{true, false} {
		dir, logs, old := t.TempDir(), t.TempDir(), t.TempDir()
		must(t, runZoo(dir, "", nil), os.Rename(dir+"/okapi", old+"/okapi"))
		cfg, err := loadZoo(dir, "")
		if !hasZooFile {
			cfg = load(t, "data-dir="+dir+"/okapi")
		}
		must(t, err, Restore(cfg, config.Backup{Path: old + "/okapi"}, io.Discard))
		if _, notes, err := ReadBackup(config.Backup{Path: dir}); err != nil || len(notes) > 0 {
			t.Errorf("%q, %v, want no warning", notes, err)
		}
		must(t, os.Rename(dir+"/okapi", logs+"/okapi"))
		if _, err := loadZoo(dir, old); !strings.Contains(fmt.Sprint(err), "old copy") {
			t.Errorf("%v, want a refusal of the data from before the restore", err)
		}
		must(t, runZoo(dir, logs, nil))
	}
}

func TestOldCopyInRenamedDataDir(t *testing.T) {
	t.Parallel()
	for logs, want := range map[string]bool{"": false, t.TempDir(): true} {
		dir, renamed := t.TempDir(), t.TempDir()+"/old"
		writeFile(t, dir+"/myid", []byte("1"))
		must(t, runZoo(dir, logs, nil))
		if want {
			must(t, os.CopyFS(dir+"/okapi", os.DirFS(logs+"/okapi")))
		}
		must(t, runZoo(dir, logs, nil), os.Rename(dir, renamed))
		if _, notes, err := ReadBackup(config.Backup{Path: renamed}); err != nil || strings.Contains(fmt.Sprint(notes), "old copy") != want {
			t.Errorf("%q, %v, want a warning: %t", notes, err, want)
		}
	}
}

func TestSecondImport(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must(t, runZoo(dir, "", nil), os.RemoveAll(dir+"/okapi"), os.CopyFS(dir+"/version-2", os.DirFS("../../interop/zkfile/testdata/version-2")))
	if _, err := loadZoo(dir, ""); !strings.Contains(fmt.Sprint(err), "--import=BACKUP") {
		t.Errorf("%v, want the advice to restore a backup", err)
	}
	if _, notes, err := ReadBackup(config.Backup{Path: dir, InPlace: true}); err != nil || !strings.Contains(fmt.Sprint(notes), "may lack later writes") {
		t.Errorf("%q, %v, want a warning", notes, err)
	}
}

// runZoo starts a standalone server without its ports, and ends it with reason.
func runZoo(dir, logDir string, reason error) error {
	cfg, err := loadZoo(dir, logDir)
	if err != nil {
		return err
	}
	return runConfig(cfg, reason)
}

func runConfig(cfg config.Config, reason error) error {
	m := startingMember{Member: Member{Config: cfg, Log: slog.New(slog.DiscardHandler), Clock: clock.Real{}}}
	m.Directory = cluster.Directory{FS: vfs.OS(), Path: cfg.DataDir}
	ctx := context.Background()
	err := m.runSteps(ctx, m.prepareDirectory, func() error { return m.findIdentity(ctx) }, m.makeDirectory, m.openDisk, func() error { return reason })
	return m.End(err)
}

func loadZoo(dir, logDir string) (config.Config, error) {
	return config.LoadZooKeeper(dir+"/zoo.cfg", nil, func(name string) ([]byte, error) {
		if name != dir+"/zoo.cfg" {
			return os.ReadFile(name)
		}
		return []byte("dataDir=" + dir + "\nclientPort=2181\ndataLogDir=" + logDir + "\n"), nil
	})
}
