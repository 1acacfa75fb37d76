package foreign

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// openEtcd starts a member of okapi, which speaks etcd's protocol, and connects to it.
func openEtcd(t *testing.T) *etcd {
	t.Helper()
	dir, err := os.MkdirTemp("", "okapi") // The path of a socket must be short.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "s")
	startMember(t, map[string]string{
		"data-dir": filepath.Join(dir, "data"), "listen-client-urls": "unix://" + socket, "listen-zookeeper": "", "listen-peer-urls": "http://127.0.0.1:0",
		"bcrypt-cost":                 "4",
		"initial-advertise-peer-urls": "http://127.0.0.1:1", // It has no peers.
	})
	cluster, err := OpenEtcd(t.Context(), Options{Servers: []Server{{Network: "unix", Address: socket}}})
	if err != nil || cluster == nil {
		t.Fatalf("no etcd: %v", err)
	}
	t.Cleanup(cluster.Close)
	return cluster.ForeignData.(*etcd)
}

// put writes keys, each with its name as the value.
func (e *etcd) put(t *testing.T, keys ...string) {
	t.Helper()
	conn, err := e.connection(t.Context())
	for i := 0; i < len(keys) && err == nil; i++ {
		_, err = pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte(keys[i]), Value: []byte(keys[i])})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// names returns the names of a walk.
func (e *etcd) names(t *testing.T, w admin.Walk) string {
	t.Helper()
	var names []string
	if err := e.Items(t.Context(), w, func(it *state.Item) bool {
		names = append(names, it.Name)
		if w.Want >= admin.WantValues && !it.Folder && string(it.Data) != it.Name {
			t.Errorf("%s has the value %q", it.Name, it.Data)
		}
		return true
	}); err != nil {
		t.Fatal(err)
	}
	return strings.Join(names, " ")
}

// TestEtcdItems: keys are listed as if slashes made folders, whatever the size of the pages.
func TestEtcdItems(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a", "b", "b-c", "b/1", "b/2/x", "c")
	for i := range 3 * pageMin {
		e.put(t, fmt.Sprintf("many/%03d/x", i))
	}
	e.put(t, "many0")
	for _, c := range []struct {
		walk admin.Walk
		want string
	}{
		{admin.Walk{Scope: state.Scope{Depth: 1}}, "a b b-c b/ c many/ many0"},
		{admin.Walk{Scope: state.Scope{Depth: 1}, Want: admin.WantValues}, "a b b-c b/ c many/ many0"},
		{admin.Walk{Scope: state.Scope{Below: "b", Self: true}}, "b b/1 b/2/x"},
		{admin.Walk{Scope: state.Scope{Below: "b", Depth: 1}}, "b/1 b/2/"},
		{admin.Walk{Scope: state.Scope{From: "many/094/x\x00"}}, "many/095/x many0"},
		{admin.Walk{Scope: state.Scope{Below: "none"}}, ""},
	} {
		if got := e.names(t, c.walk); got != c.want {
			t.Errorf("%+v: %s, want %s", c.walk, got, c.want)
		}
	}
	if got := strings.Count(e.names(t, admin.Walk{Want: admin.WantAll}), " "); got != 3*pageMin+6 {
		t.Errorf("%d keys in all", got+1)
	}
}

// TestEtcdItem: a key is shown as it was at a revision, and a missing one is an error.
func TestEtcdItem(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a", "a")
	now, err := e.Item(t.Context(), api.Name{Key: "a"}, 0)
	if err != nil || string(now.Data) != "a" || now.Version != 2 {
		t.Errorf("got %+v, %v", now, err)
	}
	if was, err := e.Item(t.Context(), api.Name{Key: "a"}, now.Revision-1); err != nil || was.Version != 1 {
		t.Errorf("before: %+v, %v", was, err)
	}
	for name, want := range map[api.Name]string{
		{Key: "b"}:     "key:b does not exist",
		{Path: "/app"}: "an etcd has keys and no znodes: write key:/app",
	} {
		if _, err := e.Item(t.Context(), name, 0); err == nil || err.Error() != want {
			t.Errorf("%v: %v, want %s", name, err, want)
		}
	}
}

// edit returns an Edit that writes a key.
func edit(name api.Name, value string) *command.Edit {
	return &command.Edit{Items: []command.EditItem{{Name: name.Key, Data: []byte(value)}}}
}

func (e *etcd) compact(t *testing.T, revision int64) {
	t.Helper()
	conn, err := e.connection(t.Context())
	if err == nil {
		_, err = pb.NewKVClient(conn).Compact(t.Context(), &pb.CompactionRequest{Revision: revision})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestEtcdWatch: a watch shows the changes since a revision, of the wanted keys alone.
func TestEtcdWatch(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a", "a/1", "a-b", "a/2", "b", "a")
	for _, c := range []struct {
		what     state.Subtree
		revision int64
		want     string
	}{
		{state.Subtree{Name: "a", Deep: true}, 2, "a/1 a/2 a"},
		{state.Subtree{Name: "a"}, 1, "a a"},
		{state.Subtree{Deep: true}, 3, "a-b a/2 b a"},
	} {
		var got []string
		err := e.Watch(t.Context(), c.what, c.revision, func() {}, func(change *state.ItemChange) bool {
			got = append(got, change.Name)
			return change.Revision < 7
		})
		if text := strings.Join(got, " "); err != nil || text != c.want {
			t.Errorf("%+v since %d: %s, %v; want %s", c.what, c.revision, text, err, c.want)
		}
	}
	e.compact(t, 5)
	if err := e.Watch(t.Context(), state.Subtree{Name: "a"}, 1, func() {}, nil); err == nil || !strings.Contains(err.Error(), "after revision 5") {
		t.Errorf("from a compacted revision: %v", err)
	}
}
