package fair

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

func TestConnectionsKeepTheirOrder(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		var q Queue[[2]int]
		var pushed, popped [5]int
		pop := func() {
			peeked, _ := q.Peek()
			got := q.Pop()
			if popped[got[0]]++; got != peeked || got[1] != popped[got[0]] {
				t.Fatalf("peeked %v and popped %v, want item %d of the connection", peeked, got, popped[got[0]])
			}
		}
		for range 200 {
			c := rapid.IntRange(0, len(pushed)-1).Draw(t, "connection")
			f := Flow{User: rapid.SampledFrom([]string{"", "1", "2"}).Draw(t, "user"), Connection: strconv.Itoa(c)}
			if q.Has(f) != (pushed[c] > popped[c]) {
				t.Fatalf("Has = %v with %d items", q.Has(f), pushed[c]-popped[c])
			}
			if q.Len() > 0 && rapid.Bool().Draw(t, "pops") {
				pop()
				continue
			}
			pushed[c]++
			q.Push(f, rapid.Int64Range(1, 1000).Draw(t, "cost"), [2]int{c, pushed[c]})
		}
		for q.Len() > 0 {
			pop()
		}
		if pushed != popped {
			t.Fatalf("pushed %v, popped %v", pushed, popped)
		}
	})
}

// TestShares has clients that send the next item when one has left.
func TestShares(t *testing.T) {
	var q Queue[Flow]
	costs := map[Flow]int64{{"", "alone"}: 30_000, {"few", "small"}: 1000, {"few", "large"}: 50_000}
	for i := range 100 {
		costs[Flow{"many", strconv.Itoa(i)}] = 10_000
	}
	for f, cost := range costs {
		q.Push(f, cost, f)
		q.Push(f, cost, f)
	}
	served, total := map[string]int64{}, int64(0)
	for range 20_000 {
		f := q.Pop()
		q.Push(f, costs[f], f)
		served[f.User] += costs[f]
		served[f.Connection] += costs[f]
		total += costs[f]
	}
	for name, part := range map[string]int64{"alone": 3, "few": 3, "many": 3, "small": 6, "large": 6, "7": 300} {
		if percent := 100 * served[name] * part / total; percent < 95 || percent > 105 {
			t.Errorf("%s got %d of %d, want 1/%d", name, served[name], total, part)
		}
	}
}

func TestSmallItemOvertakesABurst(t *testing.T) {
	for _, user := range []string{"", "shared"} {
		var q Queue[string]
		for i := range 1000 {
			q.Push(Flow{user, strconv.Itoa(i)}, 100_000, "loud")
		}
		for q.Len() > 50 {
			q.Pop()
			if q.Push(Flow{user, "quiet"}, 256, "quiet"); q.Pop() == "quiet" {
				continue
			}
			if q.Pop() != "quiet" {
				t.Fatalf("user %q: the small item waits for two large ones with %d left", user, q.Len())
			}
		}
	}
}

func TestNewConnectionsDoNotStarveALargeItem(t *testing.T) {
	var q Queue[string]
	q.Push(Flow{Connection: "large"}, 100_000, "large")
	for i := range 201 {
		if q.Push(Flow{Connection: strconv.Itoa(i)}, 1000, "small"); q.Pop() == "large" {
			return
		}
	}
	t.Fatal("the large item still waits after twice its cost was served")
}

func TestLargeItemAmongManyBusyConnections(t *testing.T) {
	var q Queue[Flow]
	for i := range 600 {
		f := Flow{Connection: strconv.Itoa(i % 300)}
		q.Push(f, 4000, f)
	}
	large := Flow{Connection: "large"}
	q.Push(large, 900_000, large)
	for served := 0; served < 6*900_000; served += 4000 {
		f := q.Pop()
		if f == large {
			return
		}
		q.Push(f, 4000, f)
	}
	t.Fatal("the large item still waits after six times its cost was served")
}
