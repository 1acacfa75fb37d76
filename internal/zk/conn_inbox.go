package zk

import (
	"sync"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// defaultMaxEventBytes is how many bytes of events may wait for one client.
const defaultMaxEventBytes = 16 << 20

// inbox takes what other goroutines have for a connection: results of its commands and events for its watches, in the
// order of the log, and the ends of syncs. Its lock is its own, so these goroutines never wait for the connection.
//
// The requests in the queue bound the results. Events are bounded in bytes. A client that does not read them loses its
// connection, so that they cannot fill the server's memory. When it comes back and sets its watches again, it gets one
// event for each watch whose node has changed since. Persistent watches get none.
//
// All methods but take may be called from any goroutine, and block only for each other. complete and end wake the
// connection.
type inbox struct {
	io connIO
	// max bounds the events that wait for the connection, in bytes, when those of another command arrive. It also
	// bounds the events of a single command.
	max int

	mu       sync.Mutex
	arrivals []arrival
	// account counts the events in the memory that all clients share.
	account budget.Account
	// eventBytes is the size of the events in the inbox. takenBytes is the size of those that were taken out and may
	// still wait for the client.
	eventBytes, takenBytes int
}

// arrival is one of three things: the outcome of item n, events, or, if it has only an error, the end of the
// connection.
type arrival struct {
	n      uint64
	result state.Result
	err    error
	// events are the encoded notifications of whole commands.
	events []byte
}

// complete delivers the outcome of item n. It is called once for each command and sync.
func (b *inbox) complete(n uint64, result state.Result, err error) {
	b.add(arrival{n: n, result: result, err: err})
}

// end ends the connection after everything that arrived earlier has been processed.
func (b *inbox) end(reason error) { b.add(arrival{err: reason}) }

// notify delivers the events of a command, and keeps the slice. The caller wakes the connection.
func (b *inbox) notify(events []byte) {
	if !b.addEvents(events) {
		// The connection may be waiting for its client, and would not look into the inbox.
		b.io.closeNow(ErrEventsWaiting)
	}
}

func (b *inbox) add(a arrival) {
	b.mu.Lock()
	b.arrivals = append(b.arrivals, a)
	b.mu.Unlock()
	b.io.wake()
}

// addEvents adds events. It returns false if there are too many.
func (b *inbox) addEvents(events []byte) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if max(b.takenBytes+b.eventBytes, len(events)) > b.max {
		return false
	}
	if !b.account.FitsShare(int64(len(events))) { // all clients together let too much wait
		return false
	}
	b.eventBytes += len(events)
	b.account.Add(int64(len(events)))
	if last := len(b.arrivals) - 1; last >= 0 && b.arrivals[last].events != nil {
		b.arrivals[last].events = append(b.arrivals[last].events, events...)
		return true
	}
	b.arrivals = append(b.arrivals, arrival{events: events})
	return true
}

// empty reports whether nothing has come.
func (b *inbox) empty() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.arrivals) == 0
}

// take empties the inbox. The memory of spare, which must be empty, is used for the next arrivals. unsent is the size
// of the events that were taken earlier and that the client has not got yet.
func (b *inbox) take(spare []arrival, unsent int) []arrival {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.arrivals
	b.account.Add(-int64(b.eventBytes))
	b.arrivals, b.takenBytes, b.eventBytes = spare, unsent+b.eventBytes, 0
	return taken
}
