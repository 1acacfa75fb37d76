package etcd

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// watchServer serves etcdserverpb.Watch.
type watchServer struct {
	pb.UnimplementedWatchServer

	replica          Replica
	authn            *auth.Authenticator
	hub              *hub
	turns            budget.Turns
	events           *eventCache
	batches          sync.Pool                    // of *rpc.Batch
	shared           atomic.Pointer[sharedEvents] // the last shared events; nil before any
	clock            clock.Clock
	progressInterval time.Duration
	watchesMax       int
	responseBytes    int

	readers  sync.WaitGroup
	draining <-chan struct{} // closed when the server starts to drain

	// Statistics about the clients.
	streams streamSet
	sent    atomic.Int64 // events
	sends   telemetry.WatchSends
}

// eventCacheBytes limits the encoded events that are cached for other watches.
const eventCacheBytes = 16 << 20

func newWatchServer(o Options, draining <-chan struct{}) *watchServer {
	return &watchServer{
		replica: o.Replica, authn: o.Authenticator, hub: newHub(o.Replica), events: newEventCache(eventCacheBytes), clock: o.Clock,
		progressInterval: o.WatchProgressInterval, watchesMax: o.MaxWatchesPerStream, responseBytes: o.MaxRequestBytes,
		draining: draining, turns: o.Budget.Watches,
	}
}

// Watch implements etcdserverpb.WatchServer. The stream goes on when its client has ended its side, as in etcd.
func (w *watchServer) Watch(stream pb.Watch_WatchServer) error { return w.serve(stream) }

// watchClient is the client of a watch stream: a real client, or a part of the server.
type watchClient interface {
	// Context ends when the client has gone.
	Context() context.Context
	// Recv returns the next request; io.EOF after the last one.
	Recv() (*pb.WatchRequest, error)
	// Send and SendMsg send a response to the client. Events come by SendMsg, encoded. An error ends the stream.
	Send(r *pb.WatchResponse) error
	SendMsg(m any) error
}

// serve serves a stream, and returns the status that ends it.
func (w *watchServer) serve(client watchClient) error {
	s := newWatchStream(w, client)
	w.streams.add(s)
	defer w.streams.remove(s)
	defer w.hub.removeStream(s)
	defer close(s.returned)
	w.runReader(s)
	return (&watchSender{watchStream: s}).runSender(client.Context())
}

// runReader handles the requests of a stream in a goroutine of its own. The goroutine ends only after the stream's call
// has returned, because nothing else interrupts Recv. The server waits for it when it stops.
func (w *watchServer) runReader(s *watchStream) {
	w.readers.Go(func() {
		for {
			request, err := s.client.Recv()
			if errors.Is(err, io.EOF) {
				return
			}
			if err != nil {
				s.broken <- err
				return
			}
			if !s.awaitControl() {
				return
			}
			s.handleRequest(request)
		}
	})
}

// watchStream is one call of Watch: the watches of one client, and the responses for it. One goroutine handles the
// requests, and the goroutine of the call sends.
type watchStream struct {
	server      *watchServer
	client      watchClient
	broken      chan error    // the error that ended the requests; has capacity one
	returned    chan struct{} // closed when the call returns
	work        chan struct{} // there may be something to send; has capacity one
	controlFree chan struct{} // there may be space in control; has capacity one

	awaitsWake bool // belongs to streamWaker

	// Only the reader uses these.
	nextID int64
	span   watch.Span      // of the last watch; most watches are like the one before
	caller *command.Caller // of the last watch

	mu      sync.Mutex
	closed  bool
	watches watchSet
	control []*pb.WatchResponse // answers to requests, at most controlMax and one more
	unread  queue               // watches with revisions to read
	// for each open progress request, the lowest revision for its answer; at most progressRequestsMax
	progressRequests []int64
}

// The limits of what waits for the sender.
const (
	// controlMax is how many answers may wait before no more requests are read (v3rpc/watch.go, ctrlStreamBufLen).
	controlMax = 16
	// progressRequestsMax is how many progress requests may wait. Further ones are dropped, as in etcd when the channel
	// of the stream is full (mvcc/watchable_store.go, chanBufLen).
	progressRequestsMax = 128
)

func newWatchStream(w *watchServer, client watchClient) *watchStream {
	return &watchStream{
		server: w, client: client, broken: make(chan error, 1), returned: make(chan struct{}),
		work: make(chan struct{}, 1), controlFree: make(chan struct{}, 1), watches: newWatchSet(),
	}
}

// watcher is one watch.
type watcher struct {
	stream         *watchStream
	caller         *command.Caller // the caller that created it
	id             int64
	tree           bool
	weight         int
	requestedStart int64 // the start revision in the request; 0 for none
	start          int64 // the first revision whose events it gets

	prev, fragment, progress bool

	// Only the sender uses these.
	cursor       watch.Cursor
	hadEvents    bool  // events were sent since the last progress check
	sentRevision int64 // the highest revision in a header that it got

	// The stream's lock guards the rest. The watch still has to read the revisions from to to; to is 0 if there are
	// none. All unread changes of its keys are among them.
	from, to int64
	behind   bool // catches up with history, like etcd's unsynced watchers
	queued   bool // is in unread or deferred
	ended    bool // has left the hub
	next     *watcher
}

