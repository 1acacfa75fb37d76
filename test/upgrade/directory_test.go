package upgrade

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// writtenSessionTimeout is longer than a member needs to start again.
const writtenSessionTimeout = 40 * time.Second

// reopen starts the program of the working tree on a data directory of a released one, with a snapshot and a log after
// it. Clients of both protocols must find everything that they found before.
func reopen(t *testing.T, old string, end func(*harness.Member)) {
	cluster := harness.NewCluster(t, harness.Tools{Okapi: old}, 1, "--snapshot-bytes", "1MiB")
	cluster.Start()
	m := cluster.Members[0]
	w := writeAround(t, m)
	want := w.everything()
	end(m)
	m.Program = tools.Okapi
	m.Start()
	m.WaitReady()
	w.awaitSession()
	if diff := cmp.Diff(want, w.everything()); diff != "" {
		t.Fatalf("what clients find after the upgrade differs (-released +working tree):\n%s", diff)
	}
	w.put("after", "the upgrade")
	t.Logf("upgrade: all %d keys, znodes and settings of the released program are there", len(want))
}

// writeAround writes data before and after a snapshot of the member.
func writeAround(t *testing.T, m *harness.Member) *written {
	t.Helper()
	w := newWritten(t, m)
	w.fill()
	waittest.Eventually(t, "the released program writes a snapshot of what there is", func() string {
		if found, err := filepath.Glob(filepath.Join(m.DataDir, "snap", "*.snap")); len(found) < 2 || err != nil {
			return fmt.Sprintf("there are %d: %v", len(found), err)
		}
		return ""
	})
	w.behind()
	return w
}

// written is the data that clients have written to a member.
type written struct {
	t     *testing.T
	etcd  *clientv3.Client
	zk    *zk.Conn
	lease clientv3.LeaseID
}

func newWritten(t *testing.T, m *harness.Member) *written {
	t.Helper()
	w := &written{t: t}
	var err error
	if w.etcd, err = clientv3.New(clientv3.Config{Endpoints: []string{m.Client}, Logger: zap.NewNop()}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.etcd.Close() })
	if w.zk, _, err = zk.Connect([]string{m.ZooKeeper}, writtenSessionTimeout, zk.WithLogger(silent{})); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.zk.Close)
	w.must(w.zk.AddAuth("digest", []byte("ann:secret")))
	return w
}

func (w *written) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// awaitSession waits until ZooKeeper's client is connected again. It fails requests while it looks for a server.
func (w *written) awaitSession() {
	w.t.Helper()
	waittest.Eventually(w.t, "the session is resumed", func() string {
		if _, _, err := w.zk.Exists("/"); err != nil {
			return err.Error()
		}
		return ""
	})
}

// put writes a key until that is acknowledged: a member that has just started may have no leader yet.
func (w *written) put(key, value string, opts ...clientv3.OpOption) {
	w.t.Helper()
	waittest.Eventually(w.t, "a put of "+key, func() string {
		ctx, cancel := context.WithTimeout(w.t.Context(), patience)
		defer cancel()
		if _, err := w.etcd.Put(ctx, key, value, opts...); err != nil {
			return err.Error()
		}
		return ""
	})
}

// fill writes data of each kind, and more than fits into one snapshot.
func (w *written) fill() {
	w.t.Helper()
	ctx := w.t.Context()
	granted, err := w.etcd.Grant(ctx, 3600)
	w.must(err)
	w.lease = granted.ID
	w.put("leased", "for an hour", clientv3.WithLease(w.lease))
	for n := range 300 {
		w.put(fmt.Sprintf("key/%03d", n%200), strings.Repeat(value(int64(n)), 1000))
	}
	_, err = w.etcd.Delete(ctx, "key/10", clientv3.WithPrefix())
	w.must(err)
	_, err = w.etcd.Compact(ctx, 50)
	w.must(err)
	_, err = w.etcd.RoleAdd(ctx, "reader")
	w.must(err)
	_, err = w.etcd.RoleGrantPermission(ctx, "reader", "key/", "key0", clientv3.PermissionType(clientv3.PermRead))
	w.must(err)
	_, err = w.etcd.UserAdd(ctx, "ann", "secret")
	w.must(err)
	_, err = w.etcd.UserGrantRole(ctx, "ann", "reader")
	w.must(err)

	w.create("/app", zk.FlagPersistent, zk.WorldACL(zk.PermAll))
	w.create("/app/secret", zk.FlagPersistent, zk.AuthACL(zk.PermAll))
	w.create("/app/session", zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	for range 3 {
		w.create("/app/queue-", zk.FlagSequence, zk.WorldACL(zk.PermAll))
	}
	_, err = w.zk.CreateTTL("/app/ttl", nil, zk.FlagTTL, zk.WorldACL(zk.PermAll), time.Hour)
	w.must(err)
	_, err = w.zk.CreateContainer("/app/container", nil, zk.FlagContainer, zk.WorldACL(zk.PermAll))
	w.must(err)
	w.create("/app/container/child", zk.FlagPersistent, zk.WorldACL(zk.PermRead))
	_, err = w.zk.Set("/app", []byte("second"), 0)
	w.must(err)
	w.must(w.zk.Delete("/app/queue-0000000003", -1))
}

func (w *written) create(node string, flags int32, acl []zk.ACL) {
	w.t.Helper()
	if _, err := w.zk.Create(node, []byte("first"), flags, acl); err != nil {
		w.t.Fatalf("create %s: %v", node, err)
	}
}

// behind writes data that only the log has.
func (w *written) behind() {
	w.t.Helper()
	w.put("key/000", "behind the snapshot")
	w.create("/app/behind", zk.FlagPersistent, zk.WorldACL(zk.PermAll))
}

// everything returns what clients see: keys, some history, leases, users, roles and znodes, each as a line.
func (w *written) everything() map[string]string {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	all := make(map[string]string)
	for _, revision := range []int64{50, 150, 0} {
		got, err := w.etcd.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithRev(revision))
		w.must(err)
		for _, kv := range got.Kvs {
			all[fmt.Sprintf("key %s at %d", kv.Key, revision)] = kv.String()
		}
		all["revision"] = fmt.Sprint(got.Header.Revision)
	}
	lease, err := w.etcd.TimeToLive(ctx, w.lease, clientv3.WithAttachedKeys())
	w.must(err)
	all["lease"] = fmt.Sprintf("%d s, %s", lease.GrantedTTL, lease.Keys)
	user, err := w.etcd.UserGet(ctx, "ann")
	w.must(err)
	role, err := w.etcd.RoleGet(ctx, "reader")
	w.must(err)
	all["user ann"], all["role reader"] = fmt.Sprint(user.Roles), fmt.Sprint(role.Perm)
	w.walk("/", all)
	return all
}

// walk adds a znode and everything below it.
func (w *written) walk(node string, all map[string]string) {
	w.t.Helper()
	data, stat, err := w.zk.Get(node)
	if err != nil {
		w.t.Fatalf("get %s: %v", node, err)
	}
	acl, _, err := w.zk.GetACL(node)
	if err != nil {
		w.t.Fatalf("read the access list of %s: %v", node, err)
	}
	all["znode "+node] = fmt.Sprintf("%q %+v %+v", data, *stat, acl)
	children, _, err := w.zk.Children(node)
	if err != nil {
		w.t.Fatalf("list %s: %v", node, err)
	}
	for _, child := range children {
		w.walk(path.Join(node, child), all)
	}
}
