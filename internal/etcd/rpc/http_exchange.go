package rpc

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/metadata"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// webExchange is a request that is not gRPC's, with its answer. It is an http.ResponseWriter with the methods that
// http.ResponseController looks for, and it reads the body of the request. The handler may read in one goroutine and
// write in another.
type webExchange struct {
	st *stream

	// bodyLeft is how many bytes of the body are still to come; negative if the client has not said. More of them must
	// arrive before readBy, unless that is zero.
	bodyLeft        int64
	readBy          time.Time
	expectsContinue bool // the client sends the body only after "100 Continue"

	// header belongs to the handler, which may still change it. code and head are what was decided by WriteHeader; code
	// is 0 before.
	header, head http.Header
	code         int
	headPending  bool // the headers were not passed to the connection yet
	headOnly     bool // the client wants only the headers
	length       int
	buffer       []byte // of the answer, not passed to the connection yet
	// writeBy is when the client must have taken everything that was sent to it, unless that is zero. The mutex of the
	// connection guards it.
	writeBy time.Time
	// aborted says that the handler has set a deadline in the past, to end the answer. The mutex of the connection
	// guards it.
	aborted bool
	err     error // the last flush failed, and nothing may follow it
}

// webBufferBytes is how much of an answer is buffered before it is passed to the connection, if the handler does not
// flush.
const webBufferBytes = 16 << 10

func newExchange(st *stream, like *http.Server) *webExchange {
	r := st.head.web.request
	x := &webExchange{
		st: st, bodyLeft: r.ContentLength, expectsContinue: strings.EqualFold(r.Header.Get("Expect"), "100-continue"),
		header: make(http.Header), headPending: true, headOnly: r.Method == http.MethodHead,
	}
	now := st.conn.server.opts.Clock.Now()
	if like.ReadTimeout > 0 {
		x.readBy = now.Add(like.ReadTimeout)
	}
	if like.WriteTimeout > 0 {
		x.writeBy = now.Add(like.WriteTimeout)
	}
	return x
}

// request returns the request for the handler.
func (x *webExchange) request() *http.Request {
	r := x.st.head.web.request.Clone(x.st.ctx)
	r.RemoteAddr, r.Body = x.st.conn.raw.RemoteAddr().String(), io.NopCloser(x)
	x.st.conn.mu.Lock()
	defer x.st.conn.mu.Unlock()
	if x.st.closedByClient && len(x.st.in) == 0 && x.bodyLeft <= 0 {
		r.Body, r.ContentLength = http.NoBody, 0
	}
	return r
}

// Read implements io.Reader for the body of the request.
func (x *webExchange) Read(b []byte) (int, error) {
	for {
		n, err := x.take(b)
		if !errors.Is(err, errNotYet) {
			return n, err
		}
		if err := x.await(x.st.readable, x.readBy); err != nil {
			return 0, err
		}
	}
}

// take returns bytes of the body that have arrived, and lets the client send more.
func (x *webExchange) take(b []byte) (int, error) {
	st := x.st
	st.conn.mu.Lock()
	defer st.conn.mu.Unlock()
	n := copy(b, st.in)
	if st.in = st.in[n:]; len(st.in) == 0 {
		st.in = nil
	}
	switch {
	case st.closed:
		return 0, st.closedError()
	case n > 0 && x.bodyLeft >= 0 && int64(n) > x.bodyLeft:
		return 0, errors.New("the body is longer than its Content-Length")
	case n > 0 || len(b) == 0:
		if x.bodyLeft > 0 {
			x.bodyLeft -= int64(n)
		}
		if room := windowBytes - int64(len(st.in)); st.allowed <= room/2 {
			st.allowLocked(room)
		}
		return n, nil
	case st.closedByClient && x.bodyLeft > 0:
		return 0, io.ErrUnexpectedEOF
	case st.closedByClient:
		return 0, io.EOF
	}
	if x.expectsContinue && !st.headSent {
		st.conn.out = st.conn.replies.appendAnswer(st.conn.out, st.id, http.StatusContinue, nil)
		wait.Signal(st.conn.wake)
	}
	x.expectsContinue = false
	return 0, errNotYet
}

// await waits for a token. It returns an error if the stream ends or the deadline passes.
func (x *webExchange) await(token <-chan struct{}, by time.Time) error {
	var late <-chan time.Time
	if !by.IsZero() {
		c := x.st.conn.server.opts.Clock
		timer := c.NewTimer(by.Sub(c.Now()))
		defer timer.Stop()
		late = timer.C()
	}
	select {
	case <-token:
		return nil
	case <-late:
		return os.ErrDeadlineExceeded
	case <-x.st.ctx.Done():
		return x.st.ctx.Err()
	}
}

// SetReadDeadline implements what http.ResponseController looks for.
func (x *webExchange) SetReadDeadline(by time.Time) error {
	x.readBy = by
	return nil
}

// SetWriteDeadline implements what http.ResponseController looks for. It may be called while the handler writes.
func (x *webExchange) SetWriteDeadline(by time.Time) error {
	x.st.conn.mu.Lock()
	defer x.st.conn.mu.Unlock()
	x.writeBy, x.aborted = by, x.aborted || !by.IsZero() && by.Before(x.st.conn.server.opts.Clock.Now())
	wait.Signal(x.st.writable) // wakes a write that waits, so that it sees the new deadline
	return nil
}

