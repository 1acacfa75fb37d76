package learners

import (
	"context"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// An observer of a silent leader answers its clients' pings for syncLimit ticks. ZooKeeper elects no sooner than that,
// but okapi does. Its new leader would end sessions whose clients still count on their locks. So would a leader that is
// cut off from all observers, where that of a ZooKeeper would lose its quorum.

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

// runGrace keeps the sessions of an observer alive while its reports are overdue. silenceMax limits that.
func (l *learner) runGrace(ctx context.Context) {
	for wait.Sleep(ctx, pingInterval) {
		sessions, reportedAt := l.unreported()
		for id, one := range sessions { // in any order
			var known state.Session
			l.s.o.Member.Read(func(v state.View) { known, _ = v.Session(id) })
			// Without this, an observer that often pauses would keep the session of a dead client forever.
			wasAlive := reportedAt.Sub(one.activeAt).Milliseconds() < int64(known.TimeoutMS)
			if wasAlive && known.Generation == one.generation {
				l.s.o.Member.Touch(id, known.TimeoutMS)
			}
		}
	}
}

// unreported returns the sessions of the observer if its report is overdue, and the time of the last one.
func (l *learner) unreported() (sessions map[int64]session, reportedAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.reportedAt) < 2*pingInterval {
		return nil, l.reportedAt
	}
	sessions = make(map[int64]session, len(l.sessions))
	for id, one := range l.sessions { // in any order
		sessions[id] = *one
	}
	return sessions, l.reportedAt
}

// dismiss ends the connection. An observer that is cut off does not notice, and goes on answering its clients. So the
// grace of this leader, or of the next, lasts until the observer has closed its end, or for silenceMax.
func (l *learner) dismiss() {
	if conn := l.conn; !l.isDismissed.Swap(true) {
		_ = conn.CloseWrite() // It fails only if the connection has ended.
		time.AfterFunc(silenceMax, func() { _ = conn.Close() })
	}
}
