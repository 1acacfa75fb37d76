package admin

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// watch sends the changes of an item, and of everything below it if wanted, as they are made.
//
// It does not queue changes for its client. It reads them from the change log when the client can take more. Versions
// are pinned only while it waits for the next change. So a slow client costs nothing, and gets an error if changes are
// gone.
func (d handlers) watch(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	q, ok := d.query(w, r)
	if !ok {
		return
	}
	t := changeStream{handlers: d, caller: &caller, query: q, extent: q.subtree, release: func() {}, room: budget.NewPage(r.Context())}
	defer t.room.Release()
	var err error
	if t.only, err = readSelection(r.URL.Query(), &q); err != nil {
		answerBadRequest(w, err)
		return
	}
	if text := newerOf(r); text != "" {
		if t.number, err = strconv.ParseUint(text, 10, 64); err != nil || t.number < 1 {
			answerBadRequest(w, fmt.Errorf("newer %q: want the number of a change", text))
			return
		}
	}
	wake := make(chan struct{}, 1) // A token says that there may be changes.
	defer d.data.Follow(func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	})()
	defer func() { t.release() }()
	out := newWatchAnswer(w, r)
	defer out.close()
	for {
		changes, code := t.next()
		if code != state.OK {
			out.fail(t.missingChanges(code))
			return
		}
		for i := range changes {
			if q.values && !out.prepare(r.Context(), len(changes[i].Data)) || !out.send(new(wireChange(&changes[i], q.values))) {
				return
			}
		}
		if len(changes) > 0 {
			continue
		}
		t.room.Release()
		out.flush()
		select {
		case <-wake:
		case <-d.draining:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// changeStream reads the end of the change log for one watch.
type changeStream struct {
	handlers

	caller  *command.Caller
	query   query
	extent  state.Subtree
	only    state.ChangeSelection
	number  uint64 // the last change that was read; 0 at the beginning
	release func() // releases the pinned view
	room    *budget.Page
}

// next returns the next changes. If there are none yet, it pins the versions that they will need.
func (t *changeStream) next() (page []state.ItemChange, code state.Code) {
	t.room.Begin()
	t.data.Read(func(v state.View) {
		b := state.Browse(v, t.caller)
		if t.number == 0 {
			var from state.Browser
			if from, code = t.query.browse(v, t.caller); code != state.OK {
				return
			}
			t.number = from.Seq()
		}
		t.number, code = b.ChangesAfter(t.extent, t.number, func(p *state.ItemChange) bool {
			if t.only.Has(&t.extent, p) {
				page = append(page, *p)
				t.room.Add(bytesOf(&p.Item))
			}
			return !t.room.IsFull()
		})
		t.release()
		if t.release = func() {}; len(page) == 0 && code == state.OK {
			t.release = t.data.PinView(t.number, nil)
		}
	})
	return page, code
}

// missingChanges returns the problem when changes are missing.
func (t *changeStream) missingChanges(code state.Code) (status int, p Problem) {
	status, p = unreadable(code, t.query.name)
	switch {
	case code == state.AmbiguousTime:
		p = t.ambiguous(&t.query.moment).problem
	case code == state.Compacted && t.number == 0: // The watch could not begin where the request wants.
		t.data.Read(func(v state.View) { p.Error = historyStart(state.Browse(v, t.caller), t.query.name) })
	case code == state.Compacted:
		p.Error = fmt.Sprintf("changes of %v are missing: the history does not reach back to where this watch was", t.query.name)
	}
	return status, p
}
