package state

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// newEdits is a store that takes edits.
func newEdits(t failer) *store {
	s := newStore(t)
	s.raise(command.LevelEdits)
	return s
}

func editOf(items ...command.EditItem) *command.Edit { return &command.Edit{Items: items} }

func setNode(path, data string) command.EditItem {
	return command.EditItem{Node: true, Name: path, Data: []byte(data)}
}

func setKey(key, data string) command.EditItem {
	return command.EditItem{Name: key, Data: []byte(data)}
}

func removal(name string) command.EditItem {
	return command.EditItem{Node: name[0] == '/', Name: name, Remove: true}
}

// All items change at one revision, or none does. The refusal says which item was to blame.
func TestEditIsOne(t *testing.T) {
	s := newEdits(t)
	s.put("k=1", "/zk/a/b=1")
	at := s.m.revision
	r := s.ok(editOf(removal("/a"), setKey("k", "2"), setNode("/c", "2"), setNode("/c/d", "2"), removal("/a/b")))
	same(t, "events", s.events(), []string{"deleted /a/b", "deleted /a", "created /c", "created /c/d"})
	if r.Revision != at+1 {
		t.Errorf("revision %d, want %d", r.Revision, at+1)
	}
	same(t, "keys", s.all("/zk", "/zl"), []string{"/zk/c", "/zk/c/d"})
	s.audit()

	for _, c := range []struct {
		code   Code
		detail string
		bad    command.EditItem
	}{
		{NotEmpty, "2", removal("/c")},
		{NoNode, "2 parent does not exist", setNode("/x/y", "")},
		{NoNode, "2", command.EditItem{Node: true, Name: "/x", KeepData: true}},
		{KeyNotFound, "2", command.EditItem{Name: "x", If: command.IfPresent}},
		{Changed, "2", command.EditItem{Name: "k", If: command.IfAbsent}},
		{Changed, "2", command.EditItem{Name: "k", If: command.IfUnchanged, Changed: at}},
		{InvalidPath, "2 path ends with /", setNode("/x/", "")},
		{BadArguments, "2 node is reserved", setNode("/zookeeper/config", "")},
		{BadArguments, "2 node is reserved", removal("/")},
		{BadArguments, "2 key is that of the znode /c", setKey("/zk/c", "")},
		{BadArguments, "2 keys that begin with /zk are reserved for znodes: choose another key", setKey("/zk", "")},
		{BadArguments, "2 keys that begin with /zk are reserved for znodes: choose another key", setKey("/zkx", "")},
		{BadArguments, "2 key is empty", setKey("", "")},
		{BadArguments, "2 kind is not possible", command.EditItem{Node: true, Name: "/x", Kind: command.NodeImplicit + 1}},
		{BadArguments, "2 TTL is not possible", command.EditItem{Node: true, Name: "/x", Kind: command.NodeTTL}},
		{InvalidACL, "2", command.EditItem{Node: true, Name: "/x", ACL: []command.ACL{acl(1, "no", "body")}}},
	} {
		if r := s.refused(c.code, editOf(setKey("k", "3"), setNode("/d", "3"), c.bad)); r.Detail != c.detail {
			t.Errorf("%+v: %v %q, want %q", c.bad, r.Code, r.Detail, c.detail)
		}
	}
	s.audit()
}

// An edit of an item is refused if its data or its access list has changed since the author has read it.
func TestEditIfUnchanged(t *testing.T) {
	s := newEdits(t)
	s.put("/zk/a=1", "k=1")
	seen := func(name string, node bool) command.EditItem {
		c := etcdCaller()
		it, code := Browse(s.m.View(), &c).Item(name, node)
		if code != OK {
			t.Fatal(name, code)
		}
		e := command.EditItem{Node: node, Name: name, If: command.IfUnchanged, Changed: it.Revision, Data: []byte("mine")}
		if node {
			e.Changed, e.Aversion = it.Stat.Mzxid, it.Stat.Aversion
		}
		return e
	}
	node, key := seen("/a", true), seen("k", false)
	s.make("/a/child") // changes neither
	s.ok(editOf(node, key))
	s.refused(Changed, editOf(node))
	s.refused(Changed, editOf(key))

	node = seen("/a", true)
	s.want(OK, &command.SetACL{Path: "/a", ACL: []command.ACL{acl(command.PermAll, "world", "anyone"), acl(1, "ip", "::1")}, Version: -1})
	s.refused(Changed, editOf(node))

	node = seen("/a/child", true)
	s.ok(editOf(removal("/a/child")))
	s.make("/a/child")
	s.refused(Changed, editOf(node))
}

