package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// queueBytes is how much of a stream's output may wait before its next message has to: gRPC's own value.
const queueBytes = 64 << 10

// stream is one call. Its handler uses it as a grpc.ServerStream.
type stream struct {
	conn *conn
	id   uint32
	head *callHeaders
	// ctx is the context of the handler, and cancel ends it. Both are nil until there is one.
	ctx    context.Context
	cancel context.CancelFunc
	// stopExpiry stops the timer for calls that have not started. nil if the client has set no deadline.
	stopExpiry func() bool
	// exchange is a request that is not gRPC's, with its answer; nil for a call.
	exchange *webExchange
	// readable tells the handler that something arrived, and writable that it may send more. Each holds one token. They
	// are nil for a call of one message.
	readable, writable chan struct{}

	// The connection's mutex guards the rest.

	in          []byte // received bytes that were not read yet, beginning with a message prefix
	allowed     int64  // how much the client may still send
	requestRead bool   // the message was read, if the call has only one

	window int64     // how much may still be sent to the client
	queue  []message // messages to send
	queued int       // bytes of queue
	// held is what the stream has in the send budget. heldNext is the part of it that is for the next messages.
	// reserved says that everything the stream sends is covered by held.
	held, heldNext int
	reserved       bool
	// cost is what the call itself counts in the memory for clients. unread is the part of queue that counts there.
	cost   int64
	unread int
	// listed says that the stream is in ready or stalled of its connection.
	listed bool

	header, trailer metadata.MD
	why             *status.Status // how the call has ended; nil is OK
	begun           bool           // the handler has started
	timeout         time.Duration  // the client's timeout; 0 if there is none
	direct          bool           // the call is served as a Call, without a handler
	restCharged     bool           // the memory for the rest of a large message is counted
	serverLimit     bool           // due comes from the server's limit, not from the client's
	due             int64          // when the call ends unless it is answered, as Server.now counts time; 0 for never
	answer          Answer         // of a direct call, for a worker to send
	headSent        bool
	ending          bool // the handler has returned: trailers follow the queue
	closedByClient  bool
	closed          bool // nothing is sent or received any more
}

