package admin

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// ForeignHistory is the history of a Foreign, which knows revisions and no times.
type ForeignHistory interface {
	// ID returns the api.HistoryID, which is known after the first read.
	ID() string
	// Revision returns the newest revision.
	Revision(ctx context.Context) (int64, error)
	// Changes calls fn for the changes of a subtree before a revision, newest first, until fn returns false. A revision
	// of 0 stands for all changes.
	Changes(ctx context.Context, what state.Subtree, before int64, fn func(*state.ItemChange) bool) error
}

// HistoryID returns the api.HistoryID; empty at a ZooKeeper.
func (f Foreign) HistoryID() string {
	if f.History == nil {
		return ""
	}
	return f.History.ID()
}

type ownersKey struct{}

// WantsOwners reports whether a request for Changes needs HadOwner, which costs an etcd a read for each change.
func WantsOwners(ctx context.Context) bool { return ctx.Value(ownersKey{}) == true }

// revisionOf returns the revision of a moment; 0 for now. The numbers of changes are those of their revisions.
func (f Foreign) revisionOf(m moment) (int64, error) {
	switch {
	case m == moment{}:
		return 0, nil
	case f.History == nil:
		return 0, ErrNoHistory
	case m.at != 0:
		return 0, errNoTimes
	case m.before > 1:
		return int64(m.before) - 1, nil
	case m.before == 1:
		return 0, Refuse(http.StatusGone, "compacted", "there was nothing before the first change")
	}
	return m.rev, nil
}

// errNoTimes refuses a request about a time or an author.
var errNoTimes = Refuse(http.StatusNotImplemented, "no-history",
	"this server does not know when its data were written, nor by whom: "+
		"name a revision with --rev, or let an okapi follow it, which does not change it, and ask that one (see okapi follow --help)")

// itemsAt are the items of a subtree at a revision.
type itemsAt struct {
	what     state.Subtree
	revision int64 // 0 for now
}

// readItems calls fn for the items, in byte order, until fn returns false.
func (f Foreign) readItems(ctx context.Context, from itemsAt, fn func(*state.Item) bool) error {
	if from.what.Deep {
		return f.Items(ctx, Walk{Scope: state.Scope{Node: from.what.Node, Below: from.what.Name, Self: true}, Want: WantAll, Revision: from.revision}, fn)
	}
	it, err := f.Item(ctx, api.NameOf(from.what.Name, from.what.Node), from.revision)
	if err == nil {
		fn(&it)
	}
	return err
}

// readPairs calls fn for the items of a and b in byte order, until fn returns false. Items with the same name come
// together, and otherwise one of them is nil. rename returns the name that an item of a would have in b.
func (f Foreign) readPairs(ctx context.Context, a, b itemsAt, rename func(string) string, fn func(a, b *state.Item) bool) error {
	var failed error
	pull := func(from itemsAt) (next func() *state.Item, stop func()) {
		read, stop := iter.Pull(func(yield func(*state.Item) bool) {
			if err := f.readItems(ctx, from, yield); !IsAbsent(err) {
				failed = cmp.Or(failed, err)
			}
		})
		return func() *state.Item {
			it, _ := read()
			return it
		}, stop
	}
	nextA, stopA := pull(a)
	defer stopA()
	nextB, stopB := pull(b)
	defer stopB()
	for itemA, itemB := nextA(), nextB(); failed == nil && (itemA != nil || itemB != nil); {
		firstA, firstB := itemA, itemB
		if itemA != nil && itemB != nil {
			switch order := strings.Compare(rename(itemA.Name), itemB.Name); {
			case order < 0:
				firstB = nil
			case order > 0:
				firstA = nil
			}
		}
		if !fn(firstA, firstB) {
			return nil
		}
		if firstA != nil {
			itemA = nextA()
		}
		if firstB != nil {
			itemB = nextB()
		}
	}
	return failed
}

// sameName is the rename of readPairs for items of the same subtree.
func sameName(name string) string { return name }

// sameContent reports whether two items have the same value and access list.
func sameContent(a, b *state.Item) bool {
	return bytes.Equal(a.Data, b.Data) && slices.Equal(a.ACL, b.ACL)
}

// diff lists the items that differ between two revisions.
func (h foreignHandlers) diff(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	var q query
	var moments [2]moment
	err := q.read(r.URL.Query())
	if err == nil {
		moments, err = twoMoments(r.URL.Query())
	}
	if err != nil {
		answerBadRequest(w, err)
		return
	}
	out, both := newLines(w), [2]itemsAt{}
	for i := range both {
		both[i].what = q.subtree
		if err == nil {
			both[i].revision, err = h.revisionOf(moments[i])
		}
	}
	if err == nil {
		err = h.readPairs(r.Context(), both[0], both[1], sameName, func(was, is *state.Item) bool {
			if was != nil && is != nil && sameContent(was, is) && was.Owner == is.Owner {
				return true
			}
			one := wireDifference(&state.Difference{Was: was, Is: is}, q.needsValues())
			q.decodeItems(one.Was, one.Is)
			return out.send(&one)
		})
	}
	out.failForeign(err)
}

// log lists the changes of an item, and of everything below it if wanted, newest first.
func (h foreignHandlers) log(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	var q query
	err := q.read(r.URL.Query())
	older := int64(0)
	if text := r.URL.Query().Get("older"); text != "" && err == nil {
		older, err = strconv.ParseInt(text, 10, 64)
	}
	if q.moment.rev > 0 && (older == 0 || older > q.moment.rev) {
		older = q.moment.rev + 1 // The number of a change is its revision.
	}
	var only changeFilter
	if err == nil {
		only, err = readChangeFilter(r.URL.Query(), &q)
	}
	if err != nil {
		answerBadRequest(w, err)
		return
	}
	out, left := newLines(w), q.limit
	switch err = ErrNoHistory; {
	case h.History == nil:
	case r.URL.Query().Has("per_parent"):
		err = Refuse(http.StatusNotImplemented, api.CodeNotOkapi, "only an okapi server can limit the changes for each parent")
	case only != changeFilter{selection: only.selection}:
		err = errNoTimes
	default:
		ctx := context.WithValue(r.Context(), ownersKey{}, only.selection.SkipEphemeral)
		err = h.History.Changes(ctx, q.subtree, older, func(c *state.ItemChange) bool {
			if !only.selection.Has(&q.subtree, c) {
				return true
			}
			left--
			one := wireChange(c, q.needsValues())
			q.decodeItems(nil, one.Item)
			return out.send(&one) && left > 0
		})
	}
	if err == nil && left == q.limit && older == 0 && only == (changeFilter{}) {
		err = Unreadable(state.KeyNotFound, q.name)
	}
	out.failForeign(err)
}
