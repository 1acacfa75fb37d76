package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestChangesReachTheFloor: the change at the revision to which history was compacted can still be read, and those
// before it cannot.
func TestChangesReachTheFloor(t *testing.T) {
	s := newStore(t)
	s.put("a/1=1", "a/2=2", "a/3=3", "a/4=4", "/zk/a/1=1", "/zk/a/2=2", "/zk/a/3=3", "/zk/a/4=4", "k=1", "gone=1")
	s.delete("gone")
	s.delete("k")
	s.put("k=2")
	revisionOf := func(key string) int64 {
		kv, _ := s.kv(key)
		return kv.ModRevision
	}
	third := plainOf(s.m).Get("a/3").Seq()
	for _, c := range []struct {
		name  string
		floor int64
		query ChangeQuery
		want  string
	}{
		{"keys", revisionOf("a/3"), ChangeQuery{Subtree: Subtree{Name: "a", Deep: true}}, "a/4:1 a/3:1"},
		{"older keys", revisionOf("a/2"), ChangeQuery{Subtree: Subtree{Name: "a", Deep: true}, Before: third}, "a/2:1"},
		{"newer keys", revisionOf("a/1"), ChangeQuery{Subtree: Subtree{Name: "a", Deep: true}, After: third}, "a/4:1"},
		{"newer changes of a key", revisionOf("a/1"), ChangeQuery{Subtree: Subtree{Name: "a/3"}, After: third}, ""},
		{"znodes", revisionOf("/zk/a/3"), ChangeQuery{Subtree: Subtree{Name: "/a", Node: true, Deep: true}}, "/a/4:1 /a/3:1"},
		{"a key that was written before", revisionOf("a/3"), ChangeQuery{Subtree: Subtree{Name: "a/1"}}, "a/1:1"},
		{"a znode that was written before", revisionOf("/zk/a/3"), ChangeQuery{Subtree: Subtree{Name: "/a/1", Node: true}}, "/a/1:1"},
		{"a key that was removed before", revisionOf("k"), ChangeQuery{Subtree: Subtree{Name: "gone"}}, ""},
		{"a removal", revisionOf("k") - 1, ChangeQuery{Subtree: Subtree{Name: "k"}}, "k:1 k:3"},
	} {
		m := reload(t, s.m)
		plainOf(m).SetFloor(c.floor)
		treeOf(m).SetFloor(c.floor)
		var got []string
		code := Browse(m.View(), &command.Caller{Protocol: command.Etcd}).Changes(c.query, func(p *ItemChange) bool {
			got = append(got, fmt.Sprintf("%s:%d", p.Name, p.Kind))
			return p.Kind != Removed // what a removed item was before may be known
		})
		if text := strings.Join(got, " "); code != OK || text != c.want {
			t.Errorf("%s: %v, %s, want %s", c.name, code, text, c.want)
		}
	}
}

// TestChanges compares all that is reported about the changes of a znode and of a key: alone, with what is below them,
// and when they are followed.
func TestChanges(t *testing.T) {
	s := newEdits(t)
	ann := command.Caller{Protocol: command.Etcd, User: "ann"}
	s.ids[1] = from("::1")
	begin := s.m.seq
	for i, c := range []struct {
		who command.Caller
		do  command.Command
	}{
		{ann, put("k", "1")}, {ann, put("/zk/n", "1")}, {command.Caller{}, put("k", "2")}, {s.caller(1), &command.SetData{Path: "/n", Data: []byte("2"), Version: -1}},
		{s.caller(1), &command.SetACL{Path: "/n", ACL: openList(), Version: -1}}, {s.caller(1), newNode("/n/x")}, {s.caller(1), &command.Delete{Path: "/n/x", Version: -1}},
		{ann, del("k")}, {ann, del("/zk/n")},
	} {
		s.now = int64(10_000 * (i + 1))
		s.must(OK, c.who, c.do)
	}
	keys := []string{"k:3 by ann at 80", "k:2=2 by okapi at 30", "k:1=1 by ann at 10"}
	nodes := []string{"/n:3 by ann at 90", "/n:4=2 by ::1 at 50", "/n:2=2 by ::1 at 40", "/n:1=1 by ann at 20"}
	below := slices.Insert(slices.Clone(nodes), 1, "/n/x:3 by ::1 at 70", "/n/x:1= by ::1 at 60")
	anybody := etcdCaller()
	b := Browse(s.m.View(), &anybody)
	for _, c := range []struct {
		e    Subtree
		want []string
	}{
		{Subtree{Name: "k"}, keys}, {Subtree{Name: "k", Deep: true}, keys}, {Subtree{Name: "/n", Node: true}, nodes}, {Subtree{Name: "/n", Node: true, Deep: true}, below},
	} {
		var got []string
		last := uint64(0)
		note := func(p *ItemChange) bool {
			text := fmt.Sprintf("%s:%d=%s by %s at %d", p.Name, p.Kind, p.Data, p.By, p.ChangedMS/1000)
			if p.Kind == Removed {
				text = strings.Replace(text, "=", "", 1)
			}
			if p.Command == 0 || p.Command > p.Seq || p.Node != c.e.Node || p.Revision == 0 {
				t.Errorf("%s: %+v", text, p)
			}
			got, last = append(got, text), p.Seq
			return true
		}
		if code := b.Changes(ChangeQuery{Subtree: c.e}, note); code != OK {
			t.Errorf("%+v: %v", c.e, code)
		}
		same(t, fmt.Sprintf("changes of %+v", c.e), got, c.want)
		first := last
		got = nil
		reached, code := b.ChangesAfter(c.e, begin, note)
		slices.Reverse(got)
		if same(t, fmt.Sprintf("changes of %+v, followed", c.e), got, c.want); code != OK || reached != s.m.seq {
			t.Errorf("%+v: %v, reached %d, want %d", c.e, code, reached, s.m.seq)
		}
		got = nil
		b.Changes(ChangeQuery{Subtree: c.e, Before: first + 1}, note)
		same(t, fmt.Sprintf("the first change of %+v", c.e), got, c.want[len(c.want)-1:])
	}

	s.ids[1] = []command.Identity{{Scheme: schemeSuper}}
	s.make("/zookeeper/quota/n")
	for name, want := range map[string]int{rootPath: 7, systemPath: 4, quotaPath: 2} { // what always exists was created once
		n := 0
		Browse(s.m.View(), &command.Caller{}).Changes(ChangeQuery{Subtree: Subtree{Name: name, Node: true, Deep: true}, Before: s.m.seq + 1}, func(p *ItemChange) bool {
			if n++; inSystem(p.Name) != inSystem(name) {
				t.Errorf("%s changed below %s", p.Name, name)
			}
			return true
		})
		same(t, "number of changes below "+name, n, want)
	}

	s.want(OK, withACL("/shut", acl(command.PermAll, schemeDigest, "bob:h")))
	b = Browse(s.m.View(), &anybody)
	if code := b.Changes(ChangeQuery{Subtree: Subtree{Name: "/shut", Node: true}}, func(*ItemChange) bool { return true }); code != NoAuth {
		t.Errorf("a znode that may not be read: %v", code)
	}
}
