package foreign

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestWatch: a watch reports what is created, changed and removed at and below a znode, with the values.
func TestWatch(t *testing.T) {
	z := openZooKeeper(t, startZooKeeper(t))
	z.create(t, "/a", "/b")
	edits := []command.Edit{
		{Items: []command.EditItem{{Node: true, Name: "/a/b", Data: []byte("1")}}},
		{Items: []command.EditItem{{Node: true, Name: "/b", Data: []byte("not watched")}, {Node: true, Name: "/a/b", Data: []byte("2")}}},
		{Items: []command.EditItem{{Node: true, Name: "/a/b", Remove: true}}},
		{Items: []command.EditItem{{Node: true, Name: "/a", Data: []byte("3")}}},
		{},
	}
	edit := func() {
		if _, err := z.Edit(t.Context(), &edits[0]); err != nil {
			t.Fatal(err)
		}
		edits = edits[1:]
	}
	var got []string
	want := []string{
		fmt.Sprintf("%d /a/b 1", state.Created), fmt.Sprintf("%d /a/b 2", state.Written),
		fmt.Sprintf("%d /a/b ", state.Removed), fmt.Sprintf("%d /a 3", state.Written),
	}
	err := z.Watch(t.Context(), state.Subtree{Name: "/a", Node: true, Deep: true}, 0, edit, func(c *state.ItemChange) bool {
		got = append(got, fmt.Sprintf("%d %s %s", c.Kind, c.Name, c.Data))
		edit()
		return c.Name != "/a"
	})
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v\n%s", err, diff)
	}
}

// TestEphemeralZnodes: Owned finds what ends with sessions, and nothing else.
func TestEphemeralZnodes(t *testing.T) {
	z := openZooKeeper(t, startZooKeeper(t))
	z.create(t, "/a", "/a/b", "/c")
	c, err := z.take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer z.release(c)
	for _, path := range []string{"/a/b/e", "/c/e"} {
		q := jute.CreateRequest{Path: path, Data: []byte("me"), ACL: []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}, Flags: command.FlagEphemeral}
		c.request(jute.OpCreate, q.Append(nil))
		if a, err := c.next(); err != nil || a.Err != jute.CodeOK {
			t.Fatalf("create %s: error %d, %v", path, a.Err, err)
		}
	}
	for within, want := range map[string][]string{"/": {"/a/b/e me", "/c/e me"}, "/a": {"/a/b/e me"}, "/zookeeper": nil} {
		var got []string
		all, err := z.Owned(context.Background(), &api.Name{Path: within})
		for _, it := range all {
			got = append(got, it.Name+" "+string(it.Data))
		}
		if !slices.Equal(got, want) || err != nil {
			t.Errorf("below %s: %q (%v), want %q", within, got, err, want)
		}
	}
}
