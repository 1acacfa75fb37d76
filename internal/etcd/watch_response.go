package etcd

import (
	"cmp"
	"iter"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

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
		return nil // the filter has dropped all changes
	}
	s.sending(n)
	rpc.TryReserveNext(s.client.Context(), size) // If this fails, sending waits: a revision stays whole.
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
// responses share a frame. An event of shareBytes or more is never copied, because clients may leave it unread. again
// reports whether the last event was cached already, which means that other watches want it too.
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
		// If the client has too much unread, send a small response: that is always allowed.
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

// watchHeadBytesMax is an upper bound for the bytes that appendWatchHead appends.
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
