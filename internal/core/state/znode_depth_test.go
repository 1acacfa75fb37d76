package state

import (
	"math"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestLevelsHaveABound: from feature level 4 on, no znode is created below the last level, through either protocol.
// Existing ones can be read, written and deleted.
func TestLevelsHaveABound(t *testing.T) {
	s := newStore(t)
	last := strings.Repeat("/a", levelsMax)
	old := last + "/b/c"
	s.put("/zk" + old + "=x")
	s.make(old + "/d")
	s.raise(command.LevelCommandBounds)
	for _, cmd := range (ops{put("/zk"+old+"/e", ""), put("/zk/n"+last, ""), del("/zk/none")}) {
		deep := DeepPuts(&command.Txn{Failure: []command.Command{cmd}})
		code, reason := s.m.View().CheckLevels(deep)
		if _, is := cmd.(*command.Put); is != (code == InvalidPath) || is != strings.HasSuffix(reason, "…: path has more than 256 levels") {
			t.Errorf("before it is proposed: %v, %q", code, reason)
		}
		if code != OK {
			if r := s.refused(InvalidPath, cmd); r.Detail != reason {
				t.Errorf("%q, want %q", r.Detail, reason)
			}
		}
	}
	s.want(BadArguments, newNode(old+"/e"))
	s.want(BadArguments, withFlags(last+"/", command.FlagSequential))
	s.put("/zk"+last+"/b=y", "/zk"+old+"=y", "/zk/n"+last[2:]+"=z")
	if deep := DeepPuts(put("/zk"+old, "")); len(deep) != 1 {
		t.Errorf("%d keys to look at", len(deep))
	} else if code, reason := s.m.View().CheckLevels(deep); code != OK {
		t.Errorf("a put on a node that is there: %v, %s", code, reason)
	}
	if kv, _ := s.kv("/zk" + old); string(kv.Value) != "y" {
		t.Errorf("read %q", kv.Value)
	}
	s.want(OK, &command.SetData{Path: old + "/d", Data: []byte("z"), Version: -1})
	s.want(OK, &command.Delete{Path: old + "/d", Version: -1})
	s.ok(&command.DeleteRange{Key: "/zk/a", End: "/zk/b"})
	s.audit()
}

// TestDeepParentsStay: an implicit parent that is too deep does not go with its last child, because there may be any
// number of them above each other. It can be deleted like others, and then those above it go.
func TestDeepParentsStay(t *testing.T) {
	s := newStore(t)
	last := "/zk" + strings.Repeat("/a", levelsMax)
	s.put(last + "/b/c/d=x")
	s.raise(command.LevelCommandBounds)
	s.delete(last + "/b/c/d")
	same(t, "left", len(s.all(last, last+"0")), 3)
	s.delete(last + "/b/c")
	s.delete(last + "/b")
	same(t, "left", s.all("/zk/", "/zk0"), nil)
	s.audit()
}

// TestParentsHaveABound: the parents that one request creates are limited, however long the names are.
func TestParentsHaveABound(t *testing.T) {
	s := newStore(t)
	long := func(top string) *command.Put { return put("/zk/"+top+strings.Repeat("/"+long(3000), 60), "") }
	s.ok(long("old"))
	s.ok(&command.Txn{Success: ops{long("a"), long("b")}})
	s.raise(command.LevelCommandBounds)
	s.ok(long("new"))
	if r := s.refused(TreeConflict, &command.Txn{Success: ops{long("c"), long("d")}}); !strings.HasSuffix(r.Detail, "too many parents are missing for one request") {
		t.Error(r.Detail)
	}
	s.ok(long("c"))
	s.ok(long("d"))
}

// TestDeepPutLooksAtLittle: the log of an older program may have a put of any depth. For each znode that it creates, it
// looks up only a few others, also where there are quotas.
func TestDeepPutLooksAtLittle(t *testing.T) {
	const levels = 2000
	s := newStore(t)
	s.make("/q")
	s.quota("/q", "count=9")
	s.m.SetBounds(Bounds{StepKeys: math.MaxInt, StepBytes: math.MaxInt})
	before := s.m.steps.keys
	s.put("/zk" + strings.Repeat("/a", levels) + "=x")
	if looks := s.m.steps.keys - before; looks > 20*levels {
		t.Errorf("%d looks for %d levels", looks, levels)
	}
}
