package catalog

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Overview has all services that a caller may read, in one state. Callers share it: do not change it.
type Overview struct {
	// Viewer is equal for callers that see the same.
	Viewer string
	// Lists are those of AnyCase that have instances, sorted by name. One that has not changed keeps its address.
	Lists []*List
	// ChangedAt is as in List.
	ChangedAt uint64
	// ReadAt orders the overviews of a member.
	ReadAt time.Time

	services.Forms
}

// overviewSlot has the last overview of a viewer.
type overviewSlot struct {
	turn    sync.Mutex // held while the next one is made; it comes before the catalog's lock
	last    *Overview
	changes uint64 // of the index
	index   *index
	lists   map[*listing][]*List
}

// overviewsMax limits the viewers whose overview is kept. One more replaces another.
const overviewsMax = 64

// anyLabel is the label of Everything.
const anyLabel = ""

// Everything returns the query with which Watch and OnChange follow Overview.
func Everything() Query { return Query{label: anyLabel} }

// Overview returns the services of a caller that has no other identities than its user and its address. The code is as
// for List. Only the services that have changed cost more than a lookup.
func (c *Catalog) Overview(caller *command.Caller) (*Overview, state.Code) {
	for {
		if o, code := c.tryOverview(caller); o != nil || code != state.OK {
			return o, code
		}
	}
}

// tryOverview returns nil if the caller has become another viewer meanwhile.
func (c *Catalog) tryOverview(caller *command.Caller) (_ *Overview, code state.Code) {
	viewer, slot := c.slotOf(caller)
	slot.turn.Lock()
	defer slot.turn.Unlock()
	var listings map[string]*listing
	next, visible := &Overview{}, map[*listing][]*services.Decoded{}
	c.read(func(v state.View) {
		x := c.index
		next.Viewer, next.ChangedAt, next.ReadAt, code = x.viewer(caller), x.changedAt, time.Now(), x.refusal(v, caller)
		if code == state.OK && next.Viewer == viewer && (slot.index != x || slot.changes != x.changes) {
			slot.index, slot.changes, listings = x, x.changes, x.listings(&stepper{view: v})
		}
	}, func(v state.View) {
		steps := stepper{view: v}
		for _, l := range listings {
			if _, isKnown := slot.lists[l]; !isKnown {
				visible[l] = l.visibleTo(&steps, caller)
			}
		}
	})
	if code != state.OK || next.Viewer != viewer {
		return nil, code
	}
	if listings != nil {
		slot.replace(next, listings, visible)
	}
	return slot.last, code
}

func (c *Catalog) slotOf(caller *command.Caller) (viewer string, _ *overviewSlot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.useLocked()
	if viewer = c.index.viewer(caller); c.overviews[viewer] == nil {
		maps.DeleteFunc(c.overviews, func(string, *overviewSlot) bool { return len(c.overviews) >= overviewsMax })
		c.overviews[viewer] = &overviewSlot{}
	}
	return viewer, c.overviews[viewer]
}

func (x *index) viewer(caller *command.Caller) string {
	if x.hasAddressACL {
		return caller.Remote + " " + caller.User
	}
	return " " + caller.User
}

func (x *index) listings(steps *stepper) map[string]*listing {
	all := make(map[string]*listing, len(x.byLabel))
	for label := range x.byLabel {
		all[label] = x.listingOf(label)
		steps.step(0)
	}
	return all
}

// replace fills the next overview. visible has the entries of the listings that are new.
func (s *overviewSlot) replace(next *Overview, listings map[string]*listing, visible map[*listing][]*services.Decoded) {
	lists := make(map[*listing][]*List, len(listings))
	for label, l := range listings {
		lists[l] = s.lists[l]
		for q := range queriesOf(label, visible[l]) {
			if list := l.list(q, visible[l]); len(list.Instances) > 0 {
				lists[l] = append(lists[l], list)
			}
		}
		next.Lists = append(next.Lists, lists[l]...)
	}
	slices.SortFunc(next.Lists, func(a, b *List) int { return cmp.Compare(a.Name, b.Name) })
	s.last, s.lists = next, lists
}

// queriesOf returns the queries for the services whose own name has a label.
func queriesOf(label string, entries []*services.Decoded) map[Query]bool {
	queries, seen := map[Query]bool{}, map[string]bool{}
	for _, d := range entries {
		if names := d.Names(); names != nil && !seen[names[0]] {
			if seen[names[0]] = true; services.DNSLabel(names[0]) == label {
				queries[AnyCase(names[0])] = true
			}
		}
	}
	return queries
}

// Find returns the entries with a handle that a caller may read. An unchanged entry mostly keeps its address. During
// a copy, it returns none and state.Incomplete.
func (c *Catalog) Find(handle string, caller *command.Caller) (found []*services.Decoded, code state.Code) {
	var l listing
	c.read(func(state.View) {
		if code = state.Incomplete; !c.index.isIncomplete {
			l.entries, code = slices.Collect(c.index.byHandle.of(handle)), state.OK
		}
	}, func(v state.View) {
		found = l.visibleTo(&stepper{view: v}, caller)
	})
	return found, code
}
