package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// foreignHandlers serve the requests for a Foreign.
type foreignHandlers struct{ Foreign }

// NewForeign returns the handler of the paths under /okapi/v1/ for a server without this API. It is for one user in
// the same process.
func NewForeign(f Foreign) http.Handler {
	mux, h, items := http.NewServeMux(), foreignHandlers{f}, itemHandlers{foreignItems{f}}
	jobs := &foreignJobs{Foreign: f}
	for route, handle := range map[string]serve{
		"GET item":     items.item,
		"GET items":    h.items,
		"GET usage":    items.usage,
		"GET grep":     items.grep,
		"GET search":   items.search,
		"GET watch":    h.watch,
		"GET locks":    h.locks,
		"POST edit":    h.edit,
		"GET log":      h.log,
		"GET diff":     h.diff,
		"POST remove":  jobs.handler(job.Remove),
		"POST copy":    jobs.handler(job.Copy),
		"POST move":    jobs.handler(job.Move),
		"POST restore": jobs.handler(job.Restore),
		"POST stop":    jobs.running.stop,
		"GET sessions": h.sessions,
		"GET leases":   h.leases,
		"GET services": h.services,
		"GET members":  func(w http.ResponseWriter, r *http.Request, _ command.Caller) { answerForeign(w, r, f.Members) },
		"GET status": func(w http.ResponseWriter, r *http.Request, _ command.Caller) {
			answerForeign(w, r, func(ctx context.Context) (api.Status, error) { return f.Status(ctx, r.Host) })
		},
		"GET caller": func(w http.ResponseWriter, _ *http.Request, _ command.Caller) {
			answer(w, http.StatusOK, api.Caller{Manages: true, Monitors: true})
		},
		"POST findings": findingsOf(true),
		"GET traffic":   h.traffic,
		"GET rates":     ratesOf(nil),
		"GET timeline":  timelineHandlers{}.read,
		"GET snapshot":  h.backup,
	} {
		mux.HandleFunc(strings.Replace(route, " ", " /okapi/v1/", 1), func(w http.ResponseWriter, r *http.Request) {
			if isStale(r) {
				r = r.WithContext(context.WithValue(r.Context(), staleKey{}, true))
			}
			handle(w, r, command.Caller{})
		})
	}
	mux.HandleFunc("/v3/", func(w http.ResponseWriter, _ *http.Request) { // An etcd gets these requests itself.
		answer(w, http.StatusNotImplemented, Problem{Code: api.CodeNotOkapi, Error: "this works with an okapi or an etcd, and not with a ZooKeeper"})
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusNotImplemented, Problem{
			Code:  api.CodeNotOkapi,
			Error: "only an okapi server can do this: use the tools of this server, such as etcdctl or zkCli.sh",
		})
	})
	return mux
}

// answerForeign answers with one value that a Foreign returns.
func answerForeign[T any](w http.ResponseWriter, r *http.Request, get func(context.Context) (T, error)) {
	value, err := get(r.Context())
	if refused := foreignProblem(err); refused != nil {
		answer(w, refused.status, refused.problem)
		return
	}
	answer(w, http.StatusOK, value)
}

// items lists items. An etcd, which has a history without times, cannot find those that were changed lately.
func (h foreignHandlers) items(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	if h.History != nil && r.URL.Query().Has("changed_within") {
		newLines(w).failForeign(errNoTimes)
		return
	}
	itemHandlers{foreignItems(h)}.items(w, r, caller)
}

func (h foreignHandlers) edit(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	var e api.Edit
	if !decodeUpTo(w, r, 1<<30, &e) {
		return
	}
	answerForeign(w, r, func(ctx context.Context) (api.EditResult, error) {
		done, _, err := foreignServer(h).Edit(ctx, &e)
		return done, err
	})
}

// errNoOwners refuses a watch with ephemeral=false at a plain ZooKeeper.
var errNoOwners = Refuse(http.StatusNotImplemented, "unimplemented",
	"a ZooKeeper does not say whether a deleted znode was ephemeral: watch without ephemeral=false")

func (h foreignHandlers) watch(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	var q query
	var only state.ChangeSelection
	err := q.read(r.URL.Query())
	if err == nil {
		only, err = readSelection(r.URL.Query(), &q)
	}
	if err != nil {
		answerBadRequest(w, err)
		return
	}
	newer, _ := strconv.ParseInt(newerOf(r), 10, 64) // It is the number of an earlier answer, or missing.
	out := newWatchAnswer(w, r)
	defer out.close()
	revision, err := h.revisionOf(q.moment)
	if only.SkipEphemeral && h.History == nil {
		err = errNoOwners
	}
	if err == nil {
		err = h.Watch(r.Context(), q.subtree, max(revision, newer), out.flush, func(c *state.ItemChange) bool {
			if !only.Has(&q.subtree, c) {
				return true
			}
			defer out.flush()
			return out.send(new(wireChange(c, q.values)))
		})
	}
	if refused := foreignProblem(err); refused != nil && r.Context().Err() == nil {
		out.fail(refused.status, refused.problem)
	}
}