// What an item does not name stays as it is.
func TestEditKeeps(t *testing.T) {
	s := newEdits(t)
	mine := []command.ACL{acl(command.PermAll, "world", "anyone"), acl(command.PermRead, "ip", "::1")}
	s.ok(&command.LeaseGrant{ID: 7, TTL: 9})
	s.ok(&command.Put{Key: "k", Value: []byte("1"), Lease: 7})
	s.want(OK, &command.Create{Path: "/a", Data: []byte("1"), ACL: mine, Flags: command.FlagTTL, TTL: 5000})
	s.want(OK, withFlags("/e", command.FlagEphemeral))

	s.ok(editOf(setKey("k", "2"), setNode("/a", "2"), setNode("/a/b", ""), setNode("/e", "2")))
	same(t, "ACL of a new node", s.m.node("/a/b").acl.entries, mine)
	a, e := s.m.node("/a"), s.m.node("/e")
	if kv, _ := s.kv("k"); kv.Lease != 7 || a.kind != ttlNode || a.ttl != 5000 || a.version != 1 || a.aversion != 0 || e.owner != 1 {
		t.Errorf("key %+v, nodes %+v, %+v", kv, a, e)
	}
	s.refused(BadArguments, editOf(command.EditItem{Node: true, Name: "/e", KeepData: true, Kind: command.NodePersistent}))

	s.now += 10_000
	s.ok(editOf(command.EditItem{Name: "k", KeepData: true, DropLease: true}, command.EditItem{Node: true, Name: "/a", KeepData: true, Kind: command.NodePersistent},
		command.EditItem{Node: true, Name: "/a/b", KeepData: true, Kind: command.NodeTTL, TTL: 5000}, command.EditItem{Node: true, Name: "/e", KeepData: true, ACL: mine}))
	if reap := s.m.View().Reapable(s.now, 9); len(reap) > 0 || s.m.reapable.count != 1 {
		t.Errorf("a TTL that has begun now is over: %v; %d nodes may be reaped one day", reap, s.m.reapable.count)
	}
	if a, e := s.m.node("/a"), s.m.node("/e"); string(a.data) != "2" || a.kind != persistent || a.ttl != 0 || e.aversion != 1 || e.version != 1 {
		t.Errorf("nodes %+v, %+v", a, e)
	}
	s.ok(&command.LeaseRevoke{ID: 7})
	if kv, there := s.kv("k"); !there || string(kv.Value) != "2" || kv.Lease != 0 || kv.Version != 3 {
		t.Errorf("after the lease that it was taken off, the key is there %v: %+v", there, kv)
	}
	rev := s.m.revision
	s.ok(editOf(command.EditItem{Name: "k", KeepData: true, DropLease: true})) // it has none any more
	same(t, "revision", s.m.revision, rev)
	s.audit()
}

// Missing parents are created as the edit says. Existing ones stay as they are.
func TestEditParents(t *testing.T) {
	s := newEdits(t)
	s.ok(&command.Edit{Parents: command.NodeImplicit, Items: []command.EditItem{setNode("/a/b/c", "")}})
	s.ok(&command.Edit{Parents: command.NodePersistent, Items: []command.EditItem{setNode("/p/q/r", "")}})
	s.ok(editOf(command.EditItem{Node: true, Name: "/p", If: command.IfMissing, Data: []byte("new")}, command.EditItem{Node: true, Name: "/n", If: command.IfMissing, Data: []byte("new")}))
	s.ok(editOf(removal("/a/b/c"), removal("/p/q/r")))
	same(t, "keys", s.all("/zk", "/zl"), []string{"/zk/n", "/zk/p", "/zk/p/q"})
	same(t, "data", string(s.data("/p"))+string(s.data("/n")), "new")
	s.audit()
}

// Access lists apply to edits as to both protocols. The author of a new znode may fill it, whatever its list says.
func TestEditAccess(t *testing.T) {
	s := newEdits(t)
	list := func(p command.Permission) []command.ACL { return []command.ACL{acl(p, "world", "anyone")} }
	s.want(OK, withACL("/ro", list(command.PermRead)...))
	s.want(OK, withACL("/w", list(command.PermWrite)...))
	s.must(OK, command.Caller{}, newNode("/ro/child"))
	for _, it := range []command.EditItem{
		setNode("/ro", ""), setNode("/ro/new", ""), removal("/ro/child"), {Node: true, Name: "/w", KeepData: true, ACL: list(31)},
		{Node: true, Name: "/ro", KeepData: true, Kind: command.NodeContainer},
	} {
		if r := s.refused(PermissionDenied, editOf(it)); r.Detail != "0" {
			t.Errorf("%+v: %q", it, r.Detail)
		}
	}
	s.ok(editOf(command.EditItem{Node: true, Name: "/new", ACL: list(command.PermRead)}, setNode("/new/x", "")))
	s.refused(PermissionDenied, editOf(setNode("/new/y", "")))
}

// A caller that may write a key but not read it cannot find out by an edit when it was changed.
func TestEditComparesWhatMayBeRead(t *testing.T) {
	s := newGuarded(t)
	s.raise(command.LevelEdits)
	s.must(OK, s.as("root"), &command.ChangeRole{Action: command.GrantPermission, Name: "tom", Key: "w", Use: command.UseWrite})
	s.must(OK, s.as("tom"), editOf(setKey("w", "1")))
	for _, changed := range []int64{1, s.m.revision} {
		s.must(PermissionDenied, s.as("tom"), editOf(command.EditItem{Name: "w", If: command.IfUnchanged, Changed: changed, KeepData: true}))
	}
}

