package admin

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// diff lists the items that differ between two moments.
func (d handlers) diff(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	q, ok := d.query(w, r)
	if !ok {
		return
	}
	moments, err := twoMoments(r.URL.Query())
	if err != nil {
		answerBadRequest(w, err)
		return
	}
	c := comparison{extent: q.subtree, values: q.needsValues(), room: budget.NewPage(r.Context())}
	defer c.room.Release()
	out := newLines(w)
	hold := func(seq uint64) func() { return d.data.PinView(seq, out.stop) }
	code, refused := d.atMoments(r.Context(), reach{caller: &caller, subtree: q.subtree}, func() (code state.Code) {
		d.data.Read(func(v state.View) { code = c.begin(state.Browse(v, &caller), moments, hold) })
		return code
	}, &moments[0], &moments[1])
	if refused != nil {
		out.fail(refused.status, refused.problem)
		return
	}
	q.moment.past = cmp.Or(moments[0].past, moments[1].past) // for errors
	if code != state.OK {
		out.fail(d.refusal(code, &q, &caller))
		return
	}
	defer c.release()
	began := d.newestChange()
	for more := true; more && r.Context().Err() == nil; out.flush() {
		d.data.Read(func(v state.View) {
			if code = state.Compacted; !out.stop() { // The old versions are still there.
				more, code = c.page(state.Browse(v, &caller).Continuing(began))
			}
		})
		if code != state.OK {
			out.fail(d.refusal(code, &q, &caller))
			return
		}
		out.begin()
		for i := range c.found {
			if c.values && !out.prepare(r.Context(), c.found[i].Was, c.found[i].Is) {
				return
			}
			one := wireDifference(&c.found[i], c.values)
			if q.decodeItems(one.Was, one.Is); !out.send(&one) {
				return
			}
		}
	}
}

// twoMoments reads the parameters from and to. Each is a revision, a time or duration as for the parameter at, or
// "before:" and the number of a change. If to is missing, it is now.
func twoMoments(values url.Values) (both [2]moment, err error) {
	for i, name := range []string{"from", "to"} {
		text, m := values.Get(name), api.Moment{}
		number, before := strings.CutPrefix(text, "before:")
		n, notNumber := strconv.ParseUint(number, 10, 63)
		switch {
		case text == "" && i == 0, before && notNumber != nil:
			return both, fmt.Errorf("%s %q: want a time such as 10m or \"yesterday 14:00\", a revision, or before: and the number of a change", name, text)
		case before:
			m.Before = n
		case notNumber == nil:
			m.Revision = int64(n)
		default:
			m.At = text
		}
		if both[i], err = momentOf(m, time.Now()); err != nil {
			return both, fmt.Errorf("%s: %w", name, err)
		}
	}
	return both, nil
}

// comparison compares the same items at two moments.
type comparison struct {
	extent   state.Subtree
	values   bool
	moments  [2]moment
	from, to uint64 // sequence numbers, which are pinned
	release  func()
	found    []state.Difference // on this page
	room     *budget.Page
}

// begin finds the sequence numbers of both moments, and pins the earlier one.
func (c *comparison) begin(b state.Browser, moments [2]moment, hold func(seq uint64) (release func())) state.Code {
	c.moments = moments
	pinned := uint64(math.MaxUint64) // the earlier one that is in memory
	for i, seq := range []*uint64{&c.from, &c.to} {
		then, code := moments[i].browse(b, c.extent.Node)
		if code != state.OK {
			return code
		}
		if *seq = then.Seq(); moments[i].past == nil {
			pinned = min(pinned, *seq)
		}
	}
	c.release = func() {}
	if pinned < math.MaxUint64 {
		c.release = hold(pinned)
	}
	return state.OK
}

// page collects the next differences. more says that there may be others after them.
func (c *comparison) page(b state.Browser) (more bool, code state.Code) {
	c.found = c.found[:0]
	c.room.Begin()
	early, late, add := c.moments[0].of(b).At(c.from), c.moments[1].of(b).At(c.to), c.add
	if c.from > c.to { // A sequence counter differs only if it has fallen over time.
		early, late, add = late, early, func(d *state.Difference) bool {
			d.Was, d.Is = d.Is, d.Was
			return c.add(d)
		}
	}
	if c.moments[0].past != nil || c.moments[1].past != nil {
		c.extent.From, code = late.DifferencesFrom(early, c.extent, add)
		return c.extent.From != "", code
	}
	code = late.Differences(c.extent, early.Seq(), func(d *state.Difference) bool {
		c.extent.From, more = d.Item().NextFrom(), !add(d)
		return !more
	})
	return more, code
}

// add adds a difference to the page. It returns false if the page is full.
func (c *comparison) add(d *state.Difference) bool {
	keep := func(it *state.Item) *state.Item {
		if it == nil {
			return nil
		}
		c.room.Add(bytesOf(it))
		return new(*it)
	}
	c.found = append(c.found, state.Difference{Was: keep(d.Was), Is: keep(d.Is), OnlyCounter: d.OnlyCounter})
	return !c.room.IsFull()
}

// wireDifference converts a difference to JSON's type.
func wireDifference(d *state.Difference, values bool) api.Difference {
	out := api.Difference{What: api.Set}
	for _, side := range []struct {
		it   *state.Item
		into **api.Item
	}{{d.Was, &out.Was}, {d.Is, &out.Is}} {
		if side.it != nil {
			item := wireItem(side.it, values)
			*side.into, out.Name = &item, item.Name
		}
	}
	switch {
	case d.OnlyCounter:
		out.What = api.Counter
	case d.Was == nil:
		out.What = api.Create
	case d.Is == nil:
		out.What = api.Delete
	case bytes.Equal(d.Was.Data, d.Is.Data) && !slices.Equal(d.Was.ACL, d.Is.ACL):
		out.What = api.Access
	}
	return out
}
