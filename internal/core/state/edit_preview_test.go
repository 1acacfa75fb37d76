package state

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// itemOf returns an item that must exist, with every right.
func (s *store) itemOf(name string) *Item {
	s.t.Helper()
	it, code := Browse(s.m.View(), &command.Caller{}).Item(name, name[0] == '/')
	if code != OK {
		s.t.Fatalf("%s: %v", name, code)
	}
	return &it
}

// TestEditItem: the edit of an item has all that would bring it back, and the condition that nobody has changed it.
func TestEditItem(t *testing.T) {
	s := newEdits(t)
	list := append(openList(), acl(command.PermRead, schemeDigest, "ann:h"))
	s.put("k=1", "/zk/i/x=1")
	s.want(OK, &command.Create{Path: "/t", Data: []byte("1"), ACL: list, Flags: command.FlagTTL, TTL: 5000})
	s.want(OK, &command.SetACL{Path: "/t", ACL: list, Version: -1})
	s.want(OK, withFlags("/c", command.FlagContainer))
	s.make("/p")
	kv, _ := s.kv("k")
	condition := func(path string, e command.EditItem) command.EditItem {
		e.Node, e.Name, e.If, e.Changed = true, path, command.IfUnchanged, s.stat(path).Mzxid
		if e.ACL == nil {
			e.ACL, e.Data = openList(), []byte{}
		}
		return e
	}
	for _, want := range []command.EditItem{
		{Name: "k", Data: []byte("1"), If: command.IfUnchanged, Changed: kv.ModRevision},
		condition("/t", command.EditItem{Data: []byte("1"), ACL: list, Kind: command.NodeTTL, TTL: 5000, Aversion: 1}),
		condition("/c", command.EditItem{Kind: command.NodeContainer}),
		condition("/p", command.EditItem{Kind: command.NodePersistent}),
		condition("/i", command.EditItem{Kind: command.NodeImplicit}),
	} {
		it := s.itemOf(want.Name)
		got := it.EditItem()
		it.AddCondition(&got)
		same(t, want.Name, got, want)
		s.ok(editOf(got))
	}
}

// TestPreview compares what is known about an edit before it is made, and checks it against the edit itself.
func TestPreview(t *testing.T) {
	s := newEdits(t)
	list := func(p command.Permission) []command.ACL { return []command.ACL{acl(p, "world", "anyone")} }
	s.ok(&command.LeaseGrant{ID: 7, TTL: 60})
	s.put("k=1", "/zk/a/b=1")
	s.ok(&command.Put{Key: "l", Value: []byte("1"), Lease: 7})
	s.make("/a/c", "/n")
	s.want(OK, withFlags("/e", command.FlagEphemeral))
	s.want(OK, &command.Create{Path: "/t", Data: []byte{}, ACL: openList(), Flags: command.FlagTTL, TTL: 5000})
	s.want(OK, withACL("/w", list(command.PermRead|command.PermWrite)...))
	s.want(OK, withACL("/r", list(command.PermRead)...))
	s.must(OK, command.Caller{}, newNode("/r/child"))
	s.want(OK, &command.SetACL{Path: "/n", ACL: openList(), Version: -1})
	as := func(name string, change func(*command.EditItem)) command.EditItem {
		e := s.itemOf(name).EditItem()
		if change != nil {
			change(&e)
		}
		return e
	}
	data := func(e *command.EditItem) { e.Data = []byte("new") }
	// is returns the preview of an item that exists, and whose parent does.
	is := func(name string, p EditPreview) EditPreview {
		p.Exists, p.Parent, p.Changed = true, true, s.itemOf(name).Revision
		if name[0] == '/' {
			p.Changed, p.Aversion = s.stat(name).Mzxid, s.stat(name).Aversion
		}
		return p
	}
	for _, c := range []struct {
		name string
		e    command.EditItem
		want EditPreview
	}{
		{"a key as it is", as("k", nil), is("k", EditPreview{Done: true})},
		{"a key with another value", as("k", data), is("k", EditPreview{})},
		{"a key with a lease", as("l", nil), is("l", EditPreview{})},
		{"removal of a key", removal("k"), is("k", EditPreview{})},
		{"a new key", setKey("new", ""), EditPreview{Parent: true}},
		{"removal of a key that is gone", removal("new"), EditPreview{Parent: true, Done: true}},
		{"a znode as it is", as("/a", nil), is("/a", EditPreview{Done: true, Children: 2})},
		{"a znode with another value", as("/a", data), is("/a", EditPreview{Children: 2})},
		{"a znode with null", as("/n", func(e *command.EditItem) { e.Data = nil }), is("/n", EditPreview{})},
		{"a znode of another kind", as("/n", func(e *command.EditItem) { e.Kind = command.NodeContainer }), is("/n", EditPreview{})},
		{"a znode with another list", as("/n", func(e *command.EditItem) { e.ACL = list(1) }), is("/n", EditPreview{})},
		{"a znode with a TTL", as("/t", nil), is("/t", EditPreview{Done: true})},
		{"a znode with another TTL", as("/t", func(e *command.EditItem) { e.TTL++ }), is("/t", EditPreview{})},
		{"an ephemeral znode", as("/e", nil), is("/e", EditPreview{})},
		{"removal of a znode", removal("/a"), is("/a", EditPreview{Children: 2})},
		{"the root", as("/", nil), is("/", EditPreview{Done: true, Children: 7})},
		{"a new znode", setNode("/new", ""), EditPreview{Parent: true}},
		{"a new znode without a parent", setNode("/new/x", ""), EditPreview{}},
		{"a new one that may not exist", command.EditItem{Node: true, Name: "/n", If: command.IfAbsent}, is("/n", EditPreview{Code: Changed})},
		{"one that has changed", command.EditItem{Name: "k", If: command.IfUnchanged, Changed: 1}, is("k", EditPreview{Code: Changed})},
		{"one that may only be read", as("/r", data), is("/r", EditPreview{Code: NoAuth, Children: 1})},
		{"a child that may not be deleted", removal("/r/child"), is("/r/child", EditPreview{Code: NoAuth})},
		{"a child that may not be created", setNode("/r/new", ""), EditPreview{Parent: true, Code: NoAuth}},
		{"one that may be written", as("/w", data), is("/w", EditPreview{})},
		{"one whose list may not be changed", as("/w", func(e *command.EditItem) { e.ACL = openList() }), is("/w", EditPreview{Code: NoAuth})},
	} {
		anybody := etcdCaller()
		if z := s.m.node(c.e.Name); c.e.Node && z != nil {
			c.want.ACL = z.acl.entries
		}
		same(t, c.name, Browse(s.m.View(), &anybody).Preview(&c.e), c.want)
	}
}

// TestPreviewByRoles: roles forbid an edit before it is made, too.
func TestPreviewByRoles(t *testing.T) {
	s := newGuarded(t)
	s.raise(command.LevelEdits)
	for user, want := range map[string][3]Code{"root": {OK, OK, OK}, "tom": {OK, NoAuth, NoAuth}, "": {NoAuth, NoAuth, NoAuth}} {
		for i, e := range []command.EditItem{setKey("b", ""), setKey("x", ""), setNode("/n", "")} {
			who := s.as(user)
			if got := Browse(s.m.View(), &who).Preview(&e).Code; got != want[i] {
				t.Errorf("%s by %q: %v, want %v", e.Name, user, got, want[i])
			}
		}
	}
}
