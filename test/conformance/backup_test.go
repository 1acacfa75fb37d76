package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestBackupForEtcd saves a snapshot of okapi with etcdctl, restores it with etcdutl, and checks that a real etcd has
// all of it.
func TestBackupForEtcd(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	etcdutl := newEtcdutl(t)
	for _, compacted := range []bool{false, true} {
		t.Run(fmt.Sprintf("compacted=%v", compacted), func(t *testing.T) {
			from, count := startOkapi(t), 0
			client := etcdClient(t, from)
			writeHistory(t, client, compacted)
			if compacted {
				console{t, from, &count}.zk("create", "/node") // uses a revision that no plain key has
			}
			file := filepath.Join(t.TempDir(), "file.db")
			if out := (console{t, from, &count}).etcd("snapshot", "save", file); out != "Snapshot saved at "+file+"\nServer version 3.7.0" {
				t.Errorf("etcdctl snapshot save printed %q", out)
			}
			etcdutl.wantStatus(file, client, "3.6.0")

			to := harness.NewEtcd(t, tools)
			etcdutl.run(append([]string{"snapshot", "restore", file}, harness.Identity(to)...)...)
			to.Start()
			to.WaitReady()
			restored := etcdClient(t, to)
			if !compacted { // then the hashes are equal
				want, got := hashKV(t, client), hashKV(t, restored)
				if got != want {
					t.Errorf("the restored etcd has the hash %d, okapi has %d", got, want)
				}
			}
			if diff := cmp.Diff(describe(t, client), describe(t, restored)); diff != "" {
				t.Errorf("(-okapi +restored etcd):\n%s", diff)
			}
		})
	}
}

// TestBackupFromEtcd starts clusters of okapi from a snapshot of a real etcd, and checks that they have all of it.
func TestBackupFromEtcd(t *testing.T) { compareRestored(t, restore) }

// compareRestored starts clusters of one and three members from the snapshot of an etcd, each with restore, and
// compares what clients see.
func compareRestored(t *testing.T, restore func(t *testing.T, m *harness.Member, snapshot string)) {
	t.Helper()
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	for _, members := range []int{1, 3} {
		t.Run(fmt.Sprintf("members=%d", members), func(t *testing.T) {
			from, count := startEtcd(t), 0
			client := etcdClient(t, from)
			writeHistory(t, client, members > 1)
			file := filepath.Join(t.TempDir(), "file.db")
			console{t, from, &count}.etcd("snapshot", "save", file)
			want := describe(t, client)

			cluster := harness.NewCluster(t, tools, members)
			for _, m := range cluster.Members {
				restore(t, m, file)
			}
			cluster.Start()
			if diff := cmp.Diff(want, describe(t, etcdClient(t, cluster.Members[0]))); diff != "" {
				t.Errorf("(-etcd +okapi):\n%s", diff)
			}
			wantOneHash(t, cluster)
		})
	}
}

// TestBackupOfUsers moves users from an etcd to okapi, and on to another etcd, only with snapshots. All users must keep
// their rights.
func TestBackupOfUsers(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	etcdutl := newEtcdutl(t)
	from, count := startEtcd(t), 0
	for _, args := range [][]string{
		{"put", "/app/a", "1"}, {"put", "/b", "2"},
		{"role", "add", "app"}, {"role", "grant-permission", "app", "readwrite", "/app/", "--prefix"},
		{"user", "add", "ann:secret"}, {"user", "grant-role", "ann", "app"},
		{"user", "add", "root:secret"}, {"auth", "enable"},
	} {
		console{t, from, &count}.etcd(args...)
	}
	check := func(m *harness.Member) (snapshot string) {
		c := console{t, m, &count}
		c.wantEtcd("/app/a\n1", "get", "/app/a", "--user", "ann:secret")
		c.wantEtcd("OK", "put", "/app/a", "1", "--user", "ann:secret")
		c.etcdFails("permission denied", "get", "/b", "--user", "ann:secret")
		c.etcdFails("invalid user ID or password", "get", "/app/a", "--user", "ann:other")
		c.etcdFails("user name is empty", "get", "/app/a")
		snapshot = filepath.Join(t.TempDir(), "file.db")
		c.etcd("snapshot", "save", snapshot, "--user", "root:secret")
		return snapshot
	}
	okapi := harness.NewCluster(t, tools, 1)
	restore(t, okapi.Members[0], check(from))
	okapi.Start()
	to := harness.NewEtcd(t, tools)
	etcdutl.run(append([]string{"snapshot", "restore", check(okapi.Members[0])}, harness.Identity(to)...)...)
	to.Start()
	to.WaitReady()
	check(to)
}

