package contention

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/test/contention/check"
)

// runBarrier runs rounds: one side sets the barrier, three actors wait, and one side removes it. A hand-over is a
// waiter that passes.
func runBarrier(p *place) {
	waiters := p.newActors(p.ours[0], p.ours[1], p.other())
	keepers := p.newActors(p.ours[0], p.other())
	// A call that has failed may still have its effect later. So the next round uses another name.
	for failures := 0; p.turn(); {
		name := fmt.Sprintf("%s/%d", p.path, failures)
		setter, remover := keepers[keepers[0].random.IntN(2)], keepers[keepers[0].random.IntN(2)]
		set, _ := setter.call("set", name)
		if set.Failed {
			failures++
			continue
		}
		waits := make([]check.Call, len(waiters))
		var waiting sync.WaitGroup
		waiting.Go(func() {
			each(waiters, func(i int, a *actor) {
				if waits[i], _ = a.call("wait", name); !waits[i].Failed {
					a.count()
				}
			})
		})
		time.Sleep(2 * drawGap(remover, set))
		removal, _ := remover.call("remove", name)
		if removal.Failed {
			failures++
			keepers[0].call("remove", name)
		}
		waiting.Wait()
		p.violate(check.Barrier(waits, []check.Call{removal})...)
	}
}

// runDoubleBarrier runs three series of rounds at the same time, because a round takes many steps.
func runDoubleBarrier(p *place) {
	var series sync.WaitGroup
	for range 3 {
		actors := p.newActors(p.ours[0], p.ours[1], p.other())
		series.Go(func() { enterAndLeave(p, actors) })
	}
	series.Wait()
}

// enterAndLeave runs rounds in which three actors enter and then leave. A hand-over is an actor that has done both.
//
// Each round has its own name, as Curator needs. Nobody leaves before all have entered, because kazoo would remove the
// signal to enter too early.
func enterAndLeave(p *place, actors []*actor) {
	failed := func(c check.Call) bool { return c.Failed }
	var last check.Call
	for round := 0; p.turn(); round++ {
		// A round cannot end if one actor has lost its session while the others wait to enter.
		ctx, cancel := p.limitAfterTrouble(p.ctx, now())
		together := func(words ...any) []check.Call {
			calls := make([]check.Call, len(actors))
			order, gap := actors[0].random.Perm(len(actors)), drawGap(actors[0], last)
			each(actors, func(i int, a *actor) {
				time.Sleep(time.Duration(order[i]) * gap)
				if calls[i], _ = a.callWithin(ctx, words...); calls[i].Failed {
					cancel()
				}
			})
			last = calls[slices.Index(order, len(actors)-1)]
			return calls
		}
		enters := together("enter", fmt.Sprintf("%s/%s-%d", p.path, actors[0].name, round))
		p.violate(check.Barrier(enters, enters)...)
		var exits []check.Call
		if !slices.ContainsFunc(enters, failed) {
			exits = together("exit")
		}
		cancel()
		if exits == nil || slices.ContainsFunc(exits, failed) {
			each(actors, func(_ int, a *actor) { a.close() })
			continue
		}
		// Only a round without failures is checked, because an actor that loses its session has left too.
		p.violate(check.Barrier(exits, exits)...)
		for _, a := range actors {
			a.count()
		}
	}
}

// drawGap draws the time between two actors, in which the first could pass early. A long gap is as long as an earlier
// call, so that it suits a busy machine.
func drawGap(a *actor, earlier check.Call) time.Duration {
	if a.random.IntN(3) == 0 {
		return min(earlier.End-earlier.Begin, short/2)
	}
	return time.Duration(a.random.Int64N(int64(4 * time.Millisecond)))
}
