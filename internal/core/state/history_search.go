package state

// TimeSearch finds the places in a history that a time may mean: those after which the clock has passed it. There are
// several if a clock was set back. Call Add for each place in order, and then Places.
type TimeSearch[Place any] struct {
	// At is the time, in milliseconds since the epoch.
	At int64

	last   Place
	lastMS int64
	begun  bool
	// near has those of all places at which the clock has moved by at most jumpMS.
	all, near []Place
	// hasJumpedBack says that the clock has run back by more than jumpMS. Otherwise a long step is a quiet time.
	hasJumpedBack bool
}

// jumpMS is the longest step over a time that competes with an ordinary one. Otherwise a single write with the wrong
// year would make all times of that year ambiguous.
const jumpMS = 25 * 3600 * 1000

// Add adds the next place, with the time of the state there.
func (s *TimeSearch[Place]) Add(ms int64, p Place) {
	if !s.begun {
		s.begun, s.lastMS = true, s.At
	}
	if ms > s.At {
		s.pass(ms)
	}
	s.hasJumpedBack = s.hasJumpedBack || len(s.all) > 0 && s.lastMS-ms > jumpMS
	s.last, s.lastMS = p, ms
}

// pass notes the last place, if the clock has gone from there over the time.
func (s *TimeSearch[Place]) pass(toMS int64) {
	if s.lastMS > s.At {
		return
	}
	if s.all = append(s.all, s.last); toMS-s.lastMS <= jumpMS {
		s.near = append(s.near, s.last)
	}
}

// Places ends the search, and returns at least one place. The zero Place stands for those before the first.
func (s *TimeSearch[Place]) Places() []Place {
	if !s.begun {
		return make([]Place, 1)
	}
	if s.pass(s.At); s.hasJumpedBack && len(s.near) > 0 {
		return s.near
	}
	return s.all
}
