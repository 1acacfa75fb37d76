package etcd

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// hub tells etcd watches that there is something to read.
//
// # Idea
//
// The replica wakes the hub after it has applied entries. The hub goes through the new changes of the logs, finds the
// watches of each changed key, and marks them with the revision. It keeps no events: a mark is a range of revisions,
// and the watch's stream reads the events from the change log when it can send them. So old and new events are read in
// the same way, and a slow client costs one mark for each watch instead of a queue.
//
// A compaction may follow a change before any stream has read it. etcd would have put the change into the channel of
// the watch by then. So the hub keeps a pin some way behind its own position. Watches that were marked in time can
// still read the last versions, although these are below the floor.
//
// # Invariants
//
//   - A watch that joins is marked for every change of its keys above the revision that the hub had reached. It reads
//     the changes up to that revision by itself.
//   - done is set after all marks up to it. A watch without a mark then has nothing to read up to done.
//   - Lock order: hub, stream, the store behind Replica.Read. Nothing is sent while any of them is held.
type hub struct {
	replica Replica
	signal  chan struct{} // has capacity one

	// done is the revision up to which all watches have been marked.
	done atomic.Int64
	// pinned is the view after which all changes can still be read; nil if there are no watches.
	pinned atomic.Pointer[viewNumbers]

	mu       sync.Mutex
	interest [2]*watch.Interest[*watcher] // by log
	at       [2]hubPosition               // the position in each log
	history  state.History                // of these positions
	feed     Feed                         // nil if there are no watches
	nextPin  viewNumbers                  // the next view to pin
	awaiting []*watchStream               // to wake when done has reached the store's revision

	// Only runHub uses these.
	found [2][]watch.ChangedKey // by log
	waker streamWaker
}

// The change logs, as indexes.
const (
	logPlain = 0
	logTree  = 1
)

// logOf returns the index of a log.
func logOf(tree bool) int {
	if tree {
		return logTree
	}
	return logPlain
}

// hubPosition is a position in a log, just after the change seq. reached is the highest revision of which the hub has
// read a change. next is the lowest revision that it may not have read completely.
type hubPosition struct {
	seq           uint64
	reached, next int64
}

// positionAfter returns the position after everything in a view.
func positionAfter(m viewNumbers) hubPosition { return hubPosition{m.seq, m.revision, m.revision + 1} }

// furthest returns the maximum of two positions in the same log.
func furthest(a, b hubPosition) hubPosition {
	return hubPosition{max(a.seq, b.seq), max(a.reached, b.reached), max(a.next, b.next)}
}

// viewNumbers identifies a view by its numbers.
type viewNumbers struct {
	history  state.History
	seq      uint64
	revision int64
}

func numbersOf(v state.View) viewNumbers {
	return viewNumbers{v.Log(false).History(), v.Seq(), v.Revision()}
}

const (
	// stepEntries is how many changes the hub reads at once, under the lock of the store.
	stepEntries = 256
	// marksPerWake times as many are read before streams are woken. Waking is slow, and the hub must not fall behind.
	marksPerWake = 16
	// pinnedVersions is how many of the last versions stay readable at least for marked watches. The maximum is twice
	// as many, plus those of one step.
	pinnedVersions = 512
)

func newHub(r Replica) *hub {
	return &hub{
		replica: r, signal: make(chan struct{}, 1),
		interest: [2]*watch.Interest[*watcher]{watch.NewInterest[*watcher](), watch.NewInterest[*watcher]()},
	}
}

// wake tells the hub that there may be changes. It does not block.
func (h *hub) wake() {
	select {
	case h.signal <- struct{}{}:
	default: // the hub has not looked yet since the last wake
	}
}

// runHub marks watches until ctx is done.
func (h *hub) runHub(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-h.signal:
		}
		var breaks clock.Breaks
		for h.step() && ctx.Err() == nil {
			breaks.MaybeTake()
		}
	}
}

// join adds a watch, and calls admit under the locks of the hub and the stream.
func (h *hub) join(w *watcher, admit func(reached int64)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := w.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	if h.feed == nil {
		h.open()
	}
	log := logOf(w.tree)
	h.interest[log].Add(w, w.cursor.Span())
	admit(h.at[log].reached)
}

// open subscribes to the replica, at its newest view.
func (h *hub) open() {
	h.feed = h.replica.Subscribe(h.wake)
	h.replica.Read(func(v state.View) { h.nextPin = numbersOf(v) })
	now := h.nextPin
	h.history, h.at = now.history, [2]hubPosition{positionAfter(now), positionAfter(now)}
	h.pinned.Store(&now)
	h.done.Store(now.revision)
}

// leave removes a watch, if it is there.
func (h *hub) leave(w *watcher) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.interest[logOf(w.tree)].Remove(w)
	if h.feed != nil && h.interest[logPlain].Len()+h.interest[logTree].Len() == 0 {
		h.feed.Cancel()
		h.feed = nil
		h.pinned.Store(nil)
	}
}

