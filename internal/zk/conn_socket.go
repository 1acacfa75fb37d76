package zk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

const (
	// writeBytesMax is the most that is given to the socket at once. A client has one session timeout to take it.
	writeBytesMax = 64 << 10
	// socketBufferBytes is the size of the system's send buffer for a connection. By itself, the system would buffer
	// megabytes. A write that waits goes on only when a third of the buffer is free again, and a slow client does not
	// read a third of megabytes within one session timeout.
	socketBufferBytes = 4 * writeBytesMax
	// outKeepBytes is the largest output buffer that is kept for reuse.
	outKeepBytes = 16 << 10
	// readerSendsMax is the most that the reader sends itself. While it waits for a slow client to take more, it does
	// not read the client's pings, and the session could expire.
	readerSendsMax = 16 << 10
	// directSendBytesMax is the most that tryAdvance sends itself, so that it takes little time.
	directSendBytesMax = 4 << 10
	// smallRequestBytes is the size up to which a request need not wait for the server's budget; see passesBudget.
	smallRequestBytes = 4 << 10
	// lingerTime and lingerBytes limit how long, and how much, is read from a client after the last answer.
	lingerTime  = time.Second
	lingerBytes = 1 << 20
	// extendPart divides the session timeout: the read deadline is moved only when one part has passed.
	extendPart = 16
)

// socketConn connects a conn with its socket. It has two goroutines:
//
//   - The reader reads frames, executes them, and sends the answers when no more frames have arrived. It leaves large
//     output to the writer.
//   - The writer sends answers that become ready while the reader waits for the client.
//
// Whichever comes first sends for both. So output that gathers meanwhile leaves with one write.
//
// Until there is a session, the client has the handshake timeout in total. Then it must complete a frame within each
// session timeout. Only complete frames move the deadline, so a client cannot stay connected by sending single bytes.
type socketConn struct {
	conn   *conn
	srv    *services
	socket net.Conn
	input  input
	// arrivedNS is when the frames arrived that are being executed, by services.nowNS. It is 0 if the clock must be
	// read again. Only the reader uses it.
	arrivedNS int64

	// number is the connection's place in the order of all accepted connections. acceptedAt is when it was accepted.
	number     uint64
	acceptedAt time.Time
	// place is the connection's part of the budget for connections. admitted says that it counts for its address.
	place    *budget.Place
	admitted bool

	// more has a token if the writer has something to do. Closing closed ends the writer.
	more   chan struct{}
	closed chan struct{}
	close  sync.Once
	// closeReason is why the socket was closed from outside; nil if it was not.
	closeReason atomic.Pointer[error]

	// conn.mu guards the fields below.

	// changed is signalled when there may be room for another frame, and at the end.
	changed sync.Cond
	// sending says that a goroutine is sending. It checks for more output before it stops.
	sending bool
	// direct writes what the socket takes at once. It belongs to the goroutine that sends. It is nil if the socket
	// cannot be written directly.
	direct *ports.Direct
	// secure says that the client uses TLS.
	secure bool
	// spare is an empty buffer for the next output.
	spare []byte
	// timeout is the session timeout; 0 while there is no session.
	timeout time.Duration
	// fourLetter says that the client has sent a four-letter word.
	fourLetter bool
	// deadlineNS is when reading ends if no frame comes, by services.nowNS.
	deadlineNS int64
	// deadlineSetNS is when the read deadline was set, by services.nowNS.
	deadlineSetNS int64
	// readEnded says that the read deadline was set to end reading, and must not be moved any more.
	readEnded bool
}

// newSocketConn returns the socketConn of a socket that has just been accepted.
func newSocketConn(srv *services, socket net.Conn) *socketConn {
	l := &socketConn{
		srv:        srv,
		socket:     socket,
		input:      input{shared: srv.inputs, received: &srv.stats.bytes},
		acceptedAt: srv.clock.Now(),
		more:       make(chan struct{}, 1),
		closed:     make(chan struct{}),
	}
	remote, _ := netip.ParseAddrPort(socket.RemoteAddr().String()) // A pipe has no address.
	l.conn = newConn(srv, remote, l)
	l.changed.L = &l.conn.mu
	return l
}

// wake implements connIO.
func (l *socketConn) wake() {
	select {
	case l.more <- struct{}{}:
	default:
	}
}

