package state

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// followed returns a world whose tree is a copy of that of a ZooKeeper at a zxid. It has the znode /a, and /e of the
// session 7.
func followed(t *testing.T, zxid int64) *world {
	w := newWorld(t, zkSettings())
	w.raise(command.LevelFollowing)
	inside := command.Caller{}
	w.must(OK, inside, &command.Follow{Term: 1, Phase: command.Copying, Servers: []string{"zk1:2888"}})
	w.must(OK, inside, &command.Replay{Term: 1, Changes: []command.Change{{Kind: command.ChangeOpen, Owner: 7, Data: []byte("0123456789abcdef"), Timeout: 4000}}})
	w.must(OK, inside, &command.Replay{Term: 1, Changes: []command.Change{
		{Kind: command.ChangeCopy, Path: "/a", Data: []byte("x"), ACL: openList(), Copied: &command.CopiedNumbers{Czxid: 3, Mzxid: 5, Pzxid: 3, Version: 2}},
		{Kind: command.ChangeCopy, Path: "/e", ACL: openList(), Owner: 7, Copied: &command.CopiedNumbers{Czxid: 4, Mzxid: 4, Pzxid: 4}},
	}})
	w.must(OK, inside, &command.Follow{Term: 1, Phase: command.Following, Servers: []string{"zk1:2888"}, Zxid: zxid})
	return w
}

// TestFollow: a copy takes only the next transaction of its ZooKeeper. Its sessions are not counted down until the
// cluster takes over.
func TestFollow(t *testing.T) {
	const zxid = 3<<32 + 9
	w, inside := followed(t, zxid), command.Caller{}
	change := &command.Replay{Term: 1, Zxid: zxid + 1, Time: 77, Session: 7, Changes: []command.Change{{Kind: command.ChangeData, Path: "/a", Data: []byte("y")}}}
	w.must(OK, inside, change)
	if got := w.m.node("/a"); got.mzxid != zxid+1 || got.mtime != 77 || got.version != 3 || string(got.data) != "y" {
		t.Errorf("/a is %+v", got)
	}
	w.must(Stale, inside, change)
	w.must(Stale, inside, &command.Replay{Term: 1, Zxid: zxid + 3})
	w.must(NoNode, inside, &command.Replay{Term: 1, Zxid: zxid + 2, Changes: []command.Change{{Kind: command.ChangeData, Path: "/a", Data: []byte("z")}, {Kind: command.ChangeDelete, Path: "/b"}}})
	if got := w.m.node("/a"); string(got.data) != "y" || w.m.zxid != zxid+1 {
		t.Errorf("a transaction that did not fit left %+v at zxid %#x", got, w.m.zxid)
	}
	w.must(FollowsZooKeeper, command.Caller{Protocol: command.ZooKeeper}, &command.OpenSession{ID: 9})
	w.must(FollowsZooKeeper, etcdCaller(), put("/zk/a", "mine"))
	if w.m.following.checksum != w.m.checksumTree() {
		t.Error("a put that was refused has changed the checksum")
	}
	w.must(Stale, inside, &command.Replay{Term: 2, Zxid: zxid + 2})
	w.must(OK, etcdCaller(), put("plain", "x"))
	w.must(Stale, inside, &command.Expire{ID: 7, Generation: 2, Term: w.m.term})
	if w.m.zxid != zxid+1 {
		t.Errorf("the zxid is %#x", w.m.zxid)
	}
	w.must(OK, inside, &command.Replay{Term: 1, Zxid: zxid + 2, Changes: []command.Change{{Kind: command.ChangeOpen, Owner: 6, Timeout: 4000}}})
	if len(w.out.Leases) > 0 {
		t.Errorf("sessions are counted down: %+v", w.out.Leases)
	}
	w.must(OK, inside, &command.Follow{Term: 1})
	if last := len(w.out.Leases) - 1; last < 0 || w.out.Leases[last].ID != 7 || w.out.Leases[last].TTLMS != 4000 {
		t.Errorf("after the takeover, the sessions are %+v", w.out.Leases)
	}
	if w.m.zxid != (3+epochsAhead)<<32 {
		t.Errorf("after the takeover, the zxid is %#x", w.m.zxid)
	}
	w.must(OK, etcdCaller(), put("/zk/a", "mine"))
	w.must(NotEmpty, inside, &command.Follow{Term: 1, Phase: command.Copying})
}

