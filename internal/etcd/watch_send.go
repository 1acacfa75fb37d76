package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// watchSender is the sending side of a stream. Only one goroutine uses it.
type watchSender struct {
	*watchStream

	reader       watch.Reader[state.KeyValue]
	batch        watchBatch
	log          watchLog // the log that is being read
	changes      []change // to send next
	pieces       [][]byte // the encoded events of the next response
	sentRevision int64    // the highest revision in a header

	measure measure

	wantsProgress bool // some watch has wanted progress notifications

	// upTo is set while a progress request is being answered. While it is set, watches get no events above it, and
	// those with more to read wait in deferred. The answer is sent when unread is empty, which might never happen on a
	// busy stream.
	upTo     int64
	deferred queue
}

// watchBatch is the watches that get their events next. All get the same events, which are read once.
type watchBatch struct {
	watches  []*watcher
	from, to int64 // the revisions to read
	behind   bool  // they catch up with history
	single   bool  // the next batch has one watch, because the responses of this one were large
}

// sharedEvents is the events that one stream has read for some watches. Other streams with watches of the same keys
// need not read them again.
type sharedEvents struct {
	cursor   watch.Cursor // of such a watch, before it read the events
	to       int64        // the last revision that was read; the cursor moves behind it
	prev     bool
	revision int64    // of the last event
	pieces   [][]byte // the encoded events
	size     int      // of all pieces
}

const (
	// batchWatchesMax is how many watches a batch may have.
	batchWatchesMax = 128
	// sendsAtOnce is how many things are sent between two checks whether the stream has ended.
	sendsAtOnce = 4
)

// runSender sends until the stream ends, and returns the status that ends it.
func (s *watchSender) runSender(ctx context.Context) error {
	var timer clock.Timer
	for {
		began := s.measure.begin(s.server.clock)
		busy, err := s.sendNext()
		s.measure.end(s.server, began)
		for turns := 1; turns < sendsAtOnce && busy && err == nil; turns++ {
			busy, err = s.sendNext()
		}
		if s.wantsProgress && timer == nil {
			timer = s.server.clock.NewTimer(s.server.interval())
			defer timer.Stop()
		}
		if err == nil {
			err = s.pause(ctx, timer, busy)
		}
		if err != nil {
			return err
		}
	}
}

// pause checks whether the stream has ended. It also waits for something to send, unless the stream is busy. timer is
// nil if no watch wants progress notifications.
func (s *watchSender) pause(ctx context.Context, timer clock.Timer, busy bool) error {
	if busy {
		s.wake()
	}
	var overdue <-chan time.Time
	if timer != nil {
		overdue = timer.C()
	}
	select {
	case <-s.work:
		return nil
	case <-overdue:
		timer.Reset(s.server.interval())
		began := s.server.clock.Now()
		defer func() { s.server.sends.Progress.Add(s.server.clock.Now().Sub(began)) }()
		return s.sendOverdue()
	case <-ctx.Done():
		return watchEnd(ctx)
	case err := <-s.broken:
		if ctx.Err() != nil {
			return watchEnd(ctx)
		}
		return err
	case <-s.server.draining:
		return errStopped
	}
}

// sendNext sends one thing: the oldest answer, or the events of the watch that has waited longest, or a progress
// notification. It returns false if there is nothing to send.
func (s *watchSender) sendNext() (busy bool, err error) {
	// read it before unread: a watch with something to read up to done is in there then
	done := s.server.hub.done.Load()
	s.mu.Lock()
	if len(s.control) > 0 {
		r := s.nextAnswerLocked()
		s.wantsProgress = s.wantsProgress || s.watches.progress
		s.mu.Unlock()
		s.measure.into = &s.server.sends.Answers
		return true, s.client.Send(r)
	}
	if s.upTo == 0 && len(s.progressRequests) > 0 && done >= s.progressMinLocked() {
		s.upTo = done
	}
	w := s.unread.pop()
	if w == nil {
		r, early := s.bookmarkLocked(done)
		s.upTo, s.unread, s.deferred = 0, s.deferred, queue{}
		busy = s.unread.first != nil
		s.mu.Unlock()
		if early {
			s.server.hub.wakeWhenDone(s.watchStream)
		}
		if r == nil {
			return busy, nil
		}
		s.measure.into = &s.server.sends.Progress
		return true, s.client.Send(r)
	}
	waits := s.upTo > 0 && w.from > s.upTo
	if waits {
		s.deferred.push(w)
	}
	if waits || w.ended {
		s.mu.Unlock()
		return true, nil
	}
	s.gatherLocked(w)
	s.mu.Unlock()
	return true, s.deliver()
}

// gatherLocked starts a batch with a watch, and adds the watches behind it that get the same events.
func (s *watchSender) gatherLocked(first *watcher) {
	from, to := first.from, first.to
	s.batch.from, s.batch.to, s.batch.behind = from, to, first.behind
	for w := first; ; w = s.unread.pop() {
		w.from, w.to = 0, 0
		w.cursor.Skip(from)
		s.batch.watches = append(s.batch.watches, w)
		next := s.unread.first
		if next == nil || s.batch.single || next.from != from || next.to != to || !first.matches(next) || len(s.batch.watches) == batchWatchesMax {
			return
		}
	}
}