// tryAdvance implements connIO. The caller has an event for many connections. It sends the event itself, because waking
// a goroutine for each connection costs more than sending.
//
// It leaves the work to the writer in two cases. If the mutex is taken, its holder may read the tree or send, which can
// take long. If requests are queued, answering them may mean reading the tree.
func (l *socketConn) tryAdvance() {
	c := l.conn
	if !c.mu.TryLock() {
		l.wake()
		return
	}
	defer c.mu.Unlock()
	if l.sending || c.phase != phaseServing || c.queue.len() > 0 {
		l.wake()
		return
	}
	c.advance(l.srv.nowNS())
	if len(c.out.buf) <= directSendBytesMax {
		c.out.drop(l.direct.Write(c.out.buf))
	}
	if len(c.out.buf) > 0 || c.phase != phaseServing {
		l.wake()
	}
}

// closeNow implements connIO. The goroutines find the socket closed.
func (l *socketConn) closeNow(reason error) {
	l.closeReason.CompareAndSwap(nil, &reason)
	_ = l.socket.Close()
}

// endReason returns why the connection ends. err is the error that one of its goroutines got.
func (l *socketConn) endReason(err error) error {
	if kicked := l.closeReason.Load(); kicked != nil {
		return *kicked
	}
	return err
}

// abort ends the connection at once. Output that has not been sent is lost. If the connection already has a reason for
// its end, that one stays.
func (l *socketConn) abort(reason error) {
	_ = l.socket.Close()
	l.close.Do(func() { close(l.closed) })
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.conn.finish(l.endReason(reason))
	l.conn.out.buf = nil
	l.changed.Broadcast()
}

// drain stops reading, and ends the connection when everything that was read is answered.
func (l *socketConn) drain() {
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	if l.conn.phase == phaseServing {
		l.conn.drain(errShutdown)
	} else if l.conn.open() {
		l.conn.finish(errShutdown)
	}
	l.readEnded = true
	_ = l.socket.SetReadDeadline(time.Unix(1, 0)) // This time is long past, so the reader wakes up.
	l.changed.Broadcast()
	l.wake()
}

// runWriter sends answers that become ready while the reader waits.
func (l *socketConn) runWriter() {
	for {
		select {
		case <-l.more:
			l.flush(math.MaxInt)
		case <-l.closed:
			return
		}
	}
}

// serveReader reads until the connection is at its end. Then it reads what the client still sends. If the socket were
// closed with unread input, the system would drop the last answers.
func (l *socketConn) serveReader() {
	err := l.readFrames()
	if err != nil {
		l.abort(err)
		return
	}
	if !l.awaitFinish() {
		return
	}
	if half, ok := l.socket.(halfCloser); ok && half.CloseWrite() == nil {
		_ = l.socket.SetReadDeadline(l.srv.clock.Now().Add(lingerTime))
		_, _ = io.CopyN(io.Discard, l.socket, lingerBytes)
	}
}

// readFrames reads and executes frames until the connection takes no more. After an error, there is no point in
// answering what has been read.
func (l *socketConn) readFrames() error {
	l.setDeadline(l.srv.limits.handshake)
	if err := l.srv.handshakeTLS(l); err != nil {
		return err
	}
	l.initDirect()
	if word, err := l.readFirst(); word || err != nil {
		return err
	}
	limit := maxConnectBytes
	for {
		frame, err := l.input.next(limit)
		switch {
		case err != nil:
			return l.endOfInput(err)
		case frame != nil:
			if !l.execute(frame) {
				return nil
			}
			limit = l.srv.limits.frameBytes
		default:
			l.flushBeforeFill()
			if err := l.fill(); err != nil {
				return l.endOfInput(err)
			}
		}
	}
}

// initDirect finds out whether the socket can be written directly. Nothing is sent before.
func (l *socketConn) initDirect() {
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.direct = ports.DirectTo(unwrapClear(l.socket))
	s, ok := l.socket.(*portConn)
	l.secure = ok && s.tls != nil
}

// readFirst waits for the first four bytes. They may be a four-letter word instead of a length. Then the word is
// answered, and there are no frames.
func (l *socketConn) readFirst() (word bool, err error) {
	for l.input.peek(jute.FrameHeaderBytes) == nil {
		if err := l.fill(); err != nil {
			return false, l.endOfInput(err)
		}
	}
	first := l.input.peek(jute.FrameHeaderBytes)
	switch {
	case isWord(first):
		return true, l.answerWord(string(first))
	case first[0] == ports.RecordHandshake:
		return false, errTLS
	case binary.BigEndian.Uint32(first) > maxConnectBytes:
		return false, errOtherProtocol
	}
	return false, l.srv.admit(l)
}