// awaitTaken waits until the client has taken something, or the deadline has changed.
func (x *webExchange) awaitTaken() error {
	x.st.conn.mu.Lock()
	by := x.writeBy
	x.st.conn.mu.Unlock()
	return x.await(x.st.writable, by)
}

// EnableFullDuplex implements what http.ResponseController looks for. Full duplex is always on.
func (x *webExchange) EnableFullDuplex() error { return nil }

// Header implements http.ResponseWriter.
func (x *webExchange) Header() http.Header { return x.header }

// WriteHeader implements http.ResponseWriter. Informational statuses (1xx) are not sent.
func (x *webExchange) WriteHeader(code int) {
	if x.code == 0 && code >= http.StatusOK {
		x.code, x.head = code, x.header.Clone()
	}
}

// hasBody reports whether the answer may have a body.
func (x *webExchange) hasBody() bool {
	return x.code != http.StatusNoContent && x.code != http.StatusNotModified
}

// Write implements http.ResponseWriter. It blocks while the client has too much left to read.
func (x *webExchange) Write(b []byte) (int, error) {
	x.WriteHeader(http.StatusOK)
	if !x.hasBody() {
		return 0, http.ErrBodyNotAllowed
	}
	x.length += len(b)
	for rest := b; len(rest) > 0; {
		n := min(len(rest), webBufferBytes-len(x.buffer))
		x.buffer, rest = append(x.buffer, rest[:n]...), rest[n:]
		if len(x.buffer) < webBufferBytes {
			break
		}
		if err := x.flush(); err != nil {
			return len(b) - len(rest), err
		}
	}
	return len(b), nil
}

// FlushError implements what http.ResponseController looks for.
func (x *webExchange) FlushError() error {
	x.WriteHeader(http.StatusOK)
	if err := x.flush(); err != nil {
		return err
	}
	x.st.conn.mu.Lock()
	defer x.st.conn.mu.Unlock()
	if !x.st.headSent && !x.st.closed {
		x.st.sendHeadersLocked()
		wait.Signal(x.st.conn.wake)
	}
	return nil
}

// Flush implements http.Flusher.
func (x *webExchange) Flush() { _ = x.FlushError() } // the next write returns the error again

// flush passes the buffered part of the answer to the connection, after the headers if these were not sent yet.
func (x *webExchange) flush() error {
	if x.err == nil {
		x.err = x.send()
	}
	return x.err
}

func (x *webExchange) send() error {
	if x.headPending {
		x.headPending = false
		x.addDefaults()
		if err := x.st.SetHeader(metadata.MD(x.head)); err != nil {
			return err
		}
	}
	if x.headOnly {
		x.buffer = x.buffer[:0]
	}
	if len(x.buffer) == 0 {
		return nil
	}
	m := message{parts: [][]byte{x.buffer}, left: len(x.buffer)}
	x.buffer = nil
	for {
		if sent, err := x.st.trySend(m); sent || err != nil {
			return err
		}
		if err := x.awaitTaken(); err != nil {
			return err
		}
	}
}

// addDefaults sets the headers that a handler may leave to the server.
func (x *webExchange) addDefaults() {
	if x.head.Get("Date") == "" {
		x.head.Set("Date", x.st.conn.server.opts.Clock.Now().UTC().Format(http.TimeFormat))
	}
	if _, typed := x.head["Content-Type"]; !typed && len(x.buffer) > 0 && x.head.Get("Content-Encoding") == "" {
		x.head.Set("Content-Type", http.DetectContentType(x.buffer))
	}
}

// finish passes on the rest of the answer, and waits until the client has it. The caller ends the stream.
func (x *webExchange) finish() error {
	x.WriteHeader(http.StatusOK)
	if x.headPending && x.head.Get("Content-Length") == "" && x.hasBody() && (x.length > 0 || !x.headOnly) {
		x.head.Set("Content-Length", strconv.Itoa(x.length))
	}
	if err := x.flush(); err != nil {
		return err
	}
	x.st.SetTrailer(x.trailer())
	for {
		x.st.conn.mu.Lock()
		taken, closed, cut := x.st.queued == 0, x.st.closed, x.aborted
		x.st.conn.mu.Unlock()
		if cut && !closed {
			return os.ErrDeadlineExceeded // the client must not take a part for the whole answer
		}
		if taken || closed {
			return nil
		}
		if err := x.awaitTaken(); err != nil {
			return err
		}
	}
}

// trailer returns the trailers that the handler has set, in either of the two ways of net/http.
func (x *webExchange) trailer() metadata.MD {
	out := make(metadata.MD)
	for _, list := range x.head["Trailer"] {
		for name := range strings.SplitSeq(list, ",") {
			name = http.CanonicalHeaderKey(strings.TrimSpace(name))
			if values := x.header[name]; len(values) > 0 {
				out[name] = values
			}
		}
	}
	for name, values := range x.header { // in any order
		if name, is := strings.CutPrefix(name, http.TrailerPrefix); is {
			out[name] = values
		}
	}
	return out
}

// endLocked ends the answer. The client has the whole body by now.
func (x *webExchange) endLocked() {
	c, st := x.st.conn, x.st
	if !st.headSent {
		st.sendHeadersLocked()
	}
	if len(st.trailer) > 0 {
		c.out = c.replies.appendLast(c.out, st.id, st.trailer)
	} else {
		c.out = appendFrame(c.out, http2.FrameData, http2.FlagDataEndStream, st.id, 0)
	}
}
