package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Past returns a state that has everything from before a moment until after it. It is for moments that the member does
// not remember. If the disk does not have the moment, it returns the next state that it has, or false. The state does
// not change.
type Past func(ctx context.Context, m state.Moment) (v state.View, found bool, err error)

// Excerpts returns the past of one name, which costs much less than Past: see state.Excerpt. It may not have it.
type Excerpts func(ctx context.Context, q state.ExcerptQuery) (v state.View, found bool)

// pastState is a state from the disk, for one request.
type pastState struct {
	view     state.View
	removals state.Removals
}

// reach is the items that a request may read in a state of the past, and its caller.
type reach struct {
	caller  *command.Caller
	subtree state.Subtree
	depth   int // 0 for all levels
	// isOneName says that the request reads only the item, at one moment, or its changes. An excerpt will do.
	isOneName bool
	// removals are those that were found so far; nil until the first are needed.
	removals state.Removals
}

// of returns the Browser of the state; b itself if there is none.
func (p *pastState) of(b state.Browser) state.Browser {
	if p == nil {
		return b
	}
	return b.Past(p.view, p.removals)
}

// of returns the Browser that has the moment.
func (m moment) of(b state.Browser) state.Browser { return m.past.of(b) }

// atMoments calls try, which reads at moments. As long as it returns Compacted and the disk may have one of them, it
// opens that state and calls try again. The member may forget one moment while the state of another one is opened.
func (d handlers) atMoments(ctx context.Context, r reach, try func() state.Code, moments ...*moment) (state.Code, *problemError) {
	for {
		code := try()
		if code == state.AmbiguousTime {
			return code, d.ambiguous(moments...)
		}
		if code != state.Compacted || d.past == nil {
			return code, nil
		}
		if opened, refused := d.recall(ctx, &r, moments); !opened {
			return code, refused
		}
	}
}

// recall opens the state of the first moment that the member does not remember, and that has no state yet.
func (d handlers) recall(ctx context.Context, r *reach, moments []*moment) (opened bool, _ *problemError) {
	var other *pastState
	for _, m := range moments {
		var at state.Moment
		code, shared := state.OK, false
		d.data.Read(func(v state.View) {
			b := state.Browse(v, r.caller)
			if _, code = m.browse(b, r.subtree.Node); code == state.Compacted && other != nil {
				_, there := moment{rev: m.rev, before: m.before, at: m.at, seq: m.seq, past: other}.browse(b, r.subtree.Node)
				shared = there == state.OK
			}
			at = m.onDisk(v, r.subtree.Node)
		})
		switch {
		case code != state.Compacted:
			other = m.past
			continue
		case m.past != nil: // It is too old for the disk too.
			return false, nil
		case !shared || !at.IsUntil(other.view.Moment()):
			var err error
			if other, err = d.openPast(ctx, r, m, at); other == nil || err != nil {
				return false, unreadableDisk(err)
			}
		}
		if m.past = other; m.at != 0 {
			m.seq = at.Change
		}
		return true, nil
	}
	return false, nil
}

// openPast opens a state with a moment, which is at on the disk. It is nil if there is none.
func (d handlers) openPast(ctx context.Context, r *reach, m *moment, at state.Moment) (*pastState, error) {
	if m.at != 0 {
		if p := d.excerpt(ctx, r, at.Change, 0); p != nil {
			return p, nil
		}
	}
	v, found, err := d.past(ctx, at)
	if !found || err != nil {
		return nil, err
	}
	return d.guarded(ctx, r, v)
}

// excerpt returns the state of a state.ExcerptQuery, or nil.
func (d handlers) excerpt(ctx context.Context, r *reach, seq uint64, historyBytes int) *pastState {
	if !r.isOneName || d.excerpts == nil {
		return nil
	}
	v, found := d.excerpts(ctx, state.ExcerptQuery{Name: r.subtree.Name, Node: r.subtree.Node, Seq: seq, HistoryBytes: historyBytes})
	if !found {
		return nil
	}
	return &pastState{view: v}
}

// onDisk returns what Past is asked for to get the moment. now is the present state.
func (m moment) onDisk(now state.View, node bool) state.Moment {
	switch {
	case m.rev > 0 && node: // Znodes may change until the next revision, without moving it.
		return state.Moment{Revision: min(m.rev+1, now.Revision())}
	case m.at != 0: // A time that is not known is before all states.
		return state.Moment{Change: state.Browse(now, nil).SeqsAtTime(m.at)[0]}
	}
	return state.Moment{Revision: m.rev, Change: cmp.Or(m.before, m.seq)}
}

// guarded returns a state of the past with the access lists that decide about its znodes: see state.Removals.
func (d handlers) guarded(ctx context.Context, r *reach, past state.View) (*pastState, error) {
	p, last := &pastState{view: past}, uint64(0)
	var unknown []state.Life
	d.data.Read(func(v state.View) {
		b := state.Browse(v, r.caller)
		if !r.subtree.Node || !b.NeedsRemovals(past) {
			return
		}
		if r.removals == nil {
			r.removals = state.Removals{}
		}
		p.removals = r.removals
		unknown = p.of(b).Unknown(r.subtree, r.depth)
		last = b.LastForgotten(true)
	})
	// Most are in the next state, such as the rest of a removal of many znodes.
	return p, d.findRemovals(ctx, r.removals, unknown, numbers{past.Seq() + 1, last}, past.Seq()+1)
}

// numbers are the numbers of the changes from first to last.
type numbers struct{ first, last uint64 }

// middle returns the number in the middle.
func (n numbers) middle() uint64 { return (n.first + n.last) / 2 }

// findRemovals finds the removals of znodes among some changes, by bisection. It begins at the state with the change
// probe.
func (d handlers) findRemovals(ctx context.Context, r state.Removals, lives []state.Life, among numbers, probe uint64) error {
	if len(lives) == 0 || among.first > among.last {
		return nil
	}
	v, found, err := d.past(ctx, state.Moment{Change: probe})
	if !found || err != nil {
		return err
	}
	earlier, later := r.Find(v, lives)
	before := numbers{among.first, min(probe-1, state.Browse(v, nil).LastForgotten(true))}
	after := numbers{v.Seq() + 1, among.last}
	if err := d.findRemovals(ctx, r, earlier, before, before.middle()); err != nil {
		return err
	}
	return d.findRemovals(ctx, r, later, after, after.middle())
}

// unreadableDisk returns the problem for an error of Past; nil for none.
func unreadableDisk(err error) *problemError {
	if err == nil {
		return nil
	}
	return &problemError{http.StatusServiceUnavailable, Problem{Code: "unreadable", Error: fmt.Sprintf("the history on the disk cannot be read: %v", err)}}
}

// otherMembers returns what the text about the beginning of the history adds in a cluster of several members.
func (d handlers) otherMembers() string {
	if d.past == nil || len(d.cluster.Describe().Members) < 2 {
		return ""
	}
	return ". Another member may go back further: name it with --endpoints"
}
