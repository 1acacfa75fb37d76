package boot

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

const zooKeeperFiles = "../../interop/zkfile/testdata"

// volumes are those of a container in which a ZooKeeper has run.
type volumes struct {
	*testing.T
	variable, data, logs string
}

func newVolumes(t *testing.T, variable string) volumes {
	top := t.TempDir()
	v := volumes{t, variable, top + "/data", top + "/datalog"}
	v.copyIn()
	return v
}

func (v volumes) copyIn() {
	for name, dir := range map[string]string{"log.1": v.logs, "log.1a": v.logs, "snapshot.0.gz": v.data, "snapshot.19.snappy": v.data} {
		v.write(dir, name, readFile(v.T, zooKeeperFiles+"/version-2/"+name))
	}
}

func (v volumes) write(dir, name string, content []byte) {
	must(v.T, os.MkdirAll(dir+"/version-2", 0o700), os.WriteFile(dir+"/version-2/"+name, content, 0o600))
}

func (v volumes) remove(dirs ...string) {
	for _, dir := range dirs {
		must(v.T, os.RemoveAll(dir+"/version-2"))
	}
}

func (v volumes) load() (config.Config, config.Backup) {
	cfg, left, err := config.LoadContainer(config.Container{Environment: []string{v.variable}, Host: "localhost", Folder: v.data, ReadFile: os.ReadFile})
	must(v.T, err)
	cfg.ListenZooKeeper = []string{"127.0.0.1:0"}
	return cfg, left
}

func (v volumes) importFrom(name string) error {
	cfg, left := v.load()
	from, err := config.ChooseImport(cfg, left, name)
	must(v.T, err)
	return Restore(cfg, from, io.Discard)
}

func (v volumes) wantStart(after, want string) {
	v.Helper()
	cfg, _ := v.load()
	if err := runConfig(cfg, nil); !strings.Contains(fmt.Sprint(err), want) {
		v.Fatalf("start after %s: %v, want %s", after, err, want)
	}
}

// However okapi's data began, a ZooKeeper that may have written blocks the start, and its old files never do.
func TestOneRuleForReplacedZooKeeper(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(volumes) error{
		"import": func(v volumes) error { return v.importFrom("") },
		"backup": func(v volumes) error { return v.importFrom(zooKeeperFiles) },
		"snapshot restore": func(v volumes) error {
			return Restore(load(v.T, "data-dir="+v.data+"/okapi"), config.Backup{Path: zooKeeperFiles}, io.Discard)
		},
		"earlier release": func(v volumes) error {
			return errors.Join(v.importFrom(""), os.WriteFile(v.data+"/okapi/"+cluster.ImportedFile, []byte("52\n..\n../../datalog\n"), 0o600))
		},
	} {
		for _, variable := range []string{"", "ZOO_MY_ID=1"} {
			t.Run(name+" "+variable, func(t *testing.T) {
				v := newVolumes(t, variable)
				must(t, begin(v))
				v.wantStart("the beginning", "<nil>")
				for _, dirs := range [][]string{{v.logs}, {v.data}, {v.data, v.logs}} {
					v.remove(dirs...)
					v.wantStart("removing old files", "<nil>")
					v.copyIn()
					v.wantStart("copying them back", "<nil>")
				}
				for _, trace := range []string{"snapshot.34", "currentEpoch"} {
					v.remove(v.logs)
					v.write(v.data, trace, []byte("2"))
					v.wantStart("a new "+trace+" with the log unmounted", "has run again")
					v.copyIn()
					v.wantStart("mounting a log without new writes", "<nil>")
					v.remove(v.logs)
					v.wantStart("removing that log", "<nil>")
				}
				v.write(v.logs, "log.35", readFile(t, zooKeeperFiles+"/version-2/log.1a"))
				v.wantStart("a write", "has run again")
				v.remove(v.data, v.logs)
				v.wantStart("following the advice", "<nil>")
			})
		}
	}
}

func TestRollbackOfContainerThatBeganEmpty(t *testing.T) {
	t.Parallel()
	v := newVolumes(t, "")
	v.remove(v.data, v.logs)
	v.wantStart("nothing", "<nil>")
	v.copyIn()
	v.wantStart("a rollback", "has run again")
	cfg, left := v.load()
	if _, err := config.ChooseImport(cfg, left, ""); !strings.Contains(fmt.Sprint(err), "rename this directory") {
		t.Errorf("--import: %v, want the advice to rename okapi's directory", err)
	}
}

