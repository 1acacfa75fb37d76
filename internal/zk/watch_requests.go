package zk

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// How many watches the clients of a member may set.
const (
	DefaultMaxWatchesPerConnection = 1 << 20
	DefaultMaxWatches              = 4 << 20
)

// watches answers the requests of a connection that are about watches. It does so at the notifier's own position, where
// no event can come between reading a node and setting a watch on it.
type watches struct {
	conn *conn
}

// watchRequest is a decoded request about watches.
type watchRequest struct {
	// path and kinds are those of addWatch, removeWatches and checkWatches. kinds is 0 if the request has an unknown
	// type or mode.
	path  string
	kinds watch.Kinds
	// nullPath says that the path is null, where there can be no watch.
	nullPath bool
	// restore has the watches that a client sets again after a reconnection, with setWatches or setWatches2.
	restore *jute.SetWatches
}

// The watcher types of checkWatches and removeWatches (org.apache.zookeeper.Watcher.WatcherType), and the modes of
// addWatch (org.apache.zookeeper.AddWatchMode).
const (
	typeChildren            = 1
	typeData                = 2
	typeAny                 = 3
	typePersistent          = 4
	typePersistentRecursive = 5

	modePersistent          = 0
	modePersistentRecursive = 1
)

// kindsOfType translates a watcher type. It returns 0 for an unknown one.
func kindsOfType(n int32) watch.Kinds {
	switch n {
	case typeChildren:
		return watch.Child
	case typeData:
		return watch.Data
	case typeAny:
		return watch.AnyKind
	case typePersistent:
		return watch.Persistent
	case typePersistentRecursive:
		return watch.Recursive
	}
	return 0
}

// kindsOfMode translates a mode. It returns 0 for an unknown one.
func kindsOfMode(n int32) watch.Kinds {
	switch n {
	case modePersistent:
		return watch.Persistent
	case modePersistentRecursive:
		return watch.Recursive
	}
	return 0
}

// decodeWatchRequest reads the body of a request about watches.
func decodeWatchRequest(r *jute.Reader, op jute.OpCode) *watchRequest {
	if op == jute.OpSetWatches || op == jute.OpSetWatches2 {
		w := &watchRequest{restore: &jute.SetWatches{}}
		w.restore.Decode(r, op)
		return w
	}
	if op == jute.OpAddWatch {
		var m jute.WatchRequest
		m.Decode(r)
		return &watchRequest{path: m.Path, kinds: kindsOfMode(m.Kind)}
	}
	w := &watchRequest{}
	w.path, w.nullPath = r.MaybeString()
	w.kinds = kindsOfType(r.Int32())
	return w
}

// atPosition moves the position to the notifier's and runs fn there; see notifier.atPosition. Events up to that
// position are encoded first, so fn may encode what follows them. If the connection has ended, it does nothing.
func (w *watches) atPosition(fn func(r *watch.Registry)) {
	c := w.conn
	for done := false; !done; {
		for c.first() != nil && c.phase != phaseFinished {
			c.processArrival()
		}
		if c.phase == phaseFinished {
			return
		}
		done = c.srv.notifier.atPosition(c, func(r *watch.Registry, at position) {
			c.setPosition(at)
			fn(r)
		})
	}
}

// set moves the position to the notifier's, and sets the watch that a read asks for. It does so if the caller may read
// the node and the node exists, and for exists also if it does not (org.apache.zookeeper.server.FinalRequestProcessor;
// DataTree.statNode). The permission is the same for all of these reads. If there would be too many watches, the read
// is refused.
func (w *watches) set(it *item) {
	c, reads := w.conn, it.reads
	if reads == nil {
		reads = []readOp{{op: it.op, path: it.path, sets: it.sets}}
	}
	w.atPosition(func(r *watch.Registry) {
		caller := c.caller
		caller.Identities = it.identities
		c.srv.replica.ReadTree(c.at.seq, c.at.zxid, func(v state.View) {
			for i := range reads {
				o := &reads[i]
				if o.sets == 0 {
					continue
				}
				_, code := v.Exists(&caller, o.path)
				leaves := code == state.OK || code == state.NoNode && o.op == jute.OpExists
				if leaves && !r.Add(c.id, o.path, o.sets) {
					it.code = codeTooManyWatches
				}
			}
		})
	})
}

// readsWatchedMax is the number of watches that one multiRead may set. All are set at one position, and no event is
// matched meanwhile.
const readsWatchedMax = 4096

// enterReads has a multiRead set the watches that its operations name, as ClickHouse Keeper does. In ZooKeeper, a
// multiRead sets none.
func (w *watches) enterReads(it *item) {
	n := 0
	for i := range it.reads {
		if leaves := it.reads[i].sets; leaves != 0 {
			it.sets = leaves
			n++
		}
	}
	if n > readsWatchedMax {
		it.sets, it.code = 0, codeTooManyWatches
	}
}

