package contention

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// side tells our actors from the foreign ones.
type side int

const (
	ours side = iota
	foreign
)

// shareMin is the part of the hand-overs that each side must have: one in five.
const shareMin = 5

// place is one recipe at one name, in the layout of one family.
type place struct {
	*referee
	family, recipe, counterpart, path string
	// work makes the actors take turns until the run ends. Then it checks what they have recorded.
	work func(*place)

	// count has the hand-overs by side.
	count [2]atomic.Int64
	// countAtCatch is the total of count when the last trap caught an actor.
	countAtCatch atomic.Int64
	// lost counts our holds that ended during a fault, and replaced the foreign actors that failed.
	lost, replaced atomic.Int64
	// refused counts the guarded writes of our paused holders that the servers have refused.
	refused  atomic.Int64
	finished atomic.Bool

	// records guards the fields below, and the history that work keeps.
	records    sync.Mutex
	actors     []*actor
	violations []string
}

func (r *referee) addPlace(family, recipe, counterpart string, work func(*place)) {
	path := "/" + family + "/" + recipe
	r.places = append(r.places, &place{referee: r, family: family, recipe: recipe, counterpart: counterpart, path: path, work: work})
}

// exclusive returns whether each hold of the place excludes all others.
func (p *place) exclusive() bool { return p.recipe == "mutex" || p.recipe == "election" }

// hasHolders returns whether the actors of a side hold locks or items at the place.
func (p *place) hasHolders(s side) bool {
	switch p.recipe {
	case "mutex", "election", "rwmutex":
		return true
	case "semaphore", "queue", "priority-queue":
		return s == ours || p.family != etcd
	}
	return false
}

// other returns the agent of the counterpart. Without a counterpart it is our second agent.
func (p *place) other() *agent {
	if p.counterpart == "" {
		return p.ours[1]
	}
	return p.foreign[p.family]
}

// newActors makes one actor in each of the agents.
func (p *place) newActors(agents ...*agent) []*actor {
	p.records.Lock()
	defer p.records.Unlock()
	first := len(p.actors)
	for _, agent := range agents {
		random := rand.New(rand.NewPCG(p.seed, uint64(len(p.actors))))
		p.actors = append(p.actors, &actor{place: p, agent: agent, name: fmt.Sprintf("%s.%d", agent.name, len(p.actors)), random: random})
	}
	return p.actors[first:len(p.actors):len(p.actors)]
}

// each runs do for all actors at the same time, and waits for them.
func each(actors []*actor, do func(i int, a *actor)) {
	var group sync.WaitGroup
	for i, a := range actors {
		group.Go(func() { do(i, a) })
	}
	group.Wait()
}

// turn waits while the place rests. It returns false when the run ends.
func (p *place) turn() bool {
	p.mu.Lock()
	for p.phase == belowQuota && p.missing(p.quota) == 0 {
		p.changed.Wait()
	}
	goOn, ahead := p.phase != noPlace, p.total() > p.quota+200 && p.missing(p.quota) == 0
	p.mu.Unlock()
	if ahead {
		time.Sleep(rand.N(100 * time.Millisecond)) // Slower places need the processors.
	}
	return goOn
}

func (p *place) total() int64 { return p.count[ours].Load() + p.count[foreign].Load() }

// missing returns how many hand-overs the place lacks to reach a quota, with a share for each side.
func (p *place) missing(quota int64) int64 {
	missing := max(0, quota-p.total()) + max(0, quota/shareMin-p.count[ours].Load())
	if p.counterpart != "" {
		missing += max(0, quota/shareMin-p.count[foreign].Load())
	}
	return missing
}

// record runs a function that changes the history of the place.
func (p *place) record(change func()) {
	p.records.Lock()
	defer p.records.Unlock()
	change()
}

func (p *place) violate(violations ...string) {
	p.record(func() { p.violations = append(p.violations, violations...) })
}

func (p *place) violated() (found bool) {
	p.record(func() { found = len(p.violations) > 0 })
	return found
}

// describeActors says what each actor is doing.
func (p *place) describeActors() string {
	var text strings.Builder
	p.record(func() {
		for _, a := range p.actors {
			fmt.Fprintf(&text, "\n\t%s: %v; last failure: %v", a.name, a.state.Load(), a.failure.Load())
		}
	})
	return text.String()
}