// A ZooKeeper that begins again from older data writes zxids that okapi has imported.
func TestZooKeeperReusesZxids(t *testing.T) {
	t.Parallel()
	v := newVolumes(t, "")
	must(t, os.Remove(v.logs+"/version-2/log.1a"), v.importFrom(""))
	v.write(v.logs, "log.1", readFile(t, zooKeeperFiles+"/version-2/log.1a"))
	v.wantStart("later writes", "has run again")
}

func TestImportByAnyDirectory(t *testing.T) {
	t.Parallel()
	v := newVolumes(t, "")
	cfg, left := v.load()
	for _, name := range []string{v.data, v.data + "/version-2/", v.logs, v.logs + "/version-2"} {
		if got, err := config.ChooseImport(cfg, left, name); err != nil || !got.InPlace || got.ZooKeeperLogDir != v.logs {
			t.Errorf("--import=%s: %+v, %v, want %+v", name, got, err, left)
		}
	}
}

func TestZooKeeperRunsBeforeFirstStart(t *testing.T) {
	t.Parallel()
	for _, inside := range []string{"", "/version-2"} {
		v := newVolumes(t, "")
		must(t, Restore(load(t, "data-dir="+v.data+"/okapi"), config.Backup{Path: v.data + inside, ZooKeeperLogDir: v.logs + inside}, io.Discard))
		v.write(v.logs, "log.35", readFile(t, zooKeeperFiles+"/version-2/log.1a"))
		v.wantStart("a write", "has run again")
	}
}

func TestRestoreOfEmptySnapshotNeedsLog(t *testing.T) {
	t.Parallel()
	v := newVolumes(t, "")
	must(t, os.Remove(v.data+"/version-2/snapshot.19.snappy"))
	if err := Restore(load(t, "data-dir="+t.TempDir()), config.Backup{Path: v.data}, io.Discard); !strings.Contains(fmt.Sprint(err), "--zookeeper-log-dir") {
		t.Errorf("without the log: %v", err)
	}
	must(t, Restore(load(t, "data-dir="+t.TempDir()), config.Backup{Path: v.data, ZooKeeperLogDir: v.logs}, io.Discard))
}

func TestLogIsMountedAfterTheFirstNote(t *testing.T) {
	t.Parallel()
	v := newVolumes(t, "")
	v.remove(v.logs)
	must(t, v.importFrom(zooKeeperFiles))
	v.copyIn()
	v.wantStart("mounting the old log", "<nil>")
	v.write(v.data, "snapshot.34", nil)
	v.wantStart("a run without a write", "<nil>")
}

func TestObserverMayWriteBesideOkapi(t *testing.T) {
	t.Parallel()
	v := newVolumes(t, "")
	v.remove(v.data, v.logs)
	v.wantStart("nothing", "<nil>")
	v.copyIn()
	cfg, _ := v.load()
	cfg.ListenZooKeeperObservers = "127.0.0.1:0"
	if err := runConfig(cfg, nil); !strings.Contains(fmt.Sprint(err), "has run again") {
		t.Errorf("writes from before the observer: %v, want a refusal", err)
	}
	v.remove(v.data, v.logs)
	must(t, runConfig(cfg, nil))
	v.copyIn()
	must(t, runConfig(cfg, nil))
	v.wantStart("the end of the observer", "<nil>")
}

// A running ZooKeeper appends to the log of which a rehearsal has imported a copy.
func TestZooKeeperAppendsToImportedLog(t *testing.T) {
	t.Parallel()
	v := newVolumes(t, "")
	whole := strings.TrimRight(string(readFile(t, zooKeeperFiles+"/version-2/log.1a")), "\x00")
	v.write(v.logs, "log.1a", []byte(whole[:len(whole)/2]))
	must(t, v.importFrom(""))
	v.wantStart("the rehearsal", "<nil>")
	v.copyIn()
	v.wantStart("copying the final log", "has run again")
	v.write(v.logs, "log.35", nil)
	v.wantStart("a further, empty log", "has run again")
}

func TestImportAfterKillDuringTheNote(t *testing.T) {
	t.Parallel()
	v := newVolumes(t, "")
	must(t, os.Mkdir(v.data+"/okapi", 0o700), os.WriteFile(v.data+"/okapi/"+cluster.ImportedFile+".ABC.part", []byte("5"), 0o600))
	must(t, v.importFrom(""))
	v.wantStart("the second import", "<nil>")
}
