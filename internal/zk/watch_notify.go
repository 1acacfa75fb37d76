package zk

import (
	"runtime"
	"slices"
	"sync"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Publisher reports what is applied at this member.
type Publisher interface {
	// Subscribe calls fn for each command applied from now on, and at the end of each entry, in the order of the log.
	// It returns the current place in that order. When fn is called, a view already shows what the command did, and
	// callers that wait for its result do not have it yet. fn must not block, and must not call cancel.
	Subscribe(fn func(state.Publication)) (now state.Publication, cancel func())
}

// position is a place in the order of all commands: behind the command that left these counters.
type position struct {
	seq  uint64
	zxid int64
}

// notifier matches changes with the watches of this server's ZooKeeper clients.
//
// # Idea
//
// A change becomes readable slightly before its watches are matched, but a client must get the event before a reply
// that shows the change. So connections do not read the newest view. They read at the notifier's position at most: the
// last command whose events are in all inboxes.
//
// Events go into an inbox between the results of the connection's own commands, in the order of the log. So an inbox
// that is empty after the position was looked up has delivered everything up to that position.
//
// When a read sets a watch, no event may come between the reading and the setting. atPosition makes sure of that: no
// command is matched while it runs.
//
// # Invariants
//
//   - Every event at or before the position was put into the inboxes of the connections that had a watch for it.
//   - The position is behind a whole command, never inside one, where a read would show half of a multi.
//   - Every watch in the registry belongs to one of conns. A connection that leaves gives up its watches in steps, and
//     stays in conns until the end. Events that come meanwhile go into an inbox that nothing reads.
//   - Nothing is sent or waited for under the lock. The lock of an inbox is taken under it. The state is read under it
//     for single nodes, never for ranges.
//
// # Why not simpler
//
// Matching while the state is locked would need no position. But then a delete of ten thousand watched nodes would
// block every reader. Setting a watch first and reading afterwards would send events for changes that the reply already
// shows.
type notifier struct {
	replica Replica

	mu       sync.Mutex
	registry *watch.Registry
	conns    map[watch.ConnID]*watcher
	lastID   watch.ConnID
	at       position
	history  *readHistory
	// notice is the notification that was encoded last. Most connections get the same one.
	notice notice
	// matching is the view of the command whose events are being matched. notified are the connections that get one of
	// them.
	matching state.View
	notified []*watcher
	// sent counts notifications by the type of their event.
	sent  notices
	waker *waker
	// pause lets other goroutines have the processor; it is runtime.Gosched.
	pause func()
}

// watcher is a connection that may set watches.
type watcher struct {
	conn   *conn
	caller command.Caller
	// events are the encoded events of the command that is being matched. They are not changed in place.
	events []byte
	// queued says that the connection waits in the waker, whose lock guards this field.
	queued bool
}

// notice is an encoded notification.
type notice struct {
	typ   watch.EventType
	path  string
	zxid  int64
	frame []byte
}

// notices counts notifications by the type of their event, and the connections to which they went.
type notices [jute.EventNodeChildrenChanged + 1]struct{ notices, connections int64 }

func newNotifier(r Replica, p *readHistory, l watch.Limits) *notifier {
	return &notifier{
		replica: r, history: p, registry: watch.NewRegistry(l), conns: map[watch.ConnID]*watcher{}, waker: newWaker(), pause: runtime.Gosched,
	}
}

// start makes the notifier follow what is applied, until stop is called.
func (n *notifier) start(p Publisher, s *sessions) (stop func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now, stop := p.Subscribe(func(p state.Publication) {
		n.publish(p)
		s.closeEnded(p.Leases)
	})
	n.at = position{now.Seq, now.Zxid}
	return stop
}

// publish processes one applied command.
func (n *notifier) publish(p state.Publication) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.Installed || beginsCopy(&p) {
		for _, w := range n.conns { // each by itself
			w.conn.inbox.end(errInstalled)
		}
	}
	n.at = position{p.Seq, p.Zxid}
	if len(p.Events) > 0 && !n.registry.Empty() {
		if count := n.notify(p.Events); p.Notified != nil {
			*p.Notified += count
		}
	}
	if p.EntryEnd {
		n.history.advance(p.Seq)
	}
}

// beginsCopy reports whether the cluster copies a followed ZooKeeper again. Its steps are no transactions, so clients
// must not see them. They connect again when the copy is complete.
func beginsCopy(p *state.Publication) bool {
	if p.Proposal == nil {
		return false
	}
	c, is := p.Proposal.Command.(*command.Follow)
	return is && c.Phase == command.Copying && p.Result.Code == state.OK
}