// answer answers a request about watches.
func (w *watches) answer(it *item) {
	c, code := w.conn, it.code
	switch {
	case code != jute.CodeOK:
		w.atPosition(func(*watch.Registry) {})
	case it.watchRequest.restore != nil:
		w.restore(it.watchRequest.restore)
	default:
		w.atPosition(func(r *watch.Registry) { code = it.watchRequest.change(r, c.id, it.op) })
	}
	if c.phase != phaseFinished {
		c.out.watchReply(it.op, it.xid, c.at.zxid, code)
	}
}

// change carries out addWatch, checkWatches or removeWatches for a connection.
func (w *watchRequest) change(r *watch.Registry, id watch.ConnID, op jute.OpCode) jute.ErrorCode {
	switch {
	case w.kinds == 0:
		return jute.CodeMarshallingError
	case op == jute.OpAddWatch:
		if !r.Add(id, w.path, w.kinds) {
			return codeTooManyWatches
		}
	case w.nullPath,
		op == jute.OpCheckWatches && !r.Has(id, w.path, w.kinds),
		op == jute.OpRemoveWatches && !r.Remove(id, w.path, w.kinds):
		return jute.CodeNoWatcher
	}
	return jute.CodeOK
}

// restoreStep is the number of watches that are set again at one position.
const restoreStep = 64

// missed returns the event for a node that has changed after zxid. It returns none if the node has not, and then the
// watch is set again. Access lists do not count here. As in ZooKeeper, a client that may not read a node learns no more
// than that it has changed (org.apache.zookeeper.server.DataTree.setWatches).
type missed func(v state.View, path string, zxid int64) watch.EventType

const none watch.EventType = 0

// statOf returns the Stat of a node, whatever its access list.
func statOf(v state.View, path string) (z state.Stat, there bool) {
	z, code := v.Exists(&command.Caller{Protocol: command.Internal}, path)
	return z, code == state.OK
}

func missedData(v state.View, path string, zxid int64) watch.EventType {
	switch z, there := statOf(v, path); {
	case !there:
		return watch.NodeDeleted
	case z.Mzxid > zxid:
		return watch.NodeDataChanged
	}
	return none
}

func missedExist(v state.View, path string, _ int64) watch.EventType {
	if _, there := statOf(v, path); there {
		return watch.NodeCreated
	}
	return none
}

func missedChild(v state.View, path string, zxid int64) watch.EventType {
	switch z, there := statOf(v, path); {
	case !there:
		return watch.NodeDeleted
	case z.Pzxid > zxid:
		return watch.ChildrenChanged
	}
	return none
}

func missedNothing(state.View, string, int64) watch.EventType { return none }

// restore sets the watches again that a client had on its last connection. For nodes that have changed since, it sends
// events at once. As in ZooKeeper, persistent watches get no events for missed changes.
//
// If there are too many watches, the connection ends. Clients do not check the answer to setWatches, so they would wait
// for events of watches that do not exist.
func (w *watches) restore(m *jute.SetWatches) {
	w.restoreList(m.Data, watch.Data, m.RelativeZxid, missedData)
	w.restoreList(m.Exist, watch.Data, m.RelativeZxid, missedExist)
	w.restoreList(m.Child, watch.Child, m.RelativeZxid, missedChild)
	w.restoreList(m.Persistent, watch.Persistent, 0, missedNothing)
	w.restoreList(m.PersistentRecursive, watch.Recursive, 0, missedNothing)
	w.atPosition(func(*watch.Registry) {}) // If there was nothing to set, the reply still needs a position.
}

// restoreList sets one list of watches again, in steps. Events can be matched between the steps.
func (w *watches) restoreList(paths []string, kind watch.Kinds, zxid int64, missed missed) {
	c := w.conn
	events := make([]watch.EventType, restoreStep)
	var breaks clock.Breaks
	for len(paths) > 0 && c.phase != phaseFinished {
		step := paths[:min(len(paths), restoreStep)]
		paths = paths[len(step):]
		full := false
		w.atPosition(func(r *watch.Registry) {
			c.srv.replica.ReadTree(c.at.seq, c.at.zxid, func(v state.View) {
				for i, path := range step {
					if events[i] = missed(v, path, zxid); events[i] == none {
						full = !r.Add(c.id, path, kind) || full
					}
				}
			})
		})
		if full {
			c.finish(errTooManyWatches)
			return
		}
		c.srv.notifier.pause() // Goroutines that wait for its lock would find it taken again.
		breaks.MaybeTake()
		for i, path := range step {
			if events[i] != none {
				c.out.notice(events[i], path, -1)
			}
		}
	}
}
