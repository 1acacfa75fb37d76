package zk

import (
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

// Pin keeps the history of the tree that readers in this package need, even if the settings keep less.
type Pin interface {
	// Move frees what only readers before seq need. A seq that is not above the last one changes nothing.
	Move(seq uint64)
}

// readHistory keeps the history of the tree that connections may still read. A read behind a write shows the tree as
// that write left it, although other clients may have written since.
//
// # Idea
//
// A connection enters the current epoch when it looks up the notifier's position. It stays there until it has no
// requests left, or looks up the position again. It reads nothing older than its epoch.
//
// When the epoch before the current one has no readers left, nothing older than the current one is needed. Then the pin
// moves to the start of the current epoch, and the next one begins.
//
// The notifier's lock guards everything, but leaving an epoch and comparing epochs work without it.
type readHistory struct {
	pin      Pin
	clock    clock.Clock
	current  atomic.Pointer[readEpoch]
	previous *readEpoch
}

// readEpoch is a span of time. Its readers are the connections that looked up their position during it.
type readEpoch struct {
	// seq is the position at which the epoch began, and at is when that was.
	seq     uint64
	at      time.Time
	readers atomic.Int64
}

// epochTimeMax is how long a connection may need history while others write. If a client takes its answers more slowly,
// the history may be freed, and its connection ends with errPositionGone. Otherwise, slow clients could fill the
// memory.
const epochTimeMax = 10 * time.Second

// newReadHistory returns the history of a server that has no connections yet. Without a pin, nothing is kept.
func newReadHistory(pin Pin, c clock.Clock) *readHistory {
	p := &readHistory{pin: pin, clock: c, previous: &readEpoch{}}
	p.current.Store(&readEpoch{})
	return p
}

// enter moves a reader from the epoch old, or from none, to the current one.
func (p *readHistory) enter(old *readEpoch) *readEpoch {
	g := p.current.Load()
	if g != old {
		g.readers.Add(1)
		old.leave()
	}
	return g
}

// leave removes one reader from the epoch. It returns nil, which is the reader's epoch from then on.
func (g *readEpoch) leave() *readEpoch {
	if g != nil {
		g.readers.Add(-1)
	}
	return nil
}

// advance begins the next epoch at seq, the notifier's position, if the previous one has no readers or has lasted too
// long.
func (p *readHistory) advance(seq uint64) {
	if p.pin == nil {
		return
	}
	present, next, now := p.current.Load(), p.previous, p.clock.Now()
	if next.readers.Load() > 0 {
		if now.Sub(present.at) < epochTimeMax {
			return
		}
		next = &readEpoch{} // Its readers have had their time.
	}
	p.pin.Move(present.seq)
	next.seq, next.at = seq, now
	p.previous = present
	p.current.Store(next)
}
