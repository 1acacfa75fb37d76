package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// LinesType is the content type of a list of JSON values, one in each line.
const LinesType = "application/jsonl"

// How long a client may delay an answer. For that time, the member keeps the versions from when the answer began.
const (
	// lineTime limits one write, and linesTime all writes of an answer. An answer gets one more second for each
	// linesPace bytes.
	lineTime  = time.Minute
	linesTime = 10 * time.Minute
	linesPace = 16 << 10
)

// lines is an answer of many lines, each a JSON value. The store must not be locked while lines are sent. Otherwise a
// slow client would delay others.
type lines struct {
	out     http.ResponseWriter
	control *http.ResponseController
	json    *json.Encoder
	// contentType is LinesType, unless the lines are parts of something else.
	contentType string
	begun       bool
	err         error // set when the client has gone

	bytes  int64         // sent so far
	waited time.Duration // for the client
	// since is when the current write began, in ns since 1970, or 0. stopped says that nothing more may be written.
	since   atomic.Int64
	stopped atomic.Bool
}

// errStopped is the error of an answer that was stopped.
var errStopped = errors.New("the client does not read")

// stallTime is how long a client may read nothing while its answer keeps old versions that take much memory.
const stallTime = 2 * time.Second

// stop ends the answer if its client does not read. It reports whether the answer has ended. It may be called from any
// goroutine.
func (l *lines) stop() bool {
	if since := l.since.Load(); since != 0 && time.Since(time.Unix(0, since)) > stallTime && !l.stopped.Swap(true) {
		_ = l.control.SetWriteDeadline(time.Unix(1, 0)) // This time is in the past, so the write ends at once.
	}
	return l.stopped.Load()
}

func newLines(w http.ResponseWriter) *lines {
	l := &lines{out: w, control: http.NewResponseController(w), contentType: LinesType}
	l.json = json.NewEncoder(l)
	allowLongWork(w)
	return l
}

// allowLongWork is for a request that has arrived as a whole. Without it, the read deadline would end the context of
// the request while the answer is made or sent.
func allowLongWork(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // Without a deadline, there is no limit.
}

// begin sends the header. The client then knows that there is an answer, even if there are no lines yet.
func (l *lines) begin() {
	if !l.begun {
		l.begun = true
		l.out.Header().Set("Content-Type", l.contentType)
		l.out.WriteHeader(http.StatusOK)
	}
}

// prepare takes the memory for a line with the values of some items, which may be nil. Call it before the line is made.
// If there is no memory, it ends the answer and returns false.
func (l *lines) prepare(ctx context.Context, items ...*state.Item) bool {
	bytes := 0
	for _, it := range items {
		if it != nil {
			bytes += len(it.Data)
		}
	}
	err := budget.Prepare(ctx, bytes)
	if err != nil {
		l.fail(http.StatusServiceUnavailable, unread(err))
	}
	return err == nil
}

// encodedLine is JSON with its line break. Unlike json.RawMessage, it is sent without being parsed.
type encodedLine []byte

// send sends one line. It returns false if the client does not read it.
func (l *lines) send(value any) bool {
	l.begin()
	if l.stopped.Load() && l.err == nil {
		l.err = errStopped
	}
	if line, is := value.(encodedLine); is && l.err == nil {
		_, l.err = l.Write(line)
	} else if l.err == nil {
		l.err = l.json.Encode(value)
	}
	return l.err == nil
}

// Write implements io.Writer for the encoder.
func (l *lines) Write(b []byte) (n int, err error) {
	l.timed(func() { n, err = l.out.Write(b) })
	l.bytes += int64(n)
	return n, err
}

// flush sends the lines that are buffered.
func (l *lines) flush() {
	l.timed(func() { _ = l.control.Flush() }) // send notices if the client has gone.
}

// timed calls a function that may wait for the client, and limits the time.
func (l *lines) timed(fn func()) {
	began := time.Now()
	left := linesTime + time.Duration(l.bytes/linesPace)*time.Second - l.waited
	// Without a deadline in the connection, there is no limit.
	_ = l.control.SetWriteDeadline(began.Add(min(lineTime, left)))
	l.since.Store(began.UnixNano())
	fn()
	l.since.Store(0)
	l.waited += time.Since(began)
}

// fail ends the answer with a problem. If no line was sent, the problem is the whole answer.
func (l *lines) fail(status int, p Problem) {
	if l.begun {
		l.send(p)
		return
	}
	answer(l.out, status, p)
}
