package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// snapshotOf writes a snapshot of etcd with some keys.
func snapshotOf(t *testing.T, keys ...string) string {
	t.Helper()
	in := state.NewImport(1)
	for i, key := range keys {
		if err := in.Row(&state.KeyValue{Key: key, CreateRevision: int64(i + 2), ModRevision: int64(i + 2), Version: 1}, false); err != nil {
			t.Fatal(err)
		}
	}
	f, err := etcdfile.Collect(in.Done(-1, 0).View()).Write(t.Context(), etcdfile.Place{Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var file bytes.Buffer
	if _, err := f.WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(file.Bytes())
	name := filepath.Join(t.TempDir(), "file.db")
	if err := os.WriteFile(name, append(file.Bytes(), sum[:]...), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// folderWith returns a folder that has another folder with a file in it.
func folderWith(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(dir, name), 0o700), os.WriteFile(filepath.Join(dir, name, "file"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// begun returns the identity in a data directory.
func begun(t *testing.T, dir string) cluster.Identity {
	t.Helper()
	id, err := cluster.Directory{FS: vfs.OS(), Path: dir}.Load()
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// TestRestore: what a restore prints, and which errors it returns before it writes anything.
func TestRestore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir() + "/data"
	from := config.Backup{Path: snapshotOf(t, "/zk/a", "b")}
	refused := func(want string, from config.Backup, flags ...string) {
		t.Helper()
		err := boot.Restore(load(t, append(flags, "data-dir="+dir)...), from, io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Restore(%v) = %v, want %q", flags, err, want)
		}
	}
	refused(`okapi keeps znodes as keys that begin with --tree-prefix /zk, and so does the key "/zk/a" in the backup`, from)
	refused("is too large", config.Backup{Path: from.Path, BumpRevision: math.MaxInt64}, "tree-prefix=/tree")
	refused("cannot use --discovery-srv", from, "discovery-srv=example.org", "initial-advertise-peer-urls=http://127.0.0.1:2380")
	refused("no such file", config.Backup{Path: "none"})
	refused("--zookeeper-log-dir needs ZooKeeper's dataDir", config.Backup{Path: from.Path, ZooKeeperLogDir: dir})
	refused("of an etcd, but has no member/snap/db", config.Backup{Path: folderWith(t, "member")})
	refused(`it has "notes", but no okapi.identity`, config.Backup{Path: folderWith(t, "notes")})
	files := folderWith(t, "version-2") + "/version-2"
	refused("ZooKeeper", config.Backup{Path: files}) // It has none.
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("a refused restore left something: %v", err)
	}
	var out bytes.Buffer
	from.BumpRevision = 100
	if err := boot.Restore(load(t, "data-dir="+dir, "tree-prefix=/tree"), from, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"is ready in " + dir + ": 2 keys and 0 leases at revision 103, compacted at 103\n", "etcd's snapshots have no znodes and no sessions\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("it says %q, want %q in it", &out, want)
		}
	}
	refused("already holds a member", from, "tree-prefix=/tree")

	// A member that begins with other data belongs to another cluster.
	clusters := map[uint64]string{cluster.ClusterID([]uint64{begun(t, dir).MemberID}): "nothing", begun(t, dir).ClusterID: "what was there first"}
	for _, bump := range []int64{100, 101, 0} {
		other := t.TempDir()
		if err := boot.Restore(load(t, "data-dir="+other, "tree-prefix=/tree"), config.Backup{Path: from.Path, BumpRevision: bump}, io.Discard); err != nil {
			t.Fatal(err)
		}
		id := begun(t, other).ClusterID
		if what, same := clusters[id]; same != (bump == 100) {
			t.Errorf("moved on by %d, it is of the cluster of %q", bump, what)
		}
		clusters[id] = "another revision"
	}

	// On each of three machines, this would be a separate cluster.
	own := "http://" + freeAddress(t)
	several := load(t, "data-dir="+dir, "listen-client-urls=http://"+freeAddress(t), "listen-zookeeper=", "listen-peer-urls="+own, "initial-cluster=default="+own+",other=http://127.0.0.2:2380")
	ctx, stop := context.WithTimeout(t.Context(), waittest.Deadline) // A member that is not refused serves until then.
	defer stop()
	if err := RunOn(ctx, networkOf(t), several, slog.New(slog.DiscardHandler), io.Discard); err == nil || !strings.Contains(err.Error(), `--initial-cluster names 2: restore the backup on each server to a new directory, with "okapi snapshot restore"`) {
		t.Errorf("one of two members, with data for one that is alone: %v", err)
	}

	// --tree-prefix becomes the prefix of the cluster when a member first starts. If that would turn keys into znodes,
	// they stay keys.
	address := freeAddress(t)
	flags := []string{"data-dir=" + dir, "listen-zookeeper=" + freeAddress(t), "listen-client-urls=http://" + address, "listen-peer-urls=http://" + freeAddress(t)}
	runMember(t, address, flags, func(conn *grpc.ClientConn) {
		got, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{Key: []byte("/zk/a")})
		if err != nil || got.GetCount() != 1 {
			t.Errorf("the restored key /zk/a: %v, %v", got, err)
		}
	})
}

// TestImport: each server of an ensemble imports the data of its ZooKeeper, and they form one cluster. A server of an
// ensemble refuses data that were imported for a single server.
func TestImport(t *testing.T) {
	t.Parallel()
	var clusters []uint64
	for _, c := range []struct{ number, servers, want string }{
		{"1", "server.1=0.0.0.0:2888\nserver.2=127.0.0.1:2888\n", "on all 2 servers"},
		{"2", "server.1=127.0.0.1:2888\nserver.2=0.0.0.0:2889\n", "on all 2 servers"},
		{"1", "", "replayed"},
	} {
		dir := t.TempDir()
		text := "dataDir=" + dir + "\nclientPortAddress=127.0.0.1\nclientPort=" + strings.TrimPrefix(freeAddress(t), "127.0.0.1:") + "\nadmin.enableServer=false\n" + c.servers
		err := errors.Join(os.CopyFS(dir, os.DirFS("../interop/zkfile/testdata")), os.WriteFile(dir+"/myid", []byte(c.number), 0o600), os.WriteFile(dir+"/zoo.cfg", []byte(text), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := config.LoadZooKeeper(dir+"/zoo.cfg", nil, os.ReadFile); err == nil || !strings.Contains(err.Error(), `"okapi zookeeper --import `+dir+`/zoo.cfg"`) {
			t.Errorf("start beside the data of a ZooKeeper: %v", err)
		}
		cfg, from, err := config.ImportZooKeeper(dir+"/zoo.cfg", "dataDir", nil, os.ReadFile)
		if err != nil {
			t.Fatal(err)
		}
		running, err := net.Listen("tcp", cfg.ListenZooKeeper[0])
		if err != nil {
			t.Fatal(err)
		}
		if err := boot.Restore(cfg, from, io.Discard); err == nil || !strings.Contains(err.Error(), "the ZooKeeper seems to run") {
			t.Errorf("import while the ZooKeeper serves: %v", err)
		}
		running.Close()
		// A crash during an import leaves this. The next import starts from the beginning.
		if err := errors.Join(os.MkdirAll(cfg.DataDir+"/snap", 0o700), os.WriteFile(cfg.DataDir+"/snap/part", nil, 0o600), os.WriteFile(cfg.DataDir+"/okapi.founding", nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if cfg, from, err = config.ImportZooKeeper(dir+"/zoo.cfg", "dataDir", nil, os.ReadFile); err != nil {
			t.Fatalf("after an import that was interrupted: %v", err)
		}
		var out bytes.Buffer
		if err := boot.Restore(cfg, from, &out); err != nil || !strings.Contains(out.String(), c.want) {
			t.Fatalf("%v, it says %q, want %q", err, &out, c.want)
		}
		clusters = append(clusters, begun(t, cfg.DataDir).ClusterID)
		if _, _, err := config.ImportZooKeeper(dir+"/zoo.cfg", "dataDir", nil, os.ReadFile); err == nil || !strings.Contains(err.Error(), "okapi has data of its own") {
			t.Errorf("a second import: %v", err)
		}
		if c.servers != "" {
			continue
		}
		if err := os.WriteFile(dir+"/zoo.cfg", []byte(text+"server.1=127.0.0.1:0:1\nserver.2=127.0.0.2:0:1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if cfg, err = config.LoadZooKeeper(dir+"/zoo.cfg", nil, os.ReadFile); err != nil {
			t.Fatal(err)
		}
		if err := Run(t.Context(), cfg, slog.New(slog.DiscardHandler), io.Discard); err == nil || !strings.Contains(err.Error(), "restored for a server that is alone") {
			t.Errorf("a server of an ensemble, with data for one that is alone: %v", err)
		}
	}
	if clusters[0] != clusters[1] || clusters[0] == clusters[2] {
		t.Errorf("clusters %x, want the first two to be one", clusters)
	}
}

// A member with restored data that waits for the others does not say that it has none. Otherwise one without data would
// found an empty cluster.
func TestRestoredHasData(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address, other := "http://"+freeAddress(t), "http://"+freeAddress(t)
		flags := []string{"data-dir=" + t.TempDir(), "name=n1", "tree-prefix=/tree", "listen-client-urls=http://" + freeAddress(t), "listen-zookeeper=", "listen-peer-urls=" + address,
			"initial-advertise-peer-urls=" + address, "initial-cluster=n1=" + address + ",n2=" + other}
		if err := boot.Restore(load(t, flags...), config.Backup{Path: snapshotOf(t, "/zk/a", "b")}, io.Discard); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		ended, cfg := make(chan error, 1), load(t, flags...)
		go func() { ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.DiscardHandler), io.Discard) }()
		waittest.Eventually(t, "the member answers", func() string {
			r, err := transport.AskToJoin(t.Context(), address, transport.JoinRequest{
				Name: "n2", URLs: []string{other}, Dial: dialerOf(t), DialTimeout: waittest.Deadline, Timeout: waittest.Deadline,
			})
			if err != nil && len(ended) == 0 {
				return err.Error() // It has yet to start.
			}
			if err != nil || r.Status != transport.JoinUnsure {
				t.Errorf("it answers %+v, %v", r, err)
			}
			return ""
		})
		stop()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("told to stop while it waits, it ended with %v", err)
		}
	})
}

// TestDescribe: users of etcd hear of znodes and sessions only if there are some.
func TestDescribe(t *testing.T) {
	full := machineOf(t, &command.Put{Key: "a"}, &command.Put{Key: "a"}, &command.Compact{Revision: 2}, &command.LeaseGrant{ID: 1, TTL: 9}, &command.OpenSession{ID: 2, Timeout: 9000},
		&command.ChangeUser{Name: "root"}, &command.ChangeRole{Name: "root"}, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"}, &command.SetAuth{Enabled: true})
	for want, m := range map[string]*state.Machine{
		"0 keys and 0 leases at revision 1": state.New(1),
		fmt.Sprintf("1 keys, 1 leases, %d znodes and 1 sessions at revision 3, compacted at 2; authentication is on, with 1 users", full.View().Count().Nodes): full,
	} {
		if got := boot.Describe(m.View()); got != want {
			t.Errorf("it has %s, want %s", got, want)
		}
	}
}

// TestRestoredAloneWithDiscovery: data that were restored for one server do not start with the discovery settings of a
// cluster, because each member would serve alone.
func TestRestoredAloneWithDiscovery(t *testing.T) {
	t.Parallel()
	flags := []string{"data-dir=" + t.TempDir(), "initial-advertise-peer-urls=http://127.0.0.1:2380"}
	if err := boot.Restore(load(t, flags...), config.Backup{Path: snapshotOf(t, "a")}, io.Discard); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
	defer cancel()
	cfg := load(t, append(flags, "auto-join=true", "discovery-token=new", "discovery-endpoints="+freeAddress(t))...)
	if err := Run(ctx, cfg, slog.New(slog.DiscardHandler), io.Discard); err == nil || !strings.Contains(err.Error(), "alone, but --discovery-token is set") {
		t.Errorf("the start ends with %v", err)
	}
}

// corruptSink changes a value on its way into a snapshot.
type corruptSink struct{ state.Sink }

func (s corruptSink) Record(kind uint8, data []byte) error {
	return s.Sink.Record(kind, bytes.ReplaceAll(data, []byte("right"), []byte("wrong")))
}

// TestRestoreWithWrongDigest: a snapshot of corrupt data is refused, as a file or in a data directory, unless
// --skip-hash-check is set.
func TestRestoreWithWrongDigest(t *testing.T) {
	t.Parallel()
	cfg := load(t, "data-dir="+t.TempDir())
	if err := boot.Restore(cfg, config.Backup{Path: snapshotOf(t, "right")}, io.Discard); err != nil {
		t.Fatal(err)
	}
	names, _ := filepath.Glob(cfg.DataDir + "/snap/*.snap")
	m, conf, err := apply.ReadSnapshot(vfs.OS(), names[0], 1)
	if err != nil {
		t.Fatal(err)
	}
	file, err := snapshot.Create(vfs.OS(), cfg.DataDir+"/snap", apply.SnapshotMeta(m.View(), conf))
	if err := errors.Join(err, m.Export(m.View(), corruptSink{file}), file.Commit()); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{names[0], cfg.DataDir} {
		cfg, from := load(t, "data-dir="+t.TempDir()), config.Backup{Path: path}
		if err := boot.Restore(cfg, from, io.Discard); err == nil || !strings.Contains(err.Error(), "with --skip-hash-check") {
			t.Fatalf("%s without the flag: %v", path, err)
		}
		var out bytes.Buffer
		from.SkipHashCheck = true
		if err := boot.Restore(cfg, from, &out); err != nil || !strings.Contains(out.String(), "1 keys") || !strings.Contains(out.String(), "may be wrong") {
			t.Errorf("%s with the flag: %v, it says %q", path, err, &out)
		}
	}
}
