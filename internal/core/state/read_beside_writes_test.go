package state

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// writing is a client whose commands are applied step by step, while others read.
type writing struct {
	*store
	random *rand.Rand
	keys   int
}

func (w *writing) key() string {
	return fmt.Sprintf("%s%03d", []string{"k", "/zk/k"}[w.random.IntN(2)], w.random.IntN(w.keys))
}

// draw makes a command: a txn, which may be refused at its end, or a compaction.
func (w *writing) draw() command.Command {
	if v := w.m.View(); w.random.IntN(30) == 0 && v.Revision() > 20 {
		return &command.Compact{Revision: v.Revision() - int64(w.random.IntN(20))}
	}
	t := &command.Txn{}
	for range 1 + w.random.IntN(12) {
		if w.random.IntN(3) == 0 {
			t.Success = append(t.Success, del(w.key()))
		} else {
			t.Success = append(t.Success, put(w.key(), fmt.Sprint(w.random.IntN(10))))
		}
	}
	if w.random.IntN(4) == 0 { // if the key exists, the txn is refused after most of it was done
		gone := w.key()
		t.Success = append(t.Success, del(gone), &command.Put{Key: gone, IgnoreValue: true})
	}
	return t
}

// begin returns a function that makes the machine do one more step.
func (w *writing) begin() (step func(), stop func()) {
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		ends := false
		rest := func() { ends = ends || !yield(struct{}{}) }
		for !ends {
			w.index++
			w.now += int64(w.random.IntN(50))
			e := Entry{Index: w.index, Term: w.term, Batch: command.Batch{Time: w.now, Proposals: []command.Proposal{{Caller: etcdCaller(), Command: w.draw()}}}}
			w.m.Apply(&e, &w.out, rest)
			rest()
		}
	})
	return func() { next() }, stop
}

// ask makes a Range.
func (w *writing) ask(revision int64) *command.Range {
	r, name := w.random, []string{"k", "/zk/k"}[w.random.IntN(2)]
	q := &command.Range{
		Key: fmt.Sprintf("%s%03d", name, r.IntN(w.keys/2)), End: fmt.Sprintf("%s%03d", name, w.keys/2+r.IntN(w.keys)), CountOnly: r.IntN(4) == 0,
		SortOrder: command.SortOrder(r.IntN(3)), SortTarget: command.SortTarget(r.IntN(5)), Limit: int64(r.IntN(3) * r.IntN(30)),
	}
	if r.IntN(2) == 0 {
		q.Revision = revision - int64(r.IntN(15))
	}
	if r.IntN(4) == 0 {
		q.MinModRevision = revision - 60
	}
	return q
}

// TestReadsBesideWrites: a read that lets others run finds the same as one that does not, whatever others write,
// delete, undo and compact meanwhile, even if they are in the middle of it. Only a compaction may end it, if it reads
// the past.
func TestReadsBesideWrites(t *testing.T) {
	reads := effort.Pick(500, 2000)
	settings := zkSettings()
	settings.TreeHistory = 1000
	w := &writing{newStoreWith(t, settings), rand.New(rand.NewPCG(effort.Seed(), 1)), 120}
	c, found := etcdCaller(), 0
	w.m.SetBounds(Bounds{StepKeys: 5})
	step, stop := w.begin()
	for range reads {
		step()
		v := w.m.View()
		q := w.ask(v.Revision())
		want, code := rangeAt(v, &c, q)
		v.Yield = func() {
			for range w.random.IntN(4) {
				step()
			}
			w.m.Reclaim(w.random.IntN(200), v.Seq())
		}
		if w.random.IntN(2) == 0 {
			v.Aside = func(work func()) { v.Yield(); work(); v.Yield() }
		}
		got, now := rangeAt(v, &c, q)
		switch {
		case code != OK && now == code, now == Compacted && q.Revision > 0:
		case now != code || got.Count != want.Count || got.More != want.More || !slices.Equal(brief(got.KVs), brief(want.KVs)):
			t.Fatalf("%+v: %v, %+v\nwant %v, %+v", q, now, got, code, want)
		default:
			found++
		}
	}
	stop()
	w.audit()
	if found < reads/2 {
		t.Errorf("only %d of %d reads came to an end", found, reads)
	}
}