// removeStream removes all watches of a stream. The stream can have none from then on.
func (h *hub) removeStream(s *watchStream) {
	s.mu.Lock()
	s.closed = true
	watches := s.watches.live
	s.watches = watchSet{}
	s.mu.Unlock()
	for _, w := range watches { // one by one: there may be many, and other goroutines wait for the lock
		h.leave(w)
	}
}

// wakeWhenDone wakes a stream once all watches are marked for everything that is in the store now.
func (h *hub) wakeWhenDone(s *watchStream) {
	h.mu.Lock()
	h.awaiting = append(h.awaiting, s)
	h.mu.Unlock()
	h.wake()
}

// round is one step through the logs.
type round struct {
	now      viewNumbers
	wanted   [2]bool // are there watches to mark?
	to       [2]hubPosition
	complete [2]bool // was everything read that the view has?
	lost     [2]bool // are changes gone before watches were marked for them?
}

// step marks watches, and then wakes some streams. The others wait for later steps, so new events can overtake them.
func (h *hub) step() (more bool) {
	for range marksPerWake {
		if more = h.markNext(); !more {
			break
		}
	}
	if h.waker.wakeSome() {
		h.wake()
	}
	return more
}

// markNext reads the next changes and marks their watches. It reports whether there may be more.
func (h *hub) markNext() (more bool) {
	h.mu.Lock()
	if h.feed == nil {
		h.wakeAwaitingLocked()
		h.mu.Unlock()
		return false
	}
	at, history := h.at, h.history
	var r round
	for log := range h.interest {
		r.wanted[log] = h.interest[log].Len() > 0
	}
	h.mu.Unlock()

	h.replica.Read(func(v state.View) {
		r.now = numbersOf(v)
		for log := range r.to {
			h.collect(&r, v.Log(log == logTree), at[log], r.now.history != history)
		}
	})
	for log, found := range h.found {
		h.mark(log, found)
		clear(found) // so that the keys can be freed
		h.found[log] = found[:0]
	}
	return h.advance(&r)
}

// collect reads the changes of one log after a position. installed says that a snapshot has replaced the state. Then
// changes may be gone before watches were marked for them.
func (h *hub) collect(r *round, l state.ChangeLog, from hubPosition, installed bool) {
	log := logOf(l.Tree())
	r.to[log], r.complete[log] = positionAfter(r.now), true
	if !r.wanted[log] {
		return
	}
	if installed && l.Floor() > from.next || l.Gap() > from.next {
		r.lost[log] = true
		return
	}
	n, to := 0, from
	l.EachAfter(from.seq, func(c *state.Change, seq uint64) bool {
		if n == stepEntries {
			r.to[log], r.complete[log] = to, false
			return false
		}
		n++
		to.seq = seq
		if c != nil {
			to.reached, to.next = c.Revision, c.Revision
			h.found[log] = append(h.found[log], watch.ChangedKey{Key: c.Key, Revision: c.Revision})
		}
		return true
	})
}

// mark marks the watches that some changes of a log concern.
func (h *hub) mark(log int, changes []watch.ChangedKey) {
	if len(changes) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.at[log].reached = max(h.at[log].reached, changes[len(changes)-1].Revision)
	h.interest[log].Match(changes, func(w *watcher, first, last int64) {
		if w.stream.mark(w, first, last) {
			h.waker.add(w)
		}
	})
}

// advance moves the hub to the positions of a round, and reports whether there may be more to read. Watches may have
// joined and left meanwhile, and the hub may have subscribed again. So it never moves back.
func (h *hub) advance(r *round) (more bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.feed == nil {
		h.wakeAwaitingLocked()
		return false
	}
	for log, to := range r.to {
		switch {
		case !r.wanted[log] && h.interest[log].Len() > 0:
			more = true // the round did not look for watches that have joined meanwhile
			continue
		case r.lost[log]:
			from := h.at[log].next
			h.interest[log].Each(func(w *watcher) {
				if w.stream.markLost(w, from, to.reached) {
					h.waker.add(w)
				}
			})
		}
		h.at[log] = furthest(h.at[log], to)
		more = more || !r.complete[log]
	}
	h.done.Store(max(h.done.Load(), min(h.at[logPlain].next, h.at[logTree].next)-1))
	h.wakeAwaitingLocked()
	if !more {
		h.history = r.now.history
		h.movePin(r.now)
	}
	return more
}

// movePin moves the pin forward, to some way behind now.
func (h *hub) movePin(now viewNumbers) {
	kept := h.nextPin
	switch {
	case now.history != h.nextPin.history:
		kept = now // what comes before belongs to another history
	case now.seq < h.nextPin.seq+pinnedVersions:
		return
	}
	h.nextPin = now
	h.pinned.Store(&kept) // first, because no watch may rely on what the pin releases
	h.feed.Move(kept.seq)
}

// wakeAwaitingLocked wakes the streams that wait for done.
func (h *hub) wakeAwaitingLocked() {
	for _, s := range h.awaiting {
		s.wake()
	}
	clear(h.awaiting)
	h.awaiting = h.awaiting[:0]
}
