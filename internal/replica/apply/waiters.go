package apply

import (
	"slices"
	"sync"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// Waiters tracks the callers that wait for the result of a command, by command number. The Node records which leader's
// term each command was sent to. The Applier delivers the results.
//
// The term shows when waiting is pointless. Entries are applied in the order of their terms. So once an entry of a
// newer term has been applied, a command that was sent to an older leader and has not appeared never will. Its caller
// gets NotDone.
//
// Each done function is called exactly once, without the lock. Command numbers must not repeat after a restart: the
// result of an old command would reach the wrong caller.
type Waiters struct {
	mu       sync.Mutex
	next     uint64
	byNumber map[uint64]*waiter
	work     map[string]estimate // expected of a command, by connection
}

// waiter is the caller of one command.
type waiter struct {
	done       func(state.Result, error)
	connection string
	scanWork   int64
	isCharged  bool   // it was expected to be work
	term       uint64 // of the leader that it was sent to; 0 while it has not left this member
}

// NewWaiters numbers commands from first+1 on. See consensus.FirstCommand.
func NewWaiters(first uint64) *Waiters {
	return &Waiters{next: first, byNumber: make(map[uint64]*waiter), work: make(map[string]estimate)}
}

// Add registers a caller, and returns the number of its command.
func (w *Waiters) Add(done func(state.Result, error)) uint64 {
	number, _ := w.AddClient("", 0, done)
	return number
}

// AddClient is Add for a command of a connection. It also returns consensus.EncodedCommand.Work.
func (w *Waiters) AddClient(connection string, scanWork int64, done func(state.Result, error)) (number uint64, work int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.next++
	work = w.work[connection].of(scanWork)
	w.byNumber[w.next] = &waiter{done: done, connection: connection, scanWork: scanWork, isCharged: work > 0}
	return w.next, work
}

// Sent notes that commands were sent to the leader of a term.
func (w *Waiters) Sent(term uint64, numbers []uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range numbers {
		if p := w.byNumber[n]; p != nil {
			p.term = term
		}
	}
}

// Count returns how many commands have a waiting caller.
func (w *Waiters) Count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.byNumber)
}

// Has tells whether a caller waits for a command.
func (w *Waiters) Has(number uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.byNumber[number] != nil
}

// take removes a waiter; nil if there is none.
func (w *Waiters) take(number uint64) *waiter {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.byNumber[number]
	delete(w.byNumber, number)
	return p
}

// Withdraw removes a caller, whose done function is then not called. It returns false if it was called already.
func (w *Waiters) Withdraw(number uint64) bool { return w.take(number) != nil }

// Fail ends commands with err, in order.
func (w *Waiters) Fail(numbers []uint64, err error) {
	for _, n := range numbers {
		if p := w.take(n); p != nil {
			p.done(state.Result{}, err)
		}
	}
}

// sentBefore returns, in order, the commands that were sent to leaders of terms before term. When an entry of term has
// been applied, they are not done.
func (w *Waiters) sentBefore(term uint64) []uint64 {
	return w.find(func(p *waiter) bool { return p.term != 0 && p.term < term })
}

// All returns the numbers of all commands with a waiting caller, in order.
func (w *Waiters) All() []uint64 {
	return w.find(func(*waiter) bool { return true })
}

func (w *Waiters) find(match func(*waiter) bool) []uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	var found []uint64
	for n, p := range w.byNumber {
		if match(p) {
			found = append(found, n)
		}
	}
	slices.Sort(found)
	return found
}
