package budget

import (
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

// Memory limits the answers that all clients of a member have requested and not read.
//
// # Idea
//
// Each connection has an Account, which counts its bytes. A client may use a part of the free memory. So the more is in
// use, the less each client gets, and something is always left for others. This needs no list of clients. Half of the
// memory is only for clients that have read something large before. Clients that never read cannot use it up.
//
// # Invariants
//
//   - The first SmallBytes of an account do not count. So requests with small answers never touch the shared counter.
//   - One answer may be larger than the memory. It is accepted while half of the memory is free, or while other
//     answers take little (littlePart). Open calls do not count as answers, because they can stay open for days.
type Memory struct {
	// Turns are for making answers of more than SmallBytes.
	Turns

	max  int64
	used atomic.Int64
	// calls is the part of used that belongs to accounts from CallAccount.
	calls atomic.Int64
	// releases counts how often memory was given back.
	releases atomic.Uint64
	answers  answers
	// bodies is the number of bytes of the bodies of HTTP requests. used does not include them.
	bodies atomic.Int64
	// pages is the same for the large pages of HTTP answers.
	pages atomic.Int64
	// excerpts is for HoldExcerpt.
	excerpts *semaphore.Weighted
}

func newMemory(most int64) *Memory {
	return &Memory{max: most, excerpts: semaphore.NewWeighted(most / excerptsPart), Turns: newTurns()}
}

const (
	// SmallBytes is the number of bytes that each client may always leave unread.
	SmallBytes = 64 << 10
	// shareMax limits the bytes of a client that has several answers. Such a client may use one sharePart-th of the
	// free memory.
	shareMax, sharePart = 4 << 20, 8
	// While answers take at most one littlePart-th of the memory, another one of any size is accepted.
	littlePart = 16
	// stepBytes is the step in which an account takes memory from the shared counter.
	stepBytes = 64 << 10
)

// Used returns the number of bytes that are taken. Up to SmallBytes of each connection may be missing.
func (m *Memory) Used() int64 { return m.used.Load() }

// Releases returns how often memory was given back. If there was no memory for an answer, it is useless to try again
// before this number changes.
func (m *Memory) Releases() uint64 { return m.releases.Load() }

// Account counts the memory of one connection. The lock of the connection guards it. The zero value has no limit.
type Account struct {
	memory *Memory
	// used is the number of bytes of this account. reserved is the part of them that the shared counter has.
	used, reserved int64
	// hasRead says that the client has read something large.
	hasRead bool
	// ofCalls says that the account is from CallAccount.
	ofCalls bool
}

// Account returns the account of a new connection.
func (m *Memory) Account() Account { return Account{memory: m} }

// CallAccount returns an account for the open calls of a new connection, or for its unsent events and stream messages.
// A client may keep these for days.
func (m *Memory) CallAccount() Account { return Account{memory: m, ofCalls: true} }

// Used returns how many bytes the account has.
func (a *Account) Used() int64 { return a.used }

// Fits reports whether the client may use n more bytes now.
func (a *Account) Fits(n int64) bool {
	if a.memory == nil || a.used+n <= SmallBytes {
		return true
	}
	most := a.memory.max
	if !a.hasRead {
		most /= 2
	}
	used := a.memory.used.Load()
	free := most - used
	if a.used <= SmallBytes {
		return n <= free/2 || free >= most/2 || !a.ofCalls && used-a.memory.calls.Load() <= most/littlePart
	}
	return a.used+n <= min(shareMax, free/sharePart)
}

// FitsShare is Fits for a CallAccount. Answers count for at most half of the memory here. Otherwise one large answer
// would refuse the calls and events of all other clients until it is read.
func (a *Account) FitsShare(n int64) bool {
	if a.memory == nil || a.used+n <= SmallBytes {
		return true
	}
	m, calls := a.memory, a.memory.calls.Load()
	return a.used+n <= (m.max-calls-min(m.used.Load()-calls, m.max/2))/2
}

// Add takes n bytes, or gives them back if n is negative. It never fails. Callers that must respect the limit call Fits
// first.
func (a *Account) Add(n int64) {
	a.used += n
	if a.memory == nil || a.used <= a.reserved+SmallBytes && a.used >= a.reserved-stepBytes && (a.used > 0 || a.reserved == 0) {
		return
	}
	due := a.used / stepBytes * stepBytes
	a.memory.used.Add(due - a.reserved)
	if a.ofCalls {
		a.memory.calls.Add(due - a.reserved)
	}
	if due < a.reserved {
		a.memory.releases.Add(1)
	}
	a.reserved = due
}

// HasRead records that the client has read something large.
func (a *Account) HasRead() { a.hasRead = true }
