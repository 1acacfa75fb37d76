package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// itemsText returns the names of the items that a caller sees, with a question mark behind those that it may not read.
func itemsText(b Browser, s Scope) string {
	var told []string
	code := b.Items(s, func(it *Item) bool {
		name := it.Name
		if it.Denied {
			name += "?"
		}
		told = append(told, name)
		return true
	})
	if code != OK {
		return code.String()
	}
	return strings.Join(told, " ")
}

// TestBrowseByRights: roles decide about ranges of names, and access lists about each znode.
func TestBrowseByRights(t *testing.T) {
	s := newGuarded(t)
	root := s.as("root")
	for _, key := range []string{"/zk/app/b", "/zk/app/c/x", "/zk/apple", "b/1", "b/2", "x"} {
		s.must(OK, root, &command.Put{Key: key, Value: []byte("v")})
	}
	secret := withACL("/app/secret", acl(command.PermAll, "digest", "ann:hash"))
	s.must(OK, command.Caller{}, secret)
	s.must(OK, command.Caller{}, withACL("/app/secret/deep", acl(command.PermAll, "digest", "ann:hash")))
	s.must(OK, root, &command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "/zk/app/", End: "/zk/app0", Use: command.UseRead})
	s.must(OK, root, &command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "/zk/half/", End: "/zk/half/m", Use: command.UseRead})
	tom := s.as("tom")
	b := Browse(s.m.View(), &tom)
	for _, c := range []struct {
		s    Scope
		want string
	}{
		{Scope{Node: true, Below: "/app"}, "/app/b /app/c /app/c/x /app/secret?"},
		{Scope{Node: true, Below: "/app", Self: true, Depth: 1}, "/app/b /app/c /app/secret?"},
		{Scope{Node: true, Below: "/app/c", Self: true}, "/app/c /app/c/x"},
		{Scope{Node: true, Below: "/app/secret"}, NoAuth.String()},
		{Scope{Node: true, Below: "/"}, PermissionDenied.String()},
		{Scope{Node: true, Below: "/half"}, PermissionDenied.String()},
		{Scope{Below: "b", Self: true}, "b/1 b/2"},
		{Scope{Below: ""}, PermissionDenied.String()},
	} {
		if got := itemsText(b, c.s); got != c.want {
			t.Errorf("%+v: %s, want %s", c.s, got, c.want)
		}
	}
	for name, want := range map[string]Code{"/app/b": OK, "/app": PermissionDenied, "/app/secret": NoAuth, "/app/none": NoNode} {
		if _, code := b.Item(name, true); code != want {
			t.Errorf("%s: %v, want %v", name, code, want)
		}
	}
}

// TestBrowseRests: the past stays as it was, however many versions a key, a znode or a parent has got since. Where many
// znodes are new, the machine runs between steps.
func TestBrowseRests(t *testing.T) {
	s := newStore(t)
	s.put("a/1=1", "a/2=1", "/zk/p/1=1", "/zk/p/2=1")
	past := s.m.View().Seq()
	const versions = 20 * stepKeys
	for i := range versions {
		s.put("a/1=2", "/zk/p/1=2", fmt.Sprintf("/zk/p/new-%d=1", i))
	}
	v, rests := s.m.View(), 0
	v.Yield = func() { rests++ }
	b := Browse(v, &command.Caller{Protocol: command.Etcd}).At(past)
	for _, c := range []struct {
		s     Scope
		want  string
		rests int
	}{
		{Scope{Below: "a"}, "a/1 a/2", 0}, {Scope{Node: true, Below: "/p", Self: true}, "/p /p/1 /p/2", versions / stepKeys},
	} {
		rests = 0
		if got := itemsText(b, c.s); got != c.want || rests < c.rests {
			t.Errorf("%+v: %s with %d rests, want %s with at least %d", c.s, got, rests, c.want, c.rests)
		}
	}
}

