package foreign

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// unchanged returns an item of an Edit that requires that nobody changes a znode from now on.
func (z *zooKeeper) unchanged(t *testing.T, path string) command.EditItem {
	t.Helper()
	it, err := z.Item(t.Context(), api.Name{Path: path}, 0)
	if err != nil {
		t.Fatal(err)
	}
	return command.EditItem{Node: true, Name: path, If: command.IfUnchanged, Changed: it.Stat.Mzxid, Aversion: it.Stat.Aversion}
}

// all returns all znodes except those of the system, with their values.
func (z *zooKeeper) all(t *testing.T) (found []string) {
	t.Helper()
	err := z.Items(t.Context(), admin.Walk{Scope: state.Scope{Node: true, Below: "/"}, Want: admin.WantValues}, func(it *state.Item) bool {
		if !strings.HasPrefix(it.Name, "/zookeeper") {
			found = append(found, it.Name+"="+string(it.Data))
		}
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// TestFullDiskIsNoQuota: okapi's ZooKeeper port has one error code for a quota and for full disks.
func TestFullDiskIsNoQuota(t *testing.T) {
	z := openZooKeeper(t, startZooKeeper(t, "tree-quota-bytes", "100000"))
	_, err := z.Edit(t.Context(), &command.Edit{Items: []command.EditItem{{Node: true, Name: "/a", Data: make([]byte, 200_000)}}})
	if want := "a quota of znodes is used up, or okapi's disks are full"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// TestRefusedEditChangesNothing: if one item of an Edit is refused, the others are not changed either, and the error
// says why.
func TestRefusedEditChangesNothing(t *testing.T) {
	z := openZooKeeper(t, startZooKeeper(t))
	z.create(t, "/a", "/a/b", "/c")
	was, outdated := z.all(t), z.unchanged(t, "/c")
	outdated.Changed--
	for wrong, it := range map[string]command.EditItem{
		"the parent of /x/y does not exist": {Node: true, Name: "/x/y"},
		"/c has changed since it was read":  outdated,
		"/a exists already":                 {Node: true, Name: "/a", If: command.IfAbsent},
		"/x does not exist":                 {Node: true, Name: "/x", If: command.IfPresent, Remove: true},
		"/a has children":                   {Node: true, Name: "/a", Remove: true},
		"jute.maxbuffer":                    {Node: true, Name: "/c", Data: make([]byte, 1<<20)},
		"ACL of /l is not valid":            {Node: true, Name: "/l", ACL: []command.ACL{{Perms: 31, Scheme: "none"}}},
		"no keys of etcd clients":           {Name: "k"},
	} {
		_, err := z.Edit(t.Context(), &command.Edit{Items: []command.EditItem{{Node: true, Name: "/new"}, it}})
		if err == nil || !strings.Contains(err.Error(), wrong) {
			t.Errorf("%+v: %v, want %q", it, err, wrong)
		}
		if diff := cmp.Diff(was, z.all(t)); diff != "" {
			t.Errorf("%s: the Edit was refused, and has changed\n%s", wrong, diff)
		}
	}
}

// TestEdit: removals come first, missing parents are made, and new znodes get the access list of the one above.
func TestEdit(t *testing.T) {
	z := openZooKeeper(t, startZooKeeper(t))
	z.create(t, "/a", "/a/b", "/c")
	local := []command.ACL{{Perms: command.PermAll, Scheme: "ip", ID: "127.0.0.1"}}
	changed := z.unchanged(t, "/c")
	changed.Data, changed.ACL = []byte("2"), local
	for _, e := range []command.Edit{
		{Items: []command.EditItem{{Node: true, Name: "/a", Remove: true}, {Node: true, Name: "/a/b", Remove: true}, {Node: true, Name: "/a", Data: []byte("1")}, changed}},
		{Parents: command.NodePersistent, Items: []command.EditItem{{Node: true, Name: "/c/d/e", Data: []byte("3")}, {Node: true, Name: "/c", If: command.IfMissing}}},
	} {
		if _, err := z.Edit(t.Context(), &e); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff([]string{"/a=1", "/c=2", "/c/d=", "/c/d/e=3"}, z.all(t)); diff != "" {
		t.Error(diff)
	}
	if it, err := z.Item(t.Context(), api.Name{Path: "/c/d/e"}, 0); err != nil || !slices.Equal(it.ACL, local) {
		t.Errorf("the access list is %v (%v), want that of /c: %v", it.ACL, err, local)
	}
}

// TestEditWithoutAnswer: an Edit whose answer is lost may have been made, and one that found no server was not. The
// codes say so, as for an etcd.
func TestEditWithoutAnswer(t *testing.T) {
	address := startZooKeeper(t)
	z := openZooKeeper(t, address)
	x, err := z.exchange(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := x.all(t.Context()); err != nil {
		t.Fatal(err)
	}
	x.conn.socket.Close()
	if _, err := x.change(t.Context(), &command.Multi{}); err == nil || !strings.Contains(err.Error(), "may or may not have been made") {
		t.Errorf("the answer is lost: %v", err)
	}
	z.Servers = []Server{{Network: "tcp", Address: porttest.FreeAddress(t)}}
	if _, err := z.Edit(t.Context(), &command.Edit{Items: []command.EditItem{{Node: true, Name: "/a"}}}); err == nil || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("no server: %v", err)
	}
}

// TestEditWithoutTheRightToRead: ZooKeeper 3.9.5 refuses even the Stat of a znode that the user may not read. It exists
// all the same: it can be removed and written, if the server allows that, and not created.
func TestEditWithoutTheRightToRead(t *testing.T) {
	for _, c := range []struct {
		item command.EditItem
		want state.Code
	}{
		{command.EditItem{Remove: true, If: command.IfPresent}, state.OK},
		{command.EditItem{Data: []byte("x")}, state.OK},
		{command.EditItem{If: command.IfAbsent}, state.Changed},
		{command.EditItem{If: command.IfUnchanged, Changed: 7}, state.NoAuth},
	} {
		c.item.Node, c.item.Name = true, "/a"
		p := zkEditPlan{Edit: &command.Edit{Items: []command.EditItem{c.item}}, known: map[string]*zkNode{
			"/a": {path: "/a", requests: []*zkRequest{{op: jute.OpExists, code: jute.CodeNoAuth}, {op: jute.OpGetACL, code: jute.CodeNoAuth}}},
			"/":  {path: "/", requests: []*zkRequest{{op: jute.OpExists}, {op: jute.OpGetACL}}},
		}}
		if got := p.build(); got.Code != c.want || c.want == state.OK && len(p.plan.Items) != 1 {
			t.Errorf("%+v: %v and the plan %+v, want %v", c.item, got, p.plan, c.want)
		}
	}
}
