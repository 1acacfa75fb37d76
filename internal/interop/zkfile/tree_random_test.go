package zkfile

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// A snapshot taken under load, with the log from its beginning on, gives the tree of the server.
func TestRandomFuzzySnapshots(t *testing.T) {
	for seed := range effort.Seeds(500, 50_000) {
		s := busyServer{tree: newTree(), random: rand.New(rand.NewPCG(seed, 0)), session: 1, logsOwned: seed%2 == 0}
		s.writeSome()
		s.log = nil
		got := emptyTree()
		s.serialize(rootPath, got)
		s.writeSome()
		for _, x := range s.log {
			got.replay(x)
		}
		if want, got := s.describe(s.tree), s.describe(got); !maps.Equal(want, got) {
			t.Fatalf("seed %d (-server +replayed):\n%s", seed, cmp.Diff(want, got))
		}
	}
}

// The snapshot has the zxid of a multi, and may lack all but its first operation.
func TestSnapshotWithinMulti(t *testing.T) {
	multi := txn{Replay: command.Replay{Zxid: 7}, numbers: []int32{1, 1, 2, 0}}
	multi.Changes = []command.Change{
		{Kind: command.ChangeCreate, Path: "/a"}, {Kind: command.ChangeData, Path: "/a"},
		{Kind: command.ChangeCreate, Path: "/b"}, {Kind: command.ChangeDelete, Path: "/a"},
	}
	s := busyServer{tree: newTree(), logsOwned: true}
	s.tree.replay(&multi)
	for last := range multi.Changes {
		part, p := multi, replayer{tree: newTree(), at: multi.Zxid}
		part.Changes = part.Changes[:last+1]
		p.tree.replay(&part)
		(&Stream{FromLeader: true, p: p}).maybeComplete(&multi)
		if diff := cmp.Diff(s.describe(s.tree), s.describe(p.tree)); diff != "" {
			t.Errorf("after %d operations (-server +replayed):\n%s", last+1, diff)
		}
	}
}

// The snapshot has the zxid of a session's end, and still has that session. Only that of a leader is completed.
func TestSnapshotWithinCloseSession(t *testing.T) {
	for fromLeader, want := range map[bool]int{true: 0, false: 1} {
		s := Stream{FromLeader: fromLeader, p: replayer{tree: newTree(), at: 5}}
		s.p.tree.sessions[7] = 1000
		if _, err := s.Add(transaction(7, 5, jute.OpCloseSession, nil)); err != nil || len(s.p.tree.sessions) != want {
			t.Errorf("from a leader %t: got the sessions %v, %v; want %d", fromLeader, s.p.tree.sessions, err, want)
		}
	}
}

// busyServer is a ZooKeeper with one client at a time.
type busyServer struct {
	tree          *tree
	random        *rand.Rand
	zxid, session int64
	log           []*txn
	// logsOwned says that the end of a session names its znodes, as from ZooKeeper 3.6 on.
	logsOwned bool
}

// serialize copies a subtree as DataTree.serializeNode does: it locks one znode at a time.
func (s *busyServer) serialize(name string, to *tree) {
	s.writeSome()
	if n := s.tree.nodes[name]; n != nil {
		to.put(name, new(*n))
		for _, child := range s.children(name) {
			s.serialize(child, to)
		}
	}
}

func (s *busyServer) children(parent string) []string {
	return slices.DeleteFunc(s.tree.paths(), func(name string) bool { return name == rootPath || path.Dir(name) != parent })
}

func (s *busyServer) writeSome() {
	for range s.random.IntN(12) {
		name := []string{"/a", "/a/b", "/a/b/c", "/d"}[s.random.IntN(4)]
		if parent := s.tree.nodes[path.Dir(name)]; parent != nil && parent.stat.owner == 0 {
			x := s.drawWrite(name, parent)
			s.tree.replay(x)
			s.log = append(s.log, x)
		}
	}
}

func (s *busyServer) drawWrite(name string, parent *node) *txn {
	s.zxid++
	x := &txn{Replay: command.Replay{Zxid: s.zxid, Time: s.zxid}, numbers: []int32{0}}
	c := command.Change{Path: name, Data: fmt.Append(nil, s.zxid), ACL: []command.ACL{{ID: fmt.Sprint(s.zxid)}}}
	switch n, kind := s.tree.nodes[name], s.random.IntN(4); {
	case n == nil:
		c.Kind, c.Owner, x.numbers[0] = command.ChangeCreate, s.session*int64(kind%2), parent.stat.creates+1
	case kind == 0:
		c = command.Change{Kind: command.ChangeClose, Owner: s.session}
		if s.session++; s.logsOwned {
			x.owned = slices.Sorted(maps.Keys(s.tree.owned[c.Owner]))
		}
	case kind == 1 && len(s.children(name)) == 0:
		c.Kind = command.ChangeDelete
	case kind == 2:
		c.Kind, x.numbers[0] = command.ChangeACL, n.stat.aversion+1
	default:
		c.Kind, x.numbers[0] = command.ChangeData, n.stat.version+1
	}
	x.Changes = []command.Change{c}
	return x
}

// describe leaves out pzxid if the log does not tell which parents the end of a session has changed.
func (s *busyServer) describe(t *tree) map[string]string {
	all := map[string]string{}
	for name, n := range t.nodes {
		stat := n.stat
		if !s.logsOwned {
			stat.pzxid = 0
		}
		all[name] = fmt.Sprintf("%s %v %+v", n.data, n.acl, stat)
	}
	return all
}
