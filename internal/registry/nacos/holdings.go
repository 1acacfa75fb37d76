package nacos

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/parallel"
)

// holdings keeps the instances of one session registered. It is safe for concurrent use.
//
// # Idea
//
// It has what the client wants, and writes until the registry agrees. So an instance comes back if it has expired, or
// if another session has taken and removed it.
//
// # Why not simpler
//
// A failed write could be left to the client. But Go's client registers only once after a reconnect, and when a leader
// has died, that is during the election.
type holdings struct {
	server  *Server
	session string
	began   time.Time

	mu        sync.Mutex                     // held during writes, which keeps their order
	byService map[string]map[string]*holding // by id; nil after close
	caller    command.Caller                 // of the last request
	ttl       time.Duration
	memory    budget.Account
}

type holding struct {
	record   services.Record
	bytes    int64
	isWanted bool
	// isReplaced says that it stays only until its successors are listed.
	isReplaced bool
	// listedBy is the session in the entry: this one, or an earlier one if the takeover was refused. It is empty
	// without an entry.
	listedBy string

	entry services.Entry // as last seen; zero until the record is written
	err   error          // of the last write
}

// writersMax is how many instances of a session are written at a time.
const writersMax = 16

// setTTL sets the lease. A registration that has overtaken the setup gets it at the next renewal.
func (h *holdings) setTTL(ttl time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ttl = ttl
	for _, one := range h.allLocked() {
		one.entry.Owner = 0
	}
}

// replace sets the instances of a service. After a temporary error, renew goes on with that.
func (h *holdings) replace(ctx context.Context, caller command.Caller, service string, records []services.Record) error {
	next, bytes := map[string]*holding{}, int64(0)
	for _, r := range records {
		next[r.ID] = &holding{record: r, bytes: 2 * int64(len(r.Encode())), isWanted: true}
		bytes += next[r.ID].bytes
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byService == nil {
		return errNoSession
	}
	if bytes > 0 && !h.memory.FitsShare(bytes) {
		return errNoMemory
	}
	before, added := maps.Clone(h.byService[service]), slices.Collect(maps.Values(next))
	for _, one := range added {
		h.keepLocked(one)
	}
	h.caller = caller
	err := h.writeLocked(ctx, added)
	for id, one := range next {
		if one.err == nil || !isFinal(one.err) {
			continue
		}
		if h.forgetLocked(one); before[id] != nil {
			h.keepLocked(before[id])
		}
	}
	if err != nil && isFinal(err) {
		return err
	}
	for id, old := range before {
		old.isReplaced = next[id] == nil
	}
	return cmp.Or(err, h.removeLocked(ctx, h.replacedLocked(service)))
}

// replacedLocked returns the old instances of a service that can go. Listed ones stay until all new ones are listed,
// so that the list is never empty.
func (h *holdings) replacedLocked(service string) []*holding {
	all := slices.Collect(maps.Values(h.byService[service]))
	isPending := slices.ContainsFunc(all, func(one *holding) bool { return !one.isReplaced && one.listedBy == "" })
	return slices.DeleteFunc(all, func(one *holding) bool { return !one.isReplaced || isPending && one.listedBy != "" })
}

// mayAwaitTakeover reports whether the instances of a service may still belong to the client's previous session.
func (h *holdings) mayAwaitTakeover(service string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, one := range h.byService[service] {
		if one.entry.Value != nil {
			return false
		}
	}
	return time.Since(h.began) < h.ttl
}

// renew renews all leases, and writes what the registry lacks.
func (h *holdings) renew(ctx context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, tickTime)
	defer cancel()
	for service := range h.byService {
		for _, old := range h.replacedLocked(service) {
			old.isWanted = false
		}
	}
	all := h.allLocked()
	entries := make([]services.Entry, len(all))
	for i, one := range all {
		if one.isWanted {
			entries[i] = one.entry
		}
	}
	if len(all) > 0 && !h.server.IsLoggedIn(&h.caller) {
		return errLoginEnded
	}
	lost, err := h.server.Registry.Renew(ctx, h.caller, entries)
	for i, one := range all {
		one.entry = entries[i]
	}
	if errors.Is(err, command.Denied) { // Each write renews its own lease, so one refusal does not end the others.
		return h.writeLocked(ctx, all)
	}
	due := make([]*holding, len(lost))
	for i := range lost {
		due[i] = all[lost[i]]
	}
	return cmp.Or(err, h.writeLocked(ctx, due))
}

