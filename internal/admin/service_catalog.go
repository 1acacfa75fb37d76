package admin

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// catalog knows which entries each service has. It is safe for concurrent use.
//
// # Idea
//
// Entries may be anywhere, so finding them takes a walk over everything that has a session or lease. All requests share
// the result of one walk. A request starts the next walk only if the state has changed, and only after a pause. Entries
// that have not changed are not decoded again. The catalog has no goroutine, so it costs no time while nobody asks.
//
// The catalog has the entries of all users. A request checks the rights of its caller for each entry of its service.
type catalog struct {
	data Data

	turn  chan struct{} // holds one token while a request uses the fields below
	index *serviceIndex // nil before the first walk
	next  time.Time     // when the pause ends
}

// The pause between two walks is at least walkPauseMin, and pauseFactor times as long as the last walk. So walks take
// at most a tenth of a processor.
const (
	walkPauseMin = 100 * time.Millisecond
	pauseFactor  = 9
)

// serviceIndex is the result of one walk. It does not change.
type serviceIndex struct {
	seq     uint64 // of the state when the walk began
	entries map[api.Name]*services.Decoded
	// byService keeps its values from one index to the next as long as their entries stay the same.
	byService map[string]*serviceEntries
	partial   []api.Name // see serviceSearch
}

// serviceEntries are the entries of all services with one name.
type serviceEntries struct {
	name    string
	entries []*services.Decoded
	// all returns their instances, for the callers that may read all entries.
	all func() []api.Instance
}

func newCatalog(data Data) *catalog { return &catalog{data: data, turn: make(chan struct{}, 1)} }

// current returns an index that has everything that this member had applied before the call. It may wait for the end of
// a pause. The error is that of ctx.
func (c *catalog) current(ctx context.Context) (*serviceIndex, error) {
	seq := seqOf(c.data)
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c.index != nil && c.index.seq >= seq {
		return c.index, nil
	}
	if !wait.Sleep(ctx, time.Until(c.next)) {
		return nil, ctx.Err()
	}
	began := time.Now()
	c.index = walkServices(c.data, c.index)
	c.next = time.Now().Add(max(walkPauseMin, pauseFactor*time.Since(began)))
	return c.index, nil
}

func seqOf(data Data) (seq uint64) {
	data.Read(func(v state.View) { seq = v.Seq() })
	return seq
}

// walkServices makes a new index. It takes what has not changed from the old one, which may be nil.
func walkServices(data Data, old *serviceIndex) *serviceIndex {
	if old == nil {
		old = &serviceIndex{}
	}
	index := &serviceIndex{entries: make(map[api.Name]*services.Decoded, len(old.entries)), byService: old.byService}
	var owned []state.Owned
	data.Read(func(v state.View) { index.seq, owned = v.Seq(), v.AllOwned() })
	names := make(map[api.Name]bool, len(owned))
	for _, one := range owned {
		names[ownedName(one.Name, one.Node)] = true
	}
	for name, d := range old.entries { // AllOwned may miss an entry that gets another owner during the walk.
		if d.Owner != 0 {
			names[name] = true
		}
	}
	search := serviceSearch{from: memberItems{data, &command.Caller{Protocol: command.Internal}}}
	for name := range names {
		_ = search.readOwned(name) // The items of a member have no errors.
	}
	_ = search.readRest() // See above.
	index.partial = search.partial
	for _, e := range search.entries {
		index.entries[e.Name] = decodeAgain(old.entries[e.Name], e)
	}
	if !maps.Equal(index.entries, old.entries) {
		index.byService = groupEntries(index.entries, old.byService)
	}
	return index
}

// decodeAgain decodes an entry, unless it is the same as an old one. That may be nil.
func decodeAgain(old *services.Decoded, e services.Entry) *services.Decoded {
	if old != nil && old.Seq == e.Seq && bytes.Equal(old.Companion, e.Companion) {
		return old
	}
	return services.Decode(e)
}

func groupEntries(all map[api.Name]*services.Decoded, old map[string]*serviceEntries) map[string]*serviceEntries {
	byService := make(map[string]*serviceEntries, len(old))
	for name, entries := range services.ByService(slices.Collect(maps.Values(all))) {
		s := old[name]
		if s == nil || !slices.Equal(s.entries, entries) {
			s = &serviceEntries{name, entries, sync.OnceValue(func() []api.Instance { return instancesOf(name, entries) })}
		}
		byService[name] = s
	}
	return byService
}

// instances returns the instances that a caller may read. s may be nil. The result is shared: do not change it.
//
// It reads each entry again as the caller. The rights of today say nothing about an older value, so an entry that has
// changed since the walk is decoded again.
func (s *serviceEntries) instances(from memberItems) []api.Instance {
	if s == nil {
		return []api.Instance{}
	}
	readable := make([]*services.Decoded, 0, len(s.entries))
	for _, d := range s.entries {
		it, found, _ := from.item(d.Name) // The items of a member have no errors.
		if !found {
			continue
		}
		e := entryOf(&it)
		if d.Companion != nil {
			name, _ := services.CompanionOf(d.Name)
			companion, _, _ := from.item(name)
			e.Companion = companion.Data
		}
		readable = append(readable, decodeAgain(d, e))
	}
	if slices.Equal(readable, s.entries) {
		return s.all()
	}
	return instancesOf(s.name, readable)
}

func instancesOf(name string, entries []*services.Decoded) []api.Instance {
	all := make([]api.Instance, 0, len(entries))
	for _, service := range services.Group(entries) {
		if service.Name != name {
			continue
		}
		for _, in := range service.Instances {
			in.Layout = service.Layout
			all = append(all, in)
		}
	}
	return all
}