// TestBrowseWhatIsGone: a past list that has lost some of its items is reported as incomplete. This happens on a member
// that was sent a snapshot meanwhile.
func TestBrowseWhatIsGone(t *testing.T) {
	s := newStore(t)
	s.put("a/1=1", "a/2=1", "/zk/p/1=1", "/zk/p/2=1")
	past := s.m.View().Seq()
	s.put("a/1=2", "/zk/p/1=2", "b=1", "/zk/b=1")
	for _, scope := range []Scope{{Below: "a"}, {Node: true, Below: "/p"}} {
		sp, from := plainOf(s.m).SetFloor, s.m.revision
		if scope.Node {
			sp = treeOf(s.m).SetFloor
		}
		if got := itemsText(Browse(s.m.View(), &command.Caller{}).At(past), scope); strings.Count(got, " ") != 1 {
			t.Fatalf("%+v: %s, want two items", scope, got)
		}
		sp(from)
		for s.m.Reclaim(1000, s.m.View().Seq()) {
		}
		if got := itemsText(Browse(s.m.View(), &command.Caller{}).At(past), scope); got != Compacted.String() {
			t.Errorf("%+v: %s, want %v", scope, got, Compacted)
		}
		b, none := Browse(s.m.View(), &command.Caller{}), func(*Difference) bool { return true }
		e := Subtree{Name: scope.Below, Node: scope.Node, Deep: true}
		if since, all := b.Differences(e, past, none), b.Differences(e, 0, none); since != Compacted || all != OK {
			t.Errorf("%+v: differences since then: %v, since the beginning: %v", scope, since, all)
		}
	}
}

