package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// toldOf returns what Differences reports, as "name:was>is", with - for an item that does not exist and ? for one that
// may not be read.
func toldOf(t *testing.T, b Browser, e Subtree, then uint64) string {
	t.Helper()
	var told []string
	one := func(it *Item) string {
		switch {
		case it == nil:
			return "-"
		case it.Denied:
			return "?"
		}
		return string(it.Data)
	}
	code := b.Differences(e, then, func(d *Difference) bool {
		told = append(told, d.Item().Name+":"+one(d.Was)+">"+one(d.Is))
		return true
	})
	if code != OK {
		t.Errorf("%+v: %v", e, code)
	}
	return strings.Join(told, " ")
}

func TestDifferences(t *testing.T) {
	w := newWorld(t, zkSettings())
	put := func(pairs ...string) {
		for _, p := range pairs {
			key, value, _ := strings.Cut(p, "=")
			w.must(OK, command.Caller{Protocol: command.Etcd}, &command.Put{Key: key, Value: []byte(value)})
		}
	}
	del := func(key string) { w.must(OK, command.Caller{Protocol: command.Etcd}, &command.DeleteRange{Key: key}) }
	put("/zk/a=1", "/zk/a/b=1", "/zk/a/c=1", "/zk/a-b=1", "/zk/a/same=1", "foo=1", "foo/x=1", "foo/y=1", "foobar=1")
	then := w.m.View().Seq()
	put("/zk/a/b=2", "/zk/a/new/deep=1", "/zk/a-b=2", "/zk/a/same=2", "/zk/a/same=1", "foo=2", "foobar=2", "foo/y=2", "foo/z=1")
	del("/zk/a/c")
	del("foo/x")
	put("foo/gone=1")
	del("foo/gone")
	now := Browse(w.m.View(), &command.Caller{})
	put("/zk/a/b=3", "foo=3", "foo/later=1") // which a Browser made before does not see
	for _, c := range []struct {
		e    Subtree
		want string
	}{
		{Subtree{Name: "/a", Node: true, Deep: true}, "/a/b:1>2 /a/c:1>- /a/new:-> /a/new/deep:->1"},
		{Subtree{Name: "/a", Node: true, Deep: true, From: "/a/c"}, "/a/c:1>- /a/new:-> /a/new/deep:->1"},
		{Subtree{Name: "/a/b", Node: true}, "/a/b:1>2"},
		{Subtree{Name: "/a", Node: true}, ""},
		{Subtree{Name: "/", Node: true, Deep: true}, "/a-b:1>2 /a/b:1>2 /a/c:1>- /a/new:-> /a/new/deep:->1"},
		{Subtree{Name: "foo", Deep: true}, "foo:1>2 foo/x:1>- foo/y:1>2 foo/z:->1"},
		{Subtree{Name: "foo/", Deep: true}, "foo/x:1>- foo/y:1>2 foo/z:->1"},
		{Subtree{Name: "foo"}, "foo:1>2"},
		{Subtree{Deep: true}, "foo:1>2 foo/x:1>- foo/y:1>2 foo/z:->1 foobar:1>2"},
	} {
		for _, step := range []int{1, 0} {
			w.m.SetBounds(Bounds{StepKeys: step})
			b := now
			b.view.Yield = func() {}
			if got := toldOf(t, b, c.e, then); got != c.want {
				t.Errorf("%+v:\n got %s\nwant %s", c.e, got, c.want)
			}
		}
	}
	if got, want := toldOf(t, now, Subtree{Name: "foo", Deep: true}, 0), "foo:->2 foo/y:->2 foo/z:->1"; got != want {
		t.Errorf("since the beginning:\n got %s\nwant %s", got, want)
	}
}

// An item that the caller may not read is reported whether or not it has changed, and never taken for one that does not
// exist.
func TestDifferencesByAccessList(t *testing.T) {
	w := newWorld(t, zkSettings())
	secret := acl(command.PermAll, "digest", "ann:hash")
	w.want(OK, newNode("/a"))
	w.want(OK, withACL("/a/shut", secret))
	w.want(OK, withACL("/a/opened", secret))
	w.want(OK, withACL("/a/still", secret))
	w.must(OK, command.Caller{}, withACL("/a/still/hidden", secret))
	then := w.m.View().Seq()
	w.must(OK, command.Caller{}, &command.SetACL{Path: "/a/opened", ACL: openList(), Version: command.AnyVersion})
	w.must(OK, command.Caller{}, &command.SetData{Path: "/a/shut", Data: []byte("x"), Version: command.AnyVersion})
	w.must(OK, command.Caller{}, &command.SetData{Path: "/a/still/hidden", Data: []byte("x"), Version: command.AnyVersion})
	nobody := command.Caller{Protocol: command.Etcd}
	want := "/a/opened:?> /a/shut:?>? /a/still:?>?"
	if got := toldOf(t, Browse(w.m.View(), &nobody), Subtree{Name: "/a", Node: true, Deep: true}, then); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
}