// matches reports whether another watch with the same unread revisions gets the same events as w, which has started to
// read them. It may not: a watch that catches up with history may have read some of them before they were marked.
func (w *watcher) matches(other *watcher) bool {
	cursor := other.cursor
	cursor.Skip(other.from)
	return cursor == w.cursor && other.caller == w.caller && other.tree == w.tree && other.prev == w.prev && other.behind == w.behind && !other.ended
}

// nextAnswerLocked removes the oldest answer from the queue, and returns it.
func (s *watchStream) nextAnswerLocked() *pb.WatchResponse {
	r := s.control[0]
	s.control[0] = nil
	s.control = s.control[1:]
	select {
	case s.controlFree <- struct{}{}:
	default: // the reader has not looked yet since the last token
	}
	return r
}

// The limits of what is read for one batch before the next one.
const (
	batchChanges = 256
	batchEntries = stepEntries
)

// deliver sends the events of the batch, or some of them. If there are more, its watches go back into the queue.
//
// Watches that catch up with history read up to the newest revision of the store. Their header has that revision, as in
// etcd (mvcc/watchable_store.go, syncWatchers). For others, the header has the revision of the last event.
func (s *watchSender) deliver() error {
	defer s.reset()
	if t := s.server.shared.Load(); t != nil && s.upTo == 0 && s.batch.wants(t) {
		s.batch.skip(t.to + 1)
		s.pieces = append(s.pieces, t.pieces...)
		return s.sendBatches(t.size, t.revision)
	}
	return s.read()
}

// wants reports whether the watches of the batch get the same events as those in shared.
func (t *watchBatch) wants(shared *sharedEvents) bool {
	first := t.watches[0]
	// Events of znodes are not shared, because access lists may hide them from some clients.
	return !t.behind && shared.to == t.to && shared.cursor == first.cursor && shared.prev == first.prev && !first.tree
}

// skip moves all watches of the batch to the revision next.
func (t *watchBatch) skip(next int64) {
	for _, w := range t.watches {
		w.cursor.Skip(next)
	}
}

// read is deliver for events that no other stream has read.
func (s *watchSender) read() error {
	first, to, behind := s.batch.watches[0], s.batch.to, s.batch.behind
	s.log = watchLog{watcher: first, hub: s.server.hub, to: to}
	if s.upTo > 0 {
		s.log.to = min(to, s.upTo)
	}
	var err error
	var revision, floor int64
	var breaks clock.Breaks
	before, bounds := first.cursor, watch.Bounds{Changes: batchChanges, Entries: batchEntries}
	for again := true; again && err == nil; again = s.reader.InRevision() && !s.reader.HasLarge() {
		s.readInTurn(func(v state.View) {
			s.log.open(v)
			revision, floor = v.Revision(), s.log.log.Floor()
			if behind {
				s.log.to = max(to, revision)
			}
			s.changes, err = s.reader.Read(&first.cursor, &s.log, bounds, s.changes)
		})
		if s.reader.InRevision() {
			breaks.MaybeTake()
		}
	}
	to = max(to, s.log.to)
	if !behind {
		revision = 0
	}
	if sent := s.sendChanges(before, revision); sent != nil {
		return sent
	}
	if err != nil {
		return s.expireAll(floor)
	}
	next := first.cursor.Next()
	s.batch.skip(next)
	if next > to && !behind {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.batch.watches {
		switch {
		case w.ended:
		case next <= to:
			s.markLocked(w, next, to)
			w.from = next
		case behind:
			s.watches.catchUp(w, false)
		}
	}
	return nil
}

// keptChanges is the largest capacity that the lists of changes and pieces keep.
const keptChanges = 2 * batchChanges

// reset drops the changes that were sent, and the view that they came from.
func (s *watchSender) reset() {
	s.log = watchLog{}
	clear(s.batch.watches)
	s.batch.watches = s.batch.watches[:0]
	if cap(s.changes) > keptChanges {
		s.changes = nil
	}
	if cap(s.pieces) > keptChanges {
		s.pieces = nil
	}
	clear(s.changes)
	clear(s.pieces)
	s.changes, s.pieces = s.changes[:0], s.pieces[:0]
}

// expireAll ends the watches of the batch, because their next revision is below the floor now.
func (s *watchSender) expireAll(floor int64) error {
	for _, w := range s.batch.watches {
		if err := s.expire(w, floor); err != nil {
			return err
		}
	}
	return nil
}

// expire ends a watch whose next revision is below the floor now.
func (s *watchSender) expire(w *watcher, floor int64) error {
	s.server.hub.leave(w)
	s.mu.Lock()
	ended := w.ended
	if !ended {
		s.watches.end(w)
	}
	s.mu.Unlock()
	if ended {
		return nil // the client has cancelled it, and gets the response for that
	}
	return s.client.Send(s.compacted(w, floor))
}
