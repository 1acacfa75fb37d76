package state

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestZnodeChanges: the changes of a command are those that a ZooKeeper logs, with the new versions. Statistics of quotas
// and the counters of parents are not among them.
func TestZnodeChanges(t *testing.T) {
	s := newStore(t)
	s.make("/a", "/zookeeper/quota/a", "/zookeeper/quota/a/zookeeper_limits", "/zookeeper/quota/a/zookeeper_stats")
	for _, c := range []struct {
		do   command.Command
		want string
	}{
		{newNode("/a/b"), "1 /a/b 1"},
		{&command.SetData{Path: "/a", Data: []byte("x"), Version: -1}, "3 /a 1"},
		{&command.SetACL{Path: "/a", ACL: openList(), Version: -1}, "4 /a 1"},
		{&command.Delete{Path: "/a/b", Version: -1}, "2 /a/b 0"},
		{&command.Multi{Ops: []command.Command{newNode("/a/c"), &command.SetData{Path: "/a/c", Version: -1}, &command.Delete{Path: "/a/c", Version: -1}}}, "1 /a/c 2, 3 /a/c 1, 2 /a/c 0"},
		{&command.Check{Path: "/a"}, ""},
	} {
		before := s.m.View().Seq()
		if c.want != "" {
			s.want(OK, c.do)
		}
		after := s.m.View().Seq()
		s.make(fmt.Sprintf("/later-%d", after))
		got := ""
		for i, one := range s.m.View().ZnodeChanges(before, after) {
			if i > 0 {
				got += ", "
			}
			got += fmt.Sprintf("%d %s %d", one.Kind, one.Path, one.Number)
		}
		same(t, c.do.Kind().String(), got, c.want)
	}
}

// TestGiveBack: nothing changes the tree until the ZooKeeper has everything. Then only the ZooKeeper writes there.
// Sessions do not end here. If the ZooKeeper does not get everything, clients write here again.
func TestGiveBack(t *testing.T) {
	w, inside := followed(t, 3<<32+9), command.Caller{}
	back := &command.Follow{Term: 1, Phase: command.GivenBack}
	w.must(Stale, inside, back)
	w.must(OK, inside, &command.Follow{Term: 1})
	w.must(OK, etcdCaller(), put("/zk/a", "mine"))
	write := func(sequence uint64) {
		client := command.Caller{Protocol: command.ZooKeeper, Session: 7, Generation: w.m.leases.session(7).generation, Sequence: sequence}
		w.must(OK, client, &command.SetData{Path: "/a", Version: command.AnyVersion})
	}
	write(1)
	w.must(Stale, inside, &command.Follow{Term: 2, Phase: command.GivenBack})
	zxid := w.m.zxid
	w.must(OK, inside, back)
	if last := len(w.out.Leases) - 1; last < 0 || w.out.Leases[last].ID != 7 || !w.out.Leases[last].Gone {
		t.Errorf("sessions are still counted down: %+v", w.out.Leases)
	}
	w.must(FollowsZooKeeper, etcdCaller(), put("/zk/a", "late"))
	w.must(Stale, inside, &command.Expire{ID: 7, Generation: 1, Term: 1})
	if now := w.m.View().Following(); w.m.zxid != zxid || now.Phase != command.GivenBack || len(now.Servers) != 1 || now.checksum != w.m.checksumTree() {
		t.Errorf("at zxid %#x, want %#x: %+v", w.m.zxid, zxid, now)
	}
	theirs := &command.Replay{Term: 1, Zxid: (zxid>>32+1)<<32 + 1, Changes: []command.Change{{Kind: command.ChangeData, Path: "/a", Data: []byte("theirs")}}}
	w.must(Stale, inside, theirs)
	w.must(Stale, inside, &command.Follow{Term: 1})
	w.must(Stale, inside, &command.Follow{Term: 1, Phase: command.Copying})

	keep, goOn := &command.Follow{Term: 1, Phase: command.GivingBack}, &command.Follow{Term: 1, Phase: command.Following}
	w.must(OK, inside, keep)
	if last := len(w.out.Leases) - 1; last < 0 || w.out.Leases[last].ID != 7 || w.out.Leases[last].Gone {
		t.Errorf("sessions are not counted down again: %+v", w.out.Leases)
	}
	write(2)
	if v := w.m.View(); v.IsBeyondItsEpoch(zxid) || !v.IsBeyondItsEpoch(zxid+1) {
		t.Errorf("the epochs end at %#x, want %#x", w.m.epochs.ends, zxid)
	}
	w.must(Stale, inside, keep)
	w.must(Stale, inside, goOn)
	w.must(OK, inside, back)
	w.must(OK, inside, goOn)
	w.must(Stale, inside, keep)
	theirs.Zxid = (w.m.zxid>>32+1)<<32 + 1
	w.must(OK, inside, theirs)

	w.must(Stale, inside, &command.Follow{Term: 1, Phase: command.Forgotten})
	w.must(OK, inside, &command.Follow{Term: 1})
	w.must(OK, inside, &command.Follow{Term: 1, Phase: command.Forgotten})
	w.must(BadArguments, inside, back) // There is no ZooKeeper any more.

	w = newWorld(t, zkSettings())
	w.raise(command.LevelFollowing)
	w.must(BadArguments, inside, back)
}
