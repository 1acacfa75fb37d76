package rpc

import (
	"context"
	"slices"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// SmallBytes is the size of the largest small message. Small messages need no place in the send budget, so a client
// with large unread answers can still make small requests.
const SmallBytes = queueBytes

// sendBudgetBytes limits the large messages in one send budget. The limit is lower while other clients have many unread
// answers: see budget.Memory.
const sendBudgetBytes = 4 << 20

// sendBudget limits the large messages that the client of a connection has not read yet. Without it, a client could
// fill the memory by asking for much and not reading.
//
// A stream takes bytes of the budget before its message is encoded. It returns them when the socket has taken the
// message, or when the stream ends. Waiting streams get their bytes in order of arrival. An empty budget takes one
// message of any size.
//
// Answers to calls and messages of streams have separate budgets. Client libraries read the answer to a call at once.
// But an application may read a stream whenever it likes, and may wait for a call meanwhile.
//
// The mutex of the connection guards it.
type sendBudget struct {
	held    int // bytes
	account budget.Account
	waiting []*budgetWaiter
}

// budgetWaiter is a stream that waits for the send budget.
type budgetWaiter struct {
	stream *stream
	bytes  int
	// admitted is closed when the stream has its bytes. If it is nil, a worker sends the answer of the stream then.
	admitted chan struct{}
}

// budgetOf returns the budget for what a stream sends.
func (c *conn) budgetOf(st *stream) *sendBudget {
	if m := st.head.method; m != nil && m.stream != nil {
		return &c.budgets[1]
	}
	return &c.budgets[0]
}

func (c *conn) fits(r *sendBudget, bytes int) bool {
	return (r.held == 0 || r.held+bytes <= sendBudgetBytes) && r.account.Fits(int64(bytes))
}

// addLocked takes bytes of the budget for a stream.
func (r *sendBudget) addLocked(st *stream, bytes int) {
	r.held += bytes
	st.held += bytes
	r.account.Add(int64(bytes))
}

// acquireLocked takes bytes of the budget for a stream and returns true, if there are enough. Otherwise the stream
// waits for them, unless e is nil.
func (st *stream) acquireLocked(bytes int, e *budgetWaiter) bool {
	r := st.conn.budgetOf(st)
	if len(r.waiting) == 0 && st.conn.fits(r, bytes) {
		r.addLocked(st, bytes)
		return true
	}
	if e != nil {
		e.stream, e.bytes = st, bytes
		r.waiting = append(r.waiting, e)
		st.conn.server.hasWaiters.Store(true)
		wait.Signal(st.conn.server.dueWake)
	}
	return false
}

// returnLocked returns bytes to the budget, and admits waiting streams.
func (st *stream) returnLocked(bytes int) {
	if bytes == 0 {
		return
	}
	st.held -= bytes
	r := st.conn.budgetOf(st)
	r.held -= bytes
	r.account.Add(-int64(bytes))
	st.conn.admitLocked(r)
}

// admitLocked admits waiting streams, as far as the budget allows.
func (c *conn) admitLocked(r *sendBudget) {
	for len(r.waiting) > 0 && c.fits(r, r.waiting[0].bytes) {
		e := r.waiting[0]
		r.waiting = slices.Delete(r.waiting, 0, 1)
		r.addLocked(e.stream, e.bytes)
		if e.admitted != nil {
			close(e.admitted)
		} else {
			e.stream.workLocked()
		}
	}
}

// returnAllLocked returns all bytes of a stream, and removes it from the waiting ones.
func (st *stream) returnAllLocked() {
	r := st.conn.budgetOf(st)
	if len(r.waiting) > 0 {
		r.waiting = slices.DeleteFunc(r.waiting, func(e *budgetWaiter) bool { return e.stream == st })
		st.conn.admitLocked(r)
	}
	st.returnLocked(st.held)
	st.heldNext = 0 // a handler that has not noticed the end must not return it again
}

// acquireFor waits until the budget has enough bytes for a message. It returns how many of them to return once the
// message was sent.
func (st *stream) acquireFor(ctx context.Context, bytes int) (held int, err error) {
	if !st.needsBudget(bytes) {
		return 0, nil
	}
	st.conn.mu.Lock()
	reserved := st.reserved
	if !reserved {
		held = min(bytes, st.heldNext)
		st.heldNext -= held
	}
	st.conn.mu.Unlock()
	if reserved || held > 0 {
		return held, nil
	}
	return bytes, st.acquire(ctx, bytes)
}

// acquire waits until the budget has enough bytes for a message, or the stream has ended.
func (st *stream) acquire(ctx context.Context, bytes int) error {
	e := &budgetWaiter{admitted: make(chan struct{})}
	st.conn.mu.Lock()
	in := st.closed || st.acquireLocked(bytes, e)
	st.conn.mu.Unlock()
	if in {
		return nil // sending on a closed stream fails anyway
	}
	select {
	case <-e.admitted:
		return nil
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err() // closeLocked returns bytes that it may have got meanwhile
	}
}

// streamOf returns the stream of a handler from its context; nil for a call from inside the process.
func streamOf(ctx context.Context) *stream {
	t, _ := grpc.ServerTransportStreamFromContext(ctx).(*call)
	return (*stream)(t)
}

// ResetUnread ends the call of a handler because its client reads nothing. ctx is the context of the handler. It may be
// called from any goroutine.
func ResetUnread(ctx context.Context) {
	if st := streamOf(ctx); st != nil {
		st.conn.reset(st.id, http2.ErrCodeEnhanceYourCalm)
	}
}

// TryReserve reserves bytes of the send budget for an answer of about this size. ctx is the context of the handler. All
// that the handler sends is then covered until it ends. It returns false if the budget has too little now.
func TryReserve(ctx context.Context, bytes int) bool {
	st := streamOf(ctx)
	if st == nil || bytes <= SmallBytes {
		return true
	}
	st.conn.mu.Lock()
	defer st.conn.mu.Unlock()
	st.reserved = st.reserved || st.closed || st.acquireLocked(bytes, nil)
	return st.reserved
}

// Reserve is TryReserve, but waits for the budget.
func Reserve(ctx context.Context, bytes int) error {
	if TryReserve(ctx, bytes) {
		return nil
	}
	st := streamOf(ctx)
	err := st.acquire(ctx, bytes)
	st.conn.mu.Lock()
	defer st.conn.mu.Unlock()
	st.reserved = err == nil
	return err
}

// Release returns the reserved bytes, before the handler goes on with something else.
func Release(ctx context.Context) {
	if st := streamOf(ctx); st != nil {
		st.conn.mu.Lock()
		defer st.conn.mu.Unlock()
		if st.reserved {
			st.reserved = false
			st.returnLocked(st.held)
		}
	}
}

// TryReserveNext reserves bytes of the send budget for the next messages of a stream, of about this size, so that
// sending them does not wait. It returns false if the budget has too little now. It must not wait: the client may have
// to read other streams first, and may never do that before it has read this one.
func TryReserveNext(ctx context.Context, bytes int) bool {
	st := streamOf(ctx)
	if st == nil || bytes <= SmallBytes {
		return true
	}
	st.conn.mu.Lock()
	defer st.conn.mu.Unlock()
	rest := st.heldNext
	st.heldNext = 0
	st.returnLocked(rest)
	if st.closed || st.reserved {
		return true
	}
	if !st.acquireLocked(bytes, nil) {
		return false
	}
	st.heldNext = bytes
	return true
}