// An imported znode may have an access list that no client could set. A client that restores the value sends the list
// too.
func TestEditWithForeignList(t *testing.T) {
	in, foreign := NewImport(1), []command.ACL{acl(command.PermAll, "world", "anyone"), acl(command.PermAll, "tickets", "ann")}
	if err := in.Znode("/a", &Znode{Data: []byte("1"), ACL: foreign}); err != nil {
		t.Fatal(err)
	}
	w := worldOf(t, in.Done(-1, 1), zkSettings())
	w.raise(command.LevelEdits)
	w.must(OK, etcdCaller(), editOf(command.EditItem{Node: true, Name: "/a", Data: []byte("2"), ACL: foreign}))
	if st := w.stat("/a"); string(w.data("/a")) != "2" || st.Aversion != 0 {
		t.Errorf("%q, %+v", w.data("/a"), st)
	}
	w.must(InvalidACL, etcdCaller(), editOf(command.EditItem{Node: true, Name: "/a", ACL: foreign[1:]}))
}

// When there is no more room, an edit that makes room is applied, with its conditions.
func TestEditWithoutRoom(t *testing.T) {
	s := newEdits(t)
	s.put("k=1", "copy=1")
	s.ok(&command.Alarm{Action: command.AlarmActivate, Member: 3, Alarm: command.AlarmNoSpace})
	s.refused(NoSpace, editOf(setKey("k", "2")))
	s.ok(editOf(command.EditItem{Name: "copy", If: command.IfPresent, KeepData: true}, removal("k")))
}

// The quota of keys counts what an edit adds, as for puts.
func TestEditCountsInTheQuota(t *testing.T) {
	settings := zkSettings()
	settings.QuotaBytes = 5000
	s := newStoreWith(t, settings)
	s.raise(command.LevelEdits)
	s.put("k=1")
	s.ok(editOf(setNode("/large", long(5000)))) // znodes have a quota of their own
	s.ok(editOf(setKey("k", long(2000))))
	s.refused(NoSpace, editOf(setKey("k", long(1000)), setKey(long(1500), ""))) // which raises the alarm
	s.ok(editOf(removal("k")))
	s.audit()
}

// editRequests are edits that can be of any size.
func editRequests() []request {
	path := func(i int) string { return fmt.Sprintf("/n%06d/a/b", i) }
	edit := func(w *world, n int, of func(i int) command.EditItem) (command.Caller, command.Command) {
		w.raise(command.LevelEdits)
		return etcdCaller(), &command.Edit{Parents: command.NodeImplicit, Items: each(n, of)}
	}
	put := func(w *world, n int) {
		for i := range n {
			w.must(OK, etcdCaller(), &command.Put{Key: "/zk" + path(i)})
		}
	}
	return []request{
		{command.KindEdit, "keys", func(w *world, n int) (command.Caller, command.Command) {
			return edit(w, n, func(i int) command.EditItem { return setKey(path(i), "x") })
		}},
		{command.KindEdit, "znodes whose parents are missing", func(w *world, n int) (command.Caller, command.Command) {
			return edit(w, n, func(i int) command.EditItem { return setNode(path(i), "x") })
		}},
		{command.KindEdit, "znodes that change", func(w *world, n int) (command.Caller, command.Command) {
			put(w, n)
			return edit(w, n, func(i int) command.EditItem { return setNode(path(i), "x") })
		}},
		{command.KindEdit, "znodes that go, parents first", func(w *world, n int) (command.Caller, command.Command) {
			put(w, n)
			return edit(w, 3*n, func(i int) command.EditItem {
				p := path(i % n)
				return removal(p[:len(p)-2*(2-i/n)])
			})
		}},
	}
}

// Sequential znodes come after those that an edit has restored or copied, and none fails because its name is taken. A
// time at the end of a name is no sequence number.
func TestEditKeepsSequence(t *testing.T) {
	for level, want := range map[uint64]string{command.LevelEdits: "/q/n-0000000002", command.LevelClickHouse: "/q/n-0000000008"} {
		w := newWorld(t, zkSettings())
		w.raise(level)
		w.make("/q")
		w.want(OK, &command.Edit{Items: []command.EditItem{{Node: true, Name: "/q/at-1766471234"}, {Node: true, Name: "/q/n-0000000007"}}})
		r := w.want(OK, withFlags("/q/n-", command.FlagSequential))
		if got := r.Body.(*CreateResult).Path; got != want {
			t.Errorf("at level %d the next node is %s, want %s", level, got, want)
		}
	}
	s := newEdits(t)
	s.raise(command.LevelClickHouse)
	s.make("/q")
	for next, restored := range []string{"n-0000000001", "n-0000000000"} { // the next number itself, and one that is over
		s.ok(editOf(setNode("/q/"+restored, "")))
		r := s.want(OK, withFlags("/q/n-", command.FlagSequential))
		same(t, "the node after "+restored, r.Body.(*CreateResult).Path, fmt.Sprintf("/q/n-%010d", []int{2, 4}[next]))
	}
}
