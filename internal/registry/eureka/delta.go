package eureka

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/catalog"
)

// delta has the instances that have changed lately, for callers with the same permissions.
//
// # Idea
//
// Each request compares the catalog with that of the last request. A change is noticed after it has happened, and
// stays for deltaTime from then on. So a delta has all changes of the last deltaTime, if the first request is that old.
// Until then it also has all other instances.
//
// A deletion may be missing: it was before the first request, or the instance has come and gone between two. A client
// that has the instance from another member then counts one too many, and fetches everything.
//
// # Why not simpler
//
// An empty delta with the right hash code would make a client fetch everything after most changes. But the hash code
// only counts, so it hides an instance that has replaced another. A refusal will not do either: Python's client
// takes it for a dead server.
type delta struct {
	usedAt time.Time // guarded by the lock of deltas

	mu   sync.Mutex
	last *catalog.Overview
	// since is the time from which on changes has everything that has not expired.
	since   time.Time
	changes map[[2]string]change // by application and ID
	// document is good until the catalog changes, or until staleAt.
	document *document
	staleAt  time.Time
}

type change struct {
	*listed
	at time.Time
}

// The values of instance.Action.
const (
	actionAdded    = "ADDED"
	actionModified = "MODIFIED"
	actionDeleted  = "DELETED"
)

const (
	// deltaTime is Eureka's. Clients ask every 30 s.
	deltaTime = 3 * time.Minute
	// Beyond these limits, a delta has all instances.
	viewersMax = 32
	changesMax = 10_000
)

// deltas is safe for concurrent use.
type deltas struct {
	mu       sync.Mutex
	byViewer map[string]*delta
}

// of returns nil if there are too many.
func (all *deltas) of(viewer string) *delta {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byViewer, func(_ string, d *delta) bool { return time.Since(d.usedAt) > 2*deltaTime })
	if all.byViewer[viewer] == nil {
		if len(all.byViewer) == viewersMax {
			return nil
		}
		all.byViewer[viewer] = &delta{}
	}
	all.byViewer[viewer].usedAt = time.Now()
	return all.byViewer[viewer]
}

// advance notes the changes up to an overview, unless a newer one has overtaken it.
func (d *delta) advance(next *catalog.Overview) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	if d.last != nil && next != d.last && !next.ReadAt.Before(d.last.ReadAt) {
		d.compareLocked(next, now)
		d.last, d.staleAt = next, now
	}
	if !now.Before(d.staleAt) {
		maps.DeleteFunc(d.changes, func(_ [2]string, c change) bool { return now.Sub(c.at) > deltaTime })
		d.document, d.staleAt = nil, now.Add(renewalSecondsDefault*time.Second)
	}
	if d.last == nil || len(d.changes) > changesMax {
		d.last, d.since, d.changes = next, now, map[[2]string]change{}
	}
}

// current returns the delta up to the last overview.
func (d *delta) current() *document {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.document != nil {
		return d.document
	}
	all := map[[2]string]*listed{}
	if time.Since(d.since) < deltaTime {
		all = onlyIn(d.last, &catalog.Overview{})
	}
	for key, c := range d.changes {
		all[key] = c.listed
	}
	d.document = &document{hash: hashOf(d.last), version: d.last.ChangedAt, instances: slices.SortedFunc(maps.Values(all), compareInDelta)}
	return d.document
}

// compareInDelta puts the deletions of an application last. If it becomes empty before an addition, Java's client takes
// it from the delta as a whole, with the deleted instances.
func compareInDelta(a, b *listed) int {
	order := []string{actionAdded, actionModified, actionDeleted}
	return cmp.Or(cmp.Compare(a.App, b.App), slices.Index(order, a.Action)-slices.Index(order, b.Action), cmp.Compare(a.id(), b.id()))
}

func (d *delta) compareLocked(next *catalog.Overview, now time.Time) {
	note := func(key [2]string, in instance, action string) {
		if in.Action = action; action == actionDeleted { // The caller may have lost its permission.
			in.Metadata = metadata{}
		}
		d.changes[key] = change{newListed(&in, 0), now}
	}
	before, after := onlyIn(d.last, next), onlyIn(next, d.last)
	for key, old := range before {
		if after[key] == nil {
			note(key, *old.instance, actionDeleted)
		}
	}
	for key, one := range after {
		if old := before[key]; old == nil {
			note(key, *one.instance, actionAdded)
		} else if old.revision != one.revision || !bytes.Equal(old.encoded[formatJSON](), one.encoded[formatJSON]()) {
			note(key, *one.instance, actionModified)
		}
	}
}

// onlyIn returns the instances of the lists that the other overview does not share.
func onlyIn(all, other *catalog.Overview) map[[2]string]*listed {
	isShared, found := map[*catalog.List]bool{}, map[[2]string]*listed{}
	for _, list := range other.Lists {
		isShared[list] = true
	}
	for _, list := range all.Lists {
		if isShared[list] {
			continue
		}
		for _, one := range applicationOf(list).instances {
			found[[2]string{one.App, one.id()}] = one
		}
	}
	return found
}
