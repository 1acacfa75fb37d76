package etcd

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/okapi-kv/okapi/internal/clock"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/etcd/rpc"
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
		s.server.replica.Read(func(v state.View) {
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

// fragmentOverheadBytes is how much larger than a request a response may be before it is split
// (server/config/config.go, grpcOverheadBytes).
const fragmentOverheadBytes = 512 << 10

// sendChanges sends s.changes to the watches of the batch. from is the cursor before they were read. revision is for
// the headers. If it is 0, each header has the revision of its last change.
func (s *watchSender) sendChanges(from watch.Cursor, revision int64) error {
	if s.reader.HasLarge() {
		return s.sendLarge(revision)
	}
	if len(s.changes) == 0 {
		return nil
	}
	size, small, again := s.encodeSmall()
	s.batch.single = !small
	if small {
		last := s.changes[len(s.changes)-1].Revision
		if first := s.batch.watches[0]; again && !first.tree && first.cursor.Next() == s.batch.to+1 {
			s.server.shared.Store(&sharedEvents{from, s.batch.to, first.prev, last, slices.Clone(s.pieces), size})
		}
		if revision == 0 {
			revision = last
		}
		return s.sendBatches(size, revision)
	}
	s.keepFirst()
	return s.send(s.batch.watches[0], revision)
}

// sendLarge is sendChanges if a large revision follows s.changes. That revision gets a response of its own.
func (s *watchSender) sendLarge(revision int64) error {
	s.batch.single = true
	s.keepFirst()
	w := s.batch.watches[0]
	large := s.reader.TakeLarge(&w.cursor)
	if err := s.send(w, revision); err != nil {
		return err
	}
	n, size := 0, 0
	for c := range withBreaks(large.Changes) {
		n, size = n+1, size+eventSize(&c)
	}
	if n == 0 {
		return nil // the filter has dropped all
	}
	s.sending(n)
	rpc.TryReserveNext(s.client.Context(), size) // A revision cannot be divided. Without the bytes, sending waits.
	s.encodeLarge(large.Changes, n)
	return s.sendEvents(w, cmp.Or(revision, large.Number()), size)
}

// keepFirst puts all watches except the first back into the queue. If all got a large response, a client that reads
// slowly would wait long for its answers.
func (s *watchSender) keepFirst() {
	others := s.batch.watches[1:]
	s.batch.watches = s.batch.watches[:1]
	if len(others) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range others {
		s.markLocked(w, s.batch.from, s.batch.to)
		w.from = s.batch.from
	}
	clear(others)
}

// encodeSmall encodes s.changes into s.pieces if they are small. Then each watch gets a copy, in one response, and many
// responses share a frame. Larger events are not copied, even if clients leave them unread. again reports whether the
// last event was cached already, so that others want it too.
func (s *watchSender) encodeSmall() (size int, small, again bool) {
	sizeMax := min(smallBytesMax, s.server.responseBytes)
	for i := range s.changes {
		one := eventSize(&s.changes[i])
		if size += one; one >= shareBytes || size > sizeMax {
			return 0, false, false
		}
	}
	for i := range s.changes {
		b, known := s.server.events.encode(&s.changes[i])
		s.pieces, again = append(s.pieces, b), known
	}
	return size, true, again
}

// smallBytesMax is the largest size of the events in a small response.
const smallBytesMax = 8 << 10

// sendBatches sends each watch of the batch one response with s.pieces. size is the length of all pieces.
func (s *watchSender) sendBatches(size int, revision int64) error {
	s.sentRevision = max(s.sentRevision, revision)
	s.sending(len(s.batch.watches) * len(s.pieces))
	status := s.server.replica.Status()
	var room [headerBytesMax]byte
	head := appendHeader(room[:0], &status, revision)
	b, _ := s.server.batches.Get().(*rpc.Batch)
	if b == nil {
		b = &rpc.Batch{Bytes: make([]byte, 0, rpc.BatchBytes)}
	}
	defer s.server.batches.Put(b)
	b.Reset()
	for _, w := range s.batch.watches {
		bytes := len(head) + size
		if w.id != 0 {
			bytes += 1 + protowire.SizeVarint(uint64(w.id))
		}
		if !b.Fits(bytes) {
			if err := s.client.SendMsg(b); err != nil {
				return err
			}
			b.Reset()
		}
		b.Begin(bytes)
		b.Bytes = appendNumber(append(b.Bytes, head...), fieldWatchID, uint64(w.id))
		for _, p := range s.pieces {
			b.Bytes = append(b.Bytes, p...)
		}
		w.hadEvents, w.sentRevision = true, max(w.sentRevision, revision)
	}
	return s.client.SendMsg(b)
}

// send sends s.changes to one watch. Each response has about the size of a request, but the changes of one revision
// stay together. revision is for the headers. If it is 0, each header has the revision of its last change.
func (s *watchSender) send(w *watcher, revision int64) error {
	s.sending(len(s.changes))
	for rest := s.changes; len(rest) > 0; {
		n, size := nextResponse(rest, s.server.responseBytes)
		// the client has much unread, but small responses are always allowed
		if !rpc.TryReserveNext(s.client.Context(), size) {
			n, size = nextResponse(rest, rpc.SmallBytes-watchHeadBytesMax)
		}
		s.encodeLarge(slices.Values(rest[:n]), n)
		if err := s.sendEvents(w, cmp.Or(revision, rest[n-1].Revision), size); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// encodeLarge encodes n changes of any size into s.pieces.
func (s *watchSender) encodeLarge(changes iter.Seq[change], n int) {
	s.pieces = slices.Grow(s.pieces[:0], n)
	for c := range withBreaks(changes) {
		b, _ := s.server.events.encode(&c)
		s.pieces = append(s.pieces, b)
	}
}

// withBreaks returns the same changes, and lets other goroutines run now and then.
func withBreaks(changes iter.Seq[change]) iter.Seq[change] {
	return func(yield func(change) bool) {
		var breaks clock.Breaks
		n := 0
		for c := range changes {
			if !yield(c) {
				return
			}
			if n++; n%batchChanges == 0 {
				breaks.MaybeTake()
			}
		}
	}
}

// watchHeadBytesMax is above the size of what appendWatchHead appends.
const watchHeadBytesMax = 256

// nextResponse returns how many changes go into the next response, and their size. The size is at most bytesMax, unless
// one revision is larger.
func nextResponse(changes []change, bytesMax int) (n, size int) {
	for n < len(changes) {
		end, more := n, 0
		for ; end < len(changes) && changes[end].Revision == changes[n].Revision; end++ {
			more += eventSize(&changes[end])
		}
		if n > 0 && size+more > bytesMax {
			break
		}
		n, size = end, size+more
	}
	return n, size
}

// sendEvents sends s.pieces in one response. If that is too large and the client accepts fragments, it sends several
// (v3rpc/watch.go, sendFragments). Nothing comes between fragments. revision is for the header. size is the length of
// all pieces.
func (s *watchSender) sendEvents(w *watcher, revision int64, size int) error {
	w.hadEvents, w.sentRevision, s.sentRevision = true, max(w.sentRevision, revision), max(s.sentRevision, revision)
	h, limit := s.header(revision), s.server.responseBytes+fragmentOverheadBytes
	whole := appendWatchHead(nil, h, w.id, false)
	if !w.fragment || len(s.pieces) < 2 || len(whole)+size < limit {
		return s.sendPieces(whole, s.pieces)
	}
	part := appendWatchHead(nil, h, w.id, true)
	for rest := s.pieces; len(rest) > 0; {
		size, n := len(part), 0
		for n < len(rest) && (n == 0 || size+len(rest[n]) < limit) {
			size += len(rest[n])
			n++
		}
		head := part
		if n == len(rest) {
			head = whole
		}
		if err := s.sendPieces(head, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

func (s *watchSender) sendPieces(head []byte, pieces [][]byte) error {
	var b builder
	b.grow(len(head), pieces)
	b.add(head)
	for _, p := range pieces {
		b.add(p)
	}
	return s.client.SendMsg(b.message())
}

// watchLog is the part of a change log that a watch reads. It implements watch.Log.
type watchLog struct {
	watcher *watcher
	hub     *hub
	to      int64 // the last revision to read

	log    state.ChangeLog
	head   int64
	pinned *viewNumbers // changes after it can be read, also below the floor; nil if there is none

	entry watch.Entry[state.KeyValue] // reused for each entry
}

// open sets the log to a view.
func (l *watchLog) open(v state.View) {
	l.log, l.head, l.pinned = v.Log(l.watcher.tree), v.Revision(), l.hub.pinned.Load()
	if l.pinned != nil && l.pinned.history != l.log.History() {
		l.pinned = nil
	}
}

// Floor implements watch.Log.
func (l *watchLog) Floor() int64 {
	if l.pinned != nil {
		return min(l.log.Floor(), l.pinned.revision+1)
	}
	return l.log.Floor()
}

// Head implements watch.Log.
func (l *watchLog) Head() int64 { return min(l.head, l.to) }

// Changes implements watch.Log.
func (l *watchLog) Changes(revision int64, after uint64, fn func(*watch.Entry[state.KeyValue]) bool) {
	floor, head := l.log.Floor(), l.Head()
	span := l.watcher.cursor.Span()
	entry := &l.entry
	entry.Revision = revision
	each := func(c *state.Change, seq uint64) bool {
		*entry = watch.Entry[state.KeyValue]{Revision: entry.Revision, Seq: seq, Hidden: true}
		if c == nil {
			return fn(entry)
		}
		if c.Revision < revision {
			return true // pinned, but below the requested revision
		}
		if c.Revision > head {
			return false
		}
		entry.Revision = c.Revision
		if span.Contains(c.Key) && c.ReadableBy(l.watcher.caller) {
			l.fill(entry, c, floor)
		}
		return fn(entry)
	}
	switch {
	case after > 0:
		l.log.EachAfter(after, each)
	case revision >= floor:
		l.log.EachFrom(revision, each)
	default:
		l.log.EachAfter(l.pinned.seq, each)
	}
}

// fill completes an entry that the watch may see. It leaves out a previous value from before the floor: etcd reads that
// when it sends, and finds it compacted.
func (l *watchLog) fill(e *watch.Entry[state.KeyValue], c *state.Change, floor int64) {
	e.Hidden, e.Key, e.Deleted = false, c.Key, c.Deleted
	if !c.Deleted {
		e.Version = c.KeyValue()
	}
	before, live := c.Before()
	e.Live = live || c.Deleted // only existing keys can be deleted
	if live && l.watcher.prev && c.Revision > floor {
		e.HasBefore, e.Before = true, before
	}
}
