package admin

import (
	"context"
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// searchTime is how long a log goes on opening older states without finding a change, unless the request wants all.
// Each state takes seconds, and a day may have hundreds.
const searchTime = 10 * time.Second

// The first excerpt of a log has excerptBytes of history, and each next one twice as much. Each begins at the present
// again, so a replay is faster after excerptsMax.
const excerptBytes, excerptsMax = 1 << 20, 5

// edge is where the history of a state begins, and what the item of a log is there.
type edge struct {
	floor uint64 // see Browser.LastForgotten
	moved bool   // the floor has moved while the state was listed
	// reached says that the log has not passed the floor yet. Only then the other fields are set.
	reached bool
	trace   state.Trace
	// created says that the item does not exist at the floor, and that the log has come by its creation.
	created bool
}

// run lists the changes state by state, from the present one back. Each state gives those above its floor, so none
// comes twice. note is a last line that says why the list ends early.
func (l *logRun) run(ctx context.Context) (note Problem, refused *problemError) {
	l.releaseExcerpt = func() {}
	defer func() { l.releaseExcerpt() }()
	all := func(state.Browser) uint64 { return 0 }
	aboveFloor := func(b state.Browser) uint64 { return b.LastForgotten(l.query.subtree.Node) }
	if refused := l.begin(ctx); refused != nil {
		return note, refused
	}
	for sent, lastFound := -1, time.Now(); ; {
		e, code := l.list(ctx, aboveFloor)
		if l.sent > sent {
			sent, lastFound = l.sent, time.Now()
		}
		switch {
		case code != state.OK || l.full || e.floor <= l.after || e.created && l.endsAtCreation():
			return note, l.refused(code, &l.query, l.reach.caller)
		case e.trace.IsCreation && !l.query.subtree.Deep && l.endsAtCreation():
			_, code = l.list(ctx, all)
			return note, l.refused(code, &l.query, l.reach.caller)
		}
		target := l.leave(e)
		switch {
		case target <= l.after:
			return note, nil
		case l.search == "" && time.Since(lastFound) > searchTime:
			return l.searchEnded(), nil
		}
		found, err := l.openOlder(ctx, e, target)
		if err != nil {
			return note, unreadableDisk(err)
		}
		if !found { // The rest is what is in force where the history begins.
			_, code = l.list(ctx, all)
			return l.historyEnds(), l.refused(code, &l.query, l.reach.caller)
		}
	}
}

// begin finds the first state, and the numbers between which changes are wanted.
func (l *logRun) begin(ctx context.Context) *problemError {
	q := &l.query
	code, refused := l.atMoments(ctx, l.reach, func() (code state.Code) {
		l.data.Read(func(v state.View) {
			var b state.Browser
			b, code = q.browse(v, l.reach.caller)
			if l.before = b.Seq() + 1; l.only.since > 0 {
				l.after = state.Browse(v, l.reach.caller).SeqsAtTime(l.only.since*1000 - 1)[0]
			}
		})
		return code
	}, &q.moment)
	if l.older > 0 {
		l.before = min(l.before, l.older)
	}
	if refused == nil {
		refused = l.refused(code, q, l.reach.caller)
	}
	l.state, q.moment.past = q.moment.past, nil
	return refused
}

// edgeOf returns the edge of a state.
func (l *logRun) edgeOf(b state.Browser) edge {
	s := l.query.subtree
	e := edge{floor: b.LastForgotten(s.Node)}
	if e.reached = l.before > e.floor; !e.reached || s.Deep && !s.Node { // Keys need no parent.
		return e
	}
	e.trace = b.Trace(s.Name, s.Node, e.floor)
	e.created = e.trace.Seq == 0 && b.HasChanges(s.Name, s.Node, e.floor, l.before)
	return e
}

// endsAtCreation reports whether the log does without earlier items of the same name. Nothing says in which state they
// are, so it would have to open all.
func (l *logRun) endsAtCreation() bool { return l.search != api.SearchAll && l.only.until == 0 }

// leave notes that all changes above the edge are listed. It returns the number of the change whose state is next.
func (l *logRun) leave(e edge) (target uint64) {
	switch {
	case !e.reached:
		target = l.before // The state of the last line shows whether that was the creation.
	case e.trace.Seq > 0 && !l.query.subtree.Deep:
		l.before, target = e.trace.Seq+1, e.trace.Seq
	default:
		l.before, target = e.floor+1, e.floor
	}
	if l.only.until > 0 && l.past != nil {
		l.data.Read(func(v state.View) {
			target = min(target, state.Browse(v, l.reach.caller).SeqPastTime(l.only.until*1000+999))
		})
	}
	return target
}

// openOlder opens the state with the change target, or an older one if the item has not changed in between. If there is
// none, it chooses the state that goes back furthest.
func (l *logRun) openOlder(ctx context.Context, e edge, target uint64) (found bool, err error) {
	s := l.query.subtree
	if l.past == nil || l.search == api.SearchMemory {
		return false, nil
	}
	if l.out.begun {
		l.out.flush()
	}
	if l.state != nil && l.state.removals != nil {
		l.reach.removals = l.state.removals
		l.reach.removals.AddAll(l.state.view, s)
	}
	l.state = nil // It takes as much memory as the next one.
	if p := l.nextExcerpt(ctx, target); p != nil {
		floor, further := l.floorOf(p.view)
		if l.before = min(l.before, target+1); further {
			l.state = p
		}
		return further && floor < target, nil
	}
	var v state.View
	if e.trace.WrittenMS > 0 && !s.Deep && !l.noTimeJumps && target == e.trace.Seq {
		// A znode gets a version for each child, so the number leads only to the last of those.
		if v, found, err = l.past(ctx, state.Moment{TimeMS: l.notAfterNow(e.trace.WrittenMS)}); err != nil {
			return false, err
		}
		found = found && hasSame(v, s.Name, target, e.trace)
		l.noTimeJumps = !found
	}
	if !found {
		if v, found, err = l.past(ctx, state.Moment{Change: target}); !found || err != nil {
			return false, err
		}
	}
	floor, further := l.floorOf(v)
	if further {
		l.state, err = l.guarded(ctx, &l.reach, v)
	}
	return further && floor < target, err
}

// nextExcerpt returns the excerpt that ends at the change target, or nil. The last one must not be in use any more.
func (l *logRun) nextExcerpt(ctx context.Context, target uint64) *pastState {
	l.releaseExcerpt()
	bytes := excerptBytes << l.excerptCount
	if l.reach.isOneName {
		l.releaseExcerpt, l.reach.isOneName = budget.HoldExcerpt(ctx, int64(bytes))
	}
	p := l.excerpt(ctx, &l.reach, target, bytes)
	if p == nil {
		l.releaseExcerpt()
		return nil
	}
	l.excerptCount++
	l.reach.isOneName = l.excerptCount < excerptsMax
	return p
}

// floorOf returns where the history of a state begins, and whether that is before the history in memory.
func (l *logRun) floorOf(v state.View) (floor uint64, further bool) {
	node := l.query.subtree.Node
	floor = state.Browse(v, nil).LastForgotten(node)
	l.data.Read(func(now state.View) { further = floor < state.Browse(now, nil).LastForgotten(node) })
	return floor, further
}

// notAfterNow returns a time, or that of the present state if it is earlier. A znode from another server may have any.
func (l *logRun) notAfterNow(ms int64) int64 {
	l.data.Read(func(v state.View) { ms = min(ms, v.Time()) })
	return ms
}

// hasSame reports whether a state of the past reaches back behind the version seq of a znode, and has the znode as that
// version has it.
func hasSame(v state.View, path string, seq uint64, t state.Trace) bool {
	b := state.Browse(v, nil)
	return b.LastForgotten(true) < seq && b.Trace(path, true, min(seq, v.Seq())).IsSame(t)
}

// searchEnded returns the last line of a log whose time is up.
func (l *logRun) searchEnded() Problem {
	var since int64
	l.data.Read(func(v state.View) { since = l.state.of(state.Browse(v, l.reach.caller)).Since(l.query.subtree.Node) })
	return Problem{Code: api.SearchEnded, Name: &l.query.name, Error: fmt.Sprintf(
		"changes before %s were not searched, because that takes long: --since says how far back to search, and --limit 0 searches all", timeText(since))}
}

// historyEnds returns the last line of a log that ends with the history, if the request wants one.
func (l *logRun) historyEnds() (note Problem) {
	if !l.tellsEnd || l.full {
		return note
	}
	l.data.Read(func(v state.View) {
		note.Error = historyStart(l.state.of(state.Browse(v, l.reach.caller)), l.query.name)
	})
	return Problem{Code: api.HistoryEnds, Name: &l.query.name, Error: note.Error + l.otherMembers()}
}