// TestBackupForgotten restores two of three members. The third one starts empty, and must get the data from them.
func TestBackupForgotten(t *testing.T) {
	harness.RequireClients(t, tools)
	from, count := startOkapi(t), 0
	console{t, from, &count}.wantEtcd("OK", "put", "key", "value")
	file := filepath.Join(t.TempDir(), "file.db")
	console{t, from, &count}.etcd("snapshot", "save", file)

	cluster := harness.NewCluster(t, tools, 3)
	for _, m := range cluster.Members[:2] {
		restore(t, m, file)
	}
	cluster.Start()
	for _, m := range cluster.Members {
		console{t, m, &count}.wantEtcd("key\nvalue", "get", "key")
	}
	wantOneHash(t, cluster)
}

// TestBackupWhole starts a cluster from the data directory of a member that was killed. It must have the znodes,
// settings and sessions too. The member itself can continue afterwards.
func TestBackupWhole(t *testing.T) {
	harness.RequireClients(t, tools)
	old, count := harness.NewCluster(t, tools, 1, "--tree-history", "1h"), 0
	old.Start()
	from := console{t, old.Members[0], &count}
	writeHistory(t, etcdClient(t, from.member), true)
	from.zk("create", "/node", "data")
	from.zk("create", "/node/child", "x", "world:anyone:cdwa")
	from.wantEtcd("OK", "put", "/zk/node", "newer")
	next := harness.NewCluster(t, tools, 3, "--tree-history", "1h")
	session, _, err := zk.Connect([]string{from.member.ZooKeeper, next.Members[0].ZooKeeper}, time.Minute, zk.WithLogInfo(false))
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	if _, err := session.Create("/ephemeral", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	id := session.SessionID()
	from.member.Kill()

	for _, m := range next.Members {
		answer := tools.RunOkapi(t, append([]string{"snapshot", "restore", from.member.DataDir}, m.Args()[1:]...)...)
		if answer.Failed() || !strings.Contains(answer.Out, " 7 znodes and ") {
			t.Fatalf("okapi snapshot restore: %v", answer)
		}
	}
	next.Start()
	waittest.Eventually(t, "the session goes on", func() string {
		_, stat, err := session.Get("/ephemeral")
		if err != nil || stat.EphemeralOwner != id || session.SessionID() != id {
			return fmt.Sprintf("session %x, was %x: %+v, %v", session.SessionID(), id, stat, err)
		}
		return ""
	})
	old.Start()
	to := console{t, next.Members[1], &count}
	for _, path := range []string{"/node", "/"} {
		if diff := cmp.Diff(from.stat(path), to.stat(path)); diff != "" {
			t.Errorf("%s (-old +restored):\n%s", path, diff)
		}
	}
	to.wantZK("newer", "get", "/node")
	to.zkFails("Insufficient permission", "get", "/node/child")
	if diff := cmp.Diff(describe(t, etcdClient(t, from.member)), describe(t, etcdClient(t, to.member))); diff != "" {
		t.Errorf("(-old +restored):\n%s", diff)
	}
	wantOneHash(t, next)
}

// restore makes the data directory of a member of okapi.
func restore(t *testing.T, m *harness.Member, file string) {
	t.Helper()
	answer := tools.RunOkapi(t, append([]string{"snapshot", "restore", file}, m.Args()[1:]...)...)
	if answer.Failed() || !strings.Contains(answer.Out, "etcd's snapshots have no znodes") {
		t.Fatalf("okapi snapshot restore: %v", answer)
	}
}

// wantOneHash checks that all members have the same keys.
func wantOneHash(t *testing.T, c *harness.Cluster) {
	t.Helper()
	hashes := map[uint32]bool{}
	for _, m := range c.Members {
		client := etcdClient(t, m)
		if _, err := client.Get(t.Context(), "a"); err != nil { // linearizable, so the member has everything
			t.Fatal(err)
		}
		hashes[hashKV(t, client)] = true
	}
	if len(hashes) != 1 {
		t.Errorf("the members have the hashes %v", hashes)
	}
}

// writeHistory makes changes of every kind to plain keys.
func writeHistory(t *testing.T, c *clientv3.Client, compact bool) {
	t.Helper()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	lease, err := c.Grant(ctx, 3000)
	must(lease, err)
	must(c.Grant(ctx, 4000)) // without keys
	for i := range 20 {
		must(c.Put(ctx, fmt.Sprintf("key%d", i%7), fmt.Sprint("value ", i)))
	}
	must(c.Put(ctx, "leased", "1", clientv3.WithLease(lease.ID)))
	must(c.Put(ctx, "key1", "", clientv3.WithLease(lease.ID)))
	must(c.Delete(ctx, "key2"))
	must(c.Delete(ctx, "key3", clientv3.WithRange("key5")))
	must(c.Txn(ctx).Then(clientv3.OpPut("key3", "again"), clientv3.OpPut("new", "\x00\xff"), clientv3.OpDelete("key6")).Commit())
	head, err := c.Delete(ctx, "key0")
	must(head, err)
	if compact {
		must(c.Compact(ctx, head.Header.Revision)) // a watch that begins here gets this deletion
	}
	must(c.Put(ctx, "new", "newer", clientv3.WithIgnoreLease()))
	must(c.Put(ctx, "leased", "no more"))
}

// describe returns everything that a client can find out about plain keys and leases. It ends with a put, to show that
// two stores also continue in the same way.
func describe(t *testing.T, c *clientv3.Client) (lines []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), watchPatience)
	defer cancel()
	newest, err := c.Get(ctx, "no such key")
	if err != nil {
		t.Fatal(err)
	}
	floor := int64(1)
	for rev := newest.Header.Revision; rev > 0; rev-- {
		all, err := c.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(rev))
		if err == rpctypes.ErrCompacted {
			floor = rev + 1
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, kv := range all.Kvs {
			lines = append(lines, fmt.Sprintf("at %d: %v", rev, kv))
		}
	}
	lines = append(lines, describeLeases(ctx, t, c)...)
	if _, err := c.Put(ctx, "the end", ""); err != nil {
		t.Fatal(err)
	}
	for response := range c.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(floor), clientv3.WithPrevKV()) {
		if err := response.Err(); err != nil {
			t.Fatalf("watch from %d: %v", floor, err)
		}
		for _, e := range response.Events {
			lines = append(lines, fmt.Sprintf("event %v", e))
			if string(e.Kv.Key) == "the end" {
				return lines
			}
		}
	}
	t.Fatalf("watch from %d ended", floor)
	return nil
}