// fill waits for input.
func (l *socketConn) fill() error {
	for {
		err := l.input.fill(l.socket)
		l.arrivedNS = 0
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if !l.stillSending() {
			return errSilent
		}
	}
}

// stillSending gives a silent client more time while the writer is sending to it. The client may be busy reading, and
// the write has its own deadline.
func (l *socketConn) stillSending() bool {
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	if l.timeout == 0 && !l.readEnded {
		l.srv.stats.silent.Add(1)
	}
	if !l.sending || l.readEnded || l.timeout == 0 {
		return false
	}
	l.setDeadlineLocked(l.srv.nowNS(), l.timeout)
	return true
}

// endOfInput handles the end of the input. While the connection drains, the end is expected, and what was read is still
// answered.
func (l *socketConn) endOfInput(err error) error {
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	if !l.conn.open() {
		return nil
	}
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		l.srv.stats.dropped.Add(1)
	}
	return fmt.Errorf("read: %w", err)
}

// execute passes a frame to the connection when there is room for it. It returns false if the connection takes no more
// frames.
func (l *socketConn) execute(frame []byte) bool {
	if !l.srv.budget.usedUp() {
		return l.pass(frame)
	}
	l.arrivedNS = 0
	if passesBudget(l.conn, frame) {
		return l.pass(frame)
	}
	l.flush(readerSendsMax) // The client need not wait for answers that are ready.
	l.conn.mu.Lock()
	l.awaitRoomLocked() // First, so that a client that does not read holds no reserved bytes.
	flow := l.conn.caller.Flow()
	l.conn.mu.Unlock()
	bytes := jute.FrameHeaderBytes + len(frame)
	if !l.srv.budget.reserve(flow, bytes) {
		return false
	}
	defer l.srv.budget.release(bytes) // By then, the request has taken its own.
	return l.pass(frame)
}

// pass is execute for a frame that the server's budget has let through.
func (l *socketConn) pass(frame []byte) bool {
	c := l.conn
	if !c.mu.TryLock() { // A goroutine that makes a large answer may hold it for long.
		c.mu.Lock()
		l.arrivedNS = 0
	}
	defer c.mu.Unlock()
	if l.awaitRoomLocked(); !c.open() {
		return false
	}
	if l.arrivedNS == 0 {
		l.arrivedNS = l.srv.nowNS()
	}
	c.receive(frame, l.arrivedNS)
	l.extendDeadlineLocked(l.arrivedNS)
	return c.open()
}

// awaitRoomLocked waits until the connection can take a frame, or is at its end.
func (l *socketConn) awaitRoomLocked() {
	c := l.conn
	for !c.hasRoom() && c.open() {
		l.flushLocked(readerSendsMax)
		if !c.hasRoom() && c.open() {
			l.changed.Wait()
		}
		l.arrivedNS = 0
	}
}

// passesBudget reports whether a frame need not wait until the server's budget has room. This holds for every ping, and
// for a small request of a client that has no other requests or no session yet. Otherwise, one client with many
// requests could keep the server from reading all others, and their sessions would expire.
func passesBudget(c *conn, frame []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(c.srv.nowNS()) // Queued requests may be reads that are ready to be answered.
	return len(frame) <= smallRequestBytes && (c.phase < phaseServing || c.queue.len() == 0 || isPing(frame))
}

// awaitFinish waits until everything is answered and sent. It returns false if the connection was aborted.
func (l *socketConn) awaitFinish() bool {
	c := l.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		l.flushLocked(math.MaxInt)
		select {
		case <-l.closed:
			return false
		default:
		}
		if c.phase == phaseFinished && !l.sending {
			return true
		}
		l.changed.Wait()
	}
}

// flush answers what can be answered and sends it, unless another goroutine is doing so. If there are more than most
// bytes to send, it leaves them to the writer.
func (l *socketConn) flush(most int) {
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.flushLocked(most)
}

// flushBeforeFill is flush for the reader. While the server answered and sent, the client could not be heard, so that
// time does not count as silence.
func (l *socketConn) flushBeforeFill() {
	before := l.srv.nowNS()
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.flushLocked(readerSendsMax)
	// flushLocked has read the clock again after its last write.
	if now := l.conn.nowNS; now-before > int64(l.timeout/extendPart) {
		l.extendDeadlineLocked(now)
	}
}

