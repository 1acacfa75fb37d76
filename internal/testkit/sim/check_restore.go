package sim

import (
	"maps"
	"slices"
	"strconv"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
)

// restores proves that a restore brings back the earlier state, by the model's history, and changes nothing else. Each
// item that it writes must be unchanged since the restore began, and must become what it was at the position to
// restore. At the end, each item is as it was then, was reported as skipped, or was written by another client.
type restores struct {
	world *World
	// jobs are all restores. One that continues at another member counts as a new one. The commands carry the number of
	// their restore.
	jobs []restoreJob
	// own are the zxids of their commands.
	own map[int64]bool
	// done is the number of restores that have ended.
	done int
}

type restoreJob struct{ then, begun historyPoint }

// jobScheme is the scheme of the identity that carries the number of a restore.
const jobScheme = "job"

func (c *restores) began(then, begun historyPoint) command.Caller {
	c.jobs = append(c.jobs, restoreJob{then, begun})
	return command.Caller{Identities: []command.Identity{{Scheme: jobScheme, ID: strconv.Itoa(len(c.jobs) - 1)}}}
}

// applies is called with a command before the model applies it. If the command succeeds, done must be called with its
// zxid.
func (c *restores) applies(p *command.Proposal) (done func(zxid int64)) {
	e, is := p.Command.(*command.Edit)
	if !is || len(p.Caller.Identities) != 1 || p.Caller.Identities[0].Scheme != jobScheme {
		return func(int64) {}
	}
	number, _ := strconv.Atoi(p.Caller.Identities[0].ID)
	j, tree, before := c.jobs[number], &c.world.check.tree, map[string]znodeAt{}
	for i := range e.Items {
		before[e.Items[i].Name] = tree.at(e.Items[i].Name, never)
	}
	return func(zxid int64) {
		c.own[zxid] = true
		for i := range e.Items {
			path := e.Items[i].Name
			tree.record(path)         // access lists change without an event
			if e.Items[i].IsRaise() { // That overwrites nothing.
				continue
			}
			was, begun, then := before[path], tree.at(path, j.begun.zxid), tree.at(path, j.then.zxid)
			if e.Items[i].If != command.IfMissing && (was.there() != begun.there() || was.written() != begun.written()) {
				c.world.fail("restore %d writes %s, which somebody has written since it began: %+v, was %+v", number, path, was, begun)
			}
			if now := tree.at(path, never); !sameNode(now, then) && !(e.Items[i].Kind == command.NodeImplicit && c.childless(path, then, never)) {
				c.world.fail("restore %d makes %s %+v, and it was %+v", number, path, now, then)
			}
		}
	}
}

// childless returns whether a znode may be gone because it existed only for its children: such a parent is deleted with
// its last child.
func (c *restores) childless(path string, was znodeAt, zxid int64) bool {
	return was.data == "" && len(c.world.check.tree.below(path, zxid)) == 0
}

// written returns the numbers that change with each write of a znode.
func (n znodeAt) written() [3]int64 {
	return [3]int64{n.stat.Czxid, n.stat.Mzxid, int64(n.stat.Aversion)}
}

// sameNode returns whether two znodes are equal, except for their Stats.
func sameNode(a, b znodeAt) bool {
	return a.there() == b.there() && a.data == b.data && (!a.there() || slices.Equal(a.acl, b.acl))
}

// ended checks the subtree after a restore.
func (c *restores) ended(then, begun, end historyPoint, left []job.Skipped) {
	c.done++
	tree := &c.world.check.tree
	for _, path := range slices.Sorted(maps.Keys(tree.nodes)) {
		was, is := tree.at(path, then.zxid), tree.at(path, end.zxid)
		if path != restoredPath && !isBelowRestored(path) || sameNode(was, is) || c.byOthers(path, begun, end) {
			continue
		}
		told := slices.ContainsFunc(left, func(l job.Skipped) bool { return l.Name == path })
		if !told && !c.childless(path, was, end.zxid) {
			c.world.fail("after a restore %s is %+v, and it was %+v; left are %+v", path, is, was, left)
		}
	}
}

func isBelowRestored(path string) bool {
	return len(path) > len(restoredPath) && path[:len(restoredPath)+1] == restoredPath+"/"
}

// byOthers returns whether another client has written a znode in between.
func (c *restores) byOthers(path string, begun, end historyPoint) bool {
	before := c.world.check.tree.at(path, begun.zxid)
	for _, n := range c.world.check.tree.nodes[path] {
		if n.zxid <= begun.zxid || n.zxid > end.zxid {
			continue
		}
		if (n.there() != before.there() || n.written() != before.written()) && !c.own[n.zxid] {
			return true
		}
		before = n
	}
	return false
}
