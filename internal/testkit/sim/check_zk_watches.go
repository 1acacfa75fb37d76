package sim

import (
	"math"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// watchEvents proves that ZooKeeper clients get the right events at the right time.
//
//   - An event arrives before the first reply that shows its change or a later one.
//   - A one-shot watch reports the next change and no other. Persistent and recursive watches report every change in
//     order, while the client is connected.
//   - No client gets events for what it does not watch or may not read.
//   - A client that sets its watches again learns which of its znodes have changed meanwhile. Only a znode that was
//     created and deleted again may go unnoticed.
//
// It finds the expected events by itself, from the changes of the tree and the table in ZooKeeper's DataTree.
type watchEvents struct {
	world *World
	told  int
}

// watchesTold has the watches of one connection and their expected events.
type watchesTold struct {
	client *zkClient
	// identifiedAt is when the client last got the reply to an auth request; never while it waits for one. Events of
	// earlier changes may have been decided by the identities that it had before.
	identifiedAt int64
	// next is the first change that was not compared with the watches yet.
	next int
	// data, child, persistent and recursive are the watched paths.
	data, child, persistent, recursive map[string]bool
	// due are the events that must arrive before the next reply.
	due []dueEvent
	// caughtUp are the events that arrived before the reply to setWatches2.
	caughtUp []treeChange
}

// dueEvent is an event that must arrive, or may arrive.
type dueEvent struct {
	treeChange
	may bool
}

// never is later than everything.
const never = math.MaxInt64

// begin returns the state of a new connection, without watches.
func (e *watchEvents) begin(c *zkClient) watchesTold {
	return watchesTold{
		client: c, next: e.world.check.tree.after(c.seen.zxid), data: map[string]bool{}, child: map[string]bool{},
		persistent: map[string]bool{}, recursive: map[string]bool{},
	}
}

// reach adds the events of all changes up to a zxid to the expected ones.
func (t *watchesTold) reach(changes []treeChange, zxid int64) {
	for ; t.next < len(changes) && changes[t.next].zxid <= zxid; t.next++ {
		t.match(changes[t.next])
	}
}

// match adds the events of one change (org.apache.zookeeper.server.DataTree, the calls of triggerWatch).
func (t *watchesTold) match(ch treeChange) {
	watched := t.data[ch.path] || t.persistent[ch.path] || t.above(ch.path)
	delete(t.data, ch.path)
	if ch.typ == watch.NodeDeleted {
		watched = watched || t.child[ch.path]
		delete(t.child, ch.path)
	}
	if watched {
		t.expect(ch, ch.acl)
	}
	if ch.typ == watch.NodeDataChanged {
		return
	}
	parent, _ := splitPath(ch.path)
	if t.child[parent] || t.persistent[parent] {
		t.expect(treeChange{zxid: ch.zxid, at: ch.at, typ: watch.ChildrenChanged, path: parent}, ch.above)
	}
	delete(t.child, parent)
}

// expect adds an event if the client may read a znode with this access list.
func (t *watchesTold) expect(ch treeChange, acl []command.ACL) {
	c := t.client
	reads := func(as []command.Identity) bool {
		return c.world.check.tree.model.Allowed(caller(as), acl, command.PermRead)
	}
	if may := ch.at <= t.identifiedAt && !reads(c.as[:1]); reads(c.as) {
		t.due = append(t.due, dueEvent{ch, may})
	}
}

// skip drops the optional events before an event that has arrived.
func (t *watchesTold) skip(got treeChange) {
	for len(t.due) > 0 && t.due[0].may && !t.due[0].is(got) {
		t.due = t.due[1:]
	}
}

// is returns whether both are the same event for a client.
func (ch *treeChange) is(got treeChange) bool {
	return ch.zxid == got.zxid && ch.typ == got.typ && ch.path == got.path
}

// above returns whether there is a recursive watch on a znode or one of its ancestors.
func (t *watchesTold) above(path string) bool {
	for root := range t.recursive { // the order makes no difference
		if path == root || strings.HasPrefix(path, root+"/") {
			return true
		}
	}
	return false
}

// event checks an event that a client gets.
func (e *watchEvents) event(c *zkClient, got treeChange) {
	e.told++
	t := &c.told
	if got.zxid == -1 {
		t.caughtUp = append(t.caughtUp, got)
		return
	}
	t.reach(e.world.check.tree.changes, got.zxid)
	if t.skip(got); len(t.due) == 0 || !t.due[0].is(got) {
		c.fail("is told of %+v, due are %+v", got, t.due)
		return
	}
	t.due = t.due[1:]
}

// reply checks that no event was due before a reply, and notes the watch that the request has set.
func (e *watchEvents) reply(c *zkClient, r *zkRequest, a *zkReply) {
	t := &c.told
	t.reach(e.world.check.tree.changes, a.Zxid)
	if t.skip(treeChange{}); len(t.due) > 0 {
		c.fail("sees zxid %#x in the reply to %+v before it is told of %+v", a.Zxid, r, t.due)
	}
	if r.op == jute.OpAuth && !slices.ContainsFunc(c.open, func(r *zkRequest) bool { return r.op == jute.OpAuth }) {
		t.identifiedAt = e.world.now
	}
	if r.op == jute.OpSetWatches2 {
		e.caughtUp(c, r.again, a.Zxid)
	}
	if len(t.caughtUp) > 0 {
		c.fail("is told of %+v out of turn", t.caughtUp)
	}
	if r.op == jute.OpCheckWatches || r.op == jute.OpRemoveWatches {
		e.named(c, r, a.Err == jute.CodeOK)
	}
	if list, ok := r.setsWatch(a.Err); ok {
		t.watched(list)[r.path] = true
	}
}

// named checks the reply to a request that checks or removes watches of a type.
func (e *watchEvents) named(c *zkClient, r *zkRequest, found bool) {
	there := false
	for _, list := range listsOf[r.kind] {
		paths := c.told.watched(list)
		there = there || paths[r.path]
		if r.op == jute.OpRemoveWatches {
			delete(paths, r.path)
		}
	}
	if there != found {
		c.fail("is told that there are watches by %+v: %v", r, found)
	}
}

// watched returns the paths that a server watches for a list of setWatches2.
func (t *watchesTold) watched(list int) map[string]bool {
	return [watchLists]map[string]bool{t.data, t.data, t.child, t.persistent, t.recursive}[list]
}

// caughtUp checks the events for a client that has set its watches again, and notes the watches that are left.
func (e *watchEvents) caughtUp(c *zkClient, m *jute.SetWatches, zxid int64) {
	t := &c.told
	for list, paths := range [watchLists][]string{m.Data, m.Exist, m.Child, m.Persistent, m.PersistentRecursive} {
		for _, path := range paths {
			typ := e.missed(list, path, m.RelativeZxid, zxid)
			if typ == 0 {
				t.watched(list)[path] = true
				continue
			}
			if len(t.caughtUp) == 0 || t.caughtUp[0].typ != typ || t.caughtUp[0].path != path {
				c.fail("sets its watches again at zxid %#x, after %#x, and must be told of event %d of %s, not of %+v",
					zxid, m.RelativeZxid, typ, path, t.caughtUp)
				return
			}
			t.caughtUp = t.caughtUp[1:]
		}
	}
}

// missed returns the event that a watch has missed between two zxids; 0 for none.
func (e *watchEvents) missed(list int, path string, after, upTo int64) watch.EventType {
	tree := &e.world.check.tree
	there := tree.at(path, upTo).there()
	own, below := false, false
	for _, ch := range tree.changes[tree.after(after):tree.after(upTo)] {
		parent, _ := splitPath(ch.path)
		own = own || ch.path == path
		below = below || parent == path && ch.typ != watch.NodeDataChanged
	}
	switch {
	case list == existList && there:
		return watch.NodeCreated
	case (list == dataList || list == childList) && !there:
		return watch.NodeDeleted
	case list == dataList && own:
		return watch.NodeDataChanged
	case list == childList && (own && e.made(path, after, upTo) || below):
		return watch.ChildrenChanged
	}
	return 0
}

// made returns whether a znode was created after a zxid.
func (e *watchEvents) made(path string, after, upTo int64) bool {
	return e.world.check.tree.at(path, upTo).stat.Czxid > after
}

// end checks that connected clients have got all events, except for the newest changes.
func (e *watchEvents) end() {
	tree := &e.world.check.tree
	old := slices.IndexFunc(tree.changes, func(ch treeChange) bool { return ch.at > e.world.now-2*second })
	if old < 0 {
		old = len(tree.changes)
	}
	for _, c := range e.world.zkClients {
		if !c.serving || c.dead || old == 0 {
			continue
		}
		c.told.reach(tree.changes[:old], tree.changes[old-1].zxid)
		if c.told.skip(treeChange{}); len(c.told.due) > 0 {
			c.fail("is not told of %+v", c.told.due)
		}
	}
}
