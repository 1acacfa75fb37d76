package model

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// deltaList has the deltas of one space after the change from.
type deltaList struct {
	cursor          state.DeltaCursor
	from, restarted uint64
	deltas          []state.Delta
}

func (l *deltaList) catchUp(v state.View) {
	if !l.cursor.Continues(v) {
		l.cursor = v.FirstDelta(l.cursor.Node)
		l.from, l.restarted, l.deltas = l.cursor.Seq, v.Seq(), nil
	}
	for l.cursor.Seq < v.Seq() {
		l.cursor.Step(v, func(d state.Delta) { l.deltas = append(l.deltas, slices.Clone(d)) })
	}
}

// TestExcerptsAreThePast compares excerpts with a machine that has freed nothing, after random commands of all kinds.
func TestExcerptsAreThePast(t *testing.T) {
	effort.Slow(t)
	compared := 0
	for seed := range effort.Seeds(26, 260) {
		mix, p, all := mixes()[seed%uint64(len(mixes()))], newPlayer(), state.NewCluster(1, founders())
		g := &generator{r: rand.New(rand.NewPCG(seed, 4)), model: p.model, mix: mix}
		floors, lists := all.Floors(), []*deltaList{{}, {cursor: state.DeltaCursor{Node: true}}}
		var ends []uint64
		for e := firstEntry(mix); p.index < 200; e = g.entry(&e, 5) {
			if p.index == 1 {
				e = internal(&command.SetLevel{Level: command.LevelNewest})
			}
			p.index, p.term = p.index+1, max(p.term, e.term)
			entry := &state.Entry{Index: p.index, Term: p.term, Batch: command.Batch{Time: e.timeMS, Proposals: p.fill(&e)}}
			p.model.Apply(p.index, p.term, e.timeMS, entry.Batch.Proposals)
			all.Apply(entry, &p.out, nil)
			p.machine.Apply(entry, &p.out, nil)
			lists[g.r.IntN(2)].catchUp(p.machine.View())
			p.machine.SkipCompactedHashes()
			p.machine.Reclaim(math.MaxInt, min(lists[0].cursor.Seq, lists[1].cursor.Seq))
			ends = append(ends, all.View().Seq())
		}
		all.Reopen(floors)
		for _, l := range lists {
			if l.catchUp(p.machine.View()); mix.followsEtcd { // A copied tombstone does not say whether it begins a command.
				l.restarted = math.MaxUint64
			}
			for range min(len(l.deltas), 100) {
				q := state.ExcerptQuery{Name: string(pick(g, l.deltas).Name()), Node: l.cursor.Node, Seq: max(l.from, pick(g, ends)), HistoryBytes: pick(g, []int{0, 1, 2000, 1 << 20})}
				if diff := l.compare(q, new(g.identified()), p.machine.View(), all.View(), &compared); diff != "" {
					t.Fatalf("seed %d, %s, %+v: %s", seed, mix.name, q, diff)
				}
			}
		}
	}
	if compared < 1000 {
		t.Errorf("only %d changes were compared", compared)
	}
}

// compare returns the difference between the excerpt of a query and the whole past.
func (l *deltaList) compare(q state.ExcerptQuery, caller *command.Caller, now, whole state.View, compared *int) string {
	e := state.NewExcerpt(now, q, l.from, l.cursor.Seq)
	if e == nil {
		return ""
	}
	for _, d := range slices.Backward(l.deltas) {
		if string(d.Name()) == q.Name && !e.Add(d) {
			break
		}
	}
	v, err := e.View()
	if err != nil {
		return err.Error()
	}
	floor := state.Browse(v, nil).LastForgotten(q.Node)
	answers := func(b state.Browser) []any {
		item, code := b.At(q.Seq).Item(q.Name, q.Node)
		var changes []state.ItemChange
		listed := b.Changes(state.ChangeQuery{Subtree: state.Subtree{Name: q.Name, Node: q.Node}, Before: q.Seq + 1, After: floor}, func(c *state.ItemChange) bool {
			if c.Seq <= l.restarted || c.By == "" { // A machine may have forgotten where these commands began.
				c.Command = 0
			}
			if c.Kind == state.Created && (c.Stat.Czxid != c.Stat.Mzxid || c.Stat.Aversion > 0) { // Only an older tombstone shows that a copy is new.
				c.Kind = state.Written
			}
			changes = append(changes, *c)
			return true
		})
		if len(changes) == 0 && code == state.NoNode { // The excerpt does not know of a closed znode before its history.
			listed = state.OK
		}
		*compared += len(changes)
		return []any{item, code, changes, listed}
	}
	return cmp.Diff(answers(state.Browse(whole, caller)), answers(state.Browse(now, caller).Past(v, nil)), cmpopts.IgnoreUnexported(state.Item{}))
}
