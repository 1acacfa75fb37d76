package state

import (
	"bytes"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// forgetItem plans and applies a Forget.
func (s *store) forgetItem(t Subtree) ForgetPlan {
	s.t.Helper()
	plan, code := s.m.View().PlanForget(t)
	same(s.t, "code of the plan", code, OK)
	s.ok(&command.Forget{Node: t.Node, Floor: plan.Floor})
	s.audit()
	return plan
}

// inSnapshot tells whether a snapshot of the machine has a text.
func (s *store) inSnapshot(text string) bool {
	return bytes.Contains(bytes.Join(snapshot(s.t, s.m).data, nil), []byte(text))
}

// TestForget: no snapshot has the value afterwards, whether its replacement was the last change or not. The present
// stays, and so does the history of later changes.
func TestForget(t *testing.T) {
	set := func(path, value string) command.Command {
		return &command.SetData{Path: path, Data: []byte(value), Version: -1}
	}
	put := func(key, value string) command.Command { return &command.Put{Key: key, Value: []byte(value)} }
	for _, c := range []struct {
		name    string
		item    Subtree
		changes []command.Command
		present bool
	}{
		{"replaced key", Subtree{Name: "a"}, []command.Command{put("a", "SECRET"), put("a", "new")}, true},
		{"removed key", Subtree{Name: "a"}, []command.Command{put("a", "SECRET"), &command.DeleteRange{Key: "a"}}, false},
		{"keys below", Subtree{Name: "a", Deep: true}, []command.Command{put("a/b", "1"), put("a/b", "2"), put("a/c", "SECRET"), put("a/c", "")}, true},
		{"replaced znode", Subtree{Name: "/a/b", Node: true}, []command.Command{set("/a/b", "SECRET"), set("/a/b", "new")}, true},
		{"root", Subtree{Name: "/", Node: true}, []command.Command{set("/", "SECRET"), set("/", "")}, false},
		{"znodes below", Subtree{Name: "/a", Node: true, Deep: true}, []command.Command{set("/a/b", "SECRET"), &command.Delete{Path: "/a/b", Version: -1}}, false},
		{"name", Subtree{Name: "/a", Node: true, Deep: true}, []command.Command{newNode("/a/SECRET"), &command.Delete{Path: "/a/SECRET", Version: -1}}, false},
	} {
		for _, prefix := range []string{"/zk", ""} {
			for _, later := range [][]string{nil, {"first", "second", "KEPT", "last"}} {
				settings := zkSettings()
				settings.TreePrefix = prefix
				s := newStoreWith(t, settings)
				s.raise(command.LevelFollowing)
				s.make("/a", "/a/b", "/other")
				for _, change := range c.changes {
					s.must(OK, command.Caller{}, change)
				}
				for _, value := range later {
					s.must(OK, command.Caller{}, map[bool]command.Command{true: set("/other", value), false: put("other", value)}[c.item.Node])
				}
				had := s.inSnapshot("SECRET")
				plan := s.forgetItem(c.item)
				if has, kept := s.inSnapshot("SECRET"), s.inSnapshot("KEPT"); !had || has || kept != (later != nil) || plan.Present != c.present {
					t.Errorf("%s, prefix %q, then %v: a snapshot had the value: %v, has it: %v, has later history: %v; plan %+v", c.name, prefix, later, had, has, kept, plan)
				}
				if index, _ := s.m.Index(); reload(t, s.m).View().HistoryEnd() != index {
					t.Errorf("%s: a snapshot does not say that the history ends at entry %d", c.name, index)
				}
				same(t, "floor for a second time", s.forgetItem(c.item).Floor, 0)
				s.make("/after")
				s.put("after=1")
				s.audit()
			}
		}
	}
}

// TestForgetTakesNoMoreThanNeeded: new children and other items do not move the floor.
func TestForgetTakesNoMoreThanNeeded(t *testing.T) {
	s := newStore(t)
	s.raise(command.LevelFollowing)
	s.put("/zk/a=1", "/zk/a=2", "/zk/a/b=1", "/zk/ab=1", "/zk/ab=2", "a=1") // revisions 2 to 7
	same(t, "a znode", s.forgetItem(Subtree{Name: "/a", Node: true, Deep: true}).Floor, 4)
	same(t, "a key that was only created", s.forgetItem(Subtree{Name: "a"}).Floor, 0)
	v := s.m.View()
	same(t, "floors and revision", []int64{v.Log(true).Floor(), v.Log(false).Floor(), v.Revision()}, []int64{4, -1, 7})
	_, code := v.PlanForget(Subtree{Name: "/zk/a"})
	same(t, "the key of a znode", code, TreeConflict)
}

func TestForgetIsRefused(t *testing.T) {
	s, forget := newStore(t), &command.Forget{Floor: 2}
	s.raise(command.LevelClickHouse)
	s.refused(BadArguments, forget)
	s.raise(command.LevelFollowing)
	s.must(OK, command.Caller{}, &command.FollowEtcd{Term: s.m.term, Phase: command.Copying})
	s.refused(FollowsEtcd, forget)
	s.must(OK, command.Caller{}, &command.Follow{Term: s.m.term, Phase: command.Copying})
	s.refused(FollowsZooKeeper, forget)
	same(t, "end of the history", s.m.View().HistoryEnd(), 0)
}
