package balance

import (
	"context"
	"fmt"
	"maps"
	"math"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

var policies = map[string]Policy{"round robin": RoundRobin, "random": Random, "least loaded": LeastLoaded, "hash": ConsistentHash}

func endpoint(id, status, zone string, weight int) Endpoint[string] {
	return Endpoint[string]{ID: id, Address: id + ":80", Status: status, Zone: zone, Weight: weight, Value: id}
}

// numbered returns n equal instances that are up.
func numbered(n int) []Endpoint[string] {
	out := make([]Endpoint[string], n)
	for i := range out {
		out[i] = endpoint(strconv.Itoa(i), "up", "", 100)
	}
	return out
}

func poolOf(policy Policy, zone string, endpoints ...Endpoint[string]) *Pool[string] {
	p := NewPool[string](policy, zone)
	p.Update(endpoints)
	return p
}

// call makes n calls with different keys, and counts them by instance. Outcomes that are not named are Success.
func call(p *Pool[string], n int, outcomes map[string]Outcome) map[string]int {
	counts := map[string]int{}
	for i := range n {
		if id, done, ok := p.Pick(WithKey(context.Background(), strconv.Itoa(i)), nil); ok {
			counts[id]++
			done(outcomes[id])
		}
	}
	return counts
}

func wantCounts(t *testing.T, what string, got, want map[string]int) {
	t.Helper()
	if !maps.Equal(got, want) {
		t.Errorf("%s: calls %v, want %v", what, got, want)
	}
}

func TestPoliciesFollowWeights(t *testing.T) {
	for name, policy := range policies {
		p := poolOf(policy, "", endpoint("a", "up", "", 100), endpoint("b", "up", "", 300), endpoint("c", "up", "", 600))
		got := call(p, 50000, nil)
		for id, want := range map[string]float64{"a": 5000, "b": 15000, "c": 30000} {
			// The standard deviation is at most 110.
			if math.Abs(float64(got[id])-want) > 900 {
				t.Errorf("%s: %s got %d calls, want about %v", name, id, got[id], want)
			}
		}
	}
}

func TestRoundRobinIsExactAndSpread(t *testing.T) {
	p := poolOf(RoundRobin, "", endpoint("a", "up", "", 1000), endpoint("b", "up", "", 1001))
	wantCounts(t, "one round", call(p, 2001, nil), map[string]int{"a": 1000, "b": 1001})
	if got := call(p, 20, nil); got["a"] < 7 || got["b"] < 7 {
		t.Errorf("20 calls: %v, want about 10 each", got)
	}
	for n := 1; n < 40; n++ {
		if got := call(poolOf(RoundRobin, "", numbered(n)...), n, nil); len(got) != n {
			t.Errorf("%d calls reached %d of %d equal instances", n, len(got), n)
		}
	}
}

func TestLeastLoadedCountsCallsInFlight(t *testing.T) {
	endpoints := []Endpoint[string]{endpoint("a", "up", "", 100), endpoint("b", "up", "", 100)}
	p := poolOf(LeastLoaded, "", endpoints...)
	busy, done, _ := p.Pick(t.Context(), nil)
	p.Update(endpoints)
	if got := call(p, 100, nil); got[busy] != 0 {
		t.Errorf("calls %v while %s is busy, want none for it", got, busy)
	}
	done(Success)
	done(Success)
	if got := call(p, 100, nil); len(got) != 2 {
		t.Errorf("calls %v after the end of the call, want some for both", got)
	}
}

func owners(p *Pool[string], keys int) []string {
	out := make([]string, keys)
	for i := range out {
		out[i], _, _ = p.Pick(WithKey(context.Background(), strconv.Itoa(i)), nil)
	}
	return out
}

func TestConsistentHashMovesFewKeys(t *testing.T) {
	const keys = 20000
	for _, n := range []int{10, 400} {
		before, after := owners(poolOf(ConsistentHash, "", numbered(n)...), keys), owners(poolOf(ConsistentHash, "", numbered(n+1)...), keys)
		moved, counts := 0, map[string]int{}
		for i := range before {
			counts[before[i]]++
			if before[i] != after[i] {
				moved++
				if n < candidatesMax && after[i] != strconv.Itoa(n) {
					t.Fatalf("key %d moved from %s to %s, want only moves to the new instance", i, before[i], after[i])
				}
			}
		}
		if moved == 0 || moved > 3*keys/n {
			t.Errorf("%d instances: one more moved %d keys, want 1 to %d", n, moved, 3*keys/n)
		}
		for _, e := range numbered(n) {
			if counts[e.ID] < keys/n/3 || counts[e.ID] > 2*keys/n {
				t.Errorf("%d instances: %s has %d keys, want about %d", n, e.ID, counts[e.ID], keys/n)
			}
		}
	}
}

// Clients of different versions must agree on the owners.
func TestOwnersDoNotChange(t *testing.T) {
	got := fmt.Sprint(owners(poolOf(ConsistentHash, "", numbered(1000)...), 8))
	if want := "[528 710 742 225 436 712 538 986]"; got != want {
		t.Errorf("owners %s, want %s", got, want)
	}
}

func TestRanks(t *testing.T) {
	order := []Endpoint[string]{
		endpoint("near", "up", "eu", 1), endpoint("far", "up", "us", 100), endpoint("doubtful", "doubtful", "eu", 100),
		endpoint("down", "down", "eu", 100), endpoint("starting", "starting", "eu", 100),
	}
	for name, policy := range policies {
		var tried []string
		for i, e := range order[:4] {
			wantCounts(t, name, call(poolOf(policy, "eu", order[i:]...), 50, nil), map[string]int{e.ID: 50})
			if got, _, _ := poolOf(policy, "eu", order...).Pick(t.Context(), tried); got != e.ID {
				t.Errorf("%s: %q after %v, want %s", name, got, tried, e.ID)
			}
			tried = append(tried, e.Address)
		}
		wantCounts(t, name, call(poolOf(policy, "eu", order[4]), 50, nil), nil)
	}
}

func TestEjectionGrowsAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := poolOf(RoundRobin, "", numbered(10)...)
		bad := map[string]Outcome{"3": Failure}
		for _, lasts := range []time.Duration{30 * time.Second, time.Minute, 90 * time.Second} {
			if got := call(p, 200, bad)["3"]; got != failuresMax {
				t.Fatalf("the bad instance got %d calls, want %d", got, failuresMax)
			}
			p.Update(numbered(10))
			time.Sleep(lasts - time.Second)
			if got := call(p, 200, bad)["3"]; got != 0 {
				t.Fatalf("%d calls before the end of an ejection of %v", got, lasts)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestOnlyFailuresInARowEject(t *testing.T) {
	p := poolOf(RoundRobin, "", numbered(2)...)
	for range 3 {
		wantCounts(t, "failures", call(p, 8, map[string]Outcome{"0": Failure}), map[string]int{"0": 4, "1": 4})
		wantCounts(t, "cancellations", call(p, 20, map[string]Outcome{"0": Canceled}), map[string]int{"0": 10, "1": 10})
		call(p, 2, nil)
	}
}

func TestEjectionHasALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := poolOf(RoundRobin, "", numbered(10)...)
		bad := map[string]Outcome{}
		for i := range 8 {
			bad[strconv.Itoa(i)] = Unreachable
		}
		call(p, 100, bad)
		if got := call(p, 100, bad); len(got) != 5 || got["8"] != 20 || got["9"] != 20 {
			t.Errorf("8 of 10 are bad: calls %v, want 5 instances with both good ones", got)
		}
		p.Update(numbered(8))
		if got := call(p, 100, nil); len(got) != 4 {
			t.Errorf("in a list of 8: calls %v, want 4 instances", got)
		}
	})
}

