package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

func sum(content []byte) [sha256.Size]byte { return sha256.Sum256(content) }

// attempt is a start of okapi that must be refused, with the expected messages.
type attempt struct {
	name string
	// prepare breaks something. dir is the data directory, a copy of one that was in use.
	prepare func(t *testing.T, dir string)
	// flags come after those of the member, and so replace them.
	flags []string
	// alone leaves out the member's own flags.
	alone bool
	env   []string
	// want has, for each line in order, words that it must have, separated by " ... ".
	want []string
	// uid is the user to run it as, if it is not the current one.
	uid uint32
}

// nobody is a user without rights.
const nobody = 65534

// TestRefusals starts okapi in every way that it must not accept. It must end with status 1 and print one line for each
// problem, which says what is wrong and what to do. Nothing on disk may change.
func TestRefusals(t *testing.T) {
	used := harness.NewCluster(t, tools, 1)
	used.Start()
	m := used.Members[0]
	put(t, dialEtcd(t, m), "k", "v")
	if _, err := dialZooKeeper(t, m).Create("/n", []byte("v"), 0, nil); err == nil {
		t.Fatal("a znode without access list was created")
	}
	m.Terminate()
	attempts := slices.Concat(wrongFlags(t, m), wrongDirectories(), lostFiles(), wrongRights())
	for _, a := range attempts {
		t.Run(a.name, func(t *testing.T) { a.run(t, m) })
	}
	used.Start()
	if got := get(t, dialEtcd(t, m), "k"); got != "v" {
		t.Errorf("after all attempts the key holds %q", got)
	}
}