// flushLocked is flush with conn.mu held. It releases the lock while it sends.
func (l *socketConn) flushLocked(most int) {
	if l.sending {
		return // The goroutine that sends checks again before it stops.
	}
	c := l.conn
	l.sending = true
	for {
		now := l.srv.nowNS()
		c.advance(now)
		l.adoptTimeoutLocked(now)
		if len(c.out.buf) > most {
			l.wake()
			break
		}
		if len(c.out.buf) == 0 {
			break
		}
		out := c.out.take(l.spare)
		l.spare, c.unread.sending = nil, len(out)
		l.changed.Broadcast()
		err := l.sendLocked(out)
		c.unread.sent(len(out))
		if cap(out) <= outKeepBytes {
			l.spare = out[:0]
		}
		if err != nil {
			c.finish(l.endReason(err))
			c.out.buf = nil
			_ = l.socket.Close() // The reader may be waiting for the client.
		}
	}
	l.sending = false
	l.changed.Broadcast()
	if c.phase == phaseFinished && !l.readEnded {
		l.readEnded = true
		switch tcp := unwrapClear(l.socket); tcp.(type) {
		case *ports.Socket, *net.TCPConn:
			_ = tcp.(halfCloser).CloseWrite() // so that the client sees the end before it sends more
		}
		_ = l.socket.SetReadDeadline(time.Unix(1, 0)) // The reader wakes up and goes on to the end.
	}
}

// sendLocked writes b to the socket, and releases conn.mu meanwhile. A slow client may need long to take all of b.
// History for its next reads is kept only for a while (see readHistory). So these are answered as soon as the client
// has taken a part of b.
func (l *socketConn) sendLocked(b []byte) error {
	timeout := max(l.timeout, l.srv.limits.handshake)
	l.conn.sending = true
	defer func() { l.conn.sending = false }()
	for {
		n := min(len(b), writeBytesMax)
		l.conn.mu.Unlock()
		err := l.send(b[:n], timeout)
		l.conn.mu.Lock()
		if b = b[n:]; err != nil || len(b) == 0 {
			return err
		}
		if l.conn.queue.len() > 0 {
			l.conn.advance(l.srv.nowNS())
			l.changed.Broadcast()
		}
	}
}

// send writes b to the socket. Usually the socket takes everything at once. Otherwise the client has the timeout to
// take the rest.
func (l *socketConn) send(b []byte, timeout time.Duration) error {
	if b = b[l.direct.Write(b):]; len(b) == 0 {
		return nil
	}
	err := send(l.socket, b, l.srv.clock.Now().Add(timeout))
	if l.direct != nil {
		_ = l.socket.SetWriteDeadline(time.Time{}) // After a deadline has passed, nothing could be written directly.
	}
	return err
}

// send writes b to a socket before the deadline.
func send(socket net.Conn, b []byte, deadline time.Time) error {
	if err := socket.SetWriteDeadline(deadline); err != nil {
		return fmt.Errorf("set write deadline: %w", err)
	}
	if _, err := socket.Write(b); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// setDeadline sets the first deadline of the socket.
func (l *socketConn) setDeadline(timeout time.Duration) {
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.setDeadlineLocked(l.srv.nowNS(), timeout)
}

// adoptTimeoutLocked replaces the deadline of the handshake with that of the session, as soon as there is a session.
func (l *socketConn) adoptTimeoutLocked(nowNS int64) {
	if timeout := time.Duration(l.conn.timeoutMS) * time.Millisecond; l.timeout != timeout {
		l.timeout = timeout
		l.setDeadlineLocked(nowNS, timeout+timeout/extendPart)
	}
}

// extendDeadlineLocked gives the client another session timeout after a complete frame. Setting a deadline costs as
// much as decoding a request. So it is set only when a part of the timeout has passed, and this part is added to it.
func (l *socketConn) extendDeadlineLocked(nowNS int64) {
	part := l.timeout / extendPart
	if l.timeout != 0 && nowNS-l.deadlineSetNS > int64(part) {
		l.setDeadlineLocked(nowNS, l.timeout+part)
	}
}

func (l *socketConn) setDeadlineLocked(nowNS int64, timeout time.Duration) {
	if l.readEnded {
		return
	}
	l.deadlineSetNS, l.deadlineNS = nowNS, nowNS+int64(timeout)
	// An error means that the socket is closed. The next read reports that.
	_ = l.socket.SetReadDeadline(l.srv.epoch.Add(time.Duration(nowNS) + timeout))
}
