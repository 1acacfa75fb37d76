package cli

import (
	"bytes"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// backupOf writes the backup of a member after some commands.
func backupOf(t *testing.T, commands ...command.Command) string {
	t.Helper()
	m := state.New(1)
	commands = append([]command.Command{&command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk", TreeHistory: 600_000, ExtendedTypes: true}}}, commands...)
	for i, c := range commands {
		var out state.Output
		m.Apply(&state.Entry{Index: uint64(i + 1), Term: 1, Batch: command.Batch{Time: 1_700_000_000_000, Proposals: []command.Proposal{{Command: c}}}}, &out, nil)
		if r := out.Results[0]; r.Code != state.OK {
			t.Fatalf("%T%+v: %v %s", c, c, r.Code, r.Detail)
		}
	}
	var file bytes.Buffer
	if err := apply.WriteBackup(&file, apply.NewStore(m, nil, 1)); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "monday.snap")
	if err := os.WriteFile(name, file.Bytes(), 0o400); err != nil {
		t.Fatal(err)
	}
	return name
}

// okapi runs a command line with the function that really opens backups.
func okapi(args ...string) (out, errs string) {
	var o, e bytes.Buffer
	Main(args, &o, &e, Program{Build: telemetry.Build{Version: "1.2.3"}, OpenBackup: server.OpenBackup})
	return o.String(), e.String()
}

// TestLookIntoBackup: reading a backup needs no server and no login, whatever users and access lists it has.
func TestLookIntoBackup(t *testing.T) {
	closed := []command.ACL{{Perms: command.PermRead, Scheme: "digest", ID: "ann:hash"}}
	name := backupOf(t,
		&command.Create{Path: "/app", Data: []byte("v1"), ACL: closed, TTL: command.NoTTL}, &command.SetData{Path: "/app", Data: []byte("v2"), Version: -1},
		&command.Put{Key: "foo", Value: []byte("bar")},
		&command.ChangeUser{Action: command.AddUser, Name: "root", PasswordHash: "hash"}, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"},
		&command.SetAuth{Enabled: true, TokenKey: [command.TokenKeySize]byte{1}},
	)
	for _, c := range []struct{ args, out, errs string }{
		{"get /app", "v2", ""},
		{"get key:foo", "bar", ""},
		{"ls -o jsonl", `{"name":"/app","kind":"persistent"`, ""},
		{"get /gone", "", "okapi: /gone does not exist\n"},
	} {
		out, errs := okapi(append(strings.Fields(c.args), "--from", name)...)
		if !strings.HasPrefix(out, c.out) || errs != c.errs {
			t.Errorf("okapi %s: %q and %q, want %q and %q", c.args, out, errs, c.out, c.errs)
		}
	}
	if _, errs := okapi("get", "/app", "--from", t.TempDir()); !strings.Contains(errs, "cannot be read") {
		t.Errorf("an empty folder is no backup: %q", errs)
	}
}

// A format without znodes, or without plain keys, is no reason to remove those of the cluster.
func TestRestoreOfAbsentKeySpace(t *testing.T) {
	acl := []command.ACL{{Perms: command.PermRead, Scheme: "world", ID: "anyone"}}
	data := backupOf(t, &command.Create{Path: "/mine", ACL: acl, TTL: command.NoTTL}, &command.Put{Key: "/mine"})
	handler, _, err := Program{OpenBackup: server.OpenBackup}.openBackup(tool.Backup{Name: data})
	if err != nil {
		t.Fatal(err)
	}
	member := httptest.NewServer(handler)
	defer member.Close()
	exported := filepath.Join(t.TempDir(), "etcd.db")
	if err := boot.ExportEtcd(config.Backup{Path: data}, exported, io.Discard); err != nil {
		t.Fatal(err)
	}
	withoutLogs := t.TempDir() // the dataDir of a ZooKeeper that has taken only its first snapshot
	if _, _, err := zkfile.Write(withoutLogs, state.New(1).View()); err != nil {
		t.Fatal(err)
	}
	const etcd, zooKeeper = "../interop/etcdfile/testdata/", "../interop/zkfile/testdata"
	lateServer := t.TempDir() // the same, if the ensemble had a leader before that server started
	if err := boot.Export(config.Backup{Path: backupOf(t)}, lateServer, io.Discard); err != nil {
		t.Fatal(err)
	}
	emptyTree, _ := filepath.Glob(filepath.Join(lateServer, "version-2", "snapshot.*"))
	dataDir, logDir := copyFiles(t, zooKeeper, "snapshot.*"), copyFiles(t, zooKeeper, "log.*")
	for _, c := range []struct{ name, from, want string }{
		{"/", lateServer, "no znodes to restore"},
		{"/", emptyTree[0], "no znodes to restore"},
		{"/", dataDir + "," + t.TempDir(), "has no log in version-2"},
		{"/", dataDir + "," + copyFiles(t, zooKeeper, "none"), "has no log in version-2"},
		{"/", dataDir, "writes after the snapshot are missing"},
		{"/", dataDir + "," + logDir, "replayed 27 transactions"},
		{"/", dataDir + "/version-2," + logDir + "/version-2", "replayed 27 transactions"},
		{"/", etcd + "older.db", "no znodes to restore"},
		{"/", withoutLogs, "no znodes to restore"},
		{"/", exported, "no znodes to restore"},
		{"/", etcd + "stopped", "no znodes to restore"},
		{"key:", zooKeeper, "is not in"},
		{"key:/", zooKeeper, "is not in"},
		{"key:", etcd + "older.db", "/mine"},
		{"/", zooKeeper, "/1/ttl"},
		{"/", backupOf(t), "/mine"},
	} {
		out, errs := okapi("restore", "-r", c.name, "--dry-run", "--from", c.from, "--endpoints", member.URL)
		if !strings.Contains(out+errs, c.want) {
			t.Errorf("restore %s from %s: %q and %q, want %q", c.name, c.from, out, errs, c.want)
		}
	}
}

// copyFiles returns a new directory of a ZooKeeper, with those files of another one that match a pattern.
func copyFiles(t *testing.T, from, pattern string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	names, _ := filepath.Glob(filepath.Join(to, "version-2", "*"))
	for _, name := range names {
		if keeps, _ := filepath.Match(pattern, filepath.Base(name)); !keeps {
			if err := os.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	return to
}
