package backups

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// treePrefix is where etcd clients see the znodes.
const treePrefix = "/zk"

// moment is what a restore is asked for.
type moment struct {
	flag  string // --at, --rev or --zxid; empty for the newest moment
	value int64  // a time is in milliseconds since the epoch
}

// nearMS is how long after a write a drawn time may be.
const nearMS = 2

// drawMoment returns the moment of one of the writes.
func drawMoment(random *rand.Rand, flag string, writes []write) moment {
	writes = slices.DeleteFunc(slices.Clone(writes), func(w write) bool { return (w.znode == "") != (flag == "--rev") })
	w := writes[random.IntN(len(writes))]
	return moment{flag, map[string]int64{"--rev": w.revision, "--zxid": w.stat.Mzxid, "--at": w.stat.Mtime + random.Int64N(nearMS+1)}[flag]}
}

func (m moment) args() []string {
	switch m.flag {
	case "":
		return nil
	case "--at":
		return []string{m.flag, time.UnixMilli(m.value).UTC().Format(time.RFC3339Nano)}
	}
	return []string{m.flag, fmt.Sprint(m.value)}
}

// contents is what clients find in a cluster.
type contents struct {
	revision int64
	keys     map[string]string // with the znodes
	hash     uint32            // of the keys and their history
	znodes   map[string]znode
}

type znode struct {
	Value string
	Stat  zk.Stat
}

// has reports whether a write has happened here.
func (c contents) has(w write) bool {
	if w.znode == "" {
		return w.revision <= c.revision
	}
	return w.stat.Version <= c.znodes[w.znode].Stat.Version
}

// oracle knows what the cluster was at each moment, without the backups: from the answers that clients got, and from
// the history in the cluster's own members.
type oracle struct {
	place  string
	writes []write
	member *harness.Member
	etcd   *clientv3.Client
}

// restore starts a new cluster of n members from a moment, and compares it.
func (o oracle) restore(t *testing.T, at moment, n int) contents {
	cluster := harness.NewCluster(t, tools, n, "--log-level", "info")
	for _, m := range cluster.Members {
		okapi(t, slices.Concat([]string{"snapshot", "restore", o.place}, at.args(), m.Args()[1:])...)
	}
	cluster.Start()
	last := cluster.Members[n-1]
	got := readKeys(t, dialEtcd(t, last), last, 0)
	got.znodes = readZnodes(t, last)
	want := readKeys(t, o.etcd, o.member, got.revision)
	if diff := cmp.Diff(want.keys, got.keys); diff != "" || got.hash != want.hash {
		t.Errorf("revision %d has the hash %x, want %x; the keys (-cluster +restored):\n%s", got.revision, got.hash, want.hash, diff)
	}
	if at.flag == "--rev" && got.revision != at.value {
		t.Errorf("the revision is %d, want %d", got.revision, at.value)
	}
	o.checkZnodes(t, at, got)
	return got
}

// checkZnodes checks that the znodes have all writes up to a time or a zxid and no later one, with the Stat that the
// client got.
func (o oracle) checkZnodes(t *testing.T, at moment, got contents) {
	for _, w := range o.writes {
		if w.znode == "" {
			continue
		}
		stat := got.znodes[w.znode].Stat
		if stat.Version == w.stat.Version && stat != w.stat {
			t.Fatalf("%s has %+v, and its client got %+v", w.znode, stat, w.stat)
		}
		if at.flag == "--at" && got.has(w) != (w.stat.Mtime <= at.value) || at.flag == "--zxid" && got.has(w) != (w.stat.Mzxid <= at.value) {
			t.Fatalf("%s %d: %s has version %d, and version %d has the time %d and the zxid %d", at.flag, at.value, w.znode, stat.Version, w.stat.Version, w.stat.Mtime, w.stat.Mzxid)
		}
	}
}

