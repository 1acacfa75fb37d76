package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
)

// watcher is an etcd client that watches plain keys. It moves from member to member and resumes where it was. It reads
// the change log as etcd's protocol server does, and is woken in the same way.
//
// A watcher has its own random source. So everything else that a seed does is the same with and without watchers, and a
// change to one kind of client does not change all seeds.
type watcher struct {
	login *login
	world *World
	name  int
	rng   *rand.Rand
	span  watch.Span
	at    *node
	epoch int // the epoch of that process
	// visits counts the members that it asked for a watch.
	visits int

	cursor watch.Cursor
	reader watch.Reader[state.KeyValue]
	woken  bool         // a read is scheduled
	told   []watchEvent // all events, in order
	since  int64        // the first revision that it must receive
	upTo   int64        // it has received everything up to this revision
	lost   []watchGap   // revisions that were compacted before it received them
}

// watchEvent is a change of one key at one revision, as a watcher receives it.
type watchEvent struct {
	Revision   int64
	Key, Value string
	Lease      int64
	Deleted    bool
}

func newWatcher(w *World, name int) *watcher {
	c := &watcher{
		login: newLogin(w, etcdUsers[name/2%len(etcdUsers)]),
		world: w,
		name:  name,
		rng:   rand.New(rand.NewPCG(w.cfg.Seed, 0x7761746368<<8|uint64(name))),
		since: 1,
	}
	c.span = watch.Span{Key: "k", End: "o"}
	if name%2 == 1 {
		c.span = watch.Span{Key: fmt.Sprintf("k%d", c.rng.IntN(5))}
	}
	w.after(c.between(0, second), c.connect)
	return c
}

func (c *watcher) between(lo, hi int64) int64 { return lo + c.rng.Int64N(hi-lo) }

// connect begins a watch at a random member and leaves it after a while.
func (c *watcher) connect() {
	w := c.world
	n := w.nodes[c.rng.IntN(len(w.nodes))]
	stay := c.between(second/2, 6*second)
	switch {
	case !n.up || !n.serving:
		c.at = nil
		w.after(c.between(0, 300*millisecond), c.connect)
		return
	case !w.healed:
		w.after(stay, c.connect)
	}
	c.at = nil
	visit := c.visits + 1
	c.visits = visit
	c.login.callAt(n, func(who command.Caller, err error) {
		switch {
		case c.visits != visit:
		case err == nil && c.mayWatch(n, &who):
			c.begin(n)
		case w.healed:
			w.after(c.between(0, 300*millisecond), c.connect)
		}
	})
}

// mayWatch returns whether the member permits the watch.
func (c *watcher) mayWatch(n *node, who *command.Caller) bool {
	code := state.OK
	n.store.Read(func(v state.View) {
		code = v.MayWatch(who, c.span.Key, c.span.End)
		c.world.check.rights.reads(v, who, c.span.Key, c.span.End, code)
	})
	c.login.sawCode(code)
	return code == state.OK
}

// begin begins a watch at a member, from where the last one ended.
func (c *watcher) begin(n *node) {
	w := c.world
	c.at, c.epoch = n, n.epoch
	c.cursor = watch.NewCursor(c.span, max(c.since, c.upTo+1), 0)
	if w.cfg.Bug == WatchFromHead {
		n.store.Read(func(v state.View) { c.cursor.Skip(v.Revision() + 1) })
	}
	c.reader.Reset()
	c.wake()
}

// wake schedules a read.
func (c *watcher) wake() {
	if c.woken {
		return
	}
	c.woken = true
	c.world.after(c.between(0, 100*millisecond), func() {
		c.woken = false
		c.read()
	})
}

// read takes some changes from the log of its member.
func (c *watcher) read() {
	n, w := c.at, c.world
	if n == nil || !n.up || n.epoch != c.epoch {
		return // it notices that when it connects again
	}
	if n.pausedUntil > w.now {
		c.wake()
		return
	}
	var changes []watch.Change[state.KeyValue]
	var err error
	head, floor := int64(0), int64(0)
	b := watch.Bounds{Changes: 1 + c.rng.IntN(5), Entries: 1 + c.rng.IntN(20)}
	if w.healed { // now it must reach the end of the log, however much is still written
		b.Changes, b.Entries = 10*b.Changes, 10*b.Entries
	}
	n.store.Read(func(v state.View) {
		log := simLog{v.Log(false), c.span}
		head, floor = log.Head(), log.Floor()
		changes, err = c.reader.Read(&c.cursor, log, b, nil)
	})
	if err != nil {
		c.skip(floor)
		return
	}
	for _, ch := range changes {
		c.receive(watchEvent{ch.Revision, ch.Key, string(ch.Version.Value), ch.Version.Lease, ch.Deleted})
	}
	c.upTo = max(c.upTo, c.cursor.Next()-1)
	if c.cursor.Next() <= head {
		c.wake()
	}
}

