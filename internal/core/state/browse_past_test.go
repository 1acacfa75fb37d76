package state

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// written says for a change in which space it is, and which command made it.
type written struct {
	node     bool
	from, to uint64 // sequence numbers between which the command did all that it did
}

// writtenBy notes the changes of one command.
func writtenBy(m *Machine, from, to uint64, all map[uint64]written) {
	treeOf(m).ChangesAfter(from, func(k *treeVersion) bool {
		if k.Seq() <= to {
			all[k.Seq()] = written{true, from, to}
		}
		return k.Seq() < to
	})
	plainOf(m).ChangesAfter(from, func(k *plainVersion) bool {
		if k.Seq() <= to {
			all[k.Seq()] = written{false, from, to}
		}
		return k.Seq() < to
	})
}

// A past state has everything that a command did or nothing, however it is asked for, and although one space forgets
// earlier than the other.
func TestMomentsAreWhole(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		d := begin(t, randomSettings(t))
		m, out, all := d.m, Output{}, map[uint64]written{}
		m.Apply(next(m, command.Proposal{Command: &command.SetLevel{Level: command.LevelEdits}}), &out, nil)
		first := m.seq
		for range rapid.IntRange(1, 30).Draw(t, "entries") {
			from, p := m.seq, command.Proposal{Caller: etcdCaller()}
			switch rapid.IntRange(0, 6).Draw(t, "command") {
			case 0:
				p.Command = &command.Compact{Revision: m.revision}
			case 1:
				p = command.Proposal{Caller: command.Caller{}, Command: d.zookeeper()}
			case 2, 3:
				p.Command = d.txn(0)
			default:
				p.Command = d.edit()
			}
			m.Apply(next(m, p), &out, nil)
			writtenBy(m, from, m.seq, all)
			if d.chance(20) {
				m.Reclaim(1000, m.seq)
			}
		}
		b := Browse(m.View(), &command.Caller{})
		// between says whether a command did something to the space behind one number and up to another.
		between := func(node bool, from, to uint64) bool {
			for seq := from + 1; seq <= to; seq++ {
				if w, is := all[seq]; is && w.node == node {
					return true
				}
			}
			return false
		}
		for _, node := range []bool{true, false} {
			for number := first + 1; number <= m.seq; number++ {
				then, code := b.Before(number, node)
				if w := all[number]; code == OK && (between(node, then.Seq(), w.from) || between(node, w.from, then.Seq())) {
					t.Fatalf("node %v: before %d is %d, and its command began behind %d", node, number, then.Seq(), w.from)
				}
			}
			for rev := int64(1); rev <= m.revision; rev++ {
				then, code := b.AtRevision(rev, node)
				w := all[then.Seq()]
				if code == OK && between(node, w.from, then.Seq()) && between(node, then.Seq(), w.to) {
					t.Fatalf("node %v: revision %d ends with %d, in the midst of what a command did from %d to %d", node, rev, then.Seq(), w.from, w.to)
				}
			}
		}
	})
}

// The state before a command can be read for znodes after the keys that it wrote are compacted. For the keys it cannot.
func TestBeforeOutlivesCompaction(t *testing.T) {
	s := newEdits(t)
	s.put("/zk/a=1", "k=1")
	s.ok(editOf(setNode("/a", "2"), setKey("k", "2"), setNode("/b", "2"), setKey("k2", "2")))
	number := s.m.seq - 1 // /b, or its parent
	s.put("k=3")
	s.ok(&command.Compact{Revision: s.m.revision})
	s.m.Reclaim(1000, s.m.seq)
	b := Browse(s.m.View(), &command.Caller{})
	then, code := b.Before(number, true)
	if a, _ := then.Item("/a", true); code != OK || string(a.Data) != "1" {
		t.Errorf("/a was %q: %v", a.Data, code)
	}
	if _, code := b.Before(number, false); code != Compacted {
		t.Errorf("keys that are compacted can be read: %v", code)
	}
}

// A change of the root keeps the revision. After a compaction it cannot be told from an earlier command, so the state
// before its edit is unknown.
func TestBeforeEditOfRootAndCompactedKey(t *testing.T) {
	s := newEdits(t)
	s.ok(editOf(setNode("/", "2"), setKey("k", "2"), setNode("/a", "2")))
	number := s.m.seq
	if _, code := Browse(s.m.View(), &command.Caller{}).Before(number, true); code != OK {
		t.Errorf("before the compaction: %v", code)
	}
	s.ok(&command.Compact{Revision: s.m.revision})
	if then, code := Browse(s.m.View(), &command.Caller{}).Before(number, true); code != Compacted {
		t.Errorf("the state is that of change %d, in the midst of the edit: %v", then.Seq(), code)
	}
}

// What is reported about the past does not depend on when memory was freed. A compaction hides changes at once, also
// where the command of a change began with a key.
func TestPastAfterCompactionIsTheSameEverywhere(t *testing.T) {
	s := newStoreWith(t, command.Settings{TreeHistory: 600_000, ExtendedTypes: true})
	s.ok(&command.SetLevel{Level: command.LevelEdits})
	s.ok(editOf(setKey("k", "1"), setNode("/a", "1")))
	s.put("k=2")
	s.ok(&command.Compact{Revision: s.m.revision})
	sameHistory(t, reload(t, s.m), s.m)
}