// locks lists the locks at and below a name. The server does not tell since when a holder has a lock that it waited
// for.
func (h foreignHandlers) locks(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	within, ok := lockNames(w, r)
	if !ok {
		return
	}
	found, err := h.Owned(r.Context(), within)
	out := newLines(w)
	if out.failForeign(err) {
		return
	}
	items, owned := make(map[api.Name]*state.Item, len(found)), make([]state.Owned, 0, len(found))
	for i := range found {
		items[nameOf(&found[i])] = &found[i]
		owned = append(owned, state.Owned{Owner: found[i].Owner, Name: found[i].Name, Node: found[i].Node})
	}
	from := foreignSource{r.Context(), h.ForeignData}
	locks, err := kubernetesElections(from, within)
	if out.failForeign(err) {
		return
	}
	for _, places := range placesByLock(owned, within) {
		if isBarrier(from, places) {
			continue
		}
		all := make([]contender, 0, len(places))
		for _, p := range places {
			it := items[api.NameOf(p.name, p.node)]
			if it.Create == 0 && it.Stat.Czxid == 0 {
				whole, err := h.Item(r.Context(), nameOf(it), 0)
				if err != nil || whole.Owner != p.owner {
					continue // It has gone, or the user may not read it.
				}
				it = &whole
			}
			all = append(all, contenderAt(p, it))
		}
		if len(all) == 0 {
			continue
		}
		lock := lockWith(all, places)
		for i := range all {
			if all[i].Holds && i < len(lock.Contenders)-1 && all[i].kind != api.Semaphore {
				lock.Contenders[i].Since = time.Time{} // It may have waited.
			}
		}
		locks = append(locks, lock)
	}
	sendLocks(out, locks)
}

// sessions lists the sessions, or the one with an id and its znodes.
func (h foreignHandlers) sessions(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	q, ok := foreignQuery(w, r)
	if !ok {
		return
	}
	server, id := "", q.id
	if q.here {
		server = r.Host
	}
	all, err := h.Sessions(r.Context(), server)
	var owned []state.Item
	if id != 0 && err == nil {
		owned, err = h.Owned(r.Context(), &api.Name{Path: "/"})
	}
	out, found := newLines(w), false
	if out.failForeign(err) {
		return
	}
	for i := range all {
		if id != 0 && all[i].ID != sessionID(id) {
			continue
		}
		if all[i].Nodes, found = firstNames(all[i].Nodes, q.names), true; id != 0 {
			all[i].Nodes = namesOwnedBy(owned, id)
		}
		if !out.send(&all[i]) {
			return
		}
	}
	if id != 0 && !found {
		answer(w, http.StatusNotFound, leaseNotFound("session", id))
	}
}

// leases lists the leases, or the one with an id and its keys.
func (h foreignHandlers) leases(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	q, ok := foreignQuery(w, r)
	if !ok {
		return
	}
	id := q.id
	all, err := h.Leases(r.Context(), id)
	out := newLines(w)
	if out.failForeign(err) {
		return
	}
	if id != 0 && len(all) == 0 {
		answer(w, http.StatusNotFound, leaseNotFound("lease", id))
	}
	for i := range all {
		if id == 0 {
			all[i].Names = firstNames(all[i].Names, q.names)
		}
		if !out.send(&all[i]) {
			return
		}
	}
}

// foreignQuery reads the parameters of a request for sessions or leases. It returns false if it has answered the
// request with an error.
func foreignQuery(w http.ResponseWriter, r *http.Request) (q leaseQuery, ok bool) {
	if err := q.read(r.URL.Query()); err != nil {
		answerBadRequest(w, err)
		return q, false
	}
	return q, true
}

// firstNames sorts names, and returns the first n.
func firstNames(names []api.Name, n int) []api.Name {
	slices.SortFunc(names, compareOwned)
	return names[:min(n, len(names))]
}

// namesOwnedBy returns the names of the items that end with a session.
func namesOwnedBy(all []state.Item, id int64) (names []api.Name) {
	for i := range all {
		if all[i].Owner == id {
			names = append(names, nameOf(&all[i]))
		}
	}
	slices.SortFunc(names, func(a, b api.Name) int { return strings.Compare(a.Path, b.Path) })
	return names
}

func (h foreignHandlers) traffic(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	length, err := time.ParseDuration(r.URL.Query().Get("for"))
	if err != nil || length <= 0 || length > time.Minute {
		answerBadRequest(w, errors.New("for: want a time span of up to 1m"))
		return
	}
	answerForeign(w, r, func(ctx context.Context) (api.Traffic, error) { return h.Traffic(ctx, r.Host, length) })
}
