package zkfollow

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// tree has the stats of znodes. The path of the root is empty.
type tree map[string]numbers

// paths returns all paths but the root's, parents first.
func (t tree) paths() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t)), func(path string) bool { return path == "" })
}

// parentAt returns the stat of a znode that the first transaction has created.
func parentAt(pzxid int64, creates int32) numbers {
	return numbers{czxid: 1, pzxid: pzxid, creates: creates}
}

// sendTree sends a complete snapshot.
func (l *sourceConn) sendTree(zxid int64, nodes tree) {
	l.snapshotWith(zxid, nodes, nodes.paths()...)
	l.join(zxid)
	synctest.Wait()
}

// /p has had the children a and b, and b is deleted. Then a snapshot comes in which /p has an older Pzxid.
func TestOlderPzxid(t *testing.T) {
	a, b := numbers{czxid: 2}, numbers{czxid: 3}
	for name, c := range map[string]struct {
		later tree
		want  error
	}{
		"3.4 has forgotten it": {tree{"/p": parentAt(3, 2), "/p/a": a}, nil},
		"the delete is lost":   {tree{"/p": parentAt(3, 2), "/p/a": a, "/p/b": b}, errOtherHistory},
		"another create":       {tree{"/p": parentAt(4, 3), "/p/a": a}, errOtherHistory},
	} {
		t.Run(name, func(t *testing.T) {
			following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
				l := s.accept(0)
				l.sendTree(5, tree{"/p": parentAt(5, 2), "/p/a": a})
				l.inform(created(6, "/p/a")) // It does not fit, so the copy no longer counts as exact.
				l.ping(6)
				s.accept(0).sendTree(9, c.later)
				wantVerdict(t, f, c.want)
			})
		})
	}
}

// A new value needs a higher version, and a zxid keeps its time, also if the copy is not exact.
func TestLostValueOfInexactCopy(t *testing.T) {
	for later, want := range map[numbers]error{
		{czxid: 1, mzxid: 9, version: 2}:           nil,
		{czxid: 1, mzxid: 9, version: 1}:           errOtherHistory,
		{czxid: 1, mzxid: 5, version: 1, mtime: 1}: errOtherHistory,
		{czxid: 1, mzxid: 9, version: 2, ctime: 1}: errOtherHistory,
	} {
		following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
			l := s.accept(0)
			l.sendTree(5, tree{"/a": {czxid: 1, mzxid: 5, version: 1}})
			l.inform(created(6, "/a"))
			l.ping(6)
			s.accept(0).sendTree(9, tree{"/a": later})
			wantVerdict(t, f, want)
		})
	}
}

// A server that was seeded from a fuzzy snapshot has znodes that are newer than its zxid.
func TestZnodeAheadOfCopy(t *testing.T) {
	following(t, func(t *testing.T, m *followtest.Member, _ *Follower, s *source) {
		l, seeded := s.accept(0), tree{"/a": {czxid: 1, mzxid: 7, version: 1}}
		l.sendTree(5, seeded)
		_ = l.Close()
		s.accept(5).sendTree(9, seeded)
		m.Want(t, "after the second snapshot", "/a=old at 0x9")
	})
}

// A second copy was interrupted after it had copied /p, and before its new child b.
func TestInterruptedSecondCopy(t *testing.T) {
	const interrupted = 2<<32 + 9
	a, b, later := numbers{czxid: 2}, numbers{czxid: interrupted}, numbers{czxid: 3<<32 + 1}
	for name, c := range map[string]struct {
		zxid  int64
		later tree
		want  error
	}{
		"healthy":                {3<<32 + 2, tree{"/p": parentAt(3<<32+2, 3), "/p/b": b, "/p/c": later}, nil},
		"restored":               {3<<32 + 2, tree{"/p": parentAt(3<<32+1, 2), "/p/c": later, "/p/d": later}, errOtherHistory},
		"restored to a low zxid": {interrupted - 1, tree{"/p": parentAt(8, 2)}, errOtherHistory},
	} {
		t.Run(name, func(t *testing.T) {
			following(t, func(t *testing.T, m *followtest.Member, f *Follower, s *source) {
				l := s.accept(0)
				l.sendTree(5, tree{"/p": parentAt(2, 1), "/p/a": a})
				_ = l.Close()
				l = s.accept(5)
				m.Lock()
				m.Passes = func(c command.Command) bool { _, is := c.(*command.Replay); return !is }
				m.Unlock()
				l.sendTree(interrupted, tree{"/p": parentAt(interrupted, 2), "/p/a": a, "/p/b": b})
				m.Lock()
				m.Passes = nil
				m.Unlock()
				parent := command.Change{Kind: command.ChangeCopy, Path: "/p", Copied: &command.CopiedNumbers{Czxid: 1, Mzxid: 1, Creates: 2}}
				m.Must(&command.Replay{Changes: []command.Change{parent}, Term: 1})
				s.accept(0).sendTree(c.zxid, c.later)
				wantVerdict(t, f, c.want)
			})
		})
	}
}
