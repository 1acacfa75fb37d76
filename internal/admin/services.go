package admin

import (
	"net/http"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// persistentEntriesMax is how many items without a session or lease one request reads in each well-known folder.
const persistentEntriesMax = 10_000

// kubernetesEvents have leases, and there are many. They are no entries, so they are not read.
const kubernetesEvents = "/registry/events/"

// services lists the services at and below a name, or all services. It reads the items with a session or lease, and a
// limited number of others. So its cost does not depend on the size of the store.
func (h leaseHandlers) services(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	within, ok := lockNames(w, r)
	if !ok || !h.caughtUp(w, r) {
		return
	}
	out, search := newLines(w), serviceSearch{from: memberItems{h.data, &caller}, within: within}
	var owned []state.Owned
	h.data.Read(func(v state.View) { owned = v.AllOwned() })
	for _, one := range owned {
		if r.Context().Err() != nil || out.failForeign(search.readOwned(ownedName(one.Name, one.Node))) {
			return
		}
	}
	search.answer(out)
}

// services lists the services of a ZooKeeper or an etcd.
func (h foreignHandlers) services(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	within, ok := lockNames(w, r)
	if !ok {
		return
	}
	out, search := newLines(w), serviceSearch{from: foreignSource{r.Context(), h.ForeignData}, within: within}
	owned, err := h.Owned(r.Context(), within)
	for i := 0; i < len(owned) && err == nil; i++ {
		if it := &owned[i]; it.Create == 0 && it.Stat.Czxid == 0 {
			err = search.readOwned(nameOf(it))
		} else {
			search.add(it)
		}
	}
	if !out.failForeign(err) {
		search.answer(out)
	}
}

// serviceSearch collects the items that may be entries of services.
type serviceSearch struct {
	from    itemSource
	within  *api.Name // nil for all
	entries []services.Entry
	// partial are the folders with more than persistentEntriesMax items.
	partial []api.Name
}

// readOwned reads and adds an item that has a session or lease. It leaves out one that has lost it in the meantime.
func (s *serviceSearch) readOwned(name api.Name) error {
	if s.within != nil && !isWithin(name, *s.within) || strings.HasPrefix(name.Key, kubernetesEvents) {
		return nil
	}
	it, found, err := s.from.item(name)
	if found && it.Owner != 0 {
		s.add(&it)
	}
	return err
}

func (s *serviceSearch) add(it *state.Item) {
	s.entries = append(s.entries, entryOf(it))
}

func entryOf(it *state.Item) services.Entry {
	return services.Entry{Name: nameOf(it), Value: it.Data, Owner: it.Owner, Since: stamp(it.CreatedMS), Seq: it.Seq}
}

// answer reads what is missing after the items with a session or lease, and sends the services.
func (s *serviceSearch) answer(out *lines) {
	if out.failForeign(s.readRest()) {
		return
	}
	for _, one := range services.Find(s.entries) {
		one.Partial = isWithinAny(one.At, s.partial)
		if !out.send(&one) {
			return
		}
	}
}

func isWithinAny(name api.Name, folders []api.Name) bool {
	return slices.ContainsFunc(folders, func(folder api.Name) bool { return isWithin(name, folder) })
}

// readRest reads what is missing after the items with a session or lease.
func (s *serviceSearch) readRest() error {
	for _, folder := range services.PersistentFolders() {
		if err := s.readPersistent(folder); err != nil {
			return err
		}
	}
	return s.readCompanions()
}

// readPersistent adds the items of a folder that have no session or lease.
func (s *serviceSearch) readPersistent(folder services.Folder) error {
	scope, ok := s.scopeOf(folder)
	if !ok {
		return nil
	}
	left := persistentEntriesMax
	return s.from.walk(scope, func(it *state.Item) bool {
		switch {
		case !strings.HasPrefix(it.Name, scope.From):
			return false
		case it.Owner != 0:
			return true
		case left == 0:
			s.partial = append(s.partial, folder.Name)
			return false
		}
		if left--; !it.Denied {
			s.add(it)
		}
		return true
	})
}

// scopeOf returns the part of a folder that the request is for. For keys, its From is the prefix of all of them. ok is
// false if there is no such part.
func (s *serviceSearch) scopeOf(folder services.Folder) (_ state.Scope, ok bool) {
	if !folder.Name.Node() {
		prefix, ok := commonPrefix(folder.Name.Key, s.within)
		return state.Scope{Below: folder.Name.Key, From: prefix, Depth: folder.Depth}, ok
	}
	top := folder.Name
	if s.within != nil && !isWithin(top, *s.within) {
		top = *s.within
	}
	return state.Scope{Node: true, Below: top.Path, Self: true, Depth: folder.Depth}, isWithin(top, folder.Name)
}

func (s *serviceSearch) readCompanions() error {
	for i := range s.entries {
		name, has := services.CompanionOf(s.entries[i].Name)
		if !has {
			continue
		}
		it, _, err := s.from.item(name)
		if err != nil {
			return err
		}
		s.entries[i].Companion = it.Data
	}
	return nil
}