// TestFollowedSum: the checksum of the copy follows each change, and shows since when the tree differs from that of the
// ZooKeeper.
func TestFollowedSum(t *testing.T) {
	w, inside := followed(t, 9), command.Caller{}
	for _, c := range []command.Change{
		{Kind: command.ChangeCreate, Path: "/b", Data: []byte("1"), ACL: openList()},
		{Kind: command.ChangeCreate, Path: "/b/c", ACL: openList(), Owner: 7},
		{Kind: command.ChangeData, Path: "/b", Data: []byte("2")},
		{Kind: command.ChangeACL, Path: "/b", ACL: openList()},
		{Kind: command.ChangeDelete, Path: "/a"},
		{Kind: command.ChangeClose, Owner: 7},
	} {
		w.must(OK, inside, &command.Replay{Term: 1, Zxid: w.m.zxid + 1, Time: 5, Session: 7, Changes: []command.Change{c}})
		if got, want := w.m.following.checksum, w.m.checksumTree(); got != want {
			t.Fatalf("after %+v the checksum is %x, want %x", c, got, want)
		}
	}
	for _, c := range []struct{ wrong, since int64 }{{0, 0}, {1, 17}, {2, 17}, {0, 0}} {
		w.must(OK, inside, &command.Replay{Term: 1, Zxid: w.m.zxid + 1, HasDigest: true, Digest: w.m.following.checksum + c.wrong})
		if since := w.m.View().Following().DiffersSince; since != c.since {
			t.Errorf("with a checksum that is wrong by %d, the tree differs since %#x, want %#x", c.wrong, since, c.since)
		}
	}
}

// TestCopiedAgain: watches learn of a znode that was deleted and created again while okapi was away. It can have the
// version that it had before.
func TestCopiedAgain(t *testing.T) {
	w, inside := followed(t, 9), command.Caller{}
	w.must(OK, inside, &command.Follow{Term: 1, Phase: command.Copying, Servers: []string{"zk1:2888"}})
	before := w.m.seq
	w.must(OK, inside, &command.Replay{Term: 1, Changes: []command.Change{
		{Kind: command.ChangeCopy, Path: "/a", Data: []byte("new"), ACL: openList(), Copied: &command.CopiedNumbers{Czxid: 8, Mzxid: 8, Pzxid: 8, Version: 2}},
	}})
	var changed []string
	w.m.View().Log(true).EachAfter(before, func(c *Change, _ uint64) bool {
		if c != nil {
			changed = append(changed, c.Key)
		}
		return true
	})
	same(t, "the changed keys", strings.Join(changed, " "), "/zk/a")
}

// TestNoMomentBeforeCopy: a moment before the tree was copied cannot be read. It would show no znodes, and a restore of
// it would delete them all from the ZooKeeper. Another copy keeps the history.
func TestNoMomentBeforeCopy(t *testing.T) {
	w, inside := followed(t, 9), command.Caller{}
	copied := w.m.seq
	moment := func(seq uint64) Code {
		_, code := Browse(w.m.View(), &inside).After(seq, true)
		return code
	}
	w.must(OK, inside, &command.Replay{Term: 1, Zxid: 10, Changes: []command.Change{{Kind: command.ChangeData, Path: "/a", Data: []byte("y")}}})
	if before, at := moment(copied-1), moment(copied); before != Compacted || at != OK {
		t.Errorf("before the copy: %v, and after it: %v", before, at)
	}
	w.must(OK, inside, &command.Follow{Term: 1, Phase: command.Copying, Servers: []string{"zk1:2888"}})
	w.must(OK, inside, &command.Follow{Term: 1, Phase: command.Following, Servers: []string{"zk1:2888"}, Zxid: 20})
	if code := moment(copied); code != OK {
		t.Errorf("after another copy, the history is gone: %v", code)
	}
}
