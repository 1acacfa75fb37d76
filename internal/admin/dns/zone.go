package dns

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
)

// zone has the records of all services. It is safe for concurrent use.
//
// # Idea
//
// A query reads a table that does not change. The first query after a pause asks the source for changes, and makes the
// next table. Nothing runs while nobody asks.
//
// When the sessions of all instances end at once, the instances mostly work and have only lost contact. So a service
// that loses its last instance keeps its last list for staleTime. That time begins when the list was last seen here.
type zone struct {
	table atomic.Pointer[table]

	mu     sync.Mutex // held while the next table is made
	source Source
	// instances are those of the source, by label.
	instances map[string][]api.Instance
}

// table is the state of a zone at one time.
type table struct {
	byLabel map[string]*service
	stale   int       // how many services have their last list
	seen    time.Time // when the source had this state
	// From due on, a query makes the next table. From overdue on, the other queries wait for it.
	due, overdue time.Time
	serial       uint32
	// isIncomplete says that the source is in a copy. byLabel is from before it, and may be of any age.
	isIncomplete bool
}

const (
	// The pause between two tables is at least pauseMin, and pauseFactor times as long as it took to make the last one.
	// So this takes at most a tenth of a processor.
	pauseMin    = 100 * time.Millisecond
	pauseFactor = 9
	// staleTime is how long a service keeps its last list.
	staleTime = 5 * time.Minute
	// staleMax limits the instances in all last lists together. Services with names that are used once must not fill
	// the memory.
	staleMax = 100_000
)

func newZone(source Source) *zone {
	z := &zone{source: source, instances: map[string][]api.Instance{}}
	z.table.Store(&table{byLabel: map[string]*service{}})
	return z
}

// current returns the table for a query.
func (z *zone) current() *table {
	switch t, now := z.table.Load(), time.Now(); {
	case now.Before(t.due):
		return t
	case !now.Before(t.overdue):
		z.mu.Lock()
	case !z.mu.TryLock():
		return t
	}
	defer z.mu.Unlock()
	if old := z.table.Load(); !time.Now().Before(old.due) {
		z.table.Store(z.nextLocked(old))
	}
	return z.table.Load()
}

func (z *zone) nextLocked(old *table) *table {
	t := &table{byLabel: old.byLabel, seen: time.Now(), serial: old.serial}
	changes := z.source.Changes()
	if len(changes) > 0 || old.stale > 0 {
		t.byLabel = maps.Clone(old.byLabel)
		for label, instances := range changes {
			if z.instances[label] = instances; len(instances) == 0 {
				delete(z.instances, label)
			}
			t.byLabel[label] = z.serviceLocked(label, old)
		}
		z.pruneLocked(t, changes != nil)
	}
	if len(changes) > 0 || t.stale != old.stale || t.serial == 0 {
		t.serial = max(old.serial+1, uint32(t.seen.Unix()))
	}
	took := time.Since(t.seen)
	t.due = time.Now().Add(max(pauseMin, pauseFactor*took))
	t.overdue = t.due.Add(time.Second + 2*took)
	if t.isIncomplete = z.source.IsIncomplete(); t.isIncomplete {
		t.seen = old.seen
	}
	return t
}

// serviceLocked returns the service of a label that has changed. Without a healthy instance, it has the last list.
func (z *zone) serviceLocked(label string, old *table) *service {
	all := z.instances[label]
	s, last := newService(all), old.byLabel[label]
	if len(s.instances) > 0 || last == nil {
		return s
	}
	off := map[string]bool{} // An instance may have come back with another entry.
	for i := range all {
		for _, endpoint := range all[i].Endpoints {
			off[endpoint] = true
		}
	}
	s = newService(slices.DeleteFunc(slices.Clone(last.instances), func(in api.Instance) bool {
		return services.EndsWithEntry(in) || slices.ContainsFunc(in.Endpoints, func(endpoint string) bool { return off[endpoint] })
	}))
	if s.staleUntil = last.staleUntil; s.staleUntil.IsZero() {
		s.staleUntil = old.seen.Add(staleTime)
	}
	return s
}

// pruneLocked removes from the last lists what must not be shown any more, and removes the services that have nothing.
// With sourceChanged, it asks the source about each instance of a last list.
func (z *zone) pruneLocked(t *table, sourceChanged bool) {
	instancesLeft := staleMax
	for label, s := range t.byLabel {
		switch {
		case s.staleUntil.IsZero():
		case !t.seen.Before(s.staleUntil) || len(s.instances) > instancesLeft:
			s = newService(nil)
		case sourceChanged:
			s = s.only(func(in api.Instance) bool { return z.source.Vanished(in.Name) })
		}
		if s.isStale() {
			t.stale, instancesLeft = t.stale+1, instancesLeft-len(s.instances)
		}
		if t.byLabel[label] = s; len(s.instances) == 0 && z.instances[label] == nil {
			delete(t.byLabel, label)
		}
	}
}