// queue is a queue of watches. Each watch is in it at most once.
type queue struct {
	first, last *watcher
}

func (q *queue) push(w *watcher) {
	w.queued = true
	if q.last == nil {
		q.first = w
	} else {
		q.last.next = w
	}
	q.last = w
}

// pop returns the first watch; nil if there is none.
func (q *queue) pop() *watcher {
	w := q.first
	if w == nil {
		return nil
	}
	q.first, w.next, w.queued = w.next, nil, false
	if q.first == nil {
		q.last = nil
	}
	return w
}

// wake tells the sender that there may be something to send. It does not block.
func (s *watchStream) wake() {
	select {
	case s.work <- struct{}{}:
	default: // the sender has not looked yet since the last wake
	}
}

// awaitControl waits until another answer may be queued. It returns false if the call has ended.
func (s *watchStream) awaitControl() bool {
	for {
		s.mu.Lock()
		full := len(s.control) >= controlMax
		s.mu.Unlock()
		if !full {
			return true
		}
		select {
		case <-s.controlFree:
		case <-s.returned:
			return false
		}
	}
}

// handleRequest handles a request. Requests of unknown kinds are ignored, as in etcd.
func (s *watchStream) handleRequest(r *pb.WatchRequest) {
	switch u := r.GetRequestUnion().(type) {
	case *pb.WatchRequest_CreateRequest:
		if u.CreateRequest != nil {
			s.create(u.CreateRequest)
		}
	case *pb.WatchRequest_CancelRequest:
		if u.CancelRequest != nil {
			s.cancel(u.CancelRequest.WatchId)
		}
	case *pb.WatchRequest_ProgressRequest:
		if u.ProgressRequest != nil {
			s.requestProgress()
		}
	}
}

// The reasons why a watch is refused. The first two are those of etcd's mvcc/watcher.go.
const (
	reasonEmptyRange  = "mvcc: watcher range is empty"
	reasonDuplicateID = "mvcc: duplicate watch ID provided on the WatchStream"
	reasonTooMany     = "okapi: too many watches on one stream"
)

// noWatch is the watch id of a response that concerns no single watch (clientv3.InvalidWatchID).
const noWatch = -1

// watchStart is the state of the store when a watch is created.
type watchStart struct {
	revision, floor int64
	tree            bool
	refused         error
}

// create creates a watch (v3rpc/watch.go, recvLoop). It checks for errors in etcd's order.
func (s *watchStream) create(r *pb.WatchCreateRequest) {
	span := watch.Span{Key: string(r.Key), End: string(r.RangeEnd)}
	if span.Key == "" {
		span.Key = "\x00" // the lowest key
	}
	var at watchStart
	who, unknown := identify(s.client.Context(), s.server.authn)
	s.server.replica.Read(func(v state.View) {
		log := v.LogOf(span.Key, span.End)
		at.revision, at.floor, at.tree = v.Revision(), log.Floor(), log.Tree()
		at.refused = refusal(v.MayWatch(&who, span.Key, span.End), "")
		if v.AwaitsUsers() { // The watch would keep its permissions.
			at.refused = refusal(state.Incomplete, "")
		}
	})
	if unknown != nil {
		at.refused = unknown
	}
	id, weight := r.WatchId, 1+(len(span.Key)+len(span.End))/weightBytes
	switch {
	case r.StartRevision < 0:
		s.refuse(at.revision, rpctypes.ErrCompacted.Error())
		return
	case at.refused != nil:
		s.refuse(at.revision, at.refused.Error())
		return
	case span.Empty():
		s.refuse(at.revision, reasonEmptyRange)
		return
	case id == 0:
		id = s.freeID()
	case s.has(id):
		s.refuse(at.revision, reasonDuplicateID)
		return
	}
	if !s.fits(weight) {
		s.refuse(at.revision, reasonTooMany)
		return
	}
	s.reuseLast(span, &who)
	w := &watcher{
		stream: s, caller: s.caller, id: id, tree: at.tree, weight: weight, requestedStart: r.StartRevision, start: r.StartRevision,
		sentRevision: at.revision, prev: r.PrevKv, fragment: r.Fragment, progress: r.ProgressNotify,
	}
	if w.start == 0 {
		w.start = at.revision + 1
	}
	w.cursor = watch.NewCursor(s.span, w.start, filterOf(r.Filters))
	s.begin(w, at)
}

// reuseLast stores the span and the caller of a new watch. If they are equal to those of the last watch, it keeps the
// old ones, so that both watches share memory and compare quickly.
func (s *watchStream) reuseLast(span watch.Span, caller *command.Caller) {
	if s.span != span {
		s.span = span
	}
	if last := s.caller; last == nil || last.Protocol != caller.Protocol || last.User != caller.User || last.AuthRevision != caller.AuthRevision ||
		!slices.Equal(last.Identities, caller.Identities) {
		s.caller = caller
	}
}

