package foreign

import (
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestEtcdEdit: an Edit is made completely or not at all, and an error names the item whose condition does not hold.
func TestEtcdEdit(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a", "b")
	b, err := e.Item(t.Context(), api.Name{Key: "b"}, 0)
	if err != nil {
		t.Fatal(err)
	}
	write := func(name string, when command.Condition) command.EditItem {
		return command.EditItem{Name: name, If: when, Data: []byte("new")}
	}
	remove := func(name string, when command.Condition) command.EditItem {
		return command.EditItem{Name: name, If: when, Remove: true}
	}
	for _, c := range []struct {
		items []command.EditItem
		want  string // the error
	}{
		{[]command.EditItem{write("c", command.IfAny), write("a", command.IfAbsent)}, "key:a exists already"},
		{[]command.EditItem{write("c", command.IfAny), write("d", command.IfPresent)}, "key:d does not exist"},
		{[]command.EditItem{write("c", command.IfAny), remove("d", command.IfPresent)}, "key:d does not exist"},
		{[]command.EditItem{write("c", command.IfAny), {Name: "b", If: command.IfUnchanged, Changed: b.Revision - 1, KeepData: true}}, "key:b has changed since it was read: read it again"},
		{make([]command.EditItem, 200), "the change is larger than this server allows (--max-request-bytes, --max-txn-ops): do it in several"},
		{[]command.EditItem{{Name: "/a", Node: true}}, "an etcd has keys and no znodes: write key:/a"},
	} {
		for i := range c.items {
			if c.items[i].Name == "" {
				c.items[i] = write(strings.Repeat("x", i+1), command.IfAny)
			}
		}
		if _, err := e.Edit(t.Context(), &command.Edit{Items: c.items}); err == nil || err.Error() != c.want {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
	if _, err := e.Item(t.Context(), api.Name{Key: "c"}, 0); err == nil {
		t.Error("an Edit was made in part")
	}
	revision, err := e.Edit(t.Context(), &command.Edit{Items: []command.EditItem{
		{Name: "a", Remove: true}, write("a", command.IfAbsent), {Name: "b", If: command.IfUnchanged, Changed: b.Revision, Data: []byte("new")},
		write("c", command.IfMissing), write("d", command.IfAny), remove("none", command.IfAny),
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "c", "d"} {
		if it, err := e.Item(t.Context(), api.Name{Key: name}, 0); err != nil || string(it.Data) != "new" || it.Revision != revision {
			t.Errorf("%s: %+v, %v", name, it, err)
		}
	}
}

// TestEtcdEditKeepsLease: a key keeps its lease when it gets another value, unless it is to remain.
func TestEtcdEditKeepsLease(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	conn, err := e.connection(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	lease, err := pb.NewLeaseClient(conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 600})
	if err == nil {
		_, err = pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("a"), Lease: lease.ID})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		item command.EditItem
		want int64
	}{
		{command.EditItem{Name: "a"}, lease.ID},
		{command.EditItem{Name: "a", If: command.IfPresent}, lease.ID},
		{command.EditItem{Name: "a", KeepData: true, DropLease: true}, 0},
	} {
		if _, err := e.Edit(t.Context(), &command.Edit{Items: []command.EditItem{c.item}}); err != nil {
			t.Fatal(err)
		}
		if it, err := e.Item(t.Context(), api.Name{Key: "a"}, 0); err != nil || it.Owner != c.want {
			t.Errorf("after %+v: %+v, %v", c.item, it, err)
		}
	}
}
