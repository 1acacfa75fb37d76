package admin

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// locks lists the locks at and below a name, or all locks. It reads only items with a session or lease, and a limited
// number of Kubernetes' leases. So its cost does not depend on the size of the store.
func (h leaseHandlers) locks(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	within, ok := lockNames(w, r)
	if !ok {
		return
	}
	if !h.caughtUp(w, r) {
		return
	}
	out := newLines(w)
	if out.failForeign(h.requireComplete(within, nil)) {
		return
	}
	var locks []*api.Lock
	var owned []state.Owned
	h.data.Read(func(v state.View) { owned = v.AllOwned() })
	waited := map[api.Name][]queued{}
	all := memberItems{h.data, &command.Caller{Protocol: command.Internal}}
	for _, places := range placesByLock(owned, within) {
		if isBarrier(all, places) {
			continue
		}
		lock, holders := h.lock(places, within, &caller)
		if locks = append(locks, lock); len(holders) > 0 {
			waited[lock.Name] = holders
		}
	}
	if len(waited) > 0 {
		h.findSince(waited)
	}
	elections, _ := kubernetesElections(memberItems{h.data, &caller}, within) // The member's own state always answers.
	if !out.failForeign(h.requireComplete(within, nil)) {
		sendLocks(out, append(locks, elections...))
	}
}

// sendLocks sends the locks that have contenders, sorted by name.
func sendLocks(out *lines, locks []*api.Lock) {
	slices.SortStableFunc(locks, func(a, b *api.Lock) int { return compareNames(a.Name, b.Name) })
	for _, lock := range locks {
		if len(lock.Contenders) > 0 && !out.send(lock) {
			return
		}
	}
}

// lockNames returns the name at and below which locks are listed; nil for all. It returns false if it has answered the
// request with an error.
func lockNames(w http.ResponseWriter, r *http.Request) (within *api.Name, ok bool) {
	text := r.URL.Query().Get("name")
	if text == "" {
		return nil, true
	}
	within = new(api.Name)
	if err := within.UnmarshalText([]byte(text)); err != nil {
		answerBadRequest(w, err)
		return nil, false
	}
	return within, true
}

// placesByLock returns the places of contenders by lock, for all locks at or below a name. If within is nil, it has all
// locks. all are the items with a session or lease.
func placesByLock(all []state.Owned, within *api.Name) (locks [][]lockPlace) {
	found := map[api.Name][]lockPlace{}
	for _, one := range all {
		switch p, ok := placeOf(one); {
		case !ok || within != nil && !p.lock.IsWithin(*within):
		case p.isWholeLock(): // Its holder does not see the contenders below the same name.
			locks = append(locks, []lockPlace{p})
		default:
			found[p.lock] = append(found[p.lock], p)
		}
	}
	for name, places := range found {
		if whole := (api.Name{Path: strings.TrimSuffix(name.Path, curatorQueue)}); whole != name && isSemaphore(found[whole]) {
			for i := range places {
				places[i].lock, places[i].queues = whole, true
			}
			found[whole] = append(found[whole], places...)
			delete(found, name)
		}
	}
	for _, places := range found {
		locks = append(locks, places)
	}
	slices.SortFunc(locks, func(a, b []lockPlace) int {
		return cmp.Or(compareNames(a[0].lock, b[0].lock), cmp.Compare(a[0].name, b[0].name))
	})
	return locks
}

// compareNames puts keys before znodes.
func compareNames(a, b api.Name) int {
	return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Key, b.Key))
}

