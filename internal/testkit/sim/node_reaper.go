package sim

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// reaper proposes to delete containers and TTL nodes that are no longer needed, while its member leads. It does the
// same as the reaper of package replica, which waits for timers.
type reaper struct {
	node *node
	next int64 // the next look
	open int   // commands without an outcome
}

// look proposes the znodes that may go, if it is time for that.
func (p *reaper) look() {
	n := p.node
	if n.world.now < p.next || p.open > 0 || !n.member.Status().Leads {
		return
	}
	p.next = n.world.now + second/2
	var found []command.Reap
	n.store.Read(func(v state.View) { found = v.Reapable(n.clock().WallMS, 100) })
	// They come in random order.
	slices.SortFunc(found, func(a, b command.Reap) int { return strings.Compare(a.Path, b.Path) })
	for i := range found {
		p.open++
		n.propose(command.Caller{}, &found[i], func(state.Result, error) { p.open-- })
	}
}
