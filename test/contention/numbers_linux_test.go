package contention

import (
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/test/contention/check"
)

// runNumbers contends for a counter, an id generator, or a configuration whose value is a number. A hand-over is an
// acknowledged addition, or an id.
func runNumbers(p *place) {
	var adds []check.Add
	actors := p.newActors(p.ours[0], p.ours[1], p.other())
	each(actors, func(_ int, a *actor) {
		for watched := int64(0); p.turn(); {
			a.linger()
			// The fastest client would win nearly all conflicts. So a side that is far ahead waits longer.
			if lead := 4*p.count[a.agent.side].Load() - 3*p.total(); p.counterpart != "" {
				time.Sleep(min(time.Duration(lead)*5*time.Millisecond, short))
			}
			call, result := a.call("add")
			add := check.Add{Call: call}
			if !call.Failed {
				add.Number = a.number(result, 0)
				a.count()
			}
			p.record(func() { adds = append(adds, add) })
			if p.recipe == "config" && a.agent.side == ours && !call.Failed {
				watched = watchConfig(a, add.Number, watched)
			}
		}
	})
	if p.recipe == "ids" {
		p.violate(check.IDs(adds)...)
	} else if call, result := actors[0].call("get"); !call.Failed {
		p.violate(check.Counter(adds, actors[0].number(result, 0))...)
	}
}

// watchConfig waits until the actor's watch has delivered a number that was written, or a later one.
func watchConfig(a *actor, written, before int64) int64 {
	call, result := a.call("watch", written)
	if call.Failed {
		return before
	}
	watched := a.number(result, 0)
	if watched < before {
		a.place.violate(fmt.Sprintf("the watch of %s went back from %d to %d", a.name, before, watched))
	}
	return watched
}