// notify sends events to the connections that watch them. It is a function of its own because its closure is allocated,
// and most commands concern no watch.
func (n *notifier) notify(events []state.Event) (count int) {
	ok := n.replica.ReadTree(n.at.seq, n.at.zxid, func(v state.View) {
		n.matching = v
		for i := range events {
			count += n.match(&events[i])
		}
	})
	invariant.Assert(ok, "the newest position can be read")
	for _, w := range n.notified {
		w.conn.inbox.notify(w.events)
		w.events = nil
	}
	n.waker.wake(n.notified)
	clear(n.notified)
	n.matching, n.notice, n.notified = state.View{}, notice{}, n.notified[:0]
	return count
}

// counts returns how many notifications there were, by the type of their event.
func (n *notifier) counts() notices {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.sent
}

// match finds the connections that an event concerns, and counts its notifications.
func (n *notifier) match(e *state.Event) (count int) {
	event := watch.Event{
		Type: watch.EventType(e.Type), Path: e.Path, Zxid: e.Zxid, Seq: e.Seq, ACL: e.ACL, ParentACL: e.ParentACL,
	}
	n.registry.Match(&event, n.mayKnow, func(id watch.ConnID, typ watch.EventType, path string) {
		w := n.conns[id]
		frame := n.encode(typ, path, e.Zxid)
		n.sent[typ].connections++
		count++
		if w.events == nil {
			n.notified = append(n.notified, w)
			w.events = slices.Clip(frame) // shared by all connections that get it: appending makes a copy
		} else if len(w.events) <= w.conn.inbox.max { // What is beyond the limit is not sent anyway.
			w.events = append(w.events, frame...)
		}
	})
	return count
}

// mayKnow reports whether a connection may learn of a node with this access list.
func (n *notifier) mayKnow(id watch.ConnID, acl []command.ACL) bool {
	return n.matching.Allows(&n.conns[id].caller, acl, command.PermRead)
}

// encode returns the frame of a notification, which is the same for all connections.
func (n *notifier) encode(typ watch.EventType, path string, zxid int64) []byte {
	if c := &n.notice; c.typ != typ || c.path != path || c.zxid != zxid {
		*c = notice{typ, path, zxid, appendNotice(nil, typ, path, zxid)}
		n.sent[typ].notices++
	}
	return n.notice.frame
}

// appendNotice adds the frame of a notification. zxid is that of the change, as in ZooKeeper since 3.9
// (ZOOKEEPER-4655). It is -1 for a change that the client missed while it was disconnected.
func appendNotice(b []byte, typ watch.EventType, path string, zxid int64) []byte {
	start := len(b)
	h := jute.ReplyHeader{Xid: jute.XidNotification, Zxid: zxid}
	b = h.Append(jute.BeginFrame(b))
	b = (&jute.WatcherEvent{Type: jute.EventType(typ), State: jute.StateSyncConnected, Path: path}).Append(b)
	return jute.EndFrame(b, start)
}

// position returns the position up to which all events are in the inboxes.
func (n *notifier) position() position {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.at
}

// enterEpoch returns the position, and keeps everything from there on readable for the caller. epoch is the caller's
// last one, or nil.
func (n *notifier) enterEpoch(epoch *readEpoch) (position, *readEpoch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.at, n.history.enter(epoch)
}

// moveEpoch is enterEpoch for a caller that reads nothing before seq any more.
func (n *notifier) moveEpoch(epoch *readEpoch, seq uint64) *readEpoch {
	if epoch == n.history.current.Load() {
		return epoch // the usual case
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if seq < n.history.current.Load().seq {
		return epoch
	}
	return n.history.enter(epoch)
}

// read runs fn with the view at the position.
func (n *notifier) read(fn func(v state.View)) {
	at, epoch := n.enterEpoch(nil)
	defer epoch.leave()
	n.replica.ReadTree(at.seq, at.zxid, fn)
}

// join registers a connection, so that it may set watches.
func (n *notifier) join(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastID++
	c.id = n.lastID
	n.conns[c.id] = &watcher{conn: c, caller: c.caller}
}

// setCaller updates who the client of a connection is, after it has authenticated.
func (n *notifier) setCaller(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if w := n.conns[c.id]; w != nil {
		w.caller = c.caller
	}
}

// yield releases the lock for a moment. It gives up the processor too, or the goroutines that wait for the lock would
// find it taken again.
func (n *notifier) yield() {
	n.mu.Unlock()
	n.pause()
	n.mu.Lock()
}

// leave removes a connection and its watches.
func (n *notifier) leave(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.registry.DropConnection(c.id, n.yield)
	delete(n.conns, c.id)
}

// atPosition runs fn at the notifier's position, while nothing is matched. If the inbox of c is not empty, it returns
// false and does not call fn. fn may use the registry.
func (n *notifier) atPosition(c *conn, fn func(r *watch.Registry, at position)) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !c.inbox.empty() {
		return false
	}
	c.epoch = n.history.enter(c.epoch)
	fn(n.registry, n.at)
	return true
}