func describeLeases(ctx context.Context, t *testing.T, c *clientv3.Client) (lines []string) {
	t.Helper()
	leases, err := c.Leases(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range leases.Leases {
		left, err := c.TimeToLive(ctx, l.ID, clientv3.WithAttachedKeys())
		if err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(left.Keys, slices.Compare)
		lines = append(lines, fmt.Sprintf("lease %x of %d s with %q", l.ID, left.GrantedTTL, left.Keys))
	}
	slices.Sort(lines)
	return lines
}

func hashKV(t *testing.T, c *clientv3.Client) uint32 {
	t.Helper()
	answer, err := c.HashKV(t.Context(), c.Endpoints()[0], 0)
	if err != nil {
		t.Fatal(err)
	}
	return answer.Hash
}

// etcdutl is etcd's tool for files.
type etcdutl struct {
	t       *testing.T
	program string
}

func newEtcdutl(t *testing.T) etcdutl {
	t.Helper()
	program, err := harness.Etcdutl(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return etcdutl{t, program}
}

func (u etcdutl) run(args ...string) string {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), waittest.Deadline)
	defer cancel()
	cmd := exec.CommandContext(ctx, u.program, args...)
	var messages strings.Builder
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		u.t.Fatalf("etcdutl %s: %v\n%s%s", strings.Join(args, " "), err, out, &messages)
	}
	return string(out)
}

// wantStatus checks that etcdutl reports for a snapshot the same revision and number of keys as its server.
func (u etcdutl) wantStatus(file string, of *clientv3.Client, version string) {
	u.t.Helper()
	all, err := of.Get(u.t.Context(), "", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		u.t.Fatal(err)
	}
	var got struct {
		Revision int64
		TotalKey int64
		Version  string
	}
	want := got
	want.Revision, want.TotalKey, want.Version = all.Header.Revision, all.Count, version
	out := u.run("snapshot", "status", file, "-w", "json")
	if err := json.Unmarshal([]byte(out), &got); err != nil || got != want {
		u.t.Errorf("etcdutl snapshot status printed %s (%v), want %+v", out, err, want)
	}
}
