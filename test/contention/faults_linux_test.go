package contention

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

// fault is one kind of fault.
type fault struct {
	name   string
	inject func(r *referee)
}

// The lengths of faults. A long fault of clients also lasts until others have taken over their holds.
const short, long = ttl / 4, ttl * 5 / 4

// handOversPerFault is the number of hand-overs at each place for which one more fault is drawn.
const handOversPerFault = 300

// drawFaults returns each kind of fault at least once.
func drawFaults(seed uint64, handOvers int) (faults []fault) {
	kinds := []fault{
		{"leader killed", (*referee).killLeader},
		{"member cut off, shorter than the TTL", func(r *referee) { r.cutMember(r.random.IntN(3), short) }},
		{"leader cut off, longer than the TTL", func(r *referee) { r.cutMember(r.leaderIndex(), long) }},
		{"clients cut off, shorter than the TTL", func(r *referee) { r.cutClients(append(r.drawOurs(), r.foreignAgents()...), short) }},
		{"our client cut off, longer than the TTL", func(r *referee) { r.cutClients(r.drawOurs(), long) }},
		{"our client paused, longer than the TTL", func(r *referee) { r.pauseClients(r.drawOurs()) }},
		{"foreign clients cut off, longer than the TTL", func(r *referee) { r.cutClients(r.foreignAgents(), long) }},
		{"foreign clients paused, longer than the TTL", func(r *referee) { r.pauseClients(r.foreignAgents()) }},
	}
	random := rand.New(rand.NewPCG(seed, 0))
	for len(faults) == 0 || len(faults)+len(kinds) <= handOvers/handOversPerFault {
		random.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
		faults = append(faults, kinds...)
	}
	return faults
}

func (r *referee) drawOurs() []*agent { return []*agent{r.ours[r.random.IntN(len(r.ours))]} }

func (r *referee) foreignAgents() []*agent {
	return []*agent{r.foreign[curator], r.foreign[kazoo], r.foreign[etcd]}
}

func (r *referee) killLeader() {
	for _, c := range r.servers.clusters {
		c.Leader().Kill()
	}
	time.Sleep(short)
	r.servers.start()
}

// leaderIndex returns the machine of the leader. If there are two clusters, it draws one of them.
func (r *referee) leaderIndex() int {
	c := r.servers.clusters[r.random.IntN(len(r.servers.clusters))]
	return slices.Index(c.Members, c.Leader())
}

func (r *referee) cutMember(index int, length time.Duration) {
	m := r.servers.clusters[0].Members[index]
	r.servers.network.Cut(m)
	time.Sleep(length)
	r.servers.network.Heal(m)
}

func (r *referee) cutClients(victims []*agent, length time.Duration) {
	each := func(do func(*harness.Member)) {
		for _, victim := range victims {
			do(victim.machine)
		}
	}
	trap := r.setTrap(victims, "poll-done")
	defer trap.end()
	each(r.servers.network.Cut)
	defer each(r.servers.network.Heal)
	time.Sleep(length)
	if length > ttl {
		r.awaitTakeovers(trap)
	}
}

func (r *referee) pauseClients(victims []*agent) {
	each := func(signal syscall.Signal) {
		for _, victim := range victims {
			if err := victim.cmd.Process.Signal(signal); err != nil {
				r.t.Errorf("send %v to %s: %v", signal, victim.name, err)
			}
		}
	}
	trap := r.setTrap(victims, pollInPause)
	defer trap.end()
	each(syscall.SIGSTOP)
	defer each(syscall.SIGCONT)
	time.Sleep(long)
	r.awaitTakeovers(trap)
}

// pollInPause is the poll of a trap whose victims are paused.
const pollInPause = "poll-err"

// trap makes the victims of a fault keep what they hold until the fault is over.
type trap struct {
	victims []*agent
	// poll is the operation by which our holders watch their context. Without a pause, its channel must close in time.
	// After a pause only Err can know.
	poll string
	// caught has the places of the trap, and whether an actor is caught there.
	caught map[*place]*atomic.Bool
	// over is closed by end, or when the run is aborted.
	over <-chan struct{}
	end  context.CancelFunc
}

// setTrap draws the places of a trap, and waits until the victims hold there. The other places are hit at any moment.
func (r *referee) setTrap(victims []*agent, poll string) *trap {
	ctx, end := context.WithCancel(r.ctx)
	tr := &trap{victims: victims, poll: poll, caught: map[*place]*atomic.Bool{}, over: ctx.Done(), end: end}
	var holding []*place
	for _, p := range r.places {
		if r.random.IntN(4) == 0 && p.recipe != "mutex" && p.recipe != "queue" {
			continue
		}
		tr.caught[p] = new(atomic.Bool)
		if p.hasHolders(victims[0].side) {
			holding = append(holding, p)
		}
	}
	r.trap.Store(tr)
	r.await("the victims hold their locks and items", holding, func(p *place) int64 {
		if tr.caught[p].Load() {
			return 0
		}
		return 1
	})
	return tr
}

func (tr *trap) isOver() bool { return !isOpen(tr.over) }

func isOpen(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return false
	default:
		return true
	}
}

// catch returns the trap in which the actor must keep what it holds, or nil. A trap catches one actor at each place.
func (a *actor) catch() *trap { return a.catchIn(a.place.trap.Load()) }

func (a *actor) catchIn(tr *trap) *trap {
	if tr == nil || tr.isOver() || !slices.Contains(tr.victims, a.agent) {
		return nil
	}
	if caught := tr.caught[a.place]; caught == nil || caught.Swap(true) {
		return nil
	}
	a.place.countAtCatch.Store(a.place.total())
	return tr
}

// awaitTakeovers waits until somebody else has held each exclusive lock that a victim believes to hold.
func (r *referee) awaitTakeovers(tr *trap) {
	r.await("others take over the locks of the victims", r.places, func(p *place) int64 {
		if p.exclusive() && tr.caught[p] != nil && p.total() == p.countAtCatch.Load() {
			return 1
		}
		return 0
	})
}