// TestCompareItem compares items of two machines, whose pairs differ in one way at most.
func TestCompareItem(t *testing.T) {
	here, there := newEdits(t), newEdits(t)
	node := func(data string, flags int32, more ...command.ACL) *command.Create {
		c := withFlags("", flags)
		c.Data, c.ACL = []byte(data), append(c.ACL, more...)
		if flags == command.FlagTTL {
			c.TTL = 5000
		}
		return c
	}
	null, minute := node("", 0), node("x", command.FlagTTL)
	null.Data, minute.TTL = nil, 60_000
	anybody := etcdCaller()
	for i, c := range []struct {
		name    string
		was, is *command.Create
		equal   bool
	}{
		{"equal", node("x", 0), node("x", 0), true},
		{"empty", node("", 0), node("", 0), true},
		{"with one more entry each", node("x", 0, acl(1, schemeIP, "::1")), node("x", 0, acl(1, schemeIP, "::1")), true},
		{"other data", node("x", 0), node("y", 0), false},
		{"longer data", node("x", 0), node("xy", 0), false},
		{"null", null, node("", 0), false},
		{"a container", node("x", command.FlagContainer), node("x", 0), false},
		{"another TTL", node("x", command.FlagTTL), minute, false},
		{"with an owner", node("x", command.FlagEphemeral), node("x", 0), false},
		{"another ACL", node("x", 0, acl(1, schemeIP, "::1")), node("x", 0), false},
	} {
		path := fmt.Sprintf("/n%d", i)
		c.was.Path, c.is.Path = path, path
		there.want(OK, c.was)
		here.want(OK, c.is)
		b := Browse(here.m.View(), &anybody)
		was, code := b.OfMachine(there.m.View()).Item(path, true)
		if d, equal := b.CompareItem(&was); code != OK || equal != c.equal || d.Was != &was || d.Is == nil || d.Is.Name != path {
			t.Errorf("%s: %v, equal %v, %+v", c.name, code, equal, d)
		}
	}
	secret := acl(command.PermAll, schemeDigest, "bob:h")
	there.make("/only", "/shut", "/kind")
	there.want(OK, withACL("/secret", secret))
	here.want(OK, withACL("/shut", secret))
	here.put("/zk/kind/child=")
	v, yields := here.m.View(), 0
	v.Yield = func() { yields++ }
	b := Browse(v, &anybody)
	for path, want := range map[string]string{"/only": "->", "/shut": "?>", "/secret": "->", "/kind": ">"} {
		was, code := b.OfMachine(there.m.View()).Item(path, true)
		got := ""
		if d, equal := b.CompareItem(&was); d.Is == nil {
			got = "->"
		} else if got = ">"; d.Is.Denied {
			got = "?>"
		} else if equal {
			got = "="
		}
		if code != OK || got != want {
			t.Errorf("%s: %v, %s, want %s", path, code, got, want)
		}
	}
	there.m.SetBounds(Bounds{StepKeys: 1})
	if itemsText(b.OfMachine(there.m.View()), Scope{Node: true, Below: rootPath}); yields == 0 {
		t.Error("a walk through the other machine does not let this one run")
	}
}

// BenchmarkDifferences finds the 100,000 of a million znodes that have changed.
func BenchmarkDifferences(b *testing.B) {
	w := newWorld(b, command.Settings{TreePrefix: "/zk", TreeHistory: 1 << 40})
	write := func(n int, value string) {
		for i := 0; i < n; i += 1000 {
			t := &command.Txn{Success: each(1000, func(j int) command.Command {
				return &command.Put{Key: fmt.Sprintf("/zk/%03d/%03d/%02d", (i+j)/10_000, (i+j)/100%100, (i+j)%100), Value: []byte(value)}
			})}
			w.must(OK, command.Caller{}, t)
		}
	}
	write(1_000_000, "then")
	then := w.m.View().Seq()
	write(100_000, "now")
	v := w.m.View()
	v.Yield = func() {}
	for b.Loop() {
		found := 0
		Browse(v, &command.Caller{}).Differences(Subtree{Name: "/", Node: true, Deep: true}, then, func(*Difference) bool {
			found++
			return true
		})
		if found != 100_000 {
			b.Fatalf("found %d differences", found)
		}
	}
}