// A caller that may no longer read a znode may not read its past. It does not get that right back when the znode is
// deleted.
func TestDeletedSecret(t *testing.T) {
	s := newEdits(t)
	s.put("/zk/a=", "/zk/a/b=secret")
	then, revision, nobody := s.m.seq, s.m.revision, etcdCaller()
	s.put("k=1")
	s.must(OK, command.Caller{}, &command.SetACL{Path: "/a/b", ACL: []command.ACL{acl(command.PermAll, "digest", "ann:hash")}, Version: command.AnyVersion})
	s.must(OK, command.Caller{}, &command.Delete{Path: "/a/b", Version: command.AnyVersion})
	b := Browse(s.m.View(), &nobody)
	if it, code := b.At(then).Item("/a/b", true); code != NoAuth {
		t.Errorf("%v: %q", code, it.Data)
	}
	same(t, "what has changed", toldOf(t, b, Subtree{Name: "/a", Node: true, Deep: true}, then), "/a/b:?>-")
	if res, code := rangeAt(s.m.View(), &nobody, &command.Range{Key: "/zk/a/b", Revision: revision}); code != PermissionDenied {
		t.Errorf("a range: %v, %+v", code, res)
	}
	for _, e := range []Subtree{{Name: "/a/b", Node: true}, {Name: "/a", Node: true, Deep: true}} {
		b.Changes(ChangeQuery{Subtree: e}, func(p *ItemChange) bool {
			if len(p.Data) > 0 {
				t.Errorf("the log of %+v has %q", e, p.Data)
			}
			return true
		})
	}
}

// contentOf returns the names and data of all znodes, or else of all plain keys.
func contentOf(b Browser, node bool) (text string) {
	below := ""
	if node {
		below = rootPath
	}
	if code := b.Items(Scope{Node: node, Below: below}, func(it *Item) bool { text += fmt.Sprintf("%s=%s ", it.Name, it.Data); return true }); code != OK {
		return code.String()
	}
	return text
}

// TestPastStates reads what was there after each command: by its revision, by its time, and right before the next one.
func TestPastStates(t *testing.T) {
	for _, prefix := range []string{"/zk", ""} {
		s := newStoreWith(t, command.Settings{TreePrefix: prefix, TreeHistory: 600_000, ExtendedTypes: true})
		s.raise(command.LevelEdits)
		type moment struct {
			time, revision int64
			seq            uint64
			content        map[bool]string
		}
		var all []moment
		note := func() {
			b := Browse(s.m.View(), &command.Caller{})
			all = append(all, moment{s.now, s.m.revision, s.m.seq, map[bool]string{true: contentOf(b, true), false: contentOf(b, false)}})
		}
		note()
		begin := s.now
		for _, c := range (ops{
			put("a", "1"), newNode("/n"), put("a", "2"), newNode("/n/x"), &command.SetData{Path: "/n", Data: []byte("1"), Version: -1},
			del("a"), &command.Delete{Path: "/n/x", Version: -1}, put("b", "1"), newNode("/m"),
		}) {
			s.now += 5000
			s.must(OK, command.Caller{}, c)
			note()
		}
		b := Browse(s.m.View(), &command.Caller{})
		want := func(what string, then Browser, code Code, node bool, want string) {
			t.Helper()
			if got := contentOf(then, node); code != OK || got != want {
				t.Errorf("prefix %q, %s, znodes %v: %v, %s, want %s", prefix, what, node, code, got, want)
			}
		}
		last := map[int64]moment{} // of each revision
		for i, at := range all {
			last[at.revision] = at
			for _, node := range []bool{true, false} {
				then, code := b.AtTime(at.time, node)
				want(fmt.Sprint("at the time of ", i), then, code, node, at.content[node])
				then, code = b.AtTime(at.time+4999, node)
				want(fmt.Sprint("before the time of ", i+1), then, code, node, at.content[node])
				if i > 0 {
					then, code = b.Before(at.seq, node)
					want(fmt.Sprint("before ", i), then, code, node, all[i-1].content[node])
				}
			}
		}
		for revision, at := range last {
			for _, node := range []bool{true, false} {
				then, code := b.AtRevision(revision, node)
				want(fmt.Sprint("at revision ", revision), then, code, node, at.content[node])
			}
		}
		for _, node := range []bool{true, false} {
			then, code := b.AtTime(1, node)
			want("before everything", then, code, node, all[0].content[node])
			same(t, "the first time that is known", b.Since(node), begin)
			_, code = b.Before(s.m.seq+1, node)
			same(t, "before a change that is to come", code, FutureRevision)
			_, code = b.AtRevision(s.m.revision+1, node)
			same(t, "at a revision that is to come", code, FutureRevision)
		}
		second := all[3] // a=2
		s.ok(&command.Compact{Revision: second.revision})
		b = Browse(s.m.View(), &command.Caller{})
		same(t, "the first time that is known of keys", b.Since(false), second.time)
		same(t, "the first time that is known of znodes", b.Since(true), begin)
		for ms, code := range map[int64]Code{second.time: OK, second.time - 1: Compacted} {
			_, got := b.AtTime(ms, false)
			same(t, "keys around a compaction", got, code)
			_, got = b.AtTime(ms, true)
			same(t, "znodes around it", got, OK)
		}
	}
}

// TestTimesBeforeTheTimeline: what was written before there were times is not known at any time.
func TestTimesBeforeTheTimeline(t *testing.T) {
	s := newStore(t)
	s.put("a=1")
	s.now += 5000
	s.raise(command.LevelEdits)
	at := s.now
	s.now += 5000
	s.put("a=2")
	b := Browse(s.m.View(), &command.Caller{})
	for ms, want := range map[int64]Code{at: OK, at - 1: Compacted} {
		if _, code := b.AtTime(ms, false); code != want {
			t.Errorf("at %d: %v, want %v", ms, code, want)
		}
	}
}