// begin starts a call.
func (c *conn) begin(h *callHeaders) error {
	st := &stream{conn: c, id: c.heads.id, head: h, timeout: c.heads.timeout, allowed: windowBytes, direct: h.method != nil && h.method.direct != nil}
	if !st.direct {
		st.openContext()
	}
	if h.method != nil && h.method.stream != nil {
		st.readable, st.writable = make(chan struct{}, 1), make(chan struct{}, 1)
	}
	if h.web != nil {
		st.exchange = newExchange(st, c.server.web.settings)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID = st.id
	streamsMax := int64(c.server.opts.StreamsMax)
	for c.state < connDraining && int64(len(c.streams)) < streamsMax && int64(c.running) >= streamsMax {
		// The client has ended a call whose handler still runs. It cannot know that, so its next call must not be
		// refused.
		c.mu.Unlock()
		<-c.resume
		c.mu.Lock()
	}
	switch {
	case c.state >= connDraining:
		st.cancelContext() // the client knows by now that new streams are ignored
		return nil
	case int64(len(c.streams)) >= streamsMax:
		st.cancelContext()
		return http2.StreamError{StreamID: st.id, Code: http2.ErrCodeRefusedStream}
	}
	if err := st.chargeLocked(); err != nil {
		st.cancelContext()
		return err
	}
	st.window = c.streamWindow
	c.streams[st.id] = st
	switch {
	case st.timeout > 0 && st.direct:
		st.setDueLocked(addTime(c.lastRead.Load(), st.timeout))
	// Under the lock, because the deadline may have passed already: a stream that has ended must not be added
	// afterwards.
	case st.timeout > 0:
		st.stopExpiry = context.AfterFunc(st.ctx, st.expire)
	}
	switch {
	case h.refusal != nil:
		st.closedByClient = c.heads.last
		st.failLocked(h.refusal)
	case h.method.clientStreams:
		st.runLocked()
	}
	if c.heads.last && !st.closed {
		return st.endLocked()
	}
	return nil
}

// openContext creates the context of the handler.
func (st *stream) openContext() {
	if st.timeout > 0 {
		st.ctx, st.cancel = context.WithTimeout(st.head.ctx, st.timeout)
	} else {
		st.ctx, st.cancel = context.WithCancel(st.head.ctx)
	}
}

// cancelContext ends the context of the handler, if there is one.
func (st *stream) cancelContext() {
	if st.cancel != nil {
		st.cancel()
	}
}

// expire ends a call whose message has not arrived before the client's deadline. A running handler sees the deadline in
// its context.
func (st *stream) expire() {
	c := st.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if !st.begun && !st.closed {
		st.failLocked(status.FromContextError(context.DeadlineExceeded))
	}
}

// failLocked ends a call that has no running handler.
func (st *stream) failLocked(why *status.Status) {
	st.begun, st.ending, st.why = true, true, why
	st.sendLocked()
	st.cancelContext()
}

// runLocked starts to serve the call.
func (st *stream) runLocked() {
	if st.begun {
		return
	}
	if st.stopExpiry != nil {
		st.stopExpiry()
	}
	st.begun = true
	if !st.direct {
		st.due = 0 // it limited the request; the handler may take longer
		st.workLocked()
		return
	}
	if by := addTime(st.conn.lastRead.Load(), st.conn.server.opts.CallTimeout); st.due == 0 || by < st.due {
		st.serverLimit = true
		st.setDueLocked(by)
	}
	st.conn.complete = st
}

// workLocked passes the stream to a worker.
func (st *stream) workLocked() {
	st.conn.running++
	st.conn.calls.Add(1)
	st.conn.server.runCall(st)
}

// doneLocked counts the end of a worker's call.
func (c *conn) doneLocked() {
	c.running--
	wait.Signal(c.resume)
}

// takeLocked handles received data.
func (st *stream) takeLocked(f *http2.DataFrame) error {
	st.allowed -= int64(f.Length)
	if st.allowed < 0 {
		return http2.StreamError{StreamID: st.id, Code: http2.ErrCodeFlowControl}
	}
	if data := f.Data(); st.in == nil && st.direct && !st.begun && f.StreamEnded() {
		st.in = data // valid until the next frame is read: see beginDirect
	} else if st.exchange == nil {
		st.in = appendReceived(st.in, data)
	} else {
		st.in = append(st.in, data...)
	}
	if len(st.in) >= prefixBytes && st.exchange == nil {
		size := sizeOf(st.in)
		if why := st.conn.server.tooLarge(size); why == nil {
			if missing := prefixBytes + int64(size) - int64(len(st.in)); missing > 0 && !f.StreamEnded() {
				if err := st.chargeRestLocked(missing); err != nil {
					return err
				}
				st.allowLocked(missing + paddingMax)
			} else if missing <= 0 && !f.StreamEnded() && !st.head.method.clientStreams && !st.conn.endFollows(st.id) {
				// gRPC's server does not wait for the end of the stream either, and some clients never send it
				st.runLocked()
			}
		} else if !st.begun {
			st.closedByClient = st.closedByClient || f.StreamEnded()
			st.failLocked(why)
			return nil
		}
	}
	if f.StreamEnded() {
		return st.endLocked()
	}
	st.wakeHandlerLocked()
	return nil
}

// endFollows reports whether the next frame has arrived already and only ends the stream, as many clients send it. If
// the call were answered before that frame is read, the stream would be reset, which some clients take for an error.
func (c *conn) endFollows(id uint32) bool {
	if c.in.Buffered() < frameHeadBytes {
		return false // looking would block
	}
	next, err := c.in.Peek(frameHeadBytes)
	var end [frameHeadBytes]byte
	return err == nil && bytes.Equal(next, appendFrame(end[:0], http2.FrameData, http2.FlagDataEndStream, id, 0))
}

// allowLocked lets the client send at least the given number of bytes.
func (st *stream) allowLocked(bytes int64) {
	more := bytes - st.allowed
	if more <= 0 || st.closed || st.closedByClient {
		return
	}
	st.allowed += more
	c := st.conn
	c.out = appendWindowUpdate(c.out, st.id, uint32(more))
	wait.Signal(c.wake)
}

// endLocked handles the end of the client's stream. It starts a call of one message.
func (st *stream) endLocked() error {
	st.closedByClient = true
	if !st.head.method.clientStreams {
		st.runLocked()
	}
	st.wakeHandlerLocked()
	return nil
}

// wakeHandlerLocked wakes the handler if it waits for the client.
func (st *stream) wakeHandlerLocked() {
	if st.readable != nil {
		wait.Signal(st.readable)
	}
}

// closeLocked ends the stream and drops its queue. The caller must cancel its context.
func (st *stream) closeLocked() {
	if st.closed {
		return
	}
	c := st.conn
	st.closed = true
	delete(c.streams, st.id)
	st.queue, st.queued = nil, 0
	st.returnAllLocked()
	st.releaseLocked()
	if st.stopExpiry != nil {
		st.stopExpiry()
	}
	c.drainedLocked()
}

// sendLocked moves as much of the stream's queue as possible to the output of its connection.
func (st *stream) sendLocked() {
	c := st.conn
	defer wait.Signal(c.wake)
	if !st.headSent && len(st.queue) > 0 {
		st.sendHeadersLocked()
	}
	for len(st.queue) > 0 {
		m := &st.queue[0]
		n := int(min(frameBytesMax, st.window, c.window, int64(m.left)))
		switch {
		case st.window <= 0:
			return
		case c.window <= 0:
			st.listLocked(&c.stalled)
			return
		case len(c.out) >= outBytes || m.chunked != nil:
			st.listLocked(&c.ready)
			return
		}
		c.out = m.moveTo(appendFrame(c.out, http2.FrameData, 0, st.id, n), n)
		st.sentLocked(m, n)
	}
	if st.ending && !st.closed {
		st.endAnswerLocked()
	}
}

// sentLocked counts n sent bytes of the first message in the queue.
func (st *stream) sentLocked(m *message, n int) {
	c := st.conn
	c.sentSincePing = true
	m.left -= n
	st.window -= int64(n)
	c.noteSentLocked(n)
	st.queued -= n
	st.countUnreadLocked(-n)
	c.progressed = true
	if m.left == 0 {
		if m.held > 0 {
			c.budgetOf(st).account.HasRead()
		}
		st.returnLocked(m.held)
		st.queue = st.queue[1:]
	}
	if st.writable != nil && st.queued < queueBytes {
		wait.Signal(st.writable)
	}
}

// listLocked adds the stream to a list of its connection, unless it is in one. When most streams in a list are closed,
// they are removed. Otherwise a client could make the list grow without end: by opening no window, and resetting its
// calls.
func (st *stream) listLocked(list *[]*stream) {
	if st.listed {
		return
	}
	st.listed = true
	if len(*list) > 2*len(st.conn.streams) {
		*list = slices.DeleteFunc(*list, func(other *stream) bool { return other.closed })
	}
	*list = append(*list, st)
}

// sendHeadersLocked sends the headers of the answer.
func (st *stream) sendHeadersLocked() {
	c := st.conn
	st.headSent, c.sentSincePing = true, true
	if st.exchange != nil {
		c.out = c.replies.appendAnswer(c.out, st.id, st.exchange.code, st.header)
		return
	}
	how := ""
	if st.head.compressor != nil {
		how = st.head.encoding
	}
	c.out = c.replies.appendHead(c.out, st.id, how, st.header)
}

// endAnswerLocked sends the end of the answer, and closes the stream. If the client has not finished sending, it gets a
// reset, which tells it to stop.
func (st *stream) endAnswerLocked() {
	c := st.conn
	c.sentSincePing = true
	if st.exchange != nil {
		st.exchange.endLocked()
	} else {
		st.sendStatusLocked()
	}
	if !st.closedByClient {
		c.out = appendReset(c.out, st.id, http2.ErrCodeNo)
	}
	st.closeLocked()
}

// sendStatusLocked sends the status of the call, in its trailers.
func (st *stream) sendStatusLocked() {
	c := st.conn
	alone := ""
	if !st.headSent {
		if alone = httpOK; st.head.refusal != nil {
			alone = st.head.httpStatus
		}
		if len(st.header) > 0 {
			st.sendHeadersLocked()
			alone = ""
		}
	}
	c.out = c.replies.appendTrailer(c.out, st.id, st.why, st.trailer, alone)
}

// run runs the handler, and sends its answer.
func (st *stream) run() {
	c, m := st.conn, st.head.method
	defer c.calls.Done()
	if st.answer != nil {
		st.sendAnswer()
		return
	}
	defer st.cancel()
	ctx := grpc.NewContextWithServerTransportStream(st.ctx, (*call)(st))
	var err error
	var answer message
	switch {
	case m.unary != nil:
		var reply any
		if reply, err = m.unary.Handler(m.service, ctx, st.RecvMsg, c.server.opts.Unary); err == nil {
			answer, err = st.encodeMessage(ctx, reply)
		}
	case st.exchange != nil:
		c.server.web.serve(st.exchange)
	default:
		st.ctx = ctx
		err = c.server.runStream(m, st)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doneLocked()
	if st.closed {
		return
	}
	if answer.left > 0 {
		st.pushLocked(answer)
	}
	st.ending, st.why = true, statusOf(err)
	st.sendLocked()
}

// runStream runs the handler of a stream.
func (s *Server) runStream(m *method, st grpc.ServerStream) error {
	if around := s.opts.Stream; around != nil {
		return around(m.service, st, m.streamInfo, m.stream.Handler)
	}
	return m.stream.Handler(m.service, st)
}

// statusOf returns the status for an error; nil for OK.
func statusOf(err error) *status.Status {
	if err == nil {
		return nil
	}
	why, ok := status.FromError(err)
	if !ok {
		why = status.FromContextError(err)
	}
	return why
}

func (st *stream) pushLocked(m message) {
	st.queue = append(st.queue, m)
	st.queued += m.left
	st.countUnreadLocked(m.left)
}

// Context implements grpc.ServerStream.
func (st *stream) Context() context.Context { return st.ctx }

// errClosed is the error for a handler whose client has gone, while its context has not ended yet.
var errClosed = status.Error(codes.Canceled, context.Canceled.Error())

// closedError says why the stream is closed.
func (st *stream) closedError() error {
	if err := st.ctx.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	return errClosed
}

// SendMsg implements grpc.ServerStream. It waits while too much of the stream is unsent. It also takes a Batch.
func (st *stream) SendMsg(m any) error {
	if b, many := m.(*Batch); many {
		return st.sendBatch(b)
	}
	packed, err := st.encodeMessage(st.ctx, m)
	if err != nil {
		return err
	}
	return st.send(packed)
}

// send sends a message as soon as the queue has room for it.
func (st *stream) send(m message) error {
	for {
		if sent, err := st.trySend(m); sent || err != nil {
			return err
		}
		select {
		case <-st.writable:
		case <-st.ctx.Done():
			return st.closedError()
		}
	}
}

// trySend sends a message if the queue has room for it.
func (st *stream) trySend(m message) (sent bool, err error) {
	st.conn.mu.Lock()
	defer st.conn.mu.Unlock()
	if st.closed || st.ending {
		return false, st.closedError()
	}
	if st.queued >= queueBytes {
		return false, nil
	}
	st.pushLocked(m)
	st.sendLocked()
	if m.borrowed && len(st.queue) > 0 {
		st.queue[len(st.queue)-1].copyRest()
	}
	return true, nil
}

// RecvMsg implements grpc.ServerStream: it waits for the client's next message.
func (st *stream) RecvMsg(m any) error {
	for {
		body, packed, err := st.receive()
		if err == nil {
			return st.conn.server.unpack(body, packed, st.head.encoding, m)
		}
		if !errors.Is(err, errNotYet) {
			return err
		}
		select {
		case <-st.readable:
		case <-st.ctx.Done():
			return st.closedError()
		}
	}
}

// errNotYet says that the next message is not complete yet.
var errNotYet = errors.New("not yet")

// receive returns the next message, or errNotYet.
func (st *stream) receive() (body []byte, packed byte, err error) {
	st.conn.mu.Lock()
	defer st.conn.mu.Unlock()
	if st.closed {
		return nil, 0, st.closedError()
	}
	if len(st.in) < prefixBytes {
		return nil, 0, st.missingLocked()
	}
	size := sizeOf(st.in)
	if why := st.conn.server.tooLarge(size); why != nil {
		return nil, 0, why.Err()
	}
	end := prefixBytes + int(size)
	if len(st.in) < end {
		return nil, 0, st.missingLocked()
	}
	body, packed = st.in[prefixBytes:end:end], st.in[0]
	if st.in = st.in[end:]; len(st.in) == 0 {
		st.in = nil
	}
	if !st.head.method.clientStreams {
		if st.in != nil {
			return nil, 0, status.Error(codes.Internal, "cardinality violation: received more than one request")
		}
		st.requestRead = true
		return body, packed, nil
	}
	if room := windowBytes - int64(len(st.in)); st.allowed <= room/2 {
		st.allowLocked(room)
	}
	return body, packed, nil
}

// missingLocked returns the reason why there is no next message.
func (st *stream) missingLocked() error {
	switch {
	case !st.closedByClient:
		return errNotYet
	case len(st.in) > 0:
		return status.Error(codes.Internal, io.ErrUnexpectedEOF.Error())
	case !st.head.method.clientStreams && !st.requestRead:
		return status.Error(codes.Internal, "cardinality violation: received no request")
	}
	return io.EOF
}

// SetHeader implements grpc.ServerStream.
func (st *stream) SetHeader(md metadata.MD) error {
	st.conn.mu.Lock()
	defer st.conn.mu.Unlock()
	if st.headSent {
		return status.Error(codes.Internal, "the header was sent already")
	}
	st.header = metadata.Join(st.header, md)
	return nil
}

// SendHeader implements grpc.ServerStream.
func (st *stream) SendHeader(md metadata.MD) error {
	if err := st.SetHeader(md); err != nil {
		return err
	}
	st.conn.mu.Lock()
	defer st.conn.mu.Unlock()
	if st.closed {
		return st.closedError()
	}
	st.sendHeadersLocked()
	wait.Signal(st.conn.wake)
	return nil
}

// SetTrailer implements grpc.ServerStream.
func (st *stream) SetTrailer(md metadata.MD) {
	st.conn.mu.Lock()
	defer st.conn.mu.Unlock()
	st.trailer = metadata.Join(st.trailer, md)
}

// call is a stream as a grpc.ServerTransportStream. Handlers of calls with one message find it in their context.
type call stream

// Method implements grpc.ServerTransportStream.
func (t *call) Method() string { return t.head.method.path }

// SetHeader implements grpc.ServerTransportStream.
func (t *call) SetHeader(md metadata.MD) error { return (*stream)(t).SetHeader(md) }

// SendHeader implements grpc.ServerTransportStream.
func (t *call) SendHeader(md metadata.MD) error { return (*stream)(t).SendHeader(md) }

// SetTrailer implements grpc.ServerTransportStream.
func (t *call) SetTrailer(md metadata.MD) error {
	(*stream)(t).SetTrailer(md)
	return nil
}
