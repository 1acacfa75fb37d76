package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Connection is the connection of a session's client.
type Connection = api.Connection

// Leases has data about sessions and leases that are not in the state.
type Leases interface {
	// Connections returns the connections of this member's ZooKeeper clients, by session.
	Connections() map[int64]Connection
	// TimesLeft asks the leader how many ms sessions and leases have left, at least. The result is -1 for one that does
	// not exist.
	TimesLeft(ctx context.Context, ids []int64) ([]int64, error)
	// KeepAlive renews sessions and leases. It returns when the leader has confirmed that each has its whole TTL,
	// counted from the call. The result is false for one that does not exist. The error is command.Denied if the caller
	// may not renew one of them.
	KeepAlive(ctx context.Context, caller command.Caller, ids []int64) ([]bool, error)
	// TryGrant submits a grant without waiting. Unless it returns an error, done gets the outcome once, and must not
	// block. With command.Overloaded, the grant needs Data.Propose.
	TryGrant(ctx context.Context, caller command.Caller, grant *command.LeaseGrant, done func(state.Result, error)) error
	// Subscribe calls fn for each command that is applied, and at the end of each entry, until cancel is called. fn
	// must not block.
	Subscribe(fn func(state.Publication)) (cancel func())
}

// leaseHandlers serve the requests about sessions, leases, locks and services.
type leaseHandlers struct {
	handlers
	Leases
}

func (h leaseHandlers) serve(mux *http.ServeMux) {
	h.handle(mux, "GET leases", h.leases)
	h.handle(mux, "GET locks", h.locks)
	h.handle(mux, "GET services", h.services)
	h.handle(mux, "GET services/{name}", h.instances)
	h.handle(mux, "PUT services/{name}/instances/{id}", h.register)
	h.handle(mux, "DELETE services/{name}/instances/{id}", h.deregister)
	h.handle(mux, "POST lock", h.queue)
}

// leaseQuery has the parameters of a request for sessions or leases.
type leaseQuery struct {
	id int64 // 0 for all
	// here selects only the clients of this member.
	here bool
	// names is how many names of its items each line of a list has.
	names int
}

// ownedNamesMax limits leaseQuery.names.
const ownedNamesMax = 10

// parseLeaseQuery reads the parameters of a request, and waits until the member has everything that was acknowledged
// before. It returns false if it has answered the request with an error.
func (h leaseHandlers) parseLeaseQuery(w http.ResponseWriter, r *http.Request) (o leaseQuery, ok bool) {
	if err := o.read(r.URL.Query()); err != nil {
		answerBadRequest(w, err)
		return o, false
	}
	return o, h.caughtUp(w, r)
}

func (o *leaseQuery) read(values url.Values) (err error) {
	o.here = values.Get("here") == "true"
	if text := values.Get("names"); text != "" {
		if o.names, err = strconv.Atoi(text); err != nil || o.names < 0 || o.names > ownedNamesMax {
			return fmt.Errorf("names %q: want a number up to %d", text, ownedNamesMax)
		}
	}
	if text := values.Get("id"); text != "" {
		o.id, err = parseLeaseID(text)
	}
	return err
}

// parseLeaseID parses the id of a session or lease: hexadecimal, with or without 0x.
func parseLeaseID(text string) (int64, error) {
	id, err := strconv.ParseUint(strings.TrimPrefix(text, "0x"), 16, 64)
	if err != nil || id == 0 {
		return 0, fmt.Errorf("id %q: want hexadecimal digits, as the list has them", text)
	}
	return int64(id), nil
}

// find returns the requested sessions, or the requested leases, ordered by id.
func (h leaseHandlers) find(o leaseQuery, sessions bool) (all []state.Lease) {
	h.data.Read(func(v state.View) {
		if o.id == 0 {
			all = v.ListLeases()
		} else if one, found := v.Lease(o.id); found {
			all = append(all, one)
		}
	})
	all = slices.DeleteFunc(all, func(one state.Lease) bool { return one.Session != sessions })
	slices.SortFunc(all, func(a, b state.Lease) int { return cmp.Compare(uint64(a.ID), uint64(b.ID)) })
	return slices.CompactFunc(all, func(a, b state.Lease) bool { return a.ID == b.ID })
}

// sessions lists the sessions of ZooKeeper clients.
func (h leaseHandlers) sessions(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	o, ok := h.parseLeaseQuery(w, r)
	if !ok {
		return
	}
	all, connections, out := h.find(o, true), h.Leases.Connections(), newLines(w)
	if o.id != 0 && len(all) == 0 {
		answer(w, http.StatusNotFound, leaseNotFound("session", o.id))
		return
	}
	var left []int64
	timed := false // Only a followed ZooKeeper knows when it has heard of its sessions.
	h.data.Read(func(v state.View) { timed = v.ExpiresHere(true) })
	if timed && !o.here && !isStale(r) {
		left = h.timesLeft(r.Context(), all)
	}
	for i := range all {
		one := api.Session{ID: sessionID(all[i].ID), TimeoutMS: all[i].TTLMS, Ephemerals: all[i].Ephemerals}
		if left != nil && left[i] < 0 {
			continue // The session has ended in the meantime.
		} else if left != nil {
			one.HeardMS = new(max(0, one.TimeoutMS-left[i]))
		}
		if c, here := connections[all[i].ID]; here {
			one.Connection = &c
		} else if o.here {
			continue
		}
		if o.id != 0 {
			one.Nodes = h.ownedBy(o.id, &caller)
		} else if o.names > 0 && one.Ephemerals > 0 {
			one.Nodes = h.firstOwnedBy(all[i].ID, &caller, o.names)
		}
		if !out.send(&one) {
			return
		}
	}
}

// sessionID writes the id of a session in the form of ZooKeeper's tools.
func sessionID(id int64) string { return "0x" + strconv.FormatUint(uint64(id), 16) }

// ownedBy returns the names of the items of a session or lease, as far as the caller may read them.
func (h leaseHandlers) ownedBy(id int64, caller *command.Caller) (names []api.Name) {
	h.data.Read(func(v state.View) {
		b := state.Browse(v, caller)
		for _, one := range v.OwnedBy(id) {
			if _, code := b.Item(one.Name, one.Node); code == state.OK {
				names = append(names, api.NameOf(one.Name, one.Node))
			}
		}
	})
	slices.SortFunc(names, compareOwned)
	return names
}

// firstOwnedBy returns the first n names of ownedBy. It takes one pass over the items of this session or lease, and
// checks the rights only for names that are among the first so far.
func (h leaseHandlers) firstOwnedBy(id int64, caller *command.Caller, n int) (names []api.Name) {
	var all []state.Owned
	h.data.Read(func(v state.View) { all = v.OwnedBy(id) })
	for page := range slices.Chunk(all, pageItems) {
		h.data.Read(func(v state.View) {
			for _, one := range page {
				name := api.NameOf(one.Name, one.Node)
				at, known := slices.BinarySearchFunc(names, name, compareOwned)
				if at == n || known {
					continue
				}
				if _, code := state.Browse(v, caller).Item(one.Name, one.Node); code == state.OK {
					names = slices.Insert(names[:min(len(names), n-1)], at, name)
				}
			}
		})
	}
	return names
}

// compareOwned puts znodes before keys.
func compareOwned(a, b api.Name) int {
	return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Path, b.Path))
}
