package sim

import (
	"maps"
	"slices"
	"sort"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/testkit/model"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// znodes proves that each command has the result that the model says. The model gets the log that the members apply,
// and does not know how they apply it. Other checkers compare replies to clients with the tree of the model, which is
// recorded after each command.
type znodes struct {
	world *World
	model *model.Model
	// timeMS is the highest time in any entry.
	timeMS int64
	// done are the commands with a zxid, in order.
	done []doneCommand
	// changes are all changes of znodes, in order.
	changes []treeChange
	// nodes has the versions of each znode, by path. children has the names of all children that a znode has ever had.
	nodes    map[string][]znodeAt
	children map[string][]string
}

// doneCommand is the position and result of a command.
type doneCommand struct {
	zxid int64
	seq  uint64
	code state.Code
	by   command.Caller
}

// treeChange is a change of one znode.
type treeChange struct {
	zxid int64
	at   int64 // simulated time
	typ  watch.EventType
	path string
	// acl decides which clients get the event, and above which ones get the event for the children of the parent.
	acl, above []command.ACL
}

// znodeAt is a znode since a zxid. If it does not exist, its Czxid is 0.
type znodeAt struct {
	zxid int64
	data string
	stat jute.Stat
	acl  []command.ACL
}

func newZnodes(w *World) znodes {
	z := znodes{world: w, model: model.New(w.founders()...), nodes: map[string][]znodeAt{}, children: map[string][]string{}}
	z.model.Apply(1, 1, 0, nil) // the entry that founds the cluster
	return z
}

// begin records the tree of a backup that the cluster starts with.
func (z *znodes) begin(m *model.Model) {
	z.model = m
	z.recordBelow("/")
}

// recordBelow records a znode and everything below it.
func (z *znodes) recordBelow(path string) {
	z.record(path)
	names, _, _ := z.model.Children(&command.Caller{Protocol: command.Internal}, path)
	z.children[path] = names
	for _, name := range names {
		z.recordBelow(strings.TrimSuffix(path, "/") + "/" + name)
	}
}

// applied records an entry when the first member has applied it, and checks the results of its commands.
func (z *znodes) applied(e *raftpb.Entry, b *command.Batch, results []state.Result) {
	z.timeMS = max(z.timeMS, b.Time)
	if len(b.Proposals) == 0 {
		z.model.Apply(e.GetIndex(), e.GetTerm(), b.Time, nil)
	}
	for i := range b.Proposals {
		p, got := &b.Proposals[i], &results[i]
		done := z.world.check.restores.applies(p)
		out := z.model.Apply(e.GetIndex(), e.GetTerm(), b.Time, b.Proposals[i:i+1])
		want := &out.Results[0]
		if want.Code != got.Code || want.Zxid != got.Zxid || want.Revision != got.Revision {
			z.world.fail("command %T %+v of entry %d comes to %+v, by the model to %+v", p.Command, p.Command, e.GetIndex(), *got, *want)
		}
		if last := len(z.done) - 1; last < 0 || z.done[last].zxid < want.Zxid {
			z.done = append(z.done, doneCommand{zxid: want.Zxid, seq: got.Seq, code: want.Code, by: p.Caller})
		}
		for i := range out.Events {
			z.changed(&out.Events[i])
		}
		if c, ok := p.Command.(*command.SetACL); ok && want.Code == state.OK { // there is no event for that
			z.record(c.Path)
		}
		if c, ok := p.Command.(*command.Edit); ok && want.Code == state.OK { // an edit may change an access list alone
			for i := range c.Items {
				if c.Items[i].Node {
					z.record(c.Items[i].Name)
				}
			}
		}
		if want.Code == state.OK {
			done(want.Zxid)
		}
	}
}

// changed records a change.
func (z *znodes) changed(e *state.Event) {
	z.changes = append(z.changes, treeChange{e.Zxid, z.world.now, watch.EventType(e.Type), e.Path, e.ACL, e.ParentACL})
	z.record(e.Path)
	if e.Type != state.NodeDataChanged {
		parent, name := splitPath(e.Path)
		z.record(parent)
		if !slices.Contains(z.children[parent], name) {
			z.children[parent] = append(z.children[parent], name)
		}
	}
}

// record records a znode after the newest command.
func (z *znodes) record(path string) {
	all := &command.Caller{Protocol: command.Internal}
	data, stat, _ := z.model.Data(all, path)
	acl, _, _ := z.model.ACL(all, path)
	now := znodeAt{zxid: z.model.Zxid(), data: string(data), stat: jute.Stat(stat), acl: acl}
	versions := z.nodes[path]
	if last := len(versions) - 1; last >= 0 && versions[last].zxid == now.zxid {
		versions[last] = now
		return
	}
	z.nodes[path] = append(versions, now)
}

// end checks that no container or TTL node is left that is no longer needed. If the clock of the leader is behind the
// times in the log, it may leave them longer.
func (z *znodes) end() {
	for _, n := range z.world.current() {
		if n.member.Status().Leads && n.clock().WallMS < z.timeMS {
			return
		}
	}
	for _, path := range slices.Sorted(maps.Keys(z.nodes)) {
		reap := command.Reap{Path: path, Czxid: z.at(path, never).stat.Czxid}
		if z.model.Apply(0, 0, 0, []command.Proposal{{Command: &reap}}).Results[0].Code == state.OK {
			z.world.fail("znode %s is no longer needed and still exists", path)
		}
	}
}

// splitPath returns the path of the parent, and the last name.
func splitPath(path string) (parent, name string) {
	at := strings.LastIndexByte(path, '/')
	return path[:max(at, 1)], path[at+1:]
}

// at returns a znode at a zxid.
func (z *znodes) at(path string, zxid int64) znodeAt {
	all := z.nodes[path]
	i := sort.Search(len(all), func(i int) bool { return all[i].zxid > zxid })
	if i == 0 {
		return znodeAt{}
	}
	return all[i-1]
}

// there returns whether the znode exists.
func (n znodeAt) there() bool { return n.stat.Czxid != 0 }

// below returns the names of a znode's children at a zxid, sorted.
func (z *znodes) below(path string, zxid int64) []string {
	names := []string{}
	for _, name := range z.children[path] {
		if z.at(strings.TrimSuffix(path, "/")+"/"+name, zxid).there() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// zxidAt returns the first zxid that includes everything up to a position.
func (z *znodes) zxidAt(seq uint64) int64 {
	i := sort.Search(len(z.done), func(i int) bool { return z.done[i].seq >= seq })
	if i == len(z.done) {
		return 0
	}
	return z.done[i].zxid
}

// command returns the command with a zxid; an empty one if there is none.
func (z *znodes) command(zxid int64) doneCommand {
	i := sort.Search(len(z.done), func(i int) bool { return z.done[i].zxid >= zxid })
	if i == len(z.done) || z.done[i].zxid != zxid {
		return doneCommand{}
	}
	return z.done[i]
}

// after returns the index of the first change after a zxid.
func (z *znodes) after(zxid int64) int {
	return sort.Search(len(z.changes), func(i int) bool { return z.changes[i].zxid > zxid })
}
