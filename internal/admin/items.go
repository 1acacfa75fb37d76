package admin

import (
	"context"
	"net/http"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// Data is the state of the member, and how to change it.
type Data interface {
	// Read calls fn with the newest view. fn must not block. During long walks, the member applies entries.
	Read(fn func(v state.View))
	// PinView keeps the versions of a view until release is called. Call it while reading that view.
	//
	// When much has changed since, stop is called. If it returns true, the reader has stopped, and the pin ends. If
	// stop is nil, only release ends the pin.
	PinView(seq uint64, stop func() bool) (release func())
	// Follow calls wake when something was applied, until cancel is called. wake must not block.
	Follow(wake func()) (cancel func())
	// ReadIndex returns when the local state has everything that was acknowledged in the cluster before the call.
	ReadIndex(ctx context.Context) error
	// Propose proposes a command and returns its result. The error says why the outcome is unknown, or that nothing was
	// done.
	Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error)
}

// itemReader reads items for requests: those of the member, or those of another server.
type itemReader interface {
	// caughtUp waits until there is everything that was acknowledged before, unless the request has stale=true. It
	// returns false if it has answered the request with an error.
	caughtUp(w http.ResponseWriter, r *http.Request) bool
	// one returns the item of a query.
	one(ctx context.Context, q *query, caller *command.Caller) (state.Item, *problemError)
	// each calls fn for the items of a query, all from one view if there are views, until it returns false or ctx ends.
	each(ctx context.Context, q *query, caller *command.Caller, fn func(it *state.Item) bool) *problemError
}

// itemHandlers serve the requests that list items.
type itemHandlers struct{ itemReader }

// item answers with one znode or key.
func (h itemHandlers) item(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	q, ok := readQuery(w, r, h.itemReader)
	if !ok {
		return
	}
	allowLongWork(w)
	it, refused := h.one(r.Context(), &q, &caller)
	if refused != nil {
		answer(w, refused.status, refused.problem)
		return
	}
	if err := budget.Prepare(r.Context(), len(it.Data)); err != nil {
		answer(w, http.StatusServiceUnavailable, unread(err))
		return
	}
	one := wireItem(&it, true)
	q.values = true // One item always has its value.
	q.decodeItems(nil, &one)
	answer(w, http.StatusOK, &one)
}

// items lists the items below a znode, or the keys with a prefix.
func (h itemHandlers) items(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	q, ok := readQuery(w, r, h.itemReader)
	if !ok {
		return
	}
	wanted, err := readFilter(r.URL.Query())
	if err != nil {
		answerBadRequest(w, err)
		return
	}
	if q.whole {
		w.Header().Set(api.WholeHeader, "true")
	}
	out, left := newLines(w), q.limit
	q.stop = out.stop
	switch {
	case q.needsValues():
		q.want = WantAll
	case !q.brief || wanted.needsStats():
		q.want = WantStats
	}
	refused := h.each(r.Context(), &q, &caller, func(it *state.Item) bool {
		if !strings.HasPrefix(it.Name, q.prefix) {
			return false // The items after this one are not sent either.
		}
		if wanted.has(it) {
			left--
		} else if !wanted.denied || !it.Denied {
			return true
		}
		one := api.Item{Name: nameOf(it), Kind: kindOf(it), Denied: it.Denied}
		if !q.brief {
			if !out.prepare(r.Context(), it) {
				return false
			}
			one = wireItem(it, q.needsValues())
			q.decodeItems(nil, &one)
		}
		return out.send(&one) && left > 0
	})
	if refused != nil {
		out.fail(refused.status, refused.problem)
	}
}

