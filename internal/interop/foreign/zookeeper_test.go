package foreign

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// startZooKeeper starts an okapi in this process, and returns the address where it speaks ZooKeeper's protocol. flags
// are pairs of a name and a value.
func startZooKeeper(t *testing.T, flags ...string) (address string) {
	t.Helper()
	address = porttest.FreeAddress(t)
	all := map[string]string{
		"data-dir": t.TempDir(), "listen-zookeeper": address, "disk-reserve": "0",
		"listen-client-urls": "http://" + porttest.FreeAddress(t), "listen-peer-urls": "http://" + porttest.FreeAddress(t),
	}
	for i := 0; i < len(flags); i += 2 {
		all[flags[i]] = flags[i+1]
	}
	startMember(t, all)
	return address
}

// openZooKeeper connects to servers.
func openZooKeeper(t *testing.T, addresses ...string) *zooKeeper {
	t.Helper()
	var o Options
	for _, address := range addresses {
		o.Servers = append(o.Servers, Server{Network: "tcp", Address: address})
	}
	c, err := OpenZooKeeper(t.Context(), o)
	if err != nil || c == nil {
		t.Fatalf("OpenZooKeeper returned %v, %v", c, err)
	}
	t.Cleanup(c.Close)
	z := c.ForeignData.(*zooKeeper)
	_, z.adminPort, _ = net.SplitHostPort(addresses[0]) // There is no AdminServer, and nobody else is asked.
	return z
}

// create makes znodes, whose values are their paths.
func (z *zooKeeper) create(t *testing.T, paths ...string) {
	t.Helper()
	c, err := z.take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer z.release(c)
	for _, path := range paths {
		q := jute.CreateRequest{Path: path, Data: []byte(path), ACL: []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}}
		c.request(jute.OpCreate, q.Append(nil))
		if a, err := c.next(); err != nil || a.Err != jute.CodeOK {
			t.Fatalf("create %s: error %d, %v", path, a.Err, err)
		}
	}
}

// TestNoSessionAtOkapi: an okapi that follows a ZooKeeper opens no session while its disks are full. Its answer to srvr
// is the same as at a connection limit.
func TestNoSessionAtOkapi(t *testing.T) {
	err := whyNoSession(t.Context(), Server{Network: "tcp", Address: startZooKeeper(t)})
	if want := "has full disks"; !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q among the causes", err, want)
	}
}

// TestWalkInByteOrder: whatever the names are, and whatever part of the tree is visited, the znodes come in the byte
// order of their paths, with what was asked for.
func TestWalkInByteOrder(t *testing.T) {
	z := openZooKeeper(t, startZooKeeper(t))
	var all []string
	for _, one := range []string{"/t", "/t-x", "/t0"} {
		all = append(all, one)
		for _, two := range []string{"a", "a-b", "a.b", "a0", "a!", "aa", "b"} {
			all = append(all, one+"/"+two)
			for _, three := range []string{"a", "a-", "a-b", "b"} {
				all = append(all, one+"/"+two+"/"+three)
			}
		}
	}
	z.create(t, all...)
	slices.Sort(all)
	proptest.Check(t, func(t *rapid.T) {
		w := admin.Walk{Want: rapid.SampledFrom([]admin.Want{admin.WantNames, admin.WantStats, admin.WantValues, admin.WantAll}).Draw(t, "want")}
		w.Scope = state.Scope{
			Node: true, Below: rapid.SampledFrom([]string{"/t", "/t/a", "/t-x/a-b"}).Draw(t, "below"),
			Self: rapid.Bool().Draw(t, "self"), Depth: rapid.IntRange(0, 3).Draw(t, "depth"),
			From: rapid.SampledFrom(append([]string{"", "/t/a/", "/t/a-a", "/u"}, all...)).Draw(t, "from"),
		}
		var want, got []string
		for _, path := range all {
			below, isBelow := strings.CutPrefix(path, w.Below+"/")
			if path >= w.From && (path == w.Below && w.Self || isBelow && (w.Depth == 0 || strings.Count(below, "/") < w.Depth)) {
				want = append(want, path)
			}
		}
		err := z.Items(context.Background(), w, func(it *state.Item) bool {
			got = append(got, it.Name)
			if hasStat, hasData := it.Stat.Czxid != 0, string(it.Data) == it.Name; hasStat != (w.Want >= admin.WantStats) || hasData != (w.Want >= admin.WantValues) || len(it.ACL) > 0 != (w.Want == admin.WantAll) {
				t.Errorf("with %v, it is %+v", w.Want, it)
			}
			return true
		})
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%+v: %v (-want +got)\n%s", w, err, diff)
		}
	})
}