// TestFolderOfGoneKeys: a list of one level has a folder as long as any key of it exists at the time that is read,
// whichever keys come first in it.
func TestFolderOfGoneKeys(t *testing.T) {
	s := newStore(t)
	s.put("a/1=1", "a/2=1", "a/3=1", "b/2=1", "c/1=1", "d=1")
	past := s.m.View().Seq()
	s.delete("a/1")
	s.delete("a/2")
	s.delete("c/1")
	s.put("b/1=1")
	now := Browse(s.m.View(), &command.Caller{Protocol: command.Etcd})
	for _, c := range []struct {
		name  string
		b     Browser
		scope Scope
		want  string
	}{
		{"the first keys of a/ and all of c/ are deleted", now, Scope{Depth: 1}, "a/ b/ d"},
		{"the same, with their items", now, Scope{Depth: 2}, "a/3 b/1 b/2 d"},
		{"the first key of b/ is younger", now.At(past), Scope{Depth: 1}, "a/ b/ c/ d"},
		{"behind a directory", now.At(past), Scope{Depth: 1, From: Scope{Depth: 1}.NextFrom("a/1")}, "b/ c/ d"},
	} {
		if got := itemsText(c.b, c.scope); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// TestScopes: a scope has the same items whether they are visited at once or one by one, and continued in either way.
func TestScopes(t *testing.T) {
	s := newStore(t)
	s.put("a=", "a/=", "a//y=", "a/1=", "a/2/x=", "a/2/y=", "ab=", "b=", "/zk/p/1=", "/zk/p/2/x=", "/zk/pq=")
	b := Browse(s.m.View(), &command.Caller{Protocol: command.Etcd})
	for _, c := range []struct {
		s    Scope
		want string
	}{
		{Scope{}, "a a/ a//y a/1 a/2/x a/2/y ab b"},
		{Scope{Depth: 1}, "a a/ ab b"},
		{Scope{Below: "a"}, "a/ a//y a/1 a/2/x a/2/y"},
		{Scope{Below: "a", Self: true}, "a a/ a//y a/1 a/2/x a/2/y"},
		{Scope{Below: "a/", Self: true}, "a/ a//y a/1 a/2/x a/2/y"},
		{Scope{Below: "a", Self: true, Depth: 1}, "a a/ a//y a/1 a/2/"},
		{Scope{Below: "a", Depth: 2}, "a/ a//y a/1 a/2/x a/2/y"},
		{Scope{Below: "none", Self: true}, ""},
		{Scope{Node: true, Below: "/p"}, "/p/1 /p/2 /p/2/x"},
		{Scope{Node: true, Below: "/p", Self: true}, "/p /p/1 /p/2 /p/2/x"},
		{Scope{Node: true, Below: "/p", Self: true, Depth: 1}, "/p /p/1 /p/2"},
		{Scope{Node: true, Below: "/", Depth: 1}, "/p /pq /zookeeper"},
	} {
		if got := itemsText(b, c.s); got != c.want {
			t.Errorf("%+v: %s, want %s", c.s, got, c.want)
		}
		for name, next := range map[string]func(Scope, *Item) string{
			"that of the item":  func(_ Scope, it *Item) string { return it.NextFrom() },
			"that of the scope": func(s Scope, it *Item) string { return s.NextFrom(it.Name) },
		} {
			var got []string
			for s, more := c.s, true; more && len(got) < 20; {
				more = false
				b.Items(s, func(it *Item) bool {
					got, s.From, more = append(got, it.Name), next(s, it), true
					return false
				})
			}
			if text := strings.Join(got, " "); text != c.want {
				t.Errorf("%+v, one by one, with %s: %s, want %s", c.s, name, text, c.want)
			}
		}
	}
}

// TestItems compares whole items: data, counters, owner, author, times, and what is special about znodes.
func TestItems(t *testing.T) {
	s := newEdits(t)
	ann := command.Caller{Protocol: command.Etcd, User: "ann", Identities: from("10.0.0.7")}
	s.ids[1] = from("::1", command.Identity{Scheme: schemeDigest, ID: "bob:h"})
	guarded := []command.ACL{acl(command.PermAll, schemeDigest, "bob:h"), acl(command.PermRead, schemeWorld, anyone)}
	s.ok(&command.LeaseGrant{ID: 7, TTL: 60})
	s.now = 10_000
	s.must(OK, ann, &command.Put{Key: "k", Value: []byte("1"), Lease: 7})
	s.now = 20_000
	s.want(OK, &command.Create{Path: "/t", Data: []byte("1"), ACL: guarded, Flags: command.FlagTTL, TTL: 5000})
	s.now = 30_000
	s.want(OK, &command.SetData{Path: "/t", Data: []byte("2"), Version: -1})
	s.must(OK, ann, &command.Put{Key: "k", Value: []byte("2"), Lease: 7})
	s.now = 40_000
	s.want(OK, withFlags("/c", command.FlagContainer))
	s.want(OK, withFlags("/e", command.FlagEphemeral))
	s.must(OK, ann, &command.Put{Key: "/zk/i/x"})
	masked := []command.ACL{acl(command.PermAll, schemeDigest, "bob:x"), guarded[1]}
	const byAnn, byBob = "ann from 10.0.0.7", "digest:bob from ::1"
	node := func(path, by string, it Item) Item {
		it.Name, it.Node, it.Stat, it.By, it.Seq = path, true, s.stat(path), by, treeOf(s.m).Get(path).Seq()
		if it.ACL == nil {
			it.ACL, it.Data = openList(), []byte{}
			it.ChangedMS, it.CreatedMS = 40_000, 40_000
		}
		kv, _ := s.kv("/zk" + path)
		it.Revision, it.Create, it.Version = kv.ModRevision, kv.CreateRevision, kv.Version-1 // as ZooKeeper counts
		return it
	}
	k, _ := s.kv("k")
	anybody := etcdCaller()
	now := Browse(s.m.View(), &anybody)
	for _, want := range []Item{
		{
			Name: "k", Data: []byte("2"), Revision: k.ModRevision, Create: k.ModRevision - 3, Version: 2, Owner: 7, Seq: plainOf(s.m).Get("k").Seq(),
			By: byAnn, ChangedMS: 30_000, CreatedMS: 10_000,
		},
		node("/t", byBob, Item{Data: []byte("2"), ACL: masked, TTLMS: 5000, ChangedMS: 30_000, CreatedMS: 20_000}),
		node("/c", byBob, Item{Container: true}),
		node("/e", byBob, Item{Owner: 1}),
		node("/i", byAnn, Item{Implicit: true}),
	} {
		got, code := now.Item(want.Name, want.Node)
		if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Item{})); diff != "" || code != OK {
			t.Errorf("%s: %v (-want +got):\n%s", want.Name, code, diff)
		}
	}
	for name, node := range map[string]bool{"none": false, "/none": true, "/t": false, "k": true} {
		if it, code := now.Item(name, node); code != map[bool]Code{false: KeyNotFound, true: NoNode}[node] || it.Name != "" {
			t.Errorf("%s, a znode %v: %v, %+v", name, node, code, it)
		}
	}

	// a client that could change the list then and cannot now gets no hashes from that time
	s.want(OK, &command.SetACL{Path: "/c", ACL: append(openList(), guarded[0]), Version: -1})
	then := s.m.seq
	s.want(OK, &command.SetACL{Path: "/c", ACL: guarded, Version: -1})
	if it, code := Browse(s.m.View(), &anybody).At(then).Item("/c", true); code != OK || len(it.ACL) != 2 || it.ACL[1].ID != "bob:x" {
		t.Errorf("the former list is %v, %v", it.ACL, code)
	}
	if it, _ := Browse(s.m.View(), &command.Caller{}).Item("/c", true); it.ACL[0].ID != "bob:h" {
		t.Errorf("okapi itself sees %v", it.ACL)
	}
}