// removeAll removes the instances. After an error, they end with their leases. So they do without space: the client
// may have a new session, which could not take them over but renews them.
func (h *holdings) removeAll(ctx context.Context) {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := slices.DeleteFunc(h.allLocked(), func(one *holding) bool { return !h.server.HasSpaceFor(h.registrantLocked(one)) })
	for _, one := range all {
		one.listedBy = h.session // Only a client's request removes the entry of another session.
	}
	_ = h.removeLocked(ctx, all)
}

func (h *holdings) removeLocked(ctx context.Context, all []*holding) error {
	for _, one := range all {
		one.isWanted = false
	}
	return h.writeLocked(ctx, all)
}

func (h *holdings) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byService = nil
	h.memory.Add(-h.memory.Used())
}

func (h *holdings) allLocked() (all []*holding) {
	for _, byID := range h.byService {
		all = slices.AppendSeq(all, maps.Values(byID))
	}
	return all
}

// writeLocked registers or removes each instance, and returns the first error. It stops after tickTime, so that the
// leases of the others are renewed in time.
func (h *holdings) writeLocked(ctx context.Context, all []*holding) (first error) {
	ctx, cancel := context.WithTimeout(ctx, tickTime)
	defer cancel()
	for some := range slices.Chunk(all, writersMax) {
		if err := cmp.Or(h.server.RequireEntries(), ctx.Err()); err != nil {
			return err
		}
		parallel.Run(len(some), func(i int) { h.writeOneLocked(ctx, some[i]) })
		for _, one := range some {
			if first = cmp.Or(first, one.err); !one.isWanted && isFinal(one.err) {
				h.forgetLocked(one)
			}
		}
	}
	return first
}

func (h *holdings) registrantLocked(one *holding) admin.Registrant {
	return admin.Registrant{Caller: h.caller, Service: one.record.Name, ID: one.record.ID, Protocol: protocol}
}

func (h *holdings) writeOneLocked(ctx context.Context, one *holding) {
	ctx = context.WithoutCancel(ctx) // The session wants this write, also after the end of its call or batch.
	who := h.registrantLocked(one)
	if !one.isWanted {
		one.err = h.server.Registry.Remove(ctx, who, func(r *services.Record) bool {
			return connectionOf(r) == h.session || connectionOf(r) == cmp.Or(one.listedBy, h.session)
		})
		return
	}
	written, err := h.server.Registry.Put(ctx, who, h.ttl, func(old *services.Record) (services.Record, error) {
		if one.listedBy = ""; old != nil {
			one.listedBy = connectionOf(old)
		}
		if last, was := services.ParseRecord(one.entry.Value); was && old == nil { // It comes back with its drain.
			last.RegisteredMS, old = time.Now().UnixMilli(), &last
		}
		return replaceWith(one.record)(old)
	})
	if one.err = err; err == nil {
		one.entry, one.listedBy = written, h.session
	}
}

// keepLocked adds a holding, in place of the one with its id.
func (h *holdings) keepLocked(one *holding) {
	service, id := one.record.Name, one.record.ID
	if old := h.byService[service][id]; old != nil {
		one.listedBy = old.listedBy
		h.forgetLocked(old)
	}
	if h.byService[service] == nil {
		h.byService[service] = map[string]*holding{}
	}
	h.byService[service][id] = one
	h.memory.Add(one.bytes)
}

func (h *holdings) forgetLocked(one *holding) {
	h.memory.Add(-one.bytes)
	if delete(h.byService[one.record.Name], one.record.ID); len(h.byService[one.record.Name]) == 0 {
		delete(h.byService, one.record.Name)
	}
}