// weightBytes is how many bytes of keys a watch may have for each watch that it counts as.
const weightBytes = 512

func filterOf(filters []pb.WatchCreateRequest_FilterType) (f watch.Filter) {
	for _, one := range filters {
		switch one {
		case pb.WatchCreateRequest_NOPUT:
			f |= watch.NoPut
		case pb.WatchCreateRequest_NODELETE:
			f |= watch.NoDelete
		}
	}
	return f
}

// freeID returns the next id that the client has not chosen itself. Ids are not reused.
func (s *watchStream) freeID() int64 {
	for s.has(s.nextID) {
		s.nextID++
	}
	s.nextID++
	return s.nextID - 1
}

func (s *watchStream) has(id int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.watches.has(id)
}

// fits reports whether the stream may have another watch of this weight.
func (s *watchStream) fits(weight int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.watches.fits(weight, s.server.watchesMax)
}

// begin announces a watch and adds it to the hub. If it starts below the floor, it is announced and then cancelled. Its
// id stays in use until the client cancels it too, as in etcd.
func (s *watchStream) begin(w *watcher, at watchStart) {
	created := &pb.WatchResponse{Header: s.header(at.revision), WatchId: w.id, Created: true}
	if w.start < at.floor {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.closed {
			s.addLocked(w, created)
			s.watches.end(w)
			s.answerLocked(s.compacted(w, at.floor))
		}
		return
	}
	s.server.hub.join(w, func(reached int64) {
		s.addLocked(w, created)
		if w.start <= reached {
			w.from, w.to = w.start, reached
			s.watches.catchUp(w, w.requestedStart > 0 && w.requestedStart <= at.revision)
			s.unread.push(w)
		}
	})
}

func (s *watchStream) addLocked(w *watcher, created *pb.WatchResponse) {
	s.watches.add(w)
	s.answerLocked(created)
}

// compacted returns the response that ends a watch whose next revision is below the floor.
func (s *watchStream) compacted(w *watcher, floor int64) *pb.WatchResponse {
	return &pb.WatchResponse{Header: s.header(0), WatchId: w.id, Canceled: true, CompactRevision: floor}
}

// refuse sends the response for a watch that was not created.
func (s *watchStream) refuse(revision int64, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answerLocked(&pb.WatchResponse{
		Header: s.header(revision), WatchId: noWatch, Created: true, Canceled: true, CancelReason: reason,
	})
}

func (s *watchStream) answerLocked(r *pb.WatchResponse) {
	s.control = append(s.control, r)
	s.wake()
}

// cancel ends a watch. If there is none with this id, there is no answer.
func (s *watchStream) cancel(id int64) {
	revision := s.revision()
	s.mu.Lock()
	w := s.watches.cancel(id)
	if w != nil {
		s.answerLocked(&pb.WatchResponse{Header: s.header(revision), WatchId: id, Canceled: true})
	}
	s.mu.Unlock()
	if w != nil {
		s.server.hub.leave(w)
	}
}

// mark records changes of the watch's keys between two revisions. It reports whether to wake the stream.
func (s *watchStream) mark(w *watcher, from, to int64) (wake bool) {
	if from = max(from, w.start); from > to {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.markLocked(w, from, to)
}

// markLost is mark for revisions whose changes may be gone.
func (s *watchStream) markLost(w *watcher, from, to int64) (wake bool) {
	if from = max(from, w.start); from > to {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.ended {
		return false
	}
	s.watches.catchUp(w, true)
	return s.markLocked(w, from, to)
}

func (s *watchStream) markLocked(w *watcher, from, to int64) (wake bool) {
	if w.ended {
		return false
	}
	if w.to == 0 {
		w.from = from
	}
	w.to = max(w.to, to)
	if w.queued {
		return false
	}
	wake = s.unread.first == nil // otherwise the sender is awake already
	s.unread.push(w)
	return wake
}

// header returns the header of a response at a revision of the store.
func (s *watchStream) header(revision int64) *pb.ResponseHeader {
	return header(s.server.replica.Status(), revision)
}

// revision returns the current revision of the store.
func (s *watchStream) revision() (revision int64) {
	s.server.replica.Read(func(v state.View) { revision = v.Revision() })
	return revision
}

// watchEnd returns the status of a stream whose context has ended: the client has gone, or the stream lost its leader.
func watchEnd(ctx context.Context) error {
	cause := context.Cause(ctx)
	switch {
	case errors.Is(cause, context.Canceled):
		return rpctypes.ErrGRPCWatchCanceled
	case errors.Is(cause, context.DeadlineExceeded):
		return status.FromContextError(cause).Err()
	default:
		return status.Convert(cause).Err()
	}
}

// errStopped ends streams when the server drains. Clients then continue at another member. They would take etcd's
// "watch canceled" for the end of the watch.
var errStopped = status.Error(codes.Unavailable, rpctypes.ErrorDesc(rpctypes.ErrGRPCStopped))