// watchGap is a range of revisions that a watcher did not receive, without to.
type watchGap struct{ from, to int64 }

// skip resumes at the floor of the history, as a client does after an error for compacted revisions. It checks that
// they were compacted.
func (c *watcher) skip(floor int64) {
	next, compacted := c.cursor.Next(), c.world.check.history.compacted
	if next >= compacted || floor > compacted {
		c.world.fail("watcher %d is told at revision %d that what is below %d is compacted, which was asked for up to %d", c.name, next, floor, compacted)
	}
	c.lost = append(c.lost, watchGap{next, floor})
	c.upTo = max(c.upTo, floor-1)
	c.cursor = watch.NewCursor(c.span, floor, 0)
	c.wake()
}

// receive checks that events arrive in order and only once.
func (c *watcher) receive(e watchEvent) {
	if e.Revision <= c.upTo {
		c.world.fail("watcher %d is told revision %d, though it was told everything up to %d", c.name, e.Revision, c.upTo)
	}
	if n := len(c.told); n > 0 && e.Revision < c.told[n-1].Revision {
		c.world.fail("watcher %d is told revision %d after %d", c.name, e.Revision, c.told[n-1].Revision)
	}
	c.told = append(c.told, e)
}

// watchesMatch checks that each watcher received the whole history of its keys, except what was compacted before.
func (c *checks) watchesMatch(v state.View) {
	for _, p := range c.world.watchers {
		var want []watchEvent
		for _, e := range c.history.plain {
			lost := slices.ContainsFunc(p.lost, func(g watchGap) bool { return g.from <= e.Revision && e.Revision < g.to })
			if e.Revision >= p.since && p.span.Contains(e.Key) && !lost {
				want = append(want, e)
			}
		}
		if p.upTo != v.Revision() {
			c.world.fail("watcher %d has been told everything up to revision %d of %d after the faults have ended", p.name, p.upTo, v.Revision())
		}
		if diff := cmp.Diff(want, p.told); diff != "" {
			c.world.fail("watcher %d was told other than what happened (-want +got):\n%.2000s", p.name, diff)
		}
		c.watched += len(p.told)
	}
}

// published wakes the watchers of a member.
func (w *World) published(n *node) {
	for _, c := range w.watchers {
		if c.at == n && c.epoch == n.epoch {
			c.wake()
		}
	}
}

// reconnectWatchers moves the watchers of a member whose process has ended. Before the cluster is healed they move soon
// anyway.
func (w *World) reconnectWatchers(n *node) {
	for _, c := range w.watchers {
		if w.healed && c.at == n {
			c.at = nil
			w.after(c.between(0, 300*millisecond), c.connect)
		}
	}
}

// simLog adapts the log of plain keys to watch.Log.
type simLog struct {
	log  state.ChangeLog
	span watch.Span
}

// Floor implements watch.Log.
func (l simLog) Floor() int64 { return l.log.Floor() }

// Head implements watch.Log.
func (l simLog) Head() int64 { return l.log.Head() }

// Changes implements watch.Log.
func (l simLog) Changes(revision int64, after uint64, fn func(*watch.Entry[state.KeyValue]) bool) {
	each := func(ch *state.Change, seq uint64) bool {
		if ch.Key == "" {
			return fn(&watch.Entry[state.KeyValue]{Revision: ch.Revision, Seq: seq, Hidden: true})
		}
		e := watch.Entry[state.KeyValue]{
			Key: ch.Key, Revision: ch.Revision, Seq: seq, Deleted: ch.Deleted, Version: ch.KeyValue(),
			Hidden: !ch.ReadableBy(&command.Caller{Protocol: command.Etcd}),
		}
		e.Live = ch.Existed()
		return fn(&e)
	}
	r := state.LogRange{Key: l.span.Key, End: l.span.End, After: after}
	if after == 0 {
		r.Revision = max(revision, 1)
	}
	l.log.EachIn(r, each)
}
