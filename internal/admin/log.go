package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// log lists the changes of an item, and of everything below it if wanted, newest first.
func (d handlers) log(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	q, ok := d.query(w, r)
	if !ok {
		return
	}
	l := logRun{handlers: d, query: q, reach: reach{caller: &caller, subtree: q.subtree, isOneName: !q.subtree.Deep}, out: newLines(w)}
	if err := l.read(r.URL.Query()); err != nil {
		answerBadRequest(w, err)
		return
	}
	note, refused := l.run(r.Context())
	nothing := l.sent == 0 && !q.subtree.Deep && l.older == 0 && l.only == (changeFilter{})
	if refused == nil && nothing && note.Code != api.SearchEnded {
		code := state.KeyNotFound
		if q.subtree.Node {
			code = state.NoNode
		}
		if refused = d.refused(code, &q, &caller); note.Error != "" {
			refused.problem.Error += "; " + note.Error
		}
	}
	switch {
	case refused != nil:
		l.out.fail(refused.status, refused.problem)
	case note.Error != "":
		l.out.send(note)
	}
}

// logRun is one request for a log.
type logRun struct {
	handlers
	query query
	reach reach
	out   *lines

	only     changeFilter
	parents  parentLimit
	older    uint64
	commands uint64 // the most to list; 0 for all
	search   string // how far: api.SearchMemory, api.SearchAll or empty
	tellsEnd bool   // a last line says if the history ends before the list does

	// state is the one that is being listed; nil for the present one. The changes between after and before are still
	// to be listed.
	state         *pastState
	after, before uint64
	// noTimeJumps is set when the time of a znode has led to the wrong state.
	noTimeJumps    bool
	excerptCount   int
	releaseExcerpt func()

	sent         int
	sentCommands uint64
	lastCommand  uint64
	full         bool // nothing more is wanted
}

// read reads the parameters that only a log has.
func (l *logRun) read(values url.Values) (err error) {
	for _, n := range []struct {
		name, want string
		into       *uint64
	}{{"older", "the number of a change", &l.older}, {"commands", "a number above 0", &l.commands}, {"per_parent", "a number above 0", &l.parents.most}} {
		if text := values.Get(n.name); text != "" {
			if *n.into, err = strconv.ParseUint(text, 10, 64); err != nil || *n.into < 1 {
				return fmt.Errorf("%s %q: want %s", n.name, text, n.want)
			}
		}
	}
	l.search, l.tellsEnd = values.Get("search"), values.Get("end") == "true"
	if !slices.Contains([]string{"", api.SearchMemory, api.SearchAll}, l.search) {
		return fmt.Errorf("search %q: want %s or %s", l.search, api.SearchMemory, api.SearchAll)
	}
	if l.only, err = readChangeFilter(values, &l.query); l.only.since > 0 && l.search == "" {
		l.search = api.SearchAll
	}
	l.only.revision = l.query.moment.rev
	return err
}

// list sends the changes that the present state of the run has above the number that from returns. The store is not
// locked while they are sent, and its history is not pinned: what it forgets meanwhile is left to an older state.
func (l *logRun) list(ctx context.Context, from func(b state.Browser) uint64) (e edge, code state.Code) {
	gone := func() bool { return ctx.Err() != nil }
	searched := l.before // The changes from this one on need no second look, although none of them may have been listed.
	room := budget.NewPage(ctx)
	defer room.Release()
	for {
		var page []state.ItemChange
		hasRoom := func() bool { return len(page) < l.query.limit && !room.IsFull() }
		room.Begin()
		l.data.Read(func(v state.View) {
			b := l.state.of(state.Browse(v, l.reach.caller))
			t := state.ChangeQuery{Subtree: l.query.subtree, Before: min(l.before, searched), After: max(l.after, from(b)), Only: l.only.selection, Stop: gone}
			e = l.edgeOf(b)
			code = b.Changes(t, func(p *state.ItemChange) bool {
				if l.before = p.Seq; l.only.has(p) && l.parents.take(p.Name) {
					page = append(page, *p)
					room.Add(bytesOf(&p.Item))
				}
				return hasRoom()
			})
			// The member may have run during the walk.
			e.moved = b.LastForgotten(t.Node) != e.floor
			if t.Deep && hasRoom() {
				searched = b.LastForgotten(t.Node) + 1
			}
		})
		if l.full = gone(); l.full || code != state.OK {
			return e, code
		}
		for i := range page {
			if l.send(ctx, &page[i]); l.full {
				return e, state.OK
			}
		}
		if hasRoom() && !e.moved {
			l.full = l.commands > 0 && l.sentCommands == l.commands // No command goes on in an older state.
			return e, state.OK
		}
	}
}

// send sends a change, unless its command would exceed the limit l.commands.
func (l *logRun) send(ctx context.Context, p *state.ItemChange) {
	if l.sent == 0 || p.Command != l.lastCommand {
		l.sentCommands++
	}
	if l.commands > 0 && l.sentCommands > l.commands {
		l.full = true
		return
	}
	l.sent, l.lastCommand = l.sent+1, p.Command
	if l.full = l.query.needsValues() && !l.out.prepare(ctx, &p.Item); l.full {
		return
	}
	c := new(wireChange(p, l.query.needsValues()))
	l.query.decodeItems(nil, c.Item)
	l.full = !l.out.send(c) || l.sent == l.query.limit
}

// wireChange converts a change to JSON's type.
func wireChange(p *state.ItemChange, values bool) api.Change {
	out := api.Change{
		Number:    p.Seq,
		Name:      api.NameOf(p.Name, p.Node),
		Revision:  p.Revision,
		Time:      api.Stamp(p.ChangedMS),
		By:        wireAuthor(p.By),
		Command:   p.Command,
		Ephemeral: p.IsEphemeral(),
	}
	switch p.Kind {
	case state.Removed:
		out.What = api.Delete
		return out
	case state.Created:
		out.What = api.Create
	case state.AccessChanged:
		out.What = api.Access
	default:
		out.What = api.Set
	}
	it := wireItem(&p.Item, values)
	out.Item = &it
	return out
}

// wireAuthor returns the author of a change as people see it. The history has the name okapi for three authors: okapi
// itself, commands at the socket in the data directory, and an etcd user of that name at a unix socket, where callers
// have no address. Nothing else tells the three apart, so the text names them all.
func wireAuthor(by string) string {
	if by == "okapi" {
		return "okapi or a local user"
	}
	return by
}
