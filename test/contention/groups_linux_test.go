package contention

import (
	"fmt"
	"strconv"
)

// runGroup runs rounds: an actor joins, the other side must see it, it leaves, and the other side must see that. Each
// of the two changes is a hand-over, and counts for the side of the member. The run gets stuck if a change is not seen.
func runGroup(p *place) {
	members, observers := p.newActors(p.ours[0], p.ours[1], p.other()), p.newActors(p.other(), p.other(), p.ours[0])
	if p.counterpart == "" {
		observers[1].agent = p.ours[0]
	}
	each(members, func(i int, member *actor) {
		for round := 0; p.turn(); round++ {
			value := fmt.Sprintf("%s-%d", member.name, round)
			if call, _ := member.call("join", value); call.Failed || !seeJoin(member, observers[i], value) {
				continue
			}
			// Our member must come back by itself after it has lost its session.
			if tr := member.catch(); tr != nil {
				<-tr.over
				if !seeJoin(member, observers[i], value) {
					continue
				}
			}
			member.count()
			member.call("leave")
			for begin := now(); !sees(observers[i], value, false) && p.ctx.Err() == nil; {
				if member.agent.side == foreign && now()-begin > foreignWaitMax {
					member.close()
				}
			}
			member.count()
		}
	})
}

// seeJoin waits until the observer sees the member. It returns false if a foreign member has lost its session.
func seeJoin(member, observer *actor, value string) bool {
	for begin := now(); !sees(observer, value, true); {
		if member.agent.side == foreign {
			member.call("alive")
		}
		if member.id == "" || member.place.ctx.Err() != nil {
			return false
		}
		if observer.agent.side == foreign && now()-begin > foreignWaitMax {
			observer.close()
			begin = now()
		}
	}
	return true
}

func sees(observer *actor, value string, wanted bool) bool {
	call, result := observer.call("sees", value, wanted)
	return !call.Failed && result == strconv.FormatBool(wanted)
}