func TestDoubtfulInstancesServeUntilTheyFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := poolOf(RoundRobin, "", endpoint("sure", "up", "", 1), endpoint("dead", "doubtful", "", 1), endpoint("alive", "doubtful", "", 1))
		got := call(p, 100, map[string]Outcome{"sure": Unreachable, "dead": Failure})
		wantCounts(t, "in doubt", got, map[string]int{"sure": 1, "dead": 1, "alive": 98})
		p.Update([]Endpoint[string]{endpoint("dead", "up", "", 1), endpoint("alive", "doubtful", "", 1)})
		wantCounts(t, "registered again", call(p, 10, nil), map[string]int{"dead": 10})

		p = poolOf(RoundRobin, "", endpoint("last", "doubtful", "", 1))
		wantCounts(t, "the last one", call(p, 10, map[string]Outcome{"last": Failure}), map[string]int{"last": 10})
	})
}

func BenchmarkPick(b *testing.B) {
	for name, policy := range policies {
		b.Run(name, func(b *testing.B) {
			p := poolOf(policy, "", numbered(10000)...)
			calls := make([]context.Context, 1024)
			for i := range calls {
				calls[i] = WithKey(b.Context(), strconv.Itoa(i))
			}
			for i := 0; b.Loop(); i++ {
				_, done, _ := p.Pick(calls[i%len(calls)], nil)
				done(Success)
			}
		})
	}
}

func BenchmarkUpdate(b *testing.B) {
	p, endpoints := poolOf(ConsistentHash, ""), numbered(10000)
	for b.Loop() {
		p.Update(endpoints)
		p.Pick(b.Context(), nil)
	}
}
