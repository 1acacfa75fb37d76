package zkfollow

import (
	"fmt"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/remote"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// describeOps returns the operations of a multi, with the index of the item in front.
func describeOps(b *remote.MultiPlan) string {
	var out []string
	for i, op := range b.Multi.Ops {
		text := fmt.Sprintf("%d %v %s", b.Items[i], op.Kind(), command.Subject(op))
		switch op := op.(type) {
		case *command.Delete:
			text += fmt.Sprintf(" v%d", op.Version)
		case *command.SetData:
			text += fmt.Sprintf(" v%d", op.Version)
		case *command.Check:
			text += fmt.Sprintf(" v%d", op.Version)
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

// TestBuildEdit: an edit becomes operations of a ZooKeeper, which fail if a znode is not as the edit expects it.
func TestBuildEdit(t *testing.T) {
	a := followtest.NewMember()
	for _, path := range []string{"/a", "/a/b", "/a/b/c"} {
		a.Must(&command.Edit{Items: []command.EditItem{{Node: true, Name: path, Data: []byte("1")}}})
	}
	a.Must(&command.Edit{Items: []command.EditItem{{Node: true, Name: "/a/b", Data: []byte("2")}}})
	open := []command.ACL{{Perms: command.PermRead, Scheme: "world", ID: "anyone"}}
	for _, c := range []struct {
		items   []command.EditItem
		want    string
		refused state.Code
	}{
		{[]command.EditItem{{Name: "/a/b", Data: []byte("3")}}, "0 set_data /a/b v-1", state.OK},
		{[]command.EditItem{{Name: "/a/b", If: command.IfUnchanged, Changed: 1<<32 + 4}}, "0 set_data /a/b v1", state.OK},
		{[]command.EditItem{{Name: "/x/y/z"}}, "0 create /x, 0 create /x/y, 0 create /x/y/z", state.OK},
		{[]command.EditItem{{Name: "/n"}, {Name: "/a", Remove: true}, {Name: "/a/b/c", Remove: true}, {Name: "/a/b", Remove: true}},
			"2 delete /a/b/c v-1, 3 delete /a/b v-1, 1 delete /a v-1, 0 create /n", state.OK},
		{[]command.EditItem{{Name: "/a/b/c", Remove: true}, {Name: "/a/b/c", Data: []byte("new")}}, "0 delete /a/b/c v-1, 1 create /a/b/c", state.OK},
		{[]command.EditItem{{Name: "/none", Remove: true}}, "", state.OK},
		{[]command.EditItem{{Name: "/a", If: command.IfMissing}}, "", state.OK},
		{[]command.EditItem{{Name: "/a", If: command.IfAbsent}}, "", state.Changed},
		{[]command.EditItem{{Name: "/a", If: command.IfUnchanged, Changed: 1}}, "", state.Changed},
		{[]command.EditItem{{Name: "/none", If: command.IfPresent}}, "", state.NoNode},
		{[]command.EditItem{{Name: "/none", KeepData: true}}, "", state.NoNode},
		{[]command.EditItem{{Name: "/a", ACL: open}}, "0 set_data /a v-1", state.OK},
	} {
		for i := range c.items {
			c.items[i].Node = true
		}
		a.Read(func(v state.View) {
			plan, r := planEdit(v, &command.Caller{}, &command.Edit{Parents: command.NodePersistent, Items: c.items})
			if r.Code != c.refused || r.Code == state.OK && describeOps(plan) != c.want {
				t.Errorf("%+v: got %+v, %v; want %s, %v", c.items, plan, r.Code, c.want, c.refused)
			}
		})
	}
}
