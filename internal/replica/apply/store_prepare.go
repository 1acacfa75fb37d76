package apply

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// Prepare prepares a large deletion while the applier goes on. It does nothing for a small one. The preparation
// replaces any earlier one. The next command that makes this deletion uses it.
func (s *Store) Prepare(d state.Deletion) {
	var p *state.Prepared
	if s.Read(func(v state.View) { p = v.Prepare(d) }); p == nil {
		return
	}
	for s.settleDeleted() { // Otherwise the command would have to do it.
	}
	s.setPrepared(p)
}

// settleDeleted does one step of the work that the last prepared deletion has left, and returns whether there is more.
func (s *Store) settleDeleted() (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.machine.SettleDeleted(reclaimStep)
}

// DropPrepared frees the preparation, if no command has used it.
func (s *Store) DropPrepared() { s.setPrepared(nil) }

func (s *Store) setPrepared(p *state.Prepared) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.machine.SetPrepared(p)
}

// MayBeLargeLease reports whether a lease has many plain keys, or had them. It never waits.
func (s *Store) MayBeLargeLease(id int64) bool { return slices.Contains(*s.largeLeases.Load(), id) }

// addLargeLeasesLocked adds leases that have become large, and forgets those that are not large any more.
func (s *Store) addLargeLeasesLocked(ids []int64) {
	all := slices.DeleteFunc(slices.Concat(*s.largeLeases.Load(), ids), func(id int64) bool {
		return !s.head.IsLarge(state.Deletion{Lease: id})
	})
	slices.Sort(all)
	s.largeLeases.Store(new(slices.Compact(all)))
}
