package learners

import (
	"context"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// An observer of a silent leader answers its clients' pings for syncLimit ticks. ZooKeeper elects no sooner than that,
// but okapi does. Its new leader would end sessions whose clients still count on their locks.

// graceMax is how long a new leader waits for such observers: twice the usual syncLimit.
const graceMax = 20 * time.Second

// runGrace keeps all sessions alive after an election, until the former leader's observers have come here.
func (s *Server) runGrace(ctx context.Context) {
	var led uint64 // the last term in which this member has led
	var epoch int64
	var since time.Time
	for wait.Sleep(ctx, pingInterval) {
		if _, isHere := s.o.Member.Leader(); !isHere {
			continue
		}
		s.o.Member.Read(func(v state.View) {
			if _, term := v.Index(); term != led {
				led, epoch, since = term, v.Zxid()>>32, time.Now()
			}
		})
		if !s.missesObserver() {
			continue
		}
		if time.Since(since) > graceMax {
			_ = s.o.Admission.CloseBefore(ctx, epoch) // The next round tries again.
			continue
		}
		var sessions []state.Session
		s.o.Member.Read(func(v state.View) { sessions = v.Sessions() })
		for _, one := range sessions {
			s.o.Member.Touch(one.ID, one.TimeoutMS)
		}
	}
}

// missesObserver reports whether a server may still follow another member.
func (s *Server) missesObserver() bool {
	here := s.Status()
	return slices.ContainsFunc(s.o.Admission.Open(), func(id int64) bool {
		return !slices.ContainsFunc(here, func(o Status) bool { return o.ID == id })
	})
}
