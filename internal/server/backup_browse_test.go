package server

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Opening the data directory of a member as a backup changes nothing there, although a start would.
func TestOpenBackupWritesNothing(t *testing.T) {
	dir := t.TempDir() + "/data"
	if err := boot.Restore(load(t, "data-dir="+dir), config.Backup{Path: snapshotOf(t, "a", "b")}, io.Discard); err != nil {
		t.Fatal(err)
	}
	before := filesIn(t, dir)
	for range 2 { // The lock was released.
		o, _, err := OpenBackup(config.Backup{Path: dir})
		if err != nil {
			t.Fatal(err)
		}
		o.Data.Read(func(v state.View) {
			if n := v.Count(); n.Keys != 2 {
				t.Errorf("%d keys are there, want 2", n.Keys)
			}
		})
	}
	if diff := cmp.Diff(before, filesIn(t, dir)); diff != "" {
		t.Errorf("the directory has changed:\n%s", diff)
	}
}

// TestOpenBackups: an etcd's database needs no hash for reading. A backup shows its data and refuses all changes. A
// member that runs is named as the reason why its data cannot be opened.
func TestOpenBackups(t *testing.T) {
	o, notes, err := OpenBackup(config.Backup{Path: etcdfile.Database("../interop/etcdfile/testdata/stopped")})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"etcd's snapshots have no znodes and no sessions", "if the file is from the data directory of an etcd that was killed, the last writes are missing: they were only in etcd's log",
	}
	if diff := cmp.Diff(want, notes); diff != "" {
		t.Errorf("notes (-want +got):\n%s", diff)
	}
	_, proposed := o.Data.Propose(t.Context(), command.Caller{}, &command.Put{Key: "a"})
	_, changed := o.Cluster.ChangeMembers(t.Context(), command.Caller{}, nil)
	_, saved := o.Cluster.Save(t.Context(), command.Caller{})
	_, kept := o.Leases.KeepAlive(t.Context(), command.Caller{}, []int64{1})
	_, left := o.Leases.TimesLeft(t.Context(), []int64{1})
	for what, err := range map[string]error{"a write": proposed, "a change of members": changed, "a backup": saved, "a lease": kept, "the time of a lease": left, "a leader": o.Cluster.MoveLeader(t.Context(), 1)} {
		if !errors.Is(err, errBackup) {
			t.Errorf("%s: %v", what, err)
		}
	}
	dir := t.TempDir() + "/data"
	if err := boot.Restore(load(t, "data-dir="+dir, "name=n1"), config.Backup{Path: snapshotOf(t, "a")}, io.Discard); err != nil {
		t.Fatal(err)
	}
	if o, _, err = OpenBackup(config.Backup{Path: dir}); err != nil {
		t.Fatal(err)
	}
	if all := o.Cluster.Describe(); len(all.Members) != 1 || all.Members[0].Name != "n1" || all.Level != command.LevelFirst {
		t.Errorf("its members are %+v", all)
	}
	lock, err := cluster.Directory{FS: vfs.OS(), Path: dir}.Lock()
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if _, _, err := OpenBackup(config.Backup{Path: dir}); !errors.Is(err, vfs.ErrLocked) || !strings.HasPrefix(err.Error(), "a member runs with these data") {
		t.Errorf("while its member runs: %v", err)
	}
}

// TestExport: the znodes of a member or a backup can be read again from the files for a ZooKeeper. The text says how to
// use them.
func TestExport(t *testing.T) {
	dir, backup := t.TempDir()+"/data", t.TempDir()+"/everything.backup"
	must(t, boot.Restore(load(t, "data-dir="+dir), config.Backup{Path: "../interop/zkfile/testdata/version-2/snapshot.0.gz"}, io.Discard))
	original, err := stateIn(dir)
	must(t, err)
	snapshots, err := filepath.Glob(dir + "/snap/*") // A backup has the format of a member's snapshots.
	if err != nil || len(snapshots) != 1 {
		t.Fatalf("%q, %v", snapshots, err)
	}
	must(t, os.Link(snapshots[0], backup))
	to := ""
	for _, from := range []string{dir, backup} {
		var out bytes.Buffer
		to = t.TempDir()
		must(t, boot.Export(config.Backup{Path: from}, to, &out))
		lines := strings.Split(out.String(), "\n")
		name, has, _ := strings.Cut(lines[0], " has ")
		m, _, err := boot.ReadBackup(config.Backup{Path: name})
		must(t, err)
		if got, want := m.View().Count().Nodes, original.View().Count().Nodes; got != want || want == 0 {
			t.Errorf("%s: the files have %d znodes, want %d", from, got, want)
		}
		if !strings.HasPrefix(name, to) || has != fmt.Sprintf("%d znodes and 0 sessions", original.View().Count().Nodes) || lines[1] != "start ZooKeeper with dataDir="+to+", or give each server of an ensemble a copy; it has znodes only, not the keys of etcd clients" {
			t.Errorf("%s: it prints\n%s", from, &out)
		}
	}
	for what, err := range map[string]error{
		"no member": boot.Export(config.Backup{Path: "none"}, t.TempDir(), io.Discard), "files of a ZooKeeper": boot.Export(config.Backup{Path: dir}, to, io.Discard), "a snapshot of etcd": boot.Export(config.Backup{Path: snapshotOf(t, "a")}, t.TempDir(), io.Discard),
	} {
		if err == nil {
			t.Errorf("%s: no error", what)
		}
	}
}

// TestExportLeasedZnodes: the count is that of the file, and a note says what is missing.
func TestExportLeasedZnodes(t *testing.T) {
	m := machineOf(t, &command.LeaseGrant{ID: 1, TTL: 9}, &command.Put{Key: "/zk/kept"},
		&command.Put{Key: "/zk/a", Lease: 1}, &command.Put{Key: "/zk/b", Lease: 1}, &command.Put{Key: "plain", Lease: 1})
	var file, out bytes.Buffer
	must(t, apply.WriteBackup(&file, apply.NewStore(m, nil, 1)))
	backup := t.TempDir() + "/everything.backup"
	must(t, os.WriteFile(backup, file.Bytes(), 0o600))
	must(t, boot.Export(config.Backup{Path: backup}, t.TempDir(), &out))
	name, _, _ := strings.Cut(out.String(), " has ")
	exported, _, err := boot.ReadBackup(config.Backup{Path: name})
	must(t, err)
	for _, want := range []string{fmt.Sprintf(" has %d znodes ", exported.View().Count().Nodes), "omits 2 znodes with an etcd lease"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("it prints\n%swant %q", &out, want)
		}
	}
}

// filesIn returns the content of all files below a folder.
func filesIn(t *testing.T, folder string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(folder, func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(name)
		all[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