// one implements itemReader.
func (d handlers) one(ctx context.Context, q *query, caller *command.Caller) (it state.Item, _ *problemError) {
	code, refused := d.atMoments(ctx, reach{
		caller:    caller,
		subtree:   state.Subtree{Name: q.text, Node: q.name.Node()},
		isOneName: true,
	}, func() (code state.Code) {
		d.data.Read(func(v state.View) {
			var b state.Browser
			if b, code = q.browse(v, caller); code == state.OK {
				it, code = b.Item(q.text, q.name.Node())
			}
		})
		return code
	}, &q.moment)
	if refused != nil {
		return it, refused
	}
	return it, d.refused(code, q, caller)
}

// refused returns the error for a code, or nil for OK.
func (d handlers) refused(code state.Code, q *query, caller *command.Caller) *problemError {
	if code == state.OK {
		return nil
	}
	status, p := d.refusal(code, q, caller)
	return &problemError{status, p}
}

// pageItems is how many items are read before fn is called with them.
const pageItems = 1000

// each implements itemReader. The store is not locked during the calls of fn, so fn may block.
//
// A caller that may read only a part gets that part, and then an error. So no copy takes it for the whole.
func (d handlers) each(ctx context.Context, q *query, caller *command.Caller, fn func(it *state.Item) bool) *problemError {
	var readable []api.Name
	d.data.Read(func(v state.View) {
		if b := state.Browse(v, caller); !b.MayWalk(q.scope) {
			readable = readableNames(b, q.scope)
		}
	})
	q.isPartial = len(readable) > 0
	switch refused := d.eachAtMoment(ctx, q, caller, fn); {
	case refused != nil:
		return refused
	case q.isPartial:
		return onlyPart("below %v, you may read only %s", q.name, joinNames(readable))
	case q.hidesTop:
		return onlyPart("you may read only what is below %v, and not %[1]v itself: ask for that permission, or name what is below it", q.name)
	}
	return nil
}

func (d handlers) eachAtMoment(ctx context.Context, q *query, caller *command.Caller, fn func(it *state.Item) bool) *problemError {
	code, below := state.OK, state.Subtree{Name: q.text, Node: q.name.Node(), Deep: true}
	_, refused := d.atMoments(ctx, reach{caller: caller, subtree: below, depth: q.scope.Depth}, func() state.Code {
		if code = d.walk(ctx, q, caller, fn); q.seq > 0 {
			return state.OK // The walk has begun, and cannot be repeated.
		}
		return code
	}, &q.moment)
	if refused != nil {
		return refused
	}
	return d.refused(code, q, caller)
}

func (d handlers) walk(ctx context.Context, q *query, caller *command.Caller, fn func(it *state.Item) bool) state.Code {
	var page []state.Item
	began := d.newestChange()
	room, release := budget.NewPage(ctx), func() {}
	hasRoom := func() bool { return len(page) < min(q.limit, pageItems) && !room.IsFull() }
	defer room.Release()
	defer func() { release() }()
	for scope := q.scope; ctx.Err() == nil; {
		code := state.OK
		page = page[:0]
		room.Begin()
		d.data.Read(func(v state.View) {
			if q.stop != nil && q.stop() {
				code = state.Compacted // The old versions may be gone.
				return
			}
			var b state.Browser
			if b, code = q.browse(v, caller); code != state.OK {
				return
			}
			if q.seq == 0 {
				if q.seq = b.Seq(); q.moment.past == nil {
					release = d.data.PinView(q.seq, q.stop)
				}
			}
			q.hidesTop = q.hidesTop || q.whole && b.HidesTop(scope)
			items := b.Continuing(began).Items
			if q.isPartial {
				items = b.Continuing(began).ReadableItems
			}
			code = items(scope, func(it *state.Item) bool {
				page = append(page, *it)
				room.Add(len(it.Data))
				return hasRoom()
			})
		})
		if code != state.OK {
			return code
		}
		for i := range page {
			if ctx.Err() != nil || !fn(&page[i]) {
				return state.OK
			}
		}
		if hasRoom() {
			break
		}
		if scope.From = page[len(page)-1].NextFrom(); scope.From == "" {
			break
		}
	}
	return state.OK
}