// isBarrier reports whether znodes that look like a kazoo semaphore's holders are a barrier. The members of kazoo's
// DoubleBarrier have the same names. A full barrier has the child "ready". A semaphore has a znode for its queue, and
// its limit as its value. That value is missing if the znode was there before the semaphore.
func isBarrier(from itemSource, places []lockPlace) bool {
	if slices.ContainsFunc(places, func(p lockPlace) bool { return p.like != api.Kazoo || p.kind != api.Semaphore || p.queues }) {
		return false
	}
	name := places[0].lock
	if _, found, _ := from.item(api.Name{Path: name.Path + "/ready"}); found {
		return true
	}
	parent, found, _ := from.item(name)
	_, hasQueue, err := from.item(api.Name{Path: name.Path + kazooQueue})
	return found && len(parent.Data) == 0 && !hasQueue && err == nil
}

func isSemaphore(places []lockPlace) bool {
	return len(places) > 0 && places[0].like == api.Curator && places[0].kind == api.Semaphore
}

// contender is a holder of a lock, or a client that waits for it: its place, and the contents of its znode or key.
type contender struct {
	lockPlace
	api.Contender
}

// lock describes a lock by the places of its contenders, and returns the holders that may have waited. It leaves out
// places that the caller may not read or list, and places that have gone in the meantime.
func (h leaseHandlers) lock(places []lockPlace, within *api.Name, caller *command.Caller) (*api.Lock, []queued) {
	top := "/"
	if within != nil {
		top = within.Path
	}
	all := make([]contender, 0, len(places))
	h.data.Read(func(v state.View) {
		b := state.Browse(v, caller)
		for _, p := range places {
			if it, code := b.Item(p.name, p.node); code == state.OK && it.Owner == p.owner && (!p.node || b.MayList(top, p.name)) {
				all = append(all, contenderAt(p, &it))
			}
		}
	})
	lock := lockWith(all, places)
	return lock, h.waited(lock, all)
}

// lockWith describes a lock by its contenders, and sorts these. places are all places of the lock.
func lockWith(all []contender, places []lockPlace) *api.Lock {
	decide(all)
	lock := &api.Lock{Name: places[0].lock, Kind: places[0].kind, Library: places[0].like}
	for i := range all {
		if all[i].kind != api.Mutex {
			lock.Kind = all[i].kind
		}
		if all[i].isWholeLock() {
			lock.Library = all[i].like // The value has confirmed it, or not.
		}
		lock.Contenders = append(lock.Contenders, all[i].Contender)
	}
	return lock
}

// decide sorts contenders, and finds out which of them hold the lock.
func decide(all []contender) {
	slices.SortFunc(all, func(a, b contender) int {
		if a.queues != b.queues {
			return strings.Compare(strconv.FormatBool(a.queues), strconv.FormatBool(b.queues)) // false comes first.
		}
		return cmp.Compare(a.number, b.number)
	})
	exclusive := false // set when a contender before this one wants an exclusive lock
	for i := range all {
		c := &all[i]
		c.Shares = c.shares && c.kind == api.ReadWrite
		c.Holds = !c.queues && !exclusive && (i == 0 || c.shares)
		exclusive = exclusive || !c.shares
		if i > 0 && c.queues && !all[i-1].queues && c.like == api.Curator && c.owner == all[i-1].owner {
			// In Curator, the next client has a place among the holders even before the semaphore has room for it.
			all[i-1].Holds = false
		}
	}
}

// whoMax is the longest description of a contender that is shown.
const whoMax = 256

// contenderAt returns the contender at a place. it is its znode or key.
func contenderAt(p lockPlace, it *state.Item) contender {
	sent := wireItem(it, true)
	c := contender{p, api.Contender{Name: sent.Name, Owner: sent.Owner, Since: sent.CreatedAt, Token: it.Stat.Czxid}}
	if !it.Node {
		c.Token, c.number = it.Create, it.Create
	}
	if p.like == api.Consul { // One txn can give the key to the next holder.
		c.Token, c.Since = it.Revision, api.Stamp(it.ChangedMS)
	}
	if sent.Text != nil && len(*sent.Text) <= whoMax {
		c.Label = *sent.Text
	}
	if p.other != nil {
		p.other.describe(&c, it)
	}
	return c
}