// exportToEtcd starts a real etcd from a moment. It must have the keys of the restored cluster.
func (o oracle) exportToEtcd(t *testing.T, at moment, want contents) {
	file, etcd := filepath.Join(t.TempDir(), "backup.db"), harness.NewEtcd(t, tools)
	okapi(t, append([]string{"snapshot", "export", o.place, file, "--etcd"}, at.args()...)...)
	if answer := tools.RunEtcdutl(t, append([]string{"snapshot", "restore", file}, harness.Identity(etcd)...)...); answer.Failed() {
		t.Fatalf("etcdutl snapshot restore: %v", answer)
	}
	etcd.Start()
	etcd.WaitReady()
	got, plain := readKeys(t, dialEtcd(t, etcd), etcd, 0), map[string]string{}
	for key, value := range want.keys {
		if !strings.HasPrefix(key, treePrefix) {
			plain[key] = value
		}
	}
	if diff := cmp.Diff(plain, got.keys); diff != "" || got.revision != want.revision {
		t.Errorf("etcd is at revision %d, want %d; the keys (-okapi +etcd):\n%s", got.revision, want.revision, diff)
	}
}

// exportToZooKeeper starts a real ZooKeeper from a moment. It must have the znodes of the restored cluster.
func (o oracle) exportToZooKeeper(t *testing.T, jars string, at moment, want contents) {
	server := harness.NewZooKeeper(t, jars)
	okapi(t, append([]string{"snapshot", "export", o.place, server.DataDir}, at.args()...)...)
	server.Start()
	server.WaitReady()
	if diff := cmp.Diff(want.znodes, readZnodes(t, server)); diff != "" {
		t.Errorf("the znodes (-okapi +ZooKeeper):\n%s", diff)
	}
}

// restorePart brings /app back in the running cluster. Other znodes must stay as they are.
func (o oracle) restorePart(t *testing.T, at moment, then contents) {
	want, got := map[string]string{}, map[string]string{}
	for name, node := range readZnodes(t, o.member) {
		if !strings.HasPrefix(name, "/app") {
			want[name] = node.Value
		}
	}
	for name, node := range then.znodes {
		if strings.HasPrefix(name, "/app") {
			want[name] = node.Value
		}
	}
	waittest.Eventually(t, "okapi restore", func() string { // It fails if the leader changes.
		if answer := tools.RunOkapi(t, append([]string{"restore", "-r", "/app", "--yes", "--endpoints", o.member.Client, "--from", o.place}, at.args()...)...); answer.Failed() {
			return answer.String()
		}
		return ""
	})
	for name, node := range readZnodes(t, o.member) {
		got[name] = node.Value
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the znodes (-want +got):\n%s", diff)
	}
}

// readKeys reads all keys at a revision; 0 is the newest.
func readKeys(t *testing.T, etcd *clientv3.Client, m *harness.Member, revision int64) contents {
	all := call(t, "read all keys", func(ctx context.Context) (*clientv3.GetResponse, error) {
		return etcd.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithRev(revision))
	})
	c := contents{revision: all.Header.Revision, keys: map[string]string{}}
	for _, kv := range all.Kvs {
		c.keys[string(kv.Key)] = fmt.Sprintf("%.8x, created %d, changed %d, version %d, lease %x", sha256.Sum256(kv.Value), kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
	}
	c.hash = call(t, "HashKV", func(ctx context.Context) (*clientv3.HashKVResponse, error) {
		return etcd.HashKV(ctx, m.Client, revision)
	}).Hash
	return c
}

// readZnodes reads the znodes that the clients of the test write.
func readZnodes(t *testing.T, m *harness.Member) map[string]znode {
	tree := dialZooKeeper(t, m)
	defer tree.Close()
	return call(t, "read all znodes", func(context.Context) (map[string]znode, error) {
		all := map[string]znode{}
		_, err := tree.Sync("/")
		if err == nil {
			err = walk(tree, "/", all)
		}
		return all, err
	})
}

// walk adds all that is below a znode.
func walk(tree *zk.Conn, parent string, all map[string]znode) error {
	children, _, err := tree.Children(parent)
	if err != nil {
		return err
	}
	for _, child := range slices.DeleteFunc(children, func(name string) bool { return name == "zookeeper" }) {
		name := path.Join(parent, child)
		value, stat, err := tree.Get(name)
		if err != nil {
			return err
		}
		all[name] = znode{string(value), *stat}
		if err := walk(tree, name, all); err != nil {
			return err
		}
	}
	return nil
}
