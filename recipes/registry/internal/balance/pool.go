// Package balance picks the instance for a call, and ejects instances whose calls fail. The balancers for HTTP and for
// gRPC share it. It does no I/O and starts no goroutine.
package balance

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// failuresMax is the number of failures in a row that eject an instance.
	failuresMax = 5
	// ejectionStep is how long the first ejection lasts. Each further one in a row lasts one step longer.
	ejectionStep = 30 * time.Second
	ejectionMax  = 5 * time.Minute
)

// Policy is how a Pool chooses among instances of the same rank.
type Policy int

// The policies. Package registry describes them.
const (
	RoundRobin Policy = iota
	Random
	LeastLoaded
	ConsistentHash
)

// Outcome is what a call shows about its instance.
type Outcome int

// The outcomes.
const (
	// Success ends a row of failures.
	Success Outcome = iota
	// Canceled says nothing about the instance.
	Canceled
	// Failure counts towards an ejection.
	Failure
	// Unreachable ejects the instance at once.
	Unreachable
)

// Endpoint is an instance as a Pool sees it.
type Endpoint[T any] struct {
	ID, Address, Zone string
	// Status is the text of a status of package registry.
	Status string
	// Weight must be at least 1.
	Weight int
	// Value is what Pick returns for this instance.
	Value T
}

// rank orders the instances. Calls go to the lowest rank that has an instance.
type rank int

const (
	ownZone rank = iota
	otherZone
	doubtful
	// lastResort has the instances that are ejected, down or draining.
	lastResort
	unusable
)

// Pool is a set of instances with the state of their calls. It is safe for concurrent use.
//
// Picks use a table of the instances of the best rank. A change of the list or an ejection only drops the table, and
// the next pick builds it again. So any number of changes between two picks costs as much as one.
type Pool[T any] struct {
	policy Policy
	zone   string

	mu       sync.Mutex
	backends []*backend[T]
	// table is nil if it must be built again.
	table *table[T]
	// nextReturn is when the first ejection ends; zero if there is none.
	nextReturn time.Time
}

// backend is an instance with the state of its calls. The mutex of the Pool guards it.
type backend[T any] struct {
	Endpoint[T]
	rank rank
	// hash is the place of the instance on the ring.
	hash     uint64
	inFlight int
	// failures and ejections count those in a row.
	failures, ejections int
	ejectedUntil        time.Time
}

// NewPool returns an empty Pool. It prefers the instances in zone, unless zone is empty.
func NewPool[T any](policy Policy, zone string) *Pool[T] {
	return &Pool[T]{policy: policy, zone: zone}
}

// Update replaces the instances. An instance that stays keeps its calls in flight and its ejection.
func (p *Pool[T]) Update(endpoints []Endpoint[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := make(map[string]*backend[T], len(p.backends))
	for _, b := range p.backends {
		old[b.ID] = b
	}
	p.backends, p.table = make([]*backend[T], 0, len(endpoints)), nil
	for _, e := range endpoints {
		r := p.rankOf(e)
		if r == unusable {
			continue
		}
		b := old[e.ID]
		if b == nil || b.Address != e.Address {
			b = &backend[T]{hash: hashString(e.ID)}
		}
		if b.rank > otherZone && r <= otherZone {
			// The registry says that the instance is up again, which is newer than its failures.
			b.failures, b.ejectedUntil = 0, time.Time{}
		}
		b.Endpoint, b.rank = e, r
		p.backends = append(p.backends, b)
	}
	p.limitEjectionsLocked(time.Now())
}

func (p *Pool[T]) rankOf(e Endpoint[T]) rank {
	switch e.Status {
	case "up":
		if p.zone == "" || e.Zone == p.zone {
			return ownZone
		}
		return otherZone
	case "doubtful":
		return doubtful
	case "down", "draining":
		return lastResort
	}
	return unusable
}

// Pick chooses an instance whose address is not in tried. It returns false if there is none. The caller reports the
// end of the call with done. Only the first call of done counts.
func (p *Pool[T]) Pick(ctx context.Context, tried []string) (value T, done func(Outcome), ok bool) {
	key, hasKey := ctx.Value(keyOfCall{}).(string)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table == nil || !p.nextReturn.IsZero() && !time.Now().Before(p.nextReturn) {
		best, nextReturn := p.bestLocked(nil)
		p.table, p.nextReturn = newTable(p.policy, best), nextReturn
	}
	b := p.table.pick(key, hasKey)
	if b != nil && slices.Contains(tried, b.Address) {
		others, _ := p.bestLocked(tried)
		b = newTable(p.policy, others).pick(key, hasKey)
	}
	if b == nil {
		return value, nil, false
	}
	b.inFlight++
	finished := false
	return b.Value, func(outcome Outcome) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if !finished {
			finished = true
			p.finishLocked(b, outcome)
		}
	}, true
}

// bestLocked returns the instances of the best rank, without those in tried, and when the first ejection ends.
func (p *Pool[T]) bestLocked(tried []string) (best []*backend[T], nextReturn time.Time) {
	now := time.Now()
	bestRank := unusable
	for _, b := range p.backends {
		r := b.rank
		if b.ejectedUntil.After(now) {
			r = lastResort
			if nextReturn.IsZero() || b.ejectedUntil.Before(nextReturn) {
				nextReturn = b.ejectedUntil
			}
		}
		if r > bestRank || slices.Contains(tried, b.Address) {
			continue
		}
		if r < bestRank {
			best, bestRank = best[:0], r
		}
		best = append(best, b)
	}
	return best, nextReturn
}

func (p *Pool[T]) finishLocked(b *backend[T], outcome Outcome) {
	b.inFlight--
	switch outcome {
	case Success:
		b.failures, b.ejections = 0, 0
		if b.rank == doubtful && !b.ejectedUntil.IsZero() {
			b.ejectedUntil, p.table = time.Time{}, nil
		}
	case Failure, Unreachable:
		b.failures++
		if b.failures >= failuresMax || outcome == Unreachable || b.rank == doubtful {
			p.maybeEjectLocked(b, time.Now())
		}
	}
}

func (p *Pool[T]) maybeEjectLocked(b *backend[T], now time.Time) {
	if b.ejectedUntil.After(now) || b.rank == lastResort {
		return
	}
	duration := ejectionMax
	if b.rank != doubtful {
		if ejected, limit := p.ejectedLocked(now); len(ejected) >= limit {
			return
		}
		b.ejections++
		duration = min(time.Duration(b.ejections)*ejectionStep, ejectionMax)
	}
	b.failures, b.ejectedUntil, p.table = 0, now.Add(duration), nil
}

// limitEjectionsLocked ends the ejections that are above the limit since the list has become shorter.
func (p *Pool[T]) limitEjectionsLocked(now time.Time) {
	ejected, limit := p.ejectedLocked(now)
	for _, b := range ejected[min(limit, len(ejected)):] {
		b.ejectedUntil = time.Time{}
	}
}

// ejectedLocked returns the ejected instances that are up, and how many there may be. The limit is half of those that
// are up or doubtful: if more fail, the cause is rarely in the instances, and the rest would be overloaded.
func (p *Pool[T]) ejectedLocked(now time.Time) (ejected []*backend[T], limit int) {
	usable := 0
	for _, b := range p.backends {
		if b.rank <= doubtful {
			usable++
		}
		if b.rank <= otherZone && b.ejectedUntil.After(now) {
			ejected = append(ejected, b)
		}
	}
	return ejected, usable / 2
}

type keyOfCall struct{}

// WithKey returns a context whose calls have this key for ConsistentHash.
func WithKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, keyOfCall{}, key)
}
