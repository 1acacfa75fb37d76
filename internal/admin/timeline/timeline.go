// Package timeline keeps the events and the load of all members for a day.
//
// # Idea
//
// Each member records what it sees, and sends that to the others and to a file. So the records outlive the member.
//
// # Invariants
//
//   - Merge is idempotent, and its order does not matter. A record may arrive twice, or through another member.
//   - The size is bounded. A frequent kind of event never evicts a rare one.
//   - Nothing waits for a disk or the network while it records.
//
// # Why not simpler
//
// The Raft log would replicate the records. But it takes no writes during the incidents that matter most: a lost
// quorum, a hung disk, a full one.
package timeline

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// SampleInterval is the time between two samples of a member's load.
const SampleInterval = 10 * time.Second

const (
	ageMax = 24 * time.Hour
	// Samples older than fineAge are joined to one for each coarseInterval.
	fineAge        = time.Hour
	coarseInterval = 2 * time.Minute
	eventsMax      = 2000
	membersMax     = 16
)

// Timeline has the records of all members. It is safe for concurrent use.
type Timeline struct {
	self   string
	now    func() time.Time
	urgent chan struct{}

	mu      sync.Mutex
	cursor  Cursor
	events  []record[api.Event]                 // by time and member
	rates   map[string][]record[api.RateSample] // by time
	windows map[string]*window                  // by text
	lastOwn time.Time                           // of this member's newest event
}

// Cursor counts the changes of one Timeline.
type Cursor uint64

// record is a value with the cursor of its last change.
type record[T any] struct {
	value   T
	changed Cursor
}

// New returns the empty timeline of the member with a name.
func New(self string, now func() time.Time) *Timeline {
	return &Timeline{
		self:    self,
		now:     now,
		urgent:  make(chan struct{}, 1),
		rates:   map[string][]record[api.RateSample]{},
		windows: map[string]*window{},
	}
}

// Urgent gets a token for a new event, and for a sample of this member under load. It is for one receiver.
func (t *Timeline) Urgent() <-chan struct{} { return t.urgent }

// Sample records the load of this member.
func (t *Timeline) Sample(s api.RateSample) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mergeSampleLocked(t.self, s)
	if s.Reads+s.Writes > 0 {
		wait.Signal(t.urgent)
	}
}

// Merge adds records from another member or from the file.
func (t *Timeline) Merge(other api.Timeline) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range other.Events {
		t.mergeEventLocked(e)
	}
	for member, samples := range other.Rates {
		for _, s := range samples {
			t.mergeSampleLocked(member, s)
		}
	}
}

func (t *Timeline) mergeEventLocked(e api.Event) {
	i, known := slices.BinarySearchFunc(t.events, e, func(r record[api.Event], e api.Event) int {
		return cmp.Or(r.value.Time.Compare(e.Time), cmp.Compare(r.value.Member, e.Member))
	})
	if known && t.events[i].value.Count >= e.Count {
		return
	}
	if !known {
		t.events = slices.Insert(t.events, i, record[api.Event]{})
	}
	t.cursor++
	t.events[i] = record[api.Event]{e, t.cursor}
	wait.Signal(t.urgent)
	if len(t.events) > eventsMax {
		t.evictEventLocked()
	}
}

// evictEventLocked removes the oldest event with the most frequent text.
func (t *Timeline) evictEventLocked() {
	counts, most := map[string]int{}, ""
	for i := range t.events {
		text := t.events[i].value.Text
		if counts[text]++; counts[text] > counts[most] {
			most = text
		}
	}
	i := slices.IndexFunc(t.events, func(r record[api.Event]) bool { return r.value.Text == most })
	t.events = slices.Delete(t.events, i, i+1)
}

func (t *Timeline) mergeSampleLocked(member string, s api.RateSample) {
	all := t.rates[member]
	i, known := slices.BinarySearchFunc(all, s.Time, func(r record[api.RateSample], at time.Time) int { return r.value.Time.Compare(at) })
	if known {
		raisePeaks(&all[i].value, &s)
		return
	}
	t.cursor++
	t.rates[member] = slices.Insert(all, i, record[api.RateSample]{s, t.cursor})
}

// raisePeaks sets each figure of a sample to the higher one of both.
func raisePeaks(s, other *api.RateSample) {
	s.Reads, s.Writes, s.Clients = max(s.Reads, other.Reads), max(s.Writes, other.Writes), max(s.Clients, other.Clients)
	s.WriteP50MS, s.WriteP99MS = max(s.WriteP50MS, other.WriteP50MS), max(s.WriteP99MS, other.WriteP99MS)
	s.SyncMS, s.BehindMS = max(s.SyncMS, other.SyncMS), max(s.BehindMS, other.BehindMS)
}

// Trim removes and joins old records. It also removes those from a clock that is far ahead.
func (t *Timeline) Trim() {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	t.events = slices.DeleteFunc(t.events, func(r record[api.Event]) bool { return now.Sub(r.value.Time).Abs() > ageMax })
	maps.DeleteFunc(t.windows, func(_ string, w *window) bool { return w.isOver(now) })
	for member, all := range t.rates {
		if t.rates[member] = thin(all, now); len(t.rates[member]) == 0 {
			delete(t.rates, member)
		}
	}
	newest := func(member string) time.Time { return t.rates[member][len(t.rates[member])-1].value.Time }
	for len(t.rates) > membersMax {
		delete(t.rates, slices.MinFunc(slices.Collect(maps.Keys(t.rates)), func(a, b string) int { return newest(a).Compare(newest(b)) }))
	}
}

// thin is Trim for the samples of one member.
func thin(all []record[api.RateSample], now time.Time) []record[api.RateSample] {
	kept := all[:0]
	for _, r := range all {
		age := now.Sub(r.value.Time)
		if age > fineAge {
			r.value.Time = r.value.Time.Truncate(coarseInterval)
		}
		switch n := len(kept); {
		case age.Abs() > ageMax:
		case n > 0 && kept[n-1].value.Time.Equal(r.value.Time):
			raisePeaks(&kept[n-1].value, &r.value)
		default:
			kept = append(kept, r)
		}
	}
	return kept
}

// Filter selects records. The zero value selects all.
type Filter struct {
	Since, Until time.Time
	// After leaves out the records that have not changed since an earlier Read.
	After Cursor
	// Own leaves out the records of other members.
	Own bool
}

// Read returns records, and the cursor for reading later changes. The details of events must not be changed.
func (t *Timeline) Read(f Filter) (api.Timeline, Cursor) {
	t.mu.Lock()
	defer t.mu.Unlock()
	wants := func(member string, at time.Time, changed Cursor) bool {
		return changed > f.After && !at.Before(f.Since) && (f.Until.IsZero() || !at.After(f.Until)) && (!f.Own || member == t.self)
	}
	out := api.Timeline{Rates: map[string][]api.RateSample{}}
	for _, r := range t.events {
		if wants(r.value.Member, r.value.Time, r.changed) {
			out.Events = append(out.Events, r.value)
		}
	}
	for member, all := range t.rates {
		for i := range all {
			if wants(member, all[i].value.Time, all[i].changed) {
				out.Rates[member] = append(out.Rates[member], all[i].value)
			}
		}
	}
	return out, t.cursor
}

// OwnRates returns the load of this member in the last hour.
func (t *Timeline) OwnRates() api.Rates {
	own, _ := t.Read(Filter{Since: t.now().Add(time.Nanosecond - fineAge), Own: true})
	return api.Rates{StepMS: SampleInterval.Milliseconds(), Samples: append([]api.RateSample{}, own.Rates[t.self]...)}
}
