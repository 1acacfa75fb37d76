package check

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// verdict is what a check says about a history. want is the beginning of the first violation, or "" for none.
type verdict struct {
	name string
	got  []string
	want string
}

func compare(t *testing.T, verdicts []verdict) {
	t.Helper()
	for _, v := range verdicts {
		if (len(v.got) == 0) != (v.want == "") || len(v.got) > 0 && !strings.HasPrefix(v.got[0], v.want) {
			t.Errorf("%s: got %q, want %q", v.name, v.got, v.want)
		}
	}
}

func ok(begin, end time.Duration) Call     { return Call{Begin: begin, End: end} }
func failed(begin, end time.Duration) Call { return Call{Begin: begin, End: end, Failed: true} }

func TestHolds(t *testing.T) {
	alone := func(from, until time.Duration, token int64) Hold { return Hold{From: from, Until: until, Token: token} }
	shared := func(from, until time.Duration) Hold { return Hold{From: from, Until: until, Shared: true} }
	two := func(holds ...Hold) []string { return Holds(holds, 2) }
	compare(t, []verdict{
		{"one after the other, recorded late", two(alone(3, 4, 8), alone(1, 2, 7), shared(5, 6)), ""},
		{"overlap", two(alone(1, 3, 7), alone(2, 4, 8)), "too many holders"},
		{"live after a pause", two(alone(2, 3, 8), alone(4, 5, 9), alone(1, 9, 7)), "too many holders"},
		{"same token", two(alone(1, 2, 7), alone(3, 4, 7)), "the token does not grow"},
		{"lower token behind a reader", two(alone(1, 2, 7), shared(3, 4), alone(5, 6, 6)), "the token does not grow"},
		{"no token", two(alone(1, 2, 0)), "the token does not grow"},
		{"reader beside a writer", two(alone(1, 3, 7), shared(2, 4)), "too many holders"},
		{"writer beside a reader", two(shared(1, 9), shared(2, 3), alone(4, 5, 7)), "too many holders"},
		{"at the limit", two(shared(1, 9), shared(2, 3), shared(4, 5)), ""},
		{"above the limit", two(shared(1, 9), shared(2, 5), shared(4, 6)), "too many holders"},
	})
}

func TestItems(t *testing.T) {
	take := func(call, done Call) Take { return Take{Call: call, Value: "a", Done: done} }
	items := func(put Call, takes ...Take) []string {
		return Queue{Puts: []Put{{Call: put, Value: "a"}}, Takes: takes}.Items()
	}
	first, second := take(ok(3, 4), ok(5, 6)), take(ok(7, 8), ok(9, 10))
	compare(t, []verdict{
		{"once", items(ok(1, 2), first), ""},
		{"never", items(ok(1, 2)), "item lost"},
		{"perhaps finished", items(ok(1, 2), take(ok(3, 4), failed(5, 6))), ""},
		{"refused, and never again", items(ok(1, 2), Take{Value: "a", Done: failed(5, 6), Refused: true}), "item lost"},
		{"unknown put, never", items(failed(1, 2)), ""},
		{"unknown put, once", items(failed(1, 2), first), ""},
		{"unknown put, twice", items(failed(1, 2), first, second), "item doubled"},
		{"twice at the same time", items(ok(1, 2), first, first), "item doubled"},
		{"again after a lost hold", items(ok(1, 2), take(ok(3, 4), failed(11, 12)), second), ""},
		{"taken after it was finished", items(ok(1, 2), first, take(ok(7, 8), failed(9, 10))), "item doubled"},
		{"never put", Queue{Takes: []Take{first}}.Items(), "item invented"},
	})
}

func TestOrder(t *testing.T) {
	// order changes a history in which b overtakes a.
	order := func(change func(q *Queue)) []string {
		q := Queue{
			Puts:  []Put{{Call: ok(1, 2), Value: "a", Priority: 5}, {Call: ok(3, 4), Value: "b", Priority: 5}},
			Takes: []Take{{Call: ok(5, 6), Value: "b", Ordered: true}, {Call: ok(7, 8), Value: "a"}},
		}
		change(&q)
		return q.Order()
	}
	batch := func(values ...string) []string {
		var takes []Take
		for _, value := range values {
			takes = append(takes, Take{Value: value})
		}
		return Batch([]Put{{Value: "a", Priority: 2}, {Value: "b", Priority: 1}, {Value: "c", Priority: 2}}, takes)
	}
	compare(t, []verdict{
		{"overtaken", order(func(*Queue) {}), "order broken"},
		{"less urgent", order(func(q *Queue) { q.Puts[1].Priority = 6 }), "order broken"},
		{"more urgent", order(func(q *Queue) { q.Puts[1].Priority = 4 }), ""},
		{"puts overlap", order(func(q *Queue) { q.Puts[0].End = 4 }), ""},
		{"unknown put", order(func(q *Queue) { q.Puts[0].Failed = true }), ""},
		{"takes overlap", order(func(q *Queue) { q.Takes[1].Begin = 5 }), ""},
		{"no promise", order(func(q *Queue) { q.Takes[0].Ordered = false }), ""},
		{"perhaps reserved", order(func(q *Queue) { q.Doubts = []Call{failed(2, 3)} }), ""},
		{"reserved too late", order(func(q *Queue) { q.Doubts = []Call{failed(7, 8)} }), "order broken"},
		{"batch", batch("b", "older", "a", "c"), ""},
		{"batch without priorities", batch("a", "b", "c"), "order broken"},
		{"batch, newest first", batch("b", "c", "a"), "order broken"},
	})
}

func TestNumbers(t *testing.T) {
	adds := []Add{{ok(1, 4), 2}, {ok(2, 3), 1}, {failed(5, 6), 0}}
	with := func(add Add) []Add { return append(slices.Clone(adds), add) }
	compare(t, []verdict{
		{"unknown add not counted", Counter(adds, 2), ""},
		{"unknown add counted", Counter(adds, 3), ""},
		{"counted twice", Counter(adds, 4), "wrong sum"},
		{"last add lost", Counter(adds, 1), "number out of range"},
		{"update lost", Counter(with(Add{ok(1, 4), 2}), 3), "number returned twice"},
		{"going back", Counter(with(Add{ok(0, 0), 3}), 3), "the counter went back"},
		{"ids in any order", IDs(with(Add{ok(0, 0), 30})), ""},
		{"two failures", IDs(with(Add{failed(7, 8), 0})), ""},
		{"id twice", IDs(with(Add{ok(7, 8), 1})), "number returned twice"},
	})
}

func TestBarrier(t *testing.T) {
	double := func(calls ...Call) []string { return Barrier(calls, calls) }
	compare(t, []verdict{
		{"passes during the removal", Barrier([]Call{ok(1, 4)}, []Call{ok(3, 5)}), ""},
		{"passes before the removal", Barrier([]Call{ok(1, 2)}, []Call{ok(3, 5)}), "passed early"},
		{"gives up", Barrier([]Call{failed(1, 2)}, []Call{ok(3, 5)}), ""},
		{"all are there", double(ok(1, 5), ok(2, 6), ok(3, 4)), ""},
		{"one is missing", double(ok(1, 3), ok(2, 6), ok(4, 5)), "passed early"},
	})
}