func wrongFlags(t *testing.T, m *harness.Member) []attempt {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { taken.Close() })
	address := taken.Addr().String()
	file := filepath.Join(t.TempDir(), "okapi.yaml")
	if err := os.WriteFile(file, []byte("nmae: n1\nlog-level: warn\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	pem := filepath.Join(t.TempDir(), "x.pem")
	if err := os.WriteFile(pem, []byte("no certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	secure := "https://" + m.Peer
	fresh := func(t *testing.T, dir string) { remove(t, dir) }
	return []attempt{
		{name: "unknown flag", alone: true, flags: []string{"serve", "--nmae=n1"}, want: []string{"unknown flag: --nmae ... see okapi serve --help"}},
		{name: "unknown command", alone: true, flags: []string{"srve"}, want: []string{`unknown command "srve"`}},
		{name: "argument", flags: []string{"now"}, want: []string{`takes no arguments, but got "now" ... --help`}},
		{
			name:  "all bad values at once",
			flags: []string{"--log-level=loud", "--max-txn-ops=many", "--heartbeat-interval=x", "--listen-zookeeper=2181", "--tree-history=ten"},
			want: []string{
				`--heartbeat-interval: "x": want a whole number of milliseconds`, `--tree-history: "ten": want a duration`, `--max-txn-ops: "many": want a whole number`,
				`--log-level: "loud": want one of debug, info`, `--listen-zookeeper: "2181": want an address of this machine`,
			},
		},
		{name: "environment", env: []string{"OKAPI_MAX_TXN_OPS=many"}, want: []string{`OKAPI_MAX_TXN_OPS: "many": want a whole number`}},
		{name: "unknown setting in the file", flags: []string{"--config-file", file}, want: []string{file + `: unknown setting "nmae": remove it or correct its name (did you mean name?)`}},
		{name: "no such file", flags: []string{"--config-file", file + "x"}, want: []string{"--config-file: open " + file + "x ... name a file that this user can read"}},
		{name: "cluster without this member", prepare: fresh, flags: []string{"--initial-cluster", "n2=http://" + address}, want: []string{`--initial-cluster: does not name this member, "n1": add n1=`}},
		{name: "client port in use", prepare: fresh, flags: []string{"--listen-client-urls", "http://" + address}, want: []string{"--listen-client-urls: " + address + " cannot be opened: stop the program that uses the port, or choose another port"}},
		{name: "ZooKeeper port in use", prepare: fresh, flags: []string{"--listen-zookeeper", address}, want: []string{"--listen-zookeeper: " + address + " cannot be opened: stop"}},
		{name: "peer port in use", prepare: fresh, flags: []string{"--listen-peer-urls", "http://" + address}, want: []string{"--listen-peer-urls: " + address + " cannot be opened: stop"}},
		{
			name: "useless certificate", prepare: fresh,
			flags: []string{
				"--listen-peer-urls", secure, "--initial-advertise-peer-urls", secure, "--initial-cluster", "n1=" + secure,
				"--peer-cert-file", pem, "--peer-key-file", pem, "--peer-trusted-ca-file", pem,
			},
			want: []string{"--peer-cert-file " + pem + " and --peer-key-file " + pem + " cannot be used ... give a certificate and its key"},
		},
		{
			name: "useless certificate for clients", prepare: fresh,
			flags: []string{"--listen-client-urls", "https://" + m.Client, "--cert-file", pem, "--key-file", pem},
			want:  []string{"--cert-file " + pem + " and --key-file " + pem + " cannot be used ... give a certificate and its key"},
		},
		{name: "nothing to join", prepare: fresh, flags: []string{"--initial-cluster-state=existing"}, want: []string{"is empty, and --initial-cluster names no other member to join: add the running members to it, or use --initial-cluster-state new"}},
	}
}

func wrongDirectories() []attempt {
	only := func(name string) func(t *testing.T, dir string) {
		return func(t *testing.T, dir string) {
			remove(t, dir)
			if err := os.MkdirAll(filepath.Join(dir, name, "data"), 0o700); err != nil {
				t.Fatal(err)
			}
		}
	}
	asFile := func(t *testing.T, dir string) {
		remove(t, dir)
		if err := os.WriteFile(dir, []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return []attempt{
		{name: "a file", prepare: asFile, want: []string{"DIR ... not a directory ... set --data-dir to a directory"}},
		{name: "etcd's", prepare: only("member"), want: []string{`DIR seems to be etcd's: it has "member"; choose a new --data-dir`}},
		{name: "ZooKeeper's", prepare: only("version-2"), want: []string{`DIR seems to be ZooKeeper's: it has "version-2"; choose`}},
		{name: "somebody's", prepare: only("photos"), want: []string{`DIR has files that are not okapi's, such as "photos": choose`}},
		{
			name: "newer format", prepare: edit("okapi.identity", "format 1\nmade-by "+version.Version, "format 2\nmade-by 7.8.9"),
			want: []string{"a newer okapi made the data directory DIR (format 2, ... use okapi 7.8.9 or later"},
		},
		{
			name: "damaged identity", prepare: edit("okapi.identity", "member ", "member_"),
			want: []string{"DIR/okapi.identity is damaged at offset 0: ... replace this member by a new one (okapi member replace); if this is the only member, copy its data to a new directory (okapi snapshot restore DIR --data-dir NEW)"},
		},
	}
}

func lostFiles() []attempt {
	drop := func(names ...string) func(t *testing.T, dir string) {
		return func(t *testing.T, dir string) {
			for _, name := range names {
				remove(t, filepath.Join(dir, name))
			}
		}
	}
	log := []string{"DIR has lost its log (no file in DIR/wal): restore the whole directory, or replace this member by a new one"}
	return []attempt{
		{name: "log", prepare: drop("wal"), want: log},
		{name: "log and snapshots", prepare: drop("wal", "snap"), want: log},
		{name: "segments", prepare: drop("wal/0000000000000001.wal"), want: log},
		{name: "snapshots", prepare: drop("snap"), want: []string{"DIR has lost its snapshots (no file in DIR/snap): restore"}},
		{name: "identity", prepare: drop("okapi.identity"), want: []string{`DIR holds "snap" and has lost its okapi.identity: put the file back`}},
		{name: "damaged log", prepare: damage("wal", 4096+100), want: []string{"log DIR/wal/0000000000000001.wal is damaged at offset 4096: ... this member"}},
		{name: "damaged snapshot", prepare: damage("snap", 20), want: []string{"snapshot DIR/snap/ ... is damaged at offset 0: ... replace this member by a new one (okapi member replace)"}},
	}
}

func wrongRights() []attempt {
	if os.Getuid() != 0 {
		return nil // Only root can start it as another user.
	}
	return []attempt{
		{name: "unreadable", uid: nobody, want: []string{"DIR belongs to the user root, and this server runs as nobody: run this as root, then start it again: chown -R nobody: DIR"}},
		{name: "unwritable", uid: nobody, flags: []string{"--data-dir=/okapi-e2e"}, want: []string{"make data directory: ... permission denied: set --data-dir to a directory"}},
	}
}

func (a attempt) run(t *testing.T, m *harness.Member) {
	root := t.TempDir()
	for name := root; name != os.TempDir() && name != "/"; name = filepath.Dir(name) {
		if err := os.Chmod(name, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	dir := filepath.Join(root, "data")
	if err := harness.CopyData(dir, m.DataDir); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if a.prepare != nil {
		a.prepare(t, dir)
	}
	before := fingerprint(t, root)
	args := a.flags
	if !a.alone {
		args = slices.Concat(m.Args(), []string{"--log-level=info", "--data-dir", dir}, a.flags)
	}
	status, out, errs := okapi(t, a, root, args...)
	if status != 1 || out != "" {
		t.Errorf("status %d, want 1; output %q, want none", status, out)
	}
	lines := strings.Split(strings.TrimSuffix(errs, "\n"), "\n")
	if len(lines) != len(a.want) {
		t.Fatalf("%d lines, want %d:\n%s", len(lines), len(a.want), errs)
	}
	for i, want := range a.want {
		want = strings.ReplaceAll(want, "DIR", dir)
		if !strings.HasPrefix(lines[i], "okapi: ") || !inOrder(lines[i], strings.Split(want, " ... ")) {
			t.Errorf("line %d is\n%s\nwant it to say\n%s", i+1, lines[i], want)
		}
	}
	if after := fingerprint(t, root); !maps.Equal(before, after) {
		t.Errorf("the disk was touched: before\n%v\nafter\n%v", before, after)
	}
}

// inOrder returns whether a line has all the parts, in order.
func inOrder(line string, parts []string) bool {
	for _, part := range parts {
		_, after, ok := strings.Cut(line, part)
		if !ok {
			return false
		}
		line = after
	}
	return true
}

// okapi runs the program in a folder until it ends by itself.
func okapi(t *testing.T, a attempt, dir string, args ...string) (status int, out, errs string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
	defer cancel()
	cmd := exec.CommandContext(ctx, tools.Okapi, args...)
	var o, e bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.Env = dir, &o, &e, append(os.Environ(), a.env...)
	if a.uid != 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: a.uid, Gid: a.uid}}
	}
	err := cmd.Run()
	if cmd.ProcessState == nil {
		t.Fatalf("run okapi: %v", err)
	}
	if ctx.Err() != nil {
		t.Fatalf("okapi %s goes on running\n%s%s", strings.Join(args, " "), &o, &e)
	}
	return cmd.ProcessState.ExitCode(), o.String(), e.String()
}

// edit replaces a text in a file of the data directory.
func edit(name, from, to string) func(t *testing.T, dir string) {
	return func(t *testing.T, dir string) {
		file := filepath.Join(dir, name)
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(content, []byte(from)) {
			t.Fatalf("%s has no %q:\n%s", name, from, content)
		}
		if err := os.WriteFile(file, bytes.Replace(content, []byte(from), []byte(to), 1), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// damage inverts one byte of the first file in a folder of the data directory.
func damage(folder string, offset int) func(t *testing.T, dir string) {
	return func(t *testing.T, dir string) {
		files, err := os.ReadDir(filepath.Join(dir, folder))
		if err != nil || len(files) == 0 {
			t.Fatalf("no file in %s: %v", folder, err)
		}
		name := filepath.Join(dir, folder, files[0].Name())
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		content[offset] ^= 0xff
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func remove(t *testing.T, name string) {
	t.Helper()
	if err := os.RemoveAll(name); err != nil {
		t.Fatal(err)
	}
}

// TestLostSnapshot deletes the snapshot that the log continues. The older one is not enough.
func TestLostSnapshot(t *testing.T) {
	c := harness.NewCluster(t, tools, 1, "--snapshot-bytes=1MiB", "--log-level=info")
	c.Start()
	m := c.Members[0]
	client, value := dialEtcd(t, m), strings.Repeat("v", 200<<10)
	for i := range 8 {
		put(t, client, fmt.Sprint(i), value)
	}
	waittest.Eventually(t, "snapshot", func() string {
		if log := m.LogTail(); !strings.Contains(log, "snapshot written") {
			return log
		}
		return ""
	})
	// These writes add the position of the snapshot to the log.
	put(t, client, "k", "v")
	put(t, client, "k", "v")
	m.Terminate()
	folder := filepath.Join(m.DataDir, "snap")
	names, err := os.ReadDir(folder)
	if err != nil || len(names) < 2 {
		t.Fatalf("%d snapshots: %v", len(names), err)
	}
	remove(t, filepath.Join(folder, names[len(names)-1].Name()))
	before := fingerprint(t, m.DataDir)
	status, out, errs := okapi(t, attempt{}, t.TempDir(), m.Args()...)
	want := []string{"okapi: " + m.DataDir + " lacks the snapshot of entry ", " that the log builds on", "replace this member"}
	if status != 1 || out != "" || strings.Count(errs, "\n") != 1 || !inOrder(errs, want) {
		t.Errorf("status %d, output %q, errors\n%s", status, out, errs)
	}
	if !maps.Equal(before, fingerprint(t, m.DataDir)) {
		t.Error("the disk was touched")
	}
}

// TestVersion fixes the format that scripts may rely on: the release first, and the compatible versions last.
func TestVersion(t *testing.T) {
	status, out, errs := okapi(t, attempt{}, t.TempDir(), "version")
	lines := strings.Split(strings.TrimSuffix(out, "\n"), "\n")
	if status != 0 || errs != "" || len(lines) < 3 || !strings.HasPrefix(lines[0], "okapi 0.") ||
		lines[len(lines)-1] != "ZooKeeper 3.9 / etcd 3.7 compatible" {
		t.Errorf("status %d, errors %q, output:\n%s", status, errs, out)
	}
}
