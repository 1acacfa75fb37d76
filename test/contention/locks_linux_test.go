package contention

import (
	"math"
	"time"

	"github.com/okapi-kv/okapi/test/contention/check"
)

// runLock contends for a mutex, an election, a read-write lock or a semaphore. Two of our actors share a client.
func runLock(p *place) {
	var holds []check.Hold
	each(p.newActors(p.ours[0], p.ours[0], p.ours[1], p.other(), p.other()), func(_ int, a *actor) {
		for p.turn() {
			if hold, ok := holdOnce(a); ok {
				p.record(func() { holds = append(holds, hold) })
			}
		}
	})
	sharedMax := math.MaxInt
	if p.recipe == "semaphore" {
		sharedMax = semaphoreLimit
	}
	p.violate(check.Holds(holds, sharedMax)...)
}

// holdOnce takes the lock and releases it. It returns false if the hold could not be confirmed.
func holdOnce(a *actor) (hold check.Hold, ok bool) {
	operation := "lock"
	if a.place.recipe == "rwmutex" && a.random.IntN(2) == 0 {
		operation = "rlock"
	}
	call, _ := a.call(operation)
	if call.Failed {
		return hold, false
	}
	defer func() {
		if a.id != "" {
			a.call("unlock")
		}
	}()
	hold = check.Hold{Who: a.name, From: call.End, Shared: operation == "rlock" || a.place.recipe == "semaphore"}
	a.linger()
	// A semaphore fills up only if several holds in a row are longer than a hand-over.
	if a.place.recipe == "semaphore" && a.place.total()%500 < 8 {
		time.Sleep(min(ttl/20+2*(call.End-call.Begin), short))
	}
	if !confirm(a, "confirm", &hold) {
		return hold, false
	}
	a.count()
	tr := a.place.trap.Load()
	isWriting := beginWrite(a, tr)
	isCaught := a.catchIn(tr) != nil
	if isCaught {
		keep(a, tr, &hold)
	}
	if isWriting && isCaught {
		endStaleWrite(a)
	} else if isWriting {
		a.call("end-write")
	}
	return hold, true
}

// confirm extends a hold to the present, unless it is lost.
func confirm(a *actor, operation string, hold *check.Hold) bool {
	call, result := a.call(operation)
	if call.Failed {
		return false
	}
	hold.Token, hold.Until = a.number(result, 0), call.Begin
	if a.agent.side == ours {
		hold.Until = time.Duration(a.number(result, 1))
	}
	return true
}

// keep extends a hold through a fault. Our holder watches its context all the time, also across a pause.
func keep(a *actor, tr *trap, hold *check.Hold) {
	for a.agent.side == ours && !tr.isOver() && confirm(a, tr.poll, hold) {
	}
	<-tr.over
	if !confirm(a, "confirm", hold) && a.agent.side == ours {
		a.place.lost.Add(1)
	}
}
